//! The strict peers of all protocols behind one interface, with their handshakes, heartbeats and closes.

use parsers::Parsed;
use parsers::amqp10::{Close, ReceiverSettleMode, Role, SenderSettleMode, encode};
use peers::Side::{self, Broker, Client};
use peers::amqp10::frames::Fate;
use peers::amqp10::{Counts, Delivery, Life, LinkTerms, PeerTerms, Receiving};
use peers::amqp091::broker::StrictBroker;
use peers::amqp091::client::StrictClient;
use peers::amqp091::{Outcome, words};
use peers::{amqp10, mqtt};

use super::scene::Scene;

/// A client or a broker without I/O. It numbers its messages from 0.
pub(super) trait Speaker {
    /// Checks and answers what the other side has sent.
    fn receive(&mut self, bytes: &[u8]);
    /// The bytes to send.
    fn take(&mut self) -> Vec<u8>;
    /// Sends a message of about this size, if the protocol allows one now.
    fn publish(&mut self, number: u32, size: usize) -> bool;
    /// The numbers of the messages that have arrived whole.
    fn received(&self) -> Vec<u32>;
    /// Whether the handshake is unfinished.
    fn is_greeting(&self) -> bool;
    fn heartbeat(&mut self);
    /// Begins the protocol's own close.
    fn close(&mut self);
    /// Whether the close is complete, so that the socket is to be closed.
    fn is_closed(&self) -> bool;
}

pub(super) fn speaker(scene: &Scene, side: Side) -> Box<dyn Speaker> {
    let period = scene.keep_alive.as_secs() as u16;
    match scene.protocol {
        "mqtt" => Box::new(Mqtt::new(side, period, scene.qos)),
        "amqp091" => Box::new(Amqp091::new(side, period, scene.qos > 0)),
        _ => Box::new(Amqp10::new(side, period, scene.qos > 0)),
    }
}

/// The state of the connection for a speaker.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum SpeakerState {
    Greeting,
    Open,
    Closing,
    Closed,
}
use SpeakerState::{Closed, Closing, Greeting, Open};

struct Mqtt {
    side: Side,
    peer: mqtt::Peer,
    state: SpeakerState,
    qos: u8,
    input: Vec<u8>,
}

impl Mqtt {
    fn new(side: Side, period: u16, qos: u8) -> Self {
        let mut peer = mqtt::Peer::new(side, 5, usize::MAX, 10, false);
        if side == Client {
            let body = [
                b"\0\x04MQTT\x05\x02",
                &period.to_be_bytes()[..],
                b"\0\0\x01c",
            ];
            peer.output.extend(mqtt::packet(0x10, &body.concat()));
        }
        Self {
            side,
            peer,
            state: Greeting,
            qos,
            input: Vec::new(),
        }
    }
}

impl Speaker for Mqtt {
    fn receive(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
        while let Parsed::Value(header) = parsers::mqtt::fixed_header(&self.input).unwrap()
            && header.packet_len() <= self.input.len()
        {
            let packet: Vec<u8> = self.input.drain(..header.packet_len()).collect();
            match packet[0] >> 4 {
                _ if self.state == Closed => {}
                1 => {
                    self.peer.output.extend([0x20, 3, 0, 0, 0]);
                    self.state = Open;
                }
                2 => self.state = Open,
                12 => self.peer.output.extend([0xD0, 0]),
                9 | 13 => {}
                14 => self.state = Closed,
                _ => self.peer.receive(&packet),
            }
            while self.state == Open && self.peer.answer(0, 0) {}
        }
    }

    fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.peer.output).into()
    }

    fn publish(&mut self, number: u32, size: usize) -> bool {
        self.state == Open && self.peer.publish(number, self.qos, "t", 0, size).is_some()
    }

    fn received(&self) -> Vec<u32> {
        self.peer
            .received
            .iter()
            .map(|(number, _)| *number)
            .collect()
    }

    /// A broker's SUBACK represents the deliveries of a busy topic.
    fn heartbeat(&mut self) {
        match (self.state, self.side) {
            (Open, Client) => self.peer.output.extend([0xC0, 0]),
            (Open, Broker) => self.peer.output.extend([0x90, 4, 0, 1, 0, 0]),
            _ => {}
        }
    }

    fn close(&mut self) {
        if std::mem::replace(&mut self.state, Closed) == Open {
            self.peer.output.extend([0xE0, 0]);
        }
    }

    fn is_greeting(&self) -> bool {
        self.state == Greeting
    }

    fn is_closed(&self) -> bool {
        self.state == Closed
    }
}

