//! What the program needs from its library. These items may change in any release.

use crate::config::Config;
use crate::lifecycle::{DrainOutcome, report_readiness};
use crate::run::{RunError, Sidecar};
use crate::telemetry;

/// Runs the proxy as the whole process. A program that embeds a sidecar has a log and a readiness of its own.
pub fn run_service(config: Config) -> Result<DrainOutcome, RunError> {
    telemetry::start(config.log)?;
    Sidecar::start(config)?.run_with(report_readiness)
}
