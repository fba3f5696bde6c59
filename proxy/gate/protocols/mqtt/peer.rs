//! The state of one side's packets.
//!
//! Fields that are too long to be buffered are read as they arrive. They have to end where their packet does, and a
//! property may set a topic alias that later messages use.

use std::num::NonZeroU16;

use parsers::mqtt::{ControlFields, Fault, PacketType, Publish, fixed_header, next_properties};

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
    /// The rest of its current packet, if that is read as it arrives.
    pub(super) rest: Option<Box<PacketRest>>,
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

/// The fields of a packet whose head has been forwarded or dropped.
#[derive(Debug)]
pub(super) enum PacketRest {
    Publish(LongProperties),
    Control(ControlFields),
}

impl PacketRest {
    pub(super) fn is_forwarded(&self) -> bool {
        match self {
            Self::Publish(properties) => properties.fate.is_forwarded(),
            Self::Control(_) => true,
        }
    }

    /// The bytes that are still to be read.
    pub(super) fn left(&self) -> usize {
        match self {
            Self::Publish(properties) => properties.left,
            Self::Control(fields) => fields.left(),
        }
    }
}

/// The rest of a PUBLISH after its verdict, starting with its properties.
#[derive(Debug)]
pub(super) struct LongProperties {
    fate: Fate,
    topic: Box<[u8]>,
    /// The limit of that topic.
    limit: u32,
    /// The last topic alias so far.
    alias: Option<u16>,
    /// Bytes of the properties that have not been read; at least 1.
    left: usize,
    /// Bytes of the payload after them.
    payload_len: usize,
}

impl LongProperties {
    pub(super) fn new(publish: &Publish<'_>, limit: u32, fate: Fate) -> Self {
        Self {
            fate,
            limit,
            topic: publish.topic.into(),
            alias: None,
            left: publish.properties_len,
            payload_len: publish.payload_len,
        }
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
    pub(super) fn set_alias(&mut self, alias: NonZeroU16, topic: &[u8], limit: u32, fate: &Fate) {
        let receiver = match fate {
            Fate::Forwarded { .. } => ReceiverAlias::Known,
            Fate::Refused { .. } => ReceiverAlias::Unknown,
        };
        self.aliases
            .get_or_insert_default()
            .set(alias, topic, limit, receiver);
    }

    /// Reads the next fields of the [`PacketRest`].
    #[cold]
    pub(super) fn read_rest(
        &mut self,
        direction: Direction,
        input: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let rest = match self.rest.as_deref_mut().expect("a packet is being read") {
            PacketRest::Publish(rest) => rest,
            // A surplus byte is a fault only once it has arrived.
            PacketRest::Control(_) if input.is_empty() => return Err(Halt::NeedMore(1)),
            PacketRest::Control(fields) => {
                let len = arrived(fields.check_next(input)?)?;
                self.rest.take_if(|rest| rest.left() == 0);
                return Ok(len);
            }
        };

        let read = arrived(next_properties(input, rest.left))?;
        let reaches_broker = direction == Direction::ToBroker && rest.fate.is_forwarded();
        let has_second_alias = read.has_second_alias || read.alias.and(rest.alias).is_some();
        let len = match read.len {
            _ if reaches_broker && has_second_alias => return Err(Fault::SecondAlias.into()),
            0 if reaches_broker => return Err(Fault::UnreadableProperty.into()),
            // After an unknown property, the next one cannot be found.
            0 => rest.left,
            len => len,
        };

        rest.alias = read.alias.or(rest.alias);
        rest.left -= len;
        if rest.left > 0 {
            return rest.fate.of_part(len);
        }

        let Some(PacketRest::Publish(rest)) = self.rest.take().map(|rest| *rest) else {
            unreachable!("its properties were just read");
        };
        if let Some(alias) = rest.alias.and_then(NonZeroU16::new) {
            self.set_alias(alias, &rest.topic, rest.limit, &rest.fate);
        }
        self.end_publish(rest.fate, direction, len + rest.payload_len, input, meter)
    }

    /// See [`FrameHandler::rest_of_frame`](walk::FrameHandler::rest_of_frame).
    pub(super) fn rest_of_packet(&self) -> Option<Leftover> {
        Some(match self.rest.as_deref()? {
            PacketRest::Control(fields) => Leftover::harmless(fields.left() as u64),
            PacketRest::Publish(rest) => {
                let len = (rest.left + rest.payload_len) as u64;
                match rest.fate {
                    Fate::Forwarded { .. } => Leftover::lost(len),
                    Fate::Refused { .. } => Leftover::harmless(len),
                }
            }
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
