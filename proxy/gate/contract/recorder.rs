//! The one way on which a judged message leaves the gate.
//!
//! Every message is counted in the [`Meter`]. A message that is over its limit, or at least as large as
//! [`Meter::noted_from`], is also shown to the [`Observer`], once and without a copy. The gate remembers nothing
//! about it: sampling, recognizing repeats and keeping figures are left to the observer.

use std::ops::{Deref, DerefMut};

use policy::{ByteSize, JudgedMessage, Limit, Load, RuleLabel};

use super::{
    Direction, Hints, Limits, Meter, NotAccepted, Refusal, RefusalReason, Retry, Side, VerdictKind,
};

/// Where a gate records the messages of a step.
pub struct Recorder<'a> {
    meter: &'a mut Meter,
    observer: &'a mut dyn Observer,
}

/// Receives the verdicts on messages and frames during a step. Each frame can have one, and none may be lost, so they
/// do not wait in the bounded queue of events.
pub trait Observer {
    /// Looks at a message. Returns the new [`Meter::noted_from`] for its direction.
    fn observe(&mut self, message: &JudgedMessage<'_>) -> u64;

    /// Takes the report of a message over its limit, for the log.
    fn over_limit(&mut self, refusal: Refusal, hints: Hints);

    /// The rate that has no room now for a message of so many bytes. The gate asks only after
    /// [`Gate::set_refusing_rate`](super::Gate::set_refusing_rate).
    fn exceeded_rate(&self, _bytes: u64) -> Option<(RuleLabel, Retry)> {
        None
    }

    /// Charges those rates for what they have had room for.
    fn charge_rates(&mut self, _load: Load) {}

    /// Learns of a message of any size that is dropped because sizegate has closed its channel or link.
    fn dropped_after_detach(&mut self, direction: Direction, address: Option<&str>);

    /// Learns of a message of any size that is dropped because the client has sent it after its own close.
    fn sent_after_close(&mut self, address: Option<&str>);

    /// Learns of forwarded messages of the client whose transaction sizegate lets the broker roll back.
    fn rolled_back(&mut self, _messages: u64) {}

    /// Learns of pre-settled messages that are lost.
    fn not_accepted(&mut self, messages: NotAccepted);

    /// Learns of the reason code of MQTT 5 with which the broker has refused a message.
    fn refused_by_broker(&mut self, _code: u8) {}

    /// Learns of control data over `--max-control-size`.
    fn control_over_limit(&mut self, excess: ControlExcess);

    /// Whether the memory has room for large tables of the connection to grow. If not, they have reached their ceiling.
    fn has_room_for(&mut self, growth: TableGrowth) -> bool;
}

/// The memory of a connection's tables, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct TableGrowth {
    /// The current size of the tables.
    pub held: usize,
    /// The growth after which the tables ask again.
    pub further: usize,
}

/// A packet or frame that is no message, and is over its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ControlExcess {
    /// The side that sent it.
    pub side: Side,
    /// Denied, or would-deny if it was forwarded.
    pub verdict: VerdictKind,
    /// Its size in bytes.
    pub size: u64,
    /// The limit in bytes.
    pub limit: u64,
}

impl<'a> Recorder<'a> {
    /// Counts in a meter, and shows messages to an observer.
    #[inline]
    pub fn new(meter: &'a mut Meter, observer: &'a mut dyn Observer) -> Self {
        Self { meter, observer }
    }

