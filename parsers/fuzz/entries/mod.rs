//! The fuzz targets: one function for each parser and each gate. Its input is any sequence of
//! bytes.
//!
//! A function panics if a law is broken: the code must not panic, the result must not depend on how
//! a stream is cut, allowed traffic must be forwarded unchanged, and memory use must be limited.
//! The tests of sizegate also call these functions.

mod certificate;
#[allow(dead_code, unreachable_pub, reason = "other tests use the rest")]
#[path = "../../../tests/support/strict/encode/mod.rs"]
mod encode;
mod gate;
mod grammar;
mod script;

pub use certificate::x509;
pub use gate::{Depth, amqp10_gate, amqp091_gate, mqtt_gate};
pub use grammar::{amqp10, amqp091, mqtt, proxy_protocol, websocket};

/// All functions, with the names of their fuzz targets.
pub const ENTRIES: [Entry; 9] = [
    ("mqtt", mqtt),
    ("amqp10", amqp10),
    ("amqp091", amqp091),
    ("proxy_protocol", proxy_protocol),
    ("websocket", websocket),
    ("x509", x509),
    ("mqtt_gate", |octets| at_both_depths(mqtt_gate, octets)),
    ("amqp10_gate", |octets| at_both_depths(amqp10_gate, octets)),
    ("amqp091_gate", |octets| {
        at_both_depths(amqp091_gate, octets)
    }),
];

/// The name of a fuzz target, and its function.
pub type Entry = (&'static str, fn(&[u8]));

fn at_both_depths(gate: fn(&[u8], Depth), octets: &[u8]) {
    gate(octets, Depth::Quick);
    gate(octets, Depth::Thorough);
}
