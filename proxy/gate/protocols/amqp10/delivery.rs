//! One delivery: its size, and what happens to its frames.

use parsers::amqp10::{Destination, Edit, Transfer, condition};
use policy::{Action, Limit, Mode, OnOversize};

use super::answer::RefusalOutcome;
use super::head::Announced;
use super::incoming::{IncomingTransfer, txn_id};
use super::presettled::{How, RESTORED, Rewrite};
use super::refuse::{Cause, OwnFrame, OwnOutcome, close, close_for};
use super::reports::Precision;
use crate::contract::{Escalation, Meter, Recorder, RefusalReason, Remedy, Retry, Side};
use crate::guard::{Circumstances, Excess, Guard};
use crate::walk::{LastFrame, Unfinished};

/// A delivery whose last frame has not arrived.
#[derive(Debug, Default)]
pub(super) struct Delivery {
    /// The sender's delivery-id.
    id: u32,
    /// The receiver's delivery-id, once the first frame has been forwarded.
    received_id: Option<u32>,
    /// The counted bytes of all frames so far.
    bytes: u64,
    /// The counted bytes of the latest frame.
    latest: u32,
    /// The size that the message announces.
    announced: Announced,
    /// Whether the sender has settled it. Once settled, it stays settled (AMQP 1.0 §2.7.5).
    settled: bool,
    /// Whether the sender has aborted it. Some brokers ignore that and process the message, so it is
    /// counted like any other.
    is_aborted: bool,
    /// Whether its latest frame has that flag. A broker may take a later frame for the start of a new message.
    ends_in_abort: bool,
    /// Whether the receiver settles it second (§2.8.3).
    second: bool,
    /// Its transaction.
    txn_id: Option<Box<[u8]>>,
    /// The limit that applies to it; none on a link without limits.
    limit: Option<Limit>,
    /// Whether that limit is the client's smallest only because an address cannot be read.
    is_address_assumed: bool,
    /// Whether its payload is searched for further addresses.
    is_searched: bool,
    rate: RateVerdict,
    /// The action, once it is over its limit. A dry run only reports it.
    action: Option<Action>,
    /// The change to make to it.
    change: Option<Box<Rewrite>>,
    /// Payload bytes that this change removes from one frame.
    shortening: u32,
    /// The sections before the body, which a receive limit ignores.
    envelope: u16,
    /// Whether its frames are dropped.
    is_refused: bool,
    /// Its outcome if it is refused.
    answer: RefusalOutcome,
}

/// What the sender's refusing rates have made of a delivery. They judge it once, usually at its first frame.
#[derive(Clone, Copy, Debug, Default)]
enum RateVerdict {
    #[default]
    NoRate,
    /// All its addresses so far take requests to the broker.
    Exempt,
    Due,
    /// Its frames are charged as they pass, also if it outgrows the allowance. Refusing it then would cost its link.
    Within,
    /// The limit of the delivery then has the rule of that rate.
    Beyond(Retry),
}

/// Whether the sender of a delivery has deliveries of the same session to settle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HeldJobs {
    None,
    Some,
}

impl Delivery {
    /// A delivery with its first frame. [`Delivery::count`] counts the frame.
    pub(super) fn new(
        id: u32,
        transfer: &Transfer<'_>,
        second: bool,
        limit: Option<Limit>,
        announced: Announced,
    ) -> Self {
        Self {
            id,
            announced,
            settled: transfer.settled == Some(true),
            second,
            limit,
            ..Self::default()
        }
    }

    /// Sets the change to make. Bytes that the change removes are not counted.
    pub(super) fn set_change(&mut self, change: Option<Box<Rewrite>>) {
        let edit = change.as_ref().and_then(|it| it.edit.as_ref());
        self.shortening = edit.map_or(0, Edit::growth).min(0).unsigned_abs() as u32;
        // They are an annotation, which must not be left out twice.
        self.envelope = self.envelope.saturating_sub(self.shortening as u16);
        self.change = change;
        // A delivery that is sent to the broker unsettled remains settled for its sender, even if
        // `settled` is missing in later frames.
        self.settled |= self.unsettles();
    }

    /// Whether it is over its limit, or may turn out to be in a later frame than this first one.
    #[inline]
    pub(super) fn may_exceed(&self, first: &IncomingTransfer<'_>) -> bool {
        let may_exceed = || !first.is_last() || self.exceeds_with(first.counted_len() as u64);
        self.limit.is_some() && (may_exceed() || self.is_over_rate())
    }

