//! Recognizes a delivery from a stream of RabbitMQ, and its refusal of a message for its size.

use parsers::amqp091::headers;

/// RabbitMQ adds this header to each message of a stream.
pub(crate) fn is_from_stream(properties: &[u8]) -> bool {
    headers(properties).is_some_and(|headers| headers.has(b"x-stream-offset"))
}

/// The limit in the text `PRECONDITION_FAILED - message size 9 is larger than configured max size 8`. At RabbitMQ's
/// highest limit, the word `configured` is missing.
#[cold]
pub(crate) fn exceeded_size(reply_text: &[u8]) -> Option<u64> {
    let sizes = str::from_utf8(reply_text)
        .ok()?
        .strip_prefix("PRECONDITION_FAILED - message size ")?;
    let (_, limit) = sizes.split_once(" max size ")?;
    limit
        .split(|c: char| !c.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}
