//! Clients that use WebSocket.

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::websocket::frame;
use crate::support::{
    AsClient, Certificates, Conversation, From, PROTOCOLS, Peer, amqp10, amqp091, field, greeting,
    message,
};

const WEBSOCKET: [&str; 2] = ["--listen", "ws://127.0.0.1:0"];

/// An opening handshake with these additional headers.
fn handshake(headers: &str) -> String {
    format!(
        "GET /mqtt HTTP/1.1\r\nHost: here\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n{headers}\r\n"
    )
}

/// These bytes in binary frames.
fn binary(bytes: &[u8]) -> Vec<u8> {
    bytes.chunks(125).flat_map(|it| frame(0x82, it)).collect()
}

/// Reads binary frames until they have carried these bytes.
fn expect_binary(client: &mut Peer, expected: &[u8]) {
    let mut payload = Vec::new();
    while payload.len() < expected.len() {
        client.expect([0x82], "a binary frame");
        let len = match client.read(1)[0] {
            126 => u16::from_be_bytes(client.read(2).try_into().unwrap()),
            len => len.into(),
        };
        payload.extend(client.read(len.into()));
    }
    assert_eq!(payload, expected);
}

/// Reads an HTTP response.
fn response(client: &mut Peer) -> String {
    let mut text = String::new();
    while !text.ends_with("\r\n\r\n") {
        text.push(client.read(1)[0].into());
    }
    if let Some((_, rest)) = text.split_once("Content-Length: ") {
        let length = rest.lines().next().unwrap().parse().unwrap();
        text.push_str(&String::from_utf8(client.read(length)).unwrap());
    }
    text
}

#[test]
fn a_refused_handshake_gets_an_http_status_and_a_helpful_text() {
    let origin = ["--websocket-origin", "https://dashboard.example"];
    let conversation = Conversation::start(&[WEBSOCKET, origin].concat());
    let sidecar = &conversation.sidecar;
    for (request, status, text) in [
        (
            "GET / HTTP/1.1\r\nHost: here\r\n\r\n".to_owned(),
            "426",
            "clients that use WebSocket",
        ),
        (
            "POST / HTTP/1.1\r\nHost: here\r\n\r\n".to_owned(),
            "426",
            "clients that use WebSocket",
        ),
        (
            handshake("").replace("dGhlIHNhbXBsZSBub25jZQ==", ""),
            "400",
            "malformed",
        ),
        (
            handshake("").replace("Version: 13", "Version: 12"),
            "426",
            "Sec-WebSocket-Version: 13",
        ),
        (
            handshake("Sec-WebSocket-Protocol: chat\r\n"),
            "400",
            "AMQPWSB10",
        ),
        (
            handshake("Origin: https://other.example\r\n"),
            "403",
            "may not connect",
        ),
        (
            handshake(&format!("X: {}\r\n", "x".repeat(60_000))),
            "431",
            "too large",
        ),
        (handshake(&"X: x\r\n".repeat(200)), "431", "too large"),
    ] {
        let mut client = Peer::connect(sidecar.listen());
        client.send(request);
        let answer = response(&mut client);
        client.expect_eof("the end after the response");
        assert!(
            answer.starts_with(&format!("HTTP/1.1 {status} ")),
            "{answer}"
        );
        assert!(answer.contains(text), "{answer}");
    }
    sidecar.log_line(|line| field(line, "error").contains("https://other.example"));
    // The example of RFC 6455 §1.3.
    let mut client = Peer::connect(sidecar.listen());
    let headers = "Origin: https://dashboard.example\r\nSec-WebSocket-Protocol: chat, mqtt\r\n";
    client.send(handshake(headers));
    let accepted = response(&mut client).to_lowercase();
    assert!(
        accepted.contains("s3pplmbitxaq9kygzzhzrbk+xoo="),
        "{accepted}"
    );
    assert!(
        accepted.contains("sec-websocket-protocol: mqtt\r\n"),
        "{accepted}"
    );
    let connect = Connect::new(Version::V5, "c").encode();
    client.send(frame(0x82, &connect));
    let mut broker = conversation.broker.accept();
    broker.expect(&connect, "CONNECT");
    broker.send(Version::V5.connack());
    let connack = Version::V5.connack();
    client.expect(
        [&[0x82, connack.len() as u8][..], connack].concat(),
        "CONNACK",
    );
}

