//! The permits that bound how many TLS clients are in the middle of large records.
//!
//! Such a client takes several times the memory of an idle one, and frees it only by being read. In a burst, a whole
//! fleet would get there at once, and resting would free nothing. So only some of them are read at a time. The bound is
//! a number and not a use of memory, because the allocator keeps freed memory for the next client.
//!
//! If the broker stops reading a client, the client keeps a *blocked* permit. A broker may block some clients for long,
//! and still read the others. So blocked permits count only against the clients that would be blocked too.
//!
//! This file counts and queues. `relay::forwarder::claim` decides when a client needs a permit, and for how long.
//!
//! A broker's records need no permit, because deliveries relieve the broker. Before Linux 5.4, sizegate cannot see the
//! broker's TCP window, so it does not bound the number of blocked clients.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

use super::Reservation;
use crate::services::lock::lock;

/// All permits of a process. A clone has the same ones.
#[derive(Clone, Debug, Default)]
pub(crate) struct Permits(Arc<PermitTable>);

#[derive(Debug, Default)]
struct PermitTable {
    /// The number from which further clients have to wait.
    size: AtomicUsize,
    /// At least `size` while the queue has entries, except for the moment in which a permit is passed on.
    taken: AtomicUsize,
    /// `blocked <= taken`.
    blocked: AtomicUsize,
    /// The bytes reserved for slow senders, which have passed their permits on.
    slow: Arc<AtomicUsize>,
    queue: Mutex<PermitQueue>,
}

#[derive(Debug, Default)]
struct PermitQueue {
    /// At most one for each connection. An entry is removed when its permit is granted.
    waiting: BTreeMap<QueueKey, Waker>,
    last_serial: u64,
}

/// The requests that may block are sorted apart, because they may have to wait while the others are served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct QueueKey {
    fit: WindowFit,
    precedence: PermitOrder,
    serial: u64,
}

/// The order in which waiting clients get their permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PermitOrder {
    /// The client was quiet. A single message does not wait for the clients that send all the time.
    First,
    /// The client has just had a permit.
    Again,
}

/// What the broker's window says about the records for which a client wants a permit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WindowFit {
    Fits,
    MayBlock,
}

/// A permit, or a request for one. Dropping it gives up either.
#[derive(Debug)]
pub(crate) struct Permit {
    permits: Permits,
    /// None once the permit is known to be granted.
    key: Option<QueueKey>,
    is_blocked: bool,
}

impl Permits {
    /// Follows the memory limit.
    pub(super) fn resize(&self, limit: usize) {
        self.0.size.store((limit / LIMIT_FOR_EACH).max(1), Relaxed);
        self.grant(self.lock());
    }

    #[inline]
    pub(super) fn are_all_taken(&self) -> bool {
        self.0.taken.load(Relaxed) >= self.0.size.load(Relaxed)
    }

    pub(crate) fn are_awaited(&self) -> bool {
        !self.lock().waiting.is_empty()
    }

    /// What the clients within large records may still allocate, because a record's buffer grows as its bytes arrive.
    pub(super) fn reserved(&self) -> usize {
        self.0.taken.load(Relaxed) * RECORD_COST + self.0.slow.load(Relaxed)
    }

    pub(crate) fn has_room_for_slow_senders(&self) -> bool {
        self.0.slow.load(Relaxed) / RECORD_COST / SLOW_FOR_EACH < self.0.size.load(Relaxed)
    }

    /// Counts the record of a slow sender that has no permit.
    pub(crate) fn reserve(&self) -> Reservation {
        Reservation::new(&self.0.slow, RECORD_COST)
    }

    /// A permit for a client that already holds its memory, even if all are taken. This takes no lock.
    pub(crate) fn take(&self) -> Permit {
        self.0.taken.fetch_add(1, Relaxed);
        self.permit(None)
    }

