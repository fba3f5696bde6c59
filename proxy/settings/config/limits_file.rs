//! Reads the limits file (`--limits-file`), and replaces the limits when it has changed.

use std::fs::{File, metadata};
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gate::protocols::Settings;

use super::{Problem, Problems, Warning, check_values, limits, warnings};
use crate::settings::cli::{Invocation, typed_flags};

/// A file with limits that may change while sizegate runs.
#[derive(Debug)]
pub struct LimitsFile {
    /// The command line without the flags of the file.
    line: Arc<Invocation>,
    /// The last contents, usable or not.
    seen: Result<Arc<str>, String>,
    /// The problems with the last contents; none if they are in force.
    problems: Option<Problems>,
    /// The flags in force, to tell what has changed. Each ends with a NUL.
    flags: String,
    /// The warnings about these flags.
    warnings: Vec<Warning>,
    /// New contents that may still be being written, and when they were first read.
    changing: Option<(Result<Arc<str>, String>, Instant)>,
}

/// The result of a reload.
#[derive(Clone, Debug, PartialEq)]
pub enum LimitsReload {
    /// The file has not changed.
    Unchanged,
    /// The file has changed, and its limits are in force.
    Reloaded {
        /// The flags that were added, as they would be typed.
        added: Vec<String>,
        /// The flags that were removed.
        removed: Vec<String>,
        /// The vhosts and groups in its rules.
        labels: [Vec<String>; 2],
    },
    /// The file has changed and is unusable. The earlier limits stay in force.
    Failed(Problems),
    /// The file is still unusable and has not changed.
    StillFailing(Problems),
}

impl LimitsFile {
    /// Reads the file of a command line, if it names one. Also returns the command line with the valid flags
    /// of the file, and the problems with all others.
    pub(super) fn read(line: &Invocation) -> (Option<Self>, Invocation, Vec<Problem>) {
        let Some(path) = &line.flags.limits_file else {
            return (None, line.clone(), Vec::new());
        };
        let seen = contents(path);
        let (merged, problems) = merge(line, &seen);
        let file = Self {
            line: Arc::new(line.clone()),
            seen,
            problems: None,
            changing: None,
            warnings: Vec::new(),
            flags: joined(&merged),
        };
        (Some(file), merged, problems)
    }

    pub(super) fn text(&self) -> Option<Arc<str>> {
        self.seen.clone().ok()
    }

    pub(super) fn with_warnings(self, warnings: Vec<Warning>) -> Self {
        Self { warnings, ..self }
    }

    /// The warnings about the flags in force.
    pub(crate) fn warnings(&self) -> &[Warning] {
        &self.warnings
    }

    /// The name of the file.
    pub fn path(&self) -> &Path {
        let path = self.line.flags.limits_file.as_deref();
        path.unwrap_or(Path::new(""))
    }

    /// The command line without the flags of the file.
    pub(crate) fn command_line(&self) -> Arc<Invocation> {
        Arc::clone(&self.line)
    }

    /// Whether the file has no flags.
    pub fn is_empty(&self) -> bool {
        self.flags == joined(&self.line)
    }

    /// Replaces the limits if the file has changed. Call this where waiting for the disk is acceptable.
    pub fn reload(&mut self, in_force: &Arc<Settings>) -> LimitsReload {
        self.replace(contents(self.path()), in_force)
    }

    /// Replaces the limits, but only once the file has stopped changing. A half-written file is often valid.
    pub(crate) fn reload_when_stable(&mut self, in_force: &Settings, now: Instant) -> LimitsReload {
        let seen = contents(self.path());
        let earlier = self.changing.take().filter(|(earlier, _)| *earlier == seen);
        let since = earlier.map_or(now, |(_, since)| since);
        let looks_whole = seen.as_ref().is_ok_and(|text| text.ends_with(['\n', '\r']));
        let quiet = STABLE_FOR * if looks_whole { 1 } else { 3 };
        if seen != self.seen && now < since + quiet {
            self.changing = Some((seen, since));
            return LimitsReload::Unchanged;
        }
        self.replace(seen, in_force)
    }

    /// The time until the next check, if the file has changed and may still be being written.
    pub(crate) fn recheck_after(&self) -> Option<Duration> {
        self.changing.as_ref().map(|_| STABLE_FOR)
    }

    fn replace(&mut self, seen: Result<Arc<str>, String>, in_force: &Settings) -> LimitsReload {
        self.changing = None;
        if seen == self.seen {
            return match &self.problems {
                None => LimitsReload::Unchanged,
                Some(problems) => LimitsReload::StillFailing(problems.clone()),
            };
        }

        let (merged, problems) = merge(&self.line, &seen);
        let made = make(&merged, seen.clone().ok(), problems);
        self.seen = seen;
        self.problems = made.as_ref().err().cloned();

        match made {
            Err(problems) => LimitsReload::Failed(problems),
            Ok((settings, warnings)) => {
                self.warnings = warnings;
                let policy = &settings.policy;
                let labels = [policy.vhost_labels(), policy.group_labels()];
                let labels = labels.map(|it| it.into_iter().map(str::to_owned).collect());
                in_force.replace(settings);

                let before = std::mem::replace(&mut self.flags, joined(&merged));
                LimitsReload::Reloaded {
                    added: without(&self.flags, &before),
                    removed: without(&before, &self.flags),
                    labels,
                }
            }
        }
    }
}

