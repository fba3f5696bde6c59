//! The queue between the log and standard error.
//!
//! A write to standard error blocks while nobody reads it, so only a thread of its own writes. Lines
//! that do not fit into the queue are dropped and counted. The bound is in bytes, because peers
//! influence the length of a line.
//!
//! Waking that thread costs several system calls. So after a write it waits a moment for further lines, and writes them
//! together. A warning ends that wait.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;
use std::{mem, thread};

use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

use super::journal;
use super::registry::DROPPED_LINES;
use crate::services::lock::lock;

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
    /// Whether the thread sleeps until it is woken.
    is_asleep: bool,
    lines: VecDeque<(Urgency, Box<[u8]>)>,
    usual: QueueShare,
    debug: QueueShare,
}

/// Each kind of line has a share of its own, so that following a client displaces no warning.
#[derive(Clone, Copy, Debug)]
pub(super) enum Urgency {
    Usual,
    Debug,
}

#[derive(Debug)]
struct QueueShare {
    /// The size of its lines that are not written yet; `bytes <= max_bytes`.
    bytes: usize,
    max_bytes: usize,
    /// Dropped lines that the log has not reported yet.
    dropped: u64,
}

impl QueueShare {
    const fn new(max_bytes: usize) -> Self {
        Self {
            bytes: 0,
            max_bytes,
            dropped: 0,
        }
    }
}

impl Backlog {
    fn share(&mut self, urgency: Urgency) -> &mut QueueShare {
        match urgency {
            Urgency::Usual => &mut self.usual,
            Urgency::Debug => &mut self.debug,
        }
    }

    /// Copies the lines for one write, and returns their number. A long line is written alone.
    fn copy_first_lines(&self, text: &mut Vec<u8>) -> usize {
        text.clear();
        for (copied, (_, line)) in self.lines.iter().enumerate() {
            if copied > 0 && text.len() + line.len() > MAX_WRITE {
                return copied;
            }
            text.extend_from_slice(line);
        }
        self.lines.len()
    }

    fn remove_first_lines(&mut self, lines: usize) {
        for _ in 0..lines {
            let (urgency, line) = self
                .lines
                .pop_front()
                .expect("only this thread removes lines");
            self.share(urgency).bytes -= line.len();
        }
    }
}

impl LogQueue {
    const fn new() -> Self {
        Self {
            backlog: Mutex::new(Backlog {
                has_thread: false,
                is_asleep: false,
                lines: VecDeque::new(),
                usual: QueueShare::new(MAX_BYTES),
                debug: QueueShare::new(MAX_DEBUG_BYTES),
            }),
            filled: Condvar::new(),
            emptied: Condvar::new(),
        }
    }

    /// Starts the thread that writes the lines.
    pub(super) fn start(&'static self) -> io::Result<()> {
        let thread = thread::Builder::new().name("log".into());
        thread.spawn(|| self.write_lines())?;
        lock(&self.backlog).has_thread = true;
        Ok(())
    }

    /// A writer for lines of this level.
    pub(crate) fn writer(&self, level: Level) -> LineWriter<'_> {
        LineWriter { queue: self, level }
    }

    /// Waits until all lines are written, but no longer than [`MAX_WAIT`].
    pub(crate) fn wait_until_written(&self) {
        let is_pending = |backlog: &mut Backlog| !backlog.lines.is_empty();
        let emptied = &self.emptied;
        drop(emptied.wait_timeout_while(lock(&self.backlog), MAX_WAIT, is_pending));
    }

    /// The number of newly dropped lines, once there is room to report them.
    pub(super) fn take_dropped(&self, urgency: Urgency) -> Option<u64> {
        let mut backlog = lock(&self.backlog);
        let share = backlog.share(urgency);
        let is_due = share.dropped > 0 && share.bytes <= share.max_bytes / 2;
        is_due.then(|| mem::take(&mut share.dropped))
    }

    fn write_lines(&self) {
        let mut backlog = lock(&self.backlog);
        let mut text = Vec::with_capacity(MAX_WRITE);
        loop {
            while let lines @ 1.. = backlog.copy_first_lines(&mut text) {
                drop(backlog);
                if io::stderr().write_all(&text).is_err() {
                    DROPPED_LINES.inc_by(lines as u64);
                }
                backlog = lock(&self.backlog);
                backlog.remove_first_lines(lines);
            }
            self.emptied.notify_all();
            let gathered = self.filled.wait_timeout(backlog, GATHERING);
            (backlog, _) = gathered.unwrap_or_else(PoisonError::into_inner);
            backlog.is_asleep = backlog.lines.is_empty();
            let woken = self.filled.wait_while(backlog, |backlog| backlog.is_asleep);
            backlog = woken.unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn push(&self, level: Level, line: Box<[u8]>) -> io::Result<()> {
        let mut backlog = lock(&self.backlog);
        if !backlog.has_thread {
            drop(backlog);
            return io::stderr().write_all(&line);
        }

        let urgency = match level {
            Level::DEBUG | Level::TRACE => Urgency::Debug,
            _ => Urgency::Usual,
        };
        let share = backlog.share(urgency);
        if share.bytes + line.len() > share.max_bytes {
            share.dropped += 1;
            DROPPED_LINES.inc();
            return Ok(());
        }

        share.bytes += line.len();
        backlog.lines.push_back((urgency, line));
        let wakes = mem::take(&mut backlog.is_asleep) || level <= Level::WARN;
        drop(backlog);
        if wakes {
            self.filled.notify_one();
        }
        Ok(())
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
            [] => self.queue.push(self.level, text.into())?,
            prefix => {
                for line in text.split_inclusive(|&byte| byte == b'\n') {
                    self.queue
                        .push(self.level, [prefix, line].concat().into())?;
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
/// Holds the debug lines of one second.
const MAX_DEBUG_BYTES: usize = 1 << 20;
/// Linux does not mix a write of this size with those of other writers to the same pipe (pipe(7)).
const MAX_WRITE: usize = 4_096;
/// The longest time for which a line waits for further ones.
const GATHERING: Duration = Duration::from_millis(5);
/// How long the end of the program waits for a reader.
const MAX_WAIT: Duration = Duration::from_secs(2);
