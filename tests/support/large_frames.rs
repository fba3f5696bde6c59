//! Connections and messages with frames of 64 KiB.

use super::{Conversation, LINK, Peer, amqp10, amqp091, greeting, message};

/// The length of a full frame.
pub const FRAME_MAX: u32 = 64 << 10;

/// A client and its broker that allow large frames.
pub fn greeted(conversation: &Conversation, protocol: &str) -> (Peer, Peer) {
    let mut steps = greeting(protocol);
    if protocol == "amqp10" {
        steps[2].1 = amqp10::open("c", FRAME_MAX);
        steps[3].1 = amqp10::open("b", FRAME_MAX);
    } else if protocol == "amqp091" {
        steps[3].1 = amqp091::tune(FRAME_MAX);
        steps[4].1 = [amqp091::tune_ok(FRAME_MAX), amqp091::open("prod")].concat();
    }
    let (client, broker) = conversation.play(&steps);
    (client, broker.unwrap())
}

/// A message in as few frames as possible.
pub fn large(protocol: &str, id: u32, size: usize) -> Vec<u8> {
    match protocol {
        "amqp10" => amqp10::delivery(LINK, id, false, &amqp10::message(size), FRAME_MAX),
        "amqp091" => amqp091::publish("t", &vec![b'm'; size], FRAME_MAX as usize),
        _ => message(protocol, id, size),
    }
}
