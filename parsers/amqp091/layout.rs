//! Checks that the fields of a client's method or content header end where their frame does.
//!
//! Some brokers read the fields and a frame-end, and ignore the frame's size. If the two disagreed, they would find
//! other frames in the stream than sizegate does. The values are not checked. A table counts as a long string, because
//! brokers skip it by its length.

use super::content_header::ContentHeader;
use super::fault::{Fault, Malformed};
use super::frame_header::{FrameHeader, FrameType};
use super::method::MethodId;
use super::protocol_header::Version;
use crate::Parsed;

/// The fields of a frame, as far as they are not checked yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameFields {
    /// The fields that may follow.
    fields: &'static [Field],
    /// A bit for each of them that is present, from the highest bit down.
    present: u16,
    /// The offset of the next field from the first byte of the frame; `at <= end`.
    at: usize,
    /// The offset of the frame-end.
    end: usize,
}

/// How the length of a field is found (AMQP 0-9-1 §4.2.5).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Field {
    /// Integers and bits, with so many bytes in all.
    Fixed(u8),
    ShortString,
    LongString,
}

impl FrameFields {
    /// The fields of the method or content header at the front of `input`. Waits for at most 21 bytes.
    pub fn new(
        version: Version,
        header: &FrameHeader,
        input: &[u8],
    ) -> Result<Parsed<Self>, Malformed> {
        let end = header.end_at();
        let at = match header.frame_type {
            FrameType::Method => FrameHeader::LEN + 4,
            _ => ContentHeader::PROPERTIES_AT + ContentHeader::FLAGS_LEN,
        };
        if at > end {
            return Err(fault(FrameHeader::LEN, Fault::ArgumentBeyondEnd));
        }
        let Some(&[.., a, b, c, d]) = input.get(..at) else {
            return Ok(Parsed::NeedMore(at));
        };

        let last = u16::from_be_bytes([c, d]);
        let (fields, present) = match header.frame_type {
            FrameType::Method => {
                let id = MethodId::of(u16::from_be_bytes([a, b]), last);
                let unknown = fault(FrameHeader::LEN, Fault::UnknownMethod(id.class, id.method));
                (arguments(version, id).ok_or(unknown)?, u16::MAX)
            }
            _ => (&PROPERTIES[..], last),
        };
        Ok(Parsed::Value(Self {
            fields,
            present,
            at,
            end,
        }))
    }

    /// The bytes of the frame that are checked.
    pub fn checked(&self) -> usize {
        self.at
    }

    /// The bytes before the frame-end that are not checked.
    pub fn left(&self) -> usize {
        self.end - self.at
    }

    /// Checks the fields up to the end of the next long string, without waiting for the text of that string. `input`
    /// begins with the next field. Fails if the frame has more bytes left than the remaining fields can have.
    pub fn check_next(mut self, input: &[u8]) -> Result<Parsed<Self>, Malformed> {
        let start = self.at;
        while let Some((&field, later)) = self.fields.split_first() {
            let is_present = self.present & 0x8000 != 0;
            self.fields = later;
            self.present <<= 1;
            if !is_present {
                continue;
            }

            let offset = self.at - start;
            let len = match (field, input.get(offset..).unwrap_or_default()) {
                _ if field.min_len() > self.left() => field.min_len(),
                (Field::Fixed(len), _) => len.into(),
                (Field::ShortString, &[len, ..]) => 1 + usize::from(len),
                (Field::LongString, &[a, b, c, d, ..]) => {
                    (u32::from_be_bytes([a, b, c, d]) as usize).saturating_add(4)
                }
                _ => return Ok(Parsed::NeedMore(offset + field.min_len())),
            };
            if len > self.left() {
                return Err(fault(self.at, Fault::ArgumentBeyondEnd));
            }
            self.at += len;
            if field == Field::LongString {
                break;
            }
        }

        let longest = self.fields.iter().map(|field| field.max_len());
        match self.left() <= longest.fold(0, usize::saturating_add) {
            true => Ok(Parsed::Value(self)),
            false => Err(fault(self.at, Fault::TrailingOctets)),
        }
    }

