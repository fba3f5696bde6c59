//! The fixed header: the type and the length of a packet.

use super::fault::Fault;
use crate::Parsed;

/// A fixed header (MQTT 5.0 §2.1.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FixedHeader {
    /// The control packet type.
    pub packet_type: PacketType,
    /// The lower four bits of the first byte.
    pub flags: u8,
    /// The length of the fixed header in bytes: 2 to 5, or 1 for a stray zero.
    pub len: usize,
    /// The number of bytes after the fixed header, at most 268,435,455.
    pub remaining_length: usize,
}

impl FixedHeader {
    /// The length of the whole packet in bytes, as limited by Maximum Packet Size.
    #[inline]
    pub fn packet_len(&self) -> usize {
        self.len + self.remaining_length
    }
}

/// A control packet type, with its number (MQTT 5.0 §2.1.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
#[allow(missing_docs, reason = "the names are the specification's own")]
pub enum PacketType {
    Reserved = 0,
    Connect = 1,
    Connack = 2,
    Publish = 3,
    Puback = 4,
    Pubrec = 5,
    Pubrel = 6,
    Pubcomp = 7,
    Subscribe = 8,
    Suback = 9,
    Unsubscribe = 10,
    Unsuback = 11,
    Pingreq = 12,
    Pingresp = 13,
    Disconnect = 14,
    Auth = 15,
}

impl PacketType {
    fn from_bits(bits: u8) -> Self {
        match bits {
            1 => Self::Connect,
            2 => Self::Connack,
            3 => Self::Publish,
            4 => Self::Puback,
            5 => Self::Pubrec,
            6 => Self::Pubrel,
            7 => Self::Pubcomp,
            8 => Self::Subscribe,
            9 => Self::Suback,
            10 => Self::Unsubscribe,
            11 => Self::Unsuback,
            12 => Self::Pingreq,
            13 => Self::Pingresp,
            14 => Self::Disconnect,
            15 => Self::Auth,
            _ => Self::Reserved,
        }
    }
}

/// Reads the fixed header at the front of `input`.
///
/// ```text
///  byte 0           1 to 4
/// +--------+------+------------------+
/// | type   | flags| remaining length |   MQTT 5.0 §2.1.1, 3.1.1 §2.2
/// | 4 bits | 4    | variable byte int|
/// +--------+------+------------------+
/// ```
///
/// The length need not be in its shortest form: brokers accept up to four bytes for any value.
///
/// No packet begins with a zero, but Mongoose 7.10 writes one behind each PUBACK. It counts as a packet of one byte.
#[inline]
pub fn fixed_header(input: &[u8]) -> Result<Parsed<FixedHeader>, Fault> {
    let Some((&first, rest)) = input.split_first() else {
        return Ok(Parsed::NeedMore(2));
    };
    let length = match first {
        0 => Integer::Value { value: 0, len: 0 },
        _ => variable_byte_integer(rest),
    };
    match length {
        Integer::Value { value, len } => Ok(Parsed::Value(FixedHeader {
            packet_type: PacketType::from_bits(first >> 4),
            flags: first & 0x0F,
            len: 1 + len,
            remaining_length: value,
        })),
        Integer::Incomplete => Ok(Parsed::NeedMore(input.len() + 1)),
        Integer::Overlong => Err(Fault::OverlongLength),
    }
}

/// The length of a packet with this remaining length, if that is encoded in its shortest form.
pub fn packet_len(remaining_length: usize) -> usize {
    1 + integer_len(remaining_length) + remaining_length
}

/// The result of reading a variable byte integer (MQTT 5.0 §1.5.5).
pub(super) enum Integer {
    /// An integer of up to 268,435,455, and its encoded length of 1 to 4 bytes.
    Value { value: usize, len: usize },
    /// The input ends before the integer does.
    Incomplete,
    /// The continuation bit is still set in the fourth byte.
    Overlong,
}

/// Reads a variable byte integer. Each byte holds seven bits, the least significant first. The top
/// bit is set in all bytes but the last.
#[inline]
pub(super) fn variable_byte_integer(input: &[u8]) -> Integer {
    let mut value = 0;
    for (index, &byte) in input.iter().take(4).enumerate() {
        value |= usize::from(byte & 0x7F) << (7 * index);
        if byte & 0x80 == 0 {
            return Integer::Value {
                value,
                len: index + 1,
            };
        }
    }
    if input.len() < 4 {
        Integer::Incomplete
    } else {
        Integer::Overlong
    }
}

/// The length of `value` as a variable byte integer, in bytes.
pub(super) fn integer_len(value: usize) -> usize {
    match value {
        0..=0x7F => 1,
        0x80..=0x3FFF => 2,
        0x4000..=0x1F_FFFF => 3,
        _ => 4,
    }
}
