//! The resources of a client before the broker has accepted it: time, a slot, and memory.
//!
//! The time ends with `--handshake-timeout`. The slot lets sizegate close a silent client to make room for a new one.
//! Such connections can be opened without credentials, so memory beyond a small buffer comes from a shared budget.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use gate::{Ceiling, Ending, Phase, Reason, Side};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Sleep, sleep_until};
use tokio_util::sync::PollSemaphore;

use super::time_share::Ticket;
use crate::services::logins::UnidentifiedSlot;

/// The time limit and the slot of a client that the broker has not accepted.
#[derive(Debug)]
pub(in crate::relay) struct Handshake {
    deadline: Instant,
    /// None until the client has to be waited for. Most logins arrive with their connection.
    timer: Option<Pin<Box<Sleep>>>,
    /// When the timer was paused because the client waits for its broker or for a turn; none while the timer runs.
    paused_since: Option<Instant>,
    /// The slot among the clients that have not identified themselves.
    slot: Option<UnidentifiedSlot>,
    /// The ceiling for which the slot was evicted.
    exceeded: Option<Ceiling>,
}

impl Handshake {
    /// A timer with this deadline.
    pub(in crate::relay) fn until(deadline: Instant, slot: Option<UnidentifiedSlot>) -> Self {
        Self {
            deadline,
            timer: None,
            paused_since: None,
            slot,
            exceeded: None,
        }
    }

    /// Updates the timer and the slot for the current phase of the connection.
    ///
    /// A client that has identified itself waits for the broker and cannot be evicted. Once its
    /// connection ends, the slot can be evicted again.
    pub(in crate::relay) fn update(
        &mut self,
        phase: Phase,
        broker_has_spoken: bool,
        is_ending: bool,
    ) {
        if is_ending {
            self.allow_eviction();
        } else if phase > Phase::Unidentified {
            self.pause();
        } else if broker_has_spoken {
            self.resume();
        }
    }

    /// Counts the client among those that may be closed to make room.
    pub(in crate::relay) fn allow_eviction(&mut self) {
        self.slot.iter_mut().for_each(UnidentifiedSlot::occupy);
    }

    /// Lists the client among the denied logins, or no longer. Call this only when that changes.
    pub(in crate::relay) fn set_denied(&mut self, is_denied: bool) {
        self.pause();
        if let Some(slot) = &mut self.slot {
            slot.release();
            if is_denied {
                slot.occupy_as_denied();
            }
        }
    }

    /// Moves the deadline, for example so that a rejected client can close its connection.
    pub(super) fn set_deadline(&mut self, deadline: Instant) {
        self.deadline = deadline;
        if let Some(timer) = &mut self.timer {
            timer.as_mut().reset(deadline);
        }
    }

    /// Pauses the timer while the client waits for its broker or for a turn.
    pub(in crate::relay) fn pause(&mut self) {
        if self.paused_since.is_none() {
            self.paused_since = Some(Instant::now());
            self.slot.iter_mut().for_each(UnidentifiedSlot::release);
        }
    }

    /// Restarts the timer and extends the deadline by the length of the pause.
    fn resume(&mut self) {
        if let Some(since) = self.paused_since.take() {
            self.set_deadline(self.deadline + since.elapsed());
            self.allow_eviction();
        }
    }

    /// The ceiling for which the slot was evicted.
    pub(in crate::relay) fn exceeded(&self) -> Option<Ceiling> {
        self.exceeded
    }

    /// Polls a step of the handshake within its time. With a ticket, the step first waits for a turn. That wait is
    /// sizegate's, so it neither counts against the time nor makes the client look silent.
    pub(in crate::relay) fn poll_within<T>(
        &mut self,
        cx: &mut Context<'_>,
        step: Pin<&mut impl Future<Output = T>>,
        ticket: Option<&mut Ticket>,
    ) -> Poll<Result<T, Ending>> {
        let (result, awaits_turn) = match ticket {
            Some(ticket) => (ticket.poll(cx, |cx| step.poll(cx)), ticket.is_waiting()),
            None => (step.poll(cx), false),
        };
        if !awaits_turn {
            self.resume();
        }
        if result.is_ready() {
            return result.map(Ok);
        }
        // This comes before the pause, which would forget an eviction.
        let ending = self.poll(cx);
        if awaits_turn {
            self.pause();
        }
        ending.map(Err)
    }

    /// Ready when the time is over or the slot has been evicted.
    pub(in crate::relay) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Ending> {
        if let Some(slot) = &mut self.slot
            && let Poll::Ready(ceiling) = slot.poll_closed(cx)
        {
            self.exceeded = ceiling;
            return Poll::Ready(Ending::ours(Reason::TooManyConnections));
        }
        if self.paused_since.is_some() {
            return Poll::Pending;
        }
        let timer = || Box::pin(sleep_until(self.deadline));
        ready!(self.timer.get_or_insert_with(timer).as_mut().poll(cx));
        Poll::Ready(Ending::by(Side::Client, Reason::HandshakeTimeout))
    }
}

/// The receive buffer of a client that the broker has not accepted.
#[derive(Debug)]
pub(in crate::relay) struct HandshakeMemory {
    /// The large buffers that these clients share.
    pool: Arc<Semaphore>,
    /// None unless the client needs one, which few do.
    large_buffer: Option<Box<LargeBuffer>>,
}

#[derive(Debug)]
struct LargeBuffer {
    request: PollSemaphore,
    /// None while the client waits for it.
    permit: Option<OwnedSemaphorePermit>,
}

impl HandshakeMemory {
    /// A small buffer that can grow to a large one from `pool`.
    pub(in crate::relay) fn new(pool: &Arc<Semaphore>) -> Self {
        Self {
            pool: Arc::clone(pool),
            large_buffer: None,
        }
    }

    /// The number of bytes that the client's buffer may hold while it holds `held` bytes. Pending while
    /// no large buffer is free.
    pub(in crate::relay) fn poll_capacity(
        &mut self,
        cx: &mut Context<'_>,
        held: usize,
    ) -> Poll<usize> {
        if held < SMALL_BUFFER {
            return Poll::Ready(SMALL_BUFFER);
        }

        let large = self.large_buffer.get_or_insert_with(|| {
            Box::new(LargeBuffer {
                request: PollSemaphore::new(Arc::clone(&self.pool)),
                permit: None,
            })
        });
        if large.permit.is_none() {
            large.permit = ready!(large.request.poll_acquire(cx));
        }
        Poll::Ready(usize::MAX)
    }

    /// Returns the large buffer of a denied login, which reads no further bytes. Other logins with a long token would
    /// otherwise wait for it. False if the login holds too much to wait without that buffer.
    pub(in crate::relay) fn release_for_denial(&mut self, held: usize) -> bool {
        self.large_buffer = None;
        held <= MAX_DENIED_LOGIN
    }

    /// Returns the large buffer to the pool if `held` bytes fit into a small one.
    pub(in crate::relay) fn release_unneeded(&mut self, held: usize) {
        if held < SMALL_BUFFER {
            self.large_buffer = None;
        }
    }
}

/// The buffer that each client may have.
pub(in crate::relay) const SMALL_BUFFER: usize = 4096;
/// Room for a long token. The most denied logins that may wait then hold 32 MiB.
const MAX_DENIED_LOGIN: usize = 16 << 10;
