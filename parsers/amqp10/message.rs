//! Finds the address and the ids in the payload of a message.
//!
//! On a link without a target address, the properties of each message contain its address. Only the
//! sections and fields up to the wanted one are parsed.

use super::descriptor::{Described, descriptor};
use super::fault::Fault;
use super::fields::{binary, optional, text, ulong};
use super::list::list;
use super::nested::has_one_end;
use super::size::{MAX_SECTION_HEAD, section_at};
use super::value::value_len;
use crate::{MessageId, MessageIds, Parsed};

/// Reads the `to` field in the properties of a message. `payload` is the beginning of its payload.
///
/// ```text
/// +---------------+---------------------------+-------------------------+-------------------+
/// | header 0x70   | delivery-annotations 0x71 | message-annotations 0x72| properties 0x73   |
/// | list, or none | map, or none              | map, or none            | list, or none     |
/// +---------------+---------------------------+-------------------------+-------------------+
///   AMQP 1.0 §3.2; properties: message-id, user-id, to, subject, ... (§3.2.4)
/// ```
///
/// `payload_len` is the length of the complete payload. `None` if the field is missing or not a
/// string, if it extends beyond `payload_len` or `ceiling`, or if the payload is not an AMQP 1.0
/// message but has another message-format.
pub fn message_to(payload: &[u8], payload_len: usize, ceiling: usize) -> Parsed<Option<&str>> {
    as_text(message_field(payload, payload_len, ceiling, TO))
}

/// Whether each known broker finds the same `to` in a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressCheck {
    /// They all do.
    Certain,
    /// They do, unless the next frame brings [a further section with an address](ends_addresses).
    CertainSoFar,
    /// That cannot be told from the bytes that [`message_to`] may read.
    Unread,
    /// One may find another.
    Ambiguous,
}

/// Checks the sections in which a broker looks for `to`.
///
/// A section before the application-properties could hide other properties, and Artemis lets a later section replace an
/// earlier one of its kind.
pub fn check_address(payload: &[u8], payload_len: usize, ceiling: usize) -> Parsed<AddressCheck> {
    let readable = payload_len.min(ceiling);
    let payload = payload.get(..readable).unwrap_or(payload);
    let wait = |bytes| match bytes <= readable {
        true => Parsed::NeedMore(bytes),
        false => Parsed::Value(AddressCheck::Unread),
    };

    let (mut at, mut seen) = (0, 0_u8);
    while at < payload_len {
        let (code, end) = match section_at(payload, at) {
            Ok(Parsed::Value((code @ HEADER..=PROPERTIES, end))) => (code, end),
            Ok(Parsed::NeedMore(bytes)) => return wait(bytes),
            // No broker looks for an address behind another section, or behind bytes that are none.
            Ok(Parsed::Value(_)) | Err(_) => return Parsed::Value(AddressCheck::Certain),
        };
        let Some(section) = payload.get(at..end) else {
            return wait(end);
        };

        let kind = 1 << (code - HEADER);
        if seen & kind != 0 || !has_one_end(section) {
            return Parsed::Value(AddressCheck::Ambiguous);
        }
        seen |= kind;
        at = end;
    }
    Parsed::Value(AddressCheck::CertainSoFar)
}

/// Whether the payload of a later frame begins with a section behind which no broker looks for `to`.
pub fn ends_addresses(payload: &[u8], payload_len: usize) -> Parsed<bool> {
    match section_at(payload, 0) {
        Ok(Parsed::Value((code, _))) => Parsed::Value(code > PROPERTIES),
        Ok(Parsed::NeedMore(bytes)) if bytes <= payload_len.min(MAX_SECTION_HEAD) => {
            Parsed::NeedMore(bytes)
        }
        _ => Parsed::Value(false),
    }
}

/// Reads the `subject` field as RabbitMQ does for a routing key: a missing subject is empty, and RabbitMQ 3 also
/// accepts a binary one. `None` if the subject cannot be read, so that the message may have any routing key.
pub fn routing_key(payload: &[u8], payload_len: usize, ceiling: usize) -> Parsed<Option<&str>> {
    let field = match message_field(payload, payload_len, ceiling, SUBJECT) {
        Parsed::Value(field) => field,
        Parsed::NeedMore(more) => return Parsed::NeedMore(more),
    };
    Parsed::Value(field.and_then(|field| match field {
        [VBIN8, _, key @ ..] | [VBIN32, _, _, _, _, key @ ..] => str::from_utf8(key).ok(),
        _ => Some(optional(text)(field).ok()?.1.unwrap_or_default()),
    }))
}

/// Reads the fields `message-id` and `correlation-id` in the same way.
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

fn as_text(field: Parsed<Option<&[u8]>>) -> Parsed<Option<&str>> {
    match field {
        Parsed::Value(field) => Parsed::Value(field.and_then(|it| optional(text)(it).ok()?.1)),
        Parsed::NeedMore(more) => Parsed::NeedMore(more),
    }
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
        Ok(answer) => answer,
        Err(_) => Parsed::Value(None),
    }
}

fn walk(payload: &[u8], index: u32) -> Result<Parsed<Option<&[u8]>>, Fault> {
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
            return Ok(Parsed::Value(Some(&[])));
        }
        match value_len(payload.get(value_at..).unwrap_or_default())? {
            Parsed::Value(len) => at = value_at + len,
            Parsed::NeedMore(more) => return Ok(Parsed::NeedMore(value_at + more)),
        }
    }
    Ok(Parsed::Value(None))
}

/// Reads a field of the properties. Their list starts at `list_at`.
fn property(payload: &[u8], list_at: usize, index: u32) -> Result<Parsed<Option<&[u8]>>, Fault> {
    let list = match list(payload.get(list_at..).unwrap_or_default())? {
        Parsed::Value(list) => list,
        Parsed::NeedMore(more) => return Ok(Parsed::NeedMore(list_at + more)),
    };
    if list.count <= index {
        return Ok(Parsed::Value(Some(&[])));
    }
    let end = list_at + list.end;
    let mut at = list_at + list.fields_at;
    let mut field: &[u8] = &[];
    for _ in 0..=index {
        let rest = payload.get(at..end.min(payload.len())).unwrap_or_default();
        let len = match value_len(rest)? {
            Parsed::Value(len) => len,
            Parsed::NeedMore(more) if at + more > end => return Err(Fault::ValueBeyondEnd),
            Parsed::NeedMore(more) => return Ok(Parsed::NeedMore(at + more)),
        };
        field = rest.get(..len).unwrap_or_default();
        at += len;
    }
    Ok(Parsed::Value(Some(field)))
}

/// The codes of the sections that may precede the properties.
const BEFORE_PROPERTIES: [u8; 3] = [HEADER, 0x71, 0x72];
const HEADER: u8 = 0x70;
const PROPERTIES: u8 = 0x73;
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
