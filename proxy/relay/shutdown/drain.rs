//! Decides when a shutdown ends one connection. It has no sockets and no clock.
//!
//! Each connection has its time in the drain, by its age. A worker cannot wait for that time: the port is closed, so
//! it could take jobs whose results it cannot publish, and many workers then discard the job.
//! Its close to the broker then waits for the other workers; see `lifecycle/job_barrier.rs`.
//! [`Closing`](crate::relay::closing::Closing) carries out the end.
//!
//! A *worker* holds a job, has an acknowledging consumer, or asks for a job during the drain, as with `basic.get`.
//! MQTT's deliveries are no jobs: its libraries acknowledge at once, and the gate follows them only under a receive
//! limit. While a worker's last result is awaited, all frames other than further jobs pass, because the worker may need
//! a reply before it can publish.
//!
//! The consumer of an auto-delete queue with a name counts as one of several only if it has published during its last
//! two jobs. A greeting long ago does not count, because a lost backlog is worse than a job that runs twice.

use std::time::Duration;

use gate::{ConsumerStatus, JobScope};
use tokio::time::Instant;

use crate::settings::cli::DrainJobs;

/// What the shutdown of a connection waits for.
///
/// ```text
/// --drain-jobs return:
///     Idle --begin--> WatchesForJobs --its timer--> Due --no worker-----------------------> end
///                           |                        | a worker                              ^
///                           +--a worker--------------+--> AwaitsUpload --nothing in flight---+
///
/// --drain-jobs wait, and jobs that cannot return because their queue ends with the connection:
///     Idle --its timer--> Due --no job--> end
///      ^                   | a job
///      +--no job left-- AwaitsJobs
/// ```
///
/// A consumer of a temporary queue may be between two jobs of a backlog when it is `Due`. It is then `Idle` for another
/// moment.
///
/// No wait lasts beyond the drain's last end, except a worker's upload, the backlog of a delayed client, and
/// [`Situation::overtime`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Drain {
    /// Only the shutdown or a timer changes anything.
    #[default]
    Idle,
    /// The connection ends at its time, or as soon as its client is a worker.
    WatchesForJobs,
    /// Its time has come. The client has to learn of its end in the same turn: a busy thread would take long until
    /// the next one, and what the client sends meanwhile would be lost.
    Due,
    /// The client finishes its jobs first.
    AwaitsJobs,
    /// The worker gets no further job, but its messages are still on their way to the broker.
    AwaitsUpload,
}

/// The state of a connection after it has moved the bytes that have arrived.
#[derive(Clone, Copy, Debug)]
pub(super) struct Situation {
    pub(super) jobs: DrainJobs,
    pub(super) now: Instant,
    /// The end of `--drain-timeout`.
    pub(super) last_end: Instant,
    /// The time by which all connections know of the shutdown.
    pub(super) all_woken: Instant,
    pub(super) linger: Duration,
    pub(super) consumers: ConsumerStatus,
    /// Whether the client is within a message, or has sent bytes that wait for the broker.
    pub(super) is_uploading: bool,
    /// Whether the client has sent a message during its last jobs.
    pub(super) sends_results: bool,
    /// Until when the next job of a backlog may be on its way.
    pub(super) next_job_by: Option<Instant>,
}

/// What the shutdown has to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DrainStep {
    /// Move the connection's timer to this time.
    WaitUntil(Instant),
    /// Send the client no further job, and move the timer to this time.
    WithholdJobsUntil(Instant),
    /// The last job is done. Skip further jobs, and move the timer to the end of [`result_wait`], or to `latest`.
    AwaitResult { latest: Instant, scope: JobScope },
    /// End the connection between two frames, and abort it if it is still open at this time.
    End { abort_at: Instant },
    /// End the connection in that way, but hold its close until all deliveries have stopped, or until `close_by`.
    EndWorker {
        close_by: Instant,
        abort_at: Instant,
    },
}

