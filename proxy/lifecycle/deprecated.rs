//! Names from earlier releases, so that programs that use them still compile.

#![allow(missing_docs, reason = "each item names its successor")]

use std::sync::Arc;

use super::{FileReloader, Lifecycle, ReloadSignal};
use crate::telemetry::Metrics;

#[deprecated = "use `FileReloader`"]
pub type Certificates = FileReloader;
#[deprecated = "use `ReloadSignal`"]
pub type Hangups = ReloadSignal;
#[deprecated = "use `DrainOutcome`"]
pub type Outcome = super::DrainOutcome;
#[deprecated = "use `DrainTimes`"]
pub type Patience = super::DrainTimes;
#[deprecated = "use `ShutdownStage`"]
pub type Stage = super::ShutdownStage;

impl Lifecycle {
    #[deprecated = "use `is_draining`"]
    pub fn draining(&self) -> bool {
        self.is_draining()
    }

    #[deprecated = "use `record_cut`"]
    pub fn note_cut(&self) {
        self.record_cut();
    }
}

impl FileReloader {
    #[deprecated = "use `run`"]
    pub async fn keep(self, signal: ReloadSignal, metrics: Arc<Metrics>) {
        self.run(signal, metrics).await;
    }
}
