//! Runs work that may wait, or that takes long, on a thread that serves no clients.
//!
//! tokio panics if it cannot start a thread for such work, as under a limit of processes. That would end the calling
//! task for good, although the shortage may pass. Here it is an error.

use std::sync::{Arc, Mutex};

use tokio::task::spawn_blocking;

use super::lock::lock;
use crate::transport::expected_panic::catch_expected_panic;

/// The reason why work has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BlockingError {
    #[error("cannot start a thread: check the limit of processes, such as TasksMax or ulimit -u")]
    NoThread,
    /// The panic has a log line of its own.
    #[error("sizegate panicked")]
    Panicked,
}

/// Runs work of one kind on another thread, one piece after the other.
#[derive(Debug)]
pub(crate) struct Turns(tokio::sync::Mutex<()>);

impl Turns {
    pub(crate) const fn new() -> Self {
        Self(tokio::sync::Mutex::const_new(()))
    }

    pub(crate) async fn run<T: Send + 'static>(
        &'static self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, BlockingError> {
        let turn = self.0.lock().await;
        run_blocking(move || {
            // The thread holds the lock, because a cancelled request does not stop its work.
            let _turn = turn;
            work()
        })
        .await
    }
}

/// Runs work on another thread. If that cannot start, the work never runs.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, BlockingError> {
    let work = Arc::new(Mutex::new(Some(work)));
    let queued = Arc::clone(&work);
    let run = move || {
        let work = lock(&queued).take();
        work.map(|work| work())
    };

    let Some(task) = catch_expected_panic(|| spawn_blocking(run)) else {
        // tokio keeps the work in its queue, and would run it unobserved on the next thread.
        lock(&work).take();
        return Err(BlockingError::NoThread);
    };
    task.await.ok().flatten().ok_or(BlockingError::Panicked)
}
