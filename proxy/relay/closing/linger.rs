//! The last seconds of an ending connection: when a peer is reset, and when `--linger` is over.
//!
//! The last events of a socket, such as an acknowledgement, wake no task, so the connection would miss that a peer has
//! its last bytes. The pump therefore checks before each sleep of the task, and at the time that the last check has
//! named. This file has no sockets and no clock.
//!
//! ```text
//! the time     paused --the connection lingers--> running --`--linger` has passed--> Expired
//!                 ^------- last bytes have moved -----+
//!
//! the broker   read --too many deliveries are lost--> unread --a reset destroys nothing--> grace --> ResetBroker
//!
//! the client   quiet --it sends--> sending --a message is lost--> losing --it has its last output--> ResetClient
//! ```
//!
//! The three run side by side. `dismissal` has the times for the client, and `release` ends the time early in a shutdown.
//!
//! Before its reset, the broker has `--linger` to read the last bytes of a client that has published or acknowledged
//! anything, if sizegate has ended that connection or delayed its last messages. The client's exclusive queues can stay
//! taken for that long, and a drain lasts that much longer. Reading more deliveries would avoid that for some backlogs,
//! but would lose more of them during an alarm of RabbitMQ.

use std::time::Duration;

use gate::{Gate, PerSide, Side};
use tokio::time::Instant;

use super::dismissal::{Dismissal, DismissalStep, EndCause, LastOutput};
use super::release::LastClient;
use super::{Closing, StreamState};
use crate::transport::TcpStatus;

/// What the earlier turns of an ending connection have shown.
#[derive(Debug)]
pub(super) struct Linger {
    /// When `--linger` is over; none while it is paused.
    expiry: Option<Instant>,
    /// When a shutdown next asks whether its wait for the client is over; none for each turn.
    release: Option<Instant>,
    broker: BrokerEnd,
    client: ClientEnd,
}

#[derive(Debug, Default)]
struct BrokerEnd {
    /// The bytes in its socket at the last look.
    unsent: u64,
    /// When that number is fetched again; none for each turn.
    next_look: Option<Instant>,
    /// The end of its grace, once that has begun.
    reset_at: Option<Instant>,
}

#[derive(Debug)]
struct ClientEnd {
    /// None in the first turn.
    last_turn: Option<ClientTurn>,
    /// The bytes of messages that were forwarded after the broker's close. Only a reset shows that they are lost.
    in_doubt: Option<u64>,
    /// Those for which a reset has shown that.
    lost: u64,
    dismissal: Dismissal,
    /// When its socket is looked at again, unless it sends something first; none for each turn.
    next_look: Option<Instant>,
}

/// The state of the client's stream at the end of a turn.
#[derive(Clone, Copy, Debug)]
struct ClientTurn {
    received: u64,
    dropped: u64,
    cause: EndCause,
}

/// What the pump knows at the end of a turn, without a system call.
#[derive(Clone, Debug, Default)]
pub(in crate::relay) struct TurnFacts {
    /// The value of `--linger`.
    pub(in crate::relay) linger: Duration,
    /// Whether the close to the broker waits for other workers.
    pub(in crate::relay) holds_close: bool,
    /// Whether bytes from a side have yet to reach the other side's socket.
    pub(in crate::relay) has_output: PerSide<bool>,
    /// All bytes of the client that were read.
    pub(in crate::relay) received: u64,
    /// All bytes of its messages that were dropped.
    pub(in crate::relay) dropped: u64,
    /// Its bytes that were forwarded in this turn.
    pub(in crate::relay) carried: u64,
    /// Whether those included a message.
    pub(in crate::relay) has_carried_message: bool,
    /// Whether it has ever sent a message.
    pub(in crate::relay) has_published: bool,
    /// Whether a reload has denied it.
    pub(in crate::relay) is_expelled: bool,
}

/// What takes a system call. A look asks only for what is due.
pub(in crate::relay) trait SocketView {
    /// Zeros if the side has no socket, or if the system does not tell.
    fn status(&self, side: Side) -> TcpStatus;

    fn is_reset(&self, side: Side) -> bool;
}

/// What the pump has to do after a look. It looks again after each step but the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::relay) enum LingerStep {
    /// Nothing until the next turn, or until this time.
    Wait(Option<Instant>),
    /// Report that the broker has reset the connection.
    BrokerHasReset,
    ResetBroker,
    /// Reset the client, which loses the bytes that its socket has not sent.
    ResetClient {
        unsent: u64,
    },
    Expired,
}

