//! Reads the first sections of a message, which contain its size and its address.
//!
//! Most clients send them in the first frame. If they take several frames, none of these is forwarded
//! before the size is known.

use std::borrow::Cow;

use parsers::Parsed;
use parsers::amqp10::{Descriptor, FrameHeader, frame_header, message_size, performative};

use super::Halt;
use super::incoming::IncomingTransfer;

/// The first bytes of a delivery's payload.
#[derive(Debug)]
pub(super) struct MessageHead<'a> {
    pub(super) payload: Cow<'a, [u8]>,
    /// Payload bytes in the frames that were read.
    pub(super) len: usize,
    /// The announced size; 0 if there is none.
    pub(super) size: u64,
}

/// Reads the first sections of a delivery, up to `ceiling` bytes and as many frames as the sender may
/// send now. The size is 0 if these do not contain it.
pub(super) fn head<'a>(
    incoming: &IncomingTransfer<'a>,
    ceiling: usize,
    frames: i64,
) -> Result<MessageHead<'a>, Halt> {
    let (payload, len) = (incoming.payload(), incoming.payload_len());
    let known = |size| {
        let payload = Cow::Borrowed(payload);
        Ok(MessageHead { payload, len, size })
    };
    // Messages of another format are not AMQP 1.0 messages (§3.2.16).
    if incoming.is_last() || incoming.transfer.message_format.unwrap_or(0) != 0 {
        return known(0);
    }
    match message_size(payload) {
        Parsed::Value(size) => known(size.unwrap_or(0)),
        Parsed::NeedMore(octets) if octets > ceiling => known(0),
        Parsed::NeedMore(octets) if octets <= len => {
            Err(Halt::NeedMore(incoming.transfer.payload_at + octets))
        }
        Parsed::NeedMore(_) if payload.len() < len => Err(Halt::NeedMore(incoming.len())),
        Parsed::NeedMore(_) => spread(incoming, ceiling, frames)?.map_or_else(|| known(0), Ok),
    }
}

/// Joins the payload of several frames. `None` if the missing frames are not to be waited for.
fn spread<'a>(
    incoming: &IncomingTransfer<'a>,
    ceiling: usize,
    frames: i64,
) -> Result<Option<MessageHead<'a>>, Halt> {
    let mut payload = incoming.payload().to_vec();
    let (mut at, mut left) = (incoming.len(), frames);
    loop {
        let frame = incoming.input.get(at..).unwrap_or_default();
        // Without a window the sender waits for the receiver, and the receiver would wait for these
        // frames.
        if left <= 1 || at + FrameHeader::LEN > ceiling {
            return Ok(None);
        }
        let header = match frame_header(frame) {
            Ok(Parsed::Value(header)) => header,
            Ok(Parsed::NeedMore(octets)) => return Err(Halt::NeedMore(at + octets)),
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
        let len = payload.len();
        let size = match message_size(&payload) {
            Parsed::Value(size) => size.unwrap_or(0),
            Parsed::NeedMore(_) if transfer.more => continue,
            Parsed::NeedMore(_) => len as u64,
        };
        let payload = Cow::Owned(payload);
        return Ok(Some(MessageHead { payload, len, size }));
    }
}
