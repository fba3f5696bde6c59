//! The queue between the log and standard error.
//!
//! A write to standard error blocks while nobody reads it, so only a thread of its own writes. Lines
//! that do not fit into the queue are dropped and counted. The bound is in bytes, because peers
//! influence the length of a line.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{mem, thread};

use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

use super::journal;
use super::metrics::DROPPED_LINES;
use crate::lock::lock;

/// Standard error that does not block once it is started.
pub(crate) static STDERR: LogQueue = LogQueue::new();

/// Lines that wait for their output.
#[derive(Debug)]
pub(crate) struct LogQueue {
    backlog: Mutex<Backlog>,
    filled: Condvar,
    emptied: Condvar,
}

#[derive(Debug)]
struct Backlog {
    /// Without the thread, lines are written directly.
    has_thread: bool,
    lines: VecDeque<Box<[u8]>>,
    /// The size of `lines` and of the line that is being written; `bytes <= MAX_BYTES`.
    bytes: usize,
    /// Dropped lines that the log has not reported yet.
    dropped: u64,
}

impl LogQueue {
    const fn new() -> Self {
        Self {
            backlog: Mutex::new(Backlog {
                has_thread: false,
                lines: VecDeque::new(),
                bytes: 0,
                dropped: 0,
            }),
            filled: Condvar::new(),
            emptied: Condvar::new(),
        }
    }

    /// Starts the thread that writes the lines.
    pub(super) fn start(&'static self) -> io::Result<()> {
        let thread = thread::Builder::new().name("log".into());
        thread.spawn(|| self.write_lines())?;
        self.backlog().has_thread = true;
        Ok(())
    }

    /// A writer for lines of this level.
    pub(crate) fn writer(&self, level: Level) -> LineWriter<'_> {
        LineWriter { queue: self, level }
    }

    /// Waits until all lines are written, but no longer than [`MAX_WAIT`].
    pub(crate) fn wait_until_written(&self) {
        let is_pending = |backlog: &mut Backlog| backlog.bytes > 0;
        let emptied = &self.emptied;
        drop(emptied.wait_timeout_while(self.backlog(), MAX_WAIT, is_pending));
    }

    /// The number of newly dropped lines, once there is room to report them.
    pub(super) fn take_dropped(&self) -> Option<u64> {
        let mut backlog = self.backlog();
        let is_due = backlog.dropped > 0 && backlog.bytes <= MAX_BYTES / 2;
        is_due.then(|| mem::take(&mut backlog.dropped))
    }

    fn write_lines(&self) {
        let mut backlog = self.backlog();
        loop {
            while let Some(line) = backlog.lines.pop_front() {
                drop(backlog);
                // One call for each line, so that other writers to the same pipe cannot split it.
                if io::stderr().write_all(&line).is_err() {
                    DROPPED_LINES.inc();
                }
                backlog = self.backlog();
                backlog.bytes -= line.len();
            }
            self.emptied.notify_all();
            let woken = self.filled.wait(backlog);
            backlog = woken.unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn push(&self, line: Box<[u8]>) -> io::Result<()> {
        let mut backlog = self.backlog();
        if !backlog.has_thread {
            drop(backlog);
            return io::stderr().write_all(&line);
        }
        if backlog.bytes + line.len() > MAX_BYTES {
            backlog.dropped += 1;
            DROPPED_LINES.inc();
            return Ok(());
        }
        let was_idle = backlog.bytes == 0;
        backlog.bytes += line.len();
        backlog.lines.push_back(line);
        drop(backlog);
        if was_idle {
            self.filled.notify_one();
        }
        Ok(())
    }

    fn backlog(&self) -> MutexGuard<'_, Backlog> {
        lock(&self.backlog)
    }
}

impl<'a> MakeWriter<'a> for &'static LogQueue {
    type Writer = LineWriter<'a>;

    fn make_writer(&'a self) -> Self::Writer {
        self.writer(Level::INFO)
    }

    fn make_writer_for(&'a self, metadata: &Metadata<'_>) -> Self::Writer {
        self.writer(*metadata.level())
    }
}

/// Queues lines of one level. Each write consists of whole lines.
#[derive(Debug)]
pub(crate) struct LineWriter<'a> {
    queue: &'a LogQueue,
    level: Level,
}

impl Write for LineWriter<'_> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        match journal::prefix(self.level) {
            [] => self.queue.push(text.into())?,
            prefix => {
                for line in text.split_inclusive(|&byte| byte == b'\n') {
                    self.queue.push([prefix, line].concat().into())?;
                }
            }
        }
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Holds the 5,000 lines that the rate limit allows at once, at 400 bytes each.
const MAX_BYTES: usize = 2 << 20;
/// How long the end of the program waits for a reader.
const MAX_WAIT: Duration = Duration::from_secs(2);
