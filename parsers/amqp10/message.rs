//! Finds the first address and the ids in the payload of a message.
//!
//! On a link without a target address, the properties of each message contain its address. Only the
//! sections and fields up to the wanted one are parsed. `sections` looks for further addresses.

use std::ops::Range;

use super::descriptor::{Described, descriptor};
use super::fault::Fault;
use super::fields::{binary, optional, text, ulong};
use super::list::list;
use super::value::value_len;
use crate::{MessageId, MessageIds, Parsed};

/// The field of the properties in which a message names its destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressField {
    /// `to`.
    To,
    /// `subject`, which RabbitMQ takes for a routing key on some links.
    Subject,
}

/// What a message names as its destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination<'a> {
    /// This text. It is empty if the field is missing.
    Named(&'a str),
    /// Bytes that sizegate cannot read, so a broker may find any address in them.
    Unread,
}

impl AddressField {
    pub(super) fn index(self) -> u32 {
        match self {
            Self::To => TO,
            Self::Subject => SUBJECT,
        }
    }

    /// The destination in the encoded field, which is empty if the properties do not have it.
    pub(super) fn decode(self, encoded: &[u8]) -> Destination<'_> {
        let named = match (self, encoded) {
            _ if encoded.len() > MAX_ADDRESS_LEN => None,
            // RabbitMQ 3 accepts a binary routing key.
            (Self::Subject, [VBIN8, _, key @ ..] | [VBIN32, _, _, _, _, key @ ..]) => {
                str::from_utf8(key).ok()
            }
            _ => (optional(text)(encoded).ok()).map(|(_, text)| text.unwrap_or_default()),
        };
        named.map_or(Destination::Unread, Destination::Named)
    }
}

/// Reads the destination in the first properties of a message, and the offset behind it. `payload` is the beginning of
/// its payload.
///
/// ```text
/// +---------------+---------------------------+-------------------------+-------------------+
/// | header 0x70   | delivery-annotations 0x71 | message-annotations 0x72| properties 0x73   |
/// | list, or none | map, or none              | map, or none            | list, or none     |
/// +---------------+---------------------------+-------------------------+-------------------+
///   AMQP 1.0 §3.2; properties: message-id, user-id, to, subject, ... (§3.2.4)
/// ```
///
/// `NeedMore` may ask for up to 4 GiB: check the number against a ceiling before waiting.
pub fn first_destination(payload: &[u8], field: AddressField) -> Parsed<(Destination<'_>, usize)> {
    match walk(payload, field.index()) {
        Ok(Parsed::Value(at)) => {
            let end = at.end;
            Parsed::Value((field.decode(payload.get(at).unwrap_or_default()), end))
        }
        Ok(Parsed::NeedMore(bytes)) => Parsed::NeedMore(bytes),
        Err(_) => Parsed::Value((Destination::Unread, 0)),
    }
}

/// Reads the fields `message-id` and `correlation-id`, unless they extend beyond the `payload_len` bytes of the complete
/// payload, or beyond `ceiling`.
pub fn message_ids(payload: &[u8], payload_len: usize, ceiling: usize) -> Parsed<MessageIds<'_>> {
    match [MESSAGE_ID, CORRELATION_ID]
        .map(|index| message_field(payload, payload_len, ceiling, index))
    {
        [Parsed::NeedMore(more), _] | [_, Parsed::NeedMore(more)] => Parsed::NeedMore(more),
        [Parsed::Value(own), Parsed::Value(related)] => Parsed::Value(MessageIds {
            message_id: own.and_then(as_id),
            correlation_id: related.and_then(as_id),
        }),
    }
}

/// An id of one of the four types that AMQP 1.0 allows (§3.2.11 to §3.2.14).
fn as_id(field: &[u8]) -> Option<MessageId<'_>> {
    if let [UUID, uuid @ ..] = field {
        return Some(MessageId::Uuid(u128::from_be_bytes(uuid.try_into().ok()?)));
    }
    let number = ulong(field).map(|(_, number)| MessageId::Number(number));
    let string = || text(field).map(|(_, text)| MessageId::Bytes(text.as_bytes()));
    let bytes = || binary(field).map(|(_, bytes)| MessageId::Bytes(bytes));
    number.or_else(|_| string()).or_else(|_| bytes()).ok()
}

