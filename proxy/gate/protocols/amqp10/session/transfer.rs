//! Judges a message at its first transfer, then forwards or drops its frames as they arrive.
//!
//! Both directions share this code: `from` is the sender.

use parsers::amqp10::{Fault, Malformed, WholeDelivery};
use policy::OnOversize;

use super::super::answer::RefusalOutcome;
use super::super::connection::Context;
use super::super::delivery::{Delivery, HeldJobs};
use super::super::incoming::IncomingTransfer;
use super::super::presettled::{How, change};
use super::super::rewrite::{Wanted, front};
use super::super::store::LinkKey;
use super::super::transactions::{CoordinatorRequest, FailedTransactions, MAX_FAILED};
use super::super::translate::Translator;
use super::super::{FollowUp, Halt, unexpected};
use super::Session;
use super::unfinished::IdOrder;
use crate::contract::{Hints, Meter, Recorder, RefusedIds, Side};
use crate::guard::observe_control;
use crate::walk::LastFrame;

impl Session {
    /// The fast path: counts a run of small messages on one link exactly as [`Session::transfer`] would.
    /// Returns its length.
    #[inline]
    pub(in super::super) fn pass_whole(
        &mut self,
        from: Side,
        first: WholeDelivery,
        input: &[u8],
        ceiling: usize,
        meter: &mut Meter,
    ) -> usize {
        let has_rivals = self.has_rivals();
        let deliveries = self.deliveries.of_mut(from);
        if has_rivals || !deliveries.unfinished.is_empty() {
            return 0;
        }
        // Both sides have the same ids and counts, because no frame was dropped or cut in two.
        if !deliveries.window.is_even() || deliveries.translator.is_some() {
            return 0;
        }

        let Some(&key) = self.handles.of(from).get(&first.handle) else {
            return 0;
        };
        let link = &mut self.links[key];
        if !link.carries(from) {
            return 0;
        }

        let add_job = |id| self.jobs.add(self.jobs.number_of(id), key);
        let (run, frames) = link.pass_whole(first, input, ceiling, add_job, meter);
        deliveries.window.pass(frames);
        run
    }

    /// Whether a transfer would exceed the window of its receiver.
    pub(in super::super) fn exceeds_window(&self, incoming: &IncomingTransfer<'_>) -> bool {
        self.deliveries.of(incoming.from).window.is_full()
            && self.link_of(incoming).is_some_and(|key| {
                let link = &self.links[key];
                link.is_next(incoming.transfer) || !link.current().is_some_and(Delivery::is_refused)
            })
    }

    /// Whether a transfer is the first of a delivery whose outcome the broker awaits.
    #[cold]
    pub(in super::super) fn begins_job(&self, incoming: &IncomingTransfer<'_>) -> bool {
        let link = self.link_of(incoming).map(|key| &self.links[key]);
        incoming.transfer.settled != Some(true)
            && link.is_some_and(|link| link.carries_jobs() && link.current().is_none())
    }

    /// Whether any of its links may share its name with a link to another node.
    #[inline]
    fn has_rivals(&self) -> bool {
        self.namesakes.as_ref().is_some_and(|it| it.has_rivals())
    }

    /// Whether the broker may take a request to the coordinator on this link for a message that has a limit or a rate.
    #[cold]
    fn may_be_message(&self, key: LinkKey, cx: &Context<'_>) -> bool {
        let link = &self.links[key];
        if let Some(delivery) = link.current() {
            return delivery.limit().is_some() || delivery.action().is_some();
        }
        let rivals = self.namesakes.as_ref().and_then(|it| it.rivals_of(link));
        (rivals.zip(cx.guard.limits())).is_some_and(|(rivals, limits)| {
            cx.guard.has_refusing_rate(link.sender())
                || (rivals.nodes()).any(|node| node.lowest(link.sender(), limits) < u64::MAX)
        })
    }

