//! The lines in which records are stored, and sent to `sizegate refusals`.
//!
//! ```text
//! {"format":"sizegate-refusals","version":2,"complete_since":"…","shortened":[],"gaps":[]}
//! {"number":1,"timestamp":"…","messages":1,…}    a record
//! {"number":1,"timestamp":"…","messages":7,…}    a later line replaces one with the same number
//! {"behind_since":"…"}                           not all records from this time on are in the file
//! {"stopped":"…"}                                the last line, while no sizegate uses the file
//! ```
//!
//! Version 1 has only the first line and the records. These have no numbers, and the newest comes first.

use std::collections::{BTreeMap, HashSet};
use std::hash::Hash;
use std::io::{self, BufRead, Read, Write};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::coverage::{Coverage, GapCause};
use super::{Record, Timestamp};

/// All records of a table.
#[derive(Debug)]
pub(crate) struct RecordList {
    pub(crate) coverage: Coverage,
    /// The newest first.
    pub(crate) records: Vec<Arc<Record>>,
}

/// What a file has held.
#[derive(Debug)]
pub(crate) struct ReadFile {
    pub(crate) list: RecordList,
    /// Whether any line could not be read.
    pub(crate) is_damaged: bool,
    pub(crate) end: FileEnd,
}

/// What the end of a file says about the time after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileEnd {
    /// Its sizegate has stopped in order. The line that says so begins at this offset.
    Stopped { time: Timestamp, offset: u64 },
    /// Records from this time on may be missing.
    Open(Timestamp, GapCause),
    /// Version 1 does not tell.
    Unknown,
}

/// A line that is no record.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Mark {
    BehindSince(Timestamp),
    Stopped(Timestamp),
}

#[derive(Serialize, Deserialize)]
struct Header<C> {
    format: String,
    version: u64,
    #[serde(flatten)]
    coverage: C,
}

#[derive(Serialize, Deserialize)]
struct Numbered<R> {
    number: Option<u64>,
    #[serde(flatten)]
    record: R,
}

impl RecordList {
    pub(crate) fn write(&self, out: &mut impl Write) -> io::Result<()> {
        let header = Header {
            format: FORMAT.to_owned(),
            version: VERSION,
            coverage: &self.coverage,
        };
        write_line(out, &header)?;
        self.records.iter().rev().try_for_each(|it| it.write(out))
    }

    pub(crate) fn json(&self) -> String {
        // A text that doubles while it grows would take three times its length.
        let len: usize = self.records.iter().map(|it| it.line_len()).sum();
        let mut bytes = Vec::with_capacity(len);
        self.write(&mut bytes).expect("all keys are strings");
        String::from_utf8(bytes).expect("JSON is text")
    }

    /// Lets the list say that records may be missing between two times.
    pub(crate) fn add_gap(&mut self, from: Timestamp, until: Timestamp, cause: GapCause) {
        self.coverage.add_gap(from, until, cause);
    }
}

impl Record {
    pub(crate) fn write(&self, out: &mut impl Write) -> io::Result<()> {
        let number = Some(self.number);
        write_line(
            out,
            &Numbered {
                number,
                record: self,
            },
        )
    }

    /// About the length of its line.
    pub(crate) fn line_len(&self) -> usize {
        self.text_len() + KEYS_LEN
    }
}

impl Mark {
    pub(crate) fn write(self, out: &mut impl Write) -> io::Result<()> {
        write_line(out, &self)
    }
}

