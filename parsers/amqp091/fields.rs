//! nom parsers for the arguments of methods in complete frames.

use nom::bytes::complete::take;
use nom::number::complete::{be_u8, be_u16, be_u32, be_u64};
use nom::{Err, IResult, Parser};

use super::fault::{Fault, Malformed};
use super::table::Table;

/// The result of a parser inside the arguments of a method. It fails only if bytes are missing.
pub(super) type Field<'a, T> = IResult<&'a [u8], T>;

/// Converts the result of a parser for all arguments. `end` is the offset of their end in the
/// frame. Bytes after the last argument are an error.
pub(super) fn all<T>(end: usize, answer: Field<'_, T>) -> Result<T, Malformed> {
    match answer {
        Ok((rest, _)) if !rest.is_empty() => Err(Malformed {
            at: end - rest.len(),
            what: Fault::TrailingOctets,
        }),
        answer => first(end, answer),
    }
}

/// Like [`all`], but accepts further arguments after the parsed ones.
pub(super) fn first<T>(end: usize, answer: Field<'_, T>) -> Result<T, Malformed> {
    let rest_len = match answer {
        Ok((_, value)) => return Ok(value),
        Err(Err::Error(error) | Err::Failure(error)) => error.input.len(),
        Err(Err::Incomplete(_)) => 0,
    };
    Err(Malformed {
        at: end - rest_len,
        what: Fault::ArgumentBeyondEnd,
    })
}

/// Reads an octet (AMQP 0-9-1 §4.2.5.1), which may also hold up to eight bits (§4.2.5.2).
#[inline]
pub(super) fn octet(input: &[u8]) -> Field<'_, u8> {
    be_u8(input)
}

/// Reads a short integer.
#[inline]
pub(super) fn short(input: &[u8]) -> Field<'_, u16> {
    be_u16(input)
}

/// Reads a long integer.
#[inline]
pub(super) fn long(input: &[u8]) -> Field<'_, u32> {
    be_u32(input)
}

/// Reads a long long integer.
#[inline]
pub(super) fn longlong(input: &[u8]) -> Field<'_, u64> {
    be_u64(input)
}

/// Reads a short string (AMQP 0-9-1 §4.2.5.3).
#[inline]
pub(super) fn shortstr(input: &[u8]) -> Field<'_, &[u8]> {
    let (rest, len) = octet(input)?;
    take(len).parse(rest)
}

/// Reads a long string (AMQP 0-9-1 §4.2.5.3).
pub(super) fn longstr(input: &[u8]) -> Field<'_, &[u8]> {
    let (rest, len) = long(input)?;
    take(len).parse(rest)
}

/// Reads a field table (AMQP 0-9-1 §4.2.5.5) without parsing its fields.
pub(super) fn table(input: &[u8]) -> Field<'_, Table<'_>> {
    let (rest, bytes) = longstr(input)?;
    Ok((rest, Table(bytes)))
}
