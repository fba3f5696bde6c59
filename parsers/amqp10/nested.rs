//! Checks that the size of each list, map and array within a value agrees with its contents.
//!
//! sizegate skips a nested value by its size, but proton-j reads as many elements as its count says. If the two
//! disagreed, that broker would take other bytes for the later fields, and the rest of the value for a payload.
//!
//! Before 0.35, proton-j also finds another end in three kinds of values whose sizes are right. RabbitMQ and Broker-J read
//! these, and Azure's clients write the first, so only [`Reading::Strict`] rules them out:
//!
//! | value | proton-j reads |
//! | --- | --- |
//! | an empty array without a constructor | the next byte as that constructor |
//! | an `accepted` whose list has elements | only the head of that list |
//! | an array whose constructor has a second descriptor | a constructor for each element, if the inner type has a fast path |

use smallvec::SmallVec;

use super::descriptor::{Described, Descriptor, descriptor};
use super::fault::{Fault, Malformed};
use super::list::list;
use super::performative::Performative;
use crate::Parsed;

/// Whether the values in the table above are faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// They are not.
    BySizes,
    /// They are.
    Strict,
}

/// The position within one value. It moves from head to head, so the value may be of any size and arrive in pieces.
#[derive(Debug)]
pub(super) struct ValueWalk {
    reading: Reading,
    /// The value itself, as the only element of an endless list, and then each compound value around the position. Empty
    /// once the last head has been read.
    levels: SmallVec<[Level; 4]>,
}

/// What is left of a list, a map or an array.
#[derive(Clone, Copy, Debug)]
struct Level {
    bytes: u64,
    count: u32,
    /// The descriptors that are announced in front of the next element. Each is a value too (AMQP 1.0 §1.2).
    descriptors: u8,
    elements: Elements,
}

/// Where the elements have their constructor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Elements {
    /// Each has its own, as in a list or a map.
    Mixed,
    /// The array's constructor comes next.
    Unknown { is_described: bool },
    /// The array's constructor has this format code.
    Of(u8),
}

impl ValueWalk {
    /// A walk that has no value to read.
    pub(super) fn new(reading: Reading) -> Self {
        let levels = SmallVec::new();
        Self { reading, levels }
    }

    /// Moves to the start of another value.
    pub(super) fn begin(&mut self, reading: Reading) {
        self.reading = reading;
        self.levels.clear();
        self.levels.push(Level::new(u64::MAX, 1, Elements::Mixed));
    }

    pub(super) fn is_complete(&self) -> bool {
        self.levels.is_empty()
    }

    /// If the value is a list and one of its fields comes next, the number of fields from there on.
    pub(super) fn fields_left(&self) -> Option<u32> {
        match self.levels[..] {
            [_, list] if list.descriptors == 0 => Some(list.count),
            _ => None,
        }
    }

    /// Reads the head at the front of `input`. Returns the distance to the next head, which may lie beyond `input`.
    pub(super) fn step(&mut self, input: &[u8]) -> Result<Parsed<u64>, Fault> {
        let level = self.levels.last_mut().expect("an incomplete value");
        let elements = match level.descriptors {
            0 => level.elements,
            _ => Elements::Mixed,
        };
        let head = match (elements, input) {
            (Elements::Of(code), _) => value_head(code, input, 0)?,
            (_, []) => Parsed::NeedMore(1),
            (_, [DESCRIBED, ..]) => return level.announce_descriptor(input, self.reading),
            (Elements::Mixed, [code, data @ ..]) => value_head(*code, data, 1)?,
            (Elements::Unknown { .. }, [code, ..]) => {
                let len = level.set_constructor(*code)?;
                return self.leave_complete_levels(len);
            }
        };
        let ValueHead { len, contents } = match head {
            Parsed::Value(head) => head,
            Parsed::NeedMore(bytes) => return Ok(Parsed::NeedMore(bytes)),
        };

        level.take(len + contents.map_or(0, |inner| inner.bytes))?;
        match level.descriptors {
            0 => level.count -= 1,
            _ => level.descriptors -= 1,
        }
        match contents {
            Some(_) if self.levels.len() > MAX_DEPTH.into() => return Err(Fault::NestedTooDeep),
            Some(inner) if inner.is_bare_array() => {
                if self.reading == Reading::Strict {
                    return Err(Fault::AmbiguousEnd);
                }
            }
            Some(inner) => self.levels.push(inner),
            None => {}
        }
        self.leave_complete_levels(len)
    }

    fn leave_complete_levels(&mut self, len: u64) -> Result<Parsed<u64>, Fault> {
        while let Some(level) = self.levels.last().filter(|level| level.is_complete()) {
            if level.bytes > 0 && self.levels.len() > 1 {
                return Err(Fault::ListDisagrees);
            }
            self.levels.pop();
        }
        Ok(Parsed::Value(len))
    }

    /// Returns the bytes behind the complete value at the front of `input`.
    fn skip_value<'a>(&mut self, mut input: &'a [u8]) -> Result<&'a [u8], Fault> {
        self.begin(self.reading);
        while !self.is_complete() {
            let rest = match self.step(input)? {
                Parsed::Value(len) => usize::try_from(len).ok().and_then(|len| input.get(len..)),
                Parsed::NeedMore(_) => None,
            };
            input = rest.ok_or(Fault::ListDisagrees)?;
        }
        Ok(input)
    }
}

impl Level {
    fn new(bytes: u64, count: u32, elements: Elements) -> Self {
        Self {
            bytes,
            count,
            descriptors: 0,
            elements,
        }
    }

    fn take(&mut self, len: u64) -> Result<(), Fault> {
        self.bytes = self.bytes.checked_sub(len).ok_or(Fault::ListDisagrees)?;
        Ok(())
    }

