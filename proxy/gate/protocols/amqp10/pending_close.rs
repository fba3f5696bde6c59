//! The close for a message over its limit. It waits until the message has ended, all earlier deliveries
//! are settled and the commit of its transaction has failed, for at most a second.

use std::time::{Duration, Instant};

use super::store::LinkId;
use crate::contract::{Ending, Reason, Side};
use crate::timer::Timer;

/// A refusal that closes the connection.
#[derive(Debug)]
pub(super) struct PendingClose {
    /// The side that sends the message.
    from: Side,
    /// Its link, until its sender has been answered.
    unanswered: Option<LinkId>,
    /// The close for the client.
    close: Vec<u8>,
    timer: Timer,
}

impl PendingClose {
    pub(super) fn new(from: Side, link: LinkId, close: Vec<u8>) -> Self {
        Self {
            from,
            unanswered: Some(link),
            close,
            timer: Timer::default(),
        }
    }

    /// Records that a refused delivery of a link has been answered.
    pub(super) fn answered(&mut self, link: LinkId) {
        self.unanswered.take_if(|it| *it == link);
    }

    /// Whether the message is the client's.
    pub(super) fn is_for_client(&self) -> bool {
        self.from == Side::Client
    }

    /// The sender of the message, once it has been answered.
    pub(super) fn answered_sender(&self) -> Option<Side> {
        self.unanswered.is_none().then_some(self.from)
    }

    pub(super) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        self.timer.set(Some(MAX_WAIT), now)
    }

    /// Whether it has waited long enough.
    pub(super) fn is_due(&mut self, now: Instant) -> bool {
        self.timer.is_over(now)
    }

    /// How the connection ends, and the close for the client.
    pub(super) fn into_ending(self) -> (Ending, Vec<u8>) {
        (Ending::by(self.from, Reason::Oversize), self.close)
    }
}

const MAX_WAIT: Duration = Duration::from_secs(1);
