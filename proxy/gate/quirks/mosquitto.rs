//! Recognizes a bridge of mosquitto.

use parsers::mqtt::Connect;

/// A bridge reports its state with its Will, unless its `notifications` are off.
pub(crate) fn is_bridge(connect: &Connect<'_>) -> bool {
    connect.will.is_some_and(|will| {
        will.topic.starts_with(b"$SYS/broker/connection/") && will.topic.ends_with(b"/state")
    })
}
