//! Makes workers wait with their close until no connection can get a job any more.
//!
//! A close returns the worker's jobs. If the broker gave them to the next worker, that one's close would return them
//! again. Brokers count these returns, and drop a job after a few.
//!
//! Each connection first *reports* the queues of its consumers. When all have reported, it stops those that
//! share a queue. When all have stopped, the jobs return.
//!
//! A connection that has the *sole* consumer of a queue closes first. Another one may hold an unreported job of that queue, such
//! as one that has crossed its cancel. That would cost only one more return, so no worker waits for that connection's
//! upload: it would keep its exclusive queues meanwhile.
//!
//! A kill, a second signal, a blocked broker or a long upload of a worker breaks this order.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Mutex;
use std::task::Context;
use std::time::Duration;

use gate::{Gate, QueueId, ShutdownCommand};
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

use crate::services::lock::lock;

/// Counts the connections. Each counts from its start, because it may learn of the shutdown late.
#[derive(Debug)]
pub(crate) struct JobBarrier {
    unreported: TaskTracker,
    unstopped: TaskTracker,
    closing_first: TaskTracker,
    queues: Mutex<HashMap<QueueId, ConsumerCount>>,
}

/// The consumers of one queue that have been reported; see [`gate::ConsumedQueues`].
#[derive(Clone, Copy, Debug, Default)]
struct ConsumerCount {
    running: usize,
    served: usize,
}

/// The part of one connection in the barrier. A connection that has ended holds up no other.
pub(crate) struct BarrierMember {
    unreported: Option<TaskTrackerToken>,
    unstopped: Option<TaskTrackerToken>,
    /// Whether it has a consumer that only its close stops.
    has_sole_consumer: bool,
    /// The queues of all its consumers at the beginning of the shutdown.
    consumed: Box<[QueueId]>,
    /// None unless that close is due, and has no answer yet.
    closing_first: Option<TaskTrackerToken>,
    /// None unless it is a worker that waits for the reports of the others.
    reports: Option<BarrierWait>,
    /// None unless its close waits.
    stops: Option<BarrierWait>,
}

type BarrierWait = Pin<Box<dyn Future<Output = ()> + Send + Sync>>;

impl Default for JobBarrier {
    fn default() -> Self {
        let [unreported, unstopped, closing_first] = [(); 3].map(|()| TaskTracker::new());
        // A closed tracker still counts new tokens, and wakes its waiters whenever none is left.
        unreported.close();
        unstopped.close();
        closing_first.close();
        Self {
            unreported,
            unstopped,
            closing_first,
            queues: Mutex::default(),
        }
    }
}

impl JobBarrier {
    pub(crate) fn join(&self) -> BarrierMember {
        BarrierMember {
            unreported: Some(self.unreported.token()),
            unstopped: Some(self.unstopped.token()),
            has_sole_consumer: false,
            consumed: Box::default(),
            closing_first: None,
            reports: None,
            stops: None,
        }
    }

    fn consumers_of(&self, queue: QueueId) -> ConsumerCount {
        lock(&self.queues).get(&queue).copied().unwrap_or_default()
    }
}

impl BarrierMember {
    /// Tells the gate of the shutdown, and reports its queues.
    pub(crate) fn report(&mut self, barrier: &JobBarrier, gate: &mut dyn Gate) {
        let consumed = gate.consumed_queues();
        for queue in &consumed.running {
            lock(&barrier.queues).entry(*queue).or_default().running += 1;
        }
        for queue in consumed.served {
            lock(&barrier.queues).entry(queue).or_default().served += 1;
        }
        self.consumed = consumed.running.into();
        gate.shut_down(ShutdownCommand::WatchForWorkers);
        if gate.consumer_status().is_worker {
            let tracker = barrier.unreported.clone();
            self.reports = Some(Box::pin(async move { tracker.wait().await }));
        }
    }

    /// Holds the close until all connections have stopped, at most until `deadline`.
    pub(crate) fn wait(&mut self, barrier: &JobBarrier, deadline: Instant) {
        let (unstopped, closing_first) = (barrier.unstopped.clone(), barrier.closing_first.clone());
        let both = async move {
            unstopped.wait().await;
            _ = timeout(MAX_SOLE_CLOSE, closing_first.wait()).await;
        };
        let wait = async move { _ = timeout_at(deadline, both).await };
        // A peer that always has more input uses up each time slice. The deadline must still pass.
        self.stops = Some(Box::pin(unconstrained(wait)));
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.stops.is_some()
    }

    /// Takes the next step after the connection has moved its bytes, and returns whether the gate may have new frames.
    /// The end of a wait wakes the task.
    #[cold]
    pub(crate) fn advance(
        &mut self,
        barrier: &JobBarrier,
        gate: &mut dyn Gate,
        cx: &mut Context<'_>,
    ) -> bool {
        self.unreported = None;
        let mut is_over = |wait: &mut BarrierWait| wait.as_mut().poll(cx).is_ready();
        if self.reports.take_if(&mut is_over).is_some() {
            gate.shut_down(ShutdownCommand::CancelIfShared(&mut |queue| {
                let is_shared = barrier.consumers_of(queue).served > 1;
                self.has_sole_consumer |= !is_shared;
                is_shared
            }));
            return true;
        }

        if self.has_sole_consumer && self.is_waiting() && self.closing_first.is_none() {
            self.closing_first = Some(barrier.closing_first.token());
            // The jobs of a shared queue would pass from worker to worker, which can lose them.
            let mut queues = self.consumed.iter();
            let is_any_shared = queues.any(|queue| barrier.consumers_of(*queue).running > 1);
            if let Some(stops) = self.stops.take_if(|_| !is_any_shared) {
                let briefly = async move { _ = timeout(MAX_SOLE_WAIT, stops).await };
                self.stops = Some(Box::pin(unconstrained(briefly)));
            }
        }

        // The status takes a look at each channel.
        if self.closing_first.is_none() && self.unstopped.is_none() && !self.is_waiting() {
            return false;
        }
        let status = gate.consumer_status();
        self.closing_first
            .take_if(|_| self.stops.is_none() && !status.may_get_jobs);
        let has_reports = self.reports.is_none();
        self.unstopped
            .take_if(|_| has_reports && !status.may_get_jobs);

        // A worker without jobs frees its exclusive queues and its JMS client id without waiting for the others.
        let has_stopped = self.unstopped.is_none() || has_reports && status.stops_in_silence;
        let is_first = || self.closing_first.is_some() && barrier.unstopped.is_empty();
        let released = self
            .stops
            .take_if(|wait| has_stopped && !status.may_return_jobs || is_over(wait) || is_first());
        if released.is_some() {
            gate.shut_down(ShutdownCommand::ReturnJobs);
        }
        released.is_some()
    }
}

/// Until its close, a sole consumer's jobs cannot return. Its client has already reconnected to another node, and
/// gets later jobs before them. A broker that reads has received the cancels of the others in this time.
const MAX_SOLE_WAIT: Duration = Duration::from_millis(50);
/// The answer to a sole consumer's close can be stuck behind deliveries that a busy worker does not read.
const MAX_SOLE_CLOSE: Duration = Duration::from_millis(300);
