//! The header of a frame (RFC 6455 §5.2).

use super::Fault;
use crate::Parsed;

/// The header of a client's frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) opcode: u8,
    pub(super) is_final: bool,
    pub(super) payload_len: u64,
    pub(super) mask: [u8; 4],
}

impl Header {
    /// Reads the header at the front of the input.
    pub(super) fn read(input: &[u8]) -> Result<Parsed<Self>, Fault> {
        let &[first, second, ref rest @ ..] = input else {
            return Ok(Parsed::NeedMore(2));
        };

        // The reserved bits count as part of the opcode, because no extension is negotiated.
        let is_final = first & FINAL != 0;
        let opcode = first & !FINAL;
        let (short_len, extended_len) = match second & !MASKED {
            LEN_16 => (0, 2),
            LEN_64 => (0, 8),
            len => (u64::from(len), 0),
        };

        let is_allowed = match opcode {
            CONTINUATION | TEXT | BINARY => true,
            CLOSE | PING | PONG => is_final && extended_len == 0,
            _ => false,
        };
        if !is_allowed || second & MASKED == 0 {
            return Err(Fault::Malformed);
        }

        let Some((extended, &[a, b, c, d, ..])) = rest.split_at_checked(extended_len) else {
            return Ok(Parsed::NeedMore(2 + extended_len + 4));
        };
        let payload_len = extended
            .iter()
            .fold(short_len, |len, &byte| len << 8 | u64::from(byte));
        if i64::try_from(payload_len).is_err() {
            return Err(Fault::Malformed);
        }

        Ok(Parsed::Value(Self {
            opcode,
            is_final,
            payload_len,
            mask: [a, b, c, d],
        }))
    }
}

/// A header, or a part of one, as bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct HeaderBytes {
    bytes: [u8; MAX_HEADER],
    /// `start <= end <= MAX_HEADER`
    start: usize,
    end: usize,
}

impl HeaderBytes {
    /// The header of a server's frame.
    pub(super) fn encode(opcode: u8, payload_len: usize) -> Self {
        let long = (payload_len as u64).to_be_bytes();
        let (second, extended): (u8, &[u8]) = match &long {
            [0, 0, 0, 0, 0, 0, 0, len @ ..LEN_16] => (*len, &[]),
            [0, 0, 0, 0, 0, 0, len @ ..] => (LEN_16, len),
            len => (LEN_64, len),
        };
        let mut header = Self::default();
        header.extend(&[FINAL | opcode, second]);
        header.extend(extended);
        header
    }

    pub(super) fn bytes(&self) -> &[u8] {
        self.bytes.get(self.start..self.end).unwrap_or_default()
    }

    pub(super) fn extend(&mut self, bytes: &[u8]) {
        let room = self.bytes.get_mut(self.end..self.end + bytes.len());
        room.expect("room for the longest header")
            .copy_from_slice(bytes);
        self.end += bytes.len();
    }

    /// Removes up to `len` bytes from the front, and returns their number.
    pub(super) fn consume(&mut self, len: usize) -> usize {
        let len = len.min(self.end - self.start);
        self.start += len;
        len
    }
}

pub(super) const CONTINUATION: u8 = 0x0;
pub(super) const TEXT: u8 = 0x1;
pub(super) const BINARY: u8 = 0x2;
pub(super) const CLOSE: u8 = 0x8;
pub(super) const PING: u8 = 0x9;
pub(super) const PONG: u8 = 0xA;

const FINAL: u8 = 0x80;
const MASKED: u8 = 0x80;
/// Announces a length of 16 bits.
const LEN_16: u8 = 126;
/// Announces a length of 64 bits.
const LEN_64: u8 = 127;
/// The maximum length of a header with a mask.
const MAX_HEADER: usize = 14;
