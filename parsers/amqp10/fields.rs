//! nom parsers for the fields of complete lists.
//!
//! Fields omitted at the end of a list are null (AMQP 1.0 §1.4), so `optional` and `mandatory`
//! treat the end of the list like a null.

use nom::bytes::complete::take;
use nom::combinator::map_res;
use nom::error::{ErrorKind, FromExternalError, ParseError};
use nom::number::complete::{be_u8, be_u16, be_u32, be_u64};
use nom::{Err, IResult, Parser};

use super::fault::{Fault, Malformed};
use super::value::value_len;
use crate::Parsed;

/// The result of a parser inside a list.
pub(super) type Field<'a, T> = IResult<&'a [u8], T, Offence<'a>>;

/// An error, and the bytes from its position to the end of the list.
#[derive(Debug)]
pub(super) struct Offence<'a> {
    rest: &'a [u8],
    what: Fault,
}

impl<'a> Offence<'a> {
    /// Creates an error that stops alternative parsers from being tried.
    pub(super) fn failure(rest: &'a [u8], what: Fault) -> Err<Self> {
        Err::Failure(Self { rest, what })
    }
}

impl<'a> ParseError<&'a [u8]> for Offence<'a> {
    /// The parsers of nom only fail here if bytes are missing.
    fn from_error_kind(rest: &'a [u8], _: ErrorKind) -> Self {
        Self {
            rest,
            what: Fault::ValueBeyondEnd,
        }
    }

    fn append(_: &'a [u8], _: ErrorKind, other: Self) -> Self {
        other
    }
}

impl<'a> FromExternalError<&'a [u8], Fault> for Offence<'a> {
    fn from_external_error(rest: &'a [u8], _: ErrorKind, what: Fault) -> Self {
        Self { rest, what }
    }
}

/// Converts the result of a parser for a list. `end` is the offset of the end of the list in the
/// frame.
pub(super) fn finish<T>(end: usize, answer: Field<'_, T>) -> Result<T, Malformed> {
    let offence = match answer {
        Ok((_, value)) => return Ok(value),
        Err(Err::Error(offence) | Err::Failure(offence)) => offence,
        Err(Err::Incomplete(_)) => Offence {
            rest: &[],
            what: Fault::ValueBeyondEnd,
        },
    };
    Err(Malformed {
        at: end - offence.rest.len(),
        what: offence.what,
    })
}

/// Reads a field that may be null or omitted.
pub(super) fn optional<'a, T>(
    mut parser: impl FnMut(&'a [u8]) -> Field<'a, T>,
) -> impl FnMut(&'a [u8]) -> Field<'a, Option<T>> {
    move |input| match input {
        [] => Ok((input, None)),
        [NULL, rest @ ..] => Ok((rest, None)),
        _ => parser(input).map(|(rest, value)| (rest, Some(value))),
    }
}

/// Reads a field that must have a value.
pub(super) fn mandatory<'a, T>(
    parser: impl FnMut(&'a [u8]) -> Field<'a, T>,
) -> impl FnMut(&'a [u8]) -> Field<'a, T> {
    let mut parser = optional(parser);
    move |input| match parser(input)? {
        (rest, Some(value)) => Ok((rest, value)),
        (_, None) => Err(Offence::failure(input, Fault::MandatoryMissing)),
    }
}

/// Reads a value of any type, with its constructor.
pub(super) fn any(input: &[u8]) -> Field<'_, &[u8]> {
    match value_len(input) {
        Ok(Parsed::Value(len)) => take(len).parse(input),
        Ok(Parsed::NeedMore(_)) => Err(Offence::failure(input, Fault::ValueBeyondEnd)),
        Err(what) => Err(Offence::failure(input, what)),
    }
}

/// Reads a value with `reader`. Errors are reported at the position of the value's constructor.
pub(super) fn nested<'a, T>(
    reader: impl FnMut(&'a [u8]) -> Result<T, Fault>,
) -> impl FnMut(&'a [u8]) -> Field<'a, T> {
    let mut parser = map_res(any, reader);
    move |input| parser.parse(input)
}

/// Reads a boolean (AMQP 1.0 §1.6.2): 0x41 true, 0x42 false, or 0x56 and a byte.
pub(super) fn boolean(input: &[u8]) -> Field<'_, bool> {
    match input {
        [0x41, rest @ ..] | [0x56, 0x01, rest @ ..] => Ok((rest, true)),
        [0x42, rest @ ..] | [0x56, 0x00, rest @ ..] => Ok((rest, false)),
        _ => Err(Offence::failure(input, Fault::UnexpectedType)),
    }
}

/// Reads a ubyte (AMQP 1.0 §1.6.3).
pub(super) fn ubyte(input: &[u8]) -> Field<'_, u8> {
    match be_u8(input)? {
        (rest, 0x50) => be_u8(rest),
        _ => Err(Offence::failure(input, Fault::UnexpectedType)),
    }
}

