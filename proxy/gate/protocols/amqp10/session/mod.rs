//! One session: its channels, links and windows.

mod flow;
mod links;
mod namesakes;
mod oversize;
mod stopping;
mod stray;
mod transfer;
mod unanswered;
mod unfinished;
mod watched;

use std::collections::BTreeMap;

use parsers::amqp10::{Begin, Channel, Handle};

use self::namesakes::Namesakes;
pub(super) use self::namesakes::Rivals;
#[cfg(test)]
pub(super) use self::unanswered::MAX_GIVEN_UP;
pub(super) use self::unanswered::Request;
use self::unanswered::UnansweredLinks;
use self::unfinished::UnfinishedDeliveries;
pub(super) use self::watched::Watched;
use super::connection::Context;
use super::link::Link;
use super::presettled::{Unsettled, note};
use super::refuse::{Cause, OwnFrame};
use super::room::LinkShare;
use super::store::{LinkKey, MAX_LINKS, Store};
use super::translate::Translator;
use super::windows::Window;
use crate::contract::{Limits, PerSide, Recorder, Side};
use crate::guard::Jobs;

/// A session that at least one side has begun and not ended.
#[derive(Debug, Default)]
pub(super) struct Session {
    number: u64,
    /// The channel of each side; none before its begin and after its end.
    channels: PerSide<Option<Channel>>,
    /// The deliveries of each direction, by their sender.
    deliveries: PerSide<Deliveries>,
    links: Store<Link, MAX_LINKS>,
    unanswered: UnansweredLinks,
    /// None unless the broker may take links of one name for one link.
    namesakes: Option<Box<Namesakes>>,
    /// The link of each handle, for each side.
    handles: PerSide<BTreeMap<Handle, LinkKey>>,
    /// Frames that wait for the begin of the side in whose name they are sent.
    waiting: PerSide<Vec<OwnFrame>>,
    /// The links on which the client may need a flow with new credit.
    links_with_new_credit: Vec<LinkKey>,
    /// The handles of senders that have answered sizegate's detach, until they are attached again. rhea
    /// still sends its queued transfers. At most `MAX_RETIRED` for each side.
    retired: PerSide<BTreeMap<Handle, RetiredLink>>,
    /// The answers to commits that became rollbacks, with the broker's delivery-id of each.
    rollbacks: Vec<(u32, OwnFrame)>,
    /// The deliveries that wait for the client's outcome, by the client's delivery-ids.
    jobs: Jobs<LinkKey>,
    /// Why sizegate has ended the session on both sides. All further frames are dropped.
    ended_for: Option<Cause>,
    /// Whether a transfer was dropped that had followed the client's own detach.
    has_dropped_late: bool,
    /// The credit in the broker's latest flow for a sender that the client had closed.
    credit_after_close: u32,
}

/// What remains of a link that sizegate has detached.
#[derive(Debug)]
struct RetiredLink {
    cause: Cause,
    /// The id of its unfinished delivery.
    unfinished: Option<u32>,
    address: Option<Box<str>>,
}

/// The deliveries of one direction.
#[derive(Debug, Default)]
struct Deliveries {
    /// Counts their transfer frames.
    window: Window,
    /// Always empty for the broker's deliveries.
    unfinished: UnfinishedDeliveries,
    /// Pre-settled deliveries that the receiver has not settled.
    unsettled: Unsettled,
    /// Translates their ids, once the two sides have different ones. Few sessions need that, so it is boxed.
    translator: Option<Box<Translator>>,
}

impl Session {
    pub(super) fn new(number: u64) -> Self {
        Self {
            number,
            ..Self::default()
        }
    }

    /// A session that began later has a higher number.
    pub(super) fn number(&self) -> u64 {
        self.number
    }

    /// Records the begin of a side.
    pub(super) fn begin(
        &mut self,
        side: Side,
        channel: Channel,
        begin: &Begin,
        cx: &mut Context<'_>,
    ) {
        *self.channels.of_mut(side) = Some(channel);
        let sends = &mut self.deliveries.of_mut(side).window;
        sends.begin_sending(begin.next_outgoing_id, begin.outgoing_window);
        let receives = &mut self.deliveries.of_mut(side.other()).window;
        receives.begin_receiving(begin.incoming_window);
        for frame in std::mem::take(self.waiting.of_mut(side)) {
            self.send(side.other(), frame, cx);
        }
    }

