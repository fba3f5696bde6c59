//! One MQTT connection: its state, the answers to send, and how it ends.
//!
//! The packets of the two sides are read in `packets`.

use std::time::Instant;

use policy::{AddressSyntax, VhostSource};

use super::broker_acks::BrokerAcks;
use super::client::{Client, OWN_MAXIMUM};
use super::codes::{PACKET_TOO_LARGE, QUOTA_EXCEEDED, SUCCESS};
use super::peer::Peer;
use super::pings::{PINGRESP, Pings};
use super::qos_2::{BrokerQos2, ForwardedIds};
use super::refuse::{Answer, Answers};
use super::releases::Releases;
use super::{Halt, Stage};
use crate::contract::{Ceiling, Ending, PerSide, Phase, Reason, Recorder, Side, SocketFacts, Step};
use crate::guard::{Grammar, Guard};
use crate::protocols::Opening;
use crate::quirks::emqx::DeliveryRefusal;
use crate::quirks::paho_java_3::PahoJava;
use crate::timer::earliest;
use crate::walk::{Decision, FrameHandler, Leftover, Stream};

/// The gate of one MQTT connection.
#[derive(Debug)]
pub(super) struct Connection {
    /// The state that all protocols share.
    pub(super) guard: Guard,
    /// The state of the connection.
    pub(super) stage: Stage,
    /// The contents of CONNECT; set in all stages but `AwaitingConnect`.
    pub(super) client: Option<Client>,
    /// The state of the packets of each side.
    pub(super) sides: PerSide<Peer>,
    /// Answers to send to the client; at most [`Answers::CEILING`] and those of the packets that were
    /// already read.
    pub(super) answers: Answers,
    pub(super) releases: Releases,
    pub(super) broker_qos_2: BrokerQos2,
    pub(super) forwarded_qos_2: ForwardedIds,
    /// Whether a message can be dropped on the way to the client; not after a disconnect.
    pub(super) answers_broker: bool,
    /// Acknowledgements to send to the broker on the client's behalf; none before its first QoS 1 or 2 message.
    pub(super) broker_acks: Option<Box<BrokerAcks>>,
    /// The deliveries with QoS 1 or 2 that the client has not answered.
    pub(super) open_deliveries: u16,
    /// The unanswered PINGREQs.
    pub(super) pings: Pings,
    /// How the connection ends, once that is decided.
    pub(super) pending_close: Option<Box<PendingClose>>,
    /// The reason code in the PUBACK for a refused PUBLISH of the broker.
    pub(super) delivery_refusal: DeliveryRefusal,
    /// The Maximum Packet Size that was advertised to the client.
    pub(super) advertised: Option<u32>,
    /// The length of the longest SUBSCRIBE, UNSUBSCRIBE or AUTH that the broker was sent.
    pub(super) longest_request: u32,
    /// Whether the client has sent a control packet for which a broker may end the connection.
    pub(super) has_odd_packet: bool,
    /// The zeros that the client has sent since its last packet; at most [`MAX_ZEROS`](super::surplus::MAX_ZEROS).
    pub(super) zeros: u16,
    /// Set if the client seems to be Paho Java 3.
    pub(super) paho_java: Option<Box<PahoJava>>,
}

/// A decision to end the connection.
#[derive(Debug)]
pub(super) struct PendingClose {
    pub(super) ending: Ending,
    /// Whether it waits until the broker has accepted the client and answered its earlier packets. RabbitMQ drops
    /// the messages that it has not acknowledged when a connection ends.
    pub(super) awaits_answers: bool,
    /// The reason code and the text of the last packet to the client.
    pub(super) why: Option<(u8, String)>,
    pub(super) is_sent: bool,
}