    /// Checks all remaining fields. `input` begins with the next one, and reaches the frame-end.
    pub fn check_all(mut self, input: &[u8]) -> Result<(), Malformed> {
        let start = self.at;
        loop {
            let rest = input.get(self.at - start..).unwrap_or_default();
            match self.check_next(rest)? {
                Parsed::Value(next) if next.fields.is_empty() => return Ok(()),
                Parsed::Value(next) => self = next,
                Parsed::NeedMore(_) => return Err(fault(self.at, Fault::ArgumentBeyondEnd)),
            }
        }
    }
}

impl Field {
    fn min_len(self) -> usize {
        match self {
            Self::Fixed(len) => len.into(),
            Self::ShortString => 1,
            Self::LongString => 4,
        }
    }

    fn max_len(self) -> usize {
        match self {
            Self::Fixed(len) => len.into(),
            Self::ShortString => 256,
            Self::LongString => usize::MAX,
        }
    }
}

/// Checks the fields of a complete method or content header.
pub fn check_fields(version: Version, header: &FrameHeader, frame: &[u8]) -> Result<(), Malformed> {
    let check = |version| match FrameFields::new(version, header, frame)? {
        Parsed::Value(fields) => fields.check_all(frame.get(fields.at..).unwrap_or_default()),
        Parsed::NeedMore(at) => Err(fault(at, Fault::ArgumentBeyondEnd)),
    };
    // Qpid's clients and brokers give basic.consume its arguments in 0-8 too.
    let is_consume = frame.get(FrameHeader::LEN..FrameHeader::LEN + 4) == Some(&[0, 60, 0, 20]);
    match check(version) {
        Err(_) if is_consume && version == Version::V08 => check(Version::V091),
        result => result,
    }
}

/// A faster [`check_fields`] for the property flags and the properties of a complete content header.
#[inline(always)]
pub fn properties_fit(properties: &[u8]) -> bool {
    behind_properties(properties).is_some_and(<[u8]>::is_empty)
}

/// Skips the [`PROPERTIES`] group by group, because a step for each of them would cost half as much as the message.
#[inline(always)]
fn behind_properties(properties: &[u8]) -> Option<&[u8]> {
    let (&[high, low], mut rest) = properties.split_first_chunk()?;
    if high & 0xE0 != 0 {
        rest = skip_short_strings(high & 0xC0, rest)?;
        if high & 0x20 != 0 {
            let (&len, table) = rest.split_first_chunk()?;
            rest = table.get(u32::from_be_bytes(len) as usize..)?;
        }
    }
    rest = rest.get(usize::from((high >> 4 & 1) + (high >> 3 & 1))..)?;

    if high & 0x07 | low != 0 {
        rest = skip_short_strings(high & 0x07 | low & 0x80, rest)?;
        if low & 0x40 != 0 {
            rest = rest.get(8..)?;
        }
        rest = skip_short_strings(low & 0x3C, rest)?;
    }
    Some(rest)
}

/// Skips a short string for each bit that is set.
#[inline(always)]
fn skip_short_strings(mut flags: u8, mut input: &[u8]) -> Option<&[u8]> {
    while flags != 0 {
        let (&len, text) = input.split_first()?;
        input = text.get(usize::from(len)..)?;
        flags &= flags - 1;
    }
    Some(input)
}

