//! Reads the first sections of a message, which contain its size and its address.
//!
//! Most clients send them in the first frame. If they take several frames, none of these is forwarded
//! before the size is known.

use std::borrow::Cow;

use parsers::Parsed;
use parsers::amqp10::{
    Descriptor, FrameHeader, MAX_DATA_HEAD, envelope_len, frame_header, message_ids, message_size,
    performative, size_before_body,
};

use super::Halt;
use super::incoming::IncomingTransfer;
use crate::contract::RefusedIds;
use crate::guard::Guard;

/// The first bytes of a delivery's payload.
#[derive(Debug)]
pub(super) struct MessageHead<'a> {
    pub(super) payload: Cow<'a, [u8]>,
    /// Payload bytes in the frames that were read.
    pub(super) len: usize,
    pub(super) size: Announced,
}

/// The size that the first sections of a message announce.
#[derive(Clone, Copy, Debug)]
pub(super) enum Announced {
    /// Up to the end of its first body section.
    Whole(u64),
    /// The body begins beyond the bytes that were read, for example behind a huge property.
    AtLeast(u64),
}

impl Default for Announced {
    fn default() -> Self {
        Self::AtLeast(0)
    }
}

impl Announced {
    pub(super) fn size(self) -> u64 {
        let (Self::Whole(size) | Self::AtLeast(size)) = self;
        size
    }
}

/// The most bytes of a payload that are awaited for its size and its first address.
pub(super) fn head_ceiling(incoming: &IncomingTransfer<'_>, guard: &Guard) -> usize {
    (guard.max_control_size()).saturating_sub(incoming.transfer.payload_at)
}

/// Reads the first sections of a delivery, up to `ceiling` bytes and as many frames as the sender may
/// send now.
pub(super) fn head<'a>(
    incoming: &IncomingTransfer<'a>,
    ceiling: usize,
    frames: i64,
) -> Result<MessageHead<'a>, Halt> {
    // Bytes beyond the ceiling are ignored, so that the result does not depend on how the stream was cut.
    let arrived = incoming.payload();
    let mut payload = Cow::Borrowed(arrived.get(..ceiling).unwrap_or(arrived));
    let mut len = incoming.payload_len();
    // Messages of another format are not AMQP 1.0 messages (§3.2.16).
    if incoming.is_last() || incoming.transfer.message_format.unwrap_or(0) != 0 {
        let size = Announced::default();
        return Ok(MessageHead { payload, len, size });
    }

    let whole = match message_size(&payload) {
        Parsed::Value(size) => size,
        Parsed::NeedMore(bytes) if bytes > ceiling => None,
        Parsed::NeedMore(bytes) if bytes <= len => {
            return Err(Halt::NeedMore(incoming.transfer.payload_at + bytes));
        }
        Parsed::NeedMore(_) if payload.len() < len => return Err(Halt::NeedMore(incoming.len())),
        Parsed::NeedMore(_) => {
            let size = spread(incoming, payload.to_mut(), ceiling, frames)?;
            len = payload.len();
            size
        }
    };

    let size = whole.map_or_else(
        || Announced::AtLeast(size_before_body(&payload)),
        Announced::Whole,
    );
    Ok(MessageHead { payload, len, size })
}

/// Reads the ids of a message over its limit from the same bytes.
#[cold]
pub(super) fn ids(
    incoming: &IncomingTransfer<'_>,
    ceiling: usize,
    frames: i64,
) -> Result<RefusedIds, Halt> {
    let head = head(incoming, ceiling, frames)?;
    match message_ids(&head.payload, head.len, ceiling) {
        Parsed::Value(ids) => Ok(RefusedIds::of(ids)),
        Parsed::NeedMore(bytes) => Err(Halt::NeedMore(incoming.transfer.payload_at + bytes)),
    }
}

/// The bytes of a delivery that a receive limit ignores, so that a message that has fitted a send limit also fits an equal
/// receive limit. A publisher can write such sections too, so they are ignored only up to a bound.
pub(super) fn envelope(
    incoming: &IncomingTransfer<'_>,
    ceiling: usize,
    frames: i64,
) -> Result<u16, Halt> {
    let head = head(incoming, ceiling, frames)?;
    let len = match envelope_len(&head.payload, MAX_ENVELOPE) {
        Parsed::Value(len) => len,
        Parsed::NeedMore(len) if len <= head.len.min(ceiling) => {
            return Err(Halt::NeedMore(incoming.transfer.payload_at + len));
        }
        // Sections that are longer than their message are none.
        Parsed::NeedMore(_) if incoming.is_last() => 0,
        // The envelope continues in a frame that cannot be awaited.
        Parsed::NeedMore(_) => MAX_ENVELOPE + MAX_DATA_HEAD,
    };
    Ok(len as u16)
}

/// Appends the payload of further frames until it contains the size. `None` if the missing frames are not to be waited
/// for.
fn spread(
    incoming: &IncomingTransfer<'_>,
    payload: &mut Vec<u8>,
    ceiling: usize,
    frames: i64,
) -> Result<Option<u64>, Halt> {
    let mut at = incoming.len();
    let mut left = frames;
    loop {
        let frame = incoming.input.get(at..).unwrap_or_default();
        // Without a window the sender waits for the receiver, and the receiver would wait for these
        // frames.
        if left <= 1 || at + FrameHeader::LEN > ceiling {
            return Ok(None);
        }

        let header = match frame_header(frame) {
            Ok(Parsed::Value(header)) => header,
            Ok(Parsed::NeedMore(bytes)) => return Err(Halt::NeedMore(at + bytes)),
            Err(_) => return Ok(None),
        };
        let end = at + header.frame_len();
        if end > ceiling {
            return Ok(None);
        }
        let frame = frame.get(..header.frame_len()).ok_or(Halt::NeedMore(end))?;
        at = end;

        if header.is_empty() || header.channel != incoming.header.channel {
            continue;
        }
        let Ok(Parsed::Value(body)) = performative(&header, frame, frame.len()) else {
            return Ok(None);
        };
        match body.descriptor {
            Descriptor::Transfer => left -= 1,
            // The delivery may be incomplete.
            Descriptor::Detach | Descriptor::End | Descriptor::Close => return Ok(None),
            _ => continue,
        }
        let Ok(transfer) = body.transfer() else {
            return Ok(None);
        };
        if transfer.handle != incoming.transfer.handle {
            continue;
        }

        payload.extend_from_slice(frame.get(transfer.payload_at..).unwrap_or_default());
        match message_size(payload) {
            Parsed::Value(size) => return Ok(size),
            Parsed::NeedMore(_) if transfer.more => {}
            Parsed::NeedMore(_) => return Ok(Some(payload.len() as u64)),
        }
    }
}

/// RabbitMQ adds the exchange and the routing key, each of up to 255 bytes.
const MAX_ENVELOPE: usize = 1_024;
