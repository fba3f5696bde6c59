//! Fleets whose clients take turns, for the counts of instructions.
//!
//! One thread plays all clients and the broker. Each step waits for the last, so that each message and each
//! acknowledgement costs the proxy one wake-up, as with devices that send now and then.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};

use wire::mqtt::Version::V311;

use crate::traffic::{Kind, Names, Traffic};

/// Who sends messages of about 1 KiB, each with its acknowledgement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fleet {
    /// [`CLIENTS`] with one user. In MQTT they share a topic, and in AMQP a few queues.
    Sharing(Kind),
    /// MQTT devices with a user and a topic each. Their sizes vary by a tenth.
    Separate,
    /// The broker, to this many MQTT subscribers.
    Subscribers(u32),
}

/// More than the tables of `top` can list.
pub(crate) const CLIENTS: u32 = 1_000;
const MQTT: Kind = Kind::Mqtt(V311, 1);
const SIZE: usize = 1 << 10;
const QUEUES: [&str; 4] = ["orders", "invoices", "events", "mail"];

/// The two ends of a connection through the proxy.
struct Ends {
    client: TcpStream,
    broker: TcpStream,
    sent: u64,
}

impl Fleet {
    /// Connects the clients, and lets them send so many messages in all.
    pub(crate) fn play(self, proxy: SocketAddr, broker: &TcpListener, messages: u32) {
        let clients = match self {
            Self::Subscribers(subscribers) => subscribers,
            Self::Sharing(_) | Self::Separate => CLIENTS,
        };
        let connect = |number| Ends::connect(proxy, broker, &self.traffic(number, SIZE));
        let mut all = Vec::from_iter((0..clients).map(connect));

        // Knuth's linear congruential generator, so that each run has the same sizes.
        let mut random = 1_u64;
        for number in (0..clients).cycle().take(messages as usize) {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            let size = match self {
                Self::Separate => SIZE - (random >> 32) as usize % (SIZE / 10),
                Self::Sharing(_) | Self::Subscribers(_) => SIZE,
            };
            all[number as usize].round_trip(self, &self.traffic(number, size));
        }
    }

    /// What the client with this number sends or receives.
    fn traffic(self, number: u32, size: usize) -> Traffic {
        let (client, topic) = (
            format!("device{number}"),
            format!("site/device{number}/reading"),
        );
        let shared = Names {
            user: Some("sensor"),
            client: &client,
            queue: QUEUES[number as usize % QUEUES.len()],
            ..Names::USUAL
        };
        let own = Names {
            user: Some(&client),
            topic: &topic,
            ..shared
        };
        match self {
            Self::Sharing(kind) => Traffic::of(kind, size, shared),
            Self::Separate => Traffic::of(MQTT, size, own),
            Self::Subscribers(_) => Traffic::of(MQTT, size, shared),
        }
    }
}

impl Ends {
    fn connect(proxy: SocketAddr, broker: &TcpListener, traffic: &Traffic) -> Self {
        let mut client = TcpStream::connect(proxy).unwrap();
        let ([first, answer], further) = traffic.greeting.split_first().unwrap();
        client.write_all(first).unwrap();
        // Some proxies pass on the empty connection that has shown that they listen.
        let has_greeted = |mut it: &TcpStream| it.read_exact(&mut first.clone()).is_ok();
        let broker = broker.incoming().flatten().find(has_greeted).unwrap();
        for socket in [&client, &broker] {
            socket.set_nodelay(true).unwrap();
        }

        pass(&broker, &client, answer);
        for [request, answer] in further {
            pass(&client, &broker, request);
            pass(&broker, &client, answer);
        }
        Self {
            client,
            broker,
            sent: 0,
        }
    }

    fn round_trip(&mut self, fleet: Fleet, traffic: &Traffic) {
        let (sender, receiver) = match fleet {
            Fleet::Subscribers(_) => (&self.broker, &self.client),
            Fleet::Sharing(_) | Fleet::Separate => (&self.client, &self.broker),
        };
        let (mut message, mut acknowledgement) = (traffic.message.clone(), Vec::new());
        traffic.number(&mut message, self.sent);
        traffic.acknowledge(self.sent..self.sent + 1, &mut acknowledgement);

        pass(sender, receiver, &message);
        pass(receiver, sender, &acknowledgement);
        self.sent += 1;
    }
}

fn pass(mut from: &TcpStream, mut to: &TcpStream, bytes: &[u8]) {
    from.write_all(bytes).unwrap();
    let mut received = vec![0; bytes.len()];
    to.read_exact(&mut received).unwrap();
    assert!(received == bytes, "the proxy has changed a frame");
}
