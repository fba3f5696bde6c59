//! How a connection learns of new limits and of the shutdown.
//!
//! Each turn of a connection begins with a look at the number of notices, so a notice applies to the next message. An idle
//! connection has to be woken for that look. If 100,000 were woken at once, each message would wait behind all of them, so
//! they sleep in batches that can be woken in turn.

use std::pin::Pin;
use std::sync::Mutex;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::task::{Context, Poll};

use tokio::task::yield_now;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use super::{Lifecycle, ShutdownStage};
use crate::lock::lock;

/// The notices that one connection has handled.
#[derive(Debug, Default)]
pub(crate) struct Notices {
    /// Their number, and what wakes the task for the next one; none before the first call.
    handled: Option<(u32, Pin<Box<WaitForCancellationFutureOwned>>)>,
}

impl Notices {
    /// The stage, at the first call and after each notice.
    #[inline]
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
        let (count, token) = board.subscribe();
        let mut next = Box::pin(token.cancelled_owned());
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

    /// The number of notices so far, and a token that is cancelled after the next one.
    fn subscribe(&self) -> (u32, CancellationToken) {
        let mut sleepers = lock(&self.sleepers);
        (self.count.load(Acquire), sleepers.join())
    }
}

/// The connections that wait for one notice.
#[derive(Debug, Default)]
#[must_use = "idle connections miss the notice unless they are woken"]
pub(crate) struct Sleepers {
    /// At most [`MAX_BATCHES`].
    batches: Vec<CancellationToken>,
    /// The connections that have joined, including those that have ended since.
    joined: usize,
}

impl Sleepers {
    fn join(&mut self) -> CancellationToken {
        // Ended connections leave room, so the batches are used again.
        let index = self.joined / BATCH % MAX_BATCHES;
        self.joined = self.joined.wrapping_add(1);
        if index == self.batches.len() {
            self.batches.push(CancellationToken::new());
        }
        self.batches
            .get(index)
            .expect("the batches are made in order")
            .clone()
    }

    pub(crate) fn wake_all(self) {
        self.batches.iter().for_each(CancellationToken::cancel);
    }

    /// Lets the thread serve its sockets after each batch. Must not be cancelled.
    pub(crate) async fn wake_in_turn(self) {
        for batch in self.batches {
            batch.cancel();
            yield_now().await;
        }
    }
}

/// So many idle connections take about a millisecond for new limits.
const BATCH: usize = 256;
const MAX_BATCHES: usize = 1_024;

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use super::*;

    #[tokio::test]
    async fn a_notice_reaches_each_idle_connection_and_another_task_runs_between_batches() {
        const CONNECTIONS: usize = 20 * BATCH;
        let (lifecycle, looks) = (Arc::new(Lifecycle::new()), Arc::new(AtomicUsize::new(0)));
        for _ in 0..CONNECTIONS {
            let (lifecycle, looks, mut notices) = (
                Arc::clone(&lifecycle),
                Arc::clone(&looks),
                Notices::default(),
            );
            tokio::spawn(async move {
                loop {
                    poll_fn(|cx| notices.poll_next(cx, &lifecycle)).await;
                    looks.fetch_add(1, Relaxed);
                }
            });
        }
        while looks.load(Relaxed) < CONNECTIONS {
            yield_now().await;
        }
        let mut busy = Notices::default();
        poll_fn(|cx| busy.poll_next(cx, &lifecycle)).await;
        let sleepers = lifecycle.notify_connections();
        // A connection with a turn of its own does not wait to be woken.
        poll_fn(|cx| busy.poll_next(cx, &lifecycle)).await;
        let seen = Arc::clone(&looks);
        let waker = tokio::spawn(async move {
            sleepers.wake_in_turn().await;
            assert_eq!(seen.load(Relaxed), 2 * CONNECTIONS, "all have looked");
        });
        let bystander = tokio::spawn(async move {
            while let seen = looks.load(Relaxed)
                && seen < 2 * CONNECTIONS
            {
                yield_now().await;
                assert!(looks.load(Relaxed) - seen <= 3 * BATCH);
            }
        });
        bystander.await.unwrap();
        waker.await.unwrap();
    }

    #[test]
    fn the_batches_do_not_grow_with_ended_connections() {
        let mut sleepers = Sleepers::default();
        (0..2 * BATCH * MAX_BATCHES).for_each(|_| drop(sleepers.join()));
        assert_eq!(sleepers.batches.len(), MAX_BATCHES);
    }
}
