//! The links of a session that only one side has attached.
//!
//! The other side answers with the link's name. A search through all links would make the time for opening them grow
//! with the square of their number.

use std::collections::BTreeSet;

use super::super::store::{Key, LinkKey};

/// The links by a hash of the attach that each awaits.
#[derive(Debug, Default)]
pub(super) struct UnansweredLinks(BTreeSet<(u64, LinkKey)>);

impl UnansweredLinks {
    pub(super) fn add(&mut self, awaited: u64, link: LinkKey) {
        self.0.insert((awaited, link));
    }

    /// The links that may await an attach with this hash.
    pub(super) fn awaiting(&self, attach: u64) -> impl Iterator<Item = LinkKey> {
        let links = self.0.range((attach, Key(0))..=(attach, Key(usize::MAX)));
        links.map(|(_, link)| *link)
    }

    pub(super) fn remove(&mut self, awaited: u64, link: LinkKey) {
        self.0.remove(&(awaited, link));
        // An empty set would keep its last node for as long as the session lasts.
        if self.0.is_empty() {
            self.0 = BTreeSet::new();
        }
    }
}
