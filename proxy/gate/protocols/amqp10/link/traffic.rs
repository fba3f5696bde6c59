//! The deliveries of a link, and the credit that they use.

use parsers::amqp10::{Flow, ReceiverSettleMode, Scalar, Transfer, WholeDelivery, whole_delivery};
use policy::Limit;

use super::super::Halt;
use super::super::connection::Context;
use super::super::delivery::Delivery;
use super::super::head::{self, Announced, head_ceiling};
use super::super::incoming::IncomingTransfer;
use super::super::refuse::Cause;
use super::super::session::Rivals;
use super::limit::{FirstAddress, MessageLimit};
use super::{Link, LinkLimit, LinkState};
use crate::contract::{Meter, Recorder, RefusedIds, Side, VerdictKind};
use crate::guard::Guard;
use crate::walk::LastFrame;

impl Link {
    /// The fast path: counts the messages at the front of `input` that are on this link, in one complete frame
    /// of at most `ceiling` bytes, and within the limit. Returns their length and their number. `add_job` gets the ids
    /// of those that the client has to settle.
    #[inline]
    pub(in super::super) fn pass_whole(
        &mut self,
        first: WholeDelivery,
        input: &[u8],
        ceiling: usize,
        mut add_job: impl FnMut(u32),
        meter: &mut Meter,
    ) -> (usize, u32) {
        let (LinkLimit::One(limit), None) = (&self.limit, &self.current) else {
            return (0, 0);
        };
        let direction = self.sender.direction();
        // The address of a large message is shown to the observer.
        let most = limit.ceiling().min(meter.largest_small(direction));
        if most == 0 {
            // The observer asks for all messages, also for empty ones.
            return (0, 0);
        }

        let mut rest = input;
        let mut frames = 0;
        let carries_jobs = self.carries_jobs();
        let mut next = Some(first);
        while let Some(delivery) = next
            && (delivery.channel, delivery.handle) == (first.channel, first.handle)
            && delivery.frame_len <= ceiling
            && delivery.payload_len as u64 <= most
            && let Some(behind) = rest.get(delivery.frame_len..)
        {
            meter.message(direction, VerdictKind::Allowed, delivery.payload_len as u64);
            if carries_jobs {
                self.is_latest_settled = delivery.is_settled(rest);
                if !self.is_latest_settled
                    && let Some(id) = delivery.id(rest)
                {
                    add_job(id);
                }
            }

            rest = behind;
            frames += 1;
            next = whole_delivery(rest);
        }

        self.credit.begin(frames);
        (input.len() - rest.len(), frames)
    }

    /// Reads the first frame of a delivery, and up to `frames` frames for its size. Also returns its ids if it is over its limit.
    pub(in super::super) fn read_delivery(
        &mut self,
        id: u32,
        incoming: &IncomingTransfer<'_>,
        guard: &Guard,
        frames: i64,
        rivals: Option<&Rivals>,
        recorder: &Recorder<'_>,
    ) -> Result<(Delivery, Option<RefusedIds>), Halt> {
        let ceiling = head_ceiling(incoming, guard);
        let mode = incoming.transfer.rcv_settle_mode;
        let second = mode.map_or(self.second, |mode| mode == ReceiverSettleMode::Second);
        let mut own =
            (self.limit).of_message(incoming, guard, &mut self.address, ceiling, frames)?;
        if let Some(rivals) = rivals {
            self.lower_for_rivals(&mut own, rivals, incoming, guard, frames)?;
        }

        let size = own.announced.size().max(incoming.counted_len() as u64);
        let mut delivery = Delivery::new(id, incoming.transfer, second, own.limit, own.announced);
        if own.is_assumed {
            delivery.assume_address();
        }
        if self.sender == Side::Broker && delivery.may_exceed(incoming) {
            let envelope = head::envelope(incoming, ceiling, frames)?;
            // Sections that are longer than their message are none.
            let may_grow = !incoming.is_last() && matches!(own.announced, Announced::AtLeast(_));
            if u64::from(envelope) <= size || may_grow {
                delivery.set_envelope(envelope);
            }
        }

        if guard.has_refusing_rate(self.sender) {
            // The broker may take the message of a link for that of its namesake.
            match rivals.is_none() && self.is_request_to_broker(guard) {
                true => delivery.exempt_from_rates(),
                false => delivery.subject_to_rates(),
            }
        }
        if own.first_address != FirstAddress::None {
            self.begin_search(&mut delivery, own.first_address, incoming, guard)?;
        }
        delivery.judge_by_rate(size, guard, recorder);

        // A message that exceeds its limit only in a later frame has no ids, because each compliant one would have to keep its own.
        let ids = (delivery.exceeds_with(size) || delivery.is_over_rate())
            .then(|| head::ids(incoming, ceiling, frames))
            .transpose()?;
        Ok((delivery, ids))
    }

