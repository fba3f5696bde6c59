//! The queues that a connection has declared as exclusive or auto-delete, which the broker deletes with their last consumer.
//!
//! Their deliveries cannot return to the broker, so an early end in a shutdown would only cost their subscriber further
//! messages. A queue that is not known to be temporary counts as lasting.

use std::hash::{DefaultHasher, Hasher};

use parsers::internal::TemporaryQueue;

/// The temporary queues of one connection.
#[derive(Debug, Default)]
pub(super) struct TemporaryQueues {
    /// Hashes of the names; at most [`MAX_QUEUES`], the latest last.
    hashes: Vec<u64>,
    may_be_shared: bool,
}

/// The queues from which one channel consumes.
#[derive(Debug, Default)]
pub(super) struct ChannelQueues {
    /// Whether its latest queue.declare was temporary. An empty name stands for that queue.
    is_latest_temporary: bool,
    /// Whether the broker still has to choose the name of that queue.
    awaits_name: bool,
    /// Whether all its consumers with acknowledgements have had a temporary queue; none before the first.
    are_temporary: Option<bool>,
}

impl TemporaryQueues {
    /// Records a queue.declare, with its queue if that is temporary.
    #[cold]
    pub(super) fn declare(
        &mut self,
        channel: &mut ChannelQueues,
        queue: Option<TemporaryQueue<'_>>,
    ) {
        self.may_be_shared |=
            queue.is_some_and(|queue| !queue.is_exclusive && !queue.name.is_empty());
        let temporary = queue.map(|queue| queue.name);
        channel.is_latest_temporary = temporary.is_some();
        channel.awaits_name = temporary == Some(b"");
        if let Some(name @ [_, ..]) = temporary {
            self.add(name);
        }
    }

    /// Records a queue.declare-ok. Names that the broker chooses begin with `amq.`, which a client's own may not. So the
    /// answer to an earlier declare is not mistaken for this one.
    #[cold]
    pub(super) fn declare_ok(&mut self, channel: &mut ChannelQueues, name: &[u8]) {
        if name.starts_with(b"amq.") && std::mem::take(&mut channel.awaits_name) {
            self.add(name);
        }
    }

    /// Whether the queue that a channel names is known to be temporary.
    pub(super) fn contains(&self, channel: &ChannelQueues, queue: &[u8]) -> bool {
        match queue {
            b"" => channel.is_latest_temporary,
            name => !self.hashes.is_empty() && self.hashes.contains(&hash(name)),
        }
    }

    /// Records a basic.consume or a basic.get with acknowledgements.
    pub(super) fn consume(&self, channel: &mut ChannelQueues, queue: &[u8]) {
        if channel.are_temporary != Some(false) {
            channel.are_temporary = Some(self.contains(channel, queue));
        }
    }

    /// Whether other connections may consume from one of them too. Its jobs can then return, until the last one ends.
    pub(super) fn may_be_shared(&self) -> bool {
        self.may_be_shared
    }

    fn add(&mut self, name: &[u8]) {
        if self.hashes.len() == MAX_QUEUES {
            self.hashes.remove(0);
        }
        self.hashes.push(hash(name));
    }
}

impl ChannelQueues {
    /// Whether the channel's open deliveries may outlast the connection.
    pub(super) fn may_last(&self) -> bool {
        self.are_temporary != Some(true)
    }

    /// Whether the channel has consumed or polled a queue that is not known to be temporary.
    pub(super) fn has_lasting(&self) -> bool {
        self.are_temporary == Some(false)
    }
}

fn hash(name: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(name);
    hasher.finish()
}

/// A name is needed only from its declare to its consume.
const MAX_QUEUES: usize = 64;
