//! Snapshots: the observations of a sizegate as a file, so that several nodes and several starts can be seen together.
//!
//! Snapshots unite observations, never conclusions. The report and the suggestion are then made as for one sizegate.
//!
//! | module | job |
//! | --- | --- |
//! | `format` | defines the stored format |
//! | `store` | writes the observations in that format |
//! | `load` | reads them from it, and trusts no value |
//! | `union` | adds up the observations of several snapshots |
//! | `restarts` | removes what the starts of a sizegate with a state repeat |
//! | `restore` | returns the sizes to a sizegate that has started again |

mod format;
mod load;
mod restarts;
mod restore;
mod store;
#[cfg(test)]
pub(crate) mod tests;
mod union;

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use gate::protocols::ProtocolChoice;
use serde_json::error::Category;

use self::format::{FORMAT, Header, Snapshot, VERSION};
pub(crate) use self::load::UNDATED;
pub(crate) use self::restore::{restore, sizes_of};
pub(crate) use self::store::write;
pub(crate) use self::union::{NodeLimits, Process};
use crate::settings::cli::EarlyExit;
use crate::tools::report::Report;
use crate::tools::report::collect::{Suggestion, make_report};
use crate::tools::report::row_search::keep_matches;
use crate::tools::shared::text::printable;
use crate::tools::suggest::{Suggested, suggest};

/// A snapshot, and the name of its file.
#[derive(Debug)]
struct SnapshotFile {
    name: String,
    snapshot: Snapshot,
}

/// At least one snapshot.
pub(crate) struct Snapshots(Vec<SnapshotFile>);

impl Snapshots {
    pub(crate) fn read(paths: &[PathBuf]) -> Result<Self, EarlyExit> {
        let (mut files, mut faults) = (Vec::new(), Vec::new());
        for path in paths {
            let name = path.display().to_string();
            match read(path).and_then(|bytes| parse(&bytes)) {
                Ok(snapshot) => files.push(SnapshotFile { name, snapshot }),
                Err(fault) => faults.push(format!("--from {name}: {fault}")),
            }
        }

        match faults.is_empty() {
            true => Ok(Self(files)),
            false => Err(unusable(&faults)),
        }
    }

    /// The answer of a running sizegate.
    pub(crate) fn of_answer(json: &str) -> Result<Self, EarlyExit> {
        let name = "the running sizegate".to_owned();
        let snapshot = parse(json.as_bytes())
            .map_err(|fault| EarlyExit::failed(format!("the snapshot of {name} {fault}")))?;
        Ok(Self(vec![SnapshotFile { name, snapshot }]))
    }

    /// The `--protocol` of the first snapshot, if it has one.
    pub(crate) fn protocol(&self) -> Option<ProtocolChoice> {
        let name = self.0.first()?.snapshot.limits.protocol.as_deref()?;
        ProtocolChoice::all().find(|choice| choice.name() == name)
    }

    /// The report on all of them together. `since` is the value of `--since`.
    pub(crate) fn report(
        self,
        suggestion: Suggestion,
        since: Option<Duration>,
    ) -> Result<Report, EarlyExit> {
        let (observed, settings) =
            union::unite(self.0, since).map_err(|fault| unusable(&[fault]))?;
        Ok(make_report(observed, &settings, suggestion))
    }

    /// The report with only the clients and the users that match a filter.
    pub(crate) fn matches(self, filter: &str) -> Result<Report, EarlyExit> {
        let (mut observed, settings) =
            union::unite(self.0, None).map_err(|fault| unusable(&[fault]))?;
        keep_matches(&mut observed, filter, &settings.policy);
        Ok(make_report(observed, &settings, Suggestion::Omitted))
    }

    /// Only the suggestion, which needs none of the report's rows.
    pub(crate) fn suggestion(self, since: Option<Duration>) -> Result<Suggested, EarlyExit> {
        let (observed, settings) =
            union::unite(self.0, since).map_err(|fault| unusable(&[fault]))?;
        Ok(suggest(&observed, &settings.policy))
    }

