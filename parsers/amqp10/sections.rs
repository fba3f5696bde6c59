//! Finds every address in the payload of a message, while that payload passes.
//!
//! A well-formed message has one properties section, in front of its body. But ActiveMQ Classic decodes a payload in a
//! loop and keeps the last properties, and proton-j may find a section inside a value whose size is wrong. So this walk
//! follows all sections and all values in them. It skips the contents of binaries and strings, and keeps no byte except a
//! head or an address that is cut in two.
//!
//! Some libraries write bodies that the walk cannot follow, such as Azure's with an empty array. Behind such a value, brokers
//! may continue anywhere, so the rest is searched for each spelling of the descriptor of properties.

use std::ops::ControlFlow;

use memchr::memmem;

use super::descriptor::{Described, descriptor};
use super::fault::Fault;
use super::list::list;
use super::message::{AddressField, Destination, FOOTER, HEADER, MAX_ADDRESS_LEN, PROPERTIES};
use super::nested::{Reading, ValueWalk};
use super::value::value_len;
use crate::Parsed;

/// The position within the payload of a message.
#[derive(Debug)]
pub struct SectionWalk {
    position: Position,
    /// The next bytes, which need not be read.
    skippable: u64,
    /// The first bytes of the next head or address, if they were too few. At most [`MAX_ADDRESS_LEN`].
    started: Vec<u8>,
    /// Whether the walk has lost its way behind the first address. `started` then has the last bytes that were searched.
    is_lost: bool,
    /// See [`SectionWalk::distrust`].
    is_distrusted: bool,
}

#[derive(Debug)]
struct Position {
    field: AddressField,
    reading: Reading,
    /// The value of the current section.
    value: ValueWalk,
    /// Within properties whose address is still to come: the number of their fields from that address on.
    fields_from_address: Option<u32>,
    has_found_any: bool,
}

/// The result of one move.
enum Move<'a> {
    /// The distance to the next head.
    Over(u64),
    /// A destination, and that distance.
    Found(Destination<'a>, u64),
    NeedMore(usize),
}

impl SectionWalk {
    /// A walk at the start of a payload.
    pub fn new(field: AddressField, reading: Reading) -> Self {
        Self {
            position: Position {
                field,
                reading,
                value: ValueWalk::new(reading),
                fields_from_address: None,
                has_found_any: false,
            },
            skippable: 0,
            started: Vec::new(),
            is_lost: false,
            is_distrusted: false,
        }
    }

    /// Makes the next read report [`Destination::Unread`], because its bytes may begin another message.
    pub fn distrust(&mut self) {
        self.is_distrusted = true;
    }

