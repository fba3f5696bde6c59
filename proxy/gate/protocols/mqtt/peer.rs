//! The state of one side's packets.

use super::aliases::Aliases;
use super::long_properties::LongProperties;
use super::packet_ids::PacketIds;
use super::refuse::Answer;
use crate::walk;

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
}