    /// The observations of each process.
    pub(crate) fn processes(self, since: Option<Duration>) -> Vec<Process> {
        union::apart(self.0, since)
    }
}

/// An error may quote the file.
fn unusable(faults: &[String]) -> EarlyExit {
    EarlyExit::configuration(faults.iter().map(|it| printable(it)))
}

/// Fails unless a text is JSON with the header of a snapshot. Returns a warning if it lacks an edit of the limits file.
pub(crate) fn check(text: &str) -> Result<Option<&'static str>, String> {
    match serde_json::from_str::<Header>(text) {
        Ok(Header { format, .. }) if format == FORMAT => {
            let is_edited = parse(text.as_bytes()).is_ok_and(|it| it.limits.edited_on_disk);
            Ok(is_edited.then_some(NOT_RELOADED))
        }
        _ => Err("its answer is something else".to_owned()),
    }
}

/// The bytes of a file, of a pipe, or of standard input for `-`.
pub(super) fn read(path: &Path) -> Result<Vec<u8>, String> {
    let unreadable = |error: io::Error| format!("cannot be read: {error}");
    let too_large = || format!("larger than {} MiB, which no snapshot is", MAX_BYTES >> 20);
    let source: Box<dyn Read> = if path == Path::new("-") {
        Box::new(io::stdin())
    } else {
        let file = File::open(path).map_err(unreadable)?;
        if file.metadata().is_ok_and(|it| it.len() > MAX_BYTES) {
            return Err(too_large());
        }
        Box::new(file)
    };
    let mut bytes = Vec::new();
    source
        .take(MAX_BYTES + 1)
        .read_to_end(&mut bytes)
        .map_err(unreadable)?;
    match bytes.len() as u64 {
        ..=MAX_BYTES => Ok(bytes),
        _ => Err(too_large()),
    }
}

/// Reads a snapshot in any encoding that a shell may have saved it in.
fn parse(bytes: &[u8]) -> Result<Snapshot, String> {
    let advice = "expected the output of `sizegate snapshot`";
    let (text, _, is_damaged) = encoding_rs::UTF_8.decode(bytes);
    if is_damaged {
        return Err(format!("is cut off, or is no text; {advice}"));
    }
    let text = text.trim_start_matches('\u{FEFF}').trim();
    // A terminal, such as that of `docker exec -t`, mixes standard error into the output.
    let text = text.trim_start_matches(NOT_RELOADED).trim_start();
    if text.is_empty() {
        return Err(format!("is empty; {advice}"));
    }

    let parsed = serde_json::from_str::<Snapshot>(text);
    // A newer format may fail to parse, and its version then says more than that error.
    let header = match &parsed {
        Ok(snapshot) => Ok(Header {
            format: snapshot.format.clone(),
            version: snapshot.version,
        }),
        Err(_) => serde_json::from_str::<Header>(text),
    };

    let damaged = |error: serde_json::Error| format!("is damaged: {:.200}", error.to_string());
    match header {
        Err(error) if error.classify() == Category::Eof && text.starts_with('{') => {
            Err("is cut off; take the snapshot again".to_owned())
        }
        Err(error) if text.starts_with('{') && text.contains(FORMAT) => Err(damaged(error)),
        Ok(Header { format, version }) if format == FORMAT => match version {
            VERSION => parsed.map_err(damaged),
            0 => Err("is damaged: there is no format 0".to_owned()),
            _ => Err(format!(
                "has the newer format {version}, and this sizegate reads format {VERSION}; use a newer sizegate"
            )),
        },
        _ => Err(format!("is no snapshot; {advice}")),
    }
}

const NOT_RELOADED: &str = "WARNING: the limits file differs from the limits in force, so this snapshot lacks that edit. \
    Reload it, and take the snapshot again.";
/// Full tables with the longest names and the largest limits file fit, also in UTF-16.
const MAX_BYTES: u64 = 128 << 20;
