//! The links of a session that have the same name and the same sender, and that a broker may take for one link.
//!
//! proton-j, and so Artemis and ActiveMQ Classic, finds a link by its name. A further attach gives that link another
//! handle, and the address of either attach may win. So the messages of all these *namesakes* get the lowest of their
//! limits, and no exemption from a rate:
//!
//! ```text
//! attach "x", handle 0, to a queue with a limit of 10,000
//! attach "x", handle 1, to $cbs
//! 60,000 bytes on handle 1 are refused, because the broker may put them into the queue
//! ```
//!
//! Proton gives all links to one address the same name. They have the same limit anyway, and cost only their entry here.

use std::collections::{BTreeMap, BTreeSet};

use parsers::amqp10::{Attach, Role};

use super::super::link::{Link, Node, name_hash};
use super::super::store::{Key, LinkKey, MAX_LINKS, Store};
use crate::contract::{Ceiling, Direction, Limits, Side};
use crate::guard::Guard;

#[derive(Debug, Default)]
pub(super) struct Namesakes {
    /// Each link of the session, by its [`Link::name_hash`].
    links: BTreeSet<(u64, LinkKey)>,
    /// For each name that was attached to different nodes, those with the lowest limits.
    rivals: BTreeMap<u64, Rivals>,
    /// The nodes of links that have carried a message and were detached, all before the broker's answer. At most
    /// [`MAX_UNANSWERED`].
    unanswered: BTreeMap<u64, Node>,
}

/// The nodes whose limits apply to all links of one name.
#[derive(Debug, Default)]
pub(in super::super) struct Rivals {
    /// Of the nodes with an address, the one with the lowest limit.
    lowest: Option<Node>,
    /// Whether one of the links takes the address from each message.
    is_by_message: bool,
}

impl Namesakes {
    /// Whether a client's attach has a stricter limit or rate than bytes that a namesake has carried, and that the broker may
    /// still give to the node of this attach.
    pub(super) fn would_capture(
        &self,
        attach: &Attach<'_>,
        links: &Store<Link, MAX_LINKS>,
        guard: &Guard,
    ) -> bool {
        let (Role::Sender, Some(limits)) = (attach.role, guard.limits()) else {
            return false;
        };
        let name = name_hash(Side::Client, attach.name);
        let node = Node::of(&attach.target);
        let is_higher = |other: &Node| {
            *other != node && other.may_allow_more(node.lowest(Side::Client, limits), guard)
        };
        if self.unanswered.get(&name).is_some_and(is_higher) {
            return true;
        }

        // Thousands of links with one name and one address must not be searched for each further one.
        let mut namesakes = self.of(name).map(|key| &links[key]).peekable();
        let is_known = match self.rivals.get(&name) {
            Some(rivals) => rivals.cover(&node, Side::Client, limits),
            None => namesakes.peek().is_none_or(|first| first.node() == node),
        };
        let may_be_moved = |link: &Link| link.current().is_some() || link.has_sent_unanswered();
        !is_known && namesakes.any(|link| may_be_moved(link) && is_higher(&link.node()))
    }

    /// Adds a link after its first attach.
    pub(super) fn add(&mut self, key: LinkKey, links: &Store<Link, MAX_LINKS>, limits: &Limits) {
        let new = &links[key];
        let name = new.name_hash();
        let earlier = self.of(name).next().map(|key| links[key].node());
        self.links.insert((name, key));

        let node = new.node();
        if let Some(earlier) = earlier.filter(|it| *it != node || self.rivals.contains_key(&name)) {
            let rivals = self.rivals.entry(name).or_default();
            rivals.add(earlier, new.sender(), limits);
            rivals.add(node, new.sender(), limits);
        }
    }

    /// Records the broker's own answer to a link. If the namesakes are gone by then, only the link's own node counts.
    pub(super) fn answered(&mut self, key: LinkKey, link: &Link) {
        if self.has_rivals() && self.of(link.name_hash()).eq([key]) {
            self.rivals.remove(&link.name_hash());
        }
    }

    /// Removes a link that both sides have detached.
    pub(super) fn remove(
        &mut self,
        key: LinkKey,
        link: &Link,
        guard: &Guard,
    ) -> Result<(), Ceiling> {
        let name = link.name_hash();
        if !self.links.remove(&(name, key)) {
            return Ok(());
        }
        if self.of(name).next().is_none() {
            self.rivals.remove(&name);
        }
        // An empty set would keep its last node for as long as the session lasts.
        if self.links.is_empty() {
            self.links = BTreeSet::new();
        }

        if let Some(limits) = guard.limits().filter(|_| link.has_sent_unanswered()) {
            let known = self
                .unanswered
                .get(&name)
                .map(|known| known.highest(limits));
            let node = link.node();
            if node.may_allow_more(known.unwrap_or(limits.floor(Direction::ToBroker)), guard) {
                self.unanswered.insert(name, node);
            }
        }
        match self.unanswered.len() <= MAX_UNANSWERED {
            true => Ok(()),
            false => Err(Ceiling::new("links used without an answer", MAX_UNANSWERED)),
        }
    }

    /// Whether any link has a namesake with another node.
    #[inline]
    pub(super) fn has_rivals(&self) -> bool {
        !self.rivals.is_empty()
    }

    #[cold]
    pub(super) fn rivals_of(&self, link: &Link) -> Option<&Rivals> {
        self.rivals.get(&link.name_hash())
    }

    pub(super) fn has(&self, name: u64) -> bool {
        self.of(name).next().is_some()
    }

    fn of(&self, name: u64) -> impl Iterator<Item = LinkKey> {
        let entries = self.links.range((name, Key(0))..=(name, Key(usize::MAX)));
        entries.map(|&(_, key)| key)
    }
}

impl Rivals {
    pub(in super::super) fn nodes(&self) -> impl Iterator<Item = &Node> {
        let by_message = self.is_by_message.then_some(&Node::ByMessage);
        self.lowest.iter().chain(by_message)
    }

    /// Whether this node would lower no limit.
    fn cover(&self, node: &Node, sender: Side, limits: &Limits) -> bool {
        let lowest = |node: &Node| node.lowest(sender, limits);
        match node {
            Node::ByMessage => self.is_by_message,
            _ => (self.lowest.as_ref()).is_some_and(|known| lowest(known) <= lowest(node)),
        }
    }

    fn add(&mut self, node: Node, sender: Side, limits: &Limits) {
        match node {
            _ if self.cover(&node, sender, limits) => {}
            Node::ByMessage => self.is_by_message = true,
            node => self.lowest = Some(node),
        }
    }
}

/// Libraries send only with credit, which follows the answer. So only a program that writes its own frames has any.
const MAX_UNANSWERED: usize = 256;
