//! AMQP 0-9-1, RabbitMQ's protocol.
//!
//! The content header contains the size of the body, so only the method before it waits for a verdict.
//! This module keeps track of connections, channels, contents, confirms and consumers. The broker
//! handles exchanges, queues, bindings and properties, and the policy holds the limits.
//!
//! `frames` reads each frame and passes it to `handshake`, `methods` or `content`. `content` judges a message, and
//! `oversize` refuses it and chooses the answer. `answers` sends a nack, return or reject after the last frame of
//! the message. A close begins at once: `closing` closes a channel, and `ending` the connection.
//! In a shutdown, `stopping` cancels a worker's consumers first.
//! The state that they change is in `channel`, which knows nothing of the connection.

mod answers;
mod channel;
mod channels;
mod closing;
mod connection;
mod content;
mod ending;
mod frames;
mod handshake;
mod incoming;
mod leftovers;
mod methods;
mod oversize;
mod paced;
mod returned;
mod stopping;
mod streak;
mod temporary;
#[cfg(test)]
mod tests;
mod texts;

pub use crate::settings::repeats::Repeats;

use std::convert::Infallible;

use parsers::Parsed;
use parsers::amqp091::{Malformed, protocol_header};

use super::{DROPPED_AFTER_DETACH, Opening, Recognition};
use crate::contract::{OwnMetric, SocketFacts};
use crate::walk;
use crate::walk::FrameHandler;

/// Whether a client's first bytes are a protocol header of AMQP 0-9-1, 0-9, 0-8 or an unknown version.
/// Brokers answer an unknown version with the header of a version that they support (AMQP 0-9-1 §4.2.2).
pub(crate) fn recognise(bytes: &[u8]) -> Recognition {
    match protocol_header(bytes) {
        Parsed::Value(Some(header)) if !header.is_amqp10() => Recognition::Ours,
        Parsed::Value(_) => Recognition::Foreign,
        Parsed::NeedMore(_) => Recognition::Perhaps,
    }
}

/// Why a run of frames ends before the next one. There are no actions after a decision.
type Halt = walk::Halt<Infallible, Malformed>;

impl<T> From<Malformed> for walk::Halt<T, Malformed> {
    fn from(fault: Malformed) -> Self {
        Self::Malformed(fault)
    }
}

/// Makes the gate of a connection.
pub(crate) fn open(opening: &Opening<'_>, sockets: SocketFacts) -> impl FrameHandler + use<> {
    connection::Connection::new(opening, sockets)
}

pub(crate) static METRICS: &[OwnMetric] = &[DROPPED_AFTER_DETACH];
/// The index of [`DROPPED_AFTER_DETACH`] in [`METRICS`].
const DROPPED: usize = 0;

/// Where a method frame has its class and its method.
const METHOD_ID: std::ops::Range<usize> = 7..11;
const BASIC_PUBLISH: &[u8] = &[0, 60, 0, 40];
