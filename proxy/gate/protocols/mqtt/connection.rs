//! One MQTT connection: its state, the answers to send, and how it ends.
//!
//! The packets of the two sides are read in `from_client` and `from_broker`.

use std::time::Instant;

use parsers::mqtt::Version;

use super::aliases::ReceiverAlias;
use super::broker_acks::{AckContext, BrokerAcks};
use super::client::{Client, OWN_MAXIMUM};
use super::ending::PACKET_TOO_LARGE;
use super::fault::Fault;
use super::peer::Peer;
use super::pings::Pings;
use super::refuse::{Answer, Answers, ClosePacket, Connack, PendingClose, SendClose};
use super::{Halt, VhostSource};
use crate::contract::{Ceiling, Ending, Meter, PeerClose, Phase, Reason, Side, Step};
use crate::guard::{Breach, Grammar, Guard};
use crate::policy::AddressSyntax;
use crate::protocols::Opening;
use crate::walk::{self, Decision, FrameHandler};

/// The gate of one MQTT connection.
#[derive(Debug)]
pub(super) struct Connection {
    /// The state that all protocols share.
    pub(super) guard: Guard,
    /// The state of the connection.
    pub(super) stage: Stage,
    /// The contents of CONNECT; set in all stages but `AwaitingConnect`.
    pub(super) client: Option<Client>,
    /// The state of the client's packets.
    pub(super) from_client: Peer,
    /// The state of the broker's packets.
    pub(super) from_broker: Peer,
    /// Answers to send to the client; at most [`Answers::CEILING`] and those of the packets that were
    /// already read.
    pub(super) answers: Answers,
    /// Whether a message can be dropped on the way to the client; not after a disconnect.
    pub(super) answers_broker: bool,
    /// Acknowledgements to send to the broker in the client's place; none before its first QoS 1 or 2 message.
    pub(super) broker_acks: Option<Box<BrokerAcks>>,
    /// The unanswered PINGREQs.
    pub(super) pings: Pings,
    /// How the connection ends, once that is decided.
    pub(super) pending_close: Option<Box<PendingClose>>,
    /// Whether the last packet has been sent to the client.
    pub(super) is_close_sent: bool,
    /// The first DISCONNECT, or the CONNACK that refused the client.
    closed_by: Option<Box<PeerClose>>,
    /// The Maximum Packet Size that was advertised to the client.
    pub(super) advertised: Option<u32>,
}

/// The state of a connection.
///
/// ```text
///                  CONNECT               CONNACK 0
/// AwaitingConnect ---------> Connecting -----------> Connected --+
///                                |                               | DISCONNECT
///                                | CONNACK other than 0          v  of either side
///                                +---------------------> Disconnected
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// The client has not sent a CONNECT.
    AwaitingConnect,
    /// The CONNECT was forwarded, and the broker has not answered.
    Connecting,
    /// The broker has accepted the client.
    Connected {
        /// CONNACK's Session Present: packet identifiers of an earlier connection may be in use.
        resumed: bool,
    },
    /// A side sent DISCONNECT, the broker refused the client, or the connection is forwarded unread.
    /// sizegate sends nothing more.
    Disconnected,
}

impl Connection {
    pub(super) fn new(opening: &Opening<'_>) -> Self {
        let mut guard = Guard::new(opening, GRAMMAR);
        if let (VhostSource::ServerName, Some(name)) =
            (opening.settings.mqtt.vhost, opening.server_name)
        {
            guard.names_mut().set_vhost(name);
        }
        Self {
            guard,
            stage: Stage::AwaitingConnect,
            client: None,
            from_client: Peer::default(),
            from_broker: Peer::default(),
            answers: Answers::default(),
            answers_broker: false,
            broker_acks: None,
            pings: Pings::default(),
            pending_close: None,
            is_close_sent: false,
            closed_by: None,
            advertised: None,
        }
    }

    /// Applies the Keep Alive. A broker waits half as long again (MQTT 5.0 §3.1.2.10), so a sign of life
    /// may be late by a quarter.
    pub(super) fn set_keep_alive(&mut self, seconds: u16) {
        for peer in [&mut self.from_client, &mut self.from_broker] {
            peer.walk
                .keep_alive
                .set_period(u32::from(seconds) * 1_000, 4);
        }
    }

