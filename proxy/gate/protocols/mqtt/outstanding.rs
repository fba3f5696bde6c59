//! The broker's PUBLISHes without an acknowledgement, in the order of sending.

use std::collections::{BTreeMap, VecDeque};

/// A queue of packet identifiers. Each is in it once, so there are at most 65,535.
///
/// Clients usually acknowledge in order, so their entries are at the front. For the others, a long queue
/// has an index instead of a search, and an entry that is removed from the middle leaves a gap.
#[derive(Debug, Default)]
pub(super) struct Outstanding {
    /// The first entry is never a gap. Gaps are removed once they are more than half of the queue.
    queue: VecDeque<OutstandingPublish>,
    /// The number of the first entry, counted from the beginning; it wraps.
    first: u32,
    /// The number of the entry of each identifier, once the queue has been longer than [`SHORT`].
    index: Option<BTreeMap<u16, u32>>,
}

/// A PUBLISH that has not been acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OutstandingPublish {
    /// Its packet identifier.
    pub(super) id: u16,
    /// Which program has to acknowledge the PUBLISH.
    pub(super) acknowledged_by: AcknowledgedBy,
}

/// The program that acknowledges a PUBLISH from the broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AcknowledgedBy {
    /// The client, which received it.
    Client,
    /// sizegate, because it was dropped.
    Sizegate,
    /// sizegate, and the broker had sent it before (DUP).
    SizegateRepeated,
    /// No program. The entry is a gap.
    Gap,
}

impl Outstanding {
    /// Appends an entry, unless the identifier is in the queue: then one acknowledgement is enough for
    /// both.
    pub(super) fn push(&mut self, id: u16, acknowledged_by: AcknowledgedBy) {
        if self.position(id).is_some() {
            return;
        }
        self.queue.push_back(OutstandingPublish {
            id,
            acknowledged_by,
        });
        match &mut self.index {
            Some(index) => {
                let before = self.queue.len() as u32 - 1;
                index.insert(id, self.first.wrapping_add(before));
            }
            None if self.queue.len() > SHORT => self.close_gaps(),
            None => {}
        }
        self.debug_check();
    }

    /// Removes an entry that the client has acknowledged.
    pub(super) fn acknowledged(&mut self, id: u16) {
        match self.position(id) {
            Some(0) => _ = self.pop(),
            Some(at) => match (&mut self.index, self.queue.get_mut(at)) {
                (Some(index), Some(entry)) => {
                    entry.acknowledged_by = AcknowledgedBy::Gap;
                    index.remove(&id);
                    if index.len() < self.queue.len() / 2 {
                        self.close_gaps();
                    }
                }
                _ => _ = self.queue.remove(at),
            },
            None => {}
        }
        self.debug_check();
    }

    /// Removes all gaps and numbers the other entries again.
    fn close_gaps(&mut self) {
        self.queue
            .retain(|entry| entry.acknowledged_by != AcknowledgedBy::Gap);
        self.first = 0;
        let ids = self.queue.iter().map(|entry| entry.id);
        self.index = Some(ids.zip(0..).collect());
    }

    /// Whether sizegate can acknowledge the first entry now.
    pub(super) fn is_due(&self) -> bool {
        let first = self.queue.front();
        first.is_some_and(|entry| entry.acknowledged_by != AcknowledgedBy::Client)
    }

    /// Removes the first entry if sizegate can acknowledge it now.
    pub(super) fn pop_due(&mut self) -> Option<OutstandingPublish> {
        if self.is_due() { self.pop() } else { None }
    }

    #[inline]
    fn pop(&mut self) -> Option<OutstandingPublish> {
        let entry = self.queue.pop_front()?;
        if let Some(index) = &mut self.index {
            index.remove(&entry.id);
            let is_gap = |it: &&OutstandingPublish| it.acknowledged_by == AcknowledgedBy::Gap;
            let gaps = self.queue.iter().take_while(is_gap).count();
            self.queue.drain(..gaps);
            self.first = self.first.wrapping_add(1 + gaps as u32);
            if index.is_empty() {
                *self = Self::default();
            }
        }
        self.debug_check();
        Some(entry)
    }

