//! Judges a message at its first transfer, then forwards or drops its frames as they arrive.
//!
//! Both directions share this code: `from` is the sender.

use parsers::Parsed;
use parsers::amqp10::{
    FrameHeader, Performative, ReceiverSettleMode, Transfer, message_subject, message_to,
};

use super::connection::Connection;
use super::delivery::{Delivery, Fate};
use super::frames::unexpected;
use super::head::head;
use super::incoming::{IncomingTransfer, txn_id};
use super::link::{Link, LinkLimit, LinkState};
use super::presettled::{DeliveryChange, How, RESTORED, Rewrite, change};
use super::refuse::OwnFrame;
use super::reports::Precision;
use super::rewrite::{Wanted, front};
use super::transactions::{MAX_FAILED, Request};
use super::{FollowUp, Halt};
use crate::contract::{Meter, Side};
use crate::guard::Excess;
use crate::policy::{Action, OnOversize};
use crate::walk::Decision;

impl Connection {
    /// Reads a transfer. Returns its length if it is forwarded unchanged.
    pub(super) fn transfer(
        &mut self,
        from: Side,
        header: &FrameHeader,
        transfer: &Transfer<'_>,
        body: Option<&Performative<'_>>,
        input: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let len = header.frame_len();
        if self.transactions.overflows() {
            return Err(self.too_many("failed transactions"));
        }
        let Some(at) = self.place(from, header.channel) else {
            return self.unknown(from, header);
        };
        let session = self.session_at(at);
        let found = session.link_mut(from, transfer.handle);
        let Some((link_at, link)) =
            found.filter(|(_, link)| link.sender == from && link.state == LinkState::Attached)
        else {
            let Some(cause) = session.stray(from, transfer) else {
                return self.unknown(from, header);
            };
            if let (Side::Client, Some(txn_id)) = (from, txn_id(transfer)) {
                self.transactions.add(txn_id, &cause);
            }
            self.keep_window_open(from, at);
            return Err(Halt::drop(len));
        };
        let is_control = matches!(link.limit, LinkLimit::Control);
        let incoming = IncomingTransfer {
            from,
            at: (at, link_at),
            header,
            transfer,
            body,
            input,
        };
        if link.is_next(transfer) {
            self.answer(from, incoming.at);
            return self.transfer(from, header, transfer, body, input, meter);
        }
        let Some(session) = self.session_mut(at) else {
            return Ok(len);
        };
        let current = session
            .at_mut(link_at)
            .and_then(|link| link.current.as_ref());
        let fate = current.map(|delivery| delivery.fate);
        let passes = !matches!(fate, Some(Fate::Refused | Fate::CutOff));
        if passes
            && session.deliveries.of(from).window.is_full()
            && !self.waits_for_window(from.other())
        {
            self.sides.of_mut(from).waits_on = Some(at);
            return Err(Halt::Wait);
        }
        let next = if is_control {
            self.control(&incoming, meter)
        } else {
            if fate.is_none() {
                self.first_frame(&incoming)?;
            }
            self.count(&incoming, fate.is_none(), meter)
        };
        if self.unsettles && from == Side::Client {
            self.send_credit_if_due((at, link_at));
        }
        let session = self.sessions.get(at).and_then(Option::as_ref);
        if session.is_some_and(|session| session.deliveries.of(from).window.behind() != 0) {
            self.keep_window_open(from, at);
        }
        next
    }

    /// Reads a transfer to the transaction coordinator.
    fn control(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let IncomingTransfer { from, at, .. } = *incoming;
        if self.session_at(at.0).rollbacks.len() >= MAX_FAILED {
            return Err(self.too_many("failed transactions"));
        }
        let (link, _) = self.session_at(at.0).link_and_deliveries(at.1);
        let before = link.current.as_ref().map(Delivery::size_so_far);
        let (is_first, size) = (
            before.is_none(),
            before.unwrap_or(0) + incoming.payload_len() as u64,
        );
        self.guard.check_control(from, size)?;
        let request = match is_first && incoming.is_last() && incoming.len() <= self.guard.ceiling()
        {
            _ if from == Side::Broker => Request::Forward,
            true => self.transactions.judge(incoming)?,
            false => self.transactions.judge_unread(),
        };
        if is_first {
            self.first_frame(incoming)?;
        }
        if incoming.is_last() {
            self.guard.observe_control(from, size, meter);
        }
        let session = self.session_at(at.0);
        let (link, deliveries) = session.link_and_deliveries(at.1);
        deliveries.of_mut(from).window.receive();
        let delivery = link.delivery();
        delivery.count(incoming.transfer, incoming.payload_len());
        match request {
            Request::Forward => {}
            Request::Detach(cause) => return Err(self.refuse_link(incoming, is_first, &cause)),
            Request::RollBack(edit, cause) => {
                let (id, second) = (delivery.id, delivery.second);
                let rewrite = Rewrite {
                    how: How::RolledBack,
                    second,
                    edit: Some(edit),
                    address: None,
                };
                delivery.set_change(DeliveryChange::Made(Box::new(rewrite)));
                let received_id = deliveries.of_mut(from).number_from(id).next_id();
                session.rollbacks.push((
                    received_id,
                    OwnFrame::Rejected {
                        id,
                        settled: !second,
                        txn_id: None,
                        cause,
                    },
                ));
            }
        }
        self.forward(incoming, is_first, meter)
    }

