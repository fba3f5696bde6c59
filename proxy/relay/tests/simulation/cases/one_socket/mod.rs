//! The law for all ends: two sockets behave like one.
//!
//! Each case is played twice, through the relay and directly. Where sizegate ends the connection, a peer closes its
//! socket in the direct play. `losses` compares what the peers lose, and `delays` how soon the broker learns of an end.
//! `twins` does both for the logins of devices with one id.

mod delays;
mod losses;
mod twins;

use support::mqtt::Version;
use support::{From, PROTOCOLS, greeting, message};
use support::{amqp10, amqp091, mqtt};

use crate::relay::tests::simulation::world::line::{BROKER_IS_UP, Line, TICK, WINDOW};
use crate::relay::tests::simulation::world::scene::{Dial, Transport};
use crate::relay::tests::*;

#[derive(Clone, Copy, Debug)]
struct Case {
    end: End,
    protocol: &'static str,
    transport: Transport,
    /// Whether deliveries await an acknowledgement.
    has_jobs: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum End {
    BrokerResets,
    BrokerCloses,
    LoginRefused,
    BrokerUnreachable,
    ClientResets,
    ClientExits,
    Drain,
    Oversize,
    Malformed,
}

#[derive(Clone, Copy, PartialEq)]
enum Way {
    Direct,
    Relayed,
}

/// One play of a case. Its broker never answers a close.
struct Play {
    case: Case,
    way: Way,
    line: Line,
    shared: Arc<Relay>,
    published: u32,
    delivered: u32,
}

/// This end in each protocol and transport. Only in MQTT can a client publish before its login is accepted.
fn cases(end: End) -> impl Iterator<Item = Case> {
    let needs_mqtt = matches!(end, End::LoginRefused | End::BrokerUnreachable);
    let protocols = PROTOCOLS
        .into_iter()
        .filter(move |protocol| *protocol == "mqtt" || !needs_mqtt);
    protocols.flat_map(move |protocol| {
        TRANSPORTS.map(|transport| Case {
            end,
            protocol,
            transport,
            has_jobs: false,
        })
    })
}

/// These ends in both kinds of AMQP, whose brokers sizegate may stop reading.
fn amqp_cases(ends: impl IntoIterator<Item = End>) -> impl Iterator<Item = Case> {
    let all = ends.into_iter().flat_map(cases);
    all.filter(|case| case.protocol != "mqtt")
}

/// This end for a client of a protocol that sizegate forwards unread.
fn unknown_cases(end: End) -> [Case; 3] {
    TRANSPORTS.map(|transport| Case {
        end,
        protocol: UNKNOWN,
        transport,
        has_jobs: false,
    })
}

fn open_channel(channel: u16) -> [(From, Vec<u8>); 2] {
    [
        (From::Client, amqp091::channel_open(channel)),
        (From::Broker, amqp091::channel_open_ok(channel)),
    ]
}

impl Case {
    /// A connection just before its end.
    async fn play(self, way: Way) -> Play {
        let setting = Setting {
            max_message_size: LIMIT as u64,
            on_oversize: OnOversize::Close,
            on_unknown: match self.protocol {
                UNKNOWN => OnUnknown::Forward,
                _ => OnUnknown::Close,
            },
            ..Setting::default()
        };
        // STOMP is forwarded only while no limit is enforced.
        let mode = match self.protocol {
            UNKNOWN => Mode::DryRun,
            _ => Mode::Enforce,
        };
        self.play_behind(way, Setting { mode, ..setting }.shared())
            .await
    }

    async fn play_behind(self, way: Way, shared: Arc<Relay>) -> Play {
        let mut line = match (way, self.end) {
            (Way::Direct, _) => Line::direct(),
            (_, End::BrokerUnreachable) => {
                Line::relayed(&shared, self.transport, Dial::Hopeless).await
            }
            _ => Line::relayed(&shared, self.transport, BROKER_IS_UP).await,
        };

        let mut steps = match self.protocol {
            UNKNOWN => vec![(From::Client, b"STOMP\n\n\0".to_vec())],
            protocol => greeting(protocol),
        };
        if self.protocol == "amqp091" {
            // The greeting's channel has confirms.
            steps.truncate(6);
            steps.extend(open_channel(1));
        }
        match self.end {
            End::LoginRefused | End::BrokerUnreachable => steps.truncate(1),
            _ => steps.extend(
                [From::Client, From::Broker]
                    .into_iter()
                    .zip(self.subscription()),
            ),
        }
        line.play(&steps).await;
        Play {
            case: self,
            way,
            line,
            shared,
            published: 0,
            delivered: 0,
        }
    }

