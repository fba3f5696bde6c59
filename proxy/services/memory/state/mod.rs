//! The state of the memory that all connections share.
//!
//! There is no thread that watches the memory. It would learn of a shortage only after a serving thread had sent more,
//! and had been killed for that. Instead, whoever asks for the pressure measures it again if it could have changed much.
//!
//! In an emergency, even the health checks wait for the evictions. Above the limit, returning memory can cause a kill
//! too, because the kernel allocates when it splits a mapping.

use std::future::poll_fn;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Instant;

use super::room::{IDLE_SOCKETS, PAGE, simultaneous_senders};
use super::stalls::Stalls;
use super::tables::{Occupancy, TableRoom};
use super::{
    Budget, BufferSizes, ChargedBuffers, ClientCost, FirstBuffers, Gauge, MemoryUsage, Permits,
    Pressure, Reservation, Room, Stall,
};
use crate::services::lock::lock;

/// The budget of a process, and its use of a memory limit if it has one.
#[derive(Debug)]
pub(crate) struct Memory {
    budget: Budget,
    /// For the directions that have widened; a fixed part of the size of `budget`, and in addition to it.
    width_budget: Budget,
    /// The number of connected clients.
    clients: Arc<AtomicUsize>,
    /// What the sizing rule allows for each client.
    sender_cost: AtomicUsize,
    /// `--buffer-memory`; none if the budget follows the limit.
    chosen_budget: Option<usize>,
    /// None if the process could never have a limit.
    limited: Option<Limited>,
    permits: Permits,
    stalls: Stalls,
    /// The sum of all reservations.
    reserved: Arc<AtomicUsize>,
}

#[derive(Debug)]
struct Limited {
    /// [`NO_LIMIT`] while there is none.
    limit: AtomicUsize,
    gauge: Box<dyn Gauge>,
    /// The last measurement: what sizegate uses, and what other programs leave of the limit.
    used: AtomicUsize,
    available: AtomicUsize,
    start: Instant,
    /// When that measurement is outdated, in microseconds since `start`.
    outdated_at: AtomicU64,
    shortage: Mutex<ShortageTimes>,
}

/// How long memory has been short.
#[derive(Debug, Default)]
struct ShortageTimes {
    /// Since when connections have rested without a break.
    resting_since: Option<Instant>,
    /// At the critical level: when the use last changed notably, and to what.
    last_change: Option<(Instant, usize)>,
}

impl Default for Memory {
    fn default() -> Self {
        Self::unlimited(None)
    }
}

impl Memory {
    /// The memory of a process without a limit. `budget` is `--buffer-memory`.
    pub(crate) fn unlimited(budget: Option<usize>) -> Self {
        let size = budget.unwrap_or(Budget::within(None));
        Self {
            budget: Budget::new(size),
            width_budget: Budget::new(size / WIDTH_DIVISOR),
            clients: Arc::default(),
            sender_cost: AtomicUsize::new(ClientCost::default().of_sender(ChargedBuffers::Chosen)),
            chosen_budget: budget,
            limited: None,
            permits: Permits::default(),
            stalls: Stalls::default(),
            reserved: Arc::default(),
        }
    }

    /// The memory of a process in a group that has this limit now.
    pub(crate) fn limited(
        budget: Option<usize>,
        limit: Option<usize>,
        gauge: Box<dyn Gauge>,
    ) -> Self {
        // The first reading of a file allocates its buffer, so it must not be left to an emergency.
        let usage = gauge.usage().unwrap_or_default();
        let limited = Limited {
            limit: AtomicUsize::new(NO_LIMIT),
            used: AtomicUsize::new(usage.own),
            available: AtomicUsize::new(limit.unwrap_or(NO_LIMIT).saturating_sub(usage.others)),
            gauge,
            start: Instant::now(),
            outdated_at: AtomicU64::new(0),
            shortage: Mutex::default(),
        };
        let memory = Self {
            limited: Some(limited),
            ..Self::unlimited(budget)
        };
        memory.set_limit(limit);
        memory
    }

    /// Follows the group's limit. Returns whether it has changed.
    pub(crate) fn set_limit(&self, limit: Option<usize>) -> bool {
        let bytes = limit.unwrap_or(NO_LIMIT);
        let is_other = |it: &&Limited| it.limit.swap(bytes, Relaxed) != bytes;
        let changed = self.limited.as_ref().filter(is_other);
        if let Some(limited) = changed {
            limited.outdated_at.store(0, Relaxed);
            *limited.shortage() = ShortageTimes::default();
            let budget = self.chosen_budget.unwrap_or(Budget::within(limit));
            self.budget.resize(budget);
            self.width_budget.resize(budget / WIDTH_DIVISOR);
            self.permits.resize(bytes);
            // Under a limit, the next measurement decides this.
            self.budget.set_lending(true);
        }
        changed.is_some()
    }

    /// None while there is no limit.
    #[inline]
    fn under_limit(&self) -> Option<&Limited> {
        self.limited.as_ref().filter(|it| it.limit() != NO_LIMIT)
    }

    #[inline]
    pub(crate) fn budget(&self) -> &Budget {
        &self.budget
    }

