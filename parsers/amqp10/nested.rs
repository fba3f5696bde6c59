//! Checks that the size of each list, map and array within a performative agrees with its contents.
//!
//! sizegate skips a nested value by its size, but proton-j reads as many elements as its count says. If the two
//! disagreed, that broker would take other bytes for the later fields, and the rest of the value for a payload.

use super::descriptor::Descriptor;
use super::fault::{Fault, Malformed};
use super::performative::Performative;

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
            rest = skip_value(rest, MAX_DEPTH).map_err(|what| Malformed {
                at: self.payload_at - rest.len(),
                what,
            })?;
        }
        Ok(())
    }
}

/// Returns the bytes behind the value at the front of `input`. It may have `depth` further levels.
fn skip_value(input: &[u8], depth: u8) -> Result<&[u8], Fault> {
    let (code, data) = constructor(input, depth)?;
    skip_data(code, data, depth)
}

/// Returns the format code, behind any descriptors, and the bytes behind it (AMQP 1.0 §1.2).
#[inline(always)]
fn constructor(mut input: &[u8], depth: u8) -> Result<(u8, &[u8]), Fault> {
    loop {
        match input {
            [0x00, descriptor @ ..] => input = skip_value(descriptor, deeper(depth)?)?,
            [code, data @ ..] => return Ok((*code, data)),
            [] => return Err(Fault::ListDisagrees),
        }
    }
}

/// Returns the bytes behind the data of a value with this format code.
#[inline(always)]
fn skip_data(code: u8, data: &[u8], depth: u8) -> Result<&[u8], Fault> {
    let (len, data) = match code >> 4 {
        0x4 => return Ok(data),
        category @ 0x5..=0x9 => (1 << (category - 0x5), data),
        0xA..=0xF => number(code, data)?,
        _ => return Err(Fault::UnknownConstructor),
    };
    let (contents, rest) = data.split_at_checked(len).ok_or(Fault::ListDisagrees)?;
    if code >= 0xC0 {
        check_elements(code, contents, deeper(depth)?)?;
    }
    Ok(rest)
}

/// Checks that a count and so many elements fill the contents of a list, a map or an array.
#[inline(never)]
fn check_elements(code: u8, contents: &[u8], depth: u8) -> Result<(), Fault> {
    let (count, mut rest) = number(code, contents)?;
    let is_array = code >= 0xE0;

    // Some libraries omit the constructor of an empty array.
    if is_array && (count > 0 || !rest.is_empty()) {
        let element;
        (element, rest) = constructor(rest, depth)?;
        // Any number of elements without data fits, so they are not counted one by one.
        let has_data = element >> 4 != 0x4;
        for _ in 0..if has_data { count } else { 0 } {
            rest = skip_data(element, rest, depth)?;
        }
    } else {
        for _ in 0..count {
            rest = skip_value(rest, depth)?;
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

fn deeper(depth: u8) -> Result<u8, Fault> {
    depth.checked_sub(1).ok_or(Fault::NestedTooDeep)
}

/// This bounds the recursion. An attach with a filter has four levels, and each group in a filter adds one.
const MAX_DEPTH: u8 = 64;
