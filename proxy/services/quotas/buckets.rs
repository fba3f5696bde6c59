//! The allowances of rates, shared by connections and kept across reconnects.
//!
//! A bucket is one number: the time at which it is full again. With 10 messages a second, each message moves
//! that time by 100 ms, and the next one waits while it is more than 900 ms ahead. A message is charged after it
//! has passed, so one that is larger than the burst passes too.
//!
//! The time of a refusing rate may also lie up to a minute in the past, so that its unused allowance is saved. A pause of
//! the broker or of the network turns a steady stream into a batch, which would otherwise be refused as a flood.
//!
//! A slow rate and a large message can move that time by centuries, so all sums of times saturate.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use policy::{OnExcess, Quota};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::debts::{LARGE_DEBT, MAX_DEBT};
use crate::services::lock::lock;

/// Nanoseconds since the start of the program.
pub(crate) type Nanos = u64;

#[inline]
pub(crate) fn nanos_since(start: Instant) -> Nanos {
    start.elapsed().as_nanos() as Nanos
}

/// The allowance of one owner under one rule.
#[derive(Debug)]
pub(crate) struct Bucket {
    full_at: AtomicU64,
    /// In a dry run: when all messages would have passed, if they had been delayed.
    dry_full_at: AtomicU64,
    /// When the debts that the cancels of all its clients have caused would be paid, one after the other.
    cancels_paid_at: AtomicU64,
    /// The same for the backlogs with which clients without a debt have left.
    backlogs_paid_at: AtomicU64,
    period: Nanos,
    /// How far `full_at` may lag behind.
    max_saved: Nanos,
    /// The nanoseconds that a byte or a message costs.
    cost: f64,
    /// The connections that wait for credit, in the order in which they came.
    queue: Arc<Semaphore>,
}

impl Bucket {
    fn new(quota: &Quota, mode: OnExcess, now: Nanos) -> Self {
        let period = Nanos::try_from(quota.period.as_nanos()).unwrap_or(Nanos::MAX);
        debug_assert!(quota.amount > 0, "an unlimited rule has no bucket");
        Self {
            full_at: AtomicU64::new(now),
            dry_full_at: AtomicU64::new(0),
            cancels_paid_at: AtomicU64::new(0),
            backlogs_paid_at: AtomicU64::new(0),
            period,
            max_saved: match mode {
                OnExcess::Delay => 0,
                OnExcess::Refuse => MAX_SAVED,
            },
            cost: period as f64 / quota.amount as f64,
            queue: Arc::new(Semaphore::new(1)),
        }
    }

    /// The bytes or messages that may pass now.
    #[inline]
    pub(crate) fn credit(&self, now: Nanos) -> u64 {
        let owed = self.full_at.load(Relaxed).saturating_sub(now);
        (self.period.saturating_sub(owed) as f64 / self.cost) as u64
    }

    /// The time until there is credit for all of this amount; none if it is more than the burst.
    pub(crate) fn wait_for(&self, now: Nanos, amount: u64) -> Option<Nanos> {
        let room = self.period.checked_sub(self.time(amount))?;
        let owed = self.full_at().saturating_sub(now);
        Some(owed.saturating_sub(room))
    }

    /// When there is credit again.
    pub(crate) fn ready_at(&self) -> Nanos {
        self.ready_if_full_at(self.full_at())
    }

    /// When there would be credit again, if the bucket were full at this time.
    pub(super) fn ready_if_full_at(&self, full_at: Nanos) -> Nanos {
        let next = full_at.saturating_add(self.cost.ceil() as Nanos);
        next.saturating_sub(self.period)
    }

    pub(super) fn full_at(&self) -> Nanos {
        self.full_at.load(Relaxed)
    }

    #[inline]
    pub(crate) fn charge(&self, now: Nanos, amount: u64) {
        let earliest = now.saturating_sub(self.max_saved);
        postpone(&self.full_at, earliest, self.time(amount), Nanos::MAX);
    }

    /// Records the debt with which a client leaves that has come without one. Returns whether the earlier ones together
    /// owe more than one client can, and so evade the rate.
    pub(crate) fn add_fresh_debt(&self, now: Nanos, time: Nanos) -> bool {
        let earlier = self.backlogs_paid_at.load(Relaxed);
        postpone(&self.backlogs_paid_at, now, time, 2 * MAX_DEBT);
        earlier > now.saturating_add(MAX_DEBT)
    }

    /// Records the debt for a backlog that a cancel has released. That delays no message.
    pub(crate) fn add_cancel_debt(&self, now: Nanos, time: Nanos) {
        postpone(&self.cancels_paid_at, now, time, MAX_DEBT);
    }

    /// Whether cancels may cause further debt.
    pub(crate) fn permits_cancel_debt(&self, now: Nanos) -> bool {
        self.cancels_paid_at.load(Relaxed) <= now.saturating_add(MAX_CANCEL_DEBT)
    }