    /// Begins a delivery with its first frame. Its state changes only once all needed bytes have
    /// arrived.
    fn first_frame(&mut self, incoming: &IncomingTransfer<'_>) -> Result<(), Halt> {
        let IncomingTransfer {
            from, at, transfer, ..
        } = *incoming;
        let Some(id) = transfer.delivery_id else {
            return Err(unexpected(incoming.header));
        };
        let policy = &self.guard.settings().policy;
        let close = policy.on_oversize() == OnOversize::Close && self.guard.refuses(from);
        let ceiling = self.guard.ceiling();
        let ceiling = ceiling.saturating_sub(transfer.payload_at);
        let limits = self.guard.limits();
        let session = self.sessions.get_mut(at.0).and_then(Option::as_mut);
        let session = session.expect("a link is on a session");
        // A message that cannot be refused does not wait for more frames.
        let frames = match self.guard.refuses(from) {
            true => session.deliveries.of(from).window.left(),
            false => 0,
        };
        let (link, deliveries) = session.link_and_deliveries(at.1);
        let direction = link.direction();
        let (mut limit, mut announced) = (None, 0);
        match (&link.limit, limits) {
            (LinkLimit::Control, _) | (_, None) => {}
            (LinkLimit::One(one), _) if one.size.0 == 0 => {}
            (LinkLimit::One(one), _) => {
                announced = head(incoming, ceiling, frames)?.size;
                limit = Some(one.clone());
            }
            (LinkLimit::ByMessage, Some(limits)) => {
                let head = head(incoming, ceiling, frames)?;
                announced = head.size;
                let to = match message_to(&head.payload, head.len, ceiling) {
                    Parsed::Value(to) => to.unwrap_or_default(),
                    Parsed::NeedMore(octets) => {
                        return Err(Halt::NeedMore(transfer.payload_at + octets));
                    }
                };
                if link.address.as_deref() != Some(to) {
                    link.address = Some(to.into());
                }
                limit = Some(limits.limit(direction, to.as_bytes()).clone());
            }
            (LinkLimit::BySubject, Some(limits)) => {
                let head = head(incoming, ceiling, frames)?;
                announced = head.size;
                let subject = match message_subject(&head.payload, head.len, ceiling) {
                    Parsed::Value(subject) => subject.unwrap_or_default(),
                    Parsed::NeedMore(octets) => {
                        return Err(Halt::NeedMore(transfer.payload_at + octets));
                    }
                };
                let exchange = link.address.as_deref().unwrap_or_default();
                let address = format!("{exchange}/{subject}");
                limit = Some(limits.limit(direction, address.as_bytes()).clone());
            }
        }
        let limit = limit.filter(|limit| limit.size.0 != 0);
        let second = transfer
            .rcv_settle_mode
            .map_or(link.second, |mode| mode == ReceiverSettleMode::Second);
        let change = if self.unsettles && !deliveries.of(from).unsettled.is_full() {
            change(incoming, link, second, ceiling, announced)?
        } else {
            None
        };
        let deliveries = deliveries.of_mut(from);
        let follows = deliveries.translator.as_mut().is_none_or(|it| it.begin(id));
        if !follows {
            return Err(unexpected(incoming.header));
        }
        if close {
            // The close has to wait until all earlier deliveries are settled, so they are remembered.
            deliveries.number_from(id);
        }
        link.current = Some(Delivery::new(id, transfer, second, limit, announced));
        if let Some(change) = change {
            link.change(change);
        }
        link.credit.begin(1);
        Ok(())
    }