#[test]
fn a_client_with_the_wrong_scheme_is_logged_with_a_hint() {
    let second = ["--listen", "127.0.0.1:0", "--max-message-size=1Mi"];
    let both = [&WEBSOCKET[..], &second].concat();
    let conversation = Conversation::start(&both);
    let sidecar = &conversation.sidecar;
    let mut client = Peer::connect(sidecar.listen());
    client.send(Connect::new(Version::V5, "c").encode());
    client.read_to_the_end();
    let line = sidecar.nth_line("client rejected", 1);
    assert_eq!(field(&line, "looks_like"), "MQTT");
    assert!(
        field(&line, "error").contains("tcp:// or tls:// listener"),
        "{line}"
    );
    let mut client = Peer::connect(sidecar.listeners[1]);
    client.send(handshake(""));
    client.read_to_the_end();
    let line = sidecar.nth_line("unknown protocol", 1);
    assert_eq!(
        field(&line, "hint"),
        "WebSocket clients need a ws:// or wss:// listener"
    );
    let (mut client, mut broker) = {
        let mut client = Peer::connect(sidecar.listeners[1]);
        let connect = Connect::new(Version::V5, "c");
        client.send(connect.encode());
        let mut broker = conversation.broker.accept();
        broker.expect(connect.encode(), "CONNECT");
        (client, broker)
    };
    broker.send(Version::V5.connack());
    client.expect(Version::V5.connack(), "CONNACK");
    let message = sized_publish(Version::V5, 0, "t", 100);
    client.send(&message);
    broker.expect(&message, "a message through the other listener");
}

#[test]
fn a_websocket_that_is_forwarded_as_an_unknown_protocol_is_a_problem() {
    for flag in ["--on-unknown=forward", "--dry-run"] {
        let conversation = Conversation::start(&["--max-message-size=100", flag]);
        let sidecar = &conversation.sidecar;
        // sizegate cannot read STOMP on any listener.
        let _clients = ["v12.stomp", "mqtt"].map(|protocol| {
            let request = handshake(&format!("Sec-WebSocket-Protocol: {protocol}\r\n"));
            let mut client = conversation.connect();
            client.send(request.as_bytes());
            let mut broker = conversation.broker.accept();
            broker.expect(request.as_bytes(), "the handshake");
            (client, broker)
        });
        let warning = sidecar.nth_line("WebSocket not checked", 1);
        assert_eq!(warning["connection"], 2);
        assert!(field(&warning, "hint").contains("--upstream"));
    }
}

#[test]
fn a_frame_that_is_not_allowed_is_logged() {
    let conversation = Conversation::start(&WEBSOCKET);
    let sidecar = &conversation.sidecar;
    let mut client = Peer::connect(sidecar.listen());
    client.send(handshake(""));
    response(&mut client);
    client.send(frame(0x82, &Connect::new(Version::V311, "c").encode()));
    let _broker = conversation.broker.accept();
    client.send(frame(0x81, b"text"));
    let line = sidecar.nth_line("malformed data received", 1);
    assert!(field(&line, "error").contains("text frame"), "{line}");

    // As the first frame, it leaves the protocol unknown.
    let mut client = Peer::connect(sidecar.listen());
    client.send(handshake(""));
    response(&mut client);
    client.send(frame(0x81, b"text"));
    let line = sidecar.nth_line("client rejected", 1);
    assert!(field(&line, "error").contains("text frame"), "{line}");
}

/// Runs a test with a new client for each scheme, protocol and last frame. Then the client must get a
/// Close and nothing else, and the broker's connection, which the test returns, must end without a timer.
fn with_each_last_frame(test: impl Fn(&Conversation, &mut Peer, &str, Vec<u8>) -> Peer) {
    let certificates = Certificates::new();
    let tls = certificates.flags(&["--tls-cert", "@server.crt", "--tls-key", "@server.key"]);
    let flags = [
        "--listen=wss://127.0.0.1:0",
        "--max-message-size=1000",
        "--linger=600s",
    ];
    let conversation = Conversation::start(&[&WEBSOCKET[..], &flags, &tls].concat());
    for (listener, protocol) in (0..2).flat_map(|at| PROTOCOLS.map(|it| (at, it))) {
        for (last, code) in [
            (frame(0x88, &1001_u16.to_be_bytes()), 1001_u16),
            (frame(0x88, &1005_u16.to_be_bytes()), 1002),
            (frame(0x81, b"text"), 1003),
        ] {
            let mut client = Peer::connect(conversation.sidecar.listeners[listener]);
            if listener == 1 {
                let config = AsClient::of(&certificates).config();
                client = client.secure(config, "localhost").unwrap();
            }
            let mut broker = test(&conversation, &mut client, protocol, last);
            client.expect([[0x88, 2], code.to_be_bytes()].concat(), "Close");
            client.expect_eof("the end after the Close");
            broker.expect_eof(protocol);
        }
    }
}

