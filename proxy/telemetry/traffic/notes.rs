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
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use gate::policy::{AddressSyntax, ByteSize, Limit};
use gate::{Direction, Histogram, LargeMessage, Limits, Meter, Refusal, VerdictKind};

use super::{ConnectionTraffic, Note, NotedMessage, Traffic, lock};
use crate::telemetry::{ClientKey, ConnectionFields};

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
        let mut is_news = false;
        let is_small = direction == Direction::ToBroker && size <= Meter::MAX_UNNOTED;
        let is_repeated = connection
            .latest
            .is_some_and(|it| it.address == address && size <= it.size);
        if !is_repeated || is_small && size > connection.largest_small {
            connection.latest = Some(LatestNote { address, size });
            let limit = limits.map(|it| {
                it.measure(direction, large.address.as_bytes(), size)
                    .clone()
            });
            // The gate may have known more of the address, such as the queue of a delivery.
            let limit = limit
                .filter(|it| it.allows(size))
                .or_else(|| Some(limits?.largest(direction).clone()));
            let limit = limit.unwrap_or_else(|| Limit::new(ByteSize(0), ""));
            let message = NotedMessage::new(fields, direction, &large.address, size, limit);
            let note = connection.note(message, VerdictKind::Allowed, limits);
            let before = connection.largest;
            is_news = self.add_note(connection, fields, &note);
            let is_due = connection.notes < MOST_NOTES || connection.largest != before;
            if is_news || is_due && size > self.large.load(Relaxed) {
                self.add_large(note.message.clone());
            }
        }
        if is_small {
            connection.largest_small = size.max(connection.largest_small);
            if !is_news {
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
        let note = connection.note(
            NotedMessage::refused(fields, refusal),
            refusal.verdict,
            limits,
        );
        self.add_note(connection, fields, &note);
        if !note.has_rule()
            && let Some((sums, _)) = lock(&self.over_default).get_mut(note.direction as usize)
            && let Some(count) = sums.counts.get_mut(Histogram::bucket(note.size))
        {
            *count += 1;
        }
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

    /// Returns whether a sent message has a new address or size.
    fn add_note(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        note: &Arc<Note>,
    ) -> bool {
        // The first note of a second also finds a user that has been listed since.
        if let Some(largest) = connection.largest.get_mut(note.direction as usize)
            && (note.size > *largest || connection.notes == 0)
        {
            *largest = note.size.max(*largest);
            self.clients.note(connection.counters, note);
            if fields.is_accepted {
                lock(&self.users).note(note, &mut connection.user);
            }
        }
        if !fields.is_accepted {
            connection.early.push(Arc::clone(note));
            connection
                .early
                .sort_by_key(|it| std::cmp::Reverse(it.size));
            connection.early.truncate(MAX_EARLY);
            return false;
        }
        note.direction == Direction::ToBroker && lock(&self.flows).add(note, fields.connection)
    }

    /// Adds the messages that a client sent before its login was answered, once the broker has accepted it.
    #[cold]
    pub(super) fn add_early(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
    ) {
        connection.largest = [0; 2];
        for mut note in std::mem::take(&mut connection.early) {
            Arc::make_mut(&mut note).message.client = ClientKey::new(fields);
            self.add_note(connection, fields, &note);
        }
    }
}

impl ConnectionTraffic {
    fn note(
        &self,
        message: NotedMessage,
        verdict: VerdictKind,
        limits: Option<&Limits>,
    ) -> Arc<Note> {
        Arc::new(Note {
            message,
            verdict,
            syntax: limits.map_or(AddressSyntax::Name, Limits::syntax),
            is_verified: !limits.is_some_and(Limits::has_unverified_user),
            reloads: self.reloads,
        })
    }

    /// Makes the next message in each direction a note.
    pub(super) fn note_anew(&mut self) {
        (self.largest, self.largest_small) = ([0; 2], 0);
        (self.noted_from, self.latest) = ([1; 2], None);
    }
}

/// The latest note of a connection. A repetition needs no lock.
#[derive(Clone, Copy, Debug)]
pub(super) struct LatestNote {
    /// A keyed hash of its direction and address.
    address: NonZeroU64,
    size: u64,
}

/// The messages that a connection may note in one second because they may be among the largest of all.
pub(super) const MOST_NOTES: u32 = 16;
/// The budget for samples that find no new address, and its growth in each second.
pub(super) const MAX_SAMPLES: u64 = 256;
pub(super) const SAMPLES_A_SECOND: u64 = 8;
/// The most messages that are kept for a client that is not accepted yet.
const MAX_EARLY: usize = 16;
