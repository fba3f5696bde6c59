//! The links on which a shutdown may have to wait.
//!
//! A shutdown asks for the state of the consumers after each message. A look at 50,000 idle links would take
//! milliseconds, and delay all other connections of the thread. An idle link stays idle until it has a transfer, so the
//! links are searched once, and later ones are added with their attach or transfer.

use std::collections::BTreeSet;

use super::store::LinkId;

/// None before a shutdown. It may have links that are idle again, or gone. Keys are used again, and a shutdown lasts only seconds.
#[derive(Debug, Default)]
pub(super) struct ActiveLinks(Option<BTreeSet<LinkId>>);

impl ActiveLinks {
    /// Begins the list with these links.
    pub(super) fn begin(links: impl Iterator<Item = LinkId>) -> Self {
        Self(Some(links.collect()))
    }

    #[inline]
    pub(super) fn add(&mut self, link: LinkId) {
        if let Some(links) = &mut self.0 {
            links.insert(link);
        }
    }

    /// None before the list has begun.
    #[inline]
    pub(super) fn listed(&self) -> Option<&BTreeSet<LinkId>> {
        self.0.as_ref()
    }
}
