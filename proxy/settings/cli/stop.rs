//! The output and the exit code when the program ends without starting.

use std::io::{self, Write};
use std::process::ExitCode;

use tracing::Level;

use super::{counted, without_url_password};
use crate::services::names::is_deceptive;
use crate::services::telemetry::STDERR;

/// The exit code after a failure, or if connections were cut during the drain.
pub(crate) const FAILED: u8 = 1;

/// Ends the program before it has started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EarlyExit {
    /// The stream for the text.
    pub stream: OutputStream,
    /// Complete lines without the final line feed.
    pub text: String,
    /// The exit code.
    pub code: u8,
}

/// A standard stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputStream {
    /// Standard output, for requested output.
    Out,
    /// Standard error, for errors.
    Err,
}

impl EarlyExit {
    /// Requested output, with exit code 0.
    pub fn done(text: impl Into<String>) -> Self {
        Self {
            stream: OutputStream::Out,
            text: text.into(),
            code: 0,
        }
    }

    /// Requested output that has a finding.
    pub(crate) fn finding(text: String) -> Self {
        Self {
            code: FINDING,
            ..Self::done(text)
        }
    }

    /// An invalid command line: one line for each error.
    pub fn usage(faults: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        Self::error(faults, USAGE)
    }

    /// An invalid configuration: one line for each problem.
    pub fn configuration(problems: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        Self::error(problems, CONFIGURATION)
    }

    /// A failure at run time, described in one line.
    pub fn failed(what: impl AsRef<str>) -> Self {
        Self::error([what.as_ref()], FAILED)
    }

    /// Prints the text and returns the exit code. A write error is ignored.
    pub fn print(&self) -> ExitCode {
        // A script takes each line for a result.
        let end = if self.text.is_empty() { "" } else { "\n" };
        let text = format!("{}{end}", self.text);
        // There is no other stream for reporting this error.
        let _ = match self.stream {
            OutputStream::Out => io::stdout().write_all(text.as_bytes()),
            OutputStream::Err => STDERR.writer(Level::ERROR).write_all(text.as_bytes()),
        };
        STDERR.wait_until_written();
        ExitCode::from(self.code)
    }

    fn error(lines: impl IntoIterator<Item = impl AsRef<str>>, code: u8) -> Self {
        let mut all = lines.into_iter().fuse();
        let first = all.by_ref().take(MAX_ERRORS);
        let first = first.map(|line| shortened(visible(&without_url_password(line.as_ref()))));
        let mut lines = Vec::from_iter(first.map(|line| format!("sizegate: {line}")));
        let more = all.count();
        lines.extend((more > 0).then(|| format!("sizegate: and {}", counted(more, "more error"))));
        Self {
            stream: OutputStream::Err,
            text: lines.join("\n"),
            code,
        }
    }
}

/// Escapes control characters, so that the text stays on one line.
fn visible(text: &str) -> String {
    let escaped = |c: char| match c {
        c if c.is_control() || is_deceptive(c) => c.escape_default().collect(),
        c => c.to_string(),
    };
    text.chars().map(escaped).collect()
}

/// Cuts the middle out of a long error. Its beginning names the place, and its end the remedy.
fn shortened(line: String) -> String {
    let length = line.chars().count();
    if length <= MAX_CHARACTERS {
        return line;
    }
    let start = line.chars().take(MAX_CHARACTERS / 2);
    let end = line.chars().skip(length - MAX_CHARACTERS / 2);
    start.chain(['…']).chain(end).collect()
}

/// A file that is no limits file has several errors in each line.
const MAX_ERRORS: usize = 20;
/// Only an error that quotes a very long value has more.
const MAX_CHARACTERS: usize = 1000;
/// A command has done its work, and the operator has to act on the result.
const FINDING: u8 = 2;
/// EX_USAGE of sysexits.h: the command line is invalid.
const USAGE: u8 = 64;
/// EX_CONFIG of sysexits.h: the configuration is invalid.
const CONFIGURATION: u8 = 78;
