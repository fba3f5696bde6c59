//! Appends the records to their file. [`records`](crate::services::telemetry::records) has the format of its lines.
//!
//! A missing record must never pass for a message that was not refused. So the file ends with the line of a stop only
//! while it has all records, and each start removes that line.

use std::io::{self, BufReader, Write};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tokio::time::Instant;
use tracing::warn;

use super::folder::{Folder, Stamp, StateError, StoredFile, stamp};
use super::saver::Occasion;
use crate::services::Services;
use crate::services::telemetry::records::{
    FileEnd, GapCause, Mark, ReadFile, Record, Records, Timestamp,
};

pub(super) struct Journal {
    /// None until the old records are loaded, so nothing can be written before that.
    file: Option<StoredFile>,
    /// A file that cannot be used, and the cause. Reading it again would not help.
    unusable: Option<(Option<Stamp>, String)>,
    content: Content,
    /// The time of the oldest record that had to be left out, since the file was last written as a whole.
    behind_since: Option<Timestamp>,
    /// Whether the file has the mark for `behind_since`.
    is_marked: bool,
    /// The bytes that may be written at this time. Only records beside a flood take it below zero.
    allowance: (i64, Instant),
}

/// What the file holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Content {
    Nothing,
    /// Lines to which further ones can be added.
    Current,
    /// Its first line lacks a gap, or has an earlier version.
    Outdated,
    /// It has to be kept before it is replaced.
    Damaged,
}

