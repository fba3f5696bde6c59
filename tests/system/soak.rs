//! Clients of all protocols with real brokers, for as long as `SIZEGATE_SOAK_MINUTES` says. One message in
//! ten is over a limit. All other messages arrive, the metrics agree with the clients, and memory does not
//! grow.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use crate::support::amqp10::{self, ACCEPTED, DISPOSITION, FLOW, Link};
use crate::support::amqp091::{self, DECLARE_OK, method, short};
use crate::support::mqtt::{self, Connect, PUBACK, Version};
use crate::support::{Mosquitto, Peer, RabbitMq, Release, Sidecar, amqp10_client, amqp091_client};

/// The frame-max of RabbitMQ in these tests.
const FRAME_MAX: u32 = 8_192;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protocol {
    Mqtt(Version),
    Amqp10,
    Amqp091,
}

/// The numbers of messages of one client.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    delivered: u64,
    /// Over the limit for messages to the broker.
    refused: u64,
    /// Over the limit for messages to clients.
    withheld: u64,
}

#[test]
fn clients_and_metrics_count_the_same_messages_and_memory_does_not_grow() {
    let minutes = std::env::var("SIZEGATE_SOAK_MINUTES").unwrap_or("0.05".to_owned());
    let half = Duration::from_secs_f64(minutes.parse::<f64>().unwrap() * 30.0);
    let mosquitto = Mosquitto::start("");
    let rabbitmq = RabbitMq::shared(Release::V4).address.to_string();
    let listen = ["--listen", "127.0.0.1:0"].repeat(2);
    let limits = [
        "--max-message-size",
        "64Ki",
        "--max-receive-size",
        "32Ki",
        "--no-advertise",
    ];
    let flags = [&listen[..], &["--upstream", &rabbitmq], &limits].concat();
    let mut sidecar = Sidecar::start(mosquitto.address, &flags);
    let [mqtt, amqp] = sidecar.listeners[..] else {
        panic!("two listeners");
    };
    let before = sidecar.descriptors();
    let clients = [
        (Protocol::Mqtt(Version::V311), mqtt, "mqtt"),
        (Protocol::Mqtt(Version::V5), mqtt, "mqtt"),
        (Protocol::Amqp10, amqp, "amqp10"),
        (Protocol::Amqp091, amqp, "amqp091"),
    ];
    let mut total = Vec::new();
    // The first half fills the pools.
    let memory = [(); 2].map(|()| {
        let end = Instant::now() + half;
        thread::scope(|scope| {
            let running = clients.map(|(protocol, to, label)| {
                (label, scope.spawn(move || exchange(protocol, to, end)))
            });
            total.extend(running.map(|(label, running)| (label, running.join().unwrap())));
        });
        sidecar.rss_kib()
    });
    eprintln!("{total:#?}\n{memory:?} KiB");
    assert!(memory[1] < memory[0] + 4 * 1024, "{memory:?} KiB");
    sidecar.expect_nothing_left(before + 2 * 16);
    for label in ["mqtt", "amqp10", "amqp091"] {
        let sum = |labels: &[&str], count: fn(&Counts) -> u64| {
            let counts = total.iter().filter(|(its, _)| labels.contains(its));
            counts.map(|(_, counts)| count(counts)).sum::<u64>()
        };
        // All queues are consumed with AMQP 0-9-1.
        let sources = match label {
            "mqtt" => &["mqtt"][..],
            "amqp091" => &["amqp10", "amqp091"],
            _ => &[],
        };
        for (direction, verdict, count) in [
            (
                "send",
                "allowed",
                sum(&[label], |it| it.delivered + it.withheld),
            ),
            ("send", "denied", sum(&[label], |it| it.refused)),
            ("receive", "allowed", sum(sources, |it| it.delivered)),
            ("receive", "denied", sum(sources, |it| it.withheld)),
        ] {
            let labels = [
                ("protocol", label),
                ("direction", direction),
                ("verdict", verdict),
            ];
            let counted = sidecar.metrics().value("sizegate_messages_total", &labels);
            assert_eq!(counted as u64, count, "{labels:?}");
        }
    }
    assert_eq!(
        sidecar.metrics().sum("sizegate_malformed_total", &[]),
        Some(0.0)
    );
}

