//! A sizegate between scripted clients and a scripted broker, and scripted clients of a real one.

use std::net::SocketAddr;

use super::amqp10::{self, Frame, Link};
use super::amqp091::{self, TUNE};
use super::mqtt::{Connect, PINGREQ, PINGRESP, Version};
use super::{FakeBroker, Peer, Sidecar};

/// A running sizegate with a fake broker.
#[derive(Debug)]
pub struct Conversation {
    /// The program under test.
    pub sidecar: Sidecar,
    /// Its broker.
    pub broker: FakeBroker,
}

/// A protocol, by the label of its metrics.
pub const PROTOCOLS: [&str; 3] = ["mqtt", "amqp10", "amqp091"];

/// The largest frame of all AMQP peers.
const FRAME_MAX: u32 = 16 * 1024;

/// The link on which the clients of AMQP 1.0 send.
pub const LINK: Link = Link {
    handle: 0,
    address: "orders",
};

/// The side that sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum From {
    Client,
    Broker,
}

/// What the two sides send alternately until the client can send messages.
pub fn greeting(protocol: &str) -> Vec<(From, Vec<u8>)> {
    match protocol {
        "mqtt" | "amqp10" => greeting_as(protocol, "c"),
        _ => greeting_as(protocol, "billing"),
    }
}

/// The same with this client id, container-id or connection name.
pub fn greeting_as(protocol: &str, name: &str) -> Vec<(From, Vec<u8>)> {
    use amqp10::{HEADER, attach_receiver, attach_sender, begin, flow, open};
    let words = match protocol {
        "mqtt" => vec![
            Connect::new(Version::V5, name).encode(),
            Version::V5.connack().to_vec(),
        ],
        "amqp10" => vec![
            HEADER.to_vec(),
            HEADER.to_vec(),
            open(name, FRAME_MAX),
            open("b", FRAME_MAX),
            begin(None),
            begin(Some(0)),
            attach_sender(LINK),
            [attach_receiver(LINK), flow(LINK, 1 << 20)].concat(),
        ],
        _ => vec![
            amqp091::HEADER.to_vec(),
            amqp091::start(),
            amqp091::start_ok("alice", "secret", name),
            amqp091::tune(FRAME_MAX),
            [amqp091::tune_ok(FRAME_MAX), amqp091::open("prod")].concat(),
            amqp091::open_ok(),
            amqp091::open_channel(),
            amqp091::open_channel_ok(),
        ],
    };
    [From::Client, From::Broker]
        .into_iter()
        .cycle()
        .zip(words)
        .collect()
}

/// A message of the client with a payload of `size` bytes, or the first part of a longer one.
pub fn message(protocol: &str, id: u32, size: usize) -> Vec<u8> {
    match protocol {
        "mqtt" => super::mqtt::publish(Version::V5, 1, 7, "t", &vec![b'm'; size]),
        "amqp10" => amqp10::delivery(LINK, id, false, &amqp10::message(size), FRAME_MAX),
        _ => amqp091::publish("t", &vec![b'm'; size], FRAME_MAX as usize),
    }
}

impl Conversation {
    /// Starts a sizegate with these flags that does not advertise its limits, and a fake broker.
    pub fn start(flags: &[&str]) -> Self {
        let broker = FakeBroker::start();
        let flags = [flags, &["--no-advertise"]].concat();
        let sidecar = Sidecar::start(broker.address, &flags);
        Self { sidecar, broker }
    }

    /// A client that has sent nothing.
    pub fn connect(&self) -> Peer {
        Peer::connect(self.sidecar.listen())
    }

    /// An MQTT client that the broker has accepted, and the broker's end.
    pub fn client(&self, version: Version, id: &str) -> (Peer, Peer) {
        self.client_with(&Connect::new(version, id))
    }

    /// An MQTT client that the broker has accepted after this CONNECT, and the broker's end.
    pub fn client_with(&self, connect: &Connect<'_>) -> (Peer, Peer) {
        let (mut client, mut broker) = self.client_waiting(connect);
        broker.send(connect.version.connack());
        client.expect(connect.version.connack(), "CONNACK");
        (client, broker)
    }

