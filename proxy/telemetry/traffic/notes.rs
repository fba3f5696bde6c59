//! Decides which messages are noted with their address, and adds them to the tables.
//!
//! A note costs more than forwarding a small message. So only these messages are noted:
//! - each message to the broker over [`Meter::MAX_UNNOTED`] bytes that is the largest to its address in this second;
//! - each message over its limit;
//! - any other message that is the largest of its connection so far, which makes all largest sizes exact;
//! - a few messages a second that may be among the largest of all;
//! - samples, from a budget for all connections, which find the addresses of small messages.

use std::hash::BuildHasher;
use std::num::NonZeroU64;
use std::sync::atomic::Ordering::Relaxed;

use gate::policy::AddressSyntax;
use gate::{Direction, LargeMessage, Limits, Meter, Refusal};

use super::flows::{Flow, FlowChange, Sender};
use super::{ConnectionTraffic, NotedMessage, Traffic, lock};
use crate::telemetry::report::{ConnectionFields, bounded};

impl Traffic {
    /// Notes a message that may be one of the largest.
    pub fn note(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        large: &LargeMessage,
        limits: Option<&Limits>,
    ) {
        let (direction, size) = (large.direction, large.size);
        let address = NonZeroU64::MIN | self.hasher.hash_one((direction, &large.address));
        let mut change = FlowChange::None;
        let is_small = direction == Direction::ToBroker && size <= Meter::MAX_UNNOTED;
        let is_repeated = connection
            .latest
            .is_some_and(|it| it.address == address && size <= it.size);
        if !is_repeated || is_small && size > connection.largest_small {
            connection.latest = Some(LatestNote { address, size });
            let limit = limits.map_or(0, |it| it.limit(direction, large.address.as_bytes()).size.0);
            let message = flow(fields, limits, &large.address, size, limit);
            let before = connection.largest;
            change = self.add_message(connection, fields, direction, message);
            let is_due = connection.notes < MOST_NOTES || connection.largest != before;
            let is_news = change != FlowChange::None || is_due && size > self.large.load(Relaxed);
            if let Some(limits) = limits.filter(|_| is_news) {
                self.add_large(NotedMessage::allowed(fields, large, limits));
            }
        }
        if is_small {
            connection.largest_small = size.max(connection.largest_small);
            if change != FlowChange::Added {
                self.samples
                    .store(self.samples.load(Relaxed).saturating_sub(1), Relaxed);
            }
        }
        connection.notes = connection.notes.saturating_add(1);
        self.choose_notes(connection);
    }

    /// Notes a message over its limit.
    pub(crate) fn note_oversized(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        refusal: &Refusal,
        limits: Option<&Limits>,
    ) {
        let address = refusal.address.as_deref().unwrap_or_default();
        let message = Flow {
            over_limit: 1,
            ..flow(fields, limits, address, refusal.size, refusal.limit)
        };
        self.add_message(connection, fields, refusal.direction, message);
        self.refused(fields, refusal);
    }

    /// Sets the sizes from which a connection notes messages.
    #[inline]
    pub(super) fn choose_notes(&self, connection: &mut ConnectionTraffic) {
        let large = match connection.notes {
            ..MOST_NOTES => self.large.load(Relaxed),
            _ => u64::MAX,
        };
        let sent = match self.samples.load(Relaxed) {
            0 => connection.largest_small,
            _ => 0,
        };
        let [_, received] = connection.largest;
        connection.noted_from = [sent, received].map(|own| own.min(large).saturating_add(1));
    }

    fn add_message(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        direction: Direction,
        message: Flow,
    ) -> FlowChange {
        // The first note of a second also finds a user that has been listed since.
        if let Some(largest) = connection.largest.get_mut(direction as usize)
            && (message.largest > *largest || connection.notes == 0)
        {
            *largest = message.largest.max(*largest);
            self.add_largest(connection, fields);
        }
        match direction {
            Direction::ToBroker if fields.is_accepted => return self.add_flow(fields, message),
            Direction::ToBroker => keep_early(&mut connection.early, message),
            Direction::ToClient => {}
        }
        FlowChange::None
    }

    /// Adds the messages that a client sent before its login was answered, once the broker has accepted it.
    #[cold]
    pub(super) fn add_early(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
    ) {
        if fields.is_accepted {
            self.add_largest(connection, fields);
            for message in std::mem::take(&mut connection.early) {
                self.add_flow(fields, message);
            }
        }
    }

    fn add_largest(&self, connection: &mut ConnectionTraffic, fields: &ConnectionFields<'_>) {
        self.clients
            .note(connection.counters, fields, &connection.largest);
        if fields.is_accepted {
            let name = bounded(fields.identity.user.unwrap_or_default());
            lock(&self.users).note(&name, connection.largest, &mut connection.user);
        }
    }

    fn add_flow(&self, fields: &ConnectionFields<'_>, mut flow: Flow) -> FlowChange {
        let user = fields.identity.user.filter(|it| !it.is_empty());
        if let (Some(user), Sender::Anonymous) = (user, &flow.sender) {
            flow.sender = Sender::User((*bounded(user)).into());
        }
        let key = self
            .hasher
            .hash_one((&flow.sender, &flow.address, flow.syntax));
        lock(&self.flows).add(key, flow)
    }
}

/// The latest note of a connection. A repetition needs no lock.
#[derive(Clone, Copy, Debug)]
pub(super) struct LatestNote {
    /// A keyed hash of its direction and address.
    address: NonZeroU64,
    size: u64,
}

/// A flow of one message, without the name of its user.
fn flow(
    fields: &ConnectionFields<'_>,
    limits: Option<&Limits>,
    address: &str,
    largest: u64,
    limit: u64,
) -> Flow {
    Flow {
        sender: match limits.is_some_and(Limits::has_unverified_user) {
            true => Sender::Unverified,
            false => Sender::Anonymous,
        },
        address: (*bounded(address)).into(),
        is_prefix: address.is_empty(),
        syntax: match fields.protocol {
            Some("mqtt") => AddressSyntax::Topic,
            Some("amqp10") => AddressSyntax::Node,
            _ => AddressSyntax::Name,
        },
        largest,
        limit,
        over_limit: 0,
    }
}

/// Keeps a message of a client that is not accepted yet. In a full list, the smallest lose their addresses.
fn keep_early(early: &mut Vec<Flow>, message: Flow) {
    let is_small = |it: &Flow| it.largest <= Meter::MAX_UNNOTED;
    let is_like =
        |it: &&mut Flow| it.address == message.address && is_small(it) == is_small(&message);
    if let Some(known) = early.iter_mut().find(is_like) {
        return known.absorb(&message);
    }
    early.push(message);
    if early.len() > MAX_EARLY {
        early.sort_by_key(|it| it.largest);
        // The largest small message must stay: it stands for those that were not noted.
        let at = usize::from(early.partition_point(is_small) == 1);
        let smallest = early.remove(at);
        if let Some(next) = early.get_mut(at).filter(|it| !is_small(it)) {
            (next.address, next.is_prefix) = ("".into(), true);
            next.absorb(&smallest);
        }
    }
}

/// The messages that a connection may note in one second because they may be among the largest of all.
pub(super) const MOST_NOTES: u32 = 16;
/// The budget for samples that find no new address, and its growth in each second.
pub(super) const MAX_SAMPLES: u64 = 256;
pub(super) const SAMPLES_A_SECOND: u64 = 8;
/// The most addresses that are kept for a client that is not accepted yet.
const MAX_EARLY: usize = 16;
