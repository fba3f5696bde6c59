//! How a connection ends, and with which reason code.

use parsers::mqtt::{Version, reason_name};

use super::connection::{Connection, Stage};
use super::fault::Fault;
use super::refuse::{Answer, ClosePacket, PendingClose, SendClose};
use crate::contract::{Ending, Meter, Reason, Side};
use crate::guard::{Breach, size_exceeded};
use crate::walk::FrameHandler;

impl Connection {
    /// Handles bytes of `side` that cannot be read.
    pub(super) fn on_malformed(&mut self, side: Side, fault: &Fault, meter: &mut Meter) {
        if !self.tolerate(side, fault.to_string(), meter) {
            let packet = self.close_packet(MALFORMED_PACKET, fault.to_string());
            self.end(Ending::by(side, Reason::Malformed), SendClose::Now, packet);
        }
    }

    /// Ends the connection because of a shared rule.
    pub(super) fn on_breach(&mut self, breach: Breach, ending: Ending) {
        let packet = match breach {
            Breach::ControlSize { size, limit } => {
                let text = size_exceeded("Packet", size, limit, "--max-control-size");
                self.close_packet(PACKET_TOO_LARGE, text)
            }
            Breach::Login(_) if self.version() == Some(Version::V3) => ClosePacket::NotAuthorized,
            Breach::Login(why) => self.close_packet(NOT_AUTHORIZED, why.text()),
            Breach::Unread => ClosePacket::None,
        };
        // There is no CONNACK to wait for if the CONNECT is dropped, or if the broker is at fault.
        let when = match (self.stage, ending.side) {
            (Stage::Connecting | Stage::Connected { .. }, Some(Side::Client)) => {
                SendClose::OnceAnswered
            }
            _ => SendClose::Now,
        };
        self.end(ending, when, packet);
    }

    /// The last packet to the client. Only MQTT 5.0 has one.
    pub(super) fn close_packet(&self, code: u8, text: String) -> ClosePacket {
        match self.version() {
            Some(Version::V5) => ClosePacket::WithReason { code, text },
            _ => ClosePacket::None,
        }
    }

    /// Ends the connection. The first call decides how; a later one can only make it end sooner.
    pub(super) fn end(&mut self, ending: Ending, when: SendClose, packet: ClosePacket) {
        match &mut self.pending_close {
            Some(pending_close) if when == SendClose::Now => pending_close.when = when,
            Some(_) => {}
            None => {
                if when == SendClose::OnceAnswered && self.stage != Stage::Disconnected {
                    self.answers.push(Answer::Close);
                }
                self.pending_close = Some(Box::new(PendingClose {
                    ending,
                    when,
                    packet,
                }))
            }
        }
    }
}

/// CONNACK "Not authorized" (MQTT 5.0 §2.4).
const NOT_AUTHORIZED: u8 = 0x87;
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