impl Connection {
    pub(super) fn new(opening: &Opening<'_>, sockets: SocketFacts) -> Self {
        let mut guard = Guard::new(opening, sockets, GRAMMAR);
        if let (VhostSource::ServerName, Some(name)) =
            (opening.settings.mqtt.vhost, opening.server_name)
        {
            guard.names_mut().set_vhost(name);
        }

        Self {
            guard,
            stage: Stage::AwaitingConnect,
            client: None,
            sides: PerSide::default(),
            answers: Answers::default(),
            releases: Releases::default(),
            broker_qos_2: BrokerQos2::default(),
            forwarded_qos_2: ForwardedIds::default(),
            answers_broker: false,
            broker_acks: None,
            open_deliveries: 0,
            pings: Pings::default(),
            pending_close: None,
            delivery_refusal: DeliveryRefusal::default(),
            advertised: None,
            longest_request: 0,
            has_odd_packet: false,
            zeros: 0,
            paho_java: None,
        }
    }

    /// Records that a side disconnected, or that the broker refused the client. No more answers are
    /// sent.
    pub(super) fn disconnected(&mut self, side: Side, why: Option<Box<str>>) {
        self.stage = Stage::Disconnected;
        self.guard.end_handshake();
        self.guard.record_close(side, why);
        self.forget_answers();
    }

    /// Whether the broker has refused the client.
    pub(super) fn is_refused(&self) -> bool {
        let closed_by = self.guard.closed_by();
        self.guard.login_outcome().is_none() && closed_by.is_some_and(|it| it.side == Side::Broker)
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

    /// Queues the answer to a packet of the client whose last byte has been dropped.
    fn owe_client(&mut self, answer: Answer) {
        if let Some(client) = &self.client {
            // A client may send its PUBREL without waiting for the PUBREC.
            if let Some(id) = answer.awaits_release(client) {
                self.sides.client.refused.insert(id);
            }
            if let (Some(id), Stage::Connected { resumed: true }) =
                (answer.fails_repeat(client), self.stage)
            {
                let to_broker = &mut self.sides.broker.walk.to_send;
                self.releases.write(id, to_broker);
            }
        }
        self.answers.push(answer);
    }

    /// Writes the answers for the client, and the last packet if the connection ends.
    fn write_to_client(&mut self) {
        if self.close_is_due() {
            self.answers.stop_waiting();
        }

        let Peer { refused, walk, .. } = &mut self.sides.client;
        if let (Stage::Connected { resumed }, Some(client)) = (self.stage, &self.client)
            && !self
                .answers
                .write(client, resumed, refused, &mut walk.to_send)
        {
            let limit = client.maximum_packet_size as usize;
            self.guard.record_exceeded(Ceiling::new(OWN_MAXIMUM, limit));
            let text = "The answer is larger than the client's Maximum Packet Size".into();
            self.end(
                Ending::ours(Reason::Oversize),
                Some((PACKET_TOO_LARGE, text)),
            );
        }

        if self.close_is_due()
            && let Some(close) = &mut self.pending_close
            && !std::mem::replace(&mut close.is_sent, true)
            && let (Some(client), Some((code, text))) = (&self.client, &close.why)
        {
            client.write_close(self.stage, *code, text, &mut self.sides.client.walk.to_send);
        }
    }

    #[inline]
    fn close_is_due(&self) -> bool {
        self.pending_close.as_ref().is_some_and(|it| {
            !it.awaits_answers || self.guard.phase() == Phase::Accepted && self.answers.is_empty()
        })
    }

    /// The next tick of the watch that Paho Java needs.
    #[cold]
    fn next_tick_for_paho(&mut self, now: Instant) -> Option<Instant> {
        let keep_alive = &mut self.sides.client.walk.keep_alive;
        let paho = self.paho_java.as_mut()?;
        if keep_alive.take_sent() {
            paho.sent(now);
        }
        paho.next_tick(keep_alive.period()?)
    }
}

impl FrameHandler for Connection {
    type FollowUp = Box<Answer>;
    /// A broker must close after 1.5 periods (MQTT 3.1.1 §3.1.2.10). RabbitMQ takes up to 2.25.
    const PATIENCE: u32 = 3;

    fn stream(&self, side: Side) -> &Stream<Self::FollowUp> {
        &self.sides.of(side).walk
    }

    fn stream_mut(&mut self, side: Side) -> &mut Stream<Self::FollowUp> {
        &mut self.sides.of_mut(side).walk
    }

    #[inline]
    fn guard(&self) -> &Guard {
        &self.guard
    }

    fn guard_mut(&mut self) -> &mut Guard {
        &mut self.guard
    }

