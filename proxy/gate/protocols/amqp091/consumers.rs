//! Keeps track of which deliveries a client acknowledges: by its consumers, and by its basic.get.
//!
//! If a delivery is dropped, sizegate rejects it in the client's place. It must not do so for a consumer
//! with no-ack, because the broker would close the channel. Most consumers acknowledge, so only those
//! with no-ack are kept.

use std::collections::{BTreeSet, VecDeque};

use parsers::amqp091::{Cancel, Consume, ConsumerTag, Get};

use super::incoming::ContentMethod;
use super::queues::Queues;

/// The consumers and requests of a channel.
#[derive(Debug, Default)]
pub(super) struct Consumers {
    /// The consumers with no-ack.
    no_ack: BTreeSet<Box<[u8]>>,
    /// The latest of them that were cancelled with no-wait. Deliveries for them may still arrive. At
    /// most [`Consumers::MOST_CANCELLED`].
    cancelled: VecDeque<Box<[u8]>>,
    /// Each basic.consume without an answer, in order.
    consumes: VecDeque<Acknowledges>,
    /// Each basic.get without an answer, in order.
    gets: VecDeque<PendingGet>,
    /// The names of their queues, joined.
    get_queues: VecDeque<u8>,
    /// The number of other methods from the client that the broker answers.
    requests: u64,
    /// Whether a consumer with no-ack was started without a name and with no-wait. Its name is unknown,
    /// so any delivery may belong to this consumer.
    any_may_be_no_ack: bool,
    /// Bytes of all names.
    names_len: usize,
    /// The queues of all consumers, once there is one.
    queues: Option<Box<Queues>>,
}

/// Whether deliveries are acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Acknowledges {
    /// They are.
    Each,
    /// They are not (no-ack).
    None,
}

/// A basic.get without an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingGet {
    /// Whether the message is acknowledged.
    acknowledges: Acknowledges,
    /// The length of the name of the queue in bytes.
    queue_len: usize,
    /// The value of `requests` when it was sent.
    requests: u64,
}

/// A basic.get with a dropped answer.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct DroppedGet {
    get: PendingGet,
    queue: Vec<u8>,
}

impl DroppedGet {
    /// The basic.get as the client sent it.
    pub(super) fn get(&self) -> Get<'_> {
        Get {
            queue: &self.queue,
            no_ack: self.get.acknowledges == Acknowledges::None,
        }
    }
}

impl Acknowledges {
    fn of(no_ack: bool) -> Self {
        if no_ack { Self::None } else { Self::Each }
    }
}

impl Consumers {
    const MOST_CANCELLED: usize = 32;

    /// Records a basic.consume.
    pub(super) fn consume(&mut self, consume: &Consume<'_>) {
        let acknowledges = Acknowledges::of(consume.no_ack);
        let queues = self.queues.get_or_insert_default();
        match consume.no_wait {
            true => queues.begin(consume.consumer_tag, consume.queue),
            false => queues.request(consume.queue),
        }
        match (consume.no_wait, consume.consumer_tag) {
            (false, _) => self.consumes.push_back(acknowledges),
            (true, []) => self.any_may_be_no_ack |= consume.no_ack,
            (true, tag) => self.begin(tag, acknowledges),
        }
    }

    /// Records a basic.consume-ok.
    pub(super) fn consume_ok(&mut self, tag: ConsumerTag<'_>) {
        if let Some(acknowledges) = self.consumes.pop_front() {
            self.queues.get_or_insert_default().confirm(tag);
            self.begin(tag, acknowledges);
        }
    }

    /// Records a basic.cancel. With no-wait it takes effect at once.
    pub(super) fn cancel(&mut self, cancel: &Cancel<'_>) {
        if let (true, Some(queues)) = (cancel.no_wait, &mut self.queues) {
            queues.cancel(cancel.consumer_tag);
        }
        if cancel.no_wait && self.remove_no_ack(cancel.consumer_tag) {
            self.names_len += cancel.consumer_tag.len();
            self.cancelled.push_back(cancel.consumer_tag.into());
            if self.cancelled.len() > Self::MOST_CANCELLED {
                let oldest = self.cancelled.pop_front();
                self.names_len -= oldest.map_or(0, |tag| tag.len());
            }
        }
    }

