//! The content header, which contains the size of the message.

use nom::Parser;
use nom::bytes::complete::take;

use super::fault::{Fault, Malformed};
use super::fields::{longstr, short, shortstr, table};
use super::frame_header::FrameHeader;
use super::table::Table;
use crate::{MessageId, MessageIds, Parsed};

/// A content header (AMQP 0-9-1 §4.2.6.1) without its properties.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ContentHeader {
    /// The length of the body in all its frames, in bytes.
    pub body_size: u64,
    /// The length of the property list in bytes, including any further property flags.
    pub properties_len: usize,
}

impl ContentHeader {
    /// The offset of the property flags from the first byte of the frame.
    pub const PROPERTIES_AT: usize = FrameHeader::LEN + 12;
    /// The only class with a content: basic.
    pub const CLASS: u16 = 60;
    /// The minimum length of the payload, in bytes: class, weight and body size.
    const LEAST: usize = 12;
    /// The length of the property flags in bytes.
    pub(super) const FLAGS_LEN: usize = 2;

    /// The size of the message in bytes: its properties and its body.
    pub fn message_size(&self) -> u64 {
        self.body_size.saturating_add(self.properties_len as u64)
    }
}

/// Reads the content header in the frame at the front of `input`, whose frame header is `header`.
///
/// ```text
///  7          9        11          19               21
/// +----------+--------+-----------+----------------+---------------+
/// | class-id | weight | body size | property flags | property list |   AMQP 0-9-1 §4.2.6.1
/// | 2, 60    | 2, 0   | 8         | 2 or more      |               |
/// +----------+--------+-----------+----------------+---------------+
/// ```
///
/// Waits for the body size, but not for the properties.
#[inline]
pub fn content_header(
    header: &FrameHeader,
    input: &[u8],
) -> Result<Parsed<ContentHeader>, Malformed> {
    if header.payload_len() < ContentHeader::LEAST {
        return Err(Malformed {
            at: 3,
            what: Fault::ContentHeaderTooShort(header.payload_len()),
        });
    }
    let payload = input.get(FrameHeader::LEN..).unwrap_or_default();
    let &[_, _, _, _, b0, b1, b2, b3, b4, b5, b6, b7, ..] = payload else {
        return Ok(Parsed::NeedMore(ContentHeader::PROPERTIES_AT));
    };
    Ok(Parsed::Value(ContentHeader {
        body_size: u64::from_be_bytes([b0, b1, b2, b3, b4, b5, b6, b7]),
        properties_len: header
            .payload_len()
            .saturating_sub(ContentHeader::LEAST + ContentHeader::FLAGS_LEN),
    }))
}

/// Finds the headers table in the properties. `properties` begins with the property flags.
///
/// ```text
/// +----------------+--------------+------------------+---------+
/// | property flags | content-type | content-encoding | headers |   AMQP 0-9-1 §4.2.6.1, §1.8.3
/// | 2              | if bit 15    | if bit 14        | bit 13  |
/// +----------------+--------------+------------------+---------+
/// ```
pub fn headers(properties: &[u8]) -> Option<Table<'_>> {
    let (mut rest, flags) = short(properties).ok()?;
    for bit in [15, 14] {
        if flags & 1 << bit != 0 {
            (rest, _) = shortstr(rest).ok()?;
        }
    }
    let (_, headers) = table(rest).ok()?;
    (flags & 1 << 13 != 0).then_some(headers)
}

/// The additional routing keys to which a broker routes a message with these properties. RabbitMQ (`header_routes`) and
/// LavinMQ (`find_cc_queues`) take only the strings of an array, and refuse a header of another type.
pub fn copies(properties: &[u8]) -> impl Iterator<Item = &[u8]> {
    headers(properties).unwrap_or_default().strings_in(COPIES)
}

/// Whether a broker that knows further types of values could find further routing keys.
pub fn may_hide_copies(properties: &[u8]) -> bool {
    headers(properties).is_some_and(|headers| headers.may_hide_strings_in(COPIES))
}

const COPIES: &[&[u8]] = &[b"CC", b"BCC"];

/// The message-id and the correlation-id in the properties, which begin with the property flags.
///
/// ```text
/// +---------+---------------+----------+----------------+----------+------------+------------+
/// | headers | delivery-mode | priority | correlation-id | reply-to | expiration | message-id |   AMQP 0-9-1 §1.8.3
/// | bit 13  | bit 12        | bit 11   | bit 10         | bit 9    | bit 8      | bit 7      |
/// +---------+---------------+----------+----------------+----------+------------+------------+
/// ```
pub fn message_ids(properties: &[u8]) -> MessageIds<'_> {
    let mut ids = MessageIds::default();
    let Ok((mut rest, flags)) = short(properties) else {
        return ids;
    };

    for bit in (7..=15).rev().filter(|bit| flags & 1 << bit != 0) {
        let field = match bit {
            13 => longstr(rest),
            11 | 12 => take(1_usize).parse(rest),
            _ => shortstr(rest),
        };
        let Ok((behind, value)) = field else { break };
        rest = behind;
        match bit {
            10 => ids.correlation_id = Some(MessageId::Bytes(value)),
            7 => ids.message_id = Some(MessageId::Bytes(value)),
            _ => {}
        }
    }
    ids
}
