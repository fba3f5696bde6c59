//! Owns one connection's part in sizegate's shutdown.
//!
//! [`Drain`] decides when the connection ends, and the [`BarrierMember`] when its jobs return. This file gives them
//! their facts, and turns their decisions into commands for the gate, timers, and [`ClosingEvent`]s.

mod drain;
mod pauses;
mod waits;

use std::task::Context;
use std::time::Duration;

use gate::{ConsumerStatus, ShutdownCommand, Side};
use tokio::time::Instant;

use self::drain::{Drain, DrainStep, Situation, result_wait};
use self::pauses::Pauses;
use self::waits::{Awaited, Waits};
use super::closing::ClosingEvent;
use super::pump::parts::ConnectionParts;
use super::pump::timers::Deadline;
use crate::services::lifecycle::{BarrierMember, Enrolment, Lifecycle};
use crate::transport::Socket;

pub(super) struct Shutdown {
    drain: Drain,
    /// None before the shutdown.
    history: Option<Box<History>>,
    barrier: BarrierMember,
    enrolment: Enrolment,
}

/// What the turns of a drain have shown.
struct History {
    pauses: Pauses,
    waits: Waits,
}

impl Shutdown {
    pub(super) fn new(lifecycle: &Lifecycle, connection: u64) -> Self {
        Self {
            drain: Drain::Idle,
            history: None,
            barrier: lifecycle.job_barrier().join(),
            enrolment: lifecycle.enrol(connection),
        }
    }

    /// Schedules the end of the connection. A further call changes nothing.
    pub(super) fn begin<S: Socket>(&mut self, parts: &mut ConnectionParts<S>) {
        if parts.closing.is_draining() {
            return;
        }
        parts.handle(ClosingEvent::DrainBegan);
        if parts.closing.is_over() {
            return;
        }
        let lifecycle = &parts.shared.services.lifecycle;
        self.history = Some(Box::new(History {
            pauses: Pauses::default(),
            waits: Waits::new(lifecycle.last_end().max(Instant::now())),
        }));
        self.drain = Drain::begin(parts.shared.flags.drain_jobs);
        if self.drain == Drain::WatchesForJobs {
            self.barrier
                .report(lifecycle.job_barrier(), &mut *parts.gate);
        }
        parts.gate.shut_down(ShutdownCommand::PrepareStatus);

        let end = lifecycle.end_of(&self.enrolment);
        parts.timers.set(Deadline::DrainReached, Some(end));
    }

    /// Records that [`Deadline::DrainReached`] has passed.
    pub(super) fn set_due(&mut self) {
        self.drain = Drain::Due;
    }

    /// Whether the close to the broker waits for other workers, so that `--linger` must not begin.
    pub(super) fn holds_close(&self) -> bool {
        self.barrier.is_waiting()
    }

    /// Takes the next step after the directions have moved their bytes. Returns whether they have to run again.
    #[cold]
    pub(super) fn advance<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
    ) -> bool {
        let step = self.next_step(parts);
        let barrier = parts.shared.services.lifecycle.job_barrier();
        let Some(step) = step else {
            return self.barrier.advance(barrier, &mut *parts.gate, cx);
        };

        match step {
            DrainStep::WaitUntil(time) => parts.timers.set(Deadline::DrainReached, Some(time)),
            DrainStep::WithholdJobsUntil(time) => {
                parts.gate.shut_down(ShutdownCommand::WithholdJobs);
                parts.timers.set(Deadline::DrainReached, Some(time));
            }
            DrainStep::AwaitResult { latest, scope } => {
                parts.gate.shut_down(ShutdownCommand::SkipJobs(scope));
                if let Some(history) = &mut self.history {
                    history.pauses.forget();
                }

                let client = parts.directions.socket(Side::Client);
                let round_trip = client.map_or(Duration::ZERO, |socket| socket.status().round_trip);
                let time = latest.min(Instant::now() + result_wait(round_trip));
                parts.timers.set(Deadline::DrainReached, Some(time));
            }
            DrainStep::End { abort_at } => end(parts, abort_at),
            DrainStep::EndWorker { close_by, abort_at } => {
                parts.gate.shut_down(ShutdownCommand::WithholdJobs);
                self.barrier.wait(barrier, close_by);
                end(parts, abort_at);
            }
        }

        true
    }

    /// Logs the wait for this connection, if it is among the last ones of a long shutdown.
    pub(super) fn report_wait<S: Socket>(&self, parts: &mut ConnectionParts<S>) {
        let Some(history) = &self.history else {
            return;
        };
        let lifecycle = &parts.shared.services.lifecycle;
        let now = Instant::now();
        let (awaited, longest) = history.waits.longest(now);
        if longest >= NOTABLE_WAIT && lifecycle.connections.len() <= MAX_NAMED {
            let waited = now - lifecycle.last_end();
            (parts.record).delayed_shutdown(awaited.as_str(), waited, &*parts.gate);
        }
    }

    fn awaited<S: Socket>(&self, parts: &ConnectionParts<S>, consumers: ConsumerStatus) -> Awaited {
        let [from_client, from_broker] = parts.directions.both();
        let is_uploading = !from_client.is_quiet()
            || consumers.is_within_message
            || parts.closing.needs_looks() && parts.directions.unsent_to_broker(&parts.closing) > 0;
        match parts.closing.needs_looks() && !self.holds_close() {
            true => Awaited::by(&parts.closing, is_uploading, from_broker.has_output()),
            false if is_uploading => Awaited::Upload,
            false => Awaited::Jobs,
        }
    }

    fn next_step<S: Socket>(&mut self, parts: &mut ConnectionParts<S>) -> Option<DrainStep> {
        let (consumers, now) = (parts.gate.consumer_status(), Instant::now());
        let awaited = self.awaited(parts, consumers);
        let history = self.history.as_mut()?;
        history.pauses.record(consumers.has_open_jobs, now);
        history.waits.record(awaited, now);
        if self.drain == Drain::Idle {
            return None;
        }

        let lifecycle = &parts.shared.services.lifecycle;
        let sends_results = parts.directions.sends_results();
        let from_client = parts.directions.of(Side::Client);
        let situation = Situation {
            jobs: parts.shared.flags.drain_jobs,
            now,
            last_end: lifecycle.last_end(),
            all_woken: lifecycle.all_woken(),
            linger: parts.shared.flags.linger,
            consumers,
            is_uploading: !from_client.is_quiet() || consumers.is_within_message,
            sends_results,
            next_job_by: history.pauses.next_job_by(),
        };
        self.drain.next(&situation, || from_client.has_backlog())
    }
}

fn end<S: Socket>(parts: &mut ConnectionParts<S>, abort_at: Instant) {
    parts.timers.set(Deadline::DrainReached, None);
    parts.timers.set(Deadline::DrainTimedOut, Some(abort_at));
    parts.handle(ClosingEvent::DrainReached);
}

/// The retries of most libraries hide a shorter outage.
const NOTABLE_WAIT: Duration = Duration::from_millis(250);
/// The last connections decide how long a shutdown takes.
const MAX_NAMED: usize = 10;
