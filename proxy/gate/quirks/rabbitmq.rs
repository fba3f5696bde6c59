//! Recognizes a delivery from a stream of RabbitMQ.

use parsers::amqp091::headers;

/// RabbitMQ adds this header to each message of a stream.
pub(crate) fn is_from_stream(properties: &[u8]) -> bool {
    headers(properties).is_some_and(|headers| headers.has(b"x-stream-offset"))
}
