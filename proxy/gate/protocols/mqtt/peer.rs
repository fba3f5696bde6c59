//! The state of one side's packets.
//!
//! Properties that are too long to be buffered are read as they arrive, because one of them may set a topic alias
//! that later messages use.

use std::num::NonZeroU16;

use parsers::mqtt::{PacketType, fixed_header, publish_properties};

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

/// The rest of a PUBLISH after its verdict, starting with its properties.
#[derive(Debug)]
pub(super) struct LongProperties {
    pub(super) topic: Box<[u8]>,
    /// Whether the PUBLISH is forwarded.
    pub(super) receiver: ReceiverAlias,
    /// The last topic alias so far.
    pub(super) alias: Option<u16>,
    /// Bytes of the properties that have not been read; at least 1.
    pub(super) left: usize,
    /// Bytes of the payload after them.
    pub(super) payload_len: usize,
    /// Its size, if it is allowed and so is counted after its last byte.
    pub(super) uncounted: Option<u64>,
    /// The answer to its sender, sent after its last byte.
    pub(super) owed: Option<Box<Answer>>,
}

impl Peer {
    /// Reads the next properties of such a PUBLISH.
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
        let mut len = match read.len {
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
        let receiver = rest.receiver;
        let mut owed = None;
        if let Some(rest) = self.long_properties.take_if(|rest| rest.left == 0) {
            len += rest.payload_len;
            if let Some(alias) = rest.alias.and_then(NonZeroU16::new) {
                self.aliases
                    .get_or_insert_default()
                    .set(alias, &rest.topic, receiver);
            }
            if let Some(size) = rest.uncounted {
                let frame = LastFrame::of(len, input);
                self.walk.unfinished.end(direction, size, frame, meter);
            }
            owed = rest.owed;
        }
        match receiver {
            ReceiverAlias::Known => Ok(len),
            ReceiverAlias::Unknown => Err(Halt::withhold(len, owed)),
        }
    }

    /// See [`FrameHandler::rest_of_frame`](walk::FrameHandler::rest_of_frame).
    pub(super) fn rest_of_packet(&self) -> Option<Leftover> {
        let rest = self.long_properties.as_ref()?;
        Some(Leftover {
            len: (rest.left + rest.payload_len) as u64,
            is_loss: rest.receiver == ReceiverAlias::Known,
        })
    }

    /// See [`FrameHandler::leftover`](walk::FrameHandler::leftover).
    pub(super) fn leftover(&mut self, input: &[u8]) -> Result<Leftover, Halt> {
        let header = arrived(fixed_header(input)?)?;
        let is_refused = std::mem::take(&mut self.ends_with_refusal);
        Ok(Leftover {
            len: header.packet_len() as u64,
            is_loss: header.packet_type == PacketType::Publish && !is_refused,
        })
    }
}

/// The longest property: a User Property of two strings behind a padded identifier.
const LONGEST: usize = 4 + 2 * (2 + 65_535);
