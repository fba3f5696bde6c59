//! Begin and end: which session each channel of a side belongs to.
//!
//! A client may end a session before the broker has answered its begin, and begin the next one on the same channel.
//! The brokers then differ:
//!
//! ```text
//! client        begin, end, begin
//! most brokers  begin, end, begin
//! Artemis       begin, begin, end    if it reads all at once; the first begin names no channel of the client
//! RabbitMQ 4    begin, end           it ignores a begin while the channel's last session is still ending
//! ```
//!
//! Nothing on the wire shows whether RabbitMQ 4 has ignored a begin. So that begin waits for the broker's end.

use parsers::amqp10::{Channel, Performative};

use super::super::session::Session;
use super::super::store::{MAX_SESSIONS, SessionKey};
use super::super::{Halt, Presettled, unexpected};
use super::Connection;
use crate::contract::{Ceiling, Recorder, Side};

impl Connection {
    /// A begin (AMQP 1.0 §2.7.2).
    pub(super) fn begin(
        &mut self,
        from: Side,
        body: &Performative<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<(), Halt> {
        let begin = body.begin()?;
        if self.sessions.is_empty()
            && self.guard.settings().amqp10.presettled == Presettled::Unsettled
        {
            // Up to here nothing was changed, so an unreadable handshake could be forwarded unread.
            self.shared.unsettles |= self.guard.begin_rewriting();
        }

        let channel = body.header.channel;
        if let Some(at) = self.session_of(from, channel) {
            if !self.sessions[at].is_ended(from.other()) {
                return Err(unexpected(&body.header));
            }
            // The other side has ended that session. RabbitMQ 3 does not answer this end.
            self.end_session(from, channel, recorder);
        }

        let at = match begin.remote_channel {
            Some(theirs) => self.take_unanswered(from.other(), theirs),
            None => Some(self.add_session(recorder)?),
        };
        let at = at.ok_or_else(|| unexpected(&body.header))?;
        if from == Side::Broker {
            self.guard.broker_has_begun();
        }
        self.sides.of_mut(from).channels.insert(channel, at);
        self.with_session(at, |session, cx| session.begin(from, channel, &begin, cx));
        Ok(())
    }

    /// Whether the broker may ignore the client's begin on this channel now. RabbitMQ's channels have the client's numbers.
    pub(super) fn is_begin_early(&self, channel: Channel) -> bool {
        if self.negotiation.answers_early_begin || self.sides.client.is_closed() {
            return false;
        }
        let last = self.session_of(Side::Broker, channel);
        let abandoned = self.sides.client.abandoned.as_ref();
        last.is_some_and(|at| self.sessions[at].is_ended(Side::Client))
            || abandoned.is_some_and(|it| it.has(channel))
    }

    /// Records the end of a side, and frees the session if both sides have ended it.
    pub(super) fn end_session(
        &mut self,
        from: Side,
        channel: Channel,
        recorder: &mut Recorder<'_>,
    ) {
        let Some(at) = self.sides.of_mut(from).channels.remove(&channel) else {
            return;
        };

        if self.with_session(at, |session, cx| session.end(from, cx, recorder)) {
            let session = self.sessions.remove(at);
            self.shared.room.remove_session(session.link_share());
            self.shared.unsettled -= session.unsettled();
        } else if !self.sessions[at].has_begun(from.other()) {
            let abandoned = &mut self.sides.of_mut(from).abandoned;
            abandoned
                .get_or_insert_default()
                .add(channel, at, self.sessions[at].number());
        }
    }

    /// The session on a side's channel.
    #[inline]
    pub(super) fn session_of(&self, from: Side, channel: Channel) -> Option<SessionKey> {
        self.sides.of(from).channels.get(&channel).copied()
    }

    /// The oldest session that a side has begun on a channel, and the other side has not. The caller answers it.
    fn take_unanswered(&mut self, side: Side, channel: Channel) -> Option<SessionKey> {
        let current = self.session_of(side, channel);
        let current = current.filter(|at| !self.sessions[*at].has_begun(side.other()));
        let Some(abandoned) = &mut self.sides.of_mut(side).abandoned else {
            return current;
        };

        // Artemis forgets the channel at the end, and then names 65,535.
        (abandoned.take(channel).or(current)).or_else(|| abandoned.take_oldest())
    }

    fn add_session(&mut self, recorder: &mut Recorder<'_>) -> Result<SessionKey, Halt> {
        self.sessions_begun += 1;
        let added = self.shared.room.add_session(recorder).and_then(|()| {
            let key = self.sessions.insert(Session::new(self.sessions_begun));
            key.ok_or(Ceiling::new("sessions", MAX_SESSIONS))
        });
        added.map_err(|ceiling| self.too_many(ceiling))
    }
}
