//! The one way from a message that the gate has reported to the tables.
//!
//! A report becomes one [`Note`] with its client, its rule and its verdict, whether the message was allowed or not.
//! All tables share that note. `chooser` decides which allowed messages the gate reports.

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use gate::policy::{ByteSize, Limit};
use gate::{Direction, Histogram, LargeMessage, Limits, Refusal, VerdictKind};

use super::chooser::Novelty;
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
        let message = NotedMessage::new(
            fields,
            direction,
            &large.address,
            size,
            limit_of(large, limits),
        );
        let note = Note::new(message, VerdictKind::Allowed, limits, connection.reloads);
        let is_record = self.add_to_client(connection, fields, &note);
        let novelty = self.add_to_flows(connection, fields, &note);
        let is_offered = is_record || connection.chooser.has_notes_left();
        if novelty == Novelty::New || is_offered && size > self.needs.least_of_largest.load(Relaxed)
        {
            self.add_large(note.message.clone());
        }
        connection
            .chooser
            .noted(direction, size, novelty, &self.needs);
    }

    /// Notes a message over its limit.
    pub(crate) fn note_oversized(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        refusal: &Refusal,
        limits: Option<&Limits>,
    ) {
        let message = NotedMessage::refused(fields, refusal);
        let note = Note::new(message, refusal.verdict, limits, connection.reloads);
        self.add_to_client(connection, fields, &note);
        self.add_to_flows(connection, fields, &note);
        if !note.has_rule
            && let Some((sums, _)) = lock(&self.over_default).get_mut(note.direction as usize)
            && let Some(count) = sums.counts.get_mut(Histogram::bucket(note.size))
        {
            *count += 1;
        }
        self.refused(fields, refusal);
    }

    /// Adds the messages that a client sent before its login was answered, once the broker has accepted it.
    #[cold]
    pub(super) fn add_early(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
    ) {
        connection.chooser.begin_anew();
        for mut note in std::mem::take(&mut connection.early) {
            Arc::make_mut(&mut note).message.client = ClientKey::new(fields);
            self.add_to_client(connection, fields, &note);
            self.add_to_flows(connection, fields, &note);
        }
    }

    /// Adds a note to the rows of its client and its user. Returns whether it is the largest of its connection.
    fn add_to_client(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        note: &Arc<Note>,
    ) -> bool {
        let is_record = connection.chooser.is_record(note.direction, note.size);
        // Another connection may have got the user listed since, and this one then joins its row.
        if is_record || connection.chooser.is_first_of_second() {
            self.clients.note(connection.counters, note);
            if fields.is_accepted {
                lock(&self.users).note(note, &mut connection.user);
            }
        }
        is_record
    }

    /// Adds a note to the flows. Anybody can claim a name, so a note waits until the broker has accepted its client.
    fn add_to_flows(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        note: &Arc<Note>,
    ) -> Novelty {
        if !fields.is_accepted {
            connection.early.push(Arc::clone(note));
            connection.early.sort_by_key(|it| Reverse(it.size));
            connection.early.truncate(MAX_EARLY);
            return Novelty::Known;
        }
        match note.direction {
            Direction::ToBroker => lock(&self.flows).add(note, fields.connection),
            Direction::ToClient => Novelty::Known,
        }
    }
}

/// The limit that has allowed a message. The gate has not looked it up if the message is within all limits of its
/// client.
fn limit_of(large: &LargeMessage, limits: Option<&Limits>) -> Limit {
    let Some(limits) = limits else {
        return Limit::new(ByteSize(0), "");
    };
    let limit = limits.measure(large.direction, large.address.as_bytes(), large.size);
    match limit.allows(large.size) {
        true => limit.clone(),
        // The gate has known more of the address, such as the queue of a delivery.
        false => limits.largest(large.direction).clone(),
    }
}

/// The most notes that wait for the answer to a login. The largest are kept.
const MAX_EARLY: usize = 16;
