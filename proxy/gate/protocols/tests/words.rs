//! The same steps of a conversation in each protocol.

use parsers::amqp10::{self, Channel, Open};
use parsers::amqp091::{self, ConnectionOpen, StartOk, Table, Tune};

use crate::contract::Side::{Broker, Client};
use crate::protocols::testing::{Terms, TestGate};

pub(super) const ALL: [&str; 3] = ["mqtt", "amqp091", "amqp10"];
pub(super) const AMQP: [&str; 2] = ["amqp091", "amqp10"];
pub(super) const AMQP10_HEADER: &[u8] = b"AMQP\0\x01\0\0";
pub(super) const SASL_HEADER: &[u8] = b"AMQP\x03\x01\0\0";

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
        gate.forwards(Client, b"AMQP\0\0\x09\x01");
        gate.forwards(
            Broker,
            written(|out| amqp091::encode::connection_start(out, "PLAIN", "en")),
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
    let mut gate = greeted(terms, protocol);
    gate.forwards(Client, login(protocol, user));
    assert_eq!(gate.gate.login_outcome(), None);
    if protocol == "mqtt" {
        gate.forwards(Broker, b"\x20\x02\0\0");
    } else if protocol == "amqp091" {
        let tune = Tune {
            heartbeat: 12,
            ..Tune::default()
        };
        let open = ConnectionOpen { virtual_host: b"/" };
        gate.forwards(
            Broker,
            written(|out| amqp091::encode::connection_tune(out, &tune)),
        );
        gate.forwards(
            Client,
            written(|out| amqp091::encode::connection_tune_ok(out, &tune)),
        );
        gate.forwards(
            Client,
            written(|out| amqp091::encode::connection_open(out, &open)),
        );
        gate.forwards(Broker, written(amqp091::encode::connection_open_ok));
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
    let len = (user.len() as u16).to_be_bytes();
    packet(
        0x10,
        &[
            b"\0\x04MQTT\x04\x82\0\x0C\0\x01c",
            &len[..],
            user.as_bytes(),
        ]
        .concat(),
    )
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
        "amqp091" => amqp091::encode::connection_start_ok(out, &start_ok),
        _ => amqp10::encode::sasl_init(out, mechanism, Some(response), None),
    })
}

/// The response to a challenge.
pub(super) fn response(protocol: &str) -> Vec<u8> {
    match protocol {
        "amqp091" => method(b"\0\x0A\0\x15\0\0\0\x08\0guest\0p"),
        _ => written(|out| amqp10::encode::sasl_response(out, b"\0guest\0p")),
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
        "mqtt" => packet(0x82, &[1; 2_000]),
        "amqp091" => method(&[1; 2_000]),
        // An end with padding.
        _ => frame(&[&b"\0\x53\x17\x45"[..], &[0; 2_000]].concat()),
    }
}

/// Prepares a connection for messages of the client, and returns one that ends with 2,000 bytes of payload.
pub(super) fn long_message(gate: &mut TestGate, protocol: &str) -> Vec<u8> {
    let payload = [1; 2_000];
    match protocol {
        "mqtt" => packet(0x30, &[&b"\0\x01t"[..], &payload].concat()),
        "amqp091" => written(|out| {
            let channel = amqp091::Channel(1);
            gate.forwards(
                Client,
                written(|out| amqp091::encode::channel_open(out, channel)),
            );
            out.extend(b"\x01\0\x01\0\0\0\x09\0\x3C\0\x28\0\0\0\0\0\xCE");
            amqp091::encode::content_header(out, channel, 2_000, &[0, 0]);
            amqp091::encode::body(out, channel, &payload);
        }),
        _ => {
            // begin, attach and transfer.
            gate.forwards(
                Client,
                frame(b"\0\x53\x11\xC0\x07\x04\x40\x43\x52\x09\x52\x09"),
            );
            gate.forwards(
                Client,
                frame(b"\0\x53\x12\xC0\x0D\x0A\xA1\x01l\x43\x42\x40\x40\x40\x40\x40\x40\x43"),
            );
            let transfer =
                b"\0\x53\x14\xC0\x07\x05\x43\x43\xA0\0\x43\x41\0\x53\x75\xB0\0\0\x07\xD0";
            frame(&[&transfer[..], &payload].concat())
        }
    }
}

/// An MQTT packet.
pub(super) fn packet(first: u8, rest: &[u8]) -> Vec<u8> {
    match rest.len() {
        len @ ..128 => [&[first, len as u8], rest].concat(),
        len => [&[first, len as u8 | 0x80, (len >> 7) as u8], rest].concat(),
    }
}

/// An AMQP 0-9-1 method on channel 0.
fn method(payload: &[u8]) -> Vec<u8> {
    let len = (payload.len() as u32).to_be_bytes();
    [&[1, 0, 0], &len[..], payload, &[0xCE]].concat()
}

/// An AMQP 1.0 frame on channel 0.
fn frame(body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32 + 8).to_be_bytes(), &[2, 0, 0, 0], body].concat()
}
