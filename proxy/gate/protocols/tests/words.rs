//! The steps of a conversation in each protocol.

use parsers::amqp10::{self, Channel, Open};
use parsers::amqp091::{StartOk, Table};
use peers::encode::amqp091 as encode;
pub(super) use wire::amqp10::{HEADER as AMQP10_HEADER, SASL_HEADER};
pub(super) use wire::mqtt::packet;
use wire::{amqp091, mqtt};

use crate::contract::Side::{self, Broker, Client};
use crate::protocols::tests::support::{Terms, TestGate};

pub(super) const ALL: [&str; 3] = ["mqtt", "amqp091", "amqp10"];
pub(super) const AMQP: [&str; 2] = ["amqp091", "amqp10"];
/// A byte that only payloads contain.
const FILL: u8 = 0xF7;

/// The bytes that a function appends.
pub(super) fn written(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut out = Vec::new();
    write(&mut out);
    out
}

/// A connection on which the login is next.
pub(super) fn greeted(terms: Terms, protocol: &str) -> TestGate {
    let mut gate = terms.open(protocol);
    if protocol == "amqp091" {
        gate.forwards(Client, amqp091::HEADER);
        gate.forwards(
            Broker,
            written(|out| encode::connection_start(out, "PLAIN", "en")),
        );
    } else if protocol == "amqp10" {
        gate.forwards(Client, SASL_HEADER);
        gate.forwards(Broker, SASL_HEADER);
        gate.forwards(
            Broker,
            written(|out| amqp10::encode::sasl_mechanisms(out, "PLAIN")),
        );
    }
    gate
}

/// A connection that the broker has accepted. Both sides expect a sign of life every 12 seconds.
pub(super) fn accepted(terms: Terms, protocol: &str, user: &str) -> TestGate {
    log_in(greeted(terms, protocol), protocol, user)
}

/// Completes the handshake of a greeted gate.
pub(super) fn log_in(mut gate: TestGate, protocol: &str, user: &str) -> TestGate {
    gate.forwards(Client, login(protocol, user));
    assert_eq!(gate.login_outcome(), None);
    if protocol == "mqtt" {
        gate.forwards(Broker, mqtt::Version::V311.connack());
    } else if protocol == "amqp091" {
        gate.forwards(Broker, amqp091::tune_with(0, 12));
        gate.forwards(Client, amqp091::tune_ok_with(0, 12));
        gate.forwards(Client, amqp091::open("/"));
        gate.forwards(Broker, amqp091::open_ok());
    } else {
        gate.forwards(Broker, written(|out| amqp10::encode::sasl_outcome(out, 0)));
        let open = Open {
            container_id: "c",
            hostname: None,
            max_frame_size: u32::MAX,
            channel_max: Channel(9),
            idle_time_out: Some(12_000),
        };
        for side in [Client, Broker] {
            gate.forwards(side, AMQP10_HEADER);
            gate.forwards(side, written(|out| amqp10::encode::open(out, &open)));
        }
    }
    gate
}

/// The most common login.
pub(super) fn login(protocol: &str, user: &str) -> Vec<u8> {
    if protocol != "mqtt" {
        return sasl(protocol, "PLAIN", format!("\0{user}\0secret").as_bytes());
    }
    let head = b"\0\x04MQTT\x04\x82\0\x0C\0\x01c";
    packet(0x10, &[&head[..], &mqtt::text(user)].concat())
}

/// The first message of a SASL mechanism.
pub(super) fn sasl(protocol: &str, mechanism: &str, response: &[u8]) -> Vec<u8> {
    let start_ok = StartOk {
        client_properties: Table::default(),
        mechanism: mechanism.as_bytes(),
        response,
        locale: b"en",
    };
    written(|out| match protocol {
        "amqp091" => encode::connection_start_ok(out, &start_ok),
        _ => peers::encode::amqp10::sasl_init(out, mechanism, Some(response), None),
    })
}

/// The response to a challenge.
pub(super) fn response(protocol: &str) -> Vec<u8> {
    match protocol {
        "amqp091" => method(b"\0\x0A\0\x15\0\0\0\x08\0guest\0p"),
        _ => written(|out| peers::encode::amqp10::sasl_response(out, b"\0guest\0p")),
    }
}

/// A frame without an end that can be found.
pub(super) fn malformed(protocol: &str) -> &'static [u8] {
    match protocol {
        "mqtt" => b"\x10\xFF\xFF\xFF\xFF\x01",
        "amqp091" => b"\x09 and more",
        _ => b"\0\0\0\x01\x02\0\0\0",
    }
}

/// A frame of more than 2,000 bytes that is not a message.
pub(super) fn long_control(protocol: &str) -> Vec<u8> {
    match protocol {
        "mqtt" => mqtt::subscribe(mqtt::Version::V311, &"t".repeat(2_000)),
        "amqp091" => method(&[1; 2_000]),
        // An end with a long field.
        _ => frame(
            &[
                &b"\0\x53\x17\xD0\0\0\x07\xD9\0\0\0\x01\xB0\0\0\x07\xD0"[..],
                &[0; 2_000],
            ]
            .concat(),
        ),
    }
}

