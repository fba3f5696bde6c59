//! Decides when a shutdown ends one connection. It has no sockets and no clock.
//!
//! Each connection has its time in the drain, by its age. A worker cannot wait for that time: the port is closed, so
//! it could take jobs whose results it cannot publish, and many workers then discard the job.
//! [`Closing`](super::closing::Closing) carries out the end.

use std::time::Duration;

use tokio::time::Instant;

use crate::cli::DrainJobs;

/// What the shutdown of a connection waits for.
///
/// ```text
/// --drain-jobs return:
///     Idle --begin--> WatchesForJobs --its timer--> Due --no job--------------------------> end
///                           |                        | a job                                 ^
///                           +--a job-----------------+--> AwaitsUpload --nothing in flight---+
///
/// --drain-jobs wait, and jobs that cannot return because their queue ends with the connection:
///     Idle --its timer--> Due --no job--> end
///      ^                   | a job
///      +--no job left-- AwaitsJobs
/// ```
///
/// No wait lasts beyond the drain's last end, except that for the backlog of a delayed client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Drain {
    /// Only the shutdown or a timer changes anything.
    #[default]
    Idle,
    /// The connection ends at its time, or as soon as it holds a job.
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
    pub(super) linger: Duration,
    pub(super) has_jobs: bool,
    /// Whether the queue of one of these may outlast the connection.
    pub(super) has_lasting_jobs: bool,
    /// Whether the client is within a message, or has sent bytes that wait for the broker.
    pub(super) is_uploading: bool,
}

/// What the pump has to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DrainStep {
    /// Move the connection's timer to this time.
    WaitUntil(Instant),
    /// Send the client no further job, and move the timer to this time.
    WithholdJobsUntil(Instant),
    /// The last job is done. Skip further jobs, and let the timer fire after [`result_wait`] at the latest.
    AwaitResult,
    /// End the connection between two frames, and cut it if it is still open at this time.
    End { cut_at: Instant },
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
            Self::AwaitsJobs if situation.has_jobs => return None,
            Self::AwaitsJobs => (Self::Idle, DrainStep::AwaitResult),
            Self::WatchesForJobs | Self::AwaitsUpload | Self::Due => {
                situation.try_to_end(has_backlog)
            }
        };
        *self = state;
        Some(step)
    }
}

impl Situation {
    /// Whether the client holds a job that should go back to the broker.
    fn returns_jobs(&self) -> bool {
        self.jobs == DrainJobs::Return && self.has_lasting_jobs
    }

    fn try_to_end(&self, has_backlog: impl FnOnce() -> bool) -> (Drain, DrainStep) {
        use DrainStep::{WaitUntil, WithholdJobsUntil};
        let Self {
            now,
            last_end,
            linger,
            ..
        } = *self;
        if self.has_jobs && now < last_end {
            if !self.returns_jobs() {
                return (Drain::AwaitsJobs, WaitUntil(last_end));
            }
            if self.is_uploading {
                return (Drain::AwaitsUpload, WithholdJobsUntil(last_end));
            }
        }
        // The other half of `--linger` is left for the close.
        let next_look = now + BACKLOG_WAIT;
        if has_backlog() && next_look < last_end + linger / 2 {
            return match self.returns_jobs() {
                true => (Drain::Idle, WithholdJobsUntil(next_look)),
                false => (Drain::begin(self.jobs), WaitUntil(next_look)),
            };
        }
        let cut_at = last_end.max(now) + linger;
        (Drain::Idle, DrainStep::End { cut_at })
    }
}

/// The time for a message that follows the last acknowledgement.
///
/// Some workers send their result only then, and may first declare a queue or open a link. A close at once would
/// lose that result, although the job counts as done.
pub(super) fn result_wait(round_trip: Duration) -> Duration {
    RESULT_WAIT + RESULT_ROUND_TRIPS * round_trip
}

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
    use super::*;

    /// The drain lasts 25 s, and `--linger` 5 s.
    #[test]
    fn each_state_takes_the_step_of_the_diagram() {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        let end = |millis| Some(End { cut_at: at(millis) });
        let wait = |millis| Some(WaitUntil(at(millis)));
        let withhold = |millis| Some(WithholdJobsUntil(at(millis)));
        #[rustfmt::skip]
        let table = [
            (Return, Drain::begin(Return), 0, "upload", WatchesForJobs, None),
            (Return, WatchesForJobs, 0, "job", Idle, end(30_000)),
            (Return, WatchesForJobs, 0, "job upload", AwaitsUpload, withhold(25_000)),
            (Return, WatchesForJobs, 0, "job backlog", Idle, withhold(300)),
            (Return, AwaitsUpload, 1, "upload", AwaitsUpload, None),
            (Return, AwaitsUpload, 1, "", Idle, end(30_000)),
            (Return, Due, 1, "upload", Idle, end(30_000)),
            (Return, Due, 1, "job", Idle, end(30_000)),
            (Return, Due, 25_000, "job upload", Idle, end(30_000)),
            (Return, Due, 27_000, "backlog", WatchesForJobs, wait(27_300)),
            (Return, Due, 27_300, "backlog", Idle, end(32_300)),
            (Return, Idle, 1, "job", Idle, None),
            (Return, WatchesForJobs, 0, "temporary", WatchesForJobs, None),
            (Return, Due, 1, "temporary", AwaitsJobs, wait(25_000)),
            (Return, AwaitsJobs, 2, "temporary", AwaitsJobs, None),
            (Return, AwaitsJobs, 2, "job", Idle, end(30_000)),
            (Return, AwaitsJobs, 2, "", Idle, Some(AwaitResult)),
            (Return, Due, 25_000, "temporary", Idle, end(30_000)),
            (Wait, Drain::begin(Wait), 0, "job", Idle, None),
            (Wait, Due, 1, "", Idle, end(30_000)),
            (Wait, Due, 1, "backlog", Idle, wait(301)),
            (Wait, Due, 1, "job upload", AwaitsJobs, wait(25_000)),
            (Wait, AwaitsJobs, 2, "job", AwaitsJobs, None),
            (Wait, AwaitsJobs, 2, "", Idle, Some(AwaitResult)),
            (Wait, Due, 25_000, "job", Idle, end(30_000)),
        ];
        for (jobs, before, now, facts, after, expected) in table {
            let situation = Situation {
                jobs,
                now: at(now),
                last_end: at(25_000),
                linger: Duration::from_secs(5),
                has_jobs: facts.contains("job") || facts.contains("temporary"),
                has_lasting_jobs: facts.contains("job"),
                is_uploading: facts.contains("upload"),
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