/// Sends one message after the other to a queue or topic, and receives them again.
fn exchange(protocol: Protocol, to: SocketAddr, end: Instant) -> Counts {
    let name = &*format!("soak-{protocol:?}").leak();
    let link = Link {
        handle: 0,
        address: format!("/queues/{name}").leak(),
    };
    let mut receiver = receiver(protocol, to, name);
    let mut sender = None;
    let mut counts = Counts::default();
    for number in 0.. {
        if Instant::now() > end {
            break;
        }
        if number % 40 == 0 {
            sender = None;
        }
        let sender = sender.get_or_insert_with(|| connect(protocol, to, &format!("{name}-sender")));
        if number % 40 == 0 && protocol == Protocol::Amqp10 {
            sender.send(amqp10::attach_sender(link));
            amqp10::Frame::read_until(sender, FLOW);
        }
        let (size, count) = match number % 20 {
            7 => (100_000, &mut counts.refused),
            13 => (50_000, &mut counts.withheld),
            _ => (number * 7_919 % 20_000, &mut counts.delivered),
        };
        *count += 1;
        let body = [format!("{number:08}").as_bytes(), &mqtt::pattern(size)].concat();
        let is_accepted = publish(protocol, sender, name, link, number as u32 % 40, &body);
        // MQTT 3.1.1 has no negative answer.
        let is_silent = protocol == Protocol::Mqtt(Version::V311);
        assert_eq!(
            is_accepted,
            size != 100_000 || is_silent,
            "{protocol:?} {number}"
        );
        if size < 50_000 {
            receive(protocol, &mut receiver, &body);
        }
    }
    counts
}

/// A client that the broker has accepted.
fn connect(protocol: Protocol, to: SocketAddr, name: &str) -> Peer {
    match protocol {
        Protocol::Amqp10 => amqp10_client(to, name),
        Protocol::Amqp091 => amqp091_client(to, name),
        Protocol::Mqtt(version) => {
            let mut client = Peer::connect(to);
            client.send(Connect::new(version, name).encode());
            assert_eq!(client.read_packet()[3], 0, "CONNACK");
            client
        }
    }
}

/// A client that receives the messages of a queue or topic. Queues are consumed with AMQP 0-9-1.
fn receiver(protocol: Protocol, to: SocketAddr, name: &str) -> Peer {
    let protocol = match protocol {
        Protocol::Amqp10 => Protocol::Amqp091,
        other => other,
    };
    let mut client = connect(protocol, to, name);
    match protocol {
        Protocol::Mqtt(version) => {
            client.send(mqtt::subscribe(version, name));
            client.read_packet();
        }
        Protocol::Amqp10 | Protocol::Amqp091 => {
            client.send(amqp091::declare(name, true));
            amqp091::Frame::expect(&mut client, DECLARE_OK);
            // basic.consume without no-ack.
            let arguments = [&[0, 0][..], &short(name), &short(""), &[0; 5]];
            client.send(method(1, (60, 20), &arguments));
            amqp091::Frame::expect(&mut client, (60, 21));
        }
    }
    client
}

/// Sends a message, and returns whether it was accepted.
fn publish(
    protocol: Protocol,
    to: &mut Peer,
    name: &str,
    link: Link,
    id: u32,
    body: &[u8],
) -> bool {
    match protocol {
        Protocol::Mqtt(version) => {
            to.send(mqtt::publish(version, 1, 7, name, body));
            to.read_packet().get(4) != Some(&0x97)
        }
        Protocol::Amqp10 => {
            to.send(amqp10::delivery(
                link,
                id,
                false,
                &amqp10::data(body),
                FRAME_MAX,
            ));
            let frame = amqp10::Frame::read_until(to, DISPOSITION);
            frame.contains(&[0x00, 0x53, ACCEPTED])
        }
        Protocol::Amqp091 => {
            to.send(amqp091::publish(name, body, FRAME_MAX as usize));
            // basic.ack or basic.nack.
            amqp091::Frame::read(to).payload[3] == 80
        }
    }
}

/// Receives and acknowledges a message, which must be this one.
fn receive(protocol: Protocol, from: &mut Peer, body: &[u8]) {
    let mut received = Vec::new();
    match protocol {
        Protocol::Mqtt(_) => {
            received = from.read_packet();
            let id = received.len()
                - body.len()
                - if protocol == Protocol::Mqtt(Version::V5) {
                    3
                } else {
                    2
                };
            from.send([PUBACK, 2, received[id], received[id + 1]]);
        }
        Protocol::Amqp10 | Protocol::Amqp091 => {
            // basic.deliver: consumer-tag and delivery-tag.
            let deliver = amqp091::Frame::expect(from, (60, 60)).payload;
            let tag = 5 + usize::from(deliver[4]);
            let tag = u64::from_be_bytes(deliver[tag..tag + 8].try_into().unwrap());
            while !received.ends_with(body) {
                received.extend(amqp091::Frame::read(from).payload);
            }
            from.send(amqp091::ack(tag, false));
        }
    }
    assert!(received.ends_with(body), "{protocol:?}");
}
