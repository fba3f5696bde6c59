//! The permits that bound how many TLS streams are in the middle of large records.
//!
//! Such a stream takes several times the memory of an idle one, and frees it only by reading on. In a burst, a whole
//! fleet would get there at once, and resting would free nothing. So only some of them read at a time. The bound is a number and
//! not a use of memory, because the allocator keeps freed memory for the next stream.
//!
//! A broker may block all streams that have a permit, and still read the others. So one more permit, the *express*
//! permit, goes to the stream that has begun to wait last.
//!
//! This file counts and queues. `relay::forwarder::claim` decides when a stream needs a permit, and for how long.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

/// All permits of a process. A clone has the same ones.
#[derive(Clone, Debug, Default)]
pub(crate) struct Permits(Arc<PermitTable>);

#[derive(Debug, Default)]
struct PermitTable {
    /// The number from which further streams have to wait.
    size: AtomicUsize,
    /// At least `size` while the queue has entries, except for the moment in which a permit is passed on.
    taken: AtomicUsize,
    queue: Mutex<Queue>,
}

#[derive(Debug, Default)]
struct Queue {
    /// At most one for each direction of a connection. An entry is removed when its permit is granted.
    waiting: BTreeMap<QueueKey, Waker>,
    last_serial: u64,
    /// The key of the stream with the express permit; none while it is free.
    express: Option<QueueKey>,
}

/// The lowest key is served first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct QueueKey {
    precedence: Precedence,
    serial: u64,
}

/// A single message does not wait for the streams that send all the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Precedence {
    /// The stream was quiet.
    First,
    /// The stream has just had a permit.
    Again,
}

/// A permit, or a request for one. Dropping it gives up either.
#[derive(Debug)]
pub(crate) struct Permit {
    permits: Permits,
    /// None once it is known that an ordinary permit has been granted.
    key: Option<QueueKey>,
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

    /// What the streams with a permit may still allocate. A distant sender's record grows for several round trips.
    pub(super) fn reserved(&self) -> usize {
        self.0.taken.load(Relaxed) * RECORD_BUFFER
    }

    /// A permit for a stream that already holds its memory, even if all are taken. This takes no lock.
    pub(crate) fn take(&self) -> Permit {
        self.0.taken.fetch_add(1, Relaxed);
        Permit {
            permits: self.clone(),
            key: None,
        }
    }

    /// Queues a request behind the waiting streams of the same precedence.
    pub(crate) fn request(&self, precedence: Precedence) -> Permit {
        let mut queue = self.lock();
        queue.last_serial += 1;
        let serial = queue.last_serial;
        let key = QueueKey { precedence, serial };
        queue.waiting.insert(key, Waker::noop().clone());
        self.grant(queue);
        Permit {
            permits: self.clone(),
            key: Some(key),
        }
    }

    /// Gives the free permits to the first streams in the queue.
    fn grant(&self, mut queue: MutexGuard<'_, Queue>) {
        while !self.are_all_taken()
            && let Some((_, waker)) = queue.waiting.pop_first()
        {
            self.0.taken.fetch_add(1, Relaxed);
            waker.wake();
        }
        let first_again = QueueKey {
            precedence: Precedence::Again,
            serial: 0,
        };
        if queue.express.is_none()
            && let Some((&key, waker)) = queue.waiting.range(..first_again).next_back()
        {
            waker.wake_by_ref();
            queue.waiting.remove(&key);
            queue.express = Some(key);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.0.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Permit {
    pub(crate) fn poll_granted(&mut self, cx: &Context<'_>) -> Poll<()> {
        let Some(key) = self.key else {
            return Poll::Ready(());
        };
        let mut queue = self.permits.lock();
        if let Some(waker) = queue.waiting.get_mut(&key) {
            waker.clone_from(cx.waker());
            return Poll::Pending;
        }
        self.key = queue.express.filter(|express| *express == key);
        Poll::Ready(())
    }

    /// Call this only after the permit has been granted.
    pub(crate) fn is_express(&self) -> bool {
        self.key.is_some()
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let permits = &self.permits;
        if let Some(key) = self.key {
            let mut queue = permits.lock();
            if queue.waiting.remove(&key).is_some() {
                return;
            }
            if queue.express.take_if(|express| *express == key).is_some() {
                return permits.grant(queue);
            }
        }
        let taken = permits.0.taken.fetch_sub(1, Relaxed);
        debug_assert!(taken > 0, "a permit is a part of the count");
        // With fewer permits taken, no stream waits. With more, none is free yet.
        if taken == permits.0.size.load(Relaxed) {
            permits.grant(permits.lock());
        }
    }
}

/// What rustls allocates for a record of 16 KiB.
const RECORD_BUFFER: usize = 32 << 10;
/// A stream with a permit takes up to 56 KiB: rustls's buffer, a decrypted record, and a batch in the receiver's socket.
/// So all of them together take about a twentieth of the limit.
const LIMIT_FOR_EACH: usize = 1 << 20;

#[cfg(test)]
mod tests {
    use super::Precedence::{Again, First};
    use super::*;

    fn permits(count: usize) -> Permits {
        let permits = Permits::default();
        permits.resize(count * LIMIT_FOR_EACH);
        permits
    }

    #[test]
    fn the_express_permit_goes_to_the_latest_quiet_stream() {
        let permits = permits(1);
        let mut all = Vec::from([First, First, First, First, Again].map(|it| permits.request(it)));
        assert_eq!(granted(&mut all), [true, true, false, false, false]);
        assert_eq!([all[0].is_express(), all[1].is_express()], [false, true]);
        all.remove(1);
        assert_eq!(granted(&mut all), [true, false, true, false]);
        all.drain(1..3);
        assert_eq!(granted(&mut all), [true, false]);
    }

    fn granted(all: &mut [Permit]) -> Vec<bool> {
        let cx = Context::from_waker(Waker::noop());
        let is_granted = |it: &mut Permit| it.poll_granted(&cx).is_ready();
        all.iter_mut().map(is_granted).collect()
    }

    #[test]
    fn a_permit_goes_to_the_first_quiet_stream_and_only_then_to_the_others() {
        let permits = permits(1);
        let mut all = Vec::from([Again, First, Again, First, First].map(|it| permits.request(it)));
        let _express = all.remove(1);
        assert_eq!(granted(&mut all), [true, false, false, false]);
        all.remove(0);
        assert_eq!(granted(&mut all), [false, true, false]);
        all.truncate(1);
        assert_eq!(granted(&mut all), [true]);
        drop(all);
        assert_eq!(permits.reserved(), 0);
    }

    #[test]
    fn permits_beyond_the_bound_are_not_passed_on() {
        let permits = permits(2);
        let mut taken = Vec::from([(); 4].map(|()| permits.take()));
        let mut waiting = [permits.request(Again)];
        taken.truncate(2);
        assert_eq!(granted(&mut waiting), [false]);
        taken.pop();
        assert_eq!(granted(&mut waiting), [true]);
    }

    #[test]
    fn a_stream_that_leaves_the_queue_frees_no_permit() {
        let permits = permits(1);
        let mut all = Vec::from([(); 3].map(|()| permits.request(Again)));
        all.remove(1);
        assert_eq!(granted(&mut all), [true, false]);
        assert_eq!(permits.lock().waiting.len(), 1);
    }

    #[test]
    fn a_higher_limit_grants_further_permits() {
        let permits = permits(1);
        let mut all = [(); 3].map(|()| permits.request(Again));
        permits.resize(2 * LIMIT_FOR_EACH);
        assert_eq!(granted(&mut all), [true, true, false]);
    }
}
