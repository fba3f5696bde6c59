//! What the gate says about a message over the limit of 100 bytes.

use wire::amqp091::{Message, channel_close, long, mark};

/// The reason for the refusal of a publish, with the limit of 100 bytes.
pub(super) fn reason(size: usize) -> String {
    format!("message size {size} is larger than configured max size 100, set by --max-message-size")
}

/// The basic.return for a refused publish on channel 1.
pub(super) fn returned(size: usize) -> Vec<u8> {
    Message::on(1, size).returned(&reason(size), &only_mark(size))
}

/// The properties of a returned message that had none.
pub(super) fn only_mark(size: usize) -> Vec<u8> {
    [&b"\x20\0"[..], &long(&mark(size))].concat()
}

/// The text of a close because of a publish.
pub(super) fn closed(size: usize) -> String {
    format!("PRECONDITION_FAILED - {}", reason(size))
}

/// The text of a close because of a delivery.
pub(super) fn closed_receiving(size: usize) -> String {
    closed(size).replace("--max-message-size", "--max-receive-size")
}

/// The closes of channel 1 because of a publish of this size: for the broker, and for the client.
pub(super) fn refused_for_broker(size: usize) -> Vec<u8> {
    channel_close(1, 406, &closed(size), false)
}

pub(super) fn refused_for_client(size: usize) -> Vec<u8> {
    channel_close(1, 406, &closed(size), true)
}