    #[inline]
    fn debug_check(&self) {
        debug_assert!(
            self.queue
                .front()
                .is_none_or(|it| it.acknowledged_by != AcknowledgedBy::Gap),
            "a gap would be acknowledged"
        );
        match &self.index {
            Some(index) => debug_assert!(index.len() <= self.queue.len()),
            None => debug_assert!(self.queue.len() <= SHORT, "a long queue has an index"),
        }
    }

    /// The position of an identifier in the queue.
    fn position(&self, id: u16) -> Option<usize> {
        if self.queue.front().is_some_and(|entry| entry.id == id) {
            return Some(0);
        }
        match &self.index {
            Some(index) => {
                let number = index.get(&id)?;
                Some(number.wrapping_sub(self.first) as usize)
            }
            None => self.queue.iter().position(|entry| entry.id == id),
        }
    }
}

/// The longest queue that is searched without an index.
const SHORT: usize = 64;

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn due(outstanding: &mut Outstanding) -> Vec<u16> {
        std::iter::from_fn(|| outstanding.pop_due().map(|entry| entry.id)).collect()
    }

    #[test]
    fn ours_are_due_when_all_before_them_are_acknowledged_in_whatever_order() {
        let mut outstanding = Outstanding::default();
        for (id, acknowledged_by) in [
            (1, AcknowledgedBy::Client),
            (2, AcknowledgedBy::Client),
            (3, AcknowledgedBy::Sizegate),
            (4, AcknowledgedBy::Client),
            (5, AcknowledgedBy::Sizegate),
        ] {
            outstanding.push(id, acknowledged_by);
        }
        outstanding.acknowledged(2);
        assert!(!outstanding.is_due());
        outstanding.acknowledged(9);
        outstanding.acknowledged(1);
        assert_eq!(due(&mut outstanding), [3]);
        outstanding.acknowledged(4);
        assert_eq!(due(&mut outstanding), [5]);
    }

    #[test]
    fn an_identifier_is_there_once_however_many_there_are() {
        let mut outstanding = Outstanding::default();
        for _ in 0..2 {
            (1..=u16::MAX).for_each(|id| outstanding.push(id, AcknowledgedBy::Client));
        }
        assert_eq!(outstanding.queue.len(), usize::from(u16::MAX));
        // What comes last is acknowledged first, and then twice.
        for id in (u16::MAX - 100..=u16::MAX).rev().chain(1..=u16::MAX) {
            outstanding.acknowledged(id);
        }
        assert!(outstanding.queue.is_empty());
        assert_eq!(outstanding.queue.capacity(), 0, "nothing is kept");
    }

    #[test]
    fn what_is_acknowledged_out_of_order_takes_no_search_and_leaves_few_gaps() {
        let mut outstanding = Outstanding::default();
        // The first is never acknowledged; a search for each of the others would take minutes.
        for _ in 0..3 {
            (1..=u16::MAX).for_each(|id| outstanding.push(id, AcknowledgedBy::Client));
            for id in (2..=u16::MAX).rev() {
                outstanding.acknowledged(id);
                let left = outstanding.index.as_ref().map_or(0, BTreeMap::len);
                assert!(outstanding.queue.len() <= 2 * left + 1);
            }
        }
        outstanding.push(2, AcknowledgedBy::Sizegate);
        outstanding.acknowledged(1);
        assert_eq!(due(&mut outstanding), [2]);
    }

    proptest! {
        #[test]
        fn gaps_change_nothing(events in vec((1..200_u16, 0..4), 0..2_000)) {
            let mut outstanding = Outstanding::default();
            let mut plain: Vec<(u16, bool)> = Vec::new();
            for (id, event) in events {
                let at = plain.iter().position(|&(it, _)| it == id);
                match (event, at) {
                    (0, Some(at)) => {
                        outstanding.acknowledged(id);
                        plain.remove(at);
                    }
                    (0, None) => outstanding.acknowledged(id),
                    (_, at) => {
                        let is_ours = event == 1 && id % 8 == 0;
                        outstanding.push(id, if is_ours { AcknowledgedBy::Sizegate } else { AcknowledgedBy::Client });
                        if at.is_none() {
                            plain.push((id, is_ours));
                        }
                    }
                }
                let ours = plain.iter().take_while(|(_, is_ours)| *is_ours).count();
                let expected: Vec<u16> = plain.drain(..ours).map(|(id, _)| id).collect();
                prop_assert_eq!(due(&mut outstanding), expected);
            }
        }
    }
}