#[test]
fn a_message_in_one_write_with_the_last_frame_arrives_and_the_connection_ends() {
    with_each_last_frame(|conversation, client, protocol, last| {
        client.send(handshake(""));
        response(client);
        let mut broker = None;
        for (from, bytes) in greeting(protocol) {
            if from == From::Client {
                client.send(binary(&bytes));
                let broker = broker.get_or_insert_with(|| conversation.broker.accept());
                broker.expect(bytes, "the greeting");
            } else {
                broker.as_mut().unwrap().send(&bytes);
                expect_binary(client, &bytes);
            }
        }
        let (mut broker, message) = (broker.unwrap(), message(protocol, 0, 200));
        client.send([binary(&message), last].concat());
        broker.expect(message, "the last message");
        // An AMQP broker is sent a close in the client's name.
        match protocol {
            "amqp10" => drop(amqp10::Frame::read_until(&mut broker, 0x18)),
            "amqp091" => drop(amqp091::Frame::expect(&mut broker, (10, 50))),
            _ => return broker,
        }
        broker.end();
        broker
    });
}

#[test]
fn frames_in_one_write_with_the_handshake_are_read() {
    with_each_last_frame(|conversation, client, protocol, last| {
        let (_, first) = &greeting(protocol)[0];
        client.send([handshake("").into(), binary(first), last].concat());
        assert!(response(client).starts_with("HTTP/1.1 101 "));
        let mut broker = conversation.broker.accept();
        broker.expect(first, "the first packet");
        broker
    });
}

#[test]
fn a_handshake_may_have_32_kib() {
    let conversation = Conversation::start(&WEBSOCKET);
    for (len, status) in [(32_768, "101"), (32_769, "431")] {
        let cookie = "x".repeat(len - handshake("Cookie: \r\n").len());
        let mut client = conversation.connect();
        client.send(handshake(&format!("Cookie: {cookie}\r\n")));
        assert_eq!(&response(&mut client)[9..12], status);
    }
    conversation.sidecar.nth_line("ceiling exceeded", 1);
}

#[test]
fn the_own_origin_is_allowed_unless_its_name_can_be_rebound() {
    let certificates = Certificates::new();
    certificates.server("server", &["own.example"], crate::generate::Valid::Now);
    let flags = [
        "--listen=wss://127.0.0.1:0",
        "--websocket-origin=capacitor://app",
        "--tls-cert",
        "@server.crt",
        "--tls-key",
        "@server.key",
    ];
    let conversation = Conversation::start(&certificates.flags(&[&WEBSOCKET[..], &flags].concat()));
    for (host, origin, statuses) in [
        ("192.0.2.1:81", "http://192.0.2.1:81", ["101", "101"]),
        ("[::1]:443", "https://[::1]", ["101", "101"]),
        ("localhost:81", "http://localhost:81", ["101", "101"]),
        ("here", "capacitor://app", ["101", "101"]),
        ("own.example:81", "https://own.example:81", ["403", "101"]),
        (
            "own.example",
            "http://own.example\r\nUser-Agent: a",
            ["403", "403"],
        ),
        (
            "other.example:81",
            "https://other.example:81",
            ["403", "403"],
        ),
        ("localhost:81", "http://localhost:82", ["403", "403"]),
        ("localhost", "null", ["403", "403"]),
    ] {
        let [plain, secure] = [0, 1].map(|at| Peer::connect(conversation.sidecar.listeners[at]));
        let secure = secure.secure(AsClient::of(&certificates).config(), "own.example");
        for (mut client, status) in [plain, secure.unwrap()].into_iter().zip(statuses) {
            client.send(handshake(&format!("Origin: {origin}\r\n")).replace("here", host));
            assert_eq!(&response(&mut client)[9..12], status, "{origin}");
        }
    }
}

