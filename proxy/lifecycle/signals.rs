//! The signals SIGTERM, SIGINT and SIGHUP.

use std::future::pending;
use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tracing::info;

/// Handles SIGTERM and SIGINT.
#[derive(Debug)]
pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
    /// Whether no signal has arrived yet.
    is_first: bool,
}

impl Signals {
    /// Installs the signal handlers, so that these signals no longer end the process.
    ///
    /// Call this within a runtime, before the first port is opened.
    pub fn take() -> io::Result<(Self, ReloadSignal)> {
        let stop = Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            is_first: true,
        };
        Ok((stop, ReloadSignal(signal(SignalKind::hangup())?)))
    }

    /// Waits for SIGTERM or SIGINT. The first one starts the drain, the second one cuts all
    /// connections.
    pub async fn stop(&mut self) {
        let signal = tokio::select! {
            Some(()) = self.terminate.recv() => "SIGTERM",
            Some(()) = self.interrupt.recv() => "SIGINT",
            else => pending().await,
        };
        let hint = std::mem::take(&mut self.is_first) && signal == "SIGINT";
        let hint = hint.then_some("press Ctrl-C again: a second one ends the drain at once");
        info!(signal, hint, "shutdown requested");
    }
}

/// Handles SIGHUP, which reloads the TLS files.
#[derive(Debug)]
pub struct ReloadSignal(Signal);

impl ReloadSignal {
    /// Waits for the next SIGHUP.
    pub async fn next(&mut self) {
        if self.0.recv().await.is_none() {
            pending().await
        }
    }
}
