//! The frame header: the type, the channel and the length of a frame.

use std::fmt;

use super::fault::{Fault, Malformed};
use crate::Parsed;

/// A channel number; 0 means the connection itself (AMQP 0-9-1 §4.2.3).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Channel(pub u16);

impl fmt::Display for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The type of a frame (AMQP 0-9-1 §4.2.3).
///
/// For heartbeats, the text of the specification has type 4 and its grammar type 8. All
/// implementations use 8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum FrameType {
    /// A method.
    Method = 1,
    /// A content header.
    Header = 2,
    /// A part of the body of a content.
    Body = 3,
    /// A heartbeat.
    Heartbeat = 8,
}

impl FrameType {
    #[inline]
    fn from_code(code: u8) -> Option<Self> {
        Some(match code {
            1 => Self::Method,
            2 => Self::Header,
            3 => Self::Body,
            8 => Self::Heartbeat,
            _ => return None,
        })
    }
}

/// A frame header (AMQP 0-9-1 §4.2.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameHeader {
    /// The type of the frame.
    pub frame_type: FrameType,
    /// The channel.
    pub channel: Channel,
    /// The length of the payload in bytes, without this header and the frame-end.
    pub size: u32,
}

impl FrameHeader {
    /// The length of a frame header in bytes.
    pub const LEN: usize = 7;
    /// The length of a frame without a payload, in bytes: its header and its frame-end.
    pub const EMPTY_FRAME_LEN: usize = Self::LEN + 1;

    /// The length of the payload in bytes.
    #[inline]
    pub fn payload_len(&self) -> usize {
        self.size as usize
    }

    /// The length of the whole frame in bytes, including its header and frame-end.
    #[inline]
    pub fn frame_len(&self) -> usize {
        Self::EMPTY_FRAME_LEN + self.payload_len()
    }

    /// The offset of the frame-end.
    #[inline]
    pub fn end_at(&self) -> usize {
        Self::LEN + self.payload_len()
    }

    /// Checks that this byte, received instead of the frame-end, has the right value.
    #[inline]
    pub fn check_end(&self, byte: u8) -> Result<(), Malformed> {
        if byte == FRAME_END {
            Ok(())
        } else {
            Err(Malformed {
                at: self.end_at(),
                what: Fault::BadFrameEnd(byte),
            })
        }
    }

    /// Returns the frame at the front of `input` once it is complete, and checks its frame-end.
    #[inline]
    pub fn whole<'a>(&self, input: &'a [u8]) -> Result<Parsed<&'a [u8]>, Malformed> {
        match input.get(..self.frame_len()) {
            Some(frame) => {
                self.check_end(frame.last().copied().unwrap_or_default())?;
                Ok(Parsed::Value(frame))
            }
            None => Ok(Parsed::NeedMore(self.frame_len())),
        }
    }

    /// The seven bytes of the header.
    pub fn octets(&self) -> [u8; Self::LEN] {
        let [c0, c1] = self.channel.0.to_be_bytes();
        let [s0, s1, s2, s3] = self.size.to_be_bytes();
        [self.frame_type as u8, c0, c1, s0, s1, s2, s3]
    }
}

/// Reads the frame header at the front of `input`.
///
/// ```text
///  0      1         3         7           7 + size
/// +------+---------+---------+-----------+-----------+
/// | type | channel | size    | payload   | frame-end |   AMQP 0-9-1 §4.2.3
/// | 1    | 2       | 4       | size      | 0xCE      |
/// +------+---------+---------+-----------+-----------+
/// ```
///
/// Waits for seven bytes. The caller must check the size, because only the caller knows the
/// negotiated limit.
#[inline]
pub fn frame_header(input: &[u8]) -> Result<Parsed<FrameHeader>, Malformed> {
    let Some(&code) = input.first() else {
        return Ok(Parsed::NeedMore(FrameHeader::LEN));
    };
    let Some(frame_type) = FrameType::from_code(code) else {
        return Err(Malformed {
            at: 0,
            what: Fault::UnknownFrameType(code),
        });
    };
    let &[_, c0, c1, s0, s1, s2, s3, ..] = input else {
        return Ok(Parsed::NeedMore(FrameHeader::LEN));
    };
    Ok(Parsed::Value(FrameHeader {
        frame_type,
        channel: Channel(u16::from_be_bytes([c0, c1])),
        size: u32::from_be_bytes([s0, s1, s2, s3]),
    }))
}

/// The last byte of every frame.
pub const FRAME_END: u8 = 0xCE;