/// The arguments of each method that a client may send, including the extensions of RabbitMQ and Qpid.
fn arguments(version: Version, id: MethodId) -> Option<&'static [Field]> {
    use Field::{Fixed, LongString as Long, ShortString as Short};
    const CLOSE: &[Field] = &[Fixed(2), Short, Fixed(4)];

    Some(match (id.class, id.method) {
        _ if id == MethodId::connection_close(version) => CLOSE,
        _ if id == MethodId::connection_close_ok(version) => &[],
        (10, 11) => &[Long, Short, Long, Short], // connection.start-ok
        (10, 21) => &[Long],                     // connection.secure-ok
        (10, 31) => &[Fixed(8)],                 // connection.tune-ok
        (10, 40) => &[Short, Short, Fixed(1)],   // connection.open
        (10, 60) => &[Short],                    // connection.blocked
        (10, 61) => &[],                         // connection.unblocked
        (10, 70) => &[Long, Short],              // connection.update-secret

        (20, 10) => &[Short],           // channel.open
        (20, 20 | 21) => &[Fixed(1)],   // channel.flow, flow-ok
        (20, 40) => CLOSE,              // channel.close
        (20, 41) => &[],                // channel.close-ok
        (30, 10) => &[Short, Fixed(1)], // access.request

        (40, 10) => &[Fixed(2), Short, Short, Fixed(1), Long], // exchange.declare
        (40, 20) => &[Fixed(2), Short, Fixed(1)],              // exchange.delete
        (40, 22) => &[Short, Short, Short],                    // exchange.bound
        (40, 30 | 40) => &[Fixed(2), Short, Short, Short, Fixed(1), Long], // exchange.bind, unbind

        (50, 10) => &[Fixed(2), Short, Fixed(1), Long], // queue.declare
        (50, 20) => &[Fixed(2), Short, Short, Short, Fixed(1), Long], // queue.bind
        (50, 30 | 40) => &[Fixed(2), Short, Fixed(1)],  // queue.purge, delete
        (50, 50) => &[Fixed(2), Short, Short, Short, Long], // queue.unbind

        (60, 10) => &[Fixed(7)], // basic.qos
        (60, 20) if version == Version::V08 => &[Fixed(2), Short, Short, Fixed(1)],
        (60, 20) => &[Fixed(2), Short, Short, Fixed(1), Long], // basic.consume
        (60, 30) => &[Short, Fixed(1)],                        // basic.cancel
        (60, 31) => &[Short],                                  // basic.cancel-ok
        (60, 40) => &[Fixed(2), Short, Short, Fixed(1)],       // basic.publish
        (60, 70) => &[Fixed(2), Short, Fixed(1)],              // basic.get
        (60, 80 | 90 | 120) => &[Fixed(9)],                    // basic.ack, reject, nack
        (60, 100 | 102 | 110) => &[Fixed(1)],                  // the three forms of basic.recover
        (60, 200) => &[Short, Fixed(5)],                       // basic.credit of RabbitMQ 3

        (85, 10) => &[Fixed(1)],   // confirm.select
        (90, 10 | 20 | 30) => &[], // tx.select, commit, rollback
        _ => return None,
    })
}

fn fault(at: usize, what: Fault) -> Malformed {
    Malformed { at, what }
}

/// The properties of the class basic, in the order of their flags (AMQP 0-9-1 §4.2.6.1).
const PROPERTIES: [Field; 14] = [
    Field::ShortString, // content-type
    Field::ShortString, // content-encoding
    Field::LongString,  // headers
    Field::Fixed(1),    // delivery-mode
    Field::Fixed(1),    // priority
    Field::ShortString, // correlation-id
    Field::ShortString, // reply-to
    Field::ShortString, // expiration
    Field::ShortString, // message-id
    Field::Fixed(8),    // timestamp
    Field::ShortString, // type
    Field::ShortString, // user-id
    Field::ShortString, // app-id
    Field::ShortString, // reserved
];

#[cfg(test)]
#[test]
fn both_checks_of_the_properties_agree_on_all_flags() {
    for flags in 0..=u16::MAX {
        // With zeros, each string is empty. With twos, a string has three bytes and a table does not fit.
        for (len, byte) in (0..48).flat_map(|len| [(len, 0), (len, 2)]) {
            let mut frame = vec![0; ContentHeader::PROPERTIES_AT];
            frame.extend(flags.to_be_bytes());
            frame.resize(frame.len() + len, byte);
            let header = FrameHeader {
                frame_type: FrameType::Header,
                channel: super::Channel(1),
                size: (frame.len() - FrameHeader::LEN) as u32,
            };
            let fits = check_fields(Version::V091, &header, &frame).is_ok();
            assert_eq!(properties_fit(&frame[ContentHeader::PROPERTIES_AT..]), fits);
        }
    }
}