    /// Records that a side disconnected, or that the broker refused the client. No more answers are
    /// sent.
    pub(super) fn disconnected(&mut self, side: Side, why: Option<Box<str>>) {
        self.stage = Stage::Disconnected;
        self.guard.end_handshake();
        let peer_close = || Box::new(PeerClose { side, why });
        self.closed_by.get_or_insert_with(peer_close);
        self.forget_answers();
    }

    /// Whether the broker has refused the client.
    pub(super) fn is_refused(&self) -> bool {
        self.guard.login_outcome().is_none()
            && self.closed_by().is_some_and(|it| it.side == Side::Broker)
    }

    /// Drops all answers that wait to be sent.
    pub(super) fn forget_answers(&mut self) {
        self.answers.clear();
        (self.answers_broker, self.broker_acks) = (false, None);
    }

    /// The acknowledgements for the broker, if sizegate may have to send any.
    #[inline]
    pub(super) fn broker_acks(&mut self) -> Option<&mut BrokerAcks> {
        self.answers_broker
            .then(|| &mut **self.broker_acks.get_or_insert_default())
    }

    /// The state of the packets of a side.
    #[inline]
    pub(super) fn side(&mut self, from: Side) -> &mut Peer {
        match from {
            Side::Client => &mut self.from_client,
            Side::Broker => &mut self.from_broker,
        }
    }

    /// Whether acknowledgements can be sent to the broker now.
    #[inline]
    pub(super) fn broker_acks_are_due(&self) -> bool {
        match (&self.broker_acks, self.stage) {
            (Some(broker_acks), Stage::Connected { .. }) => broker_acks.are_due(),
            _ => false,
        }
    }

    /// The protocol version of the client, once it is known.
    pub(super) fn version(&self) -> Option<Version> {
        self.client.as_ref().map(|client| client.version)
    }

    /// Writes the answers for the client, and the last packet if the connection ends.
    fn write_to_client(&mut self) {
        if self.close_is_due() {
            self.answers.stop_waiting();
        }
        let mut to_send = std::mem::take(&mut self.from_client.walk.to_send);
        if let (Stage::Connected { resumed }, Some(client)) = (self.stage, &self.client) {
            let refused = &mut self.from_client.refused;
            let written = self.answers.write(client, resumed, refused, &mut to_send);
            if written.is_err() {
                let limit = client.maximum_packet_size as usize;
                self.guard.record_exceeded(Ceiling::new(OWN_MAXIMUM, limit));
                let text =
                    String::from("The answer is larger than the client's Maximum Packet Size");
                let packet = self.close_packet(PACKET_TOO_LARGE, text);
                self.end(Ending::ours(Reason::Oversize), SendClose::Now, packet);
            }
        }
        let connack_state = match self.stage {
            Stage::AwaitingConnect | Stage::Connecting => Connack::Awaited,
            _ => Connack::Sent,
        };
        if self.close_is_due()
            && !std::mem::replace(&mut self.is_close_sent, true)
            && self.stage != Stage::Disconnected
            && let Some(pending_close) = &self.pending_close
        {
            pending_close.write(self.client.as_ref(), connack_state, &mut to_send);
        }
        self.from_client.walk.to_send = to_send;
    }

    /// Writes the acknowledgements for the broker.
    fn write_to_broker(&mut self) {
        let context = AckContext {
            is_v5: self.version() == Some(Version::V5),
            is_resumed: self.stage == Stage::Connected { resumed: true },
        };
        if let Some(broker_acks) = &mut self.broker_acks {
            let Peer { refused, walk, .. } = &mut self.from_broker;
            broker_acks.write(context, refused, &mut walk.to_send);
        }
    }

    #[inline]
    fn close_is_due(&self) -> bool {
        (self.pending_close.as_ref()).is_some_and(|it| self.may_close(it.when))
    }

    #[cold]
    fn may_close(&self, when: SendClose) -> bool {
        when == SendClose::Now || self.guard.phase() == Phase::Accepted && self.answers.is_empty()
    }
}

