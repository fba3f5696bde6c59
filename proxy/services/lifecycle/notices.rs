//! How a connection learns of new limits, of a lost source address and of the shutdown.
//!
//! Each turn of a connection begins with a look at the number of notices, so a notice applies to the next message. An idle
//! connection has to be woken for that look. If 100,000 were woken at once, each message would wait behind all of them, so
//! they sleep in batches that can be woken in turn.

use std::pin::Pin;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::sync::futures::OwnedNotified;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep_until};

use super::{Lifecycle, ShutdownStage};
use crate::services::lock::lock;

/// The notices that one connection has handled.
#[derive(Debug, Default)]
pub(crate) struct Notices {
    /// Their number, and what wakes the task for the next one; none before the first call.
    handled: Option<(u32, Pin<Box<OwnedNotified>>)>,
}

impl Notices {
    /// The stage, at the first call and after each notice.
    #[inline(always)]
    pub(crate) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
        lifecycle: &Lifecycle,
    ) -> Poll<ShutdownStage> {
        let board = &lifecycle.notices;
        if self
            .handled
            .as_ref()
            .is_some_and(|(count, _)| *count == board.count.load(Acquire))
        {
            return Poll::Pending;
        }
        self.take_next(cx, lifecycle)
    }

    #[cold]
    fn take_next(&mut self, cx: &mut Context<'_>, lifecycle: &Lifecycle) -> Poll<ShutdownStage> {
        let (count, next) = lifecycle.notices.subscribe();
        let mut next = Box::pin(next);
        self.handled = next.as_mut().poll(cx).is_pending().then_some((count, next));
        Poll::Ready(lifecycle.stage())
    }
}

/// The notices to all connections.
#[derive(Debug, Default)]
pub(super) struct NoticeBoard {
    /// It changes only while `sleepers` is locked.
    count: AtomicU32,
    /// The connections that wait for the next notice.
    sleepers: Mutex<Sleepers>,
}

impl NoticeBoard {
    /// Posts a notice, and returns the connections that may have to be woken for it.
    pub(super) fn post(&self) -> Sleepers {
        let mut sleepers = lock(&self.sleepers);
        self.count.fetch_add(1, Release);
        std::mem::take(&mut *sleepers)
    }

    /// The number of notices so far, and a future that completes after the next one.
    fn subscribe(&self) -> (u32, OwnedNotified) {
        let mut sleepers = lock(&self.sleepers);
        (self.count.load(Acquire), sleepers.join())
    }
}

/// The connections that wait for one notice.
#[derive(Debug, Default)]
#[must_use = "idle connections miss the notice unless they are woken"]
pub(crate) struct Sleepers {
    /// At most [`MAX_BATCHES`]. Each connection that still waits holds a reference to its batch.
    batches: Vec<Arc<Notify>>,
    /// The connections that have joined, including those that have ended since.
    joined: usize,
}

impl Sleepers {
    fn join(&mut self) -> OwnedNotified {
        // Ended connections leave room, so the batches are used again.
        let index = self.joined / BATCH % MAX_BATCHES;
        self.joined = self.joined.wrapping_add(1);
        if index == self.batches.len() {
            self.batches.push(Arc::default());
        }
        let batch = self.batches.get(index);
        Arc::clone(batch.expect("the batches are made in order")).notified_owned()
    }

    pub(crate) fn wake_all(self) {
        self.batches.iter().for_each(|batch| batch.notify_waiters());
    }

    /// Wakes the connections at a steady pace, so that the threads serve their sockets in between. Must not be cancelled.
    ///
    /// The pace follows the clock. One batch for each round of a busy thread would delay the next reload by many seconds.
    pub(crate) async fn wake_in_turn(self) {
        let mut due = Instant::now();
        for batch in self.batches {
            let waiting = u32::try_from(Arc::strong_count(&batch) - 1).unwrap_or(u32::MAX);
            batch.notify_waiters();
            due += PACE * waiting;
            if due > Instant::now() {
                sleep_until(due).await;
            }
        }
        // If the thread is behind the pace, the last connections have not had their turn yet.
        yield_now().await;
    }
}

/// So many idle connections take a few milliseconds for new limits.
const BATCH: usize = 256;
const MAX_BATCHES: usize = 1_024;
/// The time for each idle connection. It needs about half of that for new limits.
pub(super) const PACE: Duration = Duration::from_micros(40);

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use tokio::time::{advance, sleep};

    use super::*;

    const CONNECTIONS: usize = 20 * BATCH;

    /// Starts idle connections, and returns the number of their looks at later notices.
    async fn idle_connections(lifecycle: &Arc<Lifecycle>) -> Arc<AtomicUsize> {
        let looks = Arc::new(AtomicUsize::new(0));
        for _ in 0..CONNECTIONS {
            let (lifecycle, looks) = (Arc::clone(lifecycle), Arc::clone(&looks));
            tokio::spawn(async move {
                let mut notices = Notices::default();
                loop {
                    poll_fn(|cx| notices.poll_next(cx, &lifecycle)).await;
                    looks.fetch_add(1, Relaxed);
                }
            });
        }
        while looks.load(Relaxed) < CONNECTIONS {
            yield_now().await;
        }
        looks.store(0, Relaxed);
        looks
    }

    #[tokio::test(start_paused = true)]
    async fn a_notice_reaches_each_idle_connection_and_another_task_runs_between_batches() {
        let lifecycle = Arc::new(Lifecycle::default());
        let looks = idle_connections(&lifecycle).await;
        let mut busy = Notices::default();
        poll_fn(|cx| busy.poll_next(cx, &lifecycle)).await;
        let sleepers = lifecycle.notify_connections();
        // A connection with a turn of its own does not wait to be woken.
        poll_fn(|cx| busy.poll_next(cx, &lifecycle)).await;
        let waker = tokio::spawn(sleepers.wake_in_turn());
        while !waker.is_finished() {
            let seen = looks.load(Relaxed);
            sleep(Duration::from_millis(1)).await;
            assert!(looks.load(Relaxed) - seen <= BATCH);
        }
        assert_eq!(looks.load(Relaxed), CONNECTIONS);
    }

    #[tokio::test(start_paused = true)]
    async fn neither_a_busy_thread_nor_ended_connections_delay_a_notice() {
        const ROUND: Duration = Duration::from_millis(100);
        let lifecycle = Arc::new(Lifecycle::default());
        (0..200 * BATCH).for_each(|_| drop(lifecycle.notices.subscribe()));
        let looks = idle_connections(&lifecycle).await;
        let began = Instant::now();
        let waker = tokio::spawn(async move {
            lifecycle.notify_connections().wake_in_turn().await;
            assert_eq!(looks.load(Relaxed), CONNECTIONS, "all have looked");
        });
        while !waker.is_finished() {
            advance(ROUND).await;
            // The paused clock must not count the turns of the woken connections.
            sleep(Duration::from_millis(1)).await;
        }
        waker.await.unwrap();
        assert!(began.elapsed() <= PACE * CONNECTIONS as u32 + 2 * ROUND);
    }

    #[test]
    fn the_batches_do_not_grow_with_ended_connections() {
        let mut sleepers = Sleepers::default();
        (0..2 * BATCH * MAX_BATCHES).for_each(|_| drop(sleepers.join()));
        assert_eq!(sleepers.batches.len(), MAX_BATCHES);
    }
}
