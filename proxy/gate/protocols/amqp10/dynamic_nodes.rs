//! The nodes that the broker has created for a connection, such as its queues for replies.
//!
//! A consumer of such a node is no worker in a shutdown, because its jobs would be deleted and not returned. JMS creates
//! a temporary queue with a sender in a session of its own, so the consumer's link does not show that by itself.

use std::collections::BTreeSet;

use super::link::Link;
use crate::contract::Side;
use crate::hash::hash_of;

/// The hashes of their addresses; empty before a shutdown, and at most [`MAX_NODES`].
#[derive(Debug, Default)]
pub(super) struct DynamicNodes(BTreeSet<u64>);

impl DynamicNodes {
    /// Remembers the node of a link, if the broker has created it.
    pub(super) fn learn(&mut self, link: &Link) {
        if link.is_dynamic() && self.0.len() < MAX_NODES {
            self.0.extend(link.address().map(hash_of));
        }
    }

    /// Marks a link that receives from a remembered node.
    pub(super) fn mark(&self, link: &mut Link) {
        let is_known = |address| self.0.contains(&hash_of(address));
        if link.carries(Side::Broker) && link.address().is_some_and(is_known) {
            link.set_dynamic();
        }
    }
}

/// A node is not forgotten when its link is detached, so the table needs the ceiling of the links.
const MAX_NODES: usize = super::store::MAX_LINKS;
