//! Finds a message annotation, and computes the change that adds or removes one.
//!
//! Message annotations precede the bare message, which is neither parsed nor changed (AMQP 1.0
//! §3.2). A change replaces a single range of bytes, so the caller only needs to buffer the head of
//! a message.

use std::ops::Range;

use super::descriptor::{Described, descriptor};
use super::fault::Fault;
use super::fields::text;
use super::scalar::{Scalar, boolean, symbol};
use super::value::value_len;
use crate::Parsed;

/// The message-annotations section of a message, or the position where it would be inserted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Annotations<'a> {
    message: &'a [u8],
    /// The offset of the section, or the offset at which it would be inserted.
    at: usize,
    /// The map in the section; `None` if there is no section.
    map: Option<Map>,
}

/// The position of a map. Offsets are from the first byte of the message; `at < entries_at <= end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Map {
    /// The constructor.
    constructor: u8,
    /// The offset of the constructor.
    at: usize,
    /// The offset of the first key.
    entries_at: usize,
    /// The offset of the end of the map.
    end: usize,
    /// The number of keys and values together.
    count: u32,
}

/// A replacement for a range of bytes in the head of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edit {
    /// The range to replace; may be empty.
    pub at: Range<usize>,
    /// The new bytes; may be empty.
    pub octets: Vec<u8>,
}

impl Edit {
    /// The number of bytes by which the message grows. Negative if it shrinks.
    pub fn growth(&self) -> isize {
        self.octets.len() as isize - self.at.len() as isize
    }
}

/// Finds the annotations in a message. `message` may be incomplete.
///
/// ```text
/// +---------------+---------------------------+--------------------------+--------------+
/// | header 0x70   | delivery-annotations 0x71 | message-annotations 0x72 | bare message |
/// | list, or none | map, or none              | map, or none             | 0x73 to 0x77 |
/// +---------------+---------------------------+--------------------------+--------------+
///   AMQP 1.0 §3.2
/// +------+-----------------+-----------------+------------+
/// | 0xC1 | size, 1 byte    | count, 1 byte   | key, value |   map8, AMQP 1.0 §1.6.23
/// | 0xD1 | size, 4 bytes   | count, 4 bytes  | ...        |   map32
/// +------+-----------------+-----------------+------------+
/// ```
///
/// `NeedMore` asks for bytes up to the end of the annotations, or up to the next section if there
/// are none. It may ask for up to 4 GiB: check the number against a ceiling before waiting. A
/// payload that is not an AMQP 1.0 message, or has malformed annotations, is an error.
pub fn annotations(message: &[u8]) -> Result<Parsed<Annotations<'_>>, Fault> {
    let mut at = 0;
    let mut least = HEADER;
    loop {
        let section = message.get(at..).unwrap_or_default();
        let (code, value_at) = match descriptor(section)? {
            Parsed::Value(Described::Known { code, value_at }) => (code, at + value_at),
            Parsed::Value(Described::Unknown) => return Err(Fault::UnexpectedType),
            Parsed::NeedMore(more) => return Ok(Parsed::NeedMore(at + more)),
        };
        if !(least..=FOOTER).contains(&code) {
            return Err(Fault::UnexpectedType);
        }
        if code > MESSAGE_ANNOTATIONS {
            let map = None;
            return Ok(Parsed::Value(Annotations { message, at, map }));
        }

        let value = message.get(value_at..).unwrap_or_default();
        let end = match value_len(value)? {
            Parsed::Value(len) => value_at + len,
            Parsed::NeedMore(more) => return Ok(Parsed::NeedMore(value_at + more)),
        };
        if code == MESSAGE_ANNOTATIONS {
            let map = Some(map(message, value_at, end)?);
            return Ok(Parsed::Value(Annotations { message, at, map }));
        }

        at = end;
        least = code + 1;
    }
}

