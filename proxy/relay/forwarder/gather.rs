//! Lets the rest of a frame gather in its socket, because a wake-up costs more than moving a segment.
//!
//! The socket gets a *mark*: it wakes the task only once it has that many bytes. No peer can use a part of a frame, and
//! nothing can overtake it, so a sender that keeps sending is not delayed.
//!
//! But Linux acknowledges a single segment only when it is read, or after 40 ms, and some devices await each
//! acknowledgement. So a wait is short, and it is a *miss* if it ends while the sender is silent or has sent little. A
//! distant sender misses too while its window grows, but sends twice as much each time. Any other sender that misses
//! twice within a MiB is read at once for the next one. So is a sender whose waits stay empty, which only costs calls.
//!
//! uIP awaits the acknowledgement of each segment, so such a device loses up to 40 ms for each connection and MiB.
//! Links below about 4 Mbit/s look the same, so their uploads do not gather.
//!
//! A wait also ends for a close, a drain, the client's next login and a shortage of memory. The first 4 KiB of a
//! connection do not gather, because Linux could still enlarge the socket's buffer for the mark. Unread bytes narrow
//! the window, which would slow a distant sender whose buffer cannot grow. So half of the buffer must hold
//! [`USUALLY_GATHERED`] besides the bytes of a round trip.
//!
//! A fast sender's refused message gathers across its frames, so a heartbeat within it can wait 20 ms. With several
//! channels or links, that could delay another message, so only the current frame gathers there.

use std::time::Duration;

use tokio::time::Instant;

use crate::transport::{Socket, SocketOption};

/// The waits of one direction. Boxed, because most connections never have one.
#[derive(Debug, Default)]
pub(in crate::relay) struct Gathering(Option<Box<Waits>>);

/// A *position* is the number of bytes that have been taken from the socket.
#[derive(Debug, Default)]
struct Waits {
    current: Option<MarkWait>,
    /// No wait begins before this position.
    resumes_at: u64,
    /// The bytes that the last miss has gathered.
    missed: u64,
    /// That miss is forgotten at this position.
    forgets_at: u64,
    /// The waits in a row in which nothing has arrived; below [`MAX_EMPTY_WAITS`].
    empty: u8,
}

#[derive(Clone, Copy, Debug)]
struct MarkWait {
    mark: usize,
    /// The position at its start.
    began_at: u64,
    until: Instant,
}

/// What a direction expects of its socket while the task sleeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::relay) enum Coming {
    /// Any byte may matter.
    Unknown,
    /// At least this many bytes have to arrive before a frame is complete.
    Rest(u64),
    /// A fast sender has at least [`FLOOD_MARK`] refused bytes to send.
    Flood,
    /// The direction runs again without a wake-up from this socket, so a new mark would be a wasted call.
    Irrelevant,
}

impl Gathering {
    /// When the current wait needs a call of [`Gathering::follow`]; none if any byte wakes the task.
    #[inline]
    pub(in crate::relay) fn until(&self) -> Option<Instant> {
        Some(self.0.as_ref()?.current?.until)
    }

    /// Begins, continues or ends a wait, and sets the socket's mark. Call this before the task sleeps.
    pub(in crate::relay) fn follow(
        &mut self,
        socket: &impl Socket,
        position: u64,
        coming: Coming,
        now: Instant,
    ) {
        let wanted = match coming {
            Coming::Rest(bytes @ MIN_MARK..) => Some(bytes.min(MAX_MARK) as usize),
            Coming::Flood => Some(FLOOD_MARK),
            Coming::Unknown | Coming::Rest(_) => None,
            Coming::Irrelevant => self.0.as_ref().and_then(|waits| waits.mark()),
        };
        // Before Linux 4.18, lowering a mark wakes no task, so the last bytes of an upload would stay unread.
        let wanted = wanted.filter(|_| socket.wakes_at_mark());
        if wanted.is_none() && self.until().is_none() {
            return;
        }

        let waits = self.0.get_or_insert_default();
        let before = waits.mark();
        match waits.current.filter(|wait| wait.began_at == position) {
            Some(wait) if wait.until <= now => {
                waits.current = None;
                // A sender that has stopped costs one timer, and not one for each wait.
                waits.resumes_at = position + 1;
                if let Coming::Rest(_) = coming {
                    waits.judge(socket.unread(), socket.status().since_data);
                }
            }
            Some(wait) if wanted >= Some(wait.mark) => {}
            _ => waits.begin(position, wanted, now),
        }

        if waits.mark() != before {
            socket.set(SocketOption::WakeAfter(waits.mark().unwrap_or(1)));
        }
    }
}

impl Waits {
    fn mark(&self) -> Option<usize> {
        self.current.map(|wait| wait.mark)
    }

    /// Ends the current wait before its time, and begins the next one if there is a mark for it.
    fn begin(&mut self, position: u64, mark: Option<usize>, now: Instant) {
        if self.current.is_some() {
            self.empty = 0;
        }
        self.current = mark
            .filter(|_| position >= self.resumes_at)
            .map(|mark| MarkWait {
                mark,
                began_at: position,
                until: now + MAX_WAIT,
            });
    }

    /// Learns from a wait that has lasted its whole time.
    fn judge(&mut self, gathered: u64, silence: Duration) {
        // If nothing has arrived, no segment has waited for its acknowledgement.
        if gathered == 0 {
            self.empty += 1;
            if self.empty == MAX_EMPTY_WAITS {
                self.empty = 0;
                self.resumes_at += PAUSE;
            }
            return;
        }

        self.empty = 0;
        if gathered >= LITTLE && silence < MAX_WAIT / 2 {
            return;
        }

        if self.resumes_at < self.forgets_at && gathered <= self.missed * 3 / 2 {
            self.resumes_at += PAUSE;
        }
        self.missed = gathered;
        self.forgets_at = self.resumes_at + PAUSE;
    }
}

/// Fewer bytes arrive in one or two segments.
const MIN_MARK: u64 = 3_000;
/// Half of the smallest receive buffer, which is the highest mark that Linux accepts for it.
const MAX_MARK: u64 = 32 << 10;
/// What a wait takes from its sender's window. The socket holds the whole mark only for a moment.
pub(super) const USUALLY_GATHERED: usize = 24 << 10;
/// Only a sender that has earned a large buffer gets this mark.
pub(super) const FLOOD_MARK: usize = 1 << 20;
/// Half of the delay of an acknowledgement.
const MAX_WAIT: Duration = Duration::from_millis(20);
/// More than a small device sends before it awaits an acknowledgement: lwIP's buffer has two to four segments.
const LITTLE: u64 = 10_000;
/// A distant sender has one empty wait between two flights.
const MAX_EMPTY_WAITS: u8 = 3;
/// The bytes that are read at once when waiting does not pay.
const PAUSE: u64 = 1 << 20;