    pub(crate) fn width_budget(&self) -> &Budget {
        &self.width_budget
    }

    /// Chooses the sizing rule for this kind of client.
    pub(crate) fn set_sizing_rule(&self, cost: ClientCost, buffers: ChargedBuffers) {
        self.sender_cost.store(cost.of_sender(buffers), Relaxed);
    }

    /// Whether a direction may be wide. A fleet beyond the sizing rule needs its whole limit for one broadcast.
    ///
    /// The rule allows only for narrow reads when all clients send at once. So uploads widen only if it leaves
    /// a quarter of the limit over.
    #[inline]
    pub(crate) fn allows_widening(&self, sizes: &BufferSizes) -> bool {
        self.under_limit().is_none_or(|limited| {
            let room = match sizes.is_to_broker() {
                true => limited.limit() / 4 * 3,
                false => limited.limit(),
            };
            let most = simultaneous_senders(room, self.sender_cost.load(Relaxed));
            self.budget.is_lending() && self.connected() <= most
        })
    }

    pub(crate) fn connected(&self) -> usize {
        self.clients.load(Relaxed)
    }

    /// The counter of the connected clients, which the relay keeps current.
    pub(crate) fn clients(&self) -> &Arc<AtomicUsize> {
        &self.clients
    }

    pub(crate) fn permits(&self) -> &Permits {
        &self.permits
    }

    /// Whether a TLS client needs a permit before it begins large records.
    ///
    /// Below half of the limit, none does. The other half is for the first windows of all clients, which they may fill
    /// at any time, and which stay full while they wait.
    #[inline]
    pub(crate) fn lacks_permits(&self) -> bool {
        self.under_limit().is_some_and(|limited| {
            self.permits.are_all_taken()
                && self.used_of(limited) + self.permits.reserved() >= limited.available() / 2
        })
    }

    pub(crate) fn is_limited(&self) -> bool {
        self.under_limit().is_some()
    }

    /// The current level. This allocates nothing, and takes a lock only during a shortage.
    #[inline]
    pub(crate) fn pressure(&self) -> Pressure {
        match self.under_limit() {
            None => Pressure::None,
            Some(limited) => Pressure::at(self.used_of(limited), limited.available()),
        }
    }

    /// Whether memory is short, and this many further bytes would make connections rest.
    pub(crate) fn is_too_short_for(&self, bytes: usize) -> bool {
        self.pressure() > Pressure::None && self.lacks_room_for(bytes)
    }

    /// Whether this many further bytes would make connections rest.
    pub(crate) fn lacks_room_for(&self, bytes: usize) -> bool {
        self.under_limit().is_some_and(|limited| {
            let used = self.used_of(limited).saturating_add(bytes);
            Pressure::at(used, limited.available()) >= Pressure::Resting
        })
    }

    /// The bytes that sizegate uses; 0 without a limit.
    pub(crate) fn used(&self) -> usize {
        self.under_limit().map_or(0, |it| self.used_of(it))
    }

    /// What is left beside these clients; none without a limit.
    pub(crate) fn room(&self, connected: usize) -> Option<Room> {
        let limited = self.under_limit()?;
        let mut used = self.used_of(limited) + self.reserved.load(Relaxed);
        if !limited.gauge.counts_kernel_memory() {
            used += connected * IDLE_SOCKETS;
        }
        Some(Room::new(limited.available(), used, connected))
    }

    /// Whether a connection whose tables hold so many bytes may add further ones.
    pub(crate) fn room_for_tables(&self, held: usize, further: usize) -> TableRoom {
        let connected = self.connected();
        let Some((limited, room)) = self.under_limit().zip(self.room(connected)) else {
            return TableRoom::Enough;
        };
        let occupancy = Occupancy {
            used: self.used_of(limited),
            limit: limited.available(),
            connected,
            room,
        };
        occupancy.room_for_tables(held, further)
    }

    pub(crate) fn reserve(&self, bytes: usize) -> Reservation {
        Reservation::new(&self.reserved, bytes)
    }

    /// The buffers of the next client.
    pub(crate) fn first_buffers(&self) -> FirstBuffers {
        let connected = self.clients.load(Relaxed);
        FirstBuffers::new(self.under_limit().map(Limited::limit), connected)
    }

    /// Lists a stalled connection whose buffers may hold this many bytes.
    pub(crate) fn stall(&self, bytes: usize) -> Stall {
        self.stalls.add(bytes)
    }

    /// During an emergency, the bytes in its buffers from which a connection has to reset itself.
    ///
    /// An emergency is the start of the critical level. The use may be over the limit, so no task may allocate
    /// anything, not even a log line, until the resets have freed enough. It ends when they no longer make a difference.
    #[inline]
    pub(crate) fn emergency(&self) -> Option<usize> {
        if self.pressure() < Pressure::Critical {
            return None;
        }
        let (changed_at, _) = self.limited.as_ref()?.shortage().last_change?;
        match changed_at.elapsed() {
            age if age < EMERGENCY_STAGE => Some(FULL_SOCKETS),
            // Admission has left one page for each client, so somebody must hold more than that.
            age if age < 2 * EMERGENCY_STAGE => Some(PAGE),
            _ => None,
        }
    }

