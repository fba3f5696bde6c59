//! The largest message that each user has sent to each address since the start.
//!
//! A full table loses detail, but never a size. Flows of small messages leave first, because one number covers
//! them all. Then flows with something in common are merged: `cam/1/image` to `cam/900/image` become `cam/`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use gate::Meter;
use gate::policy::AddressSyntax;

/// The messages of a sender to an address.
#[derive(Clone, Debug)]
pub(crate) struct Flow {
    pub(crate) sender: Sender,
    pub(crate) address: Box<str>,
    /// Whether only the beginning of the address is known.
    pub(crate) is_prefix: bool,
    pub(crate) syntax: AddressSyntax,
    /// The size of the largest message.
    pub(crate) largest: u64,
    /// The limit of the latest noted message; 0 is no limit.
    pub(crate) limit: u64,
    /// The number of messages over their limit.
    pub(crate) over_limit: u64,
}

/// The user of a flow.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Sender {
    User(Box<str>),
    /// Clients without a user name.
    Anonymous,
    /// Clients whose user name cannot raise a limit.
    Unverified,
    /// Too many users to keep track of.
    Many,
}

impl Flow {
    /// The first levels of the address, each with its separator, and the rest.
    pub(crate) fn levels(&self) -> Vec<&str> {
        let is_separator = |c| c == '/' || c == '.' && self.syntax != AddressSyntax::Topic;
        let mut rest = &*self.address;
        let mut levels = Vec::new();
        while let Some(at) = rest
            .find(is_separator)
            .filter(|_| levels.len() < MAX_LEVELS)
        {
            let level;
            (level, rest) = rest.split_at(at + 1);
            levels.push(level);
        }
        levels.push(rest);
        levels
    }

    /// The beginnings of the address that end with a separator, after the empty one.
    pub(crate) fn prefixes(&self) -> impl Iterator<Item = &str> {
        self.levels().into_iter().scan(0, |end, level| {
            self.address
                .get(..std::mem::replace(end, *end + level.len()))
        })
    }

    /// Whether this merged flow stands for another one.
    fn covers(&self, other: &Self) -> bool {
        (self.sender == Sender::Many || self.sender == other.sender)
            && (self.syntax == other.syntax || self.address.is_empty())
            && other.address.starts_with(&*self.address)
    }

    /// Counts the messages of another flow with this one.
    pub(crate) fn absorb(&mut self, other: &Self) {
        self.largest = self.largest.max(other.largest);
        self.limit = other.limit;
        self.over_limit += other.over_limit;
    }
}

/// What a message has changed in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FlowChange {
    Added,
    Grown,
    None,
}

/// All flows.
#[derive(Debug, Default)]
pub(super) struct FlowTable {
    /// By a keyed hash of sender, address and syntax.
    exact: HashMap<u64, Flow>,
    merged: Vec<Flow>,
    /// The largest of all messages up to [`Meter::MAX_UNNOTED`].
    largest_small: u64,
}

/// A copy of the table.
#[derive(Debug)]
pub(crate) struct SeenFlows {
    /// The largest first.
    pub(crate) flows: Vec<Flow>,
    /// No message outside the flows was larger.
    pub(crate) largest_small: u64,
}

impl FlowTable {
    /// Adds a flow of one message.
    pub(super) fn add(&mut self, key: u64, flow: Flow) -> FlowChange {
        let is_small = flow.largest <= Meter::MAX_UNNOTED;
        if is_small {
            self.largest_small = self.largest_small.max(flow.largest);
        }
        if let Some(known) = self.exact.get_mut(&key) {
            let has_grown = flow.largest > known.largest;
            known.absorb(&flow);
            return if has_grown {
                FlowChange::Grown
            } else {
                FlowChange::None
            };
        }
        let covers = |it: &&mut Flow| !is_small && flow.largest <= it.largest && it.covers(&flow);
        if let Some(merged) = self.merged.iter_mut().find(covers) {
            merged.absorb(&flow);
            return FlowChange::None;
        }
        if self.exact.len() >= MAX_FLOWS {
            if is_small {
                return FlowChange::None;
            }
            self.make_room();
        }
        self.exact.insert(key, flow);
        FlowChange::Added
    }

    pub(super) fn seen(&self) -> SeenFlows {
        let mut flows: Vec<_> = self.exact.values().chain(&self.merged).cloned().collect();
        flows.sort_by(|a, b| {
            (b.largest, &a.address, &a.sender).cmp(&(a.largest, &b.address, &b.sender))
        });
        SeenFlows {
            flows,
            largest_small: self.largest_small,
        }
    }

    fn make_room(&mut self) {
        let mut flows: Vec<_> = self.exact.drain().collect();
        flows.sort_by_key(|(_, flow)| flow.largest);
        let small = flows.partition_point(|(_, it)| it.largest <= Meter::MAX_UNNOTED);
        if small > MIN_MERGED {
            // Some stay, to show which addresses need no exception.
            flows.drain(..MIN_MERGED);
        } else {
            self.exact.extend(flows.drain(..small));
            // An outlier would raise the limit of all flows that it is merged with.
            self.exact.extend(flows.drain(flows.len() - MIN_MERGED..));
            self.merge(&mut flows);
        }
        self.exact.extend(flows);
    }

    /// Merges at least [`MIN_MERGED`] of these flows, which are sorted by size.
    fn merge(&mut self, flows: &mut Vec<(u64, Flow)>) {
        let common = most_common(flows).filter(|_| self.merged.len() < MAX_MERGED);
        let end = common.as_ref().map_or(MIN_MERGED, |_| flows.len());
        let (sender, address, syntax) =
            common.unwrap_or((Sender::Many, "".into(), AddressSyntax::Topic));
        let pattern = Flow {
            sender,
            address,
            is_prefix: true,
            syntax,
            largest: 0,
            limit: 0,
            over_limit: 0,
        };
        let mut merged = pattern.clone();
        let earlier = self
            .merged
            .extract_if(.., |it| pattern.covers(it) && it.covers(&pattern));
        let covered = flows.extract_if(..end, |(_, it)| pattern.covers(it));
        earlier
            .chain(covered.map(|(_, it)| it))
            .for_each(|it| merged.absorb(&it));
        self.merged.push(merged);
    }
}

/// The most specific sender and prefix that enough flows share.
fn most_common(flows: &[(u64, Flow)]) -> Option<(Sender, Box<str>, AddressSyntax)> {
    let mut shared = BTreeMap::new();
    for (_, flow) in flows {
        for prefix in flow.prefixes() {
            for sender in [&flow.sender, &Sender::Many] {
                if !prefix.is_empty() || matches!(sender, Sender::User(_)) {
                    let rank = (sender, Reverse(prefix.len()), prefix, flow.syntax as u8);
                    shared.entry(rank).or_insert((0, flow.syntax)).0 += 1;
                }
            }
        }
    }
    let found = shared
        .into_iter()
        .find(|(_, (count, _))| *count >= MIN_MERGED);
    found.map(|((sender, _, prefix, _), (_, syntax))| (sender.clone(), prefix.into(), syntax))
}

/// The most flows with a whole address. With the longest names, all flows take 400 KiB.
pub(super) const MAX_FLOWS: usize = 512;
/// The most merged flows, besides the one for all senders and addresses.
pub(super) const MAX_MERGED: usize = 64;
/// The flows that leave a full table together.
const MIN_MERGED: usize = 32;
const MAX_LEVELS: usize = 8;