impl<'a> Annotations<'a> {
    /// Returns the encoded value of the annotation with this key, if there is one.
    ///
    /// Symbols are the only valid keys, but a string with the same text is also accepted.
    pub fn value(&self, key: &str) -> Option<&'a [u8]> {
        let (_, value) = self.entry(key)?;
        self.message.get(value)
    }

    /// Returns the change that adds an annotation with this key and the value `true`.
    ///
    /// The annotation is inserted before all others, and must not exist yet. `None` if the map
    /// would become too large.
    pub fn with_true(&self, key: &str) -> Option<Edit> {
        let mut pair = Vec::new();
        symbol(&mut pair, key);
        pair.extend_from_slice(&boolean(true));
        let (at, mut octets, head) = match self.map {
            Some(map) => {
                let entries_len = u32::try_from(map.end - map.entries_at + pair.len()).ok()?;
                let head = map_head(map.constructor, map.count.checked_add(2)?, entries_len)?;
                (map.at..map.entries_at, Vec::new(), head)
            }
            None => {
                let section = vec![0x00, 0x53, MESSAGE_ANNOTATIONS];
                let head = map_head(MAP8, 2, u32::try_from(pair.len()).ok()?)?;
                (self.at..self.at, section, head)
            }
        };
        octets.extend_from_slice(&head);
        octets.append(&mut pair);
        Some(Edit { at, octets })
    }

    /// Returns the change that removes the annotation with this key. If it is the only one, the
    /// whole section is removed. `None` if there is no such annotation.
    pub fn without(&self, key: &str) -> Option<Edit> {
        let map = self.map?;
        let (key, value) = self.entry(key)?;
        let pair = key.start..value.end;
        if map.count == 2 {
            let (at, octets) = (self.at..map.end, Vec::new());
            return Some(Edit { at, octets });
        }
        let before = self.message.get(map.entries_at..pair.start)?;
        let entries_len = u32::try_from(map.end - map.entries_at - pair.len()).ok()?;
        let head = map_head(map.constructor, map.count - 2, entries_len)?;
        Some(Edit {
            at: map.at..pair.end,
            octets: [&head, before].concat(),
        })
    }

    /// Returns the ranges of the key and the value of an annotation.
    fn entry(&self, key: &str) -> Option<(Range<usize>, Range<usize>)> {
        let Map {
            entries_at,
            end,
            count,
            ..
        } = self.map?;
        let mut at = entries_at;
        for _ in 0..count / 2 {
            let its_key = next_value(self.message, at, end).ok()?;
            let value = next_value(self.message, its_key.end, end).ok()?;
            let (from, to) = (its_key.start, its_key.end);
            let is_it = text(self.message.get(from..to)?).is_ok_and(|(_, name)| name == key);
            if is_it {
                return Some((its_key, value));
            }
            at = value.end;
        }
        None
    }
}

/// The annotation with this key, if it is a string or a symbol.
pub fn annotation_text<'a>(annotations: &Annotations<'a>, key: &str) -> Option<&'a str> {
    let (_, text) = text(annotations.value(key)?).ok()?;
    Some(text)
}

/// Returns the text with this key if `value` is an encoded map that contains one.
pub(super) fn text_in<'a>(value: &'a [u8], key: &str) -> Option<&'a str> {
    let (_, text) = text(value_in(value, key)?).ok()?;
    Some(text)
}

/// Returns the encoded value with this key, of any type, if `value` is an encoded map that contains one.
pub(super) fn value_in<'a>(value: &'a [u8], key: &str) -> Option<&'a [u8]> {
    let entries = Annotations {
        message: value,
        at: 0,
        map: Some(map(value, 0, value.len()).ok()?),
    };
    entries.value(key)
}

/// Reads the map from `at` to `end`, and checks that its count matches its contents.
fn map(message: &[u8], at: usize, end: usize) -> Result<Map, Fault> {
    let map = message.get(at..end).unwrap_or_default();
    let (constructor, entries_at, count) = match *map {
        [MAP8, _, count, ..] => (MAP8, at + 3, u32::from(count)),
        [MAP32, _, _, _, _, e, f, g, h, ..] => (MAP32, at + 9, u32::from_be_bytes([e, f, g, h])),
        _ => return Err(Fault::UnexpectedType),
    };
    let mut next = entries_at;
    for _ in 0..count {
        next = next_value(message, next, end)?.end;
    }
    if next != end || count % 2 == 1 {
        return Err(Fault::ListDisagrees);
    }
    Ok(Map {
        constructor,
        at,
        entries_at,
        end,
        count,
    })
}

/// Returns the range of the value at `at`, in a map that ends at `end`.
fn next_value(message: &[u8], at: usize, end: usize) -> Result<Range<usize>, Fault> {
    match value_len(message.get(at..end).unwrap_or_default())? {
        Parsed::Value(len) => Ok(at..at + len),
        Parsed::NeedMore(_) => Err(Fault::ListDisagrees),
    }
}

/// Encodes the constructor, size and count of a map with `count` keys and values of `entries_len`
/// bytes. The constructor is `least`, or map32 if the map is too large for `least`.
fn map_head(least: u8, count: u32, entries_len: u32) -> Option<Scalar> {
    let short = (
        u8::try_from(count),
        u8::try_from(entries_len.saturating_add(1)),
    );
    Some(match (least, short) {
        (MAP8, (Ok(count), Ok(size))) => Scalar::of(MAP8, [size, count]),
        _ => {
            let [a, b, c, d] = entries_len.checked_add(4)?.to_be_bytes();
            let [e, f, g, h] = count.to_be_bytes();
            Scalar::of(MAP32, [a, b, c, d, e, f, g, h])
        }
    })
}

/// The codes of the first and the last section of a message (AMQP 1.0 §3.2), and of this one.
const HEADER: u8 = 0x70;
const FOOTER: u8 = 0x78;
const MESSAGE_ANNOTATIONS: u8 = 0x72;
/// The constructors of maps (AMQP 1.0 §1.6.23).
const MAP8: u8 = 0xC1;
const MAP32: u8 = 0xD1;