    /// Reads the byte that begins a described value or constructor.
    fn announce_descriptor(
        &mut self,
        input: &[u8],
        reading: Reading,
    ) -> Result<Parsed<u64>, Fault> {
        let is_ambiguous = match (self.descriptors, &mut self.elements) {
            _ if reading == Reading::BySizes => false,
            (0, Elements::Unknown { is_described }) => std::mem::replace(is_described, true),
            _ => match is_filled_acceptance(input) {
                Parsed::Value(is_filled) => is_filled,
                Parsed::NeedMore(bytes) => return Ok(Parsed::NeedMore(bytes)),
            },
        };
        if is_ambiguous {
            return Err(Fault::AmbiguousEnd);
        }
        if self.descriptors == MAX_DEPTH {
            return Err(Fault::NestedTooDeep);
        }

        self.descriptors += 1;
        self.take(1)?;
        Ok(Parsed::Value(1))
    }

    /// Reads the format code of an array. Elements of a fixed width are passed with it, because there may be billions.
    fn set_constructor(&mut self, code: u8) -> Result<u64, Fault> {
        self.elements = Elements::Of(code);
        let data_len = fixed_width(code).map_or(0, |width| {
            width * u64::from(std::mem::take(&mut self.count))
        });
        self.take(1 + data_len)?;
        Ok(1 + data_len)
    }

    fn is_bare_array(&self) -> bool {
        (self.bytes, self.count) == (0, 0) && self.elements != Elements::Mixed
    }

    fn is_complete(&self) -> bool {
        self.count == 0 && !matches!(self.elements, Elements::Unknown { .. })
    }
}

/// A value up to its first element, or a whole value without elements.
struct ValueHead {
    len: u64,
    contents: Option<Level>,
}

/// Reads the head of a value with this format code. `data` follows a constructor of `at` bytes.
#[inline(always)]
fn value_head(code: u8, data: &[u8], at: usize) -> Result<Parsed<ValueHead>, Fault> {
    let whole = |data_len| {
        let (len, contents) = (at as u64 + data_len, None);
        Ok(Parsed::Value(ValueHead { len, contents }))
    };
    if let Some(width) = fixed_width(code) {
        return whole(width);
    }
    if code < 0xA0 {
        return Err(Fault::UnknownConstructor);
    }

    // A size or a count has one byte in the categories 0xA, 0xC and 0xE, and four in the others.
    let width = if code & 0x10 == 0 { 1 } else { 4 };
    let number = |index: usize| {
        let bytes = data.get(index * width..(index + 1) * width)?;
        Some((bytes.iter()).fold(0, |number, &byte| number << 8 | u32::from(byte)))
    };
    let Some(size) = number(0) else {
        return Ok(Parsed::NeedMore(at + width));
    };
    if code < 0xC0 {
        return whole(width as u64 + u64::from(size));
    }

    let bytes = size.checked_sub(width as u32).ok_or(Fault::ListDisagrees)?;
    let Some(count) = number(1) else {
        return Ok(Parsed::NeedMore(at + 2 * width));
    };
    let elements = match code {
        // A reader of maps takes pairs, and would leave the last value of an odd count to the next field.
        MAP8 | MAP32 if count % 2 == 1 => return Err(Fault::ListDisagrees),
        ..0xE0 => Elements::Mixed,
        _ => Elements::Unknown {
            is_described: false,
        },
    };
    Ok(Parsed::Value(ValueHead {
        len: (at + 2 * width) as u64,
        contents: Some(Level::new(bytes.into(), count, elements)),
    }))
}

/// The bytes behind a format code, unless they begin with a size (AMQP 1.0 §1.2).
fn fixed_width(code: u8) -> Option<u64> {
    match code >> 4 {
        0x4 => Some(0),
        category @ 0x5..=0x9 => Some(1 << (category - 0x5)),
        _ => None,
    }
}

/// Whether `input` begins with an `accepted` that is more than an empty list.
fn is_filled_acceptance(input: &[u8]) -> Parsed<bool> {
    let at = match descriptor(input) {
        Ok(Parsed::Value(Described::Known {
            code: ACCEPTED,
            value_at,
        })) => value_at,
        Ok(Parsed::NeedMore(bytes)) => return Parsed::NeedMore(bytes),
        Ok(Parsed::Value(_)) | Err(_) => return Parsed::Value(false),
    };
    match list(input.get(at..).unwrap_or_default()) {
        Ok(Parsed::Value(list)) => Parsed::Value(list.end > list.fields_at),
        Ok(Parsed::NeedMore(bytes)) => Parsed::NeedMore(at + bytes),
        Err(_) => Parsed::Value(true),
    }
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

        let mut walk = ValueWalk::new(Reading::BySizes);
        let mut rest = self.field_octets();
        while let [code, data @ ..] = rest {
            // Most fields are numbers or flags, which need no walk.
            let behind = fixed_width(*code).and_then(|width| data.get(width as usize..));
            rest =
                (behind.map_or_else(|| walk.skip_value(rest), Ok)).map_err(|what| Malformed {
                    at: self.payload_at - rest.len(),
                    what,
                })?;
        }
        Ok(())
    }
}

/// Whether this complete value ends where its size says, also for proton-j.
pub(super) fn has_one_end(value: &[u8]) -> bool {
    let mut walk = ValueWalk::new(Reading::Strict);
    walk.skip_value(value).is_ok_and(<[u8]>::is_empty)
}

const DESCRIBED: u8 = 0x00;
const MAP8: u8 = 0xC1;
const MAP32: u8 = 0xD1;
const ACCEPTED: u8 = 0x24;
/// The depth bounds the memory of a walk. An attach with a filter has four levels, and each group in a filter adds one.
const MAX_DEPTH: u8 = 64;
