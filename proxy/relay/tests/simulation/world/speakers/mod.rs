//! The strict peers of all protocols behind one interface, with their handshakes, heartbeats and closes.

mod amqp091;
mod amqp10;
mod mqtt;

use peers::Side;

use super::scene::Scene;

/// A client or a broker without I/O. It numbers its messages from 0.
pub(in crate::relay::tests) trait Speaker {
    /// Checks and answers what the other side has sent.
    fn receive(&mut self, bytes: &[u8]);
    /// The bytes to send.
    fn take(&mut self) -> Vec<u8>;
    /// Sends a message of about this size, if the protocol allows one now.
    fn publish(&mut self, number: u32, size: usize) -> bool;
    /// The numbers of the messages that have arrived whole.
    fn received(&self) -> Vec<u32>;
    /// Which channel or link has carried one of its messages. A speaker replaces one that was detached.
    fn carrier(&self, _number: u32) -> usize {
        0
    }
    /// How many of its channels or links were closed because of an oversized message. Only a client counts them.
    fn detached(&self) -> usize {
        0
    }
    /// Whether it waits for an acknowledgement or the like.
    fn awaits_answer(&self) -> bool;
    /// Whether the handshake is unfinished.
    fn is_greeting(&self) -> bool;
    fn heartbeat(&mut self);
    /// Begins the protocol's own close.
    fn close(&mut self);
    /// Whether the close is complete, so that the socket is to be closed.
    fn is_closed(&self) -> bool;
}

pub(in crate::relay::tests) fn speaker(scene: &Scene, side: Side) -> Box<dyn Speaker> {
    match scene.protocol {
        "mqtt" => Box::new(mqtt::Mqtt::new(scene, side)),
        "amqp091" => Box::new(amqp091::Amqp091::new(scene, side)),
        _ => Box::new(amqp10::Amqp10::new(scene, side)),
    }
}

/// The state of the connection for a speaker.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum SpeakerState {
    Greeting,
    Open,
    Closing,
    Closed,
}