impl Journal {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            file: None,
            unusable: None,
            content: Content::Nothing,
            behind_since: None,
            is_marked: false,
            allowance: (BURST, now),
        }
    }

    /// Loads the records unless that has happened, and saves the new ones. `last_run` is when a sizegate has last saved
    /// its sizes in this folder before this start.
    pub(super) fn step(
        &mut self,
        folder: &mut Folder,
        services: &Services,
        last_run: Option<SystemTime>,
        (occasion, now): (Occasion, Instant),
    ) -> Result<(), StateError> {
        let mut file = match self.file.take() {
            Some(file) => file,
            None => self.load(folder, services, last_run)?,
        };
        let saved = self.save(
            folder,
            &mut file,
            services.refusals.records(),
            (occasion, now),
        );
        self.file = Some(file);
        saved
    }

    fn load(
        &mut self,
        folder: &mut Folder,
        services: &Services,
        last_run: Option<SystemTime>,
    ) -> Result<StoredFile, StateError> {
        let stamp = stamp(&folder.path_of(RECORDS_FILE));
        if let Some((_, cause)) = self.unusable.as_ref().filter(|(known, _)| *known == stamp) {
            return Err(StateError::Unusable(cause.clone()));
        }
        // Otherwise a small container would be killed at each start.
        let len = stamp.as_ref().map_or(0, |stamp| stamp.length);
        if len > 0
            && services
                .memory
                .lacks_room_for(usize::try_from(len).unwrap_or(usize::MAX))
        {
            return Err(StateError::MemoryShort);
        }

        let (mut file, reader) = folder.open_file(RECORDS_FILE)?;
        let Some(reader) = reader else {
            return Ok(file);
        };
        let records = services.refusals.records();
        let started = records.since();
        let mut read = ReadFile::parse(BufReader::new(reader), started).map_err(|cause| {
            self.unusable = Some((stamp, cause.clone()));
            StateError::Unusable(cause)
        })?;

        self.content = Content::Outdated;
        match read.end {
            FileEnd::Stopped { time, .. } if last_run > Some(time.0 + CLOCK_STEP) => {
                read.list.add_gap(time, started, GapCause::Unwritten);
            }
            // This works on a full disk too. If it fails, the file is replaced.
            FileEnd::Stopped { offset, .. }
                if !read.is_damaged && folder.truncate(&mut file, offset).is_ok() =>
            {
                self.content = Content::Current;
            }
            FileEnd::Open(since, cause) => read.list.add_gap(since, started, cause),
            FileEnd::Stopped { .. } | FileEnd::Unknown => {}
        }
        if read.is_damaged {
            self.content = Content::Damaged;
        }
        records.restore(read.list);
        Ok(file)
    }

    fn save(
        &mut self,
        folder: &mut Folder,
        file: &mut StoredFile,
        records: &Records,
        (occasion, now): (Occasion, Instant),
    ) -> Result<(), StateError> {
        let unsaved = records.unsaved();
        self.fall_behind(unsaved.lost_since);
        let is_stop = occasion == Occasion::Stop;
        let needs_rewrite = match self.content {
            Content::Nothing if unsaved.records.is_empty() => return Ok(()),
            Content::Nothing | Content::Outdated | Content::Damaged => true,
            Content::Current => {
                is_stop && self.behind_since.is_some()
                    || file.len() > 2 * records.json_len() as u64 + MIN_SURPLUS
            }
        };
        if needs_rewrite {
            return self.rewrite(folder, file, records, is_stop);
        }

        let chosen = match is_stop {
            true => Vec::from_iter(unsaved.records.into_iter().map(|(record, _)| record)),
            false => self.within_allowance(unsaved.records, now),
        };
        let behind = self
            .behind_since
            .filter(|_| !self.is_marked)
            .map(Mark::BehindSince);
        if chosen.is_empty() && behind.is_none() && !is_stop {
            return Ok(());
        }

        let appended = folder.append(file, is_stop, |out| {
            behind.map_or(Ok(()), |mark| mark.write(out))?;
            chosen.iter().try_for_each(|record| record.write(out))?;
            stop_mark(is_stop).map_or(Ok(()), |mark| mark.write(out))
        });
        match appended {
            // After a broker's `chown -R`, only the folder can be written. And a new volume has no file yet.
            // On a small volume, a rewrite makes room.
            Err(error) if matches!(error, StateError::NotOpened(_)) || error.is_disk_full() => {
                return self.rewrite(folder, file, records, is_stop);
            }
            appended => appended?,
        }
        self.allowance.0 -= chosen.iter().map(|it| it.line_len() as i64).sum::<i64>();
        self.is_marked |= behind.is_some();
        records.mark_saved(&chosen);
        Ok(())
    }

    /// The newest records that the allowance has room for, the oldest of them first.
    fn within_allowance(
        &mut self,
        unsaved: Vec<(Arc<Record>, bool)>,
        now: Instant,
    ) -> Vec<Arc<Record>> {
        let (bytes, since) = self.allowance;
        let seconds = now.saturating_duration_since(since).as_secs();
        let mut left =
            BURST.min(bytes.saturating_add(BYTES_A_SECOND.saturating_mul(seconds as i64)));
        self.allowance = (left, since + Duration::from_secs(seconds));

        let mut chosen = Vec::new();
        for (record, is_of_flood) in unsaved.into_iter().rev() {
            let rest = left - record.line_len() as i64;
            if rest >= if is_of_flood { 0 } else { -RESERVE } {
                left = rest;
                chosen.push(record);
            } else {
                self.fall_behind(Some(record.timestamp));
            }
        }
        chosen.reverse();
        chosen
    }

    fn fall_behind(&mut self, time: Option<Timestamp>) {
        if time.is_some() && self.behind_since.is_none_or(|since| time < Some(since)) {
            (self.behind_since, self.is_marked) = (time, false);
        }
    }

    /// Replaces the file with the records of the table.
    fn rewrite(
        &mut self,
        folder: &mut Folder,
        file: &mut StoredFile,
        records: &Records,
        is_stop: bool,
    ) -> Result<(), StateError> {
        if self.content == Content::Damaged {
            let copy = folder.copy(RECORDS_FILE, DAMAGED_FILE)?;
            warn!(kept_as = %copy.display(), "records damaged");
            self.content = Content::Outdated;
        }

        let list = records.list();
        let write = |mut out: &mut dyn Write| {
            list.write(&mut out)?;
            stop_mark(is_stop).map_or(Ok(()), |mark| mark.write(&mut out))
        };
        match folder.replace(file, |out| write(out)) {
            // A small volume has no room for a second file. A kill between these two steps leaves a gap, which is named.
            Err(error) if error.is_disk_full() && len_of(write)? <= file.len() => {
                folder.truncate(file, 0)?;
                self.content = Content::Outdated;
                folder.append(file, true, |out| write(out))?;
            }
            replaced => replaced?,
        }
        records.mark_saved(&list.records);
        (self.content, self.behind_since, self.is_marked) = (Content::Current, None, false);
        Ok(())
    }
}

/// The bytes that a function writes.
fn len_of(write: impl Fn(&mut dyn Write) -> io::Result<()>) -> io::Result<u64> {
    struct Counter(u64);

    impl Write for Counter {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 += bytes.len() as u64;
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    let mut counter = Counter(0);
    write(&mut counter)?;
    Ok(counter.0)
}

fn stop_mark(is_stop: bool) -> Option<Mark> {
    is_stop.then(|| Mark::Stopped(Timestamp::now()))
}

pub(super) const RECORDS_FILE: &str = "refusals.jsonl";
pub(super) const DAMAGED_FILE: &str = "refusals.jsonl.damaged";
/// The bytes that may be appended at once, which is about a full table.
pub(super) const BURST: i64 = 5 << 20;
/// A lasting flood must not wear out an SD card. The rewrites add as much again.
pub(super) const BYTES_A_SECOND: i64 = 2 << 10;
/// What a flood leaves for the records of other users.
const RESERVE: i64 = 1 << 20;
/// A small file is not worth a rewrite.
const MIN_SURPLUS: u64 = 256 << 10;
/// A stop saves the sizes first, but the clock may be set back a little.
const CLOCK_STEP: Duration = Duration::from_millis(100);
