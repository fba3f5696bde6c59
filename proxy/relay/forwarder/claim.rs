//! When a TLS stream needs one of the [`Permits`](crate::memory::Permits), and how long it keeps it.
//!
//! A stream that sleeps in the middle of large records counts as having a permit. That restricts nobody until permits
//! are lacking. From then on, a stream reads to the end of its record, and waits there if more than a small message
//! follows.
//!
//! ```text
//! none --sleeps within large records--> Granted --is stuck for too long--> Expired
//!                                        ^  |                                 |
//!                       gets its permit  |  | ends a record after MIN_HOLD    | ends its record
//!                                        |  v                                 |
//! none --large records have arrived--> Waiting <------------------------------+
//! ```
//!
//! A permit is returned when the stream has no further input between two records.

use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::ReadBuf;
use tokio::task::coop::has_budget_remaining;
use tokio::time::Instant;

use super::Awaited;
use crate::memory::{Allowance, Memory, Permit, Precedence};
use crate::transport::{Records, Socket};

/// The claim of one direction to a permit. Boxed, because most directions never have one.
#[derive(Debug, Default)]
pub(super) struct Claim(Option<Box<ClaimState>>);

#[derive(Debug)]
enum ClaimState {
    Waiting(Permit),
    Granted {
        permit: Permit,
        since: Instant,
    },
    /// The stream keeps its memory, but no longer makes others wait.
    Expired,
}

impl Claim {
    /// Whether the stream may begin any record now.
    #[inline]
    pub(super) fn may_begin(&mut self, memory: &Memory) -> bool {
        if !memory.lacks_permits() {
            self.stop_waiting();
            return true;
        }
        matches!(self.0.as_deref(), Some(ClaimState::Granted { since, .. }) if since.elapsed() < MIN_HOLD)
    }

    /// Call this between two records if the stream may not begin any. Returns the bytes that it may read after all;
    /// none if that is not bounded.
    #[cold]
    pub(super) fn poll_next_records(
        &mut self,
        cx: &mut Context<'_>,
        socket: &impl Socket,
        memory: &mut Allowance<'_>,
    ) -> Poll<Option<u16>> {
        if !self.is_waiting() {
            let precedence = match self.0.take() {
                Some(_) => Precedence::Again,
                None => Precedence::First,
            };
            let mut room = [0; SMALL as usize + 1];
            let mut arrived = ReadBuf::new(&mut room);
            let is_broken = ready!(socket.poll_peek(cx, &mut arrived)).is_err();
            match u16::try_from(Records::extent(arrived.filled())) {
                // The read reports the end of the stream.
                _ if is_broken || arrived.filled().is_empty() => return Poll::Ready(None),
                Ok(extent @ ..=SMALL) => return Poll::Ready(Some(extent)),
                _ => self.set(ClaimState::Waiting(
                    memory.shared().permits().request(precedence),
                )),
            }
        }
        let Some(ClaimState::Waiting(mut permit)) = self.0.take().map(|state| *state) else {
            unreachable!("the stream waits");
        };
        if permit.poll_granted(cx).is_ready() {
            self.hold(permit, Instant::now());
        } else if socket.hang_up().is_none() {
            self.set(ClaimState::Waiting(permit));
            // The turns after a rest notice a peer that leaves, memory that becomes free, and an emergency.
            memory.rest();
            return Poll::Pending;
        }
        // A peer that has left needs no permit, because reading its last bytes frees its connection.
        Poll::Ready(None)
    }

    /// Prepares for the sleep of the task. Returns when the next turn is due, if the stream keeps a permit.
    pub(super) fn end_turn(
        &mut self,
        records: &Records,
        awaits: Awaited,
        memory: &Memory,
        now: Instant,
    ) -> Option<Instant> {
        if awaits != Awaited::Input {
            self.stop_waiting();
        }
        if records.run() > SMALL.into() && self.0.is_none() && memory.is_limited() {
            self.hold(memory.permits().take(), now);
        }
        // At the end of a time slice, a socket is pending although it has input.
        let is_quiet = awaits == Awaited::Input && has_budget_remaining();
        if is_quiet && records.run() <= SMALL.into() && !self.is_waiting() {
            self.0 = None;
        }
        let Some(ClaimState::Granted { permit, since }) = self.0.as_deref() else {
            return None;
        };
        let expiry = match awaits {
            Awaited::Sink if !permit.is_express() => *since + LONG_HOLD,
            _ => *since + SHORT_HOLD,
        };
        if now >= expiry {
            self.set(ClaimState::Expired);
        }
        (now < expiry).then_some(expiry)
    }

    /// Leaves the queue, because the stream does not read now.
    #[inline]
    pub(super) fn stop_waiting(&mut self) {
        if self.is_waiting() {
            self.0 = None;
        }
    }

    #[inline]
    fn is_waiting(&self) -> bool {
        matches!(self.0.as_deref(), Some(ClaimState::Waiting(_)))
    }

    fn hold(&mut self, permit: Permit, since: Instant) {
        self.set(ClaimState::Granted { permit, since });
    }

    fn set(&mut self, state: ClaimState) {
        self.0 = Some(Box::new(state));
    }
}

/// These bytes pass without a permit. They fit into the buffer that rustls always keeps, and they are fewer than the
/// smallest window holds, so a full window needs a permit.
const SMALL: u16 = 2 << 10;
/// How long a stream may begin further records while others wait. A fast sender finishes its burst in that time.
const MIN_HOLD: Duration = Duration::from_millis(100);
/// A sender may be slow, or stop in the middle of a record. It must not lock out the others.
const SHORT_HOLD: Duration = Duration::from_secs(1);
/// For a client that waits for its broker. A busy broker may read nothing for many seconds, and further permits would only
/// fill the memory meanwhile.
const LONG_HOLD: Duration = Duration::from_secs(60);