/// All that one look can see.
pub(super) struct Look<'a> {
    pub(super) closing: &'a Closing,
    pub(super) gate: &'a dyn Gate,
    pub(super) turn: &'a TurnFacts,
    pub(super) sockets: &'a dyn SocketView,
    pub(super) now: Instant,
}

impl Linger {
    pub(super) fn new(now: Instant) -> Box<Self> {
        Box::new(Self {
            expiry: None,
            release: None,
            broker: BrokerEnd::default(),
            client: ClientEnd {
                last_turn: None,
                in_doubt: None,
                lost: 0,
                dismissal: Dismissal::new(now),
                next_look: None,
            },
        })
    }

    pub(super) fn look(&mut self, look: &Look<'_>) -> LingerStep {
        for due in [
            &mut self.broker.next_look,
            &mut self.client.next_look,
            &mut self.release,
        ] {
            due.take_if(|due| *due <= look.now);
        }

        // A slow broker may need much longer than `--linger` for the bytes in its socket.
        if self.broker.has_read_more(look) {
            self.restart();
        }

        // The client's input has to be recorded in each turn, so its step comes first.
        if let Some(step) = self.client.look(look) {
            return step;
        }
        let grace_end = self.broker.grace_end(look);
        if grace_end.is_some_and(|end| end <= look.now) {
            return LingerStep::ResetBroker;
        }
        self.release = self.release.or_else(|| self.client.release_at(look));
        if self.is_due(look.now) || self.release.is_some_and(|time| time <= look.now) {
            return LingerStep::Expired;
        }

        // A close that waits for other workers has a time limit of its own, and the broker needs all of `--linger`
        // after it.
        if look.closing.is_lingering() && !look.turn.holds_close {
            self.expiry.get_or_insert(look.now + look.turn.linger);
        }
        let times = [
            self.expiry,
            grace_end,
            self.release,
            self.broker.next_look,
            self.client.next_look,
        ];
        LingerStep::Wait(times.into_iter().flatten().min())
    }

    /// Lets `--linger` begin again at the next look.
    pub(super) fn restart(&mut self) {
        self.expiry = None;
    }

    /// Whether `--linger` has passed.
    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.expiry.is_some_and(|expiry| expiry <= now)
    }

    /// Whether the broker's socket was empty at the last look.
    pub(super) fn has_sent_all(&self) -> bool {
        self.broker.unsent == 0
    }

    /// The client's bytes that were forwarded, and that the broker has answered with a reset.
    pub(super) fn lost(&self) -> u64 {
        self.client.lost
    }
}

impl BrokerEnd {
    /// Whether the broker has taken bytes from its socket since the last look.
    fn has_read_more(&mut self, look: &Look<'_>) -> bool {
        if self.next_look.is_some() {
            return false;
        }

        // A broker that has ended its stream keeps no connection open, whatever is left in its socket.
        if look.closing.is_exhausted(Side::Broker) {
            self.unsent = 0;
            return false;
        }

        let unsent = look.sockets.status(Side::Broker).unsent;
        self.next_look = (unsent > 0).then_some(look.now + UNSENT_PAUSE);
        unsent < std::mem::replace(&mut self.unsent, unsent)
    }

    /// When the broker is to be reset; none if it is not.
    ///
    /// A broker that is no longer read cannot complete its close, and keeps the client's exclusive queues meanwhile.
    /// That is worth `--linger` only if a reset could destroy bytes that would have arrived directly.
    fn grace_end(&mut self, look: &Look<'_>) -> Option<Instant> {
        let Look { closing, turn, .. } = look;
        if closing.discards(Side::Broker) || turn.has_output.client || self.unsent > 0 {
            return None;
        }

        // The client has left with unread deliveries. Without sizegate, its host would reset the broker now, so sizegate
        // does the same. A delayed client is different: its backlog has only just been forwarded, and a reset would
        // destroy the part that the broker has not read.
        let is_like_one_socket = closing.is_ended_by_client() && !closing.is_client_behind;
        let may_lose = turn.has_published || look.gate.drop_facts().may_acknowledge;
        if may_lose && !is_like_one_socket {
            return None;
        }

        Some(*self.reset_at.get_or_insert(look.now + BROKER_GRACE))
    }
}