/// Reads a ushort (AMQP 1.0 §1.6.4).
pub(super) fn ushort(input: &[u8]) -> Field<'_, u16> {
    match be_u8(input)? {
        (rest, 0x60) => be_u16(rest),
        _ => Err(Offence::failure(input, Fault::UnexpectedType)),
    }
}

/// Reads a uint (AMQP 1.0 §1.6.5): 0x43 zero, 0x52 smalluint, 0x70.
pub(super) fn uint(input: &[u8]) -> Field<'_, u32> {
    match be_u8(input)? {
        (rest, 0x43) => Ok((rest, 0)),
        (rest, 0x52) => be_u8.map(u32::from).parse(rest),
        (rest, 0x70) => be_u32(rest),
        _ => Err(Offence::failure(input, Fault::UnexpectedType)),
    }
}

/// Reads a ulong (AMQP 1.0 §1.6.6): 0x44 zero, 0x53 smallulong, 0x80.
pub(super) fn ulong(input: &[u8]) -> Field<'_, u64> {
    match be_u8(input)? {
        (rest, 0x44) => Ok((rest, 0)),
        (rest, 0x53) => be_u8.map(u64::from).parse(rest),
        (rest, 0x80) => be_u64(rest),
        _ => Err(Offence::failure(input, Fault::UnexpectedType)),
    }
}

/// Reads a binary (AMQP 1.0 §1.6.19): 0xA0 vbin8, 0xB0 vbin32.
pub(super) fn binary(input: &[u8]) -> Field<'_, &[u8]> {
    match be_u8(input)? {
        (rest, 0xA0) => short(rest),
        (rest, 0xB0) => long(rest),
        _ => Err(Offence::failure(input, Fault::UnexpectedType)),
    }
}

/// Reads a string or a symbol (AMQP 1.0 §1.6.20, §1.6.21): 0xA1 str8, 0xB1 str32, 0xA3 sym8, 0xB3
/// sym32.
///
/// Some peers confuse the two types, and most receivers accept either, as this function does.
pub(super) fn text(input: &[u8]) -> Field<'_, &str> {
    let (rest, bytes) = match be_u8(input)? {
        (rest, 0xA1 | 0xA3) => short(rest)?,
        (rest, 0xB1 | 0xB3) => long(rest)?,
        _ => return Err(Offence::failure(input, Fault::UnexpectedType)),
    };
    match std::str::from_utf8(bytes) {
        Ok(text) => Ok((rest, text)),
        Err(_) => Err(Offence::failure(input, Fault::NotUtf8)),
    }
}

/// Reads a number of a restricted type. `of` returns `None` for values that are not allowed.
pub(super) fn choice<'a, T>(of: impl Fn(u8) -> Option<T>) -> impl FnMut(&'a [u8]) -> Field<'a, T> {
    move |input| {
        let (rest, code) = ubyte(input)?;
        match of(code) {
            Some(value) => Ok((rest, value)),
            None => Err(Offence::failure(input, Fault::UnknownChoice)),
        }
    }
}

fn short(input: &[u8]) -> Field<'_, &[u8]> {
    let (rest, len) = be_u8(input)?;
    take(len).parse(rest)
}

fn long(input: &[u8]) -> Field<'_, &[u8]> {
    let (rest, len) = be_u32(input)?;
    take(len).parse(rest)
}

/// The constructor of null (AMQP 1.0 §1.6.1).
pub(super) const NULL: u8 = 0x40;