impl Drain {
    /// The state at the beginning of the shutdown.
    pub(super) fn begin(jobs: DrainJobs) -> Self {
        match jobs {
            DrainJobs::Return => Self::WatchesForJobs,
            DrainJobs::Wait => Self::Idle,
        }
    }

    /// The next step, if there is one. `has_backlog` tells whether a delayed client has sent more since its last call.
    pub(super) fn next(
        &mut self,
        situation: &Situation,
        has_backlog: impl FnOnce() -> bool,
    ) -> Option<DrainStep> {
        let (state, step) = match *self {
            Self::Idle => return None,
            Self::WatchesForJobs if !situation.returns_jobs() => return None,
            Self::AwaitsUpload if situation.is_uploading => return None,
            Self::AwaitsJobs if situation.returns_jobs() => situation.try_to_end(has_backlog),
            Self::AwaitsJobs if situation.consumers.has_open_jobs => return None,
            Self::AwaitsJobs => situation.await_result(),
            Self::WatchesForJobs | Self::AwaitsUpload | Self::Due => {
                situation.try_to_end(has_backlog)
            }
        };
        *self = state;
        Some(step)
    }
}

impl Situation {
    /// Whether the client is a worker whose jobs should go back to the broker.
    fn returns_jobs(&self) -> bool {
        self.jobs == DrainJobs::Return && self.consumers.is_worker
    }

    /// Until when to wait for the next job of a backlog that would be deleted with the connection.
    ///
    /// A consumer whose jobs come less often has no backlog. If it stayed, it would hold up the restart, and be cut
    /// within a job at the timeout.
    fn backlog_wait(&self) -> Option<Instant> {
        let is_temporary = self.consumers.has_had_jobs && !self.consumers.is_worker;
        let time = self.next_job_by?.min(self.last_end);
        (is_temporary && self.now < time).then_some(time)
    }

    fn await_result(&self) -> (Drain, DrainStep) {
        // A shareable queue may have only this consumer, whose skipped jobs would be deleted with it. So it counts only
        // for a client that publishes results, or when no time is left for another job.
        let scope = match self.sends_results || self.now >= self.last_end {
            true => JobScope::AlsoShareable,
            false => JobScope::Lasting,
        };
        let latest = self.last_end + self.overtime();
        (Drain::Idle, DrainStep::AwaitResult { latest, scope })
    }

    fn try_to_end(&self, has_backlog: impl FnOnce() -> bool) -> (Drain, DrainStep) {
        use DrainStep::{WaitUntil, WithholdJobsUntil};
        let Self {
            now,
            last_end,
            linger,
            ..
        } = *self;
        let overtime = self.overtime();

        if self.returns_jobs() {
            // AMQP 0-9-1 cannot cancel a consumer within a message, so even a drain of no time waits a little.
            let upload_end = last_end.max(self.all_woken + self.longest_stop() / 2);
            if self.is_uploading && now < upload_end {
                return (Drain::AwaitsUpload, WithholdJobsUntil(upload_end));
            }
        } else if self.consumers.has_open_jobs && now < last_end + overtime {
            return (Drain::AwaitsJobs, WaitUntil(last_end + overtime));
        } else if let Some(time) = self.backlog_wait() {
            return (Drain::Idle, WaitUntil(time));
        }

        // The close then has only the moment by which the process outlasts `--linger`.
        let next_look = (now + BACKLOG_WAIT).min(last_end + linger);
        if has_backlog() && now < next_look {
            return match self.returns_jobs() {
                true => (Drain::Idle, WithholdJobsUntil(next_look)),
                false => (Drain::begin(self.jobs), WaitUntil(next_look)),
            };
        }

        let abort_at = (last_end + linger).max(now + (linger - overtime));
        if !self.returns_jobs() {
            return (Drain::Idle, DrainStep::End { abort_at });
        }

        let wait = match self.consumers.stops_in_silence {
            true => self.longest_stop().min(SILENT_STOP),
            false => self.longest_stop(),
        };
        let close_by = self.all_woken.max(now) + wait;
        let abort_at = abort_at.max(close_by + linger / 2);
        (Drain::Idle, DrainStep::EndWorker { close_by, abort_at })
    }