    /// Reads the next bytes of the payload, until `found` breaks.
    ///
    /// `found` gets the destination of each properties section. It gets the empty address if the body begins without one,
    /// and [`Destination::Unread`] if bytes that the walk cannot explain may have an address. Nothing is found behind that.
    pub fn read<B>(
        &mut self,
        mut input: &[u8],
        mut found: impl FnMut(Destination<'_>) -> ControlFlow<B>,
    ) -> ControlFlow<B> {
        if std::mem::take(&mut self.is_distrusted) {
            (self.started, self.skippable) = (Vec::new(), u64::MAX);
            return found(Destination::Unread);
        }
        loop {
            let skipped = self.skip(input.len() as u64);
            input = input.get(skipped as usize..).unwrap_or_default();
            if self.is_lost {
                return self.search(input, found);
            }
            let next = match &self.started[..] {
                [] if input.is_empty() => return ControlFlow::Continue(()),
                [] => input,
                started => started,
            };

            let distance = match self.position.advance(next) {
                Ok(Move::Over(distance)) => distance,
                Ok(Move::Found(destination, distance)) => {
                    found(destination)?;
                    distance
                }
                Ok(Move::NeedMore(_)) if input.is_empty() => return ControlFlow::Continue(()),
                Ok(Move::NeedMore(len)) => {
                    let missing = (len - self.started.len()).min(input.len());
                    let (taken, rest) = input.split_at(missing);
                    self.started.extend_from_slice(taken);
                    input = rest;
                    continue;
                }
                Err(_) if self.position.is_behind_address() => {
                    self.is_lost = true;
                    continue;
                }
                Err(_) => {
                    found(Destination::Unread)?;
                    u64::MAX
                }
            };

            let kept = distance.min(self.started.len() as u64);
            self.started.drain(..kept as usize);
            self.skippable = distance - kept;
        }
    }

    /// Searches `started` and `input` for the descriptor of properties.
    #[cold]
    fn search<B>(
        &mut self,
        input: &[u8],
        mut found: impl FnMut(Destination<'_>) -> ControlFlow<B>,
    ) -> ControlFlow<B> {
        let has_descriptor =
            |bytes: &[u8]| (SPELLINGS.iter()).any(|it| memmem::find(bytes, it).is_some());
        self.started.extend(input.iter().take(OVERLAP));
        if has_descriptor(&self.started) || has_descriptor(input) {
            (self.started, self.skippable) = (Vec::new(), u64::MAX);
            return found(Destination::Unread);
        }

        match input.last_chunk::<OVERLAP>() {
            Some(last) => last.as_slice().clone_into(&mut self.started),
            None => drop(
                self.started
                    .drain(..self.started.len().saturating_sub(OVERLAP)),
            ),
        }
        ControlFlow::Continue(())
    }

    /// The number of the next bytes that need not be read.
    pub fn skippable(&self) -> u64 {
        self.skippable
    }

    /// Moves past up to `most` such bytes, and returns their number.
    pub fn skip(&mut self, most: u64) -> u64 {
        let skipped = self.skippable.min(most);
        self.skippable -= skipped;
        skipped
    }
}

impl Position {
    /// Whether a further address would need further properties.
    fn is_behind_address(&self) -> bool {
        self.has_found_any && self.fields_from_address.is_none()
    }

    /// Reads the head or the address at the front of `input`.
    fn advance<'a>(&mut self, input: &'a [u8]) -> Result<Move<'a>, Fault> {
        if self.value.is_complete() {
            return self.begin_section(input);
        }
        if self.fields_from_address.is_some()
            && self.fields_from_address == self.value.fields_left()
        {
            return self.read_address(input);
        }
        Ok(match self.value.step(input)? {
            Parsed::Value(distance) => Move::Over(distance),
            Parsed::NeedMore(len) => Move::NeedMore(len),
        })
    }

    fn begin_section<'a>(&mut self, input: &[u8]) -> Result<Move<'a>, Fault> {
        let (code, value_at) = match descriptor(input)? {
            Parsed::Value(Described::Known {
                code: code @ HEADER..=FOOTER,
                value_at,
            }) => (code, value_at),
            Parsed::Value(_) => return Err(Fault::UnexpectedType),
            Parsed::NeedMore(len) => return Ok(Move::NeedMore(len)),
        };

        let lacks_address = if code == PROPERTIES {
            let count = match list(input.get(value_at..).unwrap_or_default())? {
                Parsed::Value(list) => list.count,
                Parsed::NeedMore(len) => return Ok(Move::NeedMore(value_at + len)),
            };
            let fields = count.saturating_sub(self.field.index());
            self.fields_from_address = (fields > 0).then_some(fields);
            fields == 0
        } else {
            code > PROPERTIES && !self.has_found_any
        };

        self.value.begin(self.reading);
        self.has_found_any |= lacks_address;
        Ok(match lacks_address {
            true => Move::Found(Destination::Named(""), value_at as u64),
            false => Move::Over(value_at as u64),
        })
    }

    /// The position stays in front of the address, which the next move passes like any other value.
    fn read_address<'a>(&mut self, input: &'a [u8]) -> Result<Move<'a>, Fault> {
        let encoded = match value_len(input)? {
            Parsed::Value(len) => input.get(..len).unwrap_or_default(),
            Parsed::NeedMore(len) if len <= MAX_ADDRESS_LEN => return Ok(Move::NeedMore(len)),
            Parsed::NeedMore(_) => return Err(Fault::OverCeiling),
        };
        let destination @ Destination::Named(_) = self.field.decode(encoded) else {
            return Err(Fault::UnexpectedType);
        };

        self.fields_from_address = None;
        self.has_found_any = true;
        Ok(Move::Found(destination, 0))
    }
}

/// The descriptor of properties as a small number, a wide one, and a name.
const SPELLINGS: [&[u8]; 3] = [b"\0\x53\x73", b"\0\x80\0\0\0\0\0\0\0\x73", NAME];
const NAME: &[u8] = b"amqp:properties:list";
/// A descriptor that is cut in two has at most so many bytes in each piece.
const OVERLAP: usize = NAME.len() - 1;