/// The encoded field, which is empty if the message does not have it. `None` if it cannot be read.
fn message_field(
    payload: &[u8],
    payload_len: usize,
    ceiling: usize,
    index: u32,
) -> Parsed<Option<&[u8]>> {
    let end = payload_len.min(ceiling);
    let payload = payload.get(..end).unwrap_or(payload);
    match walk(payload, index) {
        Ok(Parsed::NeedMore(more)) if more > end => Parsed::Value(None),
        Ok(Parsed::NeedMore(more)) => Parsed::NeedMore(more),
        Ok(Parsed::Value(at)) => Parsed::Value(payload.get(at)),
        Err(_) => Parsed::Value(None),
    }
}

/// The position of a field of the properties. It is empty if the message does not have that field.
fn walk(payload: &[u8], index: u32) -> Result<Parsed<Range<usize>>, Fault> {
    let mut at = 0;
    // Each section may occur once, in this order, so at most three sections are skipped.
    for _ in 0..=BEFORE_PROPERTIES.len() {
        let section = payload.get(at..).unwrap_or_default();
        let (code, value_at) = match descriptor(section)? {
            Parsed::Value(Described::Known { code, value_at }) => (code, at + value_at),
            Parsed::Value(Described::Unknown) => break,
            Parsed::NeedMore(more) => return Ok(Parsed::NeedMore(at + more)),
        };
        if code == PROPERTIES {
            return property(payload, value_at, index);
        }
        if !BEFORE_PROPERTIES.contains(&code) {
            return Ok(Parsed::Value(value_at..value_at));
        }
        match value_len(payload.get(value_at..).unwrap_or_default())? {
            Parsed::Value(len) => at = value_at + len,
            Parsed::NeedMore(more) => return Ok(Parsed::NeedMore(value_at + more)),
        }
    }
    Err(Fault::UnexpectedType)
}

/// Finds a field of the properties. Their list starts at `list_at`.
fn property(payload: &[u8], list_at: usize, index: u32) -> Result<Parsed<Range<usize>>, Fault> {
    let list = match list(payload.get(list_at..).unwrap_or_default())? {
        Parsed::Value(list) => list,
        Parsed::NeedMore(more) => return Ok(Parsed::NeedMore(list_at + more)),
    };
    let fields_at = list_at + list.fields_at;
    let mut field = fields_at..fields_at;
    if list.count <= index {
        return Ok(Parsed::Value(field));
    }

    let end = list_at + list.end;
    for _ in 0..=index {
        let at = field.end;
        let rest = payload.get(at..end.min(payload.len())).unwrap_or_default();
        field = match value_len(rest)? {
            Parsed::Value(len) => at..at + len,
            Parsed::NeedMore(more) if at + more > end => return Err(Fault::ValueBeyondEnd),
            Parsed::NeedMore(more) => return Ok(Parsed::NeedMore(at + more)),
        };
    }
    Ok(Parsed::Value(field))
}

/// The longest encoded address that is read. RabbitMQ's longest one has 1,542 bytes: an exchange and a routing key of 255
/// bytes each, all percent-encoded.
pub const MAX_ADDRESS_LEN: usize = 2_048;
/// The codes of the sections that may precede the properties.
const BEFORE_PROPERTIES: [u8; 3] = [HEADER, 0x71, 0x72];
pub(super) const HEADER: u8 = 0x70;
pub(super) const PROPERTIES: u8 = 0x73;
pub(super) const FOOTER: u8 = 0x78;
/// The indices of the fields in the properties.
const MESSAGE_ID: u32 = 0;
const TO: u32 = 2;
const SUBJECT: u32 = 3;
const CORRELATION_ID: u32 = 5;
/// The constructors of a binary value (AMQP 1.0 §1.6.19).
const VBIN8: u8 = 0xA0;
const VBIN32: u8 = 0xB0;
/// The constructor of a uuid (AMQP 1.0 §1.6.18).
const UUID: u8 = 0x98;