    /// Queues a request behind the waiting clients of the same precedence.
    pub(crate) fn request(&self, precedence: PermitOrder, fit: WindowFit) -> Permit {
        let mut queue = self.lock();
        queue.last_serial += 1;
        let serial = queue.last_serial;
        let key = QueueKey {
            fit,
            precedence,
            serial,
        };
        queue.waiting.insert(key, Waker::noop().clone());
        self.grant(queue);
        self.permit(Some(key))
    }

    fn permit(&self, key: Option<QueueKey>) -> Permit {
        Permit {
            permits: self.clone(),
            key,
            is_blocked: false,
        }
    }

    /// Gives the free permits to the first clients in the queue.
    fn grant(&self, mut queue: MutexGuard<'_, PermitQueue>) {
        loop {
            let fits = [WindowFit::Fits, WindowFit::MayBlock].into_iter();
            let served = fits.filter(|fit| self.has_free(*fit));
            let firsts = served.filter_map(|fit| queue.first(fit));
            let next = firsts.min_by_key(|key| (key.precedence, key.serial));
            let Some(waker) = next.and_then(|key| queue.waiting.remove(&key)) else {
                return;
            };
            self.0.taken.fetch_add(1, Relaxed);
            waker.wake();
        }
    }

    fn has_free(&self, fit: WindowFit) -> bool {
        let (size, blocked) = (self.0.size.load(Relaxed), self.0.blocked.load(Relaxed));
        let ignored = match fit {
            WindowFit::Fits => blocked,
            // Otherwise one blocked permit would let the other clients overtake these for ever.
            WindowFit::MayBlock => blocked.min(size / 8),
        };
        self.0.taken.load(Relaxed) < size + ignored
    }

    fn lock(&self) -> MutexGuard<'_, PermitQueue> {
        lock(&self.0.queue)
    }
}

impl PermitQueue {
    fn first(&self, fit: WindowFit) -> Option<QueueKey> {
        let lowest = QueueKey {
            fit,
            precedence: PermitOrder::First,
            serial: 0,
        };
        let (key, _) = self.waiting.range(lowest..).next()?;
        (key.fit == fit).then_some(*key)
    }
}

impl Permit {
    pub(crate) fn poll_granted(&mut self, cx: &Context<'_>) -> Poll<()> {
        if let Some(key) = self.key
            && let Some(waker) = self.permits.lock().waiting.get_mut(&key)
        {
            waker.clone_from(cx.waker());
            return Poll::Pending;
        }
        self.key = None;
        Poll::Ready(())
    }

    /// The precedence of a request with [`WindowFit::MayBlock`], unless it is known to be granted.
    pub(crate) fn may_block(&self) -> Option<PermitOrder> {
        let key = self.key.filter(|it| it.fit == WindowFit::MayBlock);
        key.map(|it| it.precedence)
    }

    /// Marks a granted permit as blocked, or as no longer blocked.
    pub(crate) fn set_blocked(&mut self, is_blocked: bool) {
        let permits = &self.permits;
        match (
            std::mem::replace(&mut self.is_blocked, is_blocked),
            is_blocked,
        ) {
            (false, true) => {
                debug_assert!(self.key.is_none(), "a request blocks nothing");
                permits.0.blocked.fetch_add(1, Relaxed);
                if permits.are_all_taken() {
                    permits.grant(permits.lock());
                }
            }
            (true, false) => _ = permits.0.blocked.fetch_sub(1, Relaxed),
            (false, false) | (true, true) => {}
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.set_blocked(false);
        let permits = &self.permits;
        let leave_queue = |key| permits.lock().waiting.remove(&key);
        if self.key.and_then(leave_queue).is_some() {
            return;
        }
        let taken = permits.0.taken.fetch_sub(1, Relaxed);
        debug_assert!(taken > 0, "a permit is a part of the count");
        // With fewer permits taken, no client waits.
        if taken >= permits.0.size.load(Relaxed) {
            permits.grant(permits.lock());
        }
    }
}

/// The most that a client within large records takes: rustls's buffer, a decrypted record, and a batch in the broker's
/// socket.
const RECORD_COST: usize = 56 << 10;
/// The slow senders for each permit. Each holds only an incomplete record, so together they take about a tenth of the
/// limit. With more, the records of a fleet that pauses in its burst leave no room for its windows.
const SLOW_FOR_EACH: usize = 4;
/// All clients with a permit then take about a twentieth of the limit.
const LIMIT_FOR_EACH: usize = 1 << 20;

#[cfg(test)]
mod tests {
    use super::PermitOrder::{Again, First};
    use super::WindowFit::{Fits, MayBlock};
    use super::*;

