//! The close for a message over its limit. It waits until the message has ended, all earlier deliveries
//! are settled and the commit of its transaction has failed, for at most a second.
//!
//! A client that reconnects by itself sends a message again if it had no outcome. So for a client that awaits an
//! outcome, that second begins after its upload, however long the upload takes. Only a pause ends the wait sooner.

use std::time::{Duration, Instant};

use super::delivery::Delivery;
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
    /// Whether the wait lasts as long as the message arrives.
    awaits_upload: bool,
    /// The bytes that were missing from its current frame after the last turn.
    missing: u64,
    timer: Timer,
}

impl PendingClose {
    /// The close for a delivery, if it is over its limit.
    pub(super) fn new(from: Side, link: LinkId, delivery: &Delivery) -> Option<Self> {
        Some(Self {
            from,
            unanswered: Some(link),
            close: delivery.close()?,
            awaits_upload: from == Side::Client && !delivery.is_settled(),
            missing: 0,
            timer: Timer::default(),
        })
    }

    /// Records a further frame of a refused delivery of a link.
    pub(super) fn continues(&mut self, link: LinkId) {
        if self.awaits_upload && self.unanswered == Some(link) {
            self.timer = Timer::default();
        }
    }

    /// Records that a refused delivery of a link has been answered.
    pub(super) fn answered(&mut self, link: LinkId) {
        self.continues(link);
        if self.unanswered.take_if(|it| *it == link).is_some() {
            self.awaits_upload = false;
        }
    }

    /// Whether the message is the client's.
    pub(super) fn is_for_client(&self) -> bool {
        self.from == Side::Client
    }

    /// The sender of the message, once it has been answered.
    pub(super) fn answered_sender(&self) -> Option<Side> {
        self.unanswered.is_none().then_some(self.from)
    }

    /// `missing` is what is left of the client's frame that is being dropped. On a slow network, one frame takes long.
    pub(super) fn next_tick(&mut self, missing: u64, now: Instant) -> Option<Instant> {
        if !self.awaits_upload {
            return self.timer.set(Some(MAX_WAIT), now);
        }
        if std::mem::replace(&mut self.missing, missing) != missing {
            self.timer = Timer::default();
        }
        self.timer.set(Some(MAX_PAUSE), now)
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
/// This outlasts several retransmissions of a lost segment.
const MAX_PAUSE: Duration = Duration::from_secs(5);
