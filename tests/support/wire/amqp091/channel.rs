//! The methods of a channel that have no content.

use super::{long, method, short};

/// channel.open and confirm.select on channel 1.
pub fn open_channel() -> Vec<u8> {
    [channel_open(1), confirm_select(1, false)].concat()
}

/// The answers to [`open_channel`].
pub fn open_channel_ok() -> Vec<u8> {
    [channel_open_ok(1), confirm_select_ok(1)].concat()
}

pub fn channel_open(channel: u16) -> Vec<u8> {
    method(channel, (20, 10), &[b"\0"])
}

pub fn channel_open_ok(channel: u16) -> Vec<u8> {
    method(channel, (20, 11), &[&[0; 4]])
}

/// channel.close because of no method, or of basic.publish.
pub fn channel_close(channel: u16, code: u16, text: &str, publish: bool) -> Vec<u8> {
    let failed = if publish {
        b"\0\x3C\0\x28"
    } else {
        b"\0\0\0\0"
    };
    method(
        channel,
        (20, 40),
        &[&code.to_be_bytes(), &short(text), failed],
    )
}

pub fn channel_close_ok(channel: u16) -> Vec<u8> {
    method(channel, (20, 41), &[])
}

pub fn confirm_select(channel: u16, no_wait: bool) -> Vec<u8> {
    method(channel, (85, 10), &[&[no_wait.into()]])
}

pub fn confirm_select_ok(channel: u16) -> Vec<u8> {
    method(channel, (85, 11), &[])
}

/// A method of transactions: select is 10, commit 20, rollback 30, and each answer one more.
pub fn tx(channel: u16, number: u16) -> Vec<u8> {
    method(channel, (90, number), &[])
}

/// basic.ack on channel 1.
pub fn ack(tag: u64, multiple: bool) -> Vec<u8> {
    ack_on(1, tag, multiple)
}

pub fn ack_on(channel: u16, tag: u64, multiple: bool) -> Vec<u8> {
    method(channel, (60, 80), &[&tag.to_be_bytes(), &[multiple.into()]])
}

pub fn nack(channel: u16, tag: u64, multiple: bool) -> Vec<u8> {
    method(
        channel,
        (60, 120),
        &[&tag.to_be_bytes(), &[multiple.into()]],
    )
}

/// basic.reject without requeue.
pub fn reject(channel: u16, tag: u64) -> Vec<u8> {
    method(channel, (60, 90), &[&tag.to_be_bytes(), b"\0"])
}

/// basic.qos for each consumer that starts later.
pub fn qos(channel: u16, prefetch: u16) -> Vec<u8> {
    method(channel, (60, 10), &[&[0; 4], &prefetch.to_be_bytes(), &[0]])
}

/// basic.qos for all consumers of the channel together.
pub fn global_qos(channel: u16, prefetch: u16) -> Vec<u8> {
    method(channel, (60, 10), &[&[0; 4], &prefetch.to_be_bytes(), &[1]])
}

pub fn get(channel: u16, no_ack: bool) -> Vec<u8> {
    method(channel, (60, 70), &[b"\0\0\x01q", &[no_ack.into()]])
}

pub fn get_empty(channel: u16) -> Vec<u8> {
    method(channel, (60, 72), &[b"\0"])
}

pub fn consume(channel: u16, tag: &str, no_ack: bool, no_wait: bool) -> Vec<u8> {
    let bits = u8::from(no_ack) << 1 | u8::from(no_wait) << 3;
    method(
        channel,
        (60, 20),
        &[b"\0\0\x01q", &short(tag), &[bits], &long(b"")],
    )
}

pub fn consume_ok(channel: u16, tag: &str) -> Vec<u8> {
    method(channel, (60, 21), &[&short(tag)])
}

pub fn cancel(channel: u16, tag: &str, no_wait: bool) -> Vec<u8> {
    method(channel, (60, 30), &[&short(tag), &[no_wait.into()]])
}

pub fn cancel_ok(channel: u16, tag: &str) -> Vec<u8> {
    method(channel, (60, 31), &[&short(tag)])
}

/// queue.declare of a queue that is deleted with its connection, or of a durable one.
pub fn declare(queue: &str, durable: bool) -> Vec<u8> {
    let bits = if durable { 0x02 } else { 0x04 };
    method(1, (50, 10), &[&[0, 0], &short(queue), &[bits], &long(b"")])
}

/// A queue.declare whose table of arguments makes the frame `len` bytes long. That is at least 20.
pub fn padded_declare(channel: u16, len: usize) -> Vec<u8> {
    method(channel, (50, 10), &[&[0; 4], &long(&vec![0; len - 20])])
}