    fn permits(count: usize) -> Permits {
        let permits = Permits::default();
        permits.resize(count * LIMIT_FOR_EACH);
        permits
    }

    fn granted(all: &mut [Permit]) -> Vec<bool> {
        let cx = Context::from_waker(Waker::noop());
        let is_granted = |it: &mut Permit| it.poll_granted(&cx).is_ready();
        all.iter_mut().map(is_granted).collect()
    }

    #[test]
    fn permits_are_granted_by_precedence_and_then_by_age() {
        let permits = permits(1);
        let requests = [
            (Again, Fits),
            (Again, MayBlock),
            (Again, Fits),
            (First, Fits),
            (First, MayBlock),
        ];
        let mut all = Vec::from(requests.map(|(precedence, it)| permits.request(precedence, it)));
        for next in [0, 2, 2, 0, 0] {
            let expected: Vec<_> = (0..all.len()).map(|it| it == next).collect();
            assert_eq!(granted(&mut all), expected);
            all.remove(next);
        }
        assert_eq!(permits.reserved(), 0);
    }

    #[test]
    fn a_blocked_permit_counts_only_against_the_clients_that_would_be_blocked_too() {
        let permits = permits(1);
        let mut blocked = permits.take();
        let mut all = Vec::from([MayBlock, Fits, Fits].map(|it| permits.request(Again, it)));
        blocked.set_blocked(true);
        assert_eq!(granted(&mut all), [false, true, false]);
        all.truncate(1);
        assert_eq!(granted(&mut all), [false]);
        drop(blocked);
        assert_eq!(granted(&mut all), [true]);
        assert_eq!(granted(&mut [permits.request(First, Fits)]), [false]);
    }

    #[test]
    fn an_eighth_of_the_permits_may_be_blocked_without_delaying_a_request() {
        let permits = permits(8);
        let mut taken = [(); 8].map(|()| permits.take());
        let mut all = [(); 3].map(|()| permits.request(First, MayBlock));
        taken[..3].iter_mut().for_each(|it| it.set_blocked(true));
        assert_eq!(granted(&mut all), [true, false, false]);
    }

    #[test]
    fn permits_beyond_the_bound_are_not_passed_on() {
        let permits = permits(2);
        let mut taken = Vec::from([(); 4].map(|()| permits.take()));
        let mut waiting = [permits.request(First, Fits)];
        taken.truncate(2);
        assert_eq!(granted(&mut waiting), [false]);
        taken.pop();
        assert_eq!(granted(&mut waiting), [true]);
    }

    #[test]
    fn a_client_that_leaves_the_queue_frees_no_permit() {
        let permits = permits(1);
        let mut all = Vec::from([(); 3].map(|()| permits.request(First, Fits)));
        all.remove(1);
        assert_eq!(granted(&mut all), [true, false]);
        assert_eq!(permits.lock().waiting.len(), 1);
    }

    #[test]
    fn a_higher_limit_grants_further_permits() {
        let permits = permits(1);
        let mut all = [(); 3].map(|()| permits.request(First, Fits));
        permits.resize(2 * LIMIT_FOR_EACH);
        assert_eq!(granted(&mut all), [true, true, false]);
    }
}