impl FrameHandler for Connection {
    type FollowUp = Box<Answer>;
    type Fault = Fault;

    fn stream(&self, side: Side) -> &walk::Stream<Box<Answer>> {
        match side {
            Side::Client => &self.from_client.walk,
            Side::Broker => &self.from_broker.walk,
        }
    }

    fn stream_mut(&mut self, side: Side) -> &mut walk::Stream<Box<Answer>> {
        &mut self.side(side).walk
    }

    #[inline]
    fn guard(&self) -> &Guard {
        &self.guard
    }

    fn guard_mut(&mut self) -> &mut Guard {
        &mut self.guard
    }

    fn close_for(&mut self, breach: Breach, ending: Ending) {
        self.on_breach(breach, ending);
    }

    fn stop_writing(&mut self) {
        self.stage = Stage::Disconnected;
        self.from_client.long_properties = None;
        self.from_broker.long_properties = None;
        self.forget_answers();
    }

    fn write_sign_of_life(&mut self, to: Side) {
        if matches!(self.stage, Stage::Connected { .. }) && self.pending_close.is_none() {
            let packet = self.pings.sign_of_life(to);
            self.side(to).walk.to_send.extend_from_slice(packet);
        }
    }

    fn has_own_step(&self, from: Side) -> bool {
        let is_over = match from {
            Side::Client => self.pending_close.is_some(),
            Side::Broker => self.close_is_due(),
        };
        is_over && self.may_send(from.other())
    }

    #[inline]
    fn frame(&mut self, from: Side, input: &[u8], meter: &mut Meter) -> Result<usize, Halt> {
        self.next_packet(from, input, meter)
    }

    fn malformed(&mut self, from: Side, fault: Fault, meter: &mut Meter) {
        self.on_malformed(from, &fault, meter);
    }

    fn last_step(&mut self, from: Side, _: &[u8]) -> Option<Step> {
        let is_due = from == Side::Client || self.close_is_due();
        let pending_close = self.pending_close.as_ref().filter(|_| is_due)?;
        self.may_send(from.other())
            .then_some(Step::End(pending_close.ending))
    }

    #[inline(always)]
    fn has_frames_for(&self, to: Side) -> bool {
        !self.stream(to).to_send.is_empty()
            || match to {
                Side::Broker => self.pending_close.is_none() && self.broker_acks_are_due(),
                Side::Client => {
                    let answers =
                        self.answers.is_due() && matches!(self.stage, Stage::Connected { .. });
                    answers || !self.is_close_sent && self.close_is_due()
                }
            }
    }

    fn write_frames(&mut self, to: Side) {
        match to {
            Side::Client => self.write_to_client(),
            Side::Broker => self.write_to_broker(),
        }
    }

    /// Nothing can be sent in the middle of a forwarded packet.
    fn may_send(&self, to: Side) -> bool {
        let from = match to {
            Side::Client => &self.from_broker,
            Side::Broker => &self.from_client,
        };
        from.long_properties
            .as_ref()
            .is_none_or(|rest| rest.receiver == ReceiverAlias::Unknown)
    }

    fn must_wait(&self, from: Side) -> bool {
        from == Side::Client && self.answers.is_full()
    }

    fn proceed(&mut self, from: Side, owed: Box<Answer>) -> Option<Decision<Box<Answer>>> {
        match from {
            Side::Client => self.answers.push(*owed),
            Side::Broker => self.broker_acks()?.owe(&owed),
        }
        None
    }

    fn hang_up(&mut self) {
        self.end(
            Ending::ours(Reason::Drain),
            SendClose::Now,
            ClosePacket::None,
        );
    }

    fn closed_by(&self) -> Option<&PeerClose> {
        self.closed_by.as_deref()
    }

    fn advertised(&self) -> Option<u64> {
        self.advertised.map(u64::from)
    }

    fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        self.answers.next_tick(now)
    }

    fn tick(&mut self, now: Instant) {
        self.answers.tick(now);
    }
}

const GRAMMAR: Grammar = Grammar {
    addresses: AddressSyntax::Topic,
    // RabbitMQ 3 accepts a second CONNECT.
    repeats_login: true,
};
