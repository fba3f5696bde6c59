//! Marks each line with its level if standard error is systemd's journal.
//!
//! The journal takes a prefix such as `<4>` for the priority of a line, and removes it (sd-daemon(3)).

use std::fs::File;
use std::io::stderr;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::sync::LazyLock;

use tracing::Level;

/// What precedes a line of this level on standard error.
pub(super) fn prefix(level: Level) -> &'static [u8] {
    static IS_JOURNAL: LazyLock<bool> = LazyLock::new(is_journal);
    match level {
        _ if !*IS_JOURNAL => b"",
        Level::ERROR => b"<3>",
        Level::WARN => b"<4>",
        Level::INFO => b"<6>",
        Level::DEBUG | Level::TRACE => b"<7>",
    }
}

/// A process inherits `JOURNAL_STREAM` even if its output is redirected. So the variable names the device and the
/// inode of the journal's stream (systemd.exec(5)).
fn is_journal() -> bool {
    let Ok(journal) = std::env::var("JOURNAL_STREAM") else {
        return false;
    };
    let stream = stderr().as_fd().try_clone_to_owned().map(File::from);
    let metadata = stream.and_then(|stream| stream.metadata());
    metadata.is_ok_and(|stream| journal == format!("{}:{}", stream.dev(), stream.ino()))
}
