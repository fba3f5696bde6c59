//! The table of a connection's channels, with their memory and their timed waits.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use parsers::amqp091::Channel;

use super::channel::ChannelState;
use crate::timer::earliest;

/// The channels of a connection; at most [`Channels::MAX`].
#[derive(Debug, Default)]
pub(super) struct Channels {
    /// Boxed, because the map reserves room for eleven.
    entries: BTreeMap<Channel, Box<ChannelEntry>>,
    /// The sum of the entries' weights.
    weight: usize,
    /// The channels that may have a timed wait.
    waiting: BTreeSet<Channel>,
}

#[derive(Debug, Default)]
struct ChannelEntry {
    state: ChannelState,
    /// The last result of [`ChannelState::weight`].
    weight: usize,
}

impl Channels {
    pub(super) const MAX: usize = 8_192;
    /// The most memory for all channels of a connection, in bytes.
    pub(super) const MAX_WEIGHT: usize = 4 << 20;

    #[inline]
    pub(super) fn get(&self, channel: Channel) -> Option<&ChannelState> {
        self.entries.get(&channel).map(|entry| &entry.state)
    }

    #[inline]
    pub(super) fn get_mut(&mut self, channel: Channel) -> Option<&mut ChannelState> {
        self.entries.get_mut(&channel).map(|entry| &mut entry.state)
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = (Channel, &ChannelState)> {
        self.entries
            .iter()
            .map(|(channel, entry)| (*channel, &entry.state))
    }

    pub(super) fn states(&self) -> impl Iterator<Item = &ChannelState> {
        self.entries.values().map(|entry| &entry.state)
    }

    pub(super) fn states_mut(&mut self) -> impl Iterator<Item = &mut ChannelState> {
        self.entries.values_mut().map(|entry| &mut entry.state)
    }

    /// Adds a new channel, in place of one with that number. `None` if the table is full.
    pub(super) fn open(&mut self, channel: Channel) -> Option<&mut ChannelState> {
        self.remove(channel);
        (self.entries.len() < Self::MAX)
            .then(|| &mut self.entries.entry(channel).or_default().state)
    }

    pub(super) fn remove(&mut self, channel: Channel) {
        if let Some(entry) = self.entries.remove(&channel) {
            self.weight -= entry.weight;
        }
        debug_assert!(!self.entries.is_empty() || self.weight == 0);
    }

    /// The memory of all channels in bytes, as last weighed.
    pub(super) fn weight(&self) -> usize {
        self.weight
    }

    /// Updates the memory of a channel.
    pub(super) fn weigh(&mut self, channel: Channel) {
        if let Some(entry) = self.entries.get_mut(&channel) {
            let earlier = std::mem::replace(&mut entry.weight, entry.state.weight());
            self.weight = self.weight - earlier + entry.weight;
        }
    }

    /// Includes a channel in the ticks, for as long as it has a wait.
    pub(super) fn mark_waiting(&mut self, channel: Channel) {
        self.waiting.insert(channel);
    }

    /// The channels that may have a wait.
    pub(super) fn waiting(&self) -> Vec<Channel> {
        Vec::from_iter(self.waiting.iter().copied())
    }

    #[inline]
    pub(super) fn has_waits(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// When the next wait of any channel ends.
    pub(super) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        let mut next = None;
        self.waiting
            .retain(|channel| match self.entries.get_mut(channel) {
                Some(entry) if entry.state.has_wait() => {
                    next = earliest(next, entry.state.next_tick(now));
                    true
                }
                _ => false,
            });
        next
    }
}