    /// Whether this amount fits between the most that cancels may owe and the debt that holds logins.
    pub(crate) fn is_small_backlog(&self, amount: u64) -> bool {
        self.time(amount) <= LARGE_DEBT - MAX_CANCEL_DEBT
    }

    /// Lets other messages pass as if this amount had not been charged.
    pub(crate) fn waive(&self, amount: u64) {
        let earlier = |time: Nanos| Some(time.saturating_sub(self.time(amount)));
        let _ = self.full_at.try_update(Relaxed, Relaxed, earlier);
    }

    /// Charges in a dry run. Nothing was really delayed, so the allowance owes at most one further period.
    pub(crate) fn charge_dry(&self, now: Nanos, amount: u64) {
        postpone(
            &self.full_at,
            now,
            self.time(amount),
            self.period.saturating_mul(2),
        );
        postpone(&self.dry_full_at, now, self.time(amount), Nanos::MAX);
    }

    /// The bytes or messages that would wait if this were no dry run.
    pub(crate) fn dry_backlog(&self, now: Nanos) -> u64 {
        let owed = self.dry_full_at.load(Relaxed).saturating_sub(now);
        (owed.saturating_sub(self.period) as f64 / self.cost) as u64
    }

    /// The amount and the whole seconds of the same rate with a burst that holds this backlog. `None` if no rule
    /// can have so long a period.
    pub(crate) fn burst_for(&self, backlog: u64) -> Option<(u64, u64)> {
        let seconds = self
            .period
            .saturating_add(self.time(backlog))
            .div_ceil(SECOND);
        let amount = (seconds as f64 * SECOND as f64 / self.cost).round() as u64;
        (seconds <= LONGEST_DURATION.as_secs()).then_some((amount, seconds))
    }

    /// The time in which the rate allows this many bytes or messages.
    #[inline]
    pub(crate) fn time(&self, amount: u64) -> Nanos {
        (amount as f64 * self.cost) as Nanos
    }

    /// Whether a new bucket would allow more than this one.
    fn owes(&self, now: Nanos) -> bool {
        let times = [
            &self.full_at,
            &self.dry_full_at,
            &self.cancels_paid_at,
            &self.backlogs_paid_at,
        ];
        times.iter().any(|time| time.load(Relaxed) > now)
    }

    /// Whether it saves its allowance, and has been used lately.
    fn saves(&self, now: Nanos) -> bool {
        self.max_saved > 0 && self.full_at().saturating_add(SAVINGS_KEPT) > now
    }

    pub(crate) fn queue(&self) -> Arc<Semaphore> {
        Arc::clone(&self.queue)
    }
}

#[inline]
fn postpone(time: &AtomicU64, now: Nanos, cost: Nanos, most: Nanos) {
    let _ = time.try_update(Relaxed, Relaxed, |time| {
        Some(postponed(time, now, cost, most))
    });
}

/// Moves a time that is not in the past by `cost`, but no further than `most` from now.
#[inline]
pub(super) fn postponed(time: Nanos, now: Nanos, cost: Nanos, most: Nanos) -> Nanos {
    let time = time.max(now);
    time + cost.min(now.saturating_add(most).saturating_sub(time))
}

/// All buckets that are in use, owe anything, or have saved for an owner that may return.
#[derive(Debug, Default)]
pub(crate) struct Buckets(Mutex<BucketTable>);

#[derive(Debug, Default)]
struct BucketTable {
    /// At most [`MAX_BUCKETS`], and one more for each rule.
    buckets: HashMap<u64, Arc<Bucket>>,
    next_sweep: Nanos,
}

impl Buckets {
    /// The bucket with the key `own`. If the table is full, new owners share the one with the key `common`.
    pub(crate) fn get(
        &self,
        quota: &Quota,
        mode: OnExcess,
        [own, common]: [u64; 2],
        now: Nanos,
    ) -> Arc<Bucket> {
        let mut table = lock(&self.0);
        if now >= table.next_sweep {
            table.next_sweep = now + SWEEP;
            // Savings must not take the room of clients that are here.
            let is_roomy = table.buckets.len() < MAX_BUCKETS - MAX_SAVERS;
            let mut savers = 0..if is_roomy { MAX_SAVERS } else { 0 };
            table.buckets.retain(|_, it| {
                Arc::strong_count(it) > 1
                    || it.owes(now)
                    || it.saves(now) && savers.next().is_some()
            });
        }
        let has_room = table.buckets.len() < MAX_BUCKETS || table.buckets.contains_key(&own);
        let entry = table.buckets.entry(if has_room { own } else { common });
        Arc::clone(entry.or_insert_with(|| Arc::new(Bucket::new(quota, mode, now))))
    }
}

