//! Counts the nacks of one connection, to find a publisher that resends several refused messages alternately.

use std::time::Instant;

use crate::guard::Guard;
use crate::settings::repeats::{Attempt, MAX_PAUSE, PublisherKey};

/// The consecutive nacks of one connection.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Streak {
    /// The nacks since the last forwarded publish or pause.
    count: u32,
    /// Whether the client was removed from `Repeats` since the last nack, so that no lock is needed.
    is_cleared: bool,
    /// When the count ends; none before the end of the turn of the last nack.
    expires: Option<Instant>,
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
        (self.count, self.expires, self.is_cleared) = (0, None, true);
        let client = PublisherKey::of(&guard.identity());
        guard.settings().amqp091.forget(client);
    }

    /// When the count ends.
    #[inline]
    pub(super) fn next_tick(&mut self, guard: &Guard, now: Instant) -> Option<Instant> {
        self.now = Some(now);
        if self.count > 0 && self.expires.is_none() {
            self.expires = Some(now + MAX_PAUSE);
            let client = PublisherKey::of(&guard.identity());
            guard.settings().amqp091.renew(client, now);
        }
        self.expires
    }

    /// Ends the count after a pause.
    pub(super) fn tick(&mut self, now: Instant) {
        self.now = Some(now);
        if self.expires.take_if(|end| *end <= now).is_some() {
            self.count = 0;
        }
    }
}
