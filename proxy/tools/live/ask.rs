//! Gets the facts for `top` and `suggest`: from a running sizegate, which it finds, or from snapshots.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::facts::{LiveQuestion, LiveSearch, VERSION};
use super::socket;
use crate::settings::cli::EarlyExit;
use crate::settings::cli::subcommands::{stray_argument, wanted_address};
use crate::tools::report::Report;
use crate::tools::report::collect::Suggestion;
use crate::tools::report::records::FoundRecords;
use crate::tools::shared::text::printable;
use crate::tools::snapshot::{self, Snapshots};

/// A running sizegate.
#[derive(Clone, Debug)]
pub(crate) struct Instance {
    /// The address of its first listener.
    pub(super) listen: String,
}

/// Asks a running sizegate for a snapshot. Also returns a warning for standard error.
pub(crate) fn ask_for_snapshot(
    command: &str,
    listen: Option<&str>,
) -> Result<(String, Option<&'static str>), EarlyExit> {
    let instance = Instance::find(command, listen)?;
    let json = instance.json(LiveQuestion::Snapshot)?;
    let warning = snapshot::check(&json).map_err(|why| {
        let why = other_version(&json).unwrap_or(why);
        EarlyExit::failed(format!(
            "no snapshot from sizegate on {}: {why}",
            instance.listen
        ))
    })?;
    Ok((json, warning))
}

/// The snapshots in some files, or else that of a running sizegate.
pub(crate) fn read_or_ask(
    command: &str,
    listen: Option<&str>,
    files: &[PathBuf],
) -> Result<Snapshots, EarlyExit> {
    match files {
        [] => Snapshots::of_answer(&ask_for_snapshot(command, listen)?.0),
        _ => Snapshots::read(files),
    }
}

/// A snapshot of a running sizegate that has not only its heaviest clients.
pub(crate) fn ask_for_all_rows(
    command: &str,
    listen: Option<&str>,
) -> Result<Snapshots, EarlyExit> {
    Snapshots::of_answer(&Instance::find(command, listen)?.json(LiveQuestion::WholeSnapshot)?)
}

/// The suggestion of some snapshots, or else of a running sizegate. Returns the file, and the remarks for standard error.
pub(crate) fn ask_for_suggestion(
    listen: Option<&str>,
    snapshots: &[PathBuf],
    since: Option<Duration>,
) -> Result<(String, Vec<String>), EarlyExit> {
    if snapshots.is_empty() && since.is_none() {
        let report = Instance::find("suggest", listen)?.report(Suggestion::Included)?;
        let remarks = [report.suggestion_summary, report.suggestion_warnings].concat();
        return Ok((report.suggestion, remarks));
    }

    let suggested = read_or_ask("suggest", listen, snapshots)?.suggestion(since)?;
    Ok((
        suggested.file,
        [suggested.summary, suggested.warnings].concat(),
    ))
}

impl Instance {
    /// The sizegate with the address that was typed after a command, or else the only one.
    pub(crate) fn find(command: &str, typed: Option<&str>) -> Result<Self, EarlyExit> {
        let failed = |why: String| EarlyExit::failed(format!("sizegate {command}: {why}"));
        let wanted =
            typed.map(|word| wanted_address(word).map_err(|_| stray_argument(command, word)));
        let found = match wanted.transpose()? {
            None => socket::find().map_err(|it| failed(it.to_string()))?,
            Some(wanted) => candidates(
                wanted,
                &socket::find().unwrap_or_default(),
                ask_for_listeners,
            )?,
        };
        match <[String; 1]>::try_from(found) {
            Ok([listen]) => Ok(Self { listen }),
            Err(none) if none.is_empty() => Err(EarlyExit::failed(
                "no sizegate is running in this container or on this host",
            )),
            Err(several) => Err(EarlyExit::failed(format!(
                "several sizegates are running; add the address of one: sizegate {command} {}",
                several.join(" | ")
            ))),
        }
    }

    pub(crate) fn report(&self, suggestion: Suggestion) -> Result<Report, EarlyExit> {
        self.answer(LiveQuestion::Report(suggestion))
    }

    /// A report for which sizegate has searched all its rows.
    pub(crate) fn report_for(&self, search: LiveSearch, filter: &str) -> Result<Report, EarlyExit> {
        self.parsed(&self.checked(socket::search(&self.listen, search, filter))?)
    }

