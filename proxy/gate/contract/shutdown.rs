//! The commands with which a shutdown ends a connection, and the status on which they depend.

use crate::hash::hash_of;

/// A step of sizegate's shutdown.
///
/// ```text
/// any client:          PrepareStatus, Drain
/// jobs are finished:   PrepareStatus, SkipJobs, Drain
/// jobs are returned:   WatchForWorkers, PrepareStatus, WithholdJobs, Drain, CancelIfShared, ReturnJobs
/// ```
pub enum ShutdownCommand<'a> {
    /// From now on, a request for jobs of a lasting queue makes the client a worker, but does not reach the broker. It
    /// would fetch the jobs that other workers have just returned. The cancel of each served consumer is *deferred*.
    WatchForWorkers,
    /// From now on, the relay asks for the [`ConsumerStatus`] after each message, so that has to be cheap.
    PrepareStatus,
    /// Ends the deferral of cancels for the queues to which another consumer may return jobs.
    CancelIfShared(&'a mut dyn FnMut(QueueId) -> bool),
    /// The client has no open job. Where the protocol allows it, a worker is sent no further job, because that would
    /// run twice. The broker takes such jobs back at the close.
    SkipJobs(JobScope),
    /// The client is sent no further job, and the broker is asked to deliver none. The close will wait for `ReturnJobs`.
    WithholdJobs,
    /// Ends the connection between two frames. The client is sent no close, because many clients do not reconnect
    /// after one. An AMQP broker is sent a close, because it would otherwise drop messages.
    Drain,
    /// Sends the close that has waited. The broker then takes all open jobs back.
    ReturnJobs,
}

/// The queues whose consumer counts as a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobScope {
    /// Those that outlast the connection.
    Lasting,
    /// Also those whose jobs return only if another connection consumes them too.
    AlsoShareable,
}

/// What a shutdown may have to wait for. The default is that of a protocol without jobs.
#[derive(Clone, Copy, Debug, Default)]
pub struct ConsumerStatus {
    /// Whether the client is known to hold a delivery that it has not acknowledged.
    pub has_open_jobs: bool,
    /// Whether it has yet to acknowledge several deliveries of MQTT, which are no jobs, and which the broker will forget.
    pub has_backlog: bool,
    /// Whether it has ever got jobs, or has asked for some.
    pub has_had_jobs: bool,
    /// Whether the client holds or expects jobs from a queue that is not known to end with the connection.
    pub is_worker: bool,
    /// Whether it has consumed a queue whose jobs return only if another connection consumes it too.
    pub may_share_queue: bool,
    /// Whether the broker has been sent some frames of a message, and the client still owes the others.
    pub is_within_message: bool,
    /// Whether the broker may still deliver a job of a lasting queue to this connection.
    pub may_get_jobs: bool,
    /// Whether the close that waits may return a job.
    pub may_return_jobs: bool,
    /// Whether the broker is known to stop its deliveries without an answer.
    pub stops_in_silence: bool,
}

impl ConsumerStatus {
    /// Whether the client has yet to handle deliveries that may be lost with its connection.
    pub fn holds_last_copies(&self) -> bool {
        self.has_backlog || self.has_open_jobs && !self.is_worker
    }
}

/// The lasting queue of each consumer. A channel that polls is in both lists.
#[derive(Debug, Default)]
pub struct ConsumedQueues {
    /// For the consumers that may get a job.
    pub running: Vec<QueueId>,
    /// For the consumers that have had a job, and so may return one.
    pub served: Vec<QueueId>,
}

/// A hash of a queue's name and its virtual host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct QueueId(u64);

impl QueueId {
    pub(crate) fn new(vhost: Option<&str>, queue: &[u8]) -> Self {
        Self(hash_of((vhost, queue)))
    }
}