impl ReadFile {
    /// Reads each line that can be read. `now` ends a gap that no later line ends. An error is the end of a sentence about
    /// the file.
    pub(crate) fn parse(mut input: impl BufRead, now: Timestamp) -> Result<Self, String> {
        let (mut reader, mut header) = (Reader::default(), None);
        let (mut line, mut offset) = (Vec::new(), 0);
        loop {
            line.clear();
            let len = input.by_ref().take(MAX_LINE).read_until(b'\n', &mut line);
            let len = len.map_err(|error| format!("cannot be read: {error}"))?;
            if len == 0 {
                break;
            } else if offset == 0
                && let Some(first) = read_header(&line)?
            {
                reader.latest = Some(first.coverage.since);
                header = Some(first);
            } else {
                reader.read(&line, offset);
            }
            offset += len as u64;
        }

        let is_damaged = header.is_none() || !reader.damaged.is_empty();
        let oldest = reader.records.values().map(|it| it.timestamp).min();
        let (version, mut coverage) = match header {
            Some(header) => (header.version, header.coverage),
            // The losses before the last rewrite are not known.
            None => {
                let since = oldest.unwrap_or(now);
                reader.damaged = vec![(Some(since), None)];
                (VERSION, Coverage::since(since))
            }
        };

        for (before, behind) in reader.damaged {
            // In version 1, the line before is the newer one, and the header says nothing about the newest.
            let [before, behind] = match version {
                1 => [
                    before.filter(|it| *it != coverage.since).or(Some(now)),
                    behind.or(Some(coverage.since)),
                ],
                _ => [before, behind],
            };
            coverage.add_gap(
                before.unwrap_or(now),
                behind.unwrap_or(now),
                GapCause::Damaged,
            );
        }

        let latest = reader.latest.unwrap_or(now);
        let end = match (reader.stop, reader.behind_since) {
            _ if version == 1 => FileEnd::Unknown,
            (_, Some(since)) => FileEnd::Open(since, GapCause::Flood),
            (Some((time, offset)), None) => FileEnd::Stopped { time, offset },
            (None, None) => FileEnd::Open(latest, GapCause::Interrupted),
        };
        let records = Vec::from_iter(reader.records.into_values().rev());
        Ok(Self {
            list: RecordList { coverage, records },
            is_damaged,
            end,
        })
    }
}

/// None if the line is damaged.
fn read_header(line: &[u8]) -> Result<Option<Header<Coverage>>, String> {
    #[derive(Deserialize)]
    struct Nothing {}

    let line = line.strip_prefix("\u{FEFF}".as_bytes()).unwrap_or(line);
    match serde_json::from_slice::<Header<Nothing>>(line) {
        Ok(Header { format, .. }) if format != FORMAT => Ok(None),
        Ok(Header { version, .. }) if version > VERSION => {
            Err(format!("has the format {version} of a later sizegate"))
        }
        _ => Ok(serde_json::from_slice(line).ok()),
    }
}

/// What the lines so far have said.
#[derive(Default)]
struct Reader {
    records: BTreeMap<u64, Arc<Record>>,
    /// The lines of records so far.
    lines: u64,
    /// The time of the last line that was read.
    latest: Option<Timestamp>,
    /// For each run of damaged lines, the times of the lines before and behind it.
    damaged: Vec<(Option<Timestamp>, Option<Timestamp>)>,
    behind_since: Option<Timestamp>,
    /// The time and the offset of the last line, if that is a stop.
    stop: Option<(Timestamp, u64)>,
    senders: HashSet<Arc<super::Sender>>,
    events: HashSet<Arc<super::Event>>,
}

impl Reader {
    fn read(&mut self, line: &[u8], offset: u64) {
        if line.trim_ascii().is_empty() {
            return;
        }

        self.stop = None;
        match (serde_json::from_slice(line), line) {
            (Ok(Mark::BehindSince(time)), _) => _ = self.behind_since.get_or_insert(time),
            (Ok(Mark::Stopped(time)), _) => {
                self.stop = Some((time, offset));
                self.reach(time);
            }
            (Err(_), line) => match serde_json::from_slice(line) {
                Ok(record) => self.add(record),
                Err(_) if matches!(self.damaged.last(), Some((_, None))) => {}
                Err(_) => self.damaged.push((self.latest, None)),
            },
        }
    }

    fn add(&mut self, Numbered { number, mut record }: Numbered<Record>) {
        self.lines += 1;
        record.number = number.unwrap_or(MAX_UNNUMBERED.saturating_sub(self.lines));
        share(&mut record.sender, &mut self.senders);
        share(&mut record.event, &mut self.events);
        self.reach(record.timestamp);
        self.records.insert(record.number, Arc::new(record));
    }

    fn reach(&mut self, time: Timestamp) {
        self.latest = Some(time);
        if let Some((_, behind @ None)) = self.damaged.last_mut() {
            *behind = Some(time);
        }
    }
}

/// Replaces a value with an equal one that is known, so that the table has it once.
fn share<T: Eq + Hash>(value: &mut Arc<T>, known: &mut HashSet<Arc<T>>) {
    match known.get(value) {
        Some(known) => *value = Arc::clone(known),
        None => _ = known.insert(Arc::clone(value)),
    }
}

fn write_line(out: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *out, value)?;
    out.write_all(b"\n")
}

const FORMAT: &str = "sizegate-refusals";
const VERSION: u64 = 2;
/// More than a file of version 1 has records. Their numbers count down from here.
const MAX_UNNUMBERED: u64 = 1_000_000;
/// About the length of a record in JSON, without its texts.
const KEYS_LEN: usize = 300;
/// A longer line is damaged. The first one may name each of the senders.
const MAX_LINE: u64 = 8 << 20;