    /// Counts a frame and decides what happens to it.
    fn count(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        is_first: bool,
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let policy = &self.guard.settings().policy;
        let (on_oversize, verdict) = (policy.on_oversize(), self.guard.verdict_on_excess());
        let IncomingTransfer {
            from, at, transfer, ..
        } = *incoming;
        let session = self.sessions.get_mut(at.0).and_then(Option::as_mut);
        let (link, deliveries) = session
            .expect("a link is on a session")
            .link_and_deliveries(at.1);
        deliveries.of_mut(from).window.receive();
        let delivery = link.current.as_mut().expect("a delivery that has begun");
        delivery.count(transfer, incoming.payload_len());
        let size = delivery.size();
        if let (None, Some(limit)) = (delivery.action, delivery.exceeded().cloned()) {
            let action = match on_oversize {
                OnOversize::Close => Action::Close,
                OnOversize::Reject if is_first && delivery.settled => Action::Drop,
                OnOversize::Reject if is_first => Action::Reject,
                // The receiver already has a part of the message, because the message is larger than it
                // announced.
                OnOversize::Detach | OnOversize::Reject => Action::Detach,
            };
            delivery.action = Some(action);
            let excess = Excess {
                verdict,
                size,
                limit,
            };
            // In a dry run the rest of the message is forwarded.
            delivery.limit.take_if(|_| !excess.is_denied());
            self.reports.begin(
                at,
                excess.report(from, action, link.address.as_deref().map(str::as_bytes)),
                meter,
            );
        }
        let Some(action) = delivery.action else {
            return self.forward(incoming, is_first, meter);
        };
        self.reports.grow(at, size);
        if incoming.is_last() {
            let precision = if delivery.is_aborted {
                Precision::LowerBound
            } else {
                Precision::Exact
            };
            self.reports.finish(at, precision, meter);
        }
        let (Some(cause), Some(limit)) = (delivery.cause(transfer), delivery.limit.clone()) else {
            return self.forward(incoming, is_first, meter);
        };
        if let (Side::Client, Some(txn_id)) = (from, &delivery.txn_id) {
            self.transactions.add(txn_id, &cause);
        }
        Err(match action {
            _ if delivery.fate != Fate::Passing => self.drop_frame(incoming),
            Action::Detach if on_oversize == OnOversize::Detach || delivery.settled => {
                self.reports.finish(at, Precision::LowerBound, meter);
                self.refuse_link(incoming, is_first, &cause)
            }
            Action::Reject | Action::Drop | Action::Detach => self.reject(incoming, is_first),
            Action::Close => self.refuse_connection(incoming, is_first, &limit),
        })
    }

    /// Forwards a frame with the receiver's delivery-id.
    fn forward(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        is_first: bool,
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let IncomingTransfer { from, at, .. } = *incoming;
        let len = incoming.len();
        let ceiling = self.frame_ceiling(from.other());
        let session = self.session_at(at.0);
        let (link, deliveries) = session.link_and_deliveries(at.1);
        let deliveries = deliveries.of_mut(from);
        let direction = link.direction();
        let is_there = link.handles.of(from.other()).is_some();
        let delivery = link.delivery();
        let (id, second, is_aborted) = (delivery.id, delivery.second, delivery.is_aborted);
        let is_over = is_aborted || incoming.is_last() && delivery.settled;
        let is_restored = incoming.is_last() && !is_over && delivery.change.restores();
        let rewrite = delivery.change.for_frame();
        if is_first {
            let Some(received_id) = deliveries.number(id, at.1, rewrite.is_some()) else {
                return Err(self.too_many("unsettled deliveries"));
            };
            delivery.received_id = received_id;
        }
        let received_id = delivery.received_id;
        if incoming.is_last() {
            if delivery.action.is_none() && !delivery.is_aborted {
                meter.own[RESTORED] += i64::from(delivery.change.restores());
                let size = delivery.size_so_far();
                let address = || link.address.as_deref().unwrap_or_default();
                meter.allowed(direction, size, address);
            }
            link.current = None;
        }
        deliveries.window.forward();
        if deliveries.translator.is_none() {
            return Ok(len);
        }
        let wanted = Wanted {
            id: received_id,
            rewrite: rewrite.as_deref(),
            is_first,
            ceiling,
        };
        let front = front(incoming, wanted);
        if let Some(rewrite) = rewrite.filter(|it| is_first && it.how == How::Unsettled) {
            deliveries.unsettled.add(received_id, at.1, &rewrite);
        }
        if is_aborted {
            session.forget_unsettled(from, received_id);
        }
        if let Some(translator) = &mut session.deliveries.of_mut(from).translator
            && (is_over || is_restored)
        {
            translator.forget(id);
        }
        self.presettled.has_new_credit |= is_aborted;
        // A client that has detached does not accept the delivery. The broker may send it to another
        // client.
        if is_restored && is_there {
            let settled = !second;
            self.send(Side::Broker, at.0, OwnFrame::Accepted { id, settled });
        }
        let Some(front) = front else {
            return Ok(len);
        };
        let then = front.second.map(|(inject, rest)| {
            let second = Decision {
                inject,
                forward: rest as u64,
                ..Decision::default()
            };
            FollowUp::SecondHalf(at.0, Box::new(second))
        });
        Err(Halt::decided(Decision {
            drop: front.taken as u64,
            is_kept: false,
            inject: front.octets,
            forward: front.rest as u64,
            then,
        }))
    }

    pub(super) fn link_at(&mut self, at: (usize, usize)) -> Option<&mut Link> {
        self.session_mut(at.0)?.at_mut(at.1)
    }
}
