//! Finds the performative in a frame, and gives access to its encoded fields.

use std::fmt;

use super::descriptor::{Described, Descriptor, descriptor};
use super::fault::{Fault, Malformed};
use super::fields::{Field, finish};
use super::frame_header::FrameHeader;
use super::list::{check_fields, list};
use super::value::value_len;
use crate::Parsed;

/// A performative (AMQP 1.0 §2.7) or the body of a SASL frame (§5.3.3), with its frame.
///
/// The number of fields is checked, but not their values: these are read by the method for the
/// performative, such as [`Performative::attach`]. The debug output omits the bytes of the frame,
/// which may contain credentials.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Performative<'a> {
    /// The frame header.
    pub header: FrameHeader,
    /// The type of the performative.
    pub descriptor: Descriptor,
    /// The offset in the frame at which the performative ends and the payload begins.
    ///
    /// If the descriptor is unknown, this is the offset of the body, all of which is opaque.
    pub payload_at: usize,
    /// The bytes of the frame before `payload_at`.
    pub(super) head: &'a [u8],
    /// The offset of the list. `header.body_at() <= list_at <= fields_at <= payload_at`.
    pub(super) list_at: usize,
    /// The offset of the first field.
    pub(super) fields_at: usize,
    /// The number of fields.
    pub(super) count: u32,
}

impl<'a> Performative<'a> {
    /// The length of the payload in bytes.
    pub fn payload_len(&self) -> usize {
        self.header.frame_len() - self.payload_at
    }

    /// Iterates over the encoded fields, including their constructors. A null is the byte 0x40.
    pub fn fields(&self) -> Fields<'a> {
        Fields {
            rest: self.field_octets(),
        }
    }

    /// Returns the encoded field with this index; `None` if the list is shorter.
    pub fn field(&self, index: usize) -> Option<&'a [u8]> {
        self.fields().nth(index)
    }

    /// All encoded fields as one slice.
    pub(super) fn field_octets(&self) -> &'a [u8] {
        self.head.get(self.fields_at..).unwrap_or_default()
    }

    /// Reads the fields with `grammar`, if the performative is the expected one.
    pub(super) fn read<T>(
        &self,
        descriptor: Descriptor,
        grammar: impl FnOnce(&'a [u8]) -> Field<'a, T>,
    ) -> Result<T, Malformed> {
        if self.descriptor != descriptor {
            return Err(Malformed {
                at: self.header.body_at(),
                what: Fault::UnexpectedPerformative,
            });
        }
        finish(self.payload_at, grammar(self.field_octets()))
    }
}

impl fmt::Debug for Performative<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Performative")
            .field("header", &self.header)
            .field("descriptor", &self.descriptor)
            .field("count", &self.count)
            .field("payload_at", &self.payload_at)
            .finish_non_exhaustive()
    }
}

/// An iterator over the encoded fields of a performative.
#[derive(Clone)]
pub struct Fields<'a> {
    rest: &'a [u8],
}

impl<'a> Fields<'a> {
    /// The remaining fields as one slice.
    pub(super) fn rest(&self) -> &'a [u8] {
        self.rest
    }
}

impl<'a> Iterator for Fields<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        let Ok(Parsed::Value(len)) = value_len(self.rest) else {
            return None;
        };
        let (field, rest) = self.rest.split_at_checked(len)?;
        self.rest = rest;
        Some(field)
    }
}

/// Reads the performative in the frame at the front of `input`. `header` is the header of that
/// frame.
///
/// ```text
/// +--------------+-----------------+------+------------+---------------------+---------+
/// | frame header | extended header | 0x00 | descriptor | list                | payload |
/// | 8            | 4 * DOFF - 8    | 1    | 2 and more | 1, or 3, 9 and more |         |
/// +--------------+-----------------+------+------------+---------------------+---------+
///                                   AMQP 1.0 §2.3.2, §1.4
/// ```
///
/// A performative that extends beyond `ceiling`, counted from the first byte of the frame, is
/// malformed. So this function waits for at most `ceiling` bytes, or for 1,100 if `ceiling` is
/// smaller. `input` may contain more than the frame. An empty frame has no performative: see
/// [`FrameHeader::is_empty`]. If the descriptor is unknown, the rest of the body is neither awaited
/// nor checked.
pub fn performative<'a>(
    header: &FrameHeader,
    input: &'a [u8],
    ceiling: usize,
) -> Result<Parsed<Performative<'a>>, Malformed> {
    let frame_len = header.frame_len();
    let body_at = header.body_at();
    let frame = input.get(..frame_len).unwrap_or(input);
    let malformed = |at, what| Err(Malformed { at, what });

    let wait = |at, until| {
        // If the performative does not fit into the frame, the error is reported once the frame is
        // complete.
        let until = if frame.len() < frame_len {
            frame_len.min(until)
        } else {
            until
        };
        if until > frame_len {
            malformed(at, Fault::ValueBeyondEnd)
        } else {
            Ok(Parsed::NeedMore(until))
        }
    };

    let body = frame.get(body_at..).unwrap_or_default();
    let (code, value_at) = match descriptor(body) {
        Ok(Parsed::Value(Described::Known { code, value_at })) => (code, value_at),
        Ok(Parsed::Value(Described::Unknown)) => return Ok(unknown(header, frame)),
        Ok(Parsed::NeedMore(more)) => return wait(body_at, body_at + more),
        Err(what) => return malformed(body_at, what),
    };
    let descriptor = Descriptor::from_code(code);
    if descriptor == Descriptor::Unknown {
        return Ok(unknown(header, frame));
    }

    let list_at = body_at + value_at;
    let list = match list(frame.get(list_at..).unwrap_or_default()) {
        Ok(Parsed::Value(list)) => list,
        Ok(Parsed::NeedMore(more)) => return wait(list_at, list_at + more),
        Err(what) => return malformed(list_at, what),
    };

    let fields_at = list_at + list.fields_at;
    let end = list_at + list.end;
    if end > frame_len {
        return malformed(list_at, Fault::ValueBeyondEnd);
    }
    if end > ceiling {
        return malformed(list_at, Fault::OverCeiling);
    }

    let (Some(head), Some(fields)) = (frame.get(..end), frame.get(fields_at..end)) else {
        return Ok(Parsed::NeedMore(end));
    };
    if let Err((at, what)) = check_fields(fields, list.count) {
        return malformed(fields_at + at, what);
    }

    Ok(Parsed::Value(Performative {
        header: *header,
        descriptor,
        payload_at: end,
        head,
        list_at,
        fields_at,
        count: list.count,
    }))
}

/// The result for a frame with an unknown descriptor.
fn unknown<'a>(header: &FrameHeader, frame: &'a [u8]) -> Parsed<Performative<'a>> {
    let end = header.body_at();
    Parsed::Value(Performative {
        header: *header,
        descriptor: Descriptor::Unknown,
        payload_at: end,
        head: frame.get(..end).unwrap_or(frame),
        list_at: end,
        fields_at: end,
        count: 0,
    })
}