/// The command line with the valid flags of the file, and the problems with all others.
pub(crate) fn merge(
    line: &Invocation,
    seen: &Result<Arc<str>, String>,
) -> (Invocation, Vec<Problem>) {
    let (merged, faults) = match seen {
        Ok(text) => line.with_limits_file(text),
        Err(fault) => (line.clone(), vec![fault.clone()]),
    };
    let file = line.flags.limits_file.as_deref().unwrap_or(Path::new(""));
    let file = file.display().to_string();
    let problem = |fault| Problem::LimitsFile {
        file: file.clone(),
        fault,
    };
    (merged, faults.into_iter().map(problem).collect())
}

/// Why a reload would reject the text of a limits file.
pub(crate) fn first_problem(line: &Invocation, text: &Result<Arc<str>, String>) -> Option<Problem> {
    let (merged, mut problems) = merge(line, text);
    check_values(&merged, &mut problems);
    problems.into_iter().next()
}

/// Joins flags and the text of a limits file, as a snapshot has them. Fails with the first fault.
pub(crate) fn line_of(flags: &[String], text: Option<&str>) -> Result<Invocation, String> {
    let (line, faults) = crate::settings::cli::read(flags.iter().map(Into::into));
    let (line, of_file) = line.with_limits_file(text.unwrap_or_default());
    let fault = faults.into_iter().chain(of_file).next();
    fault.map_or(Ok(line), Err)
}

/// The settings that flags and the text of a limits file stand for. No file is read. Fails with the first problem.
pub(crate) fn settings_of(flags: &[String], text: Option<Arc<str>>) -> Result<Settings, String> {
    let line = line_of(flags, text.as_deref())?;
    let mut problems = Vec::new();
    let rules = check_values(&line, &mut problems);
    match problems.first() {
        Some(problem) => Err(problem.to_string()),
        None => Ok(limits::settings(&line, &rules, text)),
    }
}

/// The settings of gates and the warnings for a command line, unless there are problems.
pub(crate) fn make(
    merged: &Invocation,
    text: Option<Arc<str>>,
    mut problems: Vec<Problem>,
) -> Result<(Settings, Vec<Warning>), Problems> {
    let rules = check_values(merged, &mut problems);
    if !problems.is_empty() {
        return Err(Problems(problems));
    }
    let settings = limits::settings(merged, &rules, text);
    let warnings = warnings::find(merged, &rules, &settings.policy);
    Ok((settings, warnings))
}

/// Whether a file has another text than the one in force. A file that cannot be read holds no edit.
pub(crate) fn differs_on_disk(path: &Path, in_force: &str) -> bool {
    contents(path).is_ok_and(|text| *text != *in_force)
}

/// Reads a file that a running sizegate reloads.
pub(crate) fn contents(path: &Path) -> Result<Arc<str>, String> {
    // Reading a pipe could wait forever, and would return its contents only once.
    if metadata(path).is_ok_and(|it| !it.is_file()) {
        return Err("cannot be read: expected a regular file".to_owned());
    }
    read_text(path)
}

/// Reads the file, but no more than its maximum size.
pub(crate) fn read_text(path: &Path) -> Result<Arc<str>, String> {
    read_text_from(File::open(path))
}

/// Reads a limits file from any source.
pub(crate) fn read_text_from(source: io::Result<impl Read>) -> Result<Arc<str>, String> {
    let mut bytes = Vec::new();
    let read = source.and_then(|source| source.take(MOST_BYTES + 1).read_to_end(&mut bytes));
    read.map_err(|error| format!("cannot be read: {error}"))?;
    if bytes.len() as u64 > MOST_BYTES {
        return Err("larger than 8 MiB".to_owned());
    }
    certs::text::decode(&bytes)
        .map(Arc::from)
        .map_err(|line| format!("line {line}: expected UTF-8, or UTF-16 with a byte order mark"))
}

/// The flags of the first list that are not in the second one.
fn without(flags: &str, others: &str) -> Vec<String> {
    let others: std::collections::HashSet<_> = others.split('\0').collect();
    let flags = flags.split('\0').filter(|flag| !others.contains(flag));
    flags.map(str::to_owned).collect()
}

/// All flags in one allocation, because there may be 100,000.
fn joined(line: &Invocation) -> String {
    let flags = line.typed.chunks(1024).flat_map(typed_flags);
    flags.map(|it| it + "\0").collect()
}

/// How long a file must stay the same.
const STABLE_FOR: Duration = Duration::from_secs(1);
/// The maximum size of the file.
const MOST_BYTES: u64 = 8 << 20;
