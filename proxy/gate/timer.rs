//! Time in a gate, which has no clock.
//!
//! A gate notices during a step that it has to wait, and learns the time afterwards, when it is asked for
//! its next tick.

use std::time::{Duration, Instant};

/// A timer that starts when it is first set.
#[derive(Debug, Default)]
pub(crate) struct Timer(Option<Instant>);

impl Timer {
    /// Starts the timer, or moves its end forward if `wait` ends earlier. Without a `wait`, the timer stops.
    /// Returns when it ends.
    pub(crate) fn set(&mut self, wait: Option<Duration>, now: Instant) -> Option<Instant> {
        let end = wait.map(|wait| now + wait);
        self.0 = end.map(|end| self.0.map_or(end, |earlier| earlier.min(end)));
        self.0
    }

    /// Whether the timer has ended. If so, it stops.
    pub(crate) fn is_over(&mut self, now: Instant) -> bool {
        self.0.take_if(|end| *end <= now).is_some()
    }
}

/// The earlier of two times.
#[inline(always)]
pub(crate) fn earliest(one: Option<Instant>, other: Option<Instant>) -> Option<Instant> {
    one.zip(other).map(|(a, b)| a.min(b)).or(one).or(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_timer_runs_from_the_first_time_it_is_set() {
        let (start, mut timer) = (Instant::now(), Timer::default());
        assert_eq!(timer.set(Some(3 * SECOND), start), Some(start + 3 * SECOND));
        assert_eq!(
            timer.set(Some(3 * SECOND), start + SECOND),
            Some(start + 3 * SECOND)
        );
        assert!(!timer.is_over(start + 2 * SECOND));
        assert!(timer.is_over(start + 3 * SECOND));
        assert!(!timer.is_over(start + 3 * SECOND), "it has stopped");
    }

    #[test]
    fn a_shorter_wait_ends_a_timer_earlier_and_no_wait_stops_it() {
        let (start, mut timer) = (Instant::now(), Timer::default());
        timer.set(Some(3 * SECOND), start);
        assert_eq!(timer.set(Some(SECOND), start), Some(start + SECOND));
        assert_eq!(timer.set(None, start), None);
        assert!(!timer.is_over(start + SECOND));
    }
}
