//! Conversion between bytes and frames for the protocols that sizegate supports.
//!
//! Every parser in this crate is a pure function of its input: no I/O, no clock, no state. It
//! returns a value, [`Parsed::NeedMore`], or an error with the offset of the malformed field.
//! Payloads are not parsed: the caller knows their length and counts them. Only WebSocket keeps a
//! position between calls, because its payloads must be unmasked.

pub mod amqp091;
pub mod amqp10;
pub mod mqtt;
pub mod proxy_protocol;
#[cfg(test)]
mod tests;
#[doc(hidden)]
pub mod websocket;

/// For the gate only; these items may change.
#[doc(hidden)]
pub mod internal {
    pub use crate::amqp10::annotations::annotation_text;
    pub use crate::amqp10::flow::{FLOW_PROPERTIES, flow_properties, write_flow};
    pub use crate::amqp10::message::routing_key;
    pub use crate::amqp10::redirect::other_addresses;
    pub use crate::amqp10::size::size_before_body;
    pub use crate::amqp10::state::{rejection, undeliverable_state};
    pub use crate::amqp091::blocked::{CONNECTION_BLOCKED, CONNECTION_UNBLOCKED, blocked_reason};
    pub use crate::amqp091::mark::with_header;
    pub use crate::amqp091::qos::{BASIC_QOS, QosScope, basic_qos};
    pub use crate::amqp091::queue::{
        QUEUE_DECLARE, QUEUE_DECLARE_OK, TemporaryQueue, declared_queue, temporary_queue,
    };
    pub use crate::mqtt::connack::{has_shared_subscriptions, server_reference};
}

// The shared laws import this crate by its name.
#[cfg(test)]
extern crate self as parsers;

/// The result of a parser on well-formed input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parsed<T> {
    /// The value at the front of the input.
    Value(T),
    /// The input is too short: this many bytes are needed, counted from its first byte.
    ///
    /// The number is larger than the length of the input, and never larger than the grammar allows
    /// for a header.
    NeedMore(usize),
}
