//! Reports messages over their limit.
//!
//! Only the last frame of a message proves its size, because further sections may follow the announced
//! ones. A report waits for that frame, for a limited time. Without it the size is a lower bound.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use policy::Action;

use super::store::LinkId;
use crate::contract::{Direction, Hints, MissedAnswer, Recorder, Refusal, RefusalReason, Remedy};
use crate::guard::Guard;
use crate::timer::Timer;

/// The reports of one connection.
#[derive(Debug, Default)]
pub(super) struct Reports {
    /// The reports of unfinished messages; at most one for each link.
    waiting: BTreeMap<LinkId, (Refusal, Hints)>,
    /// Runs while reports wait.
    timer: Timer,
    /// Whether they have waited long enough.
    is_due: bool,
}

/// How much is known about the size of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Precision {
    Exact,
    LowerBound,
}

impl Reports {
    /// Keeps the report of the current message of a link.
    pub(super) fn begin(
        &mut self,
        link: LinkId,
        refusal: Refusal,
        hints: Hints,
        guard: &Guard,
        recorder: &mut Recorder<'_>,
    ) {
        self.finish(link, Precision::LowerBound, guard, recorder);
        self.waiting.insert(link, (refusal, hints));
    }

    /// Updates the size in the waiting report of a link.
    pub(super) fn grow(&mut self, link: LinkId, size: u64) {
        if let Some((refusal, _)) = self.waiting.get_mut(&link) {
            refusal.size = size;
        }
    }

    /// Records the waiting report of a link.
    pub(super) fn finish(
        &mut self,
        link: LinkId,
        precision: Precision,
        guard: &Guard,
        recorder: &mut Recorder<'_>,
    ) {
        let Some((refusal, known)) = self.waiting.remove(&link) else {
            return;
        };
        let hints = hints(&refusal, known, precision, guard);
        guard.over_limit(refusal.size, refusal, hints, recorder);
        if self.waiting.is_empty() {
            self.timer = Timer::default();
        }
    }

    /// Records all waiting reports.
    #[cold]
    pub(super) fn finish_all(&mut self, guard: &Guard, recorder: &mut Recorder<'_>) {
        self.is_due = false;
        while let Some(&link) = self.waiting.keys().next() {
            self.finish(link, Precision::LowerBound, guard, recorder);
        }
    }

    /// Whether [`Reports::finish_all`] is due.
    pub(super) fn is_due(&self) -> bool {
        self.is_due
    }

    pub(super) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        let waits = !self.waiting.is_empty() && !self.is_due;
        self.timer.set(waits.then_some(MAX_WAIT), now)
    }

    pub(super) fn tick(&mut self, now: Instant) {
        self.is_due |= self.timer.is_over(now);
    }
}

fn hints(refusal: &Refusal, known: Hints, precision: Precision, guard: &Guard) -> Hints {
    let mut hints = Hints {
        is_lower_bound: precision == Precision::LowerBound,
        ..known
    };
    if refusal.direction == Direction::ToBroker {
        let address = refusal.address.as_deref().unwrap_or_default();
        if guard.broker.is_mirror(address) {
            hints.remedy = (refusal.reason == RefusalReason::Size).then_some(Remedy::ExemptMirror);
        } else if refusal.action == Action::Drop {
            hints.missed_answer = Some(MissedAnswer::Settled);
        }
    }
    hints
}

/// How long a report waits for the end of its message.
const MAX_WAIT: Duration = Duration::from_secs(1);
