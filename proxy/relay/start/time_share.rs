//! Shares a thread by time between TLS handshakes and everything else.
//!
//! A signature takes as long as a hundred small messages. The runtime gives each task one turn after the other, so in a
//! reconnect storm each message would wait for hundreds of signatures. A fixed number of handshakes for each lap of
//! the runtime would let busy clients starve the storm instead. So the handshakes get a part of the time that the
//! other tasks have taken:
//!
//! ```text
//! quiet clients   | h |.| h |.| h |.| h |.| h |.| h |.|       h   one turn of a handshake
//! busy clients    | h | h |...........| h | h |...........|   .   the other tasks
//! ```
//!
//! A handshake queues only when it has been woken, and holds nothing while it waits for its peer. The oldest goes
//! first, so that a handshake that has begun also ends soon.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::Instant;

use crate::services::lock::lock;

/// The time of one thread. [`TimeShare::run`] has to run on it.
#[derive(Debug, Default)]
pub(crate) struct TimeShare {
    queue: Mutex<TicketQueue>,
    /// Wakes [`TimeShare::run`].
    has_waiters: Notify,
}

#[derive(Debug, Default)]
struct TicketQueue {
    /// The tasks that wait for a turn, by the number of their ticket.
    waiting: BTreeMap<u64, Waker>,
    last_number: u64,
    /// The time for turns in this lap.
    granted: Duration,
    /// The time that they have taken. The last turn may exceed `granted`.
    used: Duration,
}

impl TimeShare {
    /// Grants time to the waiting handshakes once in each lap, for as long as the thread runs.
    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            while lock(&self.queue).waiting.is_empty() {
                self.has_waiters.notified().await;
            }
            let began = Instant::now();
            let used_before = lock(&self.queue).used;
            await_other_tasks().await;
            let mut queue = lock(&self.queue);
            let of_others = began.elapsed().saturating_sub(queue.used - used_before);
            queue.grant(of_others * PERCENT_OF_OTHERS / 100);
        }
    }

    /// Runs a listener behind all waiting handshakes. Further clients then wait in the kernel, where they cost least.
    pub(crate) async fn run_last<F: Future>(self: Arc<Self>, listener: F) -> F::Output {
        Ticket::for_turns(self, 1).run(listener).await
    }
}

impl TicketQueue {
    /// Begins a lap, and wakes as many tasks as could have a turn in it. Those that find no time left queue again.
    fn grant(&mut self, time: Duration) {
        self.granted = time.max(SHORT_TURN);
        self.used = Duration::ZERO;
        for _ in 0..self.granted.as_micros() / SHORT_TURN.as_micros() {
            let Some((_, task)) = self.waiting.pop_first() else {
                break;
            };
            task.wake();
        }
    }
}

/// Lets the runtime look at its sockets, and run each task that is ready.
async fn await_other_tasks() {
    yield_now().await;
    // tokio continues the tasks that have yielded in reverse order. A task that wakes itself runs behind all of them.
    // tokio does not promise this order. With another one, the handshakes would get less time, but none would hang.
    let mut has_woken = false;
    poll_fn(|cx| {
        if std::mem::replace(&mut has_woken, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// The position of one connection in the queue.
#[derive(Debug)]
pub(crate) struct Ticket {
    share: Arc<TimeShare>,
    number: u64,
    /// The turns after which it needs a new number; `turns_left <= max_turns`.
    turns_left: u8,
    max_turns: u8,
    is_waiting: bool,
}

impl Ticket {
    /// A ticket for the handshakes of a connection. It gets its number when it first asks for a turn.
    pub(in crate::relay) fn new(share: Arc<TimeShare>) -> Self {
        Self::for_turns(share, MAX_TURNS)
    }

    fn for_turns(share: Arc<TimeShare>, max_turns: u8) -> Self {
        Self {
            share,
            number: 0,
            turns_left: 0,
            max_turns,
            is_waiting: false,
        }
    }

    /// Runs a future in the turns of this ticket.
    pub(in crate::relay) async fn run<F: Future>(mut self, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|cx| self.poll(cx, |cx| future.as_mut().poll(cx))).await
    }

    /// Calls `turn` if there is time for it. Otherwise the task is woken in a later lap.
    pub(in crate::relay) fn poll<T>(
        &mut self,
        cx: &mut Context<'_>,
        turn: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        ready!(self.poll_queue(cx));
        let began = Instant::now();
        let result = turn(cx);
        lock(&self.share.queue).used += began.elapsed();
        result
    }

    /// Whether the last [`Ticket::poll`] has found no time for its turn.
    pub(in crate::relay) fn is_waiting(&self) -> bool {
        self.is_waiting
    }

    fn poll_queue(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let mut queue = lock(&self.share.queue);
        if self.turns_left == 0 {
            queue.last_number += 1;
            self.number = queue.last_number;
            self.turns_left = self.max_turns;
        }
        let is_still_queued = queue.waiting.remove(&self.number).is_some();
        let was_called = self.is_waiting && !is_still_queued;
        let is_first = queue.waiting.range(..self.number).next().is_none();
        self.is_waiting = queue.used >= queue.granted || !(was_called || is_first);
        if self.is_waiting {
            queue.waiting.insert(self.number, cx.waker().clone());
            self.share.has_waiters.notify_one();
            return Poll::Pending;
        }
        self.turns_left -= 1;
        Poll::Ready(())
    }
}

/// The time of the handshakes on a full thread. More shortens a storm, and lengthens the wait of each message.
const PERCENT_OF_OTHERS: u32 = 75;
/// A turn without a signature takes about this long.
const SHORT_TURN: Duration = Duration::from_micros(50);
/// Enough for TLS with the client and with the broker. A client that sends its handshake byte by byte then queues
/// behind the newer ones.
const MAX_TURNS: u8 = 16;