    pub(super) fn exempt_from_rates(&mut self) {
        self.rate = RateVerdict::Exempt;
    }

    pub(super) fn subject_to_rates(&mut self) {
        self.rate = RateVerdict::Due;
    }

    pub(super) fn is_exempt_from_rates(&self) -> bool {
        matches!(self.rate, RateVerdict::Exempt)
    }

    /// Subjects it to the rates if it was exempt, and returns whether it was.
    pub(super) fn end_exemption(&mut self) -> bool {
        let was_exempt = self.is_exempt_from_rates();
        if was_exempt {
            self.subject_to_rates();
        }
        was_exempt
    }

    /// Judges it by the sender's rates if its exemption has ended, and charges them for the frames that have passed.
    pub(super) fn judge_late_by_rate(&mut self, guard: &Guard, recorder: &mut Recorder<'_>) {
        if let RateVerdict::Due = self.rate {
            self.judge_by_rate(self.size(), guard, recorder);
            if !self.is_over_rate() {
                recorder.charge_rates(1, self.bytes);
            }
        }
    }

    /// Judges it by the sender's rates if that is due, with the size that is known.
    #[inline]
    pub(super) fn judge_by_rate(&mut self, size: u64, guard: &Guard, recorder: &Recorder<'_>) {
        let RateVerdict::Due = self.rate else {
            return;
        };
        let by_size = (guard.limits().zip(self.limit.as_ref()))
            .and_then(|(limits, limit)| Excess::of(limits.weigh(limit, size), size));
        self.rate = match guard.judge_by_rate(by_size, size, size, recorder) {
            Some(Excess {
                reason: RefusalReason::Rate(retry),
                limit,
                ..
            }) => {
                self.limit = Some(limit);
                RateVerdict::Beyond(retry)
            }
            _ => RateVerdict::Within,
        };
    }

    #[inline]
    pub(super) fn is_over_rate(&self) -> bool {
        matches!(self.rate, RateVerdict::Beyond(_))
    }

    /// Charges the sender's rates for the frame that is about to pass.
    #[inline]
    pub(super) fn charge(&self, recorder: &mut Recorder<'_>) {
        if let RateVerdict::Within = self.rate {
            recorder.charge_rates(self.received_id.is_none().into(), self.latest.into());
        }
    }

    /// Its excess, if it is beyond a rate. A dry run forgets that after its report.
    fn excess_by_rate(&self, mode: Mode) -> Option<Excess> {
        let RateVerdict::Beyond(retry) = self.rate else {
            return None;
        };
        let rule = self.limit.as_ref()?.rule.clone();
        Some(Excess::of_rate(mode, self.size(), rule, retry))
    }

    /// Whether it would be over its limit at this size.
    #[inline]
    pub(super) fn exceeds_with(&self, size: u64) -> bool {
        let judged = size.saturating_sub(self.envelope.into());
        (self.limit.as_ref()).is_some_and(|limit| !limit.allows(judged))
    }

    pub(super) fn set_envelope(&mut self, len: u16) {
        self.envelope = len;
    }

    pub(super) fn set_answer(&mut self, answer: RefusalOutcome) {
        self.answer = answer;
    }

    /// Whether its sender must get its outcome before its link or connection is closed, or would send it again.
    pub(super) fn needs_outcome_first(&self, on_oversize: OnOversize) -> bool {
        !self.settled
            && (on_oversize != OnOversize::Detach || self.answer == RefusalOutcome::Accepted)
    }

    /// The size for the limit: the announced size, or the received size if that is larger. Bytes that
    /// sizegate removes are not counted, and neither is the mark that it adds.
    pub(super) fn size(&self) -> u64 {
        self.bytes
            .max(self.announced.size())
            .saturating_sub(self.shortening.into())
    }

    /// The reason for its refusal after this frame, if it is over its limit.
    pub(super) fn cause(&self, transfer: &Transfer<'_>) -> Option<Cause> {
        if let Some(excess) = self.excess_by_rate(Mode::Enforce) {
            return Some(Cause::over_rate(&excess));
        }

        let precision = match self.announced {
            _ if !transfer.more => Precision::Exact,
            Announced::Whole(size) if self.bytes < size => Precision::Exact,
            _ => Precision::LowerBound,
        };
        Some(Cause::too_large(self.size(), precision, self.exceeded()?))
    }

    /// The received size. After the last frame, this is the size of the message.
    pub(super) fn size_so_far(&self) -> u64 {
        self.bytes.saturating_sub(self.shortening.into())
    }