    fn stop_writing(&mut self) {
        self.stage = Stage::Disconnected;
        self.sides.client.rest = None;
        self.sides.broker.rest = None;
        self.forget_answers();
    }

    fn write_sign_of_life(&mut self, to: Side) {
        if matches!(self.stage, Stage::Connected { .. }) && self.pending_close.is_none() {
            let packet = self.pings.sign_of_life(to);
            self.sides.of_mut(to).walk.to_send.extend_from_slice(packet);
        }
    }

    fn has_own_step(&self, from: Side) -> bool {
        let is_due = || from == Side::Client || self.close_is_due();
        self.pending_close.is_some() && is_due() && self.may_send(from.other())
    }

    #[inline]
    fn frame(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        self.next_packet(from, input, recorder)
    }

    fn last_step(&mut self, from: Side, _: &[u8]) -> Option<Step> {
        let ending = self.pending_close.as_ref()?.ending;
        self.has_own_step(from).then_some(Step::End(ending))
    }

    #[inline]
    fn drops_all(&self, from: Side) -> bool {
        (self.stage, from) == (Stage::Disconnected, Side::Client)
            && self.sides.client.rest.is_none()
            && !self.guard.is_unread()
            && (!self.guard.only_observes() || self.is_refused())
    }

    fn rest_of_frame(&self, from: Side) -> Option<Leftover> {
        self.sides.of(from).rest_of_packet()
    }

    fn leftover(&mut self, from: Side, input: &[u8]) -> Result<Leftover, Halt> {
        self.sides.of_mut(from).leftover(input)
    }

    #[inline(always)]
    fn has_frames_for(&self, to: Side) -> bool {
        let is_connected = || matches!(self.stage, Stage::Connected { .. });
        let are_due = match (to, &self.pending_close) {
            (Side::Broker, None) => self.broker_acks.as_ref().is_some_and(|it| it.are_due()),
            (Side::Broker, Some(_)) => false,
            (Side::Client, Some(close)) if !close.is_sent && self.close_is_due() => return true,
            (Side::Client, _) => self.answers.is_due(),
        };
        are_due && is_connected() || !self.stream(to).to_send.is_empty()
    }

    fn write_frames(&mut self, to: Side) {
        if to == Side::Client {
            self.write_to_client();
        } else if let (Some(acks), Some(client)) = (&mut self.broker_acks, &self.client) {
            let code = match self.delivery_refusal.is_error() {
                true => QUOTA_EXCEEDED,
                false => SUCCESS,
            };
            acks.write(client, self.stage, code, &mut self.sides.broker);
        }
    }

    /// Nothing can be sent in the middle of a forwarded packet.
    fn may_send(&self, to: Side) -> bool {
        let rest = self.sides.of(to.other()).rest.as_ref();
        rest.is_none_or(|rest| !rest.is_forwarded())
    }

    fn must_wait(&self, from: Side) -> bool {
        from == Side::Client && self.answers.is_full()
    }

    fn proceed(&mut self, from: Side, owed: Box<Answer>) -> Option<Decision<Box<Answer>>> {
        match from {
            Side::Client => self.owe_client(*owed),
            Side::Broker => self.broker_acks()?.owe(&owed),
        }
        None
    }

    fn advertised(&self) -> Option<u64> {
        self.advertised.map(u64::from)
    }

    #[inline]
    fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        let next = self.answers.next_tick(now);
        match self.paho_java.is_none() {
            true => next,
            false => earliest(next, self.next_tick_for_paho(now)),
        }
    }

    fn tick(&mut self, now: Instant) {
        self.answers.tick(now);
        let client = &mut self.sides.client.walk;
        if let (Some(paho), Some(period)) = (&mut self.paho_java, client.keep_alive.period())
            && paho.take_due(period, now)
            && matches!(self.stage, Stage::Connected { .. })
            && self.pending_close.is_none()
        {
            client.to_send.extend_from_slice(PINGRESP);
        }
    }
}

const GRAMMAR: Grammar = Grammar {
    addresses: AddressSyntax::Topic,
    // RabbitMQ 3 accepts a second CONNECT.
    repeats_login: true,
    takes_over: true,
};