/// Only the peer of its own side is used.
struct Amqp091 {
    side: Side,
    client: StrictClient,
    broker: StrictBroker,
    state: SpeakerState,
    period: u16,
    acknowledges: bool,
    input: Vec<u8>,
}

impl Amqp091 {
    fn new(side: Side, period: u16, acknowledges: bool) -> Self {
        let mut client = StrictClient::default();
        client.wire.output.extend(words::HEADER);
        let (broker, input) = Default::default();
        Self {
            side,
            client,
            broker,
            state: Greeting,
            period,
            acknowledges,
            input,
        }
    }

    fn output(&mut self) -> &mut Vec<u8> {
        match self.side {
            Client => &mut self.client.wire.output,
            Broker => &mut self.broker.wire.output,
        }
    }

    /// Answers a method of the class connection.
    fn answer(&mut self, method: u8) {
        let answer = match method {
            10 => words::start_ok(),
            11 => words::tune(4_096, self.period),
            30 => [words::tune_ok(4_096, self.period), words::open()].concat(),
            40 => words::open_ok(),
            50 => words::close_ok(),
            _ => Vec::new(),
        };
        self.output().extend(answer);
        match method {
            40 | 41 if self.state == Greeting => self.state = Open,
            50 | 51 => self.state = Closed,
            _ => {}
        }
        if method == 41 && self.state == Open {
            self.client.open(1, self.acknowledges, false);
            self.client.consume(
                1,
                if self.acknowledges { "c" } else { "n" },
                !self.acknowledges,
            );
        }
    }
}

impl Speaker for Amqp091 {
    fn receive(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
        if self.input.starts_with(words::HEADER) {
            self.input.drain(..8);
            self.output().extend(words::start());
        }
        while let [kind, _, channel, a, b, c, d, ..] = self.input[..]
            && let len = u32::from_be_bytes([a, b, c, d]) as usize + 8
            && len <= self.input.len()
        {
            let frame: Vec<u8> = self.input.drain(..len).collect();
            match (kind, channel, self.side) {
                (1, 0, _) => self.answer(frame[10]),
                (1, _, Broker) if frame[7..11] == [0, 60, 0, 30] => {
                    self.output().extend(words::cancel_ok(1, "c"))
                }
                (1, _, Client) if frame[7..11] == [0, 60, 0, 31] => {
                    self.output().extend(words::close(200, "bye"))
                }
                _ if self.state != Open => {}
                (_, _, Client) => {
                    self.client.receive(&frame);
                    self.client.acknowledge(1, 0, false);
                }
                (_, _, Broker) => {
                    self.broker.receive(&frame);
                    self.broker.wire.push(1, usize::MAX);
                    self.broker.confirm(1, 0, false, Outcome::Acked);
                }
            }
        }
    }

    fn take(&mut self) -> Vec<u8> {
        std::mem::take(self.output())
    }

    fn publish(&mut self, number: u32, size: usize) -> bool {
        match (self.state, self.side) {
            (Open, Client) => self.client.publish(1, size, size.div_ceil(4_000)),
            (Open, Broker) => self.broker.deliver(1, 0, size, size.div_ceil(4_000)),
            _ => {}
        }
        self.client.wire.push(1, usize::MAX);
        self.broker.wire.push(1, usize::MAX);
        self.client.sent.len() + self.broker.sent.len() > number as usize
    }

    fn received(&self) -> Vec<u32> {
        let published = self.broker.received.iter().map(|(_, number)| number);
        published.chain(&self.client.received).copied().collect()
    }

    fn heartbeat(&mut self) {
        if self.state == Open {
            self.output().extend(words::heartbeat());
        }
    }

