//! How a connection ends, and with which reason code.

use super::codes::{MALFORMED_PACKET, NOT_AUTHORIZED, PACKET_TOO_LARGE};
use super::connection::{Connection, PendingClose};
use super::refuse::Answer;
use super::{Fault, Halt, Stage};
use crate::contract::{ConsumerStatus, Credentials, Ending, Reason, ShutdownCommand, Side};
use crate::guard::{Breach, size_exceeded};
use crate::hash::hash_of;
use crate::walk::{EndHandler, FrameHandler};

impl EndHandler for Connection {
    type Fault = Fault;

    /// RabbitMQ reads a client's last packets, and its end, only after it has written all deliveries.
    const READS_BROKER_TO_THE_END: bool = true;
    const HAS_JOBS: bool = false;

    fn malformed(&mut self, side: Side, fault: Fault) {
        // The receiver has got a part of this packet, and would take sizegate's own packets for the rest.
        if (self.sides.of_mut(side).rest.take()).is_some_and(|rest| rest.is_forwarded()) {
            self.sides.of_mut(side.other()).walk.to_send.clear();
        }

        if !self.tolerate(side, fault.to_string()) {
            let why = (MALFORMED_PACKET, fault.to_string());
            self.end(Ending::by(side, Reason::Malformed), Some(why));
        }
    }

    fn close_for(&mut self, breach: Breach, ending: Ending) {
        let why = match breach {
            Breach::ControlSize { size, limit } => {
                let text = size_exceeded("Packet", size, limit, "--max-control-size");
                Some((PACKET_TOO_LARGE, text))
            }
            Breach::Login(why) => Some((NOT_AUTHORIZED, why.text())),
            Breach::Unread => None,
        };
        self.end(ending, why);
    }

    /// After a DISCONNECT, many libraries would never reconnect.
    fn deny_client(&mut self, _rule: &str, ending: Ending) {
        self.end(ending, None);
    }

    fn shut_down(&mut self, command: ShutdownCommand<'_>) {
        if let ShutdownCommand::Drain = command {
            self.end(Ending::ours(Reason::Drain), None);
        }
    }

    fn consumer_status(&self) -> ConsumerStatus {
        let keeps_session = self.client.as_ref().is_some_and(|it| it.keeps_session);
        ConsumerStatus {
            // The first write to a closed socket still succeeds, so a single delivery is safe.
            has_backlog: self.open_deliveries > 1 && !keeps_session,
            ..ConsumerStatus::default()
        }
    }

    /// A DISCONNECT or a malformed packet explains the end better.
    fn may_be_closed_for_size(&self) -> bool {
        matches!(self.stage, Stage::Connected { .. })
            && self.pending_close.is_none()
            && !self.has_odd_packet
    }

    fn takeover_credentials(&self) -> Option<Credentials> {
        // mosquitto's `use_username_as_clientid` makes the user name the id.
        let who = self.guard.identity();
        who.client.or(who.user)?;
        let password = self.client.as_ref()?.password_hash;

        let mut hash = password.unwrap_or(0);
        if let Some(subject) = self.guard.subject() {
            hash = hash_of((hash, subject)) as u32;
        }
        Some(Credentials {
            hash,
            are_complete: password.is_some(),
        })
    }

    fn ended(&mut self, _: Ending) {
        self.record_unanswered_release();
    }
}

impl Connection {
    /// Ends the connection because a side's message is too large.
    pub(super) fn too_large(&mut self, from: Side, text: String) -> Halt {
        let ending = Ending::by(from, Reason::Oversize);
        self.end(ending, Some((PACKET_TOO_LARGE, text)));
        Halt::Over
    }

    /// Ends the connection. The first call decides how; a later one can only make it end sooner.
    pub(super) fn end(&mut self, ending: Ending, why: Option<(u8, String)>) {
        // There is no CONNACK to wait for if the CONNECT is dropped.
        let awaits_answers = ending == Ending::by(Side::Client, Reason::Oversize)
            && matches!(self.stage, Stage::Connecting | Stage::Connected { .. });
        if let Some(earlier) = &mut self.pending_close {
            earlier.awaits_answers &= awaits_answers;
            return;
        }
        if awaits_answers {
            self.answers.push(Answer::Close);
        }
        self.pending_close = Some(Box::new(PendingClose {
            ending,
            awaits_answers,
            why,
            is_sent: false,
        }));
    }
}
