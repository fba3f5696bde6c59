//! The state of `--state-dir`: a snapshot that sizegate saves by itself, and loads at its next start.
//!
//! No verdict depends on it, so each failure is only reported. This file keeps a slow disk away from clients, and from
//! the start and the stop.
//!
//! | module | job |
//! | --- | --- |
//! | `saver` | decides when to load and to save |
//! | `folder` | locks the folder, and replaces its files |
//! | `journal` | loads and appends the records of refusals |
//! | `snapshot::restore` | returns the sizes to the tables and the rules |

mod folder;
mod journal;
#[cfg(test)]
mod journal_tests;
mod saver;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustix::process::Signal;
use tokio::select;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use self::folder::{FILE, StateError};
use self::journal::RECORDS_FILE;
use self::saver::{CHECK_INTERVAL, Occasion, Saver};
use super::live::facts::Facts;
use crate::services::Services;
use crate::services::blocking::run_blocking;
use crate::services::lock::lock;
use crate::services::traffic::ProblemKind;

/// The state of a running sizegate.
pub(crate) struct State {
    folder: PathBuf,
    services: Arc<Services>,
    /// Only a blocking thread may lock it, because it stays locked while the disk hangs.
    saver: Mutex<Saver>,
    /// The failure that was last logged for each file, while it lasts.
    failures: Mutex<BTreeMap<&'static str, String>>,
    first_attempt: CancellationToken,
}

impl State {
    /// Touches no file. Call it before the first client is served.
    pub(crate) fn new(folder: &Path, facts: Facts) -> Arc<Self> {
        Arc::new(Self {
            folder: folder.to_owned(),
            services: Arc::clone(&facts.services),
            saver: Mutex::new(Saver::new(folder.to_owned(), facts, Instant::now())),
            failures: Mutex::default(),
            first_attempt: CancellationToken::new(),
        })
    }

    /// Loads the state, and then saves it whenever that is due, until the shutdown begins.
    pub(crate) async fn keep(self: Arc<Self>) {
        // Without a handler, a write beyond `ulimit -f` would end the process. tokio never removes a handler.
        _ = signal(SignalKind::from_raw(Signal::XFSZ.as_raw()));

        loop {
            let hanging = self.step(Occasion::Check).await;
            self.first_attempt.cancel();
            // Each further step would take another thread.
            if let Some(step) = hanging {
                _ = step.await;
            }

            select! {
                () = sleep(CHECK_INTERVAL) => {}
                () = self.services.lifecycle.draining.cancelled() => break,
            }
        }

        // The drain frees memory, so a save that had to wait may succeed before the process is killed.
        while self.step(Occasion::Drain).await.is_none() && lock(&self.failures).contains_key(FILE)
        {
            sleep(DRAIN_RETRY).await;
        }
    }

    /// Appends each new record, also during the shutdown.
    pub(crate) async fn keep_records(self: Arc<Self>) {
        loop {
            self.services.refusals.records().changed().await;
            sleep(RECORDS_PAUSE).await;
            // A full disk is tried again with the next check.
            let has_failed = lock(&self.failures).contains_key(RECORDS_FILE);
            if !has_failed && let Some(hanging) = self.step(Occasion::Records).await {
                _ = hanging.await;
            }
        }
    }

    /// Waits until the state is loaded, or until a problem says why it is not.
    pub(crate) async fn wait_for_load(&self) {
        self.first_attempt.cancelled().await;
    }

    pub(crate) async fn save_at_stop(self: Arc<Self>) {
        self.step(Occasion::Stop).await;
    }

    /// Runs a step on another thread. Returns that step if it has not ended after [`MAX_WAIT`].
    async fn step(self: &Arc<Self>, occasion: Occasion) -> Option<JoinHandle<()>> {
        let state = Arc::clone(self);
        let name = if occasion == Occasion::Records {
            RECORDS_FILE
        } else {
            FILE
        };
        let mut step = tokio::spawn(async move {
            let shared = Arc::clone(&state);
            let stepped = run_blocking(move || {
                let mut saver = lock(&shared.saver);
                if occasion != Occasion::Records {
                    shared.report(FILE, saver.step(occasion, Instant::now()));
                }
                shared.report(RECORDS_FILE, saver.step_records(occasion, Instant::now()));
            });
            if let Err(error) = stepped.await {
                state.report(name, Err(StateError::NotRun(error)));
            }
        });

        if timeout(MAX_WAIT, &mut step).await.is_ok() {
            return None;
        }
        self.report(name, Err(StateError::Hanging));
        Some(step)
    }

    /// Shows a result in the metric, in `top` and in the log, unless it repeats the last one.
    fn report(&self, name: &'static str, result: Result<(), StateError>) {
        let failure = result.err().map(|error| format!("{name} {error}"));
        let mut failures = lock(&self.failures);
        let last = match failure.clone() {
            Some(failure) => failures.insert(name, failure),
            None => failures.remove(name),
        };
        if last == failure {
            return;
        }

        let kind = ProblemKind::StateNotSaved;
        let usable = &self.services.metrics.families.state_usable;
        usable.set(failures.is_empty().into());
        let problems = self.services.traffic.problems();
        problems.replace(&kind, failures.values().cloned());

        let file = self.folder.join(name);
        let file = file.display();
        match &failure {
            Some(error) => warn!(%file, error, "{kind}"),
            None => info!(%file, "state usable again"),
        }
    }
}

/// The longest delay of a stop, and of the first answer to `sizegate top`. The startup probes allow five seconds.
const MAX_WAIT: Duration = Duration::from_secs(3);
const DRAIN_RETRY: Duration = Duration::from_secs(1);
/// The records of this time share one write.
const RECORDS_PAUSE: Duration = Duration::from_millis(500);
