//! Sample bytes of each protocol for tests of the relay.

use parsers::amqp10::{Close, Open, encode as v10};
use parsers::amqp091::{
    Channel, ConnectionOpen, Publish, StartOk, Table, Tune, Version, encode as v091,
};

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
        let open = Open {
            container_id: "c",
            hostname: None,
            max_frame_size: 4_096,
            channel_max: parsers::amqp10::Channel(16),
            idle_time_out: None,
        };
        let open = written(|out| v10::open(out, &open));
        Self {
            protocol: "amqp10",
            greeting: vec![
                (Side::Client, b"AMQP\0\x01\0\0".to_vec()),
                (Side::Broker, b"AMQP\0\x01\0\0".to_vec()),
                (Side::Client, open.clone()),
                (Side::Broker, open),
            ],
            traffic: written(v10::empty_frame),
            refused: Vec::new(),
            close: [(); 2].map(|()| written(|out| v10::close(out, &Close { error: None }))),
        }
    }

    pub(in crate::relay::tests) fn amqp091() -> Self {
        let start_ok = StartOk {
            client_properties: Table(b""),
            mechanism: b"PLAIN",
            response: b"\0alice\0secret",
            locale: b"en_US",
        };
        let tune = Tune {
            channel_max: 16,
            frame_max: 4_096,
            heartbeat: 0,
        };
        let open = ConnectionOpen {
            virtual_host: b"prod",
        };
        let publish = Publish {
            exchange: b"",
            routing_key: b"t",
            mandatory: true,
            immediate: false,
        };
        let leaving = parsers::amqp091::Close {
            reply_code: 200,
            reply_text: b"The client has left",
            failed: (0, 0),
        };
        let version = Version::default();
        let channel = Channel(1);
        let client = |write: &dyn Fn(&mut Vec<u8>)| (Side::Client, written(write));
        let broker = |write: &dyn Fn(&mut Vec<u8>)| (Side::Broker, written(write));
        Self {
            protocol: "amqp091",
            greeting: vec![
                (Side::Client, b"AMQP\0\0\x09\x01".to_vec()),
                broker(&|out| v091::connection_start(out, "PLAIN", "en_US")),
                client(&|out| v091::connection_start_ok(out, &start_ok)),
                broker(&|out| v091::connection_tune(out, &tune)),
                client(&|out| v091::connection_tune_ok(out, &tune)),
                client(&|out| v091::connection_open(out, &open)),
                broker(&v091::connection_open_ok),
                client(&|out| v091::channel_open(out, channel)),
                broker(&|out| v091::channel_open_ok(out, channel)),
            ],
            traffic: written(v091::heartbeat),
            refused: written(|out| {
                v091::basic_publish(out, channel, &publish);
                v091::content_header(out, channel, 600, b"\0\0");
                v091::body(out, channel, &[b'b'; 600]);
            }),
            close: [
                written(|out| v091::connection_close(out, version, &leaving)),
                written(|out| v091::connection_close_ok(out, version)),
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

fn written(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::new();
    write(&mut bytes);
    bytes
}
