//! The program: reads the command line, runs, and returns the exit code.

use std::env::args_os;
use std::error::Error;
use std::process::ExitCode;

use sizegate::cli::{self, EarlyExit, FAILED};
use sizegate::config::Config;
use sizegate::lifecycle::DrainOutcome;
use sizegate::live;
use sizegate::run::{RunError, Sidecar};
use sizegate::telemetry;

fn main() -> ExitCode {
    match start() {
        Ok(DrainOutcome::Clean) => ExitCode::SUCCESS,
        Ok(DrainOutcome::Cut) => ExitCode::from(FAILED),
        Err(stop) => stop.print(),
    }
}

fn start() -> Result<DrainOutcome, EarlyExit> {
    let words: Vec<_> = args_os()
        .skip(1)
        .map(|it| it.to_string_lossy().into_owned())
        .collect();
    let words: Vec<_> = words.iter().map(String::as_str).collect();
    if let ["top", rest @ ..] = &words[..] {
        return live::top::run(rest).map(|()| DrainOutcome::Clean);
    }
    let line = cli::parse(args_os())?;
    let config = Config::new(&line)?;
    if line.args.check {
        return Err(EarlyExit::done(config.report()));
    }
    run(config).map_err(|error| EarlyExit::failed(chain(&error)))
}

fn run(config: Config) -> Result<DrainOutcome, RunError> {
    telemetry::start(config.log)?;
    Sidecar::start(config)?.run()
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
