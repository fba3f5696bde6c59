//! Counts the nacks of one connection, to find a publisher that resends several refused messages alternately.

use std::time::{Duration, Instant};

use crate::guard::Guard;
use crate::settings::repeats::{Attempt, PublisherKey};

/// The consecutive nacks of one connection.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Streak {
    /// The nacks since the last forwarded publish or pause.
    count: u32,
    /// Whether the client was removed from `Repeats` since the last nack, so that no lock is needed.
    is_cleared: bool,
    /// The end of the turn of the last nack; none before that, and once both counts have ended.
    last_nack: Option<Instant>,
    /// The end of the last turn.
    now: Option<Instant>,
}

impl Streak {
    /// Refusals of any messages in a row after which a publisher is in a loop.
    const MAX: u32 = 100;

    /// The streak after one more nack.
    pub(super) fn with(self, attempt: Attempt<'_>) -> Self {
        let before = if attempt.follows_nack { self.count } else { 0 };
        Self {
            count: before + 1,
            now: self.now,
            ..Self::default()
        }
    }

    /// Whether a publish over the limit is part of a loop.
    pub(super) fn is_loop(&self, attempt: Attempt<'_>) -> bool {
        self.count >= Self::MAX && attempt.follows_nack
    }

    /// The end of the last turn.
    pub(super) fn now(&self) -> Option<Instant> {
        self.now
    }

    /// Records a forwarded publish with a confirm.
    #[inline]
    pub(super) fn forwarded(&mut self, guard: &Guard) {
        if !self.is_cleared {
            self.clear(guard);
        }
    }

    #[cold]
    fn clear(&mut self, guard: &Guard) {
        self.count = 0;
        self.last_nack = None;
        self.is_cleared = true;
        let client = PublisherKey::of(&guard.identity());
        guard.settings().amqp091.forget(client);
    }

    /// When the next of the two counts ends. Without a tick for the longer one, an idle connection would judge its next
    /// publish by an old time.
    #[inline]
    pub(super) fn next_tick(&mut self, guard: &Guard, now: Instant) -> Option<Instant> {
        self.now = Some(now);
        if self.count == 0 {
            self.last_nack
                .take_if(|at| *at + max_repeat_pause(guard) <= now);
            return Some(self.last_nack? + max_repeat_pause(guard));
        }
        let last_nack = self.last_nack.get_or_insert_with(|| {
            let client = PublisherKey::of(&guard.identity());
            guard
                .settings()
                .amqp091
                .renew(client, now, now + max_repeat_pause(guard));
            now
        });
        Some(*last_nack + MAX_PAUSE)
    }

    /// Ends the count after a pause.
    pub(super) fn tick(&mut self, now: Instant) {
        self.now = Some(now);
        if self.last_nack.is_some_and(|at| at + MAX_PAUSE <= now) {
            self.count = 0;
        }
    }
}

/// The pause that ends the count for one size and address.
fn max_repeat_pause(guard: &Guard) -> Duration {
    // The operator knows that this client sends different messages of equal size.
    if guard.insists_on_reject() {
        MAX_PAUSE
    } else {
        MAX_REPEAT_PAUSE
    }
}

/// A publisher that pauses for this long between the refusals of different messages is not in a loop.
const MAX_PAUSE: Duration = Duration::from_secs(3);
/// A publisher that retries one message may back off for minutes, and sends nothing else meanwhile.
const MAX_REPEAT_PAUSE: Duration = Duration::from_mins(10);
