//! [`Meter::reports`], in which a caller of [`Gate::step`](super::Gate::step) finds messages and events.

use crate::contract::recorder::Observer;
use crate::contract::{
    ControlExcess, Direction, Hints, Meter, NotAccepted, Refusal, Side, VerdictKind,
};
use crate::policy::internal::JudgedMessage;

/// An event for the log, with a metric of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// A message was over its limit.
    Refused(Refusal),
    /// An allowed message was at least as large as [`Meter::noted_from`].
    Large(LargeMessage),
    /// A packet or frame that is not a message was over `--max-control-size`.
    ControlOversize {
        /// The side that sent it.
        side: Side,
        /// Denied, or would-deny in a dry run.
        verdict: VerdictKind,
        /// Its size in bytes.
        size: u64,
        /// The limit in bytes.
        limit: u64,
    },
    /// A side sent something that its protocol does not allow.
    Malformed {
        /// The side at fault.
        side: Side,
        /// What was wrong, and where.
        what: String,
    },
    /// The broker did not accept messages, and their sender cannot be informed.
    NotAccepted(NotAccepted),
}

/// A large message within its limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LargeMessage {
    /// The direction of the message.
    pub direction: Direction,
    /// Its size in bytes.
    pub size: u64,
    /// Its address; empty if it has none.
    pub address: String,
}

impl From<ControlExcess> for Report {
    fn from(excess: ControlExcess) -> Self {
        Self::ControlOversize {
            side: excess.side,
            verdict: excess.verdict,
            size: excess.size,
            limit: excess.limit,
        }
    }
}

/// Puts the messages that a gate shows into its meter's reports, where a caller of [`Gate::step`] expects them.
#[derive(Default)]
pub(super) struct Reporter {
    /// A report has no room for hints, so these are listed with the index of their report in the latest meter.
    hints: Vec<(usize, Hints)>,
}

impl Observer for Reporter {
    fn observe(&mut self, message: &JudgedMessage<'_>, meter: &mut Meter) -> u64 {
        let (direction, size) = (message.direction, message.size);
        if message.verdict == VerdictKind::Allowed && !meter.is_small(direction, size) {
            meter.report_large(direction, size, message.address);
        }
        meter.threshold(direction)
    }

    fn over_limit(&mut self, refusal: Refusal, hints: Hints, meter: &mut Meter) {
        let position = meter.reports.len();
        // Later positions are from an earlier meter.
        let kept = self.hints.partition_point(|(at, _)| *at < position);
        self.hints.truncate(kept);
        self.hints.push((position, hints));
        meter.reports.push(Report::Refused(refusal));
    }
}

impl Reporter {
    pub(super) fn hints_at(&self, position: usize) -> Hints {
        let found = self.hints.iter().rfind(|(at, _)| *at == position);
        found.map_or_else(Hints::default, |(_, hints)| *hints)
    }
}

impl Meter {
    /// Counts a message within its limit. The address is needed only if the message is large.
    #[inline]
    pub fn allowed<A: AsRef<[u8]>>(
        &mut self,
        direction: Direction,
        size: u64,
        address: impl FnOnce() -> A,
    ) {
        self.message(direction, VerdictKind::Allowed, size);
        if !self.is_small(direction, size) {
            self.report_large(direction, size, address().as_ref());
        }
    }

    /// Copies an allowed message into a [`Report::Large`].
    #[cold]
    fn report_large(&mut self, direction: Direction, size: u64, address: &[u8]) {
        let address = address.get(..LONGEST_ADDRESS).unwrap_or(address);
        let has_enough = match direction {
            // Each address of large messages may need a rule.
            Direction::ToBroker if size > Self::MAX_UNNOTED => false,
            Direction::ToBroker => self.reports.len() >= MAX_SMALL_REPORTS,
            Direction::ToClient => true,
        };
        if has_enough {
            self.set_noted_from(direction, size.saturating_add(1));
        }
        self.reports.push(Report::Large(LargeMessage {
            direction,
            size,
            address: String::from_utf8_lossy(address).into_owned(),
        }));
    }
}

/// The reports of a meter after which a small message is reported only if it is larger than the one before.
const MAX_SMALL_REPORTS: usize = 32;
/// The most bytes of an address that a [`LargeMessage`] has.
const LONGEST_ADDRESS: usize = 1024;