    /// The part of `--linger` in which the client may finish its last job. It is never longer than the drain itself.
    ///
    /// If other workers share its auto-delete queue, an unfinished job runs twice. If none does, an early end deletes
    /// the backlog. sizegate cannot tell which, so the client gets jobs until the last end, and may finish after that.
    fn overtime(&self) -> Duration {
        if !self.consumers.may_share_queue || self.consumers.is_worker {
            return Duration::ZERO;
        }
        let drain_time = self.last_end.saturating_duration_since(self.all_woken);
        drain_time.min(self.linger / 2)
    }

    /// The longest wait for the deliveries to stop. The other half of `--linger` is left for the close.
    fn longest_stop(&self) -> Duration {
        MAX_STOP.min(self.linger / 2)
    }
}

/// The time for a message that follows the last acknowledgement.
///
/// Some workers send their result only then, and may first declare a queue or open a link. A close at once would
/// lose that result, although the job counts as done.
pub(super) fn result_wait(round_trip: Duration) -> Duration {
    RESULT_WAIT + RESULT_ROUND_TRIPS * round_trip
}

/// Until its close, a connection keeps its exclusive queues and its JMS client id, which its client needs on another node.
const MAX_STOP: Duration = Duration::from_secs(2);
/// Artemis has stopped its deliveries after this time.
const SILENT_STOP: Duration = Duration::from_millis(300);
/// A backlog that has not grown for this long has arrived.
const BACKLOG_WAIT: Duration = Duration::from_millis(300);
const RESULT_WAIT: Duration = Duration::from_millis(500);
/// For Nagle's algorithm, a channel, its confirms and a queue.
const RESULT_ROUND_TRIPS: u32 = 5;

#[cfg(test)]
mod tests {
    use super::Drain::*;
    use super::DrainJobs::{Return, Wait};
    use super::DrainStep::*;
    use super::JobScope::{AlsoShareable, Lasting};
    use super::*;

