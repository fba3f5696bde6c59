//! Makes workers wait with their close until no connection can get a job any more.
//!
//! A close returns the worker's jobs. If the broker gave them to the next worker, that one's close would return them
//! again. Brokers count these returns, and drop a job after a few.

use std::pin::Pin;
use std::task::Context;

use tokio::task::coop::unconstrained;
use tokio::time::{Instant, timeout_at};
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// Counts the connections that may get jobs. Each counts from its start, because it may learn of the shutdown late.
#[derive(Debug)]
pub(crate) struct JobBarrier(TaskTracker);

/// The part of one connection in the barrier. A connection that has ended holds up no other.
pub(crate) struct BarrierMember {
    /// None once the connection can get no job.
    running: Option<TaskTrackerToken>,
    /// None unless its close waits.
    wait: Option<Pin<Box<dyn Future<Output = ()> + Send + Sync>>>,
}

impl Default for JobBarrier {
    fn default() -> Self {
        let tracker = TaskTracker::new();
        // A closed tracker still counts new tokens, and wakes its waiters whenever none is left.
        tracker.close();
        Self(tracker)
    }
}

impl JobBarrier {
    pub(crate) fn join(&self) -> BarrierMember {
        BarrierMember {
            running: Some(self.0.token()),
            wait: None,
        }
    }
}

impl BarrierMember {
    /// Stops holding up the others once `has_stopped` is true.
    pub(crate) fn arrive_if(&mut self, has_stopped: impl FnOnce() -> bool) {
        self.running.take_if(|_| has_stopped());
    }

    /// Begins to wait for all connections, at most until `deadline`.
    pub(crate) fn wait(&mut self, barrier: &JobBarrier, deadline: Instant) {
        let tracker = barrier.0.clone();
        let wait = async move { _ = timeout_at(deadline, tracker.wait()).await };
        // A peer that always has more input uses up each time slice. The deadline must still pass.
        self.wait = Some(Box::pin(unconstrained(wait)));
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.wait.is_some()
    }

    /// Whether the wait has just ended. If it continues, its end wakes the task.
    pub(crate) fn take_release(&mut self, cx: &mut Context<'_>) -> bool {
        self.wait
            .take_if(|wait| wait.as_mut().poll(cx).is_ready())
            .is_some()
    }
}
