//! Checks that the size of each list, map and array within a value agrees with its contents.
//!
//! sizegate skips a nested value by its size, but proton-j reads as many elements as its count says. If the two
//! disagreed, that broker would take other bytes for the later fields, and the rest of the value for a payload.
//!
//! Before 0.35, proton-j also finds another end in three kinds of values whose sizes are right. Other brokers read these,
//! and Azure's clients write the first, so only [`has_one_end`] rules them out:
//!
//! | value | proton-j reads |
//! | --- | --- |
//! | an empty array without a constructor | the next byte as that constructor |
//! | an `accepted` whose list has elements | only the head of that list |
//! | an array whose constructor has a second descriptor | a constructor for each element, if the inner type has a fast path |

use super::descriptor::{Descriptor, described};
use super::fault::{Fault, Malformed};
use super::list::fields_of;
use super::performative::Performative;

/// How a value is read.
#[derive(Clone, Copy, Debug)]
struct Reading {
    /// The further levels that it may have.
    depth: u8,
    /// Whether the values in the table above are faults.
    is_strict: bool,
}

impl Performative<'_> {
    /// Checks that all values end where their sizes say, and that only a transfer has a payload (AMQP 1.0 §2.3.2).
    pub fn check_sizes(&self) -> Result<(), Malformed> {
        if self.payload_len() > 0 && self.descriptor != Descriptor::Transfer {
            return Err(Malformed {
                at: self.payload_at,
                what: Fault::BytesAfterPerformative,
            });
        }

        let mut rest = self.field_octets();
        while !rest.is_empty() {
            rest = skip_value(rest, BY_SIZES).map_err(|what| Malformed {
                at: self.payload_at - rest.len(),
                what,
            })?;
        }
        Ok(())
    }
}

/// Whether each known broker finds the end of this complete value where its size says.
pub(super) fn has_one_end(value: &[u8]) -> bool {
    let strict = Reading {
        is_strict: true,
        ..BY_SIZES
    };
    skip_value(value, strict).is_ok_and(<[u8]>::is_empty)
}

/// Returns the bytes behind the value at the front of `input`.
fn skip_value(input: &[u8], reading: Reading) -> Result<&[u8], Fault> {
    let (code, data) = constructor(input, reading)?;
    skip_data(code, data, reading)
}

/// Returns the format code, behind any descriptors, and the bytes behind it (AMQP 1.0 §1.2).
#[inline(always)]
fn constructor(mut input: &[u8], reading: Reading) -> Result<(u8, &[u8]), Fault> {
    loop {
        match input {
            [0x00, ..] if reading.is_strict && is_filled_acceptance(input) => {
                return Err(Fault::AmbiguousEnd);
            }
            [0x00, descriptor @ ..] => input = skip_value(descriptor, reading.deeper()?)?,
            [code, data @ ..] => return Ok((*code, data)),
            [] => return Err(Fault::ListDisagrees),
        }
    }
}

/// Returns the bytes behind the data of a value with this format code.
#[inline(always)]
fn skip_data(code: u8, data: &[u8], reading: Reading) -> Result<&[u8], Fault> {
    let (len, data) = match code >> 4 {
        0x4 => return Ok(data),
        category @ 0x5..=0x9 => (1 << (category - 0x5), data),
        0xA..=0xF => number(code, data)?,
        _ => return Err(Fault::UnknownConstructor),
    };
    let (contents, rest) = data.split_at_checked(len).ok_or(Fault::ListDisagrees)?;
    if code >= 0xC0 {
        check_elements(code, contents, reading.deeper()?)?;
    }
    Ok(rest)
}

/// Checks that a count and so many elements fill the contents of a list, a map or an array.
#[inline(never)]
fn check_elements(code: u8, contents: &[u8], reading: Reading) -> Result<(), Fault> {
    let (count, mut rest) = number(code, contents)?;
    let is_array = code >= 0xE0;

    // Some libraries omit the constructor of an empty array.
    if is_array && (count > 0 || !rest.is_empty() || reading.is_strict) {
        if let [0x00, descriptor @ ..] = rest {
            rest = skip_value(descriptor, reading.deeper()?)?;
            if reading.is_strict && rest.starts_with(&[0x00]) {
                return Err(Fault::AmbiguousEnd);
            }
        }
        let element;
        (element, rest) = constructor(rest, reading)?;
        // Any number of elements without data fits, so they are not counted one by one.
        let has_data = element >> 4 != 0x4;
        for _ in 0..if has_data { count } else { 0 } {
            rest = skip_data(element, rest, reading)?;
        }
    } else {
        for _ in 0..count {
            rest = skip_value(rest, reading)?;
        }
    }

    // A reader of maps takes pairs, and would leave the last value of an odd count to the next field.
    let is_odd_map = matches!(code, 0xC1 | 0xD1) && count % 2 == 1;
    match rest.is_empty() && !is_odd_map {
        true => Ok(()),
        false => Err(Fault::ListDisagrees),
    }
}

/// Reads a size or a count, which has one byte in the categories 0xA, 0xC and 0xE, and four in the others.
fn number(code: u8, input: &[u8]) -> Result<(usize, &[u8]), Fault> {
    match (code & 0x10, input) {
        (0, &[number, ref rest @ ..]) => Ok((number.into(), rest)),
        (0x10, &[a, b, c, d, ref rest @ ..]) => {
            Ok((u32::from_be_bytes([a, b, c, d]) as usize, rest))
        }
        _ => Err(Fault::ListDisagrees),
    }
}

impl Reading {
    fn deeper(self) -> Result<Self, Fault> {
        let depth = self.depth.checked_sub(1).ok_or(Fault::NestedTooDeep)?;
        Ok(Self { depth, ..self })
    }
}

/// Whether `input` begins with an `accepted` that is more than an empty list.
fn is_filled_acceptance(input: &[u8]) -> bool {
    matches!(described(input), Ok(Some((ACCEPTED, list))) if !fields_of(list).is_ok_and(<[u8]>::is_empty))
}

const ACCEPTED: u8 = 0x24;
/// The depth bounds the recursion. An attach with a filter has four levels, and each group in a filter adds one.
const BY_SIZES: Reading = Reading {
    depth: 64,
    is_strict: false,
};
