//! queue.declare and its answer, which [`method`](super::method()) leaves unread.

use super::fields::shortstr;
use super::{FrameHeader, MethodId};

/// The class and the method of queue.declare.
pub const QUEUE_DECLARE: MethodId = MethodId::of(50, 10);
/// The class and the method of queue.declare-ok.
pub const QUEUE_DECLARE_OK: MethodId = MethodId::of(50, 11);

/// A queue that is exclusive or auto-delete.
#[derive(Clone, Copy, Debug)]
pub struct TemporaryQueue<'a> {
    /// It is empty if the broker chooses it.
    pub name: &'a [u8],
    /// Whether no other connection can consume from it.
    pub is_exclusive: bool,
}

/// The queue in a complete frame with queue.declare, if that makes it temporary.
///
/// ```text
/// class-id: 2 | method-id: 2 | reserved: 2 | queue: shortstr | passive, durable, exclusive, auto-delete, no-wait: bits
/// ```
pub fn temporary_queue(frame: &[u8]) -> Option<TemporaryQueue<'_>> {
    let (rest, name) = shortstr(frame.get(FrameHeader::LEN + 6..)?).ok()?;
    let bits = rest.first()?;
    // A passive declare only asks whether the queue exists, and the broker ignores its other bits.
    (bits & PASSIVE == 0 && bits & (EXCLUSIVE | AUTO_DELETE) != 0).then_some(TemporaryQueue {
        name,
        is_exclusive: bits & EXCLUSIVE != 0,
    })
}

/// The name in a complete frame with queue.declare-ok.
pub fn declared_queue(frame: &[u8]) -> Option<&[u8]> {
    let (_, name) = shortstr(frame.get(FrameHeader::LEN + 4..)?).ok()?;
    Some(name)
}

const PASSIVE: u8 = 0x01;
const EXCLUSIVE: u8 = 0x04;
const AUTO_DELETE: u8 = 0x08;