    /// Lowers the limit of a message to those of the links that have this link's name.
    #[cold]
    fn lower_for_rivals(
        &self,
        own: &mut MessageLimit,
        rivals: &Rivals,
        incoming: &IncomingTransfer<'_>,
        guard: &Guard,
        frames: i64,
    ) -> Result<(), Halt> {
        let Some(limits) = guard.limits() else {
            return Ok(());
        };
        let ceiling = head_ceiling(incoming, guard);
        let ceiling_of = |it: &MessageLimit| it.limit.as_ref().map_or(u64::MAX, Limit::ceiling);
        let node = self.node();
        let others = rivals.nodes().filter(|&rival| *rival != node);
        for rival in others.filter_map(|rival| rival.limit(self.sender, limits)) {
            let theirs = rival.of_message(incoming, guard, &mut None, ceiling, frames)?;
            if ceiling_of(&theirs) < ceiling_of(own) {
                (own.limit, own.announced) = (theirs.limit, theirs.announced);
            }
        }
        // A later address must not replace the limit of a rival.
        if own.first_address == FirstAddress::InLaterFrame {
            own.first_address = FirstAddress::EndsAt(incoming.payload_len());
        }
        Ok(())
    }

    /// Whether the current message controls a transaction, declares a queue, renews a token or the like. No rate refuses
    /// that, because a flood must not cost its sender the connection.
    fn is_request_to_broker(&self, guard: &Guard) -> bool {
        self.is_control() || LinkLimit::is_management(self.address(), guard)
    }

    /// Makes a delivery the current one.
    pub(in super::super) fn begin(&mut self, delivery: Delivery) {
        debug_assert!(self.current.is_none(), "a link has one delivery at a time");
        if delivery.unsettles() {
            self.credit.unsettle();
        }
        self.credit.begin(1);
        self.is_latest_settled = delivery.is_settled();
        self.current = Some(delivery);
    }

    /// The delivery whose last frame has not arrived.
    pub(in super::super) fn current(&self) -> Option<&Delivery> {
        self.current.as_ref()
    }

    /// The delivery whose last frame has not arrived, where there must be one.
    pub(in super::super) fn delivery(&mut self) -> &mut Delivery {
        self.current.as_mut().expect("a delivery that has begun")
    }

    /// Whether a transfer begins another delivery because the sender has aborted the current one.
    ///
    /// A broker that ignores `aborted` must not join the two. By their sources, proton-j and RabbitMQ 4 honour that flag,
    /// and RabbitMQ 3 fails if the id changes within a delivery.
    pub(in super::super) fn is_next(&self, transfer: &Transfer<'_>) -> bool {
        self.current.as_ref().is_some_and(|delivery| {
            delivery.may_have_ended() && transfer.delivery_id.is_some_and(|id| id != delivery.id())
        })
    }

    /// Stops forwarding the current delivery.
    pub(in super::super) fn refuse(&mut self) {
        let delivery = self.delivery();
        delivery.refuse();
        if delivery.received_id().is_some() {
            return;
        }
        if delivery.unsettles() {
            delivery.set_change(None);
            self.credit.settle(1);
        }
        self.credit.refuse();
    }

    /// Ends and counts the current delivery, which was forwarded.
    pub(in super::super) fn end_forwarded(
        &mut self,
        last: &IncomingTransfer<'_>,
        frame: LastFrame,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) {
        // A request to the transaction coordinator is no message.
        if let Some(delivery) = &self.current
            && !self.is_control()
        {
            let frame = match self.unread_len() {
                0 => frame,
                // Its unread bytes may still refuse the message.
                _ => LastFrame::Partial,
            };
            delivery.record(last.from, frame, cx.unfinished(last.from), recorder);
            if let Some(limits) = cx.guard.limits().filter(|_| delivery.is_allowed()) {
                let direction = self.sender.direction();
                recorder.allowed(limits, direction, delivery.size_so_far(), || {
                    let address = self.address().unwrap_or_default().as_bytes();
                    match (delivery.limit(), &self.limit) {
                        (Some(limit), _) | (None, LinkLimit::One(limit)) => (address, limit),
                        _ => (address, limits.limit(direction, address)),
                    }
                });
            }
        }
        self.end_delivery();
    }