    /// Records the end of a side. Returns whether both sides have ended the session.
    pub(super) fn end(
        &mut self,
        side: Side,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> bool {
        if let (Side::Client, Some(channel)) = (side, self.channels.of_mut(side).take()) {
            for (&handle, &key) in &self.handles.client {
                if self.links[key].sender() == side {
                    cx.shared
                        .closed_senders
                        .add(channel, handle, &self.links[key]);
                }
            }
        }

        if !self.is_ended(side.other()) {
            return false;
        }
        for lost in self.deliveries.client.unsettled.remove_all() {
            note(recorder, &lost, self.links[lost.link].address());
        }
        true
    }

    /// Applies new limits to its links.
    pub(super) fn update_limits(&mut self, limits: &Limits) {
        for link in self.links.values_mut() {
            link.update_limit(limits);
        }
    }

    /// What its links have taken from the connection's room.
    pub(super) fn link_share(&self) -> LinkShare {
        LinkShare {
            has_tables: self.links.capacity() > 0,
            capacity: self.links.capacity(),
            links: self.links.values().count(),
            heap_len: self.links.values().map(Link::heap_len).sum(),
        }
    }

    /// Whether a side has begun the session.
    pub(super) fn has_begun(&self, side: Side) -> bool {
        self.deliveries.of(side).window.has_sender()
    }

    /// Whether a side has ended the session.
    pub(super) fn is_ended(&self, side: Side) -> bool {
        self.channels.of(side).is_none() && self.has_begun(side)
    }

    /// Whether sizegate has ended the session.
    pub(super) fn is_refused(&self) -> bool {
        self.ended_for.is_some()
    }

    /// The number of pre-settled deliveries without an outcome.
    pub(super) fn unsettled(&self) -> u64 {
        self.deliveries.client.unsettled.len()
    }

    /// Whether a close would take no outcome away from this sender.
    pub(super) fn is_settled(&self, from: Side) -> bool {
        let translator = self.deliveries.of(from).translator.as_deref();
        translator.is_none_or(Translator::is_settled)
            && self.rollbacks.is_empty()
            && self.unsettled() == 0
    }

    /// Whether the receiver accepts no frame of this sender now.
    pub(super) fn is_window_closed(&self, from: Side) -> bool {
        let room = self.deliveries.of(from).window.room();
        room.is_some_and(|room| room <= 0 && !self.is_refused())
    }

    /// Counts the second half of a frame that was cut in two.
    pub(super) fn forward_second_half(&mut self, from: Side) {
        self.deliveries.of_mut(from).window.forward_second_half();
    }

    /// Whether the client has begun a delivery on a link and not finished it.
    pub(super) fn is_within_delivery(&self, handle: Handle) -> bool {
        let key = self.key(Side::Client, handle);
        key.is_some_and(|key| self.links[key].current().is_some())
    }

    /// The link of a side's handle.
    #[inline]
    fn key(&self, side: Side, handle: Handle) -> Option<LinkKey> {
        self.handles.of(side).get(&handle).copied()
    }

    /// Sends a frame to a side, or keeps it until the session has begun.
    fn send(&mut self, to: Side, frame: OwnFrame, cx: &mut Context<'_>) {
        match *self.channels.of(to.other()) {
            _ if self.is_refused() => {}
            Some(channel) => cx.write(to, channel, &frame),
            None if !self.has_begun(to.other()) => self.waiting.of_mut(to.other()).push(frame),
            // That side has ended the session.
            None => {}
        }
    }
}

impl Deliveries {
    /// Records the first frame of a delivery. Returns `false` if ids are translated and its id is too low.
    fn begin(&mut self, id: u32) -> bool {
        self.translator.as_mut().is_none_or(|it| it.begin(id))
    }

    /// Records the pre-settled deliveries of a link as lost: the broker will send no more outcomes.
    fn lose(&mut self, key: LinkKey, link: &Link, recorder: &mut Recorder<'_>) {
        // The search reads the deliveries of all links.
        if !link.has_unsettled() {
            return;
        }
        for lost in self.unsettled.remove_link(key) {
            note(recorder, &lost, link.address());
        }
    }

    /// The receiver's id for a delivery that has begun. `None` if too many deliveries are unsettled.
    fn number(&mut self, id: u32, link: LinkKey, is_changed: bool) -> Option<u32> {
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
    fn number_from(&mut self, id: u32) -> &mut Translator {
        self.translator
            .get_or_insert_with(|| Box::new(Translator::new(id)))
    }
}
