//! Decides when the client of an ending connection is reset, before `--linger` is over. It has no sockets and no clock.
//!
//! Many publishers never read. They learn of an end only from a failed write, and lose each message until then. But a
//! reset also destroys the output that is on its way, and a library that fails to write drops what it has not handled.
//! So the reset follows the last output, and spares a client that loses no message.
//!
//! A client that only publishes loses at most one message after the broker's close, and none after the broker's reset.
//! If sizegate ends the connection, such a client loses messages for about a quarter of a second, and at least two
//! after a refusal.
//!
//! A reset can still cost deliveries. Windows and some versions of lwIP drop all unread data, and a load balancer may
//! drop the deliveries that it still holds.

use std::time::Duration;

use gate::DropFacts;
use tokio::time::Instant;

use crate::transport::TcpStatus;

/// What a client has done since its connection began to end.
#[derive(Debug)]
pub(super) struct Dismissal {
    pub(super) began: Instant,
    /// None while it has sent nothing.
    last_input: Option<Instant>,
    losses: Option<LossTimes>,
    /// The bytes that its host had acknowledged at the last look.
    acknowledged: u64,
    /// When that number last grew.
    last_progress: Instant,
}

/// When the client has lost messages: `first < repeated <= last`.
#[derive(Clone, Copy, Debug)]
struct LossTimes {
    first: Instant,
    /// When the client first lost a message that it had not sent together with the first lost one: see [`BURST`].
    repeated: Option<Instant>,
    last: Instant,
}

/// Why a connection ends. That decides how long its client may keep sending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EndCause {
    /// The broker has ended its stream, and may still read.
    BrokerClosed,
    /// The broker's host has reset the connection, perhaps because of bytes that followed the broker's close.
    BrokerReset,
    /// sizegate sends a reason, which the client should read.
    Refusal,
    /// A refusal of a client that may read only much later, and then learns what it has lost.
    RefusalOfLateReader,
    /// The operator has denied the client, so it must not keep its broker waiting with an upload or a full window.
    Denial,
    /// Any other end, such as a drain or an unreachable broker.
    Other,
}

impl EndCause {
    pub(super) fn refusal(facts: DropFacts) -> Self {
        // The sender of several large messages may read only after the last one, as may that of a batch with confirms.
        match facts.largest_oversized >= MIN_UPLOAD || facts.awaits_confirms {
            true => Self::RefusalOfLateReader,
            false => Self::Refusal,
        }
    }
}

/// How far the last output for the client has come.
#[derive(Clone, Copy, Debug)]
pub(super) struct LastOutput {
    /// Whether all of it is in the client's socket.
    pub(super) is_written: bool,
    pub(super) socket: TcpStatus,
}

/// The result of [`Dismissal::look`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DismissalStep {
    Reset,
    LookAt(Instant),
    /// Only further bytes of the client can make a reset due.
    AwaitInput,
}

impl Dismissal {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            began: now,
            last_input: None,
            losses: None,
            acknowledged: 0,
            last_progress: now,
        }
    }

    /// Records that the client has sent bytes of any kind.
    pub(super) fn input_arrived(&mut self, now: Instant) {
        self.last_input = Some(now);
    }

    pub(super) fn message_lost(&mut self, now: Instant) {
        let losses = self.losses.get_or_insert(LossTimes {
            first: now,
            repeated: None,
            last: now,
        });
        losses.last = now;
        if now > losses.first + BURST {
            losses.repeated.get_or_insert(now);
        }
    }

    pub(super) fn look(
        &mut self,
        cause: EndCause,
        output: LastOutput,
        now: Instant,
    ) -> DismissalStep {
        let socket = output.socket;
        // A reload has denied the client. It gets a moment to read the reason, whatever it is still sending.
        if cause == EndCause::Denial {
            return match self.began + GRACE + 2 * socket.round_trip {
                due if now < due => DismissalStep::LookAt(due),
                _ => DismissalStep::Reset,
            };
        }

        // A system that reports only zeros cannot show that the output has arrived.
        if socket.received == 0 {
            return DismissalStep::AwaitInput;
        }
        if socket.acknowledged > self.acknowledged {
            self.acknowledged = socket.acknowledged;
            self.last_progress = now;
        }

        let has_arrived = output.is_written && socket.has_delivered();
        match self.due_at(cause, socket.round_trip, now) {
            Some(due) if now < due => DismissalStep::LookAt(due),
            Some(_) if has_arrived || self.is_stuck(cause, socket) => DismissalStep::Reset,
            // The last output is still on its way, or the broker may yet follow its close with a reset. Neither event
            // wakes the task, so the socket needs another look.
            Some(_) => DismissalStep::LookAt(self.next_look(now)),
            None if cause == EndCause::BrokerClosed => DismissalStep::LookAt(self.next_look(now)),
            None => DismissalStep::AwaitInput,
        }
    }

    /// When the client is to be reset, if it has its last output by then.
    fn due_at(&self, cause: EndCause, round_trip: Duration, now: Instant) -> Option<Instant> {
        // The broker has reset the connection, and the client is silent. It gets that reset at once, as it would directly.
        // A client that sends is spared until it loses a message. It may be a subscriber that is still reading, and whose
        // own acknowledgements have made the closed broker send the reset.
        if cause == EndCause::BrokerReset && self.last_input.is_none() {
            return Some(now);
        }

        let losses = self.losses?;
        let grace_end = losses.first + GRACE + 2 * round_trip;
        match cause {
            // The broker has gone, and the client has sent a message to it. Without sizegate, the broker's host would
            // have answered that message with a reset too.
            EndCause::BrokerClosed | EndCause::BrokerReset => Some(losses.first),
            // The client is uploading, and reads only when it has finished. A reset would destroy the reason before that.
            EndCause::RefusalOfLateReader => None,
            // The first messages may have left with the refused one. A library that reads after each write finds
            // the reason only with a later message, which therefore must not fail.
            EndCause::Refusal => Some(grace_end.max(losses.repeated? + READ_TIME)),
            EndCause::Denial | EndCause::Other => Some(grace_end),
        }
    }

    /// Whether the client keeps losing messages while its last output does not move, usually because it never reads.
    fn is_stuck(&self, cause: EndCause, socket: TcpStatus) -> bool {
        // The reason may still wait for the broker's earlier acknowledgements, or for TCP to resend it.
        if cause == EndCause::Refusal && socket.unsent == 0 {
            return false;
        }
        self.losses.is_some_and(|losses| {
            let since = losses.first.max(self.last_progress);
            losses.last >= since + MAX_STALL + 2 * socket.round_trip
        })
    }

    /// The looks become rarer while nothing happens, because a whole fleet may linger at once.
    fn next_look(&self, now: Instant) -> Instant {
        let last_input = self.last_input.unwrap_or(self.last_progress);
        let quiet = now - last_input.max(self.last_progress);
        now + MIN_PAUSE.max(quiet / 2)
    }
}

/// With two round trips, the time in which a client that reads learns of the end by itself.
const GRACE: Duration = Duration::from_millis(250);
/// Messages that arrive within this time were sent together.
const BURST: Duration = Duration::from_millis(50);
/// The time for a library to finish a message, and to read what has arrived.
const READ_TIME: Duration = Duration::from_millis(150);
/// A smaller message fits into its sender's socket, and so does not keep the sender from reading.
const MIN_UPLOAD: u64 = 16 << 10;
/// A slow reader opens its window in large steps, so it needs longer than [`GRACE`] to show progress.
const MAX_STALL: Duration = Duration::from_millis(500);
const MIN_PAUSE: Duration = Duration::from_millis(10);
