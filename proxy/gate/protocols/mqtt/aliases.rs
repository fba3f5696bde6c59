//! The topic aliases of one direction.
//!
//! The size of a message includes its topic, even if the message has only an alias, and limits by topic
//! apply to it too. The receiver sets an alias when it processes a PUBLISH. If that PUBLISH is dropped,
//! later ones with the alias have no topic at the receiver, or an old one (MQTT 5.0 §3.3.2.3.4).

use std::collections::BTreeMap;
use std::num::NonZeroU16;

/// The aliases with their topics. The length of each topic is always kept; the topic itself only while
/// there is room.
#[derive(Debug, Default)]
pub(super) struct Aliases {
    /// Every alias that was set; at most 65,535.
    set: BTreeMap<NonZeroU16, Alias>,
    /// The topics that are kept.
    topics: BTreeMap<NonZeroU16, Box<[u8]>>,
    /// The memory of the topics in bytes; at most [`Aliases::CEILING`].
    bytes: usize,
}

/// What is always known about an alias.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Alias {
    pub(super) topic_len: u16,
    pub(super) receiver: ReceiverAlias,
    /// The lowest limit of all topics that it has had, in bytes.
    pub(super) lowest_limit: u32,
}

/// Whether the receiver knows the topic of an alias.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReceiverAlias {
    /// The receiver has it.
    Known,
    /// The PUBLISH that set the alias was dropped.
    Unknown,
}

impl Aliases {
    /// The most memory for topics in bytes, with the overhead of each.
    pub(super) const CEILING: usize = 256 * 1024;
    /// The longest topic that is kept, so that a few long ones do not use up the room.
    pub(super) const LONGEST: usize = 1024;

    /// An alias that was set, with its topic if that was kept.
    pub(super) fn get(&self, alias: NonZeroU16) -> Option<(Alias, Option<&[u8]>)> {
        let known = self.set.get(&alias)?;
        Some((*known, self.topics.get(&alias).map(|topic| &**topic)))
    }

    /// Sets the topic of an alias. `limit` is that of the topic.
    pub(super) fn set(
        &mut self,
        alias: NonZeroU16,
        topic: &[u8],
        limit: u32,
        receiver: ReceiverAlias,
    ) {
        // The length of a topic has two bytes.
        let topic_len = topic.len() as u16;
        let earlier = self.set.get(&alias).map_or(u32::MAX, |it| it.lowest_limit);
        let known = Alias {
            topic_len,
            receiver,
            lowest_limit: earlier.min(limit),
        };
        self.set.insert(alias, known);
        let old = self.topics.get(&alias);
        // Senders often repeat the same topic, so this case has to be cheap.
        if old.is_some_and(|old| **old == *topic) {
            return;
        }
        if let Some(old) = self.topics.remove(&alias) {
            self.bytes -= old.len() + EACH;
        }
        let bytes = self.bytes + topic.len() + EACH;
        if topic.len() <= Self::LONGEST && bytes <= Self::CEILING {
            self.bytes = bytes;
            self.topics.insert(alias, topic.into());
        }
        debug_assert!(self.topics.len() <= self.set.len());
        debug_assert!((self.topics.len() * EACH..=Self::CEILING).contains(&self.bytes));
    }

    /// Records that the receiver now knows the alias.
    pub(super) fn receiver_knows(&mut self, alias: NonZeroU16) {
        if let Some(alias) = self.set.get_mut(&alias) {
            alias.receiver = ReceiverAlias::Known;
        }
    }
}

/// The overhead of a topic in bytes: its share of a half-empty tree node, and an allocation.
const EACH: usize = 80;

#[cfg(test)]
mod tests {
    use super::*;

    fn alias(number: u16) -> NonZeroU16 {
        NonZeroU16::new(number).unwrap()
    }

    #[test]
    fn an_alias_stands_for_the_last_topic_it_was_given() {
        let mut aliases = Aliases::default();
        aliases.set(alias(1), b"a", 20, ReceiverAlias::Known);
        aliases.set(alias(1), b"bc", 30, ReceiverAlias::Unknown);
        let mut known = Alias {
            topic_len: 2,
            receiver: ReceiverAlias::Unknown,
            lowest_limit: 20,
        };
        assert_eq!(aliases.get(alias(1)), Some((known, Some(&b"bc"[..]))));
        aliases.receiver_knows(alias(1));
        known.receiver = ReceiverAlias::Known;
        assert_eq!(aliases.get(alias(1)), Some((known, Some(&b"bc"[..]))));
        assert_eq!(aliases.get(alias(2)), None);
    }

    #[test]
    fn topics_are_remembered_up_to_a_ceiling_and_their_lengths_always() {
        let mut aliases = Aliases::default();
        for number in 1..=u16::MAX {
            let topic = vec![b't'; usize::from(number % 2_000)];
            aliases.set(alias(number), &topic, 20, ReceiverAlias::Known);
        }
        let taken = aliases.topics.values().map(|topic| topic.len() + EACH);
        assert_eq!(taken.sum::<usize>(), aliases.bytes);
        assert!(aliases.bytes <= Aliases::CEILING);
        for number in 1..=u16::MAX {
            let (known, topic) = aliases.get(alias(number)).unwrap();
            assert_eq!(known.topic_len, number % 2_000);
            assert!(topic.is_none_or(|topic| topic.len() == usize::from(known.topic_len)));
        }
    }

    #[test]
    fn long_topics_take_no_room_from_the_others() {
        let mut aliases = Aliases::default();
        for number in 1..=100 {
            aliases.set(alias(number), &[b't'; 60_000], 20, ReceiverAlias::Unknown);
        }
        aliases.set(alias(101), b"alarm", 20, ReceiverAlias::Unknown);
        assert_eq!(aliases.get(alias(100)).unwrap().1, None);
        assert_eq!(aliases.get(alias(101)).unwrap().1, Some(&b"alarm"[..]));
    }
}