    /// The bytes from which a connection resets itself, for a task, which has to return `Pending` during an emergency. It is woken at once and asks again,
    /// because a timer would have to be allocated.
    #[inline]
    pub(crate) fn await_emergency(&self, cx: &Context<'_>) -> Option<usize> {
        self.emergency().inspect(|_| cx.waker().wake_by_ref())
    }

    /// Whether reset sockets may be closed during an emergency. That allocates, so above the limit it waits, unless the
    /// resets alone make no more difference. The closes then have the rest of the stage to take effect.
    pub(crate) fn may_close_sockets(&self) -> bool {
        self.under_limit().is_none_or(|limited| {
            self.used_of(limited) < limited.available()
                || limited
                    .shortage()
                    .last_change
                    .is_none_or(|(at, _)| at.elapsed() >= EMERGENCY_STAGE / 3)
        })
    }

    /// Runs a task, but not during an emergency.
    pub(crate) fn outside_emergencies<T>(
        self: Arc<Self>,
        task: impl Future<Output = T>,
    ) -> impl Future<Output = T> {
        // An `async fn` would reserve space for the task twice.
        let mut task = Box::pin(task);
        poll_fn(move |cx| match self.await_emergency(cx) {
            Some(_) => Poll::Pending,
            None => task.as_mut().poll(cx),
        })
    }

    #[inline]
    fn used_of(&self, limited: &Limited) -> usize {
        let now = Instant::now();
        if microseconds(now - limited.start) >= limited.outdated_at.load(Relaxed) {
            self.measure(limited, now);
        }
        limited.used.load(Relaxed)
    }

    /// Measures the use, and takes the measures that need no connection's task.
    #[cold]
    fn measure(&self, limited: &Limited, now: Instant) {
        let before = (limited.used.load(Relaxed), limited.available());
        let (used, limit) = match limited.gauge.usage() {
            Some(MemoryUsage { own, others }) => (own, limited.limit().saturating_sub(others)),
            None => before,
        };
        let headroom = limit.saturating_sub(used) as u64;
        let valid_for = (headroom / BYTES_PER_MICROSECOND).clamp(MIN_VALIDITY, MAX_VALIDITY);
        limited.used.store(used, Relaxed);
        limited.available.store(limit, Relaxed);
        limited
            .outdated_at
            .store(microseconds(now - limited.start) + valid_for, Relaxed);

        let level = Pressure::at(used, limit);
        self.budget.set_lending(level < Pressure::NoLoans);
        if level.max(Pressure::at(before.0, before.1)) < Pressure::Resting {
            return;
        }

        let rested = limited.shortage().update(level, used, limit, now);
        // If resting does not help, stalled connections would slow all others down for as long as they stay.
        let target = if rested < MAX_RESTING {
            Pressure::Closing
        } else {
            Pressure::Resting
        };
        if level >= target {
            debug_assert!(
                used >= target.begins_at(limit),
                "no stall is closed below the level"
            );
            self.stalls.close(used - target.begins_at(limit) + 1);
        }
    }
}

impl Limited {
    #[inline]
    fn limit(&self) -> usize {
        self.limit.load(Relaxed)
    }

    #[inline]
    fn available(&self) -> usize {
        self.available.load(Relaxed)
    }

    fn shortage(&self) -> MutexGuard<'_, ShortageTimes> {
        lock(&self.shortage)
    }
}

impl ShortageTimes {
    /// Records a measurement. Returns how long connections have been resting.
    fn update(&mut self, level: Pressure, used: usize, limit: usize, now: Instant) -> Duration {
        let has_changed = |(_, earlier): (Instant, usize)| used.abs_diff(earlier) > limit / 100;
        if level < Pressure::Critical {
            self.last_change = None;
        } else if self.last_change.is_none_or(has_changed) {
            self.last_change = Some((now, used));
        }
        if level < Pressure::Resting {
            debug_assert!(self.last_change.is_none(), "an emergency is a shortage");
            self.resting_since = None;
            return Duration::ZERO;
        }
        now.saturating_duration_since(*self.resting_since.get_or_insert(now))
    }
}

fn microseconds(duration: Duration) -> u64 {
    duration.as_micros() as u64
}

const NO_LIMIT: usize = usize::MAX;
/// By default, widening then takes at most an eighth of a memory limit.
const WIDTH_DIVISOR: usize = 2;
/// 10 GB/s is more than peers can send. A measurement is valid until they could have filled the rest of the limit.
const BYTES_PER_MICROSECOND: u64 = 10_000;
/// In microseconds. Measuring takes about a tenth of the shortest time.
const MIN_VALIDITY: u64 = 200;
const MAX_VALIDITY: u64 = 100_000;
const MAX_RESTING: Duration = Duration::from_secs(10);
/// Longer than a rest, so that each connection with waiting bytes has a turn in each stage.
const EMERGENCY_STAGE: Duration = Duration::from_millis(600);
/// More than a connection holds unless it was fast, or its client uploads.
const FULL_SOCKETS: usize = 24 << 10;

#[cfg(test)]
mod tests;
