//! Released items that sizegate itself no longer uses.

#![allow(missing_docs, reason = "each item names its successor")]

use std::sync::Arc;
use std::time::Duration;

use certs::{BrokerTls, ListenerTls};
use gate::protocols::Settings;

use crate::compat::telemetry::Metrics;
use crate::process::drain::{DrainOutcome, DrainTimes};
use crate::process::reload_triggers::Reloader;
use crate::process::signals::ReloadSignal;
use crate::services::lifecycle::{Lifecycle, ShutdownStage};
use crate::settings::config::{LimitsFile, TlsFiles};

#[deprecated = "use `FileReloader`"]
pub type Certificates = FileReloader;
#[deprecated = "use `ReloadSignal`"]
pub type Hangups = ReloadSignal;
#[deprecated = "use `DrainOutcome`"]
pub type Outcome = DrainOutcome;
#[deprecated = "use `DrainTimes`"]
pub type Patience = DrainTimes;
#[deprecated = "use `ShutdownStage`"]
pub type Stage = ShutdownStage;

impl Lifecycle {
    #[deprecated = "use `is_draining`"]
    pub fn draining(&self) -> bool {
        self.is_draining()
    }

    #[deprecated = "use `record_cut`"]
    pub fn note_cut(&self) {
        self.record_cut()
    }
}

/// The files that may change. Without an interval, they are checked only after SIGHUP.
#[derive(Debug)]
pub struct FileReloader {
    pub clients: Vec<Arc<ListenerTls>>,
    pub upstream: Option<Arc<BrokerTls>>,
    pub limits: Option<LiveLimits>,
    pub interval: Option<Duration>,
}

/// A limits file, and the first of the settings that it replaces.
#[derive(Debug)]
pub struct LiveLimits {
    pub file: LimitsFile,
    pub settings: Arc<Settings>,
}

impl FileReloader {
    /// Checks and reloads the files until the program ends.
    pub async fn run(self, signal: ReloadSignal, mut metrics: Arc<Metrics>) {
        if let Some(limits) = &self.limits {
            metrics = Arc::new(metrics.with_settings(&limits.settings));
        }
        let (clients, upstream) = (self.clients, self.upstream);
        let reloader = Reloader {
            tls: TlsFiles { clients, upstream },
            limits: self.limits.map(|it| it.file),
            interval: self.interval,
        };
        reloader.run(signal, metrics).await;
    }

    #[deprecated = "use `run`"]
    pub async fn keep(self, signal: ReloadSignal, metrics: Arc<Metrics>) {
        self.run(signal, metrics).await;
    }
}
