//! When each connection ends in a drain.
//!
//! The connections get evenly spaced ends, but not in the order in which they ask. Busy connections learn of the drain
//! first, and so nearly all traffic would move to the other nodes at once.

use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;

/// The period over which the ends of connections are spread.
#[derive(Debug)]
pub(super) struct DrainSchedule {
    pub(super) last_end: Instant,
    /// One for each connection at the beginning of the drain; at least 1.
    slots: u32,
    /// The step from one connection's slot to that of the next.
    stride: u32,
    /// The number of connections that have asked for their end.
    asked: AtomicU32,
}

impl DrainSchedule {
    pub(super) fn new(spread: Duration, connections: usize) -> Self {
        let slots = u32::try_from(connections).map_or(u32::MAX, |count| count.max(1));
        // Steps of the golden ratio spread any run of neighbours. Without a common divisor, they reach each slot once.
        let golden = (f64::from(slots) * 0.618_034).round() as u32;
        let stride = (golden..slots).find(|stride| greatest_common_divisor(*stride, slots) == 1);
        Self {
            last_end: Instant::now() + spread,
            slots,
            stride: stride.unwrap_or(1),
            asked: AtomicU32::new(0),
        }
    }

    /// Eight connections in eight seconds end at 0 s, 5 s, 2 s, 7 s, 4 s, 1 s, 6 s and 3 s.
    pub(super) fn next_end(&self) -> Instant {
        let number = self.asked.fetch_add(1, Relaxed);
        if number >= self.slots {
            return self.last_end;
        }
        let slot = u64::from(number) * u64::from(self.stride) % u64::from(self.slots);
        // In a large fleet, an idle connection asks seconds later. Only the time that is left is shared, or many would
        // find their slot in the past and end together.
        let now = Instant::now().min(self.last_end);
        now + (self.last_end - now).mul_f64(slot as f64 / f64::from(self.slots))
    }
}

fn greatest_common_divisor(one: u32, other: u32) -> u32 {
    match other {
        0 => one,
        _ => greatest_common_divisor(other, one % other),
    }
}
