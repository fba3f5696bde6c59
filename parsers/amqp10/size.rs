//! Reads the size of a message from its first bytes.

use super::descriptor::{Described, descriptor};
use super::fault::Fault;
use super::message::{FOOTER, HEADER};
use super::value::announced_len;
use crate::Parsed;

/// Reads the size of a message up to the end of the first section of its body. `payload` is the
/// beginning of its payload.
///
/// ```text
/// +-----------------+-----+------------+-------------+------+---------+--------+
/// | sections 0x70.. | ... | 0x00 0x5_ _| constructor | size | payload | footer |   AMQP 1.0 §3.2
/// +-----------------+-----+------------+-------------+------+---------+--------+
///                         body: data 0x75, sequence 0x76, value 0x77    ^ not read
/// ```
///
/// The message is larger than the returned size only if a footer or more body sections follow.
/// `NeedMore` counts bytes of payload, and may ask for more bytes than a message without a body
/// has. `None` if the payload is not a readable message: its size is then known only at its end.
pub fn message_size(payload: &[u8]) -> Parsed<Option<u64>> {
    match walk(payload, &mut 0) {
        Ok(Parsed::Value(size)) => Parsed::Value(Some(size as u64)),
        Ok(Parsed::NeedMore(bytes)) => Parsed::NeedMore(bytes),
        Err(_) => Parsed::Value(None),
    }
}

/// The size that a message has at least, by the sections before its body whose lengths are in `payload`.
pub fn size_before_body(payload: &[u8]) -> u64 {
    let mut end = 0;
    walk(payload, &mut end).map_or(0, |_| end as u64)
}

/// The bytes in front of the contents of the body, which brokers add or change. ActiveMQ Classic even adds properties, and
/// RabbitMQ puts the body of another protocol into a data section.
///
/// That is up to `most` bytes of the sections before the body, and the head of a data section behind them. A broker that
/// converts a message writes such sections, so a message that begins with its body has no envelope.
pub fn envelope_len(payload: &[u8], most: usize) -> Parsed<usize> {
    let mut at = 0;
    while at <= most {
        match section_at(payload, at) {
            Ok(Parsed::Value((HEADER..BODY_FIRST, end))) => at = end,
            Ok(Parsed::NeedMore(bytes)) if bytes <= most + MAX_SECTION_HEAD => {
                return Parsed::NeedMore(bytes);
            }
            _ => break,
        }
    }

    let data_head = match payload.get(at..) {
        _ if at == 0 || at > most => 0,
        Some([0x00, 0x53, BODY_FIRST, 0xA0, ..]) => 5,
        Some([0x00, 0x53, BODY_FIRST, 0xB0, ..]) => MAX_DATA_HEAD,
        _ => 0,
    };
    Parsed::Value(at.min(most) + data_head)
}

/// `before_body` is set to the end of each section before the body.
fn walk(payload: &[u8], before_body: &mut usize) -> Result<Parsed<usize>, Fault> {
    for _ in 0..MOST_SECTIONS {
        let (code, end) = match section_at(payload, *before_body)? {
            Parsed::Value(section) => section,
            Parsed::NeedMore(bytes) => return Ok(Parsed::NeedMore(bytes)),
        };
        match code {
            BODY_FIRST..=BODY_LAST => return Ok(Parsed::Value(end)),
            HEADER..BODY_FIRST | FOOTER => *before_body = end,
            _ => break,
        }
    }
    Err(Fault::UnexpectedPerformative)
}

/// The code and the end of the section that begins at this offset.
#[inline(always)]
fn section_at(payload: &[u8], at: usize) -> Result<Parsed<(u8, usize)>, Fault> {
    let (code, value_at) = match descriptor(payload.get(at..).unwrap_or_default())? {
        Parsed::Value(Described::Known { code, value_at }) => (code, at + value_at),
        Parsed::Value(Described::Unknown) => return Err(Fault::UnexpectedPerformative),
        Parsed::NeedMore(more) => return Ok(Parsed::NeedMore(at.saturating_add(more))),
    };
    Ok(
        match announced_len(payload.get(value_at..).unwrap_or_default())? {
            Parsed::Value(len) => Parsed::Value((code, value_at.saturating_add(len))),
            Parsed::NeedMore(more) => Parsed::NeedMore(value_at.saturating_add(more)),
        },
    )
}

/// The descriptor, the constructor and the size of a data section, as brokers write them.
pub const MAX_DATA_HEAD: usize = 8;
/// Enough for the longest symbolic descriptor, a constructor and a size.
const MAX_SECTION_HEAD: usize = 64;
/// The number of section types, of which each may occur once. rhea writes the footer before the
/// body.
const MOST_SECTIONS: usize = 7;
/// The code of data, which is followed by those of amqp-sequence and amqp-value.
const BODY_FIRST: u8 = 0x75;
const BODY_LAST: u8 = 0x77;
