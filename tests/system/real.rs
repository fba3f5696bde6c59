//! Real client libraries and real brokers: a library learns that a message was refused, does not send it
//! again, and loses no other message. `tests/clients/README.md` describes the programs.

use std::net::SocketAddr;
use std::thread;

use serde_json::{Value, json};

use crate::support::AfterRefusal::{Continue, Reconnect, Reopen};
use crate::support::amqp091::{CLOSE, DECLARE_OK, Frame, declare, publish as publish_091};
use crate::support::mqtt::{self, Connect, PUBREC, PUBREL, Version, ack, sized_publish, subscribe};
use crate::support::{
    Certificates, Mosquitto, OtherBroker, Peer, RabbitMq, Release, RoundTrip, Running, Sidecar,
    amqp091_client, field, free_port, wait_for,
};

/// The sizes of the payloads; those over [`LIMIT`] are refused.
const SIZES: [usize; 6] = [10, 30_000, 15_000, 25_000, 100, 1];
const LIMIT: usize = 20_000;

/// The text of a library that is disconnected for a message.
const CLOSED: &str = "essage size";

/// Each library with its brokers, the MQTT version, and what it reports of a rejected message.
const LIBRARIES: [(&[Broker], &str, u8, &str); 11] = [
    (&[Broker::Mosquitto], "paho", 3, ""),
    (
        &[
            Broker::Mosquitto,
            Broker::RabbitMqMqtt,
            Broker::Nats,
            Broker::ActiveMq,
        ],
        "paho",
        4,
        "",
    ),
    (&[Broker::Mosquitto], "paho", 5, "Quota exceeded"),
    (&[Broker::Mosquitto, Broker::ActiveMq], "mqttjs", 3, ""),
    (
        &[Broker::Mosquitto, Broker::Nats, Broker::ActiveMq],
        "mqttjs",
        4,
        "",
    ),
    (&[Broker::Mosquitto], "mqttjs", 5, "Quota exceeded"),
    (AMQP, "pika", 0, "NackError"),
    (AMQP, "aio_pika", 0, "DeliveryError"),
    (AMQP, "amqplib", 0, "message nacked"),
    (AMQP, "proton", 0, "amqp:link:message-size-exceeded"),
    (
        AMQP,
        "rhea",
        0,
        "amqp:link:message-size-exceeded Message size",
    ),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Broker {
    Mosquitto,
    Nats,
    ActiveMq,
    /// The MQTT plugin of RabbitMQ 3.
    RabbitMqMqtt,
    RabbitMq(Release),
}

const AMQP: &[Broker] = &[Broker::RabbitMq(Release::V3), Broker::RabbitMq(Release::V4)];

#[test]
fn libraries_learn_of_a_refusal_and_lose_no_other_message() {
    let mosquitto = Mosquitto::start("");
    let (nats, activemq) = (OtherBroker::nats(), OtherBroker::activemq());
    let address = |broker| match broker {
        Broker::Nats => nats.address,
        Broker::ActiveMq => activemq.address,
        Broker::Mosquitto => mosquitto.address,
        Broker::RabbitMqMqtt => RabbitMq::shared(Release::V3).mqtt,
        Broker::RabbitMq(release) => RabbitMq::shared(release).address,
    };
    thread::scope(|scope| {
        for (brokers, library, version, rejected) in LIBRARIES {
            for broker in brokers {
                scope.spawn(move || {
                    let to = address(*broker);
                    let mut clients = RoundTrip::start(library, &options(library, version));
                    let mut play = |flags: &[&str], reported, after_refusal| {
                        let case = format!("{library}-{version}-{}{}", to.port(), flags.concat());
                        let case = case.replace('=', "-");
                        if let Broker::RabbitMq(release) = broker {
                            RabbitMq::shared(*release).declare(&case);
                        }
                        clients.after_refusal = after_refusal;
                        play(&mut clients, &case, to, flags, reported);
                    };
                    play(&["--max-receive-size"], "", Continue);
                    play(&["--max-message-size"], rejected, Continue);
                    if AMQP.contains(broker) {
                        let can_reopen = ["pika", "proton"].contains(&library);
                        let after_detach = if can_reopen { Reopen } else { Reconnect };
                        let [detach, close] = ["--on-oversize=detach", "--on-oversize=close"];
                        play(&["--max-message-size", detach], CLOSED, after_detach);
                        play(&["--max-message-size", close], CLOSED, Reconnect);
                    }
                });
            }
        }
    });
}

/// The options of a library. The keep-alive outlasts a wait on a busy machine, and the frames of AMQP 1.0 are
/// so small that most messages need several.
fn options(library: &str, version: u8) -> Value {
    let name = if version == 3 { "MQIsdp" } else { "MQTT" };
    match library {
        "paho" => json!({"protocol": version, "keepalive": 60}),
        "mqttjs" => json!({"protocolVersion": version, "protocolId": name, "keepalive": 60}),
        "proton" => json!({"max_frame_size": 4_096, "allowed_mechs": "ANONYMOUS"}),
        "rhea" => json!({"max_frame_size": 4_096, "reconnect": false}),
        _ => json!({}),
    }
}

/// Sends messages of [`SIZES`] with a library and receives them again, one of the two through a sizegate
/// with [`LIMIT`] for the first flag. Each message over the limit is refused once.
fn play(clients: &mut RoundTrip, case: &str, broker: SocketAddr, flags: &[&str], reported: &str) {
    let limit = format!("{}={LIMIT}", flags[0]);
    // Some libraries do not send messages over an advertised limit.
    let own = [&*limit, "--no-advertise", "--linger=1s"];
    let sidecar = Sidecar::start(broker, &[&own[..], &flags[1..]].concat());
    let (direction, addresses) = match flags[0] {
        "--max-message-size" => ("send", [sidecar.listen(), broker]),
        _ => ("receive", [broker, sidecar.listen()]),
    };
    let (errors, received) = clients.play(addresses, case, &SIZES);
    let within: Vec<_> = SIZES.into_iter().filter(|size| *size <= LIMIT).collect();
    assert_eq!(received, within, "{case}");
    for (size, error) in SIZES.into_iter().zip(&errors) {
        if size > LIMIT && !reported.is_empty() {
            assert!(error.contains(reported), "{case}: {errors:?}");
        } else {
            assert_eq!(error, "", "{case}: {errors:?}");
        }
    }
    sidecar.metric_becomes("sizegate_connections_active", &[], 0.0);
    let labels = [("direction", direction), ("verdict", "denied")];
    let denied = sidecar.metrics().value("sizegate_messages_total", &labels);
    assert_eq!(denied, 2.0, "{case}: each refused message was sent once");
}

#[test]
fn presettled_messages_are_accepted_by_the_broker_and_settled_for_their_receiver() {
    const MESSAGES: usize = 2_000;
    let broker = RabbitMq::shared(Release::V4);
    broker.declare("settled");
    let flags = ["--presettled", "unsettled"];
    let [from, to] = [(); 2].map(|()| Sidecar::start(broker.address, &flags));
    let mut sizes = vec![10; MESSAGES];
    sizes[MESSAGES - 1] = 1;
    let mut proton = RoundTrip::start("proton", &options("proton", 0));
    proton.is_acknowledged = false;
    let (_, received) = proton.play([from.listen(), to.listen()], "settled", &sizes);
    assert_eq!(received, sizes);
    from.metric_becomes("sizegate_presettled_accepted_total", &[], MESSAGES as f64);
    to.metric_becomes("sizegate_presettled_restored_total", &[], MESSAGES as f64);
}

#[test]
fn a_stream_continues_after_a_refused_message() {
    for release in [Release::V3, Release::V4] {
        let sidecar = rabbitmq(release, "--max-receive-size", LIMIT);
        let sizes = json!([8, 3 * LIMIT, 9]).to_string();
        let arguments = [&*sidecar.listen().to_string(), &sizes];
        let received = Running::client("pika_stream.py", &arguments).json();
        assert_eq!(received, json!([8, 9]), "{release:?}");
    }
}

#[test]
fn headers_that_are_longer_than_a_frame_do_not_end_the_connection() {
    for (limit, passes) in [(LIMIT, true), (8_192, false)] {
        let flags = [
            "--amqp-size=message",
            &format!("--max-receive-size={limit}"),
        ];
        let sidecar = Sidecar::start(RabbitMq::shared(Release::V3).address, &flags);
        let addresses = [RabbitMq::shared(Release::V3).address, sidecar.listen()];
        let words = addresses.map(|at| [at.ip().to_string(), at.port().to_string()]);
        let words: Vec<&str> = words.iter().flatten().map(String::as_str).collect();
        let received = Running::client("pika_long_headers.py", &words).json();
        let long = passes.then(|| json!(["long", true])).into_iter();
        let short = ["first", "second"].map(|name| json!([name, false]));
        assert_eq!(received, long.chain(short).collect::<Value>(), "{limit}");
    }
}

#[test]
fn a_client_that_leaves_without_a_close_loses_no_message() {
    const CLIENTS: u64 = 200;
    let broker = RabbitMq::shared(Release::V3);
    let limit = LIMIT.to_string();
    let sidecar = Sidecar::start(
        broker.address,
        &["--max-message-size", &limit, "--on-oversize=close"],
    );
    let publish = |size| publish_091("abrupt", &vec![b'b'; size], 8_192);
    for number in 0..CLIENTS {
        let mut client = amqp091_client(sidecar.listen(), &number.to_string());
        client.send(declare("abrupt", true));
        Frame::expect(&mut client, DECLARE_OK);
        client.send(publish(LIMIT / 2).repeat(10));
        // One of two clients is disconnected for a message over the limit.
        if number % 2 == 0 {
            client.send(publish(LIMIT + 1));
            while Frame::read(&mut client).payload[..4] != [0, CLOSE.0 as u8, 0, CLOSE.1 as u8] {}
        }
        client.end();
        client.read_to_the_end();
    }
    wait_for("all messages are in the queue", || {
        (broker.queues()["abrupt"] == 10 * CLIENTS).then_some(())
    });
}

/// A sizegate with one limit in front of a shared RabbitMQ.
fn rabbitmq(release: Release, flag: &str, limit: usize) -> Sidecar {
    Sidecar::start(
        RabbitMq::shared(release).address,
        &[flag, &limit.to_string()],
    )
}

#[test]
fn a_message_of_exactly_the_limit_reaches_subscribers_of_every_mqtt_version() {
    let broker = Mosquitto::start("");
    let flags = ["--max-message-size", "1000", "--max-receive-size", "1000"];
    let sidecar = Sidecar::start(broker.address, &flags);
    let mut subscribers = Version::ALL.map(|version| {
        let mut client = mqtt_client(
            sidecar.listen(),
            &Connect::new(version, &format!("{version:?}")),
        );
        // With MQTT 5.0, a Subscription Identifier makes each message longer.
        let properties: &[u8] = if version == Version::V5 {
            &[3, 0x0B, 0xAC, 0x02]
        } else {
            &[]
        };
        client.send(mqtt::packet(
            0x82,
            &[&[0, 1], properties, b"\0\x01#\0"].concat(),
        ));
        assert_eq!(client.read_packet()[0], 0x90, "SUBACK");
        client
    });
    let mut arrives = |payload: &[u8]| {
        for subscriber in &mut subscribers {
            let received = subscriber.read_packet();
            assert!(received.ends_with(payload), "{} bytes", received.len());
        }
    };
    for version in Version::ALL {
        let [exactly, more] = [1_000, 1_001].map(|len| sized_publish(version, 1, "t", len));
        let mut publisher = mqtt_client(sidecar.listen(), &Connect::new(version, "publisher"));
        publisher.send([more, exactly.clone()].concat());
        arrives(&exactly[20..]);
        // The fixed header of a packet of this size is one byte longer.
        let head = mqtt::publish(version, 0, 0, "t", &[]).len() + 1;
        let payload = mqtt::pattern(1_000 - head);
        let mut connect = Connect::new(version, "willing");
        connect.will = Some(("t", &payload));
        drop(mqtt_client(sidecar.listen(), &connect));
        arrives(&payload);
    }
}

#[test]
fn mosquitto_continues_after_more_refusals_than_it_allows_in_flight() {
    for version in [Version::V311, Version::V5] {
        let broker = Mosquitto::start("max_inflight_messages 2");
        let sidecar = Sidecar::start(broker.address, &["--max-receive-size", "16Ki"]);
        let mut subscriber = mqtt_client(sidecar.listen(), &Connect::new(version, "subscriber"));
        subscriber.send(subscribe(version, "t"));
        subscriber.read_packet();
        let mut publisher = mqtt_client(broker.address, &Connect::new(version, "publisher"));
        for len in [100_000, 100_000, 100_000, 100_000, 100_000, 50] {
            publisher.send(sized_publish(version, 2, "t", len));
            publisher.expect(ack(PUBREC, 7), "PUBREC");
            publisher.send(ack(PUBREL, 7));
            publisher.read_packet();
        }
        assert_eq!(subscriber.read_packet().len(), 50, "{version:?}");
    }
}

/// An MQTT client that a real broker has accepted.
fn mqtt_client(to: SocketAddr, connect: &Connect<'_>) -> Peer {
    let mut client = Peer::connect(to);
    client.send(connect.encode());
    assert_eq!(client.read_packet()[3], 0, "CONNACK");
    client
}

#[test]
fn paho_and_mosquitto_use_tls_with_certificates_through_sizegate() {
    let certificates = Certificates::new();
    let [ca, cert, key] = ["ca.crt", "server.crt", "server.key"].map(|it| certificates.file(it));
    // Only root can read the key.
    let port = free_port();
    let broker = Mosquitto::start(&format!(
        "listener {port} 127.0.0.1\ncafile {ca}\ncertfile {cert}\nkeyfile {key}\n\
         require_certificate true\nuser root"
    ));
    let upstream = SocketAddr::new(broker.address.ip(), port);
    let flags = certificates.flags(&[
        "--tls-cert",
        "@server.crt",
        "--tls-key",
        "@server.key",
        "--tls-client-ca",
        "@ca.crt",
        "--upstream-tls",
        "--upstream-tls-ca",
        "@ca.crt",
        "--upstream-tls-cert",
        "@alice.crt",
        "--upstream-tls-key",
        "@alice.key",
        "--limit=user:CN=alice*=40000",
        "--no-advertise",
    ]);
    let sidecar = Sidecar::start(upstream, &flags);
    let mut options = options("paho", 5);
    options["certfile"] = certificates.file("alice.crt").into();
    options["keyfile"] = certificates.file("alice.key").into();
    // paho's own 5 s are too short for a TLS handshake on a busy machine.
    options["connect_timeout"] = 60.into();
    let mut paho = RoundTrip::start("paho", &options);
    paho.ca = Some(ca);
    let (errors, received) = paho.play([sidecar.listen(); 2], "tls", &[10, 60_000, 30_000, 1]);
    assert_eq!(received, [10, 30_000, 1], "{errors:?}");
    let line = sidecar.nth_line("message refused", 1);
    assert_eq!(field(&line, "user"), "CN=alice,O=Acme");
}

#[test]
fn openssl_receives_the_refusal_of_a_renegotiation() {
    // Nothing else is sent that would flush the alert.
    let certificates = Certificates::new();
    let flags = [
        "--tls-cert",
        "@server.crt",
        "--tls-key",
        "@server.key",
        "--handshake-timeout=1h",
        "--on-broker-down=wait",
    ];
    let flags = certificates.flags(&flags);
    let sidecar = Sidecar::start(SocketAddr::from(([127, 0, 0, 1], free_port())), &flags);
    let (to, ca) = (sidecar.listen(), certificates.file("ca.crt"));
    let script =
        format!("(echo R; cat) | openssl s_client -tls1_2 -CAfile {ca} -connect {to} 2>&1");
    let output = Running::start("sh", &["-c", &script]).finish();
    assert!(
        output.lines.join("\n").contains("no renegotiation"),
        "{output:?}"
    );
}