    /// As in pika, a consumer that acknowledges is cancelled first.
    fn close(&mut self) {
        if self.state == Open {
            self.state = Closing;
            let first = match self.acknowledges {
                true => words::cancel(1, "c", false),
                false => words::close(200, "bye"),
            };
            self.output().extend(first);
        }
    }

    fn is_greeting(&self) -> bool {
        self.state == Greeting
    }

    fn is_closed(&self) -> bool {
        self.state == Closed
    }
}

struct Amqp10 {
    peer: amqp10::Peer,
    acknowledges: bool,
    output: Vec<u8>,
}

impl Amqp10 {
    fn new(side: Side, period: u16, acknowledges: bool) -> Self {
        let terms = PeerTerms {
            channel: 0,
            handle: 0,
            next_outgoing_id: 0,
            delivery_id: 0,
            incoming_window: 1_000_000,
            initial_delivery_count: 0,
            reverses_ranges: false,
            counts: Counts::AtFirst,
            empty_tags: false,
            insists_on_unsettled: false,
            says_unsettled: false,
            credit_may_shrink: false,
        };
        let mut peer = amqp10::Peer::new(side, terms);
        peer.idle_time_out = Some(u32::from(period) * 1_000).filter(|_| period > 0);
        if side == Client {
            peer.start();
            peer.begin(None);
            for role in [Role::Sender, Role::Receiver] {
                let terms = LinkTerms {
                    name: format!("{role:?}"),
                    role,
                    handle: None,
                    snd_settle_mode: SenderSettleMode::Mixed,
                    rcv_settle_mode: ReceiverSettleMode::First,
                    initial_delivery_count: 0,
                };
                peer.attach(0, &terms);
            }
        }
        Self {
            peer,
            acknowledges,
            output: Vec::new(),
        }
    }

    /// The index and the credit of the attached link with this role.
    fn link(&self, role: Role) -> Option<(usize, i64)> {
        let links = &self.peer.sessions.first()?.links;
        let at = links
            .iter()
            .position(|it| it.role == role && it.life == Life::Attached)?;
        (!self.peer.said_close).then(|| (at, links[at].credit()))
    }
}

impl Speaker for Amqp10 {
    fn receive(&mut self, bytes: &[u8]) {
        let has_closed = self.peer.said_close;
        self.peer.receive(bytes);
        if let Some((link, credit)) = self.link(Role::Receiver) {
            while self.peer.dispose_next(0, 3, &Fate::Accepted) {}
            if credit == 0 {
                self.peer.grant_credit(0, link, 1_000);
            }
        }
        let answers = self.peer.take();
        self.output.extend(answers.iter().filter(|_| !has_closed));
    }

    fn take(&mut self) -> Vec<u8> {
        [std::mem::take(&mut self.output), self.peer.take()].concat()
    }

    fn publish(&mut self, _: u32, size: usize) -> bool {
        let Some((link, 1..)) = self.link(Role::Sender) else {
            return false;
        };
        let delivery = Delivery {
            settled_from: (!self.acknowledges).then_some(0),
            ..Delivery::of(&vec![size.min(400); size.div_ceil(400)])
        };
        self.peer.queue(0, link, delivery);
        while self.peer.push_frame(0, link) {}
        true
    }

    fn received(&self) -> Vec<u32> {
        let all = self.peer.sessions.iter().flat_map(|it| &it.received);
        let whole = all.filter(|it| it.receiving == Receiving::Whole);
        whole
            .map(|it| u32::from_be_bytes([0, 0, it.tag[2], it.tag[3]]))
            .collect()
    }

    fn heartbeat(&mut self) {
        if !self.peer.said_close && !self.peer.sessions.is_empty() {
            self.peer.heartbeat();
        }
    }

    fn close(&mut self) {
        self.output = self.take();
        if !self.peer.sessions.is_empty() && !std::mem::replace(&mut self.peer.said_close, true) {
            encode::close(&mut self.output, &Close { error: None });
        }
    }

    fn is_greeting(&self) -> bool {
        self.peer.sessions.is_empty()
    }

    fn is_closed(&self) -> bool {
        self.peer.closed_by_other.is_some()
    }
}
