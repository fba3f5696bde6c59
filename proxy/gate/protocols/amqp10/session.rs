//! One session: its channels, links and windows.

use std::collections::BTreeMap;

use parsers::amqp10::{Attach, Begin, Channel, Disposition, Flow, Handle, Transfer};

use super::link::{Link, LinkState, sender};
use super::presettled::Unsettled;
use super::refuse::{Cause, OwnFrame};
use super::translate::Translator;
use super::windows::Window;
use crate::contract::{Meter, PerSide, Side};

/// A session that at least one side has begun and not ended.
#[derive(Debug, Default)]
pub(super) struct Session {
    /// The channel of each side; none before its begin and after its end.
    pub(super) channels: PerSide<Option<Channel>>,
    /// The deliveries of each direction, by their sender.
    pub(super) deliveries: PerSide<Deliveries>,
    /// Its links. The index of a link does not change. At most [`Session::MOST_LINKS`].
    pub(super) links: Vec<Option<Link>>,
    /// The index of the link of each handle, for each side.
    pub(super) handles: PerSide<BTreeMap<Handle, usize>>,
    /// Frames that wait for the begin of the side in whose name they are sent.
    pub(super) waiting: PerSide<Vec<OwnFrame>>,
    /// The indices of links on which the client may need a flow with new credit.
    pub(super) links_with_new_credit: Vec<usize>,
    /// The handles of senders that have answered sizegate's detach, until they are attached again. rhea
    /// still sends its queued transfers. At most [`Session::MOST_LINKS`] for each side.
    pub(super) retired: PerSide<BTreeMap<Handle, RetiredLink>>,
    /// The answers to commits that became rollbacks, with the broker's delivery-id of each.
    pub(super) rollbacks: Vec<(u32, OwnFrame)>,
}

/// What remains of a link that sizegate has detached.
#[derive(Debug)]
pub(super) struct RetiredLink {
    cause: Cause,
    /// The id of its unfinished delivery.
    unfinished: Option<u32>,
}

/// The deliveries of one direction.
#[derive(Debug, Default)]
pub(super) struct Deliveries {
    /// Counts their transfer frames.
    pub(super) window: Window,
    /// Pre-settled deliveries that the receiver has not settled.
    pub(super) unsettled: Unsettled,
    /// Translates their ids, once the two sides have different ones.
    pub(super) translator: Option<Translator>,
}

impl Session {
    /// The most links of a session.
    pub(super) const MOST_LINKS: usize = 4_096;

    /// Records the begin of a side.
    pub(super) fn begin(&mut self, side: Side, channel: Channel, begin: &Begin) {
        *self.channels.of_mut(side) = Some(channel);
        let sends = &mut self.deliveries.of_mut(side).window;
        sends.begin_sending(begin.next_outgoing_id, begin.outgoing_window);
        let receives = &mut self.deliveries.of_mut(side.other()).window;
        receives.begin_receiving(begin.incoming_window);
    }

    /// Records the session fields of a side's flow.
    pub(super) fn note_flow(&mut self, side: Side, flow: &Flow) {
        let sends = &mut self.deliveries.of_mut(side).window;
        sends.set_outgoing(flow.outgoing_window);
        let receives = &mut self.deliveries.of_mut(side.other()).window;
        receives.set_incoming(flow.next_incoming_id, flow.incoming_window);
    }

    /// The session fields of a flow that renews the window of `from`, in the name of the other side.
    pub(super) fn flow_to(&mut self, from: Side) -> Option<Flow> {
        let (next_incoming_id, incoming_window) =
            self.deliveries.of_mut(from).window.advertise()?;
        let (next_outgoing_id, outgoing_window) =
            self.deliveries.of(from.other()).window.outgoing()?;
        Some(Flow {
            next_incoming_id: Some(next_incoming_id),
            incoming_window,
            next_outgoing_id,
            outgoing_window,
            ..Flow::default()
        })
    }

    /// Finds or creates the link that a side attaches; `None` if there are too many.
    pub(super) fn place_of(&mut self, side: Side, attach: &Attach<'_>) -> Option<usize> {
        let from = sender(side, attach.role);
        // After a refusal detached a link, one side may attach it again before the other has answered
        // the detach. That is another link.
        let is_it = |link: &Link| {
            link.sender == from && *link.name == *attach.name && !link.attached.of(side)
        };
        let known = self
            .links
            .iter()
            .position(|link| link.as_ref().is_some_and(is_it));
        let at = match known.or_else(|| self.links.iter().position(Option::is_none)) {
            Some(at) => at,
            None if self.links.len() < Self::MOST_LINKS => {
                self.links.push(None);
                self.links.len() - 1
            }
            None => return None,
        };
        if let Some(place) = self.links.get_mut(at) {
            place.get_or_insert_with(|| Link::new(side, attach));
        }
        self.retired.of_mut(side).remove(&attach.handle);
        self.handles.of_mut(side).insert(attach.handle, at);
        Some(at)
    }

