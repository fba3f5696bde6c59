//! An AMQP 0-9-1 speaker.

use peers::Side::{self, Broker, Client};
use peers::amqp091::broker::StrictBroker;
use peers::amqp091::client::StrictClient;
use peers::amqp091::{FRAME_MAX, Outcome};
use support::amqp091;

use super::SpeakerState::{self, Closed, Closing, Greeting, Open};
use super::{Scene, Speaker};

/// Only the peer of its own side is used.
pub(super) struct Amqp091 {
    side: Side,
    client: StrictClient,
    broker: StrictBroker,
    state: SpeakerState,
    period: u16,
    acknowledges: bool,
    frame_max: usize,
    /// The channel for deliveries. If channels are closed, it is not that for publishes, so that a refusal affects
    /// only its own direction.
    consuming: u16,
    input: Vec<u8>,
}

impl Amqp091 {
    pub(super) fn new(scene: &Scene, side: Side) -> Self {
        let (mut client, mut broker) = (StrictClient::default(), StrictBroker::default());
        let frame_max = scene.frame_size.unwrap_or(FRAME_MAX);
        client.assembler.frame_max = frame_max;
        broker.assembler.frame_max = frame_max;
        client.wire.output.extend(amqp091::HEADER);
        Self {
            side,
            client,
            broker,
            state: Greeting,
            period: scene.keep_alive.as_secs() as u16,
            acknowledges: scene.qos > 0,
            frame_max,
            consuming: PUBLISHING + u16::from(scene.detaches()),
            input: Vec::new(),
        }
    }

    /// Opens a channel of the client, for the first time or after sizegate has closed it.
    fn open_channel(&mut self, channel: u16) {
        self.client.open(channel, self.acknowledges, false);
        if channel == self.consuming {
            let name = if self.acknowledges { "c" } else { "n" };
            self.client.consume(channel, name, !self.acknowledges);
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
            10 => amqp091::start_ok("alice", "secret", "billing"),
            11 => amqp091::tune_with(self.frame_max as u32, self.period),
            30 => [
                amqp091::tune_ok_with(self.frame_max as u32, self.period),
                amqp091::open("prod"),
            ]
            .concat(),
            40 => amqp091::open_ok(),
            50 => amqp091::close_ok(),
            _ => Vec::new(),
        };
        self.output().extend(answer);
        match method {
            40 | 41 if self.state == Greeting => self.state = Open,
            50 | 51 => self.state = Closed,
            _ => {}
        }
        if method == 41 && self.state == Open {
            (PUBLISHING..=self.consuming).for_each(|channel| self.open_channel(channel));
        }
    }
}

impl Speaker for Amqp091 {
    fn receive(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
        if self.input.starts_with(amqp091::HEADER) {
            self.input.drain(..8);
            self.output().extend(amqp091::bare_start());
        }
        while let [kind, _, channel, a, b, c, d, ..] = self.input[..]
            && let len = u32::from_be_bytes([a, b, c, d]) as usize + 8
            && len <= self.input.len()
        {
            let frame: Vec<u8> = self.input.drain(..len).collect();
            match (kind, channel, self.side) {
                (1, 0, _) => self.answer(frame[10]),
                (1, _, Broker) if frame[7..11] == [0, 60, 0, 30] => self
                    .output()
                    .extend(amqp091::cancel_ok(channel.into(), "c")),
                (1, _, Client) if frame[7..11] == [0, 60, 0, 31] => {
                    self.output().extend(amqp091::close(200, "bye"))
                }
                _ if self.state != Open => {}
                (_, _, Client) => {
                    let detached = self.detached();
                    self.client.receive(&frame);
                    assert_eq!(
                        self.client.overwritten, [0; 0],
                        "an ack covers a nacked publish"
                    );
                    self.client.acknowledge(self.consuming, 0, false);
                    if self.detached() > detached {
                        self.open_channel(channel.into());
                    }
                }
                (_, _, Broker) => {
                    self.broker.receive(&frame);
                    self.broker.wire.push(PUBLISHING, usize::MAX);
                }
            }
        }
        // Like RabbitMQ, the broker confirms at once all that has arrived together.
        if self.state == Open {
            self.broker.confirm_all(PUBLISHING);
        }
    }

    fn take(&mut self) -> Vec<u8> {
        std::mem::take(self.output())
    }

    fn publish(&mut self, number: u32, size: usize) -> bool {
        let frames = size.div_ceil(self.frame_max - FRAME_OVERHEAD);
        match (self.state, self.side) {
            (Open, Client) => self.client.publish(PUBLISHING, size, frames),
            (Open, Broker) => self.broker.deliver(self.consuming, 0, size, frames),
            _ => {}
        }
        self.client.wire.push(PUBLISHING, usize::MAX);
        self.broker.wire.push(self.consuming, usize::MAX);
        self.client.sent.len() + self.broker.sent.len() > number as usize
    }

    fn received(&self) -> Vec<u32> {
        let published = self.broker.received.iter().map(|(_, number)| number);
        published.chain(&self.client.received).copied().collect()
    }

    fn carrier(&self, number: u32) -> usize {
        let sent = self
            .client
            .sent
            .get(&number)
            .or(self.broker.sent.get(&number));
        sent.expect("a sent message").life as usize
    }

    fn detached(&self) -> usize {
        self.client
            .channels_closed
            .iter()
            .filter(|(code, _)| *code == PRECONDITION_FAILED)
            .count()
    }

    fn awaits_answer(&self) -> bool {
        let is_confirm = |it: &Outcome| matches!(it, Outcome::Acked | Outcome::Nacked);
        let has_confirm = |number| {
            self.client
                .outcomes
                .get(number)
                .is_some_and(|all| all.iter().any(is_confirm))
        };
        let mut sent = self.client.sent.iter();
        sent.any(|(number, sent)| {
            sent.is_confirmed && self.client.is_alive(sent) && !has_confirm(number)
        })
    }

    fn heartbeat(&mut self) {
        if self.state == Open {
            self.output().extend(amqp091::heartbeat());
        }
    }

    /// As in pika, a consumer that acknowledges is cancelled first, unless its channel may be closed meanwhile.
    fn close(&mut self) {
        if self.state == Open {
            self.state = Closing;
            let first = match self.acknowledges && self.consuming == PUBLISHING {
                true => amqp091::cancel(PUBLISHING, "c", false),
                false => amqp091::close(200, "bye"),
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

/// The channel for publishes.
const PUBLISHING: u16 = 1;
const PRECONDITION_FAILED: u16 = 406;
/// More than a body frame needs around its payload.
const FRAME_OVERHEAD: usize = 96;
