//! How a connection ends, and with which reason code.

use parsers::mqtt::reason_name;

use super::Fault;
use super::Halt;
use super::connection::{Connection, Stage};
use super::refuse::Answer;
use crate::contract::{Ending, Meter, Reason, Side, Termination};
use crate::guard::{Breach, size_exceeded};
use crate::walk::FrameHandler;

/// A decision to end the connection.
#[derive(Debug)]
pub(super) struct PendingClose {
    pub(super) ending: Ending,
    /// Whether it waits until the broker has accepted the client and answered its earlier packets. RabbitMQ drops
    /// the messages that it has not acknowledged when a connection ends.
    pub(super) awaits_answers: bool,
    /// The reason code and the text of the last packet to the client.
    pub(super) why: Option<(u8, String)>,
    pub(super) is_sent: bool,
}

impl Termination for Connection {
    fn drain(&mut self) {
        self.end(Ending::ours(Reason::Drain), None);
    }

    fn ended(&mut self, ending: Ending) {
        let has_left = ending.side == Some(Side::Client)
            && matches!(ending.reason, Reason::Closed | Reason::Reset);
        if let Some(delivery) = self.long_delivery.take().filter(|_| has_left) {
            let is_remembered = self.guard.stop_advertising();
            self.guard.notify(delivery.notice(is_remembered));
        }
    }
}

impl Connection {
    /// Handles bytes of `side` that cannot be read.
    pub(super) fn on_malformed(&mut self, side: Side, fault: &Fault, meter: &mut Meter) {
        if !self.tolerate(side, fault.to_string(), meter) {
            let why = (MALFORMED_PACKET, fault.to_string());
            self.end(Ending::by(side, Reason::Malformed), Some(why));
        }
    }

    /// Ends the connection because of a shared rule.
    pub(super) fn on_breach(&mut self, breach: Breach, ending: Ending) {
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

/// CONNACK "Not authorized" (MQTT 5.0 §2.4).
pub(super) const NOT_AUTHORIZED: u8 = 0x87;
/// CONNACK and DISCONNECT "Packet too large" (MQTT 5.0 §2.4).
pub(super) const PACKET_TOO_LARGE: u8 = 0x95;
/// CONNACK and DISCONNECT "Malformed Packet" (MQTT 5.0 §2.4).
const MALFORMED_PACKET: u8 = 0x81;

/// The reason of a DISCONNECT for the log; a normal one needs none.
pub(super) fn disconnect_reason(code: u8) -> Option<Box<str>> {
    let name = reason_name(code).unwrap_or_default();
    (code != 0).then(|| format!("0x{code:02X} {name}").trim_end().into())
}

/// The reason of a CONNACK that refuses a client: a return code of MQTT 3.x, or a reason code.
pub(super) fn refusal_reason(code: u8) -> Box<str> {
    match disconnect_reason(code) {
        Some(reason) if code >= 0x80 => reason,
        _ => format!("return code {code}").into(),
    }
}
