//! Keeps the records of refusals in a file of their own, so that a snapshot stays small.

use std::time::Duration;

use tokio::time::Instant;

use super::folder::{Folder, Stamp, StateError, StoredFile, stamp};
use super::saver::{MIN_PAUSE, Occasion};
use crate::services::Services;
use crate::services::telemetry::RecordList;

#[derive(Default)]
pub(super) struct RecordSaver {
    /// None until the old records are loaded, so nothing can be written before that.
    file: Option<StoredFile>,
    /// A file that is no usable list, and the cause. Parsing it again would only take memory.
    damaged: Option<(Option<Stamp>, String)>,
    /// The revision of the records in the file.
    saved: u64,
    paused_until: Option<Instant>,
}

impl RecordSaver {
    /// Loads the records unless that has happened, and saves them if there are new ones.
    pub(super) fn step(
        &mut self,
        folder: &mut Folder,
        services: &Services,
        (occasion, now): (Occasion, Instant),
    ) -> Result<(), StateError> {
        if self.file.is_none() {
            self.load(folder, services)?;
        }

        let records = services.refusals.records();
        let revision = records.revision();
        let is_paused = occasion == Occasion::Check && self.paused_until > Some(now);
        let is_due = revision != self.saved && !is_paused;
        if let Some(file) = self.file.as_mut().filter(|_| is_due) {
            if occasion != Occasion::Stop && services.memory.lacks_room_for(records.json_len()) {
                return Err(StateError::MemoryShort);
            }

            let json = records.list().json();
            folder.replace(file, json.as_bytes())?;
            self.saved = revision;
            let pause = Duration::from_secs((json.len() / MAX_BYTES_A_SECOND) as u64);
            self.paused_until = Some(now + pause.max(MIN_PAUSE));
        }
        Ok(())
    }

    fn load(&mut self, folder: &Folder, services: &Services) -> Result<(), StateError> {
        let stamp = stamp(&folder.path_of(RECORDS_FILE));
        if let Some((_, cause)) = self.damaged.as_ref().filter(|(known, _)| *known == stamp) {
            return Err(StateError::Unusable(cause.clone()));
        }

        // Otherwise a small container would be killed at each start.
        let len = stamp.as_ref().map_or(0, |stamp| stamp.length as usize);
        if len > 0 && services.memory.lacks_room_for(len.min(MAX_FILE) * 3) {
            return Err(StateError::MemoryShort);
        }

        let (file, bytes) = folder.read(RECORDS_FILE)?;
        if let Some(bytes) = bytes {
            let list = RecordList::parse(&bytes).map_err(|cause| {
                self.damaged = Some((stamp, cause.clone()));
                StateError::Unusable(cause)
            })?;
            let records = services.refusals.records();
            let has_new = records.revision() > 0;
            records.restore(list);
            self.saved = if has_new { 0 } else { records.revision() };
        }
        self.file = Some(file);
        Ok(())
    }
}

pub(super) const RECORDS_FILE: &str = "refusals.jsonl";
/// A lasting flood must not wear out an SD card. A full table is then saved about every 25 minutes.
const MAX_BYTES_A_SECOND: usize = 4 << 10;
/// A longer file counts as this long, so that no product overflows.
const MAX_FILE: usize = 1 << 28;