    /// An MQTT client whose CONNECT the broker has not answered.
    pub fn client_waiting(&self, connect: &Connect<'_>) -> (Peer, Peer) {
        let mut client = self.connect();
        client.send(connect.encode());
        let mut broker = self.broker.accept();
        broker.expect(connect.encode(), "CONNECT");
        (client, broker)
    }

    /// A client of this protocol that can send messages, and the broker's end.
    pub fn greeted(&self, protocol: &str) -> (Peer, Peer) {
        let (client, broker) = self.play(&greeting(protocol));
        (client, broker.unwrap())
    }

    /// One of many such clients. In MQTT it has an id of its own, so its login waits for no other.
    pub fn greeted_as(&self, protocol: &str, number: usize) -> (Peer, Peer) {
        match protocol {
            "mqtt" => self.client(Version::V5, &format!("c{number}")),
            _ => self.greeted(protocol),
        }
    }

    /// Sends these bytes in order, each after the other side has received the ones before.
    pub fn play(&self, steps: &[(From, Vec<u8>)]) -> (Peer, Option<Peer>) {
        self.play_as(self.connect(), steps)
    }

    /// Plays these steps with a client that has connected already.
    pub fn play_as(&self, mut client: Peer, steps: &[(From, Vec<u8>)]) -> (Peer, Option<Peer>) {
        let mut broker = None;
        for (from, bytes) in steps {
            if *from == From::Client {
                client.send(bytes);
                let broker = broker.get_or_insert_with(|| self.broker.accept());
                broker.expect(bytes, "what the client sends");
            } else if let Some(broker) = &mut broker {
                broker.send(bytes);
                client.expect(bytes, "what the broker sends");
            }
        }
        (client, broker)
    }

    /// Fails if a connection has reached the broker that the test has not accepted: the broker must see
    /// a client that connects now as the next one.
    pub fn expect_no_other_connection(&self) {
        self.client(Version::V311, "the-next-one");
    }
}

/// Fails if anything else is on its way: a ping must be the next packet in both directions.
pub fn expect_quiet(client: &mut Peer, broker: &mut Peer) {
    client.send(PINGREQ);
    broker.expect(PINGREQ, "PINGREQ and nothing before it");
    broker.send(PINGRESP);
    client.expect(PINGRESP, "PINGRESP and nothing before it");
}

/// A client of RabbitMQ with an AMQP 1.0 session.
pub fn amqp10_client(to: SocketAddr, name: &str) -> Peer {
    let mut client = Peer::connect(to);
    client.send(amqp10::SASL_HEADER);
    client.expect(amqp10::SASL_HEADER, "the header of the SASL layer");
    Frame::read(&mut client);
    client.send(amqp10::sasl_init());
    Frame::read(&mut client);
    let begin = amqp10::begin(None);
    client.send([amqp10::HEADER, &amqp10::open(name, 8_192), &begin].concat());
    client.expect(amqp10::HEADER, "the header");
    Frame::read_until(&mut client, amqp10::BEGIN);
    client
}

/// A client of RabbitMQ with an AMQP 0-9-1 channel that has confirms.
pub fn amqp091_client(to: SocketAddr, name: &str) -> Peer {
    let mut client = Peer::connect(to);
    client.send(amqp091::HEADER);
    amqp091::Frame::read(&mut client);
    client.send(amqp091::start_ok("guest", "guest", name));
    let tune = amqp091::Frame::expect(&mut client, TUNE).payload;
    let frame_max = u32::from_be_bytes(tune[6..10].try_into().unwrap());
    client.send([amqp091::tune_ok(frame_max), amqp091::open("/")].concat());
    client.expect(amqp091::open_ok(), "connection.open-ok");
    client.send(amqp091::open_channel());
    client.expect(amqp091::open_channel_ok(), "the open channel");
    client
}
