//! What the program needs from its library. These items may change in any release.

use std::error::Error;
use std::ffi::OsString;

use crate::cli::EarlyExit;
pub use crate::compat::config::run_service;
use crate::config::Setup;
use crate::lifecycle::{DrainOutcome, report_readiness};
use crate::run::{FirstThread, RunError, Sidecar};
use crate::{commands, memory, telemetry};

/// Carries out a command line, with the program's name first.
pub fn run(argv: &[OsString]) -> Result<DrainOutcome, EarlyExit> {
    match commands::carry_out(argv)? {
        Some(setup) => serve(setup).map_err(|error| EarlyExit::failed(chain(&error))),
        None => Ok(DrainOutcome::Clean),
    }
}

/// Runs the proxy as the whole process. A program that embeds a sidecar has a log and a readiness of its own.
pub(crate) fn serve(setup: Setup) -> Result<DrainOutcome, RunError> {
    memory::avoid_huge_pages();
    let (level, format) = (setup.flags.log_level, setup.flags.log_format);
    telemetry::start(telemetry::LogSettings { level, format })?;
    // A script that waits for a port may send a signal as soon as that accepts.
    let first_thread = FirstThread::prepare()?;
    Sidecar::open(setup)?.run_with(first_thread, report_readiness)
}

/// An error and its causes in one line.
fn chain(mut error: &dyn Error) -> String {
    let mut text = error.to_string();
    while let Some(cause) = error.source() {
        text = format!("{text}: {cause}");
        error = cause;
    }
    text
}
