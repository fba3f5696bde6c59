//! Released items that sizegate itself no longer uses.

#![allow(missing_docs, reason = "each item names its successor")]

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use tokio::time::Instant;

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
    /// The time at which the calling connection ends, if the relay does not serve it. Each connection asks once.
    pub fn next_end(&self) -> Instant {
        self.schedule.get().map_or_else(Instant::now, |schedule| {
            schedule.end_after(self.scheduled.fetch_add(1, Relaxed))
        })
    }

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
