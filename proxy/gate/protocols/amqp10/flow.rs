//! Flows and dispositions: translates numbers that the two sides count differently.

use parsers::amqp10::encode::{null, uint};
use parsers::amqp10::{Disposition, Flow, Performative, Role, Scalar};

use super::Halt;
use super::connection::Connection;
use super::link::LinkState;
use super::refuse::OwnFrame;
use super::translate::Origin;
use crate::contract::{Meter, Side};

impl Connection {
    /// A flow (AMQP 1.0 §2.5.6, §2.6.7).
    pub(super) fn flow(&mut self, from: Side, body: &Performative<'_>) -> Result<usize, Halt> {
        let flow = body.flow()?;
        let len = body.header.frame_len();
        let Some(at) = self.place(from, body.header.channel) else {
            return Ok(len);
        };
        let session = self.session_at(at);
        session.note_flow(from, &flow);
        let mut changes: Vec<(usize, Scalar)> = Vec::new();
        let mut counted = None;
        // First the window for frames to this side, then the ids of the frames from it.
        if let Some((expected, window)) = session.deliveries.of(from.other()).window.advertised() {
            if flow.next_incoming_id.is_some_and(|id| id != expected) {
                changes.push((Flow::NEXT_INCOMING_ID, uint(expected)));
            }
            if window != flow.incoming_window {
                changes.push((Flow::INCOMING_WINDOW, uint(window)));
            }
        }
        let behind = session.deliveries.of(from).window.behind();
        if behind != 0 {
            let next = uint(flow.next_outgoing_id.wrapping_sub(behind));
            changes.push((Flow::NEXT_OUTGOING_ID, next));
        }
        if let Some(handle) = flow.handle
            && let Some((link_at, link)) = session.link_mut(from, handle)
        {
            if link.state != LinkState::Attached {
                // The fields of the session are valid. The other side no longer knows the link.
                changes.extend((Flow::HANDLE..=Flow::DRAIN).map(|field| (field, null())));
            } else if link.sender == from {
                let is_withheld = link.credit.is_withheld();
                counted = Some(link_at).filter(|_| is_withheld);
                if let Some(count) = flow.delivery_count {
                    let is_refusing = link.is_refusing();
                    let seen = link.credit.seen(count, is_refusing);
                    if seen != count {
                        changes.push((Flow::DELIVERY_COUNT, uint(seen)));
                    }
                    let credit = link.credit.stated(seen).filter(|_| is_withheld);
                    changes.extend(credit.map(|credit| (Flow::LINK_CREDIT, uint(credit))));
                }
            } else {
                changes.extend(link.credit.grant(&flow));
            }
        }
        if flow
            .handle
            .is_some_and(|handle| session.retired.of(from).contains_key(&handle))
        {
            changes.extend((Flow::HANDLE..=Flow::DRAIN).map(|field| (field, null())));
        }
        if let Some(link) = counted {
            self.send_credit_if_due((at, link));
        }
        changed(body, &changes)
    }

    /// Sends a flow to the sender of a dropped delivery, which restores its credit and its window.
    pub(super) fn restore_credit(&mut self, from: Side, (at, link_at): (usize, usize)) {
        let session = self.session_at(at);
        let (link, _) = session.link_and_deliveries(link_at);
        let advertised = link.credit.advertise();
        let (Some(advertised), Some(handle)) = (advertised, *link.handles.of(from.other())) else {
            self.keep_window_open(from, at);
            return;
        };
        let known = advertised.delivery_count.or(link.credit.initial());
        if let Some(flow) = session.flow_to(from) {
            let flow = Flow {
                handle: Some(handle),
                delivery_count: known,
                link_credit: Some(advertised.link_credit),
                drain: advertised.drain,
                ..flow
            };
            self.send(from, at, OwnFrame::Flow(flow));
        }
    }

    /// Renews the window of a sender once it has used half of the window for dropped frames. The
    /// receiver does not see these frames and would not renew the window.
    pub(super) fn keep_window_open(&mut self, from: Side, at: usize) {
        let session = self.session_at(at);
        if session.deliveries.of(from).window.needs_renewal()
            && let Some(flow) = session.flow_to(from)
        {
            self.send(from, at, OwnFrame::Flow(flow));
        }
    }

    /// A disposition (AMQP 1.0 §2.7.6).
    pub(super) fn disposition(
        &mut self,
        from: Side,
        body: &Performative<'_>,
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let disposition = body.disposition()?;
        let len = body.header.frame_len();
        let (sender, origin) = match disposition.role {
            Role::Sender => (from, Origin::Sender),
            Role::Receiver => (from.other(), Origin::Receiver),
        };
        let at = self.place(from, body.header.channel);
        if let (true, Side::Client, Some(at)) = (self.unsettles, sender, at)
            && origin == Origin::Receiver
        {
            self.take_outcomes(at, &disposition, meter);
        }
        if let (Side::Broker, Origin::Receiver, Some(at)) = (from, origin, at) {
            self.transactions.note_outcome(disposition.state);
            for (id, answer) in self.session_at(at).take_rollbacks(&disposition) {
                self.send(Side::Client, at, answer);
                if !disposition.settled {
                    self.send(
                        Side::Broker,
                        at,
                        OwnFrame::Settled {
                            first: id,
                            last: id,
                        },
                    );
                }
            }
        }
        let session = at.and_then(|at| self.session_mut(at));
        let Some(translator) =
            session.and_then(|session| session.deliveries.of_mut(sender).translator.as_mut())
        else {
            return Ok(len);
        };
        let (first, last) = (
            disposition.first,
            disposition.last.unwrap_or(disposition.first),
        );
        let differs = translator.differs();
        let runs = translator.disposition(origin, (first, last), disposition.settled);
        let Some(runs) = runs else {
            return Err(self.too_many("deliveries of several links in a disposition"));
        };
        self.close_if_settled();
        if !differs {
            return Ok(len);
        }
        match *runs {
            [] => Err(Halt::drop(len)),
            [run] if run == (first, last) => Ok(len),
            _ => {
                let mut frames = Vec::new();
                for (first, last) in runs {
                    let (first, last) = (uint(first), uint(last));
                    let changes = [(Disposition::FIRST, &*first), (Disposition::LAST, &*last)];
                    if body
                        .patch(body.header.channel, 0, &changes, &mut frames)
                        .is_none()
                    {
                        return Ok(len);
                    }
                }
                Err(Halt::replace(len, frames, 0))
            }
        }
    }
}

/// The frame with these changes, or unchanged if there are none.
fn changed(body: &Performative<'_>, changes: &[(usize, Scalar)]) -> Result<usize, Halt> {
    let len = body.header.frame_len();
    if changes.is_empty() {
        return Ok(len);
    }
    let changes: Vec<_> = changes
        .iter()
        .map(|(field, value)| (*field, &**value))
        .collect();
    let mut head = Vec::new();
    match body.patch(body.header.channel, 0, &changes, &mut head) {
        Some(()) => Err(Halt::replace(len, head, 0)),
        None => Ok(len),
    }
}
