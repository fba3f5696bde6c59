//! The nodes that the broker has created for a connection, such as its queues for replies.
//!
//! A consumer of such a node is no worker in a shutdown, because its jobs would be deleted and not returned. JMS creates
//! a temporary queue with a sender in a session of its own, so the consumer's link does not show that by itself.

use std::collections::BTreeSet;

use super::link::Link;
use crate::contract::Side;
use crate::hash::hash_of;

#[derive(Debug)]
pub(super) struct DynamicNodes {
    /// The hashes of their addresses; empty before a shutdown.
    addresses: BTreeSet<u64>,
    /// A node is not forgotten when its link is detached, so the table needs the ceiling of the links.
    most: usize,
}

impl DynamicNodes {
    pub(super) fn new(most: usize) -> Self {
        Self {
            addresses: BTreeSet::new(),
            most,
        }
    }

    /// Remembers the node of a link, if the broker has created it.
    pub(super) fn learn(&mut self, link: &Link) {
        if link.is_dynamic() && self.addresses.len() < self.most {
            self.addresses.extend(link.address().map(hash_of));
        }
    }

    /// Marks a link that receives from a remembered node.
    pub(super) fn mark(&self, link: &mut Link) {
        let is_known = |address| self.addresses.contains(&hash_of(address));
        if link.carries(Side::Broker) && link.address().is_some_and(is_known) {
            link.set_dynamic();
        }
    }
}
