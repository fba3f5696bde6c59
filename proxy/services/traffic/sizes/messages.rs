//! The largest messages of the last day, and the refusals of the last hour.

use std::net::IpAddr;
use std::time::Duration;

use policy::{Direction, Limit, RuleLabel, VerdictKind};
use tokio::time::Instant;

use crate::services::names::{ClientKey, ConnectionFields, bounded};

/// A message that was noted. Later messages of the same user and address are counted in the same entry.
#[derive(Clone, Debug)]
pub(crate) struct NotedMessage {
    /// The client that sent or receives it.
    pub client: ClientKey,
    /// The IP address of the client.
    pub peer: IpAddr,
    /// The direction of the message.
    pub direction: Direction,
    /// Its address; empty if it has none.
    pub address: String,
    /// Its size in bytes.
    pub size: u64,
    /// The limit that applies to it, in bytes; 0 is no limit.
    pub limit: u64,
    /// The rule that set the limit.
    pub rule: RuleLabel,
    /// How many there were.
    pub messages: u64,
    /// How many of the latest ones had the same size.
    pub same_size: u64,
    /// When the latest one arrived.
    pub at: Instant,
}

impl NotedMessage {
    pub(crate) fn new(
        fields: &ConnectionFields<'_>,
        direction: Direction,
        address: &str,
        size: u64,
        limit: Limit,
    ) -> Self {
        Self {
            client: ClientKey::new(fields),
            peer: fields.peer.ip(),
            direction,
            address: (*bounded(address)).to_owned(),
            size,
            limit: limit.size.0,
            rule: limit.rule,
            messages: 1,
            same_size: 1,
            at: Instant::now(),
        }
    }

    fn is_like(&self, other: &Self) -> bool {
        (self.direction, &self.address, &self.rule)
            == (other.direction, &other.address, &other.rule)
            && self.has_user_of(other)
    }

    fn has_user_of(&self, other: &Self) -> bool {
        self.client.has_user_of(&other.client)
    }
}

/// A message of the user that fills more than half of a list. That user makes room for all others.
fn crowding<'a>(
    list: &(impl Iterator<Item = &'a NotedMessage> + Clone),
) -> Option<&'a NotedMessage> {
    // The majority vote of Boyer and Moore.
    let (leader, _) = list
        .clone()
        .fold((None, 0), |(leader, lead), it| match leader {
            Some(known) if it.has_user_of(known) => (leader, lead + 1),
            _ if lead == 0 => (Some(it), 1),
            _ => (leader, lead - 1),
        });
    leader.filter(|leader| {
        list.clone().filter(|it| it.has_user_of(leader)).count() > MOST_MESSAGES / 2
    })
}

/// The messages over their limit from one user to one address.
#[derive(Clone, Debug)]
pub(crate) struct Refusals {
    /// It has the size of the largest, which is what a higher limit would have to permit.
    pub(crate) message: NotedMessage,
    pub(crate) verdict: VerdictKind,
    pub(crate) has_several_clients: bool,
    latest_size: u64,
}

/// The latest refusals, and the largest messages.
#[derive(Debug, Default)]
pub(crate) struct NotedMessages {
    /// The refused messages, the latest last.
    pub(crate) refused: Vec<Refusals>,
    /// The largest messages, in no order.
    pub(crate) largest: Vec<NotedMessage>,
}

impl NotedMessages {
    /// Adds a refused message.
    pub(crate) fn refuse(&mut self, mut refused: NotedMessage, verdict: VerdictKind) {
        let latest_size = refused.size;
        let mut has_several_clients = false;
        let earlier = self
            .refused
            .iter()
            .position(|it| it.verdict == verdict && it.message.is_like(&refused));
        if let Some(at) = earlier {
            let entry = self.refused.remove(at);
            let earlier = entry.message;

            // Only their IP addresses tell clients without an id apart.
            has_several_clients = entry.has_several_clients
                || earlier.client != refused.client
                || refused.client.client.is_none() && earlier.peer != refused.peer;
            if has_several_clients {
                refused.client.client = None;
            }

            refused.messages += earlier.messages;
            refused.size = refused.size.max(earlier.size);
            if entry.latest_size == latest_size {
                refused.same_size += earlier.same_size;
            }
        } else if self.refused.len() >= MOST_MESSAGES {
            let mut list = self.refused.iter().map(|it| &it.message);
            let oldest = crowding(&list).and_then(|user| list.position(|it| it.has_user_of(user)));
            self.refused.remove(oldest.unwrap_or(0));
        }
        self.refused.push(Refusals {
            message: refused,
            verdict,
            has_several_clients,
            latest_size,
        });
    }

    /// Moves a refusal from the IP address of its client to the names that the broker has accepted since.
    pub(crate) fn confirm(
        &mut self,
        early: &NotedMessage,
        verdict: VerdictKind,
        client: ClientKey,
    ) {
        let is_listed = |it: &&mut Refusals| it.verdict == verdict && it.message.is_like(early);
        let Some(entry) = self.refused.iter_mut().find(is_listed) else {
            return;
        };
        entry.message.messages -= 1;
        entry.message.same_size = entry.message.same_size.min(entry.message.messages);
        self.refused.retain(|it| it.message.messages > 0);

        let confirmed = NotedMessage {
            client,
            ..early.clone()
        };
        self.refuse(confirmed, verdict);
    }

    /// Adds a message to the largest ones if it is one of them. Returns the size that further ones must
    /// exceed, if the list is full.
    pub(crate) fn add_large(&mut self, large: NotedMessage) -> Option<u64> {
        let largest = &mut self.largest;
        if let Some(earlier) = largest.iter_mut().find(|it| it.is_like(&large)) {
            if large.size >= earlier.size {
                *earlier = large;
            }
        } else if largest.len() < MOST_MESSAGES {
            largest.push(large);
        } else {
            largest.push(large);
            let user = crowding(&largest.iter());
            let leaving = largest
                .iter()
                .enumerate()
                .rev()
                .filter(|(_, it)| user.is_none_or(|user| it.has_user_of(user)));
            if let Some((smallest, _)) = leaving.min_by_key(|(_, it)| it.size) {
                largest.swap_remove(smallest);
            }
        }
        self.smallest_large()
    }

    /// Removes refusals after an hour, and large messages after a day. Returns the size that large ones must
    /// exceed, if the list is full.
    pub(crate) fn forget(&mut self, now: Instant) -> Option<u64> {
        let age = |it: &NotedMessage| now.saturating_duration_since(it.at);
        self.refused.retain(|it| age(&it.message) < HOUR);
        self.largest.retain(|it| age(it) < 24 * HOUR);
        self.smallest_large()
    }

    fn smallest_large(&self) -> Option<u64> {
        let smallest = self.largest.iter().map(|large| large.size).min();
        smallest.filter(|_| self.largest.len() >= MOST_MESSAGES)
    }
}

/// The most messages in each list. With the longest names, both take 100 KiB.
pub(crate) const MOST_MESSAGES: usize = 32;
const HOUR: Duration = Duration::from_hours(1);
