//! The sessions that a side has ended before the other side has answered their begin.
//!
//! An answer names only the channel, which the side may be using again. So it belongs to the oldest such session.

use std::collections::{BTreeMap, BTreeSet};

use parsers::amqp10::Channel;

use super::super::store::SessionKey;

/// Each is still in the connection's table of sessions, so that table's ceiling bounds them.
#[derive(Debug, Default)]
pub(super) struct AbandonedSessions {
    by_age: BTreeMap<u64, (Channel, SessionKey)>,
    /// The same sessions, with their keys in `by_age`.
    by_channel: BTreeSet<(Channel, u64)>,
}

impl AbandonedSessions {
    /// Adds a session with the [number](super::super::session::Session::number) of its begin.
    pub(super) fn add(&mut self, channel: Channel, session: SessionKey, number: u64) {
        self.by_age.insert(number, (channel, session));
        self.by_channel.insert((channel, number));
    }

    pub(super) fn has(&self, channel: Channel) -> bool {
        self.oldest_of(channel).is_some()
    }

    /// Removes the oldest one of a channel.
    pub(super) fn take(&mut self, channel: Channel) -> Option<SessionKey> {
        self.remove(self.oldest_of(channel)?)
    }

    /// Removes the oldest one of any channel.
    pub(super) fn take_oldest(&mut self) -> Option<SessionKey> {
        let (&number, _) = self.by_age.first_key_value()?;
        self.remove(number)
    }

    fn oldest_of(&self, channel: Channel) -> Option<u64> {
        let mut its = self.by_channel.range((channel, 0)..=(channel, u64::MAX));
        its.next().map(|&(_, number)| number)
    }

    fn remove(&mut self, number: u64) -> Option<SessionKey> {
        let (channel, session) = self.by_age.remove(&number)?;
        self.by_channel.remove(&(channel, number));
        Some(session)
    }
}