    /// Records the verdict on a message within its limit. `find` returns its address and its limit, which few
    /// messages need.
    ///
    /// This does not count the message, because its sender may still give it up: see
    /// [`Unfinished`](crate::walk::Unfinished). The observer sees it anyway, because a sender that tries again needs
    /// a limit of that size.
    #[inline(always)]
    pub(crate) fn allowed<'m>(
        &mut self,
        limits: &'m Limits,
        direction: Direction,
        size: u64,
        find: impl FnOnce() -> (&'m [u8], &'m Limit),
    ) {
        if self.wants(direction, size) {
            self.show_allowed(limits, direction, size, || (find(), false));
        }
    }

    /// Whether an allowed message of this size is shown.
    #[inline(always)]
    pub(crate) fn wants(&self, direction: Direction, size: u64) -> bool {
        // A `noted_from` of 1 asks for all messages, also for empty ones.
        !self.meter.is_small(direction, size.max(1))
    }

    /// `find` also returns [`JudgedMessage::has_copies`].
    #[cold]
    #[inline(never)]
    pub(crate) fn show_allowed<'m>(
        &mut self,
        limits: &'m Limits,
        direction: Direction,
        size: u64,
        find: impl FnOnce() -> ((&'m [u8], &'m Limit), bool),
    ) {
        let ((address, limit), has_copies) = find();
        self.show(&JudgedMessage {
            direction,
            size,
            address,
            set_by: limits.policy().set_by(direction, &limit.rule),
            verdict: VerdictKind::Allowed,
            limit,
            limits,
            has_copies,
        });
    }

    /// Counts a message of `size` bytes that is over its limit, and records its verdict and its line for the log.
    #[cold]
    pub(crate) fn over_limit(
        &mut self,
        limits: Option<&Limits>,
        size: u64,
        refusal: Refusal,
        hints: Hints,
    ) {
        if refusal.reason != RefusalReason::Size {
            return self.over_rate(limits, size, refusal, hints);
        }

        let (direction, verdict) = (refusal.direction, refusal.verdict);
        self.meter.message(direction, verdict, size);
        if let Some(limits) = limits {
            self.show(&JudgedMessage {
                has_copies: hints.has_copies,
                direction,
                size: refusal.size,
                address: refusal.address.as_deref().unwrap_or_default().as_bytes(),
                set_by: limits.policy().set_by(direction, &refusal.rule),
                verdict,
                limit: &Limit::new(ByteSize(refusal.limit), refusal.rule.clone()),
                limits,
            });
        }
        self.observer.over_limit(refusal, hints);
    }

    /// A message beyond a rate is not oversized. So it counts as allowed if a dry run forwards it, and otherwise only by the observer.
    fn over_rate(&mut self, limits: Option<&Limits>, size: u64, refusal: Refusal, hints: Hints) {
        self.meter.reports += 1;
        if let Some(limits) = limits.filter(|_| refusal.verdict == VerdictKind::WouldDeny) {
            let direction = refusal.direction;
            let address = refusal.address.as_deref().unwrap_or_default().as_bytes();
            self.meter.message(direction, VerdictKind::Allowed, size);
            if self.wants(direction, size) {
                self.show_allowed(limits, direction, size, || {
                    (
                        (address, limits.limit(direction, address)),
                        hints.has_copies,
                    )
                });
            }
        }
        self.observer.over_limit(refusal, hints);
    }

    /// See [`Observer::exceeded_rate`].
    pub(crate) fn exceeded_rate(&self, bytes: u64) -> Option<(RuleLabel, Retry)> {
        self.observer.exceeded_rate(bytes)
    }

    /// See [`Observer::charge_rates`].
    pub(crate) fn charge_rates(&mut self, messages: u64, bytes: u64) {
        self.observer.charge_rates(Load { messages, bytes });
    }

    /// See [`Observer::dropped_after_detach`].
    #[cold]
    pub(crate) fn dropped_after_detach(&mut self, direction: Direction, address: Option<&str>) {
        self.observer.dropped_after_detach(direction, address);
    }

    /// See [`Observer::sent_after_close`].
    #[cold]
    pub(crate) fn sent_after_close(&mut self, address: Option<&str>) {
        self.observer.sent_after_close(address);
    }

    /// See [`Observer::rolled_back`].
    #[cold]
    pub(crate) fn rolled_back(&mut self, messages: u64) {
        if messages > 0 {
            self.observer.rolled_back(messages);
        }
    }

    #[cold]
    pub(crate) fn not_accepted(&mut self, messages: NotAccepted) {
        self.observer.not_accepted(messages);
    }

    #[cold]
    pub(crate) fn refused_by_broker(&mut self, code: u8) {
        self.observer.refused_by_broker(code);
    }

    #[cold]
    pub(crate) fn control_over_limit(&mut self, excess: ControlExcess) {
        self.observer.control_over_limit(excess);
    }

    /// See [`Observer::has_room_for`].
    #[cold]
    pub(crate) fn has_room_for(&mut self, growth: TableGrowth) -> bool {
        self.observer.has_room_for(growth)
    }

    fn show(&mut self, message: &JudgedMessage<'_>) {
        let noted_from = self.observer.observe(message);
        self.meter.set_noted_from(message.direction, noted_from);
    }
}

impl Deref for Recorder<'_> {
    type Target = Meter;

    #[inline]
    fn deref(&self) -> &Meter {
        self.meter
    }
}

impl DerefMut for Recorder<'_> {
    #[inline]
    fn deref_mut(&mut self) -> &mut Meter {
        self.meter
    }
}