    /// The first records that match a filter; none without an answer.
    pub(crate) fn search(&self, filter: &str) -> Option<FoundRecords> {
        serde_json::from_str(&socket::search(&self.listen, LiveSearch::Records, filter).ok()?).ok()
    }

    /// Fails if the running sizegate has another version, because the keys may then mean something else.
    pub(crate) fn answer<T: DeserializeOwned>(
        &self,
        question: LiveQuestion,
    ) -> Result<T, EarlyExit> {
        self.parsed(&self.json(question)?)
    }

    fn parsed<T: DeserializeOwned>(&self, json: &str) -> Result<T, EarlyExit> {
        let answer = match other_version(json) {
            Some(why) => Err(why),
            None => serde_json::from_str(json).map_err(|error| error.to_string()),
        };
        answer.map_err(|why| {
            let why = printable(&why);
            EarlyExit::failed(format!(
                "cannot read the answer of sizegate on {}: {why}",
                self.listen
            ))
        })
    }

    pub(crate) fn json(&self, question: LiveQuestion) -> Result<String, EarlyExit> {
        self.checked(socket::ask_for(&self.listen, question))
    }

    fn checked(&self, answer: io::Result<String>) -> Result<String, EarlyExit> {
        let listen = &self.listen;
        let json = answer.map_err(|error| {
            let running = socket::find().unwrap_or_default();
            EarlyExit::failed(match error.kind() {
                io::ErrorKind::ConnectionRefused if !running.is_empty() => format!(
                    "no sizegate has {listen} as a listener, or it answers only its own user and root; running: {}",
                    running.join(" | ")
                ),
                _ => no_answer(listen, &error),
            })
        })?;
        if json.is_empty() {
            let why = format!("sizegate on {listen} answers only its own user and root: use sudo");
            return Err(EarlyExit::failed(why));
        }
        Ok(json)
    }
}

/// The first listeners of the sizegates that an address can mean, or else that address. An exact match wins, and then a
/// first listener. Fails if the address may belong only to a sizegate that has not answered in time.
pub(super) fn candidates(
    wanted: SocketAddr,
    running: &[String],
    listeners_of: impl Fn(&str) -> io::Result<Vec<String>>,
) -> Result<Vec<String>, EarlyExit> {
    let exact = wanted.to_string();
    // Only the first listener is known without a question.
    if running.contains(&exact) {
        return Ok(vec![exact]);
    }

    let is_meant = |listen: &String| listen.parse().is_ok_and(|own| can_mean(wanted, own));
    let mut found = Vec::new();
    let mut timeout = None;
    for first in running {
        let listeners = listeners_of(first).unwrap_or_else(|error| {
            if error.kind() == io::ErrorKind::TimedOut {
                timeout = Some(no_answer(first, &error));
            }
            Vec::new()
        });
        if listeners.contains(&exact) {
            return Ok(vec![first.clone()]);
        }
        if is_meant(first) || listeners.iter().any(is_meant) {
            found.push(first.clone());
        }
    }

    if found.iter().any(is_meant) {
        found.retain(is_meant);
    }
    match timeout {
        _ if !found.is_empty() => Ok(found),
        Some(why) => Err(EarlyExit::failed(why)),
        None => Ok(vec![exact]),
    }
}

/// What to tell the operator if an answer is from another version.
fn other_version(json: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Answer {
        version: String,
    }

    let Answer { version } = serde_json::from_str(json).ok()?;
    (version != VERSION).then(|| {
        format!(
            "it runs version {}, but this command is version {VERSION}; restart it with this version, or use its own program",
            printable(&version)
        )
    })
}

fn no_answer(listen: &str, error: &io::Error) -> String {
    format!("no answer from sizegate on {listen}: {error}")
}

/// `:1883` finds `127.0.0.1:1883`, and `localhost:1883` finds `[::]:1883`.
fn can_mean(wanted: SocketAddr, listen: SocketAddr) -> bool {
    let is_local = listen.ip().is_unspecified() || listen.ip().is_loopback();
    listen.port() == wanted.port()
        && (wanted.ip().is_unspecified() || wanted.ip().is_loopback() && is_local)
}

/// All listeners of a sizegate; none if it runs as another user.
fn ask_for_listeners(first: &str) -> io::Result<Vec<String>> {
    #[derive(Default, Deserialize)]
    struct Answer {
        listen: Vec<String>,
    }

    let json = socket::ask_for(first, LiveQuestion::Listeners)?;
    let answer = serde_json::from_str::<Answer>(&json).unwrap_or_default();
    Ok(answer.listen)
}
