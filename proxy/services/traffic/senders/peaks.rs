//! The largest messages of one user or client, and when such sizes were last seen.

use std::sync::Arc;
use std::time::Duration;

use policy::{Direction, VerdictKind};
use tokio::time::Instant;

use crate::services::traffic::sizes::class::is_within;
use crate::services::traffic::{ByDirection, Note, smallest_similar};

#[derive(Clone, Debug, Default)]
pub(crate) struct Peaks(ByDirection<Option<Peak>>);

/// The largest messages in one direction.
#[derive(Clone, Debug)]
pub(crate) struct Peak {
    /// Since it was listed.
    pub(crate) largest: Sighting,
    /// Of those that were forwarded. A refusal must not hide what a lower limit would break.
    pub(crate) passed: Option<Sighting>,
    /// Under the latest limits that it has met.
    pub(crate) recent: Sighting,
}

/// A message that stands for later ones of similar size.
#[derive(Clone, Debug)]
pub(crate) struct Sighting {
    pub(crate) note: Arc<Note>,
    /// When the latest of these came; `note.at <= last_seen`.
    pub(crate) last_seen: Instant,
}

impl Peaks {
    pub(crate) fn add(&mut self, new: &Sighting) {
        let peak = self.0.of_mut(new.note.direction);
        let peak = peak.get_or_insert_with(|| Peak {
            largest: new.clone(),
            passed: None,
            recent: new.clone(),
        });
        let by_size = |note: &Note| (note.size, note.reloads);
        peak.largest.add(new, by_size);
        peak.recent.add(new, |note| (note.reloads, note.size));
        if new.note.verdict != VerdictKind::Denied {
            peak.passed
                .get_or_insert_with(|| new.clone())
                .add(new, by_size);
        }
    }

    /// The sightings from which [`Peaks::add`] makes these peaks again.
    pub(crate) fn sightings(&self) -> impl Iterator<Item = &Sighting> {
        let peaks = self.0.sent.iter().chain(&self.0.received);
        peaks.flat_map(|peak| {
            let others = peak.passed.iter().chain([&peak.recent]);
            [&peak.largest]
                .into_iter()
                .chain(others.filter(|it| !Arc::ptr_eq(&it.note, &peak.largest.note)))
        })
    }

    /// One of its messages, for the names of its sender or receiver.
    pub(crate) fn note(&self) -> Option<&Arc<Note>> {
        self.sightings().next().map(|it| &it.note)
    }

    /// None until a message in this direction has been noted.
    pub(crate) fn of(&self, direction: Direction) -> Option<&Peak> {
        self.0.of(direction).as_ref()
    }

    /// The largest sizes, by direction.
    pub(crate) fn sizes(&self) -> [u64; 2] {
        Direction::ALL.map(|direction| self.of(direction).map_or(0, |peak| peak.largest.note.size))
    }
}

impl Sighting {
    pub(crate) fn of(note: &Arc<Note>) -> Self {
        Self {
            note: Arc::clone(note),
            last_seen: note.at,
        }
    }

    /// Whether one of its messages may have come within this time.
    pub(crate) fn is_within(&self, time: Duration) -> bool {
        is_within(self.last_seen, self.note.direction, self.note.size, time)
    }

    /// Keeps the message with the higher `rank`.
    fn add<R: Ord>(&mut self, new: &Self, rank: impl Fn(&Note) -> R) {
        let kind = |note: &Note| {
            (
                smallest_similar(note.size),
                note.verdict == VerdictKind::Denied,
            )
        };
        let latest =
            (kind(&self.note) == kind(&new.note)).then(|| self.last_seen.max(new.last_seen));
        if rank(&new.note) > rank(&self.note) {
            self.clone_from(new);
        }
        self.last_seen = latest.unwrap_or(self.last_seen);
    }
}
