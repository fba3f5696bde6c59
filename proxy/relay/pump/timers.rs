//! The timers of a connection, in one table behind one sleep.
//!
//! Most connections have no timer running, and then the table takes no memory. The timer of the handshake
//! is not here, because it starts before the protocol is known.

use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use tokio::task::coop::unconstrained;
use tokio::time::{Instant, Sleep, sleep_until};

/// A deadline, by what happens when it has passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::relay) enum Deadline {
    /// The shutdown has reached this connection.
    DrainReached,
    /// The gate needs a call without new input.
    Gate,
    /// A delayed message may pass, or a held client asks for a place again.
    Quota,
    /// The wait for the rest of a frame ends.
    Gathering,
    /// The connection has rested because memory is short, and tries to read again. Or its claim to a permit needs a turn.
    Rest,
    /// The sockets are looked at, because they would not wake the task.
    Watch,
    /// The sockets are looked at, because the connection ends, or because the client's next login waits.
    End,
    /// The shutdown has no more time, and the sockets are closed.
    DrainTimedOut,
    /// A direction of a traced connection may have stalled.
    Trace,
}

/// The running timers.
#[derive(Debug, Default)]
pub(in crate::relay) struct Timers(Option<Box<TimerTable>>);

#[derive(Debug)]
struct TimerTable {
    /// The deadlines, in the order of [`ALL`].
    deadlines: [Option<Instant>; ALL.len()],
    /// Ends at the earliest deadline.
    sleep: Pin<Box<Sleep>>,
    /// Whether the sleep has been polled since a deadline last changed. It then wakes the task by itself.
    is_awaited: bool,
}

impl Timers {
    /// The deadline of a timer; none if it is not running.
    #[inline]
    pub(in crate::relay) fn get(&self, timer: Deadline) -> Option<Instant> {
        *self.0.as_ref()?.deadlines.get(timer as usize)?
    }

    /// Starts, moves or stops a timer.
    #[inline(always)]
    pub(in crate::relay) fn set(&mut self, timer: Deadline, deadline: Option<Instant>) {
        if self.get(timer) != deadline {
            self.change(timer, deadline);
        }
    }

    fn change(&mut self, timer: Deadline, deadline: Option<Instant>) {
        if let (None, Some(deadline)) = (&self.0, deadline) {
            self.0 = Some(Box::new(TimerTable {
                deadlines: Default::default(),
                sleep: Box::pin(sleep_until(deadline)),
                is_awaited: false,
            }));
        }
        if let Some(table) = &mut self.0
            && let Some(entry) = table.deadlines.get_mut(timer as usize)
        {
            table.is_awaited = false;
            *entry = deadline;
        }
    }

    /// Starts a timer, unless it already runs with an earlier deadline.
    #[inline]
    pub(in crate::relay) fn set_at_latest(&mut self, timer: Deadline, deadline: Instant) {
        if self.get(timer).is_none_or(|set| deadline < set) {
            self.change(timer, Some(deadline));
        }
    }

    /// The next timer that has fired, which is then stopped. Only the task of the connection may call this.
    #[inline]
    pub(in crate::relay) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Deadline> {
        let Some(table) = &mut self.0 else {
            return Poll::Pending;
        };
        if table.is_awaited && !table.sleep.is_elapsed() {
            return Poll::Pending;
        }
        table.is_awaited = true;
        let running = table.deadlines.iter().zip(ALL);
        let running = running.filter_map(|(deadline, timer)| Some(((*deadline)?, timer)));
        let Some((deadline, timer)) = running.min_by_key(|(deadline, _)| *deadline) else {
            self.0 = None;
            return Poll::Pending;
        };
        if table.sleep.deadline() != deadline {
            table.sleep.as_mut().reset(deadline);
        }
        // A peer that always has more input uses up each time slice. Its timers must still fire.
        ready!(pin!(unconstrained(&mut table.sleep)).poll(cx));
        self.set(timer, None);
        Poll::Ready(timer)
    }
}

const ALL: [Deadline; 9] = [
    Deadline::DrainReached,
    Deadline::Gate,
    Deadline::Quota,
    Deadline::Gathering,
    Deadline::Rest,
    Deadline::Watch,
    Deadline::End,
    Deadline::DrainTimedOut,
    Deadline::Trace,
];

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn timers_fire_once_each_in_the_order_of_their_deadlines() {
        let (mut timers, start) = (Timers::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        timers.set(Deadline::Gate, Some(at(3)));
        timers.set(Deadline::Watch, Some(at(1)));
        timers.set(Deadline::Watch, None);
        timers.set_at_latest(Deadline::DrainTimedOut, at(2));
        timers.set_at_latest(Deadline::DrainTimedOut, at(9));
        for expected in [(Deadline::DrainTimedOut, at(2)), (Deadline::Gate, at(3))] {
            let timer = poll_fn(|cx| timers.poll(cx)).await;
            assert_eq!((timer, Instant::now()), expected);
        }
        let last = poll_fn(|cx| Poll::Ready(timers.poll(cx))).await;
        assert!(last.is_pending() && timers.0.is_none());
    }
}
