//! The part of a connection that a session may use while it handles a frame.

use parsers::amqp10::{Channel, FrameHeader};

use super::super::incoming::{IncomingTransfer, txn_id};
use super::super::late::LateTransfer;
use super::super::pending_close::PendingClose;
use super::super::refuse::{Cause, OwnFrame};
use super::super::room::LinkShare;
use super::super::store::{LinkId, LinkKey, SessionKey};
use super::super::{Halt, unexpected};
use super::{Layer, Peer, Shared};
use crate::contract::{Ceiling, PerSide, Recorder, Side};
use crate::guard::Guard;
use crate::walk::Unfinished;

/// A connection as one of its sessions sees it.
pub(in super::super) struct Context<'a> {
    pub(super) session: SessionKey,
    pub(in super::super) guard: &'a Guard,
    pub(super) sides: &'a mut PerSide<Peer>,
    pub(in super::super) shared: &'a mut Shared,
    /// The table that the frame has overfilled.
    pub(super) exceeded: Option<Ceiling>,
}

impl Context<'_> {
    /// Ends the connection after this call, because a table is full.
    pub(in super::super) fn too_many(&mut self, ceiling: Ceiling) -> Halt {
        self.exceeded = Some(ceiling);
        Halt::Over
    }

    /// Records that a link has taken further memory.
    #[cold]
    pub(in super::super) fn add_to_room(
        &mut self,
        heap_len: usize,
        recorder: &mut Recorder<'_>,
    ) -> Result<(), Halt> {
        let share = LinkShare {
            heap_len,
            ..LinkShare::default()
        };
        let growth = self.shared.room.add_links(share, recorder);
        growth.map_err(|ceiling| self.too_many(ceiling))
    }

    /// A link of this session within the connection.
    pub(in super::super) fn link_id(&self, link: LinkKey) -> LinkId {
        LinkId {
            session: self.session,
            link,
        }
    }

    /// Records that a shutdown may have to wait on a link.
    #[inline]
    pub(in super::super) fn mark_active(&mut self, link: LinkKey) {
        self.shared.active_links.add(self.link_id(link));
    }

    /// The largest frame that a side accepts.
    pub(in super::super) fn frame_ceiling(&self, side: Side) -> usize {
        self.sides.of(side).frame_ceiling()
    }

    /// The allowed messages of a side that are not counted yet.
    pub(in super::super) fn unfinished(&mut self, from: Side) -> &mut Unfinished {
        &mut self.sides.of_mut(from).stream.unfinished
    }

    /// Sends a frame to a side. Nothing may follow a close (AMQP 1.0 §2.4.3).
    pub(in super::super) fn write(&mut self, to: Side, channel: Channel, frame: &OwnFrame) {
        let peer = self.sides.of_mut(to);
        if !peer.is_closed() {
            frame.write(channel, &mut peer.stream.to_send);
        }
    }

    /// Closes the connection after the current delivery of a link, unless an earlier close waits.
    pub(in super::super) fn close_after(&mut self, close: PendingClose) {
        self.shared.pending_close.get_or_insert(close);
    }

    /// Records a further frame of a refused delivery.
    pub(in super::super) fn upload_continues(&mut self, link: LinkId) {
        if let Some(close) = &mut self.shared.pending_close {
            close.continues(link);
        }
    }

    /// Records that a refused delivery of a link has been answered.
    pub(in super::super) fn answered(&mut self, link: LinkKey) {
        let link = self.link_id(link);
        if let Some(close) = &mut self.shared.pending_close {
            close.answered(link);
        }
    }

    /// Whether a detach has to wait for this many outcomes.
    pub(in super::super) fn waits_for_outcomes(&mut self, from: Side, outcomes: u64) -> bool {
        self.shared
            .waits_for_outcomes(from, outcomes, self.sides.broker.layer)
    }
}

impl Shared {
    /// Whether a detach, an end or a close has to wait for this many outcomes.
    pub(super) fn waits_for_outcomes(&mut self, from: Side, outcomes: u64, broker: Layer) -> bool {
        // A waiting close waits for outcomes itself, and the client's own outcomes for the broker may be
        // behind this frame.
        let may_come =
            from == Side::Client && self.pending_close.is_none() && broker != Layer::Closed;
        self.presettled
            .waits_for(if may_come { outcomes } else { 0 })
    }

    /// Records a transfer that is dropped because the client has closed its link or session.
    pub(in super::super) fn drop_late(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        recorder: &mut Recorder<'_>,
    ) -> LateTransfer {
        if let Some(txn_id) = txn_id(incoming.transfer) {
            self.transactions.add(txn_id, &Cause::too_late(), recorder);
        }
        self.closed_senders.record(incoming, recorder)
    }

    /// A frame with an unknown descriptor. It is malformed if it comes from the client, because the
    /// broker could read it as part of a message that was not counted.
    pub(super) fn unknown(
        &self,
        from: Side,
        header: &FrameHeader,
        guard: &Guard,
    ) -> Result<usize, Halt> {
        let must_pass = guard.only_observes() && self.unsettles;
        if from == Side::Client && !must_pass {
            return Err(unexpected(header));
        }
        Ok(header.frame_len())
    }
}