    /// The client's request for deliveries, and the broker's answer.
    fn subscription(self) -> [Vec<u8>; 2] {
        match self.protocol {
            UNKNOWN => [b"SUBSCRIBE\n\n\0".to_vec(), b"RECEIPT\n\n\0".to_vec()],
            "mqtt" => [
                mqtt::subscribe(Version::V5, "t"),
                mqtt::packet(0x90, &[0, 1, 0, 0]),
            ],
            "amqp091" => [
                amqp091::consume(1, "c", !self.has_jobs, false),
                amqp091::consume_ok(1, "c"),
            ],
            _ => [
                [amqp10::attach_receiver(INBOX), amqp10::flow(INBOX, 1 << 20)].concat(),
                amqp10::attach_sender(INBOX),
            ],
        }
    }
}

impl Play {
    async fn end(&mut self) {
        let Line { client, broker } = &mut self.line;
        match self.case.end {
            End::BrokerResets => broker.reset(),
            End::BrokerCloses | End::BrokerUnreachable => broker.socket.close(),
            End::LoginRefused => {
                broker.send(&[0x20, 3, 0, 0x86, 0]);
                broker.socket.close();
            }
            End::ClientResets => client.reset(),
            End::ClientExits => client.socket.close(),
            // The peer that does not read is the one whose loss is measured.
            _ if self.way == Way::Direct && broker.reads => broker.socket.close(),
            _ if self.way == Way::Direct => client.socket.close(),
            End::Drain => self.shared.services.lifecycle.begin_drain(Duration::ZERO),
            End::Oversize => drop(self.publish(2 * LIMIT).await),
            End::Malformed if self.case.protocol == "amqp10" => client.send(&[0; 8]),
            End::Malformed => client.send(&[0xFF; 8]),
        }
        self.line.run(PAUSE).await;
    }

    /// Ends the connection, and returns the messages that the client can write after that.
    async fn lost_publishes(&mut self) -> usize {
        self.line.client.reads = false;
        self.end().await;
        for lost in 0..1_000 {
            self.publish(SMALL_SIZE).await;
            if self.line.client.has_failed_to_write {
                return lost;
            }
        }
        panic!("{:?}: no write fails", self.case)
    }

    async fn publish(&mut self, size: usize) -> Vec<u8> {
        let bytes = self.write_message(size);
        self.line.run(PAUSE).await;
        bytes
    }

    fn write_message(&mut self, size: usize) -> Vec<u8> {
        let bytes = match self.case.protocol {
            UNKNOWN => [b"SEND\n\n", &vec![b'm'; size][..], b"\0"].concat(),
            protocol => message(protocol, self.published, size),
        };
        self.published += 1;
        self.line.client.send(&bytes);
        bytes
    }

    /// Lets the broker deliver as fast as its socket allows, and returns the bytes that have left its queue.
    async fn flood(&mut self, time: Duration) -> usize {
        let end = Instant::now() + time;
        let mut sent = 0;
        while Instant::now() < end {
            while self.line.broker.may_send() && sent < QUEUE {
                sent += self.deliver(4_000);
            }
            self.line.run(TICK).await;
        }
        sent
    }

    /// Returns the bytes of the delivery.
    fn deliver(&mut self, size: usize) -> usize {
        let body = vec![b'd'; size];
        let bytes = match self.case.protocol {
            UNKNOWN => body,
            "mqtt" => mqtt::publish(Version::V5, 0, 0, "t", &body),
            "amqp091" => {
                let mut job = amqp091::Message::on(1, size);
                job.routing_key = "q";
                let deliver = job.deliver("c", u64::from(self.delivered + 1));
                [deliver, job.header(), amqp091::frame(3, 1, &body)].concat()
            }
            _ => amqp10::delivery(
                INBOX,
                self.delivered,
                !self.case.has_jobs,
                &amqp10::data(&body),
                16 << 10,
            ),
        };

        self.delivered += 1;
        self.line.broker.send(&bytes);
        bytes.len()
    }
}

/// The ends after which deliveries cannot reach the client.
const CLIENT_ENDS: [End; 5] = [
    End::ClientResets,
    End::ClientExits,
    End::Drain,
    End::Oversize,
    End::Malformed,
];
pub(super) const TRANSPORTS: [Transport; 3] =
    [Transport::Tcp, Transport::Tls, Transport::WebSocket];
/// Stands for a protocol without a gate of its own.
const UNKNOWN: &str = "stomp";
const INBOX: amqp10::Link = amqp10::Link {
    handle: 1,
    address: "q",
};
const LIMIT: usize = 10_000;
const SMALL_SIZE: usize = 100;
/// The bytes that the broker could deliver.
const QUEUE: usize = 10 << 20;
/// What the broker's socket, sizegate's sockets and TLS hold.
const BUFFERS: usize = 10 * WINDOW;
const PAUSE: Duration = Duration::from_millis(50);
const SECOND: Duration = Duration::from_secs(1);