    /// Ends the current delivery. Returns it with the reason if it was refused.
    pub(in super::super) fn end_refused(&mut self) -> Option<(Delivery, Cause)> {
        let delivery = self.current.take()?;
        let cause = delivery.final_cause()?;
        if delivery.received_id().is_some() {
            self.state = LinkState::Left(Box::new(cause.clone()));
        }
        Some((delivery, cause))
    }

    /// The id of the current delivery, if it is refused.
    pub(in super::super) fn refused_id(&self) -> Option<u32> {
        let refused = self.current().filter(|it| it.is_refused());
        refused.map(Delivery::id)
    }

    /// Forgets a refused delivery that gets no answer, because the connection ends.
    pub(in super::super) fn forget_refused(&mut self) {
        self.current = None;
    }

    /// Records the link fields of a flow. Returns those that change on the way to the other side, or none if it must
    /// see none of them.
    pub(in super::super) fn flow(
        &mut self,
        from: Side,
        flow: &Flow,
        properties: Option<&[u8]>,
    ) -> Option<Vec<(usize, Scalar)>> {
        if from != self.sender {
            return Some(self.credit.grant(flow, properties));
        }
        self.credit
            .report(flow, properties.is_some(), self.is_refusing())
    }

    /// Whether a flow of its sender has returned the credit in the middle of a refused delivery. Artemis sends the rest
    /// only with new credit, and the receiver grants none while it waits for the end of its drain.
    pub(in super::super) fn is_stuck_after(&self, from: Side, flow: &Flow) -> bool {
        let ends_drain = from == self.sender && flow.drain && flow.link_credit == Some(0);
        ends_drain && self.is_refusing() && self.credit.is_drain_end_owed()
    }

    /// Whether the current delivery is refused, and its receiver has got none of its frames.
    fn is_refusing(&self) -> bool {
        self.current()
            .is_some_and(|it| it.is_refused() && it.received_id().is_none())
    }

    /// The link fields of a flow that ends the receiver's drain in the name of the sender, if that is due.
    pub(in super::super) fn end_drain(&mut self) -> Option<Flow> {
        let handle = self
            .handle(self.sender)
            .filter(|_| self.current.is_none() && self.carries(self.sender))?;
        Some(Flow {
            handle: Some(handle),
            delivery_count: Some(self.credit.take_drain_end()?),
            link_credit: Some(0),
            drain: true,
            ..Flow::default()
        })
    }

    /// The link fields of a flow that renews the sender's credit, in the name of the receiver.
    pub(in super::super) fn renew_credit(&mut self) -> Option<Flow> {
        let grant = self.credit.advertise()?;
        Some(Flow {
            handle: Some(self.handle(self.sender.other())?),
            delivery_count: grant.delivery_count.or(self.credit.initial()),
            link_credit: Some(grant.link_credit),
            drain: grant.drain,
            echo: grant.echo,
            ..Flow::default()
        })
    }

    /// The further deliveries that its sender has been allowed.
    pub(in super::super) fn remaining_credit(&self) -> u32 {
        self.credit.remaining()
    }

    /// Whether the client has sent on it, and has detached it.
    pub(in super::super) fn is_closed_sender(&self) -> bool {
        self.sender == Side::Client && self.attached.client && self.handles.client.is_none()
    }

    /// Whether its receiver allows no further delivery.
    pub(in super::super) fn is_out_of_credit(&self) -> bool {
        self.credit.is_used_up()
    }

    /// The encoded properties of its receiver's last flow.
    pub(in super::super) fn flow_properties(&self) -> Option<Box<[u8]>> {
        self.credit.properties()
    }

    /// Whether the client needs a flow now, because settlements have released credit.
    pub(in super::super) fn is_credit_due(&self) -> bool {
        self.carries(Side::Client) && self.handles.client.is_some() && self.credit.is_due()
    }

    /// Counts pre-settled deliveries that need no outcome any more.
    pub(in super::super) fn settle(&mut self, deliveries: u64) {
        self.credit.settle(deliveries);
    }

    /// Whether a pre-settled delivery of it has no outcome.
    pub(in super::super) fn has_unsettled(&self) -> bool {
        self.credit.unsettled() > 0
    }

    /// The number of pre-settled deliveries whose outcomes can still arrive.
    pub(in super::super) fn awaited_outcomes(&self) -> u64 {
        match (self.closed_for(), self.handle(self.sender.other())) {
            (None, Some(_)) => self.credit.unsettled().into(),
            _ => 0,
        }
    }
}