#[test]
fn the_broker_and_the_log_get_the_address_from_a_trusted_http_proxy() {
    let flags = [
        "--forwarded-for-from=127.0.0.0/8",
        "--send-proxy-protocol=v1",
    ];
    let conversation = Conversation::start(&[WEBSOCKET, flags].concat());
    let request = handshake("X-Forwarded-For: 127.0.0.1, 192.0.2.7\r\n");
    let [mut refused, mut client] = [(); 2].map(|()| conversation.connect());
    refused.send(request.replace("GET", "PUT"));
    assert_eq!(
        field(&conversation.sidecar.nth_line("client rejected", 1), "peer"),
        "192.0.2.7:0"
    );
    client.send(
        [
            request.into(),
            binary(&Connect::new(Version::V5, "c").encode()),
        ]
        .concat(),
    );
    conversation
        .broker
        .accept()
        .expect("PROXY TCP4 192.0.2.7 127.0.0.1 0 ", "the header");
}

#[test]
fn unusual_handshakes_that_mosquitto_accepts_are_accepted() {
    let conversation =
        Conversation::start(&[WEBSOCKET, ["--websocket-origin", "https://a.example"]].concat());
    for (usual, unusual) in [
        ("1.1", "1.0"),
        ("/mqtt", ""),
        ("/mqtt", "a/<é>?b"),
        ("ZQ==", "ZQAAAAAA"),
        ("here", "here\r\nConnection: keep-alive"),
        ("here", "here\r\nSec-WebSocket-Protocol: \r\nOrigin: "),
    ] {
        let mut client = conversation.connect();
        client.send(
            [
                handshake("").replace(usual, unusual).into(),
                frame(0x89, b""),
            ]
            .concat(),
        );
        assert_eq!(&response(&mut client)[9..12], "101", "{unusual}");
        client.expect([0x8A, 0], "a pong");
    }
}

#[test]
fn a_short_key_as_from_paho_java_is_accepted() {
    let conversation = Conversation::start(&WEBSOCKET);
    let mut client = conversation.connect();
    client.send(handshake("").replace("ZQ==", ""));
    client.expect("HTTP/1.1 101", "the upgrade");
}

#[test]
fn no_tls_record_ends_within_the_header_of_a_frame() {
    use std::io::{BufRead, Write};
    use tokio_rustls::rustls::{ClientConnection, StreamOwned};

    let certificates = Certificates::new();
    let tls = certificates.flags(&["--tls-cert", "@server.crt", "--tls-key", "@server.key"]);
    // With 16 KiB, the default, it takes longer messages to fill a record in one write.
    for (flags, longest) in [(&["--tls-max-record=4096"][..], 160), (&[], 300)] {
        let conversation =
            Conversation::start(&[&["--listen", "wss://127.0.0.1:0"], &tls[..], flags].concat());
        let config = AsClient::of(&certificates).config();
        let connection = ClientConnection::new(config, "localhost".try_into().unwrap()).unwrap();
        let socket = conversation.connect().socket().try_clone().unwrap();
        let mut client = StreamOwned::new(connection, socket);
        let connect = Connect::new(Version::V5, "c").encode();
        client
            .write_all(&[handshake("").into_bytes(), binary(&connect)].concat())
            .unwrap();
        assert!(client.by_ref().lines().any(|line| line.unwrap().is_empty()));
        let mut broker = conversation.broker.accept();
        broker.expect(&connect, "CONNECT");
        let payloads = (0..30_000).map(|it| vec![b'm'; 5 + it * 7 % longest]);
        let messages = payloads.map(|it| support::mqtt::publish(Version::V5, 0, 0, "t", &it));
        let packets = Vec::from_iter([Version::V5.connack().to_vec()].into_iter().chain(messages));
        let bytes = packets.concat();
        std::thread::spawn(move || {
            broker.send(bytes);
            broker.read_to_the_end()
        });
        for (number, packet) in packets.iter().enumerate() {
            // The reader of rustls shows the rest of one record.
            let record = client.fill_buf().unwrap();
            let header_len = if packet.len() < 126 { 2 } else { 4 };
            assert!(record.len() >= header_len, "the header of frame {number}");
            client.consume(header_len);
            let mut payload = vec![0; packet.len()];
            std::io::Read::read_exact(&mut client, &mut payload).unwrap();
            assert_eq!(&payload, packet);
        }
    }
}