/// Less than the debt that holds logins, with room for one more backlog. A pool that keeps cancelling stays at this sum.
const MAX_CANCEL_DEBT: Nanos = 50 * SECOND;
/// The longest period of a rate, and the longest value of any other flag. It is practically forever, and still small
/// enough to be added to any clock.
pub(crate) const LONGEST_DURATION: Duration = Duration::from_hours(365 * 24);
/// About 20 MiB.
const MAX_BUCKETS: usize = 100_000;
/// The most buckets that are kept only for their savings.
const MAX_SAVERS: usize = 20_000;
const MAX_SAVED: Nanos = 60 * SECOND;
/// An owner that returns after a longer time counts as new.
const SAVINGS_KEPT: Nanos = 600 * SECOND;
/// The time between two searches for unused buckets.
const SWEEP: Nanos = SECOND;
pub(super) const SECOND: Nanos = 1_000_000_000;

#[cfg(test)]
impl Buckets {
    pub(crate) fn full_at(&self) -> Nanos {
        let table = self.0.lock().unwrap();
        let times = table.buckets.values().map(|it| it.full_at.load(Relaxed));
        times.max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_rate_and_no_amount_overflows() {
        let year = 365 * 24 * 3_600;
        for (amount, seconds) in [
            (1, year),
            (1_024, 86_400),
            (u64::MAX, 1),
            (u64::MAX, year),
            (1, u64::MAX),
        ] {
            let bucket = Bucket::new(
                &Quota {
                    kind: policy::QuotaKind::Bytes,
                    amount,
                    period: Duration::from_secs(seconds),
                    rule: "".into(),
                },
                OnExcess::Delay,
                0,
            );
            for (now, bytes) in [(0, 1 << 20), (SECOND, u64::MAX), (year * SECOND, u64::MAX)] {
                bucket.charge_dry(now, bytes);
                let burst = bucket.burst_for(bucket.dry_backlog(now).saturating_mul(2));
                assert!(burst.is_none_or(|(_, seconds)| seconds <= year));
                bucket.waive(bytes);
                let mut debt = super::super::Debt::default();
                assert!(debt.add(bucket.time(bytes), &bucket, now) <= 120 * SECOND);
                assert!(debt.ready_at(&bucket) >= bucket.ready_at());
                bucket.add_cancel_debt(now, bucket.time(bytes));
                bucket.charge(now, bytes);
                assert!(
                    bytes < amount || bucket.credit(now) == 0,
                    "{amount}/{seconds}s"
                );
            }
        }
    }

    #[test]
    fn a_waived_message_stops_delaying_a_debtor() {
        let bucket = Bucket::new(
            &Quota {
                kind: policy::QuotaKind::Bytes,
                amount: 1_000,
                period: Duration::from_secs(1),
                rule: "".into(),
            },
            OnExcess::Delay,
            0,
        );
        bucket.charge(0, 10_000_000);
        let mut debt = super::super::Debt::default();
        debt.add(5 * SECOND, &bucket, 0);
        assert_eq!(debt.ready_at(&bucket) / SECOND, 10_004);

        bucket.waive(10_000_000);
        assert_eq!(debt.ready_at(&bucket) / SECOND, 124);
    }

    #[test]
    fn savings_take_only_a_part_of_the_table() {
        let quota = Quota {
            kind: policy::QuotaKind::Messages,
            amount: 2,
            period: Duration::from_secs(1),
            rule: "".into(),
        };
        for (owners, kept) in [(9, 9), (2 * MAX_SAVERS, MAX_SAVERS), (MAX_BUCKETS, 0)] {
            let buckets = Buckets::default();
            let get = |own: usize, now| buckets.get(&quota, OnExcess::Refuse, [own as u64, 0], now);
            (1..=owners).for_each(|own| _ = get(own, 0));
            get(usize::MAX, SWEEP);
            assert_eq!(buckets.0.lock().unwrap().buckets.len(), kept + 1);
        }
    }

    #[test]
    fn a_full_table_shares_one_bucket_until_debts_are_paid() {
        let quota = Quota {
            kind: policy::QuotaKind::Messages,
            amount: 2,
            period: Duration::from_secs(1),
            rule: "".into(),
        };
        let buckets = Buckets::default();
        let get = |own: usize, now| buckets.get(&quota, OnExcess::Delay, [own as u64, 0], now);
        (1..=MAX_BUCKETS + 2).for_each(|own| get(own, 0).charge(0, 1));
        assert_eq!([get(1, 0).credit(0), get(usize::MAX, 0).credit(0)], [1, 0]);
        get(usize::MAX, SWEEP);
        assert_eq!(buckets.0.lock().unwrap().buckets.len(), 1);

        // A pool that connects for each job leaves its bucket full and unused in between.
        get(1, SWEEP).add_cancel_debt(SWEEP, MAX_DEBT);
        assert!(!get(1, 2 * SWEEP).permits_cancel_debt(2 * SWEEP));
    }
}