impl ClientEnd {
    fn look(&mut self, look: &Look<'_>) -> Option<LingerStep> {
        // In a shutdown, the last frames may finish before any reason for the end is recorded. A client that has left
        // loses no further message.
        if look.closing.has_not_begun() || look.closing.has_left(Side::Client) {
            self.next_look = None;
            return None;
        }

        let cause = look.closing.cause(look.turn, look.gate);
        let has_input = self.record_input(cause, look);
        let last_turn = self.last_turn.insert(ClientTurn {
            received: look.turn.received,
            dropped: look.turn.dropped,
            cause,
        });
        if !has_input && self.next_look.is_some() {
            return None;
        }

        // After the end of the broker's stream, no read shows its reset.
        if cause == EndCause::BrokerClosed && look.sockets.is_reset(Side::Broker) {
            last_turn.cause = EndCause::BrokerReset;
            self.next_look = None;
            return Some(LingerStep::BrokerHasReset);
        }
        if look.closing.is_unreachable(Side::Broker)
            && let Some(bytes) = self.in_doubt.take()
        {
            self.lost += bytes;
            self.dismissal.message_lost(look.now);
        }

        self.dismiss_if_due(cause, look)
    }

    /// When a shutdown may stop waiting for the client; none while it waits for anything else.
    fn release_at(&self, look: &Look<'_>) -> Option<Instant> {
        let closing = look.closing;
        let is_last = closing.is_whole() && closing.is_exhausted(Side::Broker);
        if !(closing.is_draining() && closing.is_lingering() && is_last) {
            return None;
        }

        let is_refused = matches!(
            closing.cause(look.turn, look.gate),
            EndCause::Refusal | EndCause::RefusalOfLateReader
        );
        let client = LastClient {
            socket: look.sockets.status(Side::Client),
            has_output: closing.has_client_output,
            is_behind: closing.has_client_backlog || is_refused,
            began: self.dismissal.began,
        };
        client.release_at(look.turn.linger, look.now)
    }

    /// Records what the client has sent in this turn, and returns whether it has sent anything.
    fn record_input(&mut self, cause: EndCause, look: &Look<'_>) -> bool {
        let turn = look.turn;
        let last_cause = self.last_turn.map(|last| last.cause);
        let has_dropped = turn.dropped > self.last_turn.map_or(0, |last| last.dropped);
        let has_received = self
            .last_turn
            .is_some_and(|last| turn.received > last.received);
        if !has_dropped && !has_received && turn.carried == 0 {
            return false;
        }
        self.dismissal.input_arrived(look.now);

        // In this turn, a write has found that the broker has reset the connection. Its bytes count as dropped, but may
        // be a mere acknowledgement. So they are not taken for a lost message.
        let has_found_reset = cause == EndCause::BrokerReset && last_cause != Some(cause);
        if has_dropped && !has_found_reset {
            self.dismissal.message_lost(look.now);
        }

        // A broker that has ended only its own stream may still read these messages.
        if turn.has_carried_message && look.closing.has_left(Side::Broker) {
            let bytes = self.in_doubt.get_or_insert(0);
            // In the turn of its close, they may have arrived before it.
            if last_cause == Some(EndCause::BrokerClosed) {
                *bytes += turn.carried;
            }
        }
        true
    }

    fn dismiss_if_due(&mut self, cause: EndCause, look: &Look<'_>) -> Option<LingerStep> {
        // The broker's stream stays open while sizegate waits for the answer to its close.
        let is_written = look.closing.stream(Side::Broker) == StreamState::Sent
            || look.gate.drop_facts().has_finished_output && !look.turn.has_output.broker;
        let socket = look.sockets.status(Side::Client);

        let output = LastOutput { is_written, socket };
        match self.dismissal.look(cause, output, look.now) {
            DismissalStep::AwaitInput => None,
            DismissalStep::LookAt(time) => {
                self.next_look = Some(self.next_look.map_or(time, |earlier| earlier.min(time)));
                None
            }
            DismissalStep::Reset => Some(LingerStep::ResetClient {
                unsent: socket.unsent,
            }),
        }
    }
}

/// The time between two looks at the unsent bytes.
const UNSENT_PAUSE: Duration = Duration::from_millis(100);
/// Before its reset, the broker gets this moment for the client's other frames.
const BROKER_GRACE: Duration = Duration::from_millis(100);
