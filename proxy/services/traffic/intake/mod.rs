//! The one way from a message that the gate has judged to the tables.
//!
//! The gate shows a message while it reads it, when the address is still in the buffer and nothing may be locked.
//! The tables also need the client's names, which can change until the turn of the connection ends. So the way has
//! two steps:
//!
//! ```text
//! during the turn   JudgedMessage --counted for its rule, chosen by the sampler, copied--> SampledMessage
//! after the turn    SampledMessage + client = Note --shared by--> clients, users, size classes, latest
//! ```
//!
//! A message over its limit always becomes a sample. An allowed one that does not costs no allocation and no lock.
//! The [`addresses`](super::addresses) draw sent messages by themselves, because their estimate must be unbiased.
//!
//! Anybody can claim a user name, so a note reaches the rows and the size classes only after the broker has
//! accepted its client. An MQTT client may publish before that; its counts and its largest notes wait in the connection.

pub(super) mod note;
mod repeats;
pub(super) mod sampler;

use std::cmp::Reverse;
use std::sync::Arc;

use policy::{Direction, JudgedMessage, SetBy, VerdictKind};

use self::note::{Note, SampledMessage};
use self::sampler::Novelty;
use super::{ConnectionTraffic, Traffic, lock};
use crate::services::names::{ClientKey, ConnectionFields};

impl Traffic {
    /// The first step. Returns the size from which the gate is to show further messages in that direction.
    pub(crate) fn observe(
        &self,
        connection: &mut ConnectionTraffic,
        message: &JudgedMessage<'_>,
    ) -> u64 {
        let direction = message.direction;
        let is_over_limit = message.verdict != VerdictKind::Allowed;
        let mut drawn_from = u64::MAX;
        if direction == Direction::ToBroker {
            self.addresses.observe(&mut connection.addresses, message);
            drawn_from = connection.addresses.lottery.shown_from();
        }

        // A message that only the lottery has asked for must not use up the sampler's share of this second.
        let sampled_from = connection.sampler.threshold(direction, &self.sampling);
        if !is_over_limit && (drawn_from..sampled_from).contains(&message.size.max(1)) {
            return drawn_from;
        }

        message.count();
        if is_over_limit || connection.sampler.takes(message, &self.sampling) {
            connection.samples.push(SampledMessage::new(message));
        }
        drawn_from.min(connection.sampler.threshold(direction, &self.sampling))
    }

    /// The second step. Returns the largest of the samples that were forwarded to the broker.
    pub(super) fn add_samples(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
    ) -> Option<Arc<Note>> {
        // Taking the list also frees it, so that an idle connection keeps no memory.
        let notes = std::mem::take(&mut connection.samples)
            .into_iter()
            .map(|sample| self.add_sample(connection, fields, sample));
        notes
            .filter(|it| it.direction == Direction::ToBroker && it.verdict != VerdictKind::Denied)
            .max_by_key(|it| it.size)
    }

    #[cold]
    pub(super) fn add_sample(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        sample: SampledMessage,
    ) -> Arc<Note> {
        let direction = sample.direction;
        let size = sample.size;
        let is_under_default = sample.set_by == SetBy::Default;
        let note = Arc::new(Note {
            broker_limit: connection.broker_limit(),
            route: connection.route(),
            ..Note::new(sample, fields, connection.reloads)
        });

        let novelty = self.add_note(connection, fields, &note);
        if note.verdict == VerdictKind::Allowed {
            // A new address is offered even if it is small: it may displace a user that crowds the list.
            if novelty == Novelty::New || self.sampling.is_among_largest(size) {
                self.add_large(note.message.clone());
            }
            let sampler = &mut connection.sampler;
            sampler.stored(direction, size, novelty, &self.sampling);
        } else {
            if note.verdict == VerdictKind::Denied {
                let load = self.add_denied(direction, size);
                connection.tally.add_denied(direction, load);
            }
            self.add_oversized(note.message.clone(), note.verdict);
            if is_under_default {
                lock(&self.totals).add_over_default(direction, size);
            }
        }

        note
    }

    /// Gives a note to the tables that share it.
    fn add_note(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        note: &Arc<Note>,
    ) -> Novelty {
        if !fields.is_accepted {
            connection.early.push(Arc::clone(note));
            connection.early.sort_by_key(|note| Reverse(note.size));
            connection.early.truncate(MAX_EARLY);
            return Novelty::Known;
        }

        self.senders.note(&mut connection.presence, note);
        match note.direction {
            Direction::ToBroker => lock(&self.classes).add(note, fields.connection),
            Direction::ToClient => {
                if let Some(copy) = note.copy_of_job() {
                    lock(&self.copies).add(&Arc::new(copy), fields.connection);
                }
                lock(&self.deliveries).add(note, fields.connection)
            }
        }
    }

    /// Adds the notes that have waited for the broker to accept their client, under the confirmed names.
    #[cold]
    pub(super) fn add_early(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
    ) {
        connection.sampler.begin_anew(&self.sampling);
        for mut note in std::mem::take(&mut connection.early) {
            if note.verdict != VerdictKind::Allowed {
                lock(&self.noted).confirm(&note.message, note.verdict, ClientKey::new(fields));
            }
            let confirmed = Arc::make_mut(&mut note);
            confirmed.message.client = ClientKey::new(fields);
            confirmed.broker_limit = connection.broker_limit();
            confirmed.route = connection.route();
            self.add_note(connection, fields, &note);
        }
    }
}

/// The most notes that wait for the answer to a login. Few, because anybody can cause them.
const MAX_EARLY: usize = 16;
