//! Reads MQTT 5.0 properties (§2.2.2) one by one.

use nom::bytes::complete::take;
use nom::combinator::{fail, recognize};
use nom::{IResult, Parser};

use super::fields::{binary, variable_integer};

/// An iterator over properties. It stops at the first unknown one, because the length of an unknown
/// property cannot be determined.
pub(super) struct Properties<'a> {
    /// The bytes after the last property that was read.
    pub(super) rest: &'a [u8],
}

/// A property.
pub(super) struct Property<'a> {
    pub(super) identifier: usize,
    pub(super) value: &'a [u8],
}

impl Property<'_> {
    /// The value of a numeric property.
    pub(super) fn number(&self) -> u32 {
        let bytes = self.value.iter();
        bytes.fold(0, |number, &byte| number << 8 | u32::from(byte))
    }
}

impl<'a> Iterator for Properties<'a> {
    type Item = Property<'a>;

    fn next(&mut self) -> Option<Property<'a>> {
        let (rest, identifier) = variable_integer(self.rest).ok()?;
        let (rest, value) = value(identifier, rest).ok()?;
        self.rest = rest;
        Some(Property { identifier, value })
    }
}

/// Reads the value of a property, as bytes (MQTT 5.0 §2.2.2.2).
fn value(identifier: usize, input: &[u8]) -> IResult<&[u8], &[u8]> {
    match identifier {
        0x01 | 0x17 | 0x19 | 0x24 | 0x25 | 0x28 | 0x29 | 0x2A => take(1_usize).parse(input),
        0x13 | 0x21 | TOPIC_ALIAS_MAXIMUM | TOPIC_ALIAS => take(2_usize).parse(input),
        MESSAGE_EXPIRY_INTERVAL | 0x11 | 0x18 | MAXIMUM_PACKET_SIZE => take(4_usize).parse(input),
        SUBSCRIPTION_IDENTIFIER => recognize(variable_integer).parse(input),
        0x03 | 0x08 | 0x09 | 0x12 | 0x15 | 0x16 | 0x1A | 0x1C | 0x1F => {
            recognize(binary).parse(input)
        }
        0x26 => recognize((binary, binary)).parse(input),
        _ => fail().parse(input),
    }
}

pub(super) const MESSAGE_EXPIRY_INTERVAL: usize = 0x02;
pub(super) const SUBSCRIPTION_IDENTIFIER: usize = 0x0B;
pub(super) const REQUEST_PROBLEM_INFORMATION: usize = 0x17;
pub(super) const TOPIC_ALIAS_MAXIMUM: usize = 0x22;
pub(super) const TOPIC_ALIAS: usize = 0x23;
pub(super) const MAXIMUM_PACKET_SIZE: usize = 0x27;
pub(super) const SERVER_KEEP_ALIVE: usize = 0x13;
pub(super) const ASSIGNED_CLIENT_IDENTIFIER: usize = 0x12;
pub(super) const SHARED_SUBSCRIPTION_AVAILABLE: usize = 0x2A;
pub(super) const SERVER_REFERENCE: usize = 0x1C;