    /// Records a basic.cancel-ok, or a basic.cancel from the broker.
    pub(super) fn cancel_ok(&mut self, tag: ConsumerTag<'_>) {
        if let Some(queues) = &mut self.queues {
            queues.end(tag);
        }
        self.remove_no_ack(tag);
    }

    /// Appends the name of the queue that a message comes from, if it is known.
    pub(super) fn write_queue(&self, method: &ContentMethod<'_>, name: &mut Vec<u8>) {
        match (method, &self.queues, self.gets.front()) {
            (ContentMethod::Deliver(deliver), Some(queues), _) => {
                name.extend(queues.of(deliver.consumer_tag))
            }
            (ContentMethod::GetOk(_), _, Some(get)) => {
                name.extend(self.get_queues.iter().take(get.queue_len))
            }
            _ => {}
        }
    }

    /// Returns whether the consumer had no-ack.
    fn remove_no_ack(&mut self, tag: ConsumerTag<'_>) -> bool {
        let was_there = self.no_ack.remove(tag);
        if was_there {
            self.names_len -= tag.len();
        }
        was_there
    }

    /// Records a basic.get that is sent to the broker.
    pub(super) fn get(&mut self, get: &Get<'_>) {
        self.gets.push_back(PendingGet {
            acknowledges: Acknowledges::of(get.no_ack),
            queue_len: get.queue.len(),
            requests: self.requests,
        });
        self.get_queues.extend(get.queue);
    }

    /// Records another method from the client that the broker answers.
    pub(super) fn request(&mut self) {
        self.requests += 1;
    }

    /// Whether the next answer to basic.get is acknowledged.
    pub(super) fn next_get(&self) -> Acknowledges {
        // An answer without a basic.get must not be rejected.
        self.gets
            .front()
            .map_or(Acknowledges::None, |get| get.acknowledges)
    }

    /// Records an answer to basic.get.
    pub(super) fn get_answered(&mut self) {
        if let Some(get) = self.gets.pop_front() {
            self.get_queues.drain(..get.queue_len);
        }
    }

    /// Records that the answer to a basic.get is dropped. Returns that basic.get.
    pub(super) fn drop_get_ok(&mut self) -> Option<DroppedGet> {
        let get = self.gets.pop_front()?;
        let queue = self.get_queues.drain(..get.queue_len).collect();
        Some(DroppedGet { get, queue })
    }

    /// Whether a repeated basic.get is answered in the right order. The client matches answers by their
    /// order, so all its later requests have to be the same.
    pub(super) fn can_repeat_get(&self, dropped_get: &DroppedGet) -> bool {
        let mut queues = self.get_queues.iter();
        dropped_get.get.requests == self.requests
            && self.gets.iter().all(|get| {
                let queue = queues.by_ref().take(get.queue_len);
                queue.eq(&dropped_get.queue) && *get == dropped_get.get
            })
    }

    /// Whether a delivery to a consumer is acknowledged.
    pub(super) fn delivered(&self, tag: ConsumerTag<'_>) -> Acknowledges {
        let is_no_ack = self.no_ack.contains(tag)
            || self.cancelled.iter().any(|its| **its == *tag)
            || self.any_may_be_no_ack;
        Acknowledges::of(is_no_ack)
    }

    /// The memory in bytes that grows with the client's requests.
    pub(super) fn weight(&self) -> usize {
        let entries = self.no_ack.len() + self.cancelled.len();
        let gets = self.gets.len() * size_of::<PendingGet>() + self.get_queues.len();
        self.names_len
            + entries * 64
            + self.consumes.len()
            + gets
            + self.queues.as_ref().map_or(0, |it| it.weight())
    }

    fn begin(&mut self, tag: ConsumerTag<'_>, acknowledges: Acknowledges) {
        if let Some(at) = self.cancelled.iter().position(|its| **its == *tag) {
            self.cancelled.remove(at);
            self.names_len -= tag.len();
        }
        match acknowledges {
            Acknowledges::None => {
                if self.no_ack.insert(tag.into()) {
                    self.names_len += tag.len();
                }
            }
            Acknowledges::Each => {
                self.remove_no_ack(tag);
            }
        }
    }
}