    /// The link of a side's handle, with its index.
    pub(super) fn link_mut(&mut self, side: Side, handle: Handle) -> Option<(usize, &mut Link)> {
        let at = *self.handles.of(side).get(&handle)?;
        let link = self.links.get_mut(at)?.as_mut()?;
        Some((at, link))
    }

    /// The link with this index.
    pub(super) fn at_mut(&mut self, at: usize) -> Option<&mut Link> {
        self.links.get_mut(at)?.as_mut()
    }

    /// Removes a side's handle from its link. The link is removed with the second handle.
    pub(super) fn detach(&mut self, side: Side, handle: Handle, meter: &mut Meter) {
        let Some(at) = self.handles.of_mut(side).remove(&handle) else {
            return;
        };
        if let Some(place) = self.links.get_mut(at)
            && let Some(link) = place
        {
            *link.handles.of_mut(side) = None;
            if link.sender == side {
                let unfinished = link.current.take().map(|delivery| delivery.id);
                if let LinkState::Detached(cause) = link.state.clone() {
                    let retired = self.retired.of_mut(side);
                    if retired.len() >= Self::MOST_LINKS {
                        retired.pop_first();
                    }
                    retired.insert(handle, RetiredLink { cause, unfinished });
                }
            }
            if !link.is_gone() {
                return;
            }
            let (sender, is_closed) = (link.sender, link.is_closed);
            let address = link.address.take();
            *place = None;
            self.lose_link(at, address.as_deref(), meter);
            match &mut self.deliveries.of_mut(sender).translator {
                Some(translator) if is_closed => translator.forget_link(at),
                Some(translator) => translator.suspend_link(at),
                None => {}
            }
        }
    }

    /// Counts a transfer that is on no attached link. Returns the reason if it is dropped.
    pub(super) fn stray(&mut self, from: Side, transfer: &Transfer<'_>) -> Option<Cause> {
        let link = self
            .link_mut(from, transfer.handle)
            .filter(|(_, link)| link.sender == from);
        let refused = match link {
            Some((
                _,
                Link {
                    state: LinkState::Left(cause) | LinkState::Detached(cause),
                    current,
                    ..
                },
            )) => Some((cause.clone(), current.as_ref().map(|it| it.id))),
            _ => self
                .retired
                .of(from)
                .get(&transfer.handle)
                .map(|it| (it.cause.clone(), it.unfinished)),
        };
        let deliveries = self.deliveries.of_mut(from);
        let Some((cause, unfinished)) = refused else {
            deliveries.window.pass(1);
            if let (Some(translator), Some(id)) = (&mut deliveries.translator, transfer.delivery_id)
            {
                translator.pass(id);
                if transfer.settled == Some(true) {
                    translator.forget(id);
                }
            }
            return None;
        };
        deliveries.window.receive();
        // A delivery that was sent before the detach arrived has used up a delivery-id.
        if let Some(id) = transfer.delivery_id.filter(|&id| Some(id) != unfinished) {
            deliveries.number_from(id).refuse(id);
        }
        Some(cause)
    }

    /// Removes the rollbacks that a disposition of the broker answers.
    pub(super) fn take_rollbacks(&mut self, disposition: &Disposition<'_>) -> Vec<(u32, OwnFrame)> {
        let first = disposition.first;
        let further = disposition.last.unwrap_or(first).wrapping_sub(first);
        self.rollbacks
            .extract_if(.., |(id, _)| id.wrapping_sub(first) <= further)
            .collect()
    }

    /// Whether a side has begun the session.
    pub(super) fn has_begun(&self, side: Side) -> bool {
        self.deliveries.of(side).window.has_sender()
    }

    /// Whether a side has ended the session.
    pub(super) fn is_ended(&self, side: Side) -> bool {
        self.channels.of(side).is_none() && self.has_begun(side)
    }

    /// The link with this index, and the deliveries of both directions.
    pub(super) fn link_and_deliveries(
        &mut self,
        at: usize,
    ) -> (&mut Link, &mut PerSide<Deliveries>) {
        let link = self.links.get_mut(at).and_then(Option::as_mut);
        (link.expect("a link in its place"), &mut self.deliveries)
    }
}

impl Deliveries {
    /// The receiver's id for a delivery that has begun. `None` if too many deliveries are unsettled.
    pub(super) fn number(&mut self, id: u32, link: usize, is_changed: bool) -> Option<u32> {
        if is_changed {
            // Each side settles it separately.
            return self.number_from(id).forward(id, None);
        }
        match &mut self.translator {
            Some(translator) => translator.forward(id, Some(link)),
            None => Some(id),
        }
    }

    /// Starts to translate ids with this delivery, unless that has started already.
    pub(super) fn number_from(&mut self, id: u32) -> &mut Translator {
        self.translator.get_or_insert_with(|| Translator::new(id))
    }
}