    /// The link of a transfer, if it carries messages of this sender.
    fn link_of(&self, incoming: &IncomingTransfer<'_>) -> Option<LinkKey> {
        self.key(incoming.from, incoming.transfer.handle)
            .filter(|&key| self.links[key].carries(incoming.from))
    }

    /// Reads a transfer. Returns its length if it is forwarded unchanged.
    pub(in super::super) fn transfer(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let from = incoming.from;
        // Forgetting a failed transaction would let it commit, so the connection ends before this frame can add one.
        if cx.shared.transactions.overflows() || self.rollbacks.len() > MAX_FAILED {
            return Err(cx.too_many(FailedTransactions::CEILING));
        }
        let Some(key) = self.link_of(incoming) else {
            return self.stray(incoming, cx, recorder);
        };
        cx.mark_active(key);

        // This frame may be the first after an aborted delivery. That one is ended first, and the answer to its refusal
        // may detach the link.
        if self.links[key].is_next(incoming.transfer) {
            self.answer(key, cx);
            if !self.links[key].carries(from) {
                return self.stray(incoming, cx, recorder);
            }
        }

        // Judging may need more bytes, and the frame is then read again. After this step it is counted, so each later one
        // must end in a decision.
        let refusal = match self.links[key].is_control() && !self.may_be_message(key, cx) {
            true => self.judge_request(key, incoming, cx, recorder)?,
            false => self.judge_message(key, incoming, cx, recorder)?,
        };
        let next = match refusal {
            Some(halt) => Err(halt),
            None => match self.links[key].unread_len() {
                0 => self.forward(key, incoming, cx, recorder),
                unread => self.forward_watched(key, unread, incoming, cx, recorder),
            },
        };

        // A flow states the counts, so it is written only after they include this frame.
        if cx.shared.unsettles {
            self.send_credit_if_due(key, cx);
        }
        // The receiver never sees dropped frames, so it would not renew the window that they have used up.
        if self.deliveries.of(from).window.behind() != 0 {
            self.keep_window_open(from, cx);
            if self.links.find(key).is_some()
                && let Some(end) = self.links[key].end_drain()
            {
                self.send_flow(from.other(), end, None, cx);
            }
        }
        next
    }

