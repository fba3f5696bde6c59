//! Sample bytes of each protocol for tests of the relay.

use parsers::amqp10::{Close, encode};
use support::{amqp10, amqp091};

use crate::relay::tests::*;

/// The sample bytes of one protocol.
pub(in crate::relay::tests) struct TestProtocol {
    /// The protocol label of the metrics.
    pub(in crate::relay::tests) protocol: &'static str,
    /// The handshake: the bytes of the two sides alternately, until the broker has accepted the client.
    pub(in crate::relay::tests) greeting: Vec<(Side, Vec<u8>)>,
    /// Bytes that either side may send and that are forwarded unchanged.
    pub(in crate::relay::tests) traffic: Vec<u8>,
    /// A message of the client that is refused.
    pub(in crate::relay::tests) refused: Vec<u8>,
    /// The close that the broker receives when its client leaves without one, and the broker's answer.
    /// Empty for protocols without such a close.
    pub(in crate::relay::tests) close: [Vec<u8>; 2],
}

impl TestProtocol {
    /// MQTT 5.0, AMQP 0-9-1, and AMQP 1.0 without a refused message.
    pub(in crate::relay::tests) fn all() -> [Self; 3] {
        [Self::mqtt(), Self::amqp091(), Self::amqp10()]
    }

    /// The protocols with a refused message.
    pub(in crate::relay::tests) fn with_refusals() -> [Self; 2] {
        [Self::mqtt(), Self::amqp091()]
    }

    fn mqtt() -> Self {
        Self {
            protocol: "mqtt",
            greeting: vec![
                (Side::Client, CONNECT_V5.to_vec()),
                (Side::Broker, CONNACK_V5.to_vec()),
            ],
            traffic: SMALL.to_vec(),
            refused: large(),
            close: [Vec::new(), Vec::new()],
        }
    }

    fn amqp10() -> Self {
        // The broker must get this close in the very spelling that sizegate chooses.
        let mut close = Vec::new();
        encode::close(&mut close, &Close { error: None });
        Self {
            protocol: "amqp10",
            greeting: vec![
                (Side::Client, amqp10::HEADER.to_vec()),
                (Side::Broker, amqp10::HEADER.to_vec()),
                (Side::Client, amqp10::open("c", 4_096)),
                (Side::Broker, amqp10::open("c", 4_096)),
            ],
            traffic: amqp10::EMPTY.to_vec(),
            refused: Vec::new(),
            close: [close.clone(), close],
        }
    }

    pub(in crate::relay::tests) fn amqp091() -> Self {
        let login = amqp091::start_ok_with(b"", "PLAIN", b"\0alice\0secret");
        let mandatory_publish = amqp091::method(1, (60, 40), &[b"\0\0\0\x01t\x01"]);
        Self {
            protocol: "amqp091",
            greeting: vec![
                (Side::Client, amqp091::HEADER.to_vec()),
                (Side::Broker, amqp091::bare_start()),
                (Side::Client, login),
                (Side::Broker, amqp091::tune(4_096)),
                (Side::Client, amqp091::tune_ok(4_096)),
                (Side::Client, amqp091::open("prod")),
                (Side::Broker, amqp091::open_ok()),
                (Side::Client, amqp091::channel_open(1)),
                (Side::Broker, amqp091::channel_open_ok(1)),
            ],
            traffic: amqp091::heartbeat(),
            refused: [mandatory_publish, amqp091::Message::on(1, 600).content()].concat(),
            close: [
                amqp091::close(200, "The client has left"),
                amqp091::close_ok(),
            ],
        }
    }

    /// A relay whose client the broker has accepted.
    pub(in crate::relay::tests) async fn greeted(&self, setting: Setting) -> (Bench, DuplexStream) {
        self.greet(setting.start()).await
    }

    /// Plays the handshake through this relay.
    pub(in crate::relay::tests) async fn greet(&self, mut bench: Bench) -> (Bench, DuplexStream) {
        let mut broker = None;
        for (side, bytes) in &self.greeting {
            if *side == Side::Client {
                bench.client.write_all(bytes).await.unwrap();
                if broker.is_none() {
                    broker = bench.broker.recv().await;
                }
                expect(broker.as_mut().unwrap(), bytes).await;
            } else {
                broker.as_mut().unwrap().write_all(bytes).await.unwrap();
                expect(&mut bench.client, bytes).await;
            }
        }
        (bench, broker.unwrap())
    }
}