    /// The drain lasts 25 s, and `--linger` 5 s. A quick one has 0 s and 1 s. Waking a crowd takes 4 s.
    #[test]
    fn each_state_takes_the_step_of_the_diagram() {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        let end = |millis| {
            Some(End {
                abort_at: at(millis),
            })
        };
        let stop = |close, cut| {
            Some(EndWorker {
                close_by: at(close),
                abort_at: at(cut),
            })
        };
        let wait = |millis| Some(WaitUntil(at(millis)));
        let withhold = |millis| Some(WithholdJobsUntil(at(millis)));
        let result = |millis, scope| {
            Some(AwaitResult {
                latest: at(millis),
                scope,
            })
        };
        #[rustfmt::skip]
        let table = [
            (Return, Drain::begin(Return), 0, "upload", WatchesForJobs, None),
            (Return, WatchesForJobs, 0, "job", Idle, stop(2_000, 30_000)),
            (Return, WatchesForJobs, 0, "consumer", Idle, stop(2_000, 30_000)),
            (Return, WatchesForJobs, 0, "consumer silent", Idle, stop(300, 30_000)),
            (Return, WatchesForJobs, 0, "consumer quick", Idle, stop(500, 1_000)),
            (Return, WatchesForJobs, 0, "consumer quick crowd", Idle, stop(4_500, 5_000)),
            (Return, WatchesForJobs, 0, "consumer quick upload", AwaitsUpload, withhold(250)),
            (Return, Due, 250, "consumer quick upload", Idle, stop(750, 1_250)),
            (Return, WatchesForJobs, 0, "job upload", AwaitsUpload, withhold(25_000)),
            (Return, WatchesForJobs, 0, "job backlog", Idle, withhold(300)),
            (Return, AwaitsUpload, 1, "upload", AwaitsUpload, None),
            (Return, AwaitsUpload, 1, "consumer", Idle, stop(2_001, 30_000)),
            (Return, Due, 1, "upload", Idle, end(30_000)),
            (Return, Due, 1, "job", Idle, stop(2_001, 30_000)),
            (Return, Due, 25_000, "job upload", Idle, stop(27_000, 30_000)),
            (Return, Due, 27_000, "backlog", WatchesForJobs, wait(27_300)),
            (Return, Due, 29_900, "backlog", WatchesForJobs, wait(30_000)),
            (Return, Due, 30_000, "backlog", Idle, end(35_000)),
            (Return, Idle, 1, "job", Idle, None),
            (Return, WatchesForJobs, 0, "temporary", WatchesForJobs, None),
            (Return, Due, 1, "temporary", AwaitsJobs, wait(25_000)),
            (Return, AwaitsJobs, 2, "temporary", AwaitsJobs, None),
            (Return, AwaitsJobs, 2, "job", Idle, stop(2_002, 30_000)),
            (Return, AwaitsJobs, 2, "", Idle, result(25_000, Lasting)),
            (Return, Due, 1, "idle", Idle, wait(60)),
            (Return, Due, 60, "idle", Idle, end(30_000)),
            (Return, Due, 25_000, "idle", Idle, end(30_000)),
            (Return, Due, 25_000, "temporary", Idle, end(30_000)),
            (Return, Due, 25_000, "temporary shared", AwaitsJobs, wait(27_500)),
            (Return, AwaitsJobs, 24_999, "shared", Idle, result(27_500, Lasting)),
            (Return, AwaitsJobs, 2, "shared publisher", Idle, result(27_500, AlsoShareable)),
            (Return, AwaitsJobs, 25_000, "shared", Idle, result(27_500, AlsoShareable)),
            (Return, Due, 27_500, "temporary shared", Idle, end(30_000)),
            (Return, Due, 0, "temporary shared quick", Idle, end(1_000)),
            (Wait, Due, 25_000, "job shared", Idle, end(30_000)),
            (Wait, Drain::begin(Wait), 0, "job", Idle, None),
            (Wait, Due, 1, "consumer", Idle, end(30_000)),
            (Wait, Due, 1, "backlog", Idle, wait(301)),
            (Wait, Due, 1, "job upload", AwaitsJobs, wait(25_000)),
            (Wait, AwaitsJobs, 2, "job", AwaitsJobs, None),
            (Wait, AwaitsJobs, 2, "", Idle, result(25_000, Lasting)),
            (Wait, Due, 1, "consumer idle", Idle, end(30_000)),
            (Wait, Due, 25_000, "job", Idle, end(30_000)),
        ];
        for (jobs, before, now, facts, after, expected) in table {
            let (timeout, linger) = if facts.contains("quick") {
                (0, 1)
            } else {
                (25_000, 5)
            };
            let situation = Situation {
                jobs,
                now: at(now),
                last_end: at(timeout),
                all_woken: at(if facts.contains("crowd") { 4_000 } else { 0 }),
                linger: Duration::from_secs(linger),
                consumers: ConsumerStatus {
                    has_open_jobs: facts.contains("job") || facts.contains("temporary"),
                    has_had_jobs: facts.contains("idle"),
                    is_worker: facts.contains("job") || facts.contains("consumer"),
                    may_share_queue: facts.contains("shared"),
                    stops_in_silence: facts.contains("silent"),
                    ..ConsumerStatus::default()
                },
                is_uploading: facts.contains("upload"),
                sends_results: facts.contains("publisher"),
                next_job_by: facts.contains("idle").then(|| at(60)),
            };
            let mut drain = before;
            let step = drain.next(&situation, || facts.contains("backlog"));
            assert_eq!(
                (drain, step),
                (after, expected),
                "{jobs:?}, {before:?} at {now}: {facts}"
            );
        }
    }
}