/// Frames of more than 2,000 bytes that no gate waits for: SUBSCRIBE, queue.declare and connection.update-secret.
pub(super) fn streamed_controls() -> [(&'static str, Vec<u8>); 3] {
    let secret = amqp091::long(&[1; 2_000]);
    [
        ("mqtt", long_control("mqtt")),
        ("amqp091", amqp091::padded_declare(1, 2_020)),
        ("amqp091", amqp091::method(0, (10, 70), &[&secret, b"\0"])),
    ]
}

/// Every protocol with every sender. Each case is printed, so that a failure shows it.
pub(super) fn cases() -> impl Iterator<Item = (&'static str, Side)> {
    let cases = ALL
        .into_iter()
        .flat_map(|protocol| [(protocol, Client), (protocol, Broker)]);
    cases.inspect(|case| println!("{case:?}"))
}

/// A connection of the user alice, on which a side can send messages. Also returns whether every frame
/// for that was forwarded unchanged.
pub(super) fn prepare(terms: Terms, protocol: &str, from: Side) -> (TestGate, bool) {
    let mut gate = accepted(terms, protocol, "alice");
    let attach = |role: &[u8]| {
        let termini = b"\x40\x40\0\x53\x28\xC0\x04\x01\xA1\x01t\0\x53\x29\xC0\x04\x01\xA1\x01t";
        frame(
            &[
                b"\0\x53\x12\xC0\x1D\x0A\xA1\x01l\x43",
                role,
                termini,
                b"\x40\x40\x43",
            ]
            .concat(),
        )
    };
    let frames = match protocol {
        "mqtt" => vec![],
        "amqp091" => vec![
            (Client, amqp091::channel_open(1)),
            (Broker, amqp091::channel_open_ok(1)),
        ],
        // Two begins, two attaches, and a flow with credit for 9 messages.
        _ => vec![
            (
                Client,
                frame(b"\0\x53\x11\xC0\x07\x04\x40\x43\x52\x09\x52\x09"),
            ),
            (
                Broker,
                frame(b"\0\x53\x11\xC0\x09\x04\x60\0\0\x43\x52\x09\x52\x09"),
            ),
            (from, attach(b"\x42")),
            (from.other(), attach(b"\x41")),
            (
                from.other(),
                frame(b"\0\x53\x13\xC0\x0B\x07\x43\x52\x09\x43\x52\x09\x43\x43\x52\x09"),
            ),
        ],
    };
    let mut is_unchanged = true;
    for (side, frame) in frames {
        gate.feed(side, &frame);
        is_unchanged &= gate.sent_to(side.other()) == frame;
    }
    (gate, is_unchanged)
}

/// A connection on which a side can send messages, and on which no frame was changed.
pub(super) fn ready(terms: Terms, protocol: &str, from: Side) -> TestGate {
    let (gate, is_unchanged) = prepare(terms, protocol, from);
    assert!(is_unchanged);
    gate
}

/// A message for the address `t` that needs an answer, with `len` times [`FILL`]. Numbers begin at 0.
pub(super) fn message(protocol: &str, from: Side, number: u8, len: usize) -> Vec<u8> {
    let payload = vec![FILL; len];
    match protocol {
        "mqtt" => mqtt::publish(mqtt::Version::V311, 1, (number + 1).into(), "t", &payload),
        "amqp091" => {
            let mut message = amqp091::Message::on(1, len).mandatory();
            message.routing_key = "t";
            let method = match from {
                Client => message.publish(),
                Broker => message.deliver("c", u64::from(number + 1)),
            };
            [method, message.header(), amqp091::frame(3, 1, &payload)].concat()
        }
        _ => {
            let transfer = [
                0, 0x53, 0x14, 0xC0, 9, 5, 0x43, 0x52, number, 0xA0, 1, number, 0x43, 0x42,
            ];
            let len = (len as u32).to_be_bytes();
            frame(&[&transfer[..], b"\0\x53\x75\xB0", &len, &payload].concat())
        }
    }
}

/// The number of payload bytes that a side was sent since the last check.
pub(super) fn payload_sent(gate: &mut TestGate, to: Side) -> usize {
    gate.sent_to(to)
        .iter()
        .filter(|&&byte| byte == FILL)
        .count()
}

/// Whether a side was sent the answer to a refused message since the last check.
pub(super) fn is_answered(gate: &mut TestGate, protocol: &str, to: Side) -> bool {
    // PUBACK, basic.return, basic.reject, and the outcome rejected.
    let answer: &[u8] = match (protocol, to) {
        ("mqtt", _) => b"\x40\x02\0",
        ("amqp091", Client) => b"\0\x3C\0\x32",
        ("amqp091", Broker) => b"\0\x3C\0\x5A",
        _ => b"\0\x53\x25",
    };
    gate.sent_to(to)
        .windows(answer.len())
        .any(|bytes| bytes == answer)
}

/// The frame with which a client closes its connection.
pub(super) fn close(protocol: &str) -> Vec<u8> {
    match protocol {
        "mqtt" => mqtt::DISCONNECT.to_vec(),
        "amqp091" => amqp091::close(200, ""),
        _ => frame(b"\0\x53\x18\x45"),
    }
}

/// An AMQP 0-9-1 method on channel 1.
pub(super) fn on_channel(payload: &[u8]) -> Vec<u8> {
    amqp091::frame(1, 1, payload)
}

/// An AMQP 0-9-1 method on channel 0.
pub(super) fn method(payload: &[u8]) -> Vec<u8> {
    amqp091::frame(1, 0, payload)
}

/// An AMQP 1.0 frame on channel 0.
pub(super) fn frame(body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32 + 8).to_be_bytes(), &[2, 0, 0, 0], body].concat()
}
