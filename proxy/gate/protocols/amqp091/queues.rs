//! The queue of each consumer of a channel.
//!
//! A delivery names only the exchange and the routing key of its publisher, but a receive limit may
//! name the queue.

use std::collections::{BTreeMap, VecDeque};

use parsers::amqp091::ConsumerTag;

type Name = Box<[u8]>;

/// The queues of consumers. An empty name is an unknown queue.
#[derive(Debug, Default)]
pub(super) struct Queues {
    by_consumer: BTreeMap<Name, Name>,
    /// The queue of each basic.consume without an answer, in order.
    requested: VecDeque<Name>,
    /// The latest cancelled consumers and their queues. Deliveries for them may still arrive.
    cancelled: VecDeque<(Name, Name)>,
    /// Bytes of all names.
    names_len: usize,
}

impl Queues {
    const MAX_CANCELLED: usize = 32;

    /// Records a basic.consume that the broker answers.
    pub(super) fn request(&mut self, queue: &[u8]) {
        self.names_len += queue.len();
        self.requested.push_back(queue.into());
    }

    /// Records a basic.consume-ok.
    pub(super) fn confirm(&mut self, tag: ConsumerTag<'_>) {
        let queue = self.requested.pop_front().unwrap_or_default();
        self.names_len -= queue.len();
        self.begin(tag, &queue);
    }

    /// Records a new consumer.
    pub(super) fn begin(&mut self, tag: ConsumerTag<'_>, queue: &[u8]) {
        self.end(tag);
        if !queue.is_empty() {
            self.names_len += tag.len() + queue.len();
            self.by_consumer.insert(tag.into(), queue.into());
        }
    }

    /// Records a basic.cancel with no-wait.
    pub(super) fn cancel(&mut self, tag: ConsumerTag<'_>) {
        self.cancelled.extend(self.by_consumer.remove_entry(tag));
        if self.cancelled.len() > Self::MAX_CANCELLED {
            let oldest = self.cancelled.pop_front();
            self.release(oldest);
        }
    }

    /// Forgets a consumer.
    pub(super) fn end(&mut self, tag: ConsumerTag<'_>) {
        let at = self.cancelled.iter().position(|(its, _)| **its == *tag);
        let entry = self
            .by_consumer
            .remove_entry(tag)
            .or_else(|| self.cancelled.remove(at?));
        self.release(entry);
    }

    /// The queue of a consumer.
    pub(super) fn of(&self, tag: ConsumerTag<'_>) -> &[u8] {
        let cancelled = || {
            self.cancelled
                .iter()
                .find(|(its, _)| **its == *tag)
                .map(|(_, queue)| queue)
        };
        self.by_consumer
            .get(tag)
            .or_else(cancelled)
            .map_or(&[], |queue| queue)
    }

    /// The memory in bytes.
    pub(super) fn weight(&self) -> usize {
        self.names_len
            + 96 * (self.by_consumer.len() + self.cancelled.len())
            + size_of::<Name>() * self.requested.len()
    }

    fn release(&mut self, entry: Option<(Name, Name)>) {
        self.names_len -= entry.map_or(0, |(tag, queue)| tag.len() + queue.len());
    }
}