    /// Counts a frame of a message. Returns the decision if the frame is dropped.
    fn judge_message(
        &mut self,
        key: LinkKey,
        incoming: &IncomingTransfer<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<Option<Halt>, Halt> {
        let jobs = self.jobs_of(incoming.from);
        let (delivery, ids) = self.receive(key, incoming, cx, recorder)?;
        if let Some((excess, action)) = delivery.judge(cx.guard, incoming.from, jobs) {
            let escalation = delivery.escalation(cx.guard, incoming.from, jobs);
            let is_part_of_work = delivery.txn_id().is_some() || jobs == HeldJobs::Some;
            let hints = Hints {
                // In another mode, the operator has chosen the measure.
                escalation: escalation.filter(|_| cx.guard.on_oversize() == OnOversize::Reject),
                is_part_of_work: is_part_of_work && excess.is_by_rate(),
                remedy: delivery.remedy(),
                ..Hints::default()
            };
            let address = self.links[key].address().map(str::as_bytes);
            let mut report = excess.to_refusal(incoming.from, action, address);
            report.ids = ids.unwrap_or_default();
            let link = cx.link_id(key);
            cx.shared
                .reports
                .begin(link, report, hints, cx.guard, recorder);
        } else if delivery.action().is_none() {
            return Ok(None);
        }
        Ok(self.over_limit(key, incoming, cx, recorder))
    }

    /// Counts a frame of a request to the transaction coordinator. Returns the decision if the frame is dropped.
    #[cold]
    fn judge_request(
        &mut self,
        key: LinkKey,
        incoming: &IncomingTransfer<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<Option<Halt>, Halt> {
        let from = incoming.from;
        let before = self.links[key].current().map(Delivery::size_so_far);
        let size = before.unwrap_or(0) + incoming.counted_len() as u64;
        let size = size.try_into().unwrap_or(usize::MAX);
        let ceiling = cx.guard.max_control_size();
        cx.guard.check_control(from, size, ceiling)?;

        let is_whole = before.is_none() && incoming.is_last() && incoming.len() <= ceiling;
        let request = match from {
            Side::Broker => CoordinatorRequest::Forward,
            Side::Client if is_whole => cx.shared.transactions.judge(incoming)?,
            Side::Client => cx.shared.transactions.judge_unread(),
        };

        let (delivery, _) = self.receive(key, incoming, cx, recorder)?;
        if incoming.is_last() {
            observe_control(from, size, ceiling, recorder);
        }

        match request {
            CoordinatorRequest::Forward => {}
            CoordinatorRequest::Detach(cause) => {
                return Ok(Some(self.refuse_link(key, incoming, &cause, cx)));
            }
            CoordinatorRequest::RollBack(edit, cause) => {
                let cause = if cx.guard.library_quirks().doubts_rollbacks {
                    cause
                } else {
                    cause.rollback()
                };
                let id = delivery.id();
                let answer = delivery.roll_back(edit, cause);
                let received_id = self.deliveries.of_mut(from).number_from(id).next_id();
                self.rollbacks.push((received_id, answer));
            }
        }
        Ok(None)
    }

    /// Counts a frame, and returns its delivery, with its ids if this first frame shows that it is over its limit.
    /// Nothing is counted before all needed bytes have arrived.
    fn receive(
        &mut self,
        key: LinkKey,
        incoming: &IncomingTransfer<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<(&mut Delivery, Option<RefusedIds>), Halt> {
        let mut ids = None;
        let link = &mut self.links[key];
        let deliveries = self.deliveries.of_mut(incoming.from);
        if link.current().is_none() {
            let id = incoming.transfer.delivery_id;
            let guard = cx.guard;
            let id = id.ok_or(Malformed {
                at: incoming.header.body_at(),
                what: Fault::MandatoryMissing,
            })?;

            let received_id = deliveries.translator.as_ref().map_or(id, |it| it.next_id());
            let order = match guard.broker.may_be_proton_j() {
                true => IdOrder::Ascending,
                false => IdOrder::Any,
            };
            if deliveries.unfinished.may_continue(received_id, order) {
                return Err(Halt::Malformed(Malformed {
                    at: incoming.header.body_at(),
                    what: Fault::ReusedDeliveryId,
                }));
            }

            let refuses = guard.refuses(incoming.from);
            // A message that cannot be refused does not wait for more frames.
            let frames = if refuses { deliveries.window.left() } else { 0 };
            let namesakes = self.namesakes.as_ref().filter(|it| it.has_rivals());
            let rivals = namesakes.and_then(|it| it.rivals_of(link));
            let heap_len = link.heap_len();
            let read = link.read_delivery(id, incoming, guard, frames, rivals, recorder);
            if link.heap_len() > heap_len {
                cx.add_to_room(link.heap_len() - heap_len, recorder)?;
            }
            let mut delivery;
            (delivery, ids) = read?;
            if refuses && delivery.may_exceed(incoming) {
                let address = link.address().unwrap_or_default();
                delivery.set_answer(RefusalOutcome::of(incoming, address, guard)?);
            }

            if cx.shared.unsettles && !deliveries.unsettled.is_full() {
                delivery.set_change(change(incoming, link, &delivery, guard.max_control_size())?);
            }

            if !deliveries.begin(id) {
                return Err(unexpected(incoming.header));
            }
            if refuses && guard.on_oversize() == OnOversize::Close {
                // The close has to wait until all earlier deliveries are settled, so they are remembered.
                deliveries.number_from(id);
            }
            link.begin(delivery);
        } else {
            link.continue_search(incoming, cx.guard, recorder)?;
        }

        deliveries.window.receive();
        let delivery = link.delivery();
        delivery.count(incoming.transfer, incoming.counted_len());
        Ok((delivery, ids))
    }

    /// Forwards a frame with the receiver's delivery-id.
    pub(super) fn forward(
        &mut self,
        key: LinkKey,
        incoming: &IncomingTransfer<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let from = incoming.from;
        let len = incoming.len();
        let link = &mut self.links[key];
        let deliveries = self.deliveries.of_mut(from);
        let carries_jobs = link.carries_jobs();
        let delivery = link.delivery();
        // Only the last frame shows that a delivery is neither settled nor aborted.
        let is_job = carries_jobs
            && incoming.is_last()
            && !delivery.is_settled()
            && !delivery.is_aborted()
            && delivery.acceptance().is_none();
        delivery.charge(recorder);
        let id = delivery.id();
        let is_aborted = delivery.is_aborted();
        let known_id = delivery.received_id();
        let rewrite = delivery.next_rewrite();

        // A delivery gets its id at its first forwarded frame, so that a refused one leaves no gap for the receiver.
        let Some(received_id) = known_id.or_else(|| deliveries.number(id, key, rewrite.is_some()))
        else {
            return Err(cx.too_many(Translator::MOST_STRETCHES));
        };
        delivery.forward_as(received_id);
        // The client names a job by the id that it has received.
        if is_job {
            self.jobs.add(self.jobs.number_of(received_id), key);
        }
        deliveries.window.forward();
        if from == Side::Client {
            if known_id.is_none() {
                deliveries.unfinished.begin(received_id);
            }
            if incoming.is_last() {
                deliveries.unfinished.finish();
                if let Some(txn_id) = delivery.txn_id().filter(|_| !is_aborted) {
                    cx.shared.transactions.count(txn_id, recorder);
                }
            }
        }

        let arrived = LastFrame::of(len, incoming.input);
        // Without a translator both sides have the same ids, and the frame passes unchanged.
        let Some(translator) = &mut deliveries.translator else {
            if incoming.is_last() {
                link.end_forwarded(incoming, arrived, cx, recorder);
            }
            return Ok(len);
        };

        // The last frame takes the delivery from its link, so all that is needed of it is read before that.
        let acceptance = delivery.acceptance().filter(|_| incoming.is_last());
        // No disposition will name such a delivery.
        if is_aborted || incoming.is_last() && delivery.is_settled() {
            translator.forget(id);
        }

        let is_first = known_id.is_none();
        let wanted = Wanted {
            id: received_id,
            rewrite: rewrite.as_deref(),
            is_first,
            ceiling: cx.frame_ceiling(from.other()),
        };
        let front = front(incoming, wanted);
        if incoming.is_last() {
            // The second half of a split frame may never get room in the window.
            let is_split = matches!(front, Some((_, Some(_))));
            let frame = if is_split {
                LastFrame::Partial
            } else {
                arrived
            };
            link.end_forwarded(incoming, frame, cx, recorder);
        }

        if let Some(rewrite) = rewrite.filter(|rewrite| is_first && rewrite.how == How::Unsettled) {
            deliveries.unsettled.add(received_id, key, &rewrite);
        }
        // A client that has detached does not accept the delivery. The broker may send it to another
        // client.
        if let Some(acceptance) = acceptance.filter(|_| link.handle(Side::Client).is_some()) {
            self.send(Side::Broker, acceptance, cx);
        }
        if is_aborted {
            self.forget_unsettled(from, received_id, cx);
        }

        let Some((mut first, second)) = front else {
            return Ok(len);
        };
        // A changed frame may have outgrown the maximum. Its second half needs room of its own in the window.
        let session = cx.link_id(key).session;
        first.then = second.map(|half| FollowUp::SecondHalf(session, Box::new(half)));
        Err(Halt::decided(first))
    }
}