    /// The largest size that its limit allows.
    pub(super) fn ceiling(&self) -> u64 {
        self.limit.as_ref().map_or(u64::MAX, Limit::ceiling)
    }

    /// Replaces its limit by that of a destination in its payload.
    pub(super) fn set_limit(&mut self, limit: &Limit, destination: Destination<'_>) {
        self.limit = Some(limit.clone());
        self.is_address_assumed = destination == Destination::Unread;
    }

    pub(super) fn assume_address(&mut self) {
        self.is_address_assumed = true;
    }

    /// The remedy for its refusal, if the operator has one.
    pub(super) fn remedy(&self) -> Option<Remedy> {
        (self.is_address_assumed && !self.is_over_rate()).then_some(Remedy::ReadableAddress)
    }

    pub(super) fn begin_search(&mut self) {
        self.is_searched = true;
    }

    pub(super) fn end_search(&mut self) {
        self.is_searched = false;
    }

    /// Whether its payload is searched for further addresses. That ends once it is over a limit or beyond a rate.
    #[inline]
    pub(super) fn is_searched(&self) -> bool {
        self.is_searched && self.action.is_none() && !self.is_over_rate()
    }

    /// Counts a frame.
    pub(super) fn count(&mut self, transfer: &Transfer<'_>, len: usize) {
        self.bytes += len as u64;
        self.latest = len as u32;
        self.settled |= transfer.settled == Some(true);
        self.is_aborted |= transfer.aborted;
        self.ends_in_abort = transfer.aborted;
        if let Some(txn_id) = txn_id(transfer) {
            self.txn_id.get_or_insert_with(|| txn_id.into());
        }
    }

    /// Chooses the action when the delivery first exceeds its limit.
    pub(super) fn judge(
        &mut self,
        guard: &Guard,
        sender: Side,
        jobs: HeldJobs,
    ) -> Option<(Excess, Action)> {
        let excess = match self.rate {
            _ if self.action.is_some() => return None,
            RateVerdict::Beyond(_) => self.excess_by_rate(guard.settings().policy.mode())?,
            _ => Excess {
                limit: self.exceeded()?.clone(),
                reason: RefusalReason::Size,
                verdict: guard.verdict_on_excess(),
                size: self.size(),
            },
        };
        let action = match (guard.on_oversize(), self.escalation(guard, sender, jobs)) {
            (OnOversize::Close, _) => Action::Close,
            (OnOversize::Detach, _) => Action::Detach,
            (_, Some(Escalation::ForwardedInPart | Escalation::ReturnJobs)) => Action::Detach,
            // The rollback follows at the commit. Until then, the receiver must not keep a part.
            (_, Some(Escalation::RollBack)) if self.received_id.is_some() => Action::Detach,
            _ if self.settled || self.answer == RefusalOutcome::Accepted => Action::Drop,
            _ => Action::Reject,
        };

        self.action = Some(action);
        // In a dry run the rest of the message is forwarded.
        self.limit.take_if(|_| !excess.is_denied());
        Some((excess, action))
    }

    /// What its refusal needs beyond an outcome.
    pub(super) fn escalation(
        &self,
        guard: &Guard,
        sender: Side,
        jobs: HeldJobs,
    ) -> Option<Escalation> {
        guard.escalation(Circumstances {
            is_in_transaction: sender == Side::Client && self.txn_id.is_some(),
            is_forwarded_in_part: self.received_id.is_some(),
            has_job_at_stake: self.settled && jobs == HeldJobs::Some,
            ..Circumstances::default()
        })
    }

    /// Drops its frames from now on.
    pub(super) fn refuse(&mut self) {
        self.is_refused = true;
    }

    /// The announced bytes of a refused delivery that this many further frames will bring.
    pub(super) fn refused_within(&self, frames: u64) -> u64 {
        let missing = self.announced.size().saturating_sub(self.bytes);
        match self.is_refused && !self.is_aborted {
            true => missing.min(frames.saturating_mul(self.latest.into())),
            false => 0,
        }
    }

    /// The reason for its refusal, after its last frame.
    pub(super) fn final_cause(&self) -> Option<Cause> {
        if let Some(excess) = self.excess_by_rate(Mode::Enforce) {
            return Some(Cause::over_rate(&excess));
        }
        let limit = self.limit.as_ref().filter(|_| self.is_refused)?;
        let size = self.size_so_far();
        Some(Cause::too_large(size, Precision::Exact, limit))
    }

