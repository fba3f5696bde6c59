//! Decides when the state is loaded and saved. It may wait for the disk, so no thread that serves clients may call it.

use std::io::Write;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use tokio::time::Instant;
use tracing::info;

use super::folder::{FILE, Folder, Stamp, StateError, StoredFile, stamp};
use super::journal::Journal;
use crate::tools::live::facts::Facts;
use crate::tools::snapshot;

/// The state of one process.
pub(super) struct Saver {
    path: PathBuf,
    facts: Facts,
    /// None until it is locked.
    folder: Option<Folder>,
    /// None until the old sizes are loaded, so nothing can be written before that.
    file: Option<StoredFile>,
    /// When those were saved.
    last_run: Option<SystemTime>,
    journal: Journal,
    /// A file that is no usable snapshot, and the cause. Parsing it again would only take memory.
    damaged: Option<(Stamp, String)>,
    /// The [`largest_sizes`] in the file; none if it may lack some.
    saved_sizes: Option<Vec<u64>>,
    /// The time of the last save, or else of the start.
    saved_at: Instant,
    /// No regular check saves before this time.
    paused_until: Instant,
}

/// The reason for a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Occasion {
    /// The start, and then each [`CHECK_INTERVAL`].
    Check,
    /// There are new records. The sizes wait for the next check.
    Records,
    /// The shutdown begins. The process may be killed before it ends.
    Drain,
    Stop,
}

impl Saver {
    pub(super) fn new(path: PathBuf, facts: Facts, now: Instant) -> Self {
        facts.services.traffic.expect_earlier_sizes();
        Self {
            path,
            facts,
            folder: None,
            file: None,
            last_run: None,
            journal: Journal::new(now),
            damaged: None,
            saved_sizes: None,
            saved_at: now,
            paused_until: now,
        }
    }

    /// Loads the records unless that has happened, and saves the new ones. It waits for [`Saver::step`] to lock the folder.
    pub(super) fn step_records(
        &mut self,
        occasion: Occasion,
        now: Instant,
    ) -> Result<(), StateError> {
        let Some(folder) = &mut self.folder else {
            return Ok(());
        };
        (self.journal).step(folder, &self.facts.services, self.last_run, (occasion, now))
    }

    /// Loads the sizes unless that has happened, and saves them if that is due. The next step repeats a failed one.
    pub(super) fn step(&mut self, occasion: Occasion, now: Instant) -> Result<(), StateError> {
        if self.file.is_none() {
            self.load()?;
        }
        if occasion == Occasion::Check && now < self.paused_until {
            return Ok(());
        }

        // They are read before the snapshot, so a size that arrives in between causes another save.
        let sizes = Some(largest_sizes(&self.facts));
        let is_due = occasion == Occasion::Stop
            || sizes != self.saved_sizes
            || now >= self.saved_at + MAX_PAUSE;
        if let Some((folder, file)) = self
            .folder
            .as_mut()
            .zip(self.file.as_mut())
            .filter(|_| is_due)
        {
            // A burst brings new sizes just when its clients need the memory. At the stop, they have all left.
            if occasion != Occasion::Stop
                && self.facts.services.memory.is_too_short_for(SAVE_MEMORY)
            {
                return Err(StateError::MemoryShort);
            }

            folder.replace(file, |out| out.write_all(self.facts.snapshot().as_bytes()))?;
            self.saved_sizes = sizes;
            self.saved_at = now;
            self.paused_until = now + MIN_PAUSE;
        }
        Ok(())
    }

    fn load(&mut self) -> Result<(), StateError> {
        let file = self.path.join(FILE);
        let stamp = stamp(&file);
        if let Some((damaged, cause)) = &self.damaged
            && stamp.as_ref() == Some(damaged)
        {
            return Err(StateError::Unusable(cause.clone()));
        }

        let folder = match &mut self.folder {
            Some(folder) => folder.follow_mount().map(|()| folder)?,
            none => none.insert(Folder::open(&self.path)?),
        };
        let (stored, bytes) = folder.read(FILE)?;
        let services = &self.facts.services;
        let restored = bytes.map(|bytes| snapshot::restore(&bytes, services));
        let restored = restored.transpose().map_err(|fault| {
            // The advice after the cause is for the user of `--from`.
            let cause = fault.split("; ").next().unwrap_or_default();
            self.damaged = stamp.map(|stamp| (stamp, cause.to_owned()));
            StateError::Unusable(cause.to_owned())
        })?;
        let restored = restored.unwrap_or_default();

        let watched_seconds = restored.watched.as_secs();
        info!(file = %file.display(), watched_seconds, "state loaded");

        (self.file, self.last_run) = (Some(stored), restored.saved);
        folder.prepare()?;
        self.saved_sizes = Some(restored.sizes);
        Ok(())
    }
}

/// These change with a new class or a larger message, but not with a further client or a later date.
fn largest_sizes(facts: &Facts) -> Vec<u64> {
    let traffic = &facts.services.traffic;
    snapshot::sizes_of(&traffic.size_classes(), &traffic.deliveries())
}

pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The check after this pause still saves a new size within a minute.
const MIN_PAUSE: Duration = Duration::from_secs(45);
/// Dates and the watched time are not worth more writes to an SD card.
const MAX_PAUSE: Duration = Duration::from_hours(1);
/// The heap that a snapshot of full tables takes for a moment.
const SAVE_MEMORY: usize = 5 << 20;
