//! The state of one side's packets.
//!
//! Properties that are too long to be buffered are read as they arrive, because one of them may set a topic alias
//! that later messages use.

use std::num::NonZeroU16;

use parsers::mqtt::{PacketType, Publish, fixed_header, publish_properties};

use super::Halt;
use super::aliases::{Aliases, ReceiverAlias};
use super::packet_ids::PacketIds;
use super::refuse::Answer;
use crate::contract::{Direction, Meter};
use crate::walk::{self, LastFrame, Leftover, arrived};

/// One side of the connection.
#[derive(Debug, Default)]
pub(super) struct Peer {
    /// Whether its PUBLISHes may have a topic alias.
    pub(super) has_aliases: bool,
    /// Its topic aliases; none before the first.
    pub(super) aliases: Option<Box<Aliases>>,
    /// The decision on its next packets, and the packets to send to it.
    pub(super) walk: walk::Stream<Box<Answer>>,
    /// Its refused QoS 2 PUBLISHes. sizegate answers the PUBREL of each.
    pub(super) refused: PacketIds,
    /// Properties that are read as they arrive.
    pub(super) long_properties: Option<Box<LongProperties>>,
    /// Whether its stream has ended in front of a refused PUBLISH.
    pub(super) ends_with_refusal: bool,
}

/// What happens to a PUBLISH after its verdict.
#[derive(Debug)]
pub(super) enum Fate {
    Forwarded {
        /// Its size, if it is allowed and so is counted after its last byte.
        uncounted: Option<u64>,
    },
    Refused {
        /// The answer to its sender, sent after its last byte.
        answer: Option<Box<Answer>>,
    },
}

impl Fate {
    pub(super) fn is_forwarded(&self) -> bool {
        matches!(self, Self::Forwarded { .. })
    }

    /// Forwards or drops `len` bytes that are not the last of the PUBLISH.
    pub(super) fn of_part(&self, len: usize) -> Result<usize, Halt> {
        match self {
            Self::Forwarded { .. } => Ok(len),
            Self::Refused { .. } => Err(Halt::withhold(len, None)),
        }
    }
}

/// The rest of a PUBLISH after its verdict, starting with its properties.
#[derive(Debug)]
pub(super) struct LongProperties {
    pub(super) fate: Fate,
    topic: Box<[u8]>,
    /// The last topic alias so far.
    alias: Option<u16>,
    /// Bytes of the properties that have not been read; at least 1.
    pub(super) left: usize,
    /// Bytes of the payload after them.
    pub(super) payload_len: usize,
}

impl LongProperties {
    pub(super) fn new(publish: &Publish<'_>, fate: Fate) -> Box<Self> {
        Box::new(Self {
            fate,
            topic: publish.topic.into(),
            alias: None,
            left: publish.properties_len,
            payload_len: publish.payload_len,
        })
    }
}

impl Peer {
    /// Records the verdict on a PUBLISH, which [`Peer::end_publish`] completes.
    pub(super) fn begin_publish(&mut self, fate: &Fate) {
        if let Fate::Forwarded { uncounted: Some(_) } = fate {
            self.walk.unfinished.begin();
        }
    }

    /// Forwards or drops the last `len` bytes of a PUBLISH, of which `input` has arrived.
    pub(super) fn end_publish(
        &mut self,
        fate: Fate,
        direction: Direction,
        len: usize,
        input: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        match fate {
            Fate::Refused { answer } => Err(Halt::withhold(len, answer)),
            Fate::Forwarded { uncounted } => {
                if let Some(size) = uncounted {
                    self.walk
                        .unfinished
                        .end(direction, size, LastFrame::of(len, input), meter);
                }
                Ok(len)
            }
        }
    }

    /// Records an alias. Its receiver learns it only from a forwarded PUBLISH.
    pub(super) fn set_alias(&mut self, alias: NonZeroU16, topic: &[u8], fate: &Fate) {
        let receiver = match fate {
            Fate::Forwarded { .. } => ReceiverAlias::Known,
            Fate::Refused { .. } => ReceiverAlias::Unknown,
        };
        self.aliases
            .get_or_insert_default()
            .set(alias, topic, receiver);
    }

    /// Reads the next of the [`LongProperties`].
    #[cold]
    pub(super) fn read_properties(
        &mut self,
        direction: Direction,
        input: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let rest = self.long_properties.as_mut();
        let rest = rest.expect("properties that are read as they go by");
        let there = input.get(..rest.left).unwrap_or(input);
        let read = publish_properties(there);
        let len = match read.len {
            // After an unknown property, the next one cannot be found.
            0 if there.len() == rest.left || there.len() >= LONGEST => rest.left,
            0 => return Err(Halt::NeedMore(input.len() + 1)),
            len => len,
        };

        rest.alias = read.alias.or(rest.alias);
        debug_assert!(
            (1..=rest.left).contains(&len),
            "the properties are not overrun"
        );
        rest.left -= len;
        if rest.left > 0 {
            return rest.fate.of_part(len);
        }

        let rest = self.long_properties.take().expect("they were just read");
        if let Some(alias) = rest.alias.and_then(NonZeroU16::new) {
            self.set_alias(alias, &rest.topic, &rest.fate);
        }
        self.end_publish(rest.fate, direction, len + rest.payload_len, input, meter)
    }

    /// See [`FrameHandler::rest_of_frame`](walk::FrameHandler::rest_of_frame).
    pub(super) fn rest_of_packet(&self) -> Option<Leftover> {
        let rest = self.long_properties.as_ref()?;
        let len = (rest.left + rest.payload_len) as u64;
        Some(match rest.fate {
            Fate::Forwarded { .. } => Leftover::lost(len),
            Fate::Refused { .. } => Leftover::harmless(len),
        })
    }

    /// See [`FrameHandler::leftover`](walk::FrameHandler::leftover).
    pub(super) fn leftover(&mut self, input: &[u8]) -> Result<Leftover, Halt> {
        let header = arrived(fixed_header(input)?)?;
        let is_refused = std::mem::take(&mut self.ends_with_refusal);
        let len = header.packet_len() as u64;
        Ok(match header.packet_type {
            PacketType::Publish if !is_refused => Leftover::lost_message(len, len),
            _ => Leftover::harmless(len),
        })
    }
}

/// The longest property: a User Property of two strings behind a padded identifier.
const LONGEST: usize = 4 + 2 * (2 + 65_535);