    /// The outcome for its sender, if that is sent one.
    pub(super) fn rejection(&self, sender: Side, cause: &Cause) -> Option<OwnFrame> {
        // Without an outcome, the broker keeps the message when the connection closes.
        let stays_queued = sender == Side::Broker && self.action == Some(Action::Close);
        let outcome = || {
            let outcome = match self.answer {
                RefusalOutcome::Rejected => OwnOutcome::Rejected(cause.clone()),
                RefusalOutcome::Undeliverable => OwnOutcome::Undeliverable,
                RefusalOutcome::Accepted => OwnOutcome::Accepted,
            };
            self.outcome(self.txn_id.clone(), outcome)
        };
        (!(self.settled || self.is_aborted || stays_queued)).then(outcome)
    }

    /// The outcome for the broker, if the client receives the delivery settled.
    pub(super) fn acceptance(&self) -> Option<OwnFrame> {
        let is_due = self.is(How::Restored) && !self.settled && !self.is_aborted;
        is_due.then(|| self.outcome(None, OwnOutcome::Accepted))
    }

    fn outcome(&self, txn_id: Option<Box<[u8]>>, outcome: OwnOutcome) -> OwnFrame {
        OwnFrame::Outcome {
            id: self.id,
            settled: !self.second,
            txn_id,
            outcome,
        }
    }

    /// The close for the client, if the delivery is over its limit.
    pub(super) fn close(&self) -> Option<Vec<u8>> {
        Some(match self.excess_by_rate(Mode::Enforce) {
            Some(excess) => close(condition::CONNECTION_FORCED, &excess.text(), &[]),
            None => close_for(self.size(), self.exceeded()?),
        })
    }

    /// Changes a commit into a rollback. Returns the outcome for the client.
    pub(super) fn roll_back(&mut self, edit: Edit, cause: Cause) -> OwnFrame {
        self.set_change(Some(Box::new(Rewrite {
            how: How::RolledBack,
            second: self.second,
            edit: Some(edit),
            address: None,
        })));
        self.outcome(None, OwnOutcome::Rejected(cause))
    }

    /// The changes to the current frame.
    pub(super) fn next_rewrite(&mut self) -> Option<Box<Rewrite>> {
        self.change.as_mut().map(|it| it.for_frame())
    }

    /// Whether it is within its limit so far, and its sender has not aborted it.
    pub(super) fn is_allowed(&self) -> bool {
        self.action.is_none() && !self.is_aborted
    }

    /// Counts the message with its last frame, unless it was aborted or has a report.
    pub(super) fn record(
        &self,
        sender: Side,
        frame: LastFrame,
        unfinished: &mut Unfinished,
        meter: &mut Meter,
    ) {
        if self.is_allowed() {
            meter.own[RESTORED] += i64::from(self.is(How::Restored));
            unfinished.begin();
            unfinished.end(sender.direction(), self.size_so_far(), frame, meter);
        }
    }

    /// Records that its first frame is forwarded with this id.
    pub(super) fn forward_as(&mut self, id: u32) {
        debug_assert!(
            self.received_id.is_none_or(|first| first == id),
            "a delivery keeps its id"
        );
        self.received_id = Some(id);
    }

    pub(super) fn id(&self) -> u32 {
        self.id
    }

    pub(super) fn received_id(&self) -> Option<u32> {
        self.received_id
    }

    pub(super) fn limit(&self) -> Option<&Limit> {
        self.limit.as_ref()
    }

    pub(super) fn txn_id(&self) -> Option<&[u8]> {
        self.txn_id.as_deref()
    }

    pub(super) fn action(&self) -> Option<Action> {
        self.action
    }

    pub(super) fn is_refused(&self) -> bool {
        self.is_refused
    }

    pub(super) fn is_settled(&self) -> bool {
        self.settled
    }

    pub(super) fn is_second(&self) -> bool {
        self.second
    }

    /// Whether it is aborted, and its receiver has got no frame after that.
    pub(super) fn may_have_ended(&self) -> bool {
        self.ends_in_abort || self.is_aborted && self.is_refused
    }

    pub(super) fn is_aborted(&self) -> bool {
        self.is_aborted
    }

    /// Whether it is pre-settled and sent to the broker unsettled.
    pub(super) fn unsettles(&self) -> bool {
        self.is(How::Unsettled)
    }

    fn is(&self, how: How) -> bool {
        self.change.as_ref().is_some_and(|it| it.how == how)
    }

    /// The limit, if the delivery exceeds it.
    fn exceeded(&self) -> Option<&Limit> {
        self.limit
            .as_ref()
            .filter(|_| self.exceeds_with(self.size()))
    }
}
