//! The allowances of rates, shared by connections and kept across reconnects.
//!
//! A bucket is one number: the time at which it is full again. With 10 messages a second, each message moves
//! that time by 100 ms, and the next one waits while it is more than 900 ms ahead. A message is charged after it
//! has passed, so one that is larger than the burst passes too.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use gate::policy::Quota;
use tokio::sync::Semaphore;

/// Nanoseconds since the start of the program.
pub(super) type Nanos = u64;

/// The allowance of one owner under one rule.
#[derive(Debug)]
pub(super) struct Bucket {
    full_at: AtomicU64,
    period: Nanos,
    /// The nanoseconds that a byte or a message costs.
    cost: f64,
    /// Connections that have to wait take turns.
    turn: Arc<Semaphore>,
}

impl Bucket {
    fn new(quota: &Quota) -> Self {
        let period = quota.period.as_nanos() as Nanos;
        Self {
            full_at: AtomicU64::new(0),
            period,
            cost: period as f64 / quota.amount as f64,
            turn: Arc::new(Semaphore::new(1)),
        }
    }

    /// The bytes or messages that may pass now.
    #[inline]
    pub(super) fn credit(&self, now: Nanos) -> u64 {
        let owed = self.full_at.load(Relaxed).saturating_sub(now);
        (self.period.saturating_sub(owed) as f64 / self.cost) as u64
    }

    /// When there is credit again.
    pub(super) fn ready_at(&self) -> Nanos {
        let next = self
            .full_at
            .load(Relaxed)
            .saturating_add(self.cost.ceil() as Nanos);
        next.saturating_sub(self.period)
    }

    #[inline]
    pub(super) fn charge(&self, now: Nanos, amount: u64) {
        let cost = (amount as f64 * self.cost) as Nanos;
        let later = |full_at: Nanos| Some(full_at.max(now).saturating_add(cost));
        let _ = self.full_at.fetch_update(Relaxed, Relaxed, later);
    }

    /// Forgets all debt beyond a further period, because nothing was really delayed.
    pub(super) fn forgive(&self, now: Nanos) {
        self.full_at.fetch_min(now + 2 * self.period, Relaxed);
    }

    pub(super) fn turn(&self) -> Arc<Semaphore> {
        Arc::clone(&self.turn)
    }
}

/// All buckets that are in use or not full.
#[derive(Debug, Default)]
pub(super) struct Buckets(Mutex<BucketTable>);

#[derive(Debug, Default)]
struct BucketTable {
    /// At most [`MAX_BUCKETS`], and one more for each rule.
    buckets: HashMap<u64, Arc<Bucket>>,
    next_sweep: Nanos,
}

impl Buckets {
    /// The bucket with the key `own`. If the table is full, new owners share the one with the key `common`.
    pub(super) fn get(&self, quota: &Quota, [own, common]: [u64; 2], now: Nanos) -> Arc<Bucket> {
        let mut table = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if now >= table.next_sweep {
            table.next_sweep = now + SWEEP;
            table
                .buckets
                .retain(|_, it| Arc::strong_count(it) > 1 || it.full_at.load(Relaxed) > now);
        }
        let has_room = table.buckets.len() < MAX_BUCKETS || table.buckets.contains_key(&own);
        let entry = table.buckets.entry(if has_room { own } else { common });
        Arc::clone(entry.or_insert_with(|| Arc::new(Bucket::new(quota))))
    }
}

/// About 20 MiB.
const MAX_BUCKETS: usize = 100_000;
/// The time between two searches for unused buckets.
const SWEEP: Nanos = 1_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_shares_one_bucket_until_debts_are_paid() {
        let quota = Quota {
            kind: gate::policy::QuotaKind::Messages,
            selectors: Vec::new(),
            amount: 2,
            period: std::time::Duration::from_secs(1),
            rule: "".into(),
        };
        let buckets = Buckets::default();
        let get = |own: usize, now| buckets.get(&quota, [own as u64, 0], now);
        (1..=MAX_BUCKETS + 2).for_each(|own| get(own, 0).charge(0, 1));
        assert_eq!([get(1, 0).credit(0), get(usize::MAX, 0).credit(0)], [1, 0]);
        get(usize::MAX, SWEEP);
        assert_eq!(buckets.0.lock().unwrap().buckets.len(), 1);
    }
}
