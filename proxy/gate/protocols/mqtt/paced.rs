//! Which packets wait under a rate, and which overtake them.

use parsers::Parsed;
use parsers::mqtt::{PacketType, fixed_header};

use super::Stage;
use super::connection::Connection;
use crate::contract::{FrameKind, FrameRole, Outline};
use crate::walk::PacedHandler;

impl PacedHandler for Connection {
    /// PINGREQ (MQTT 5.0 §3.12).
    const PING: &'static [u8] = &[0xC0, 0];

    fn outline(&self, input: &[u8]) -> Outline {
        use PacketType::{Pingreq, Puback, Pubcomp, Publish, Pubrec, Pubrel, Reserved};
        if let Some(rest) = &self.sides.client.rest {
            return Outline::Part(rest.left());
        }
        match fixed_header(input) {
            _ if self.stage == Stage::Disconnected => Outline::REST,
            Ok(Parsed::Value(header)) => {
                let role = match header.packet_type {
                    Publish => FrameRole::Message,
                    Pingreq | Puback | Pubrec | Pubrel | Pubcomp => FrameRole::Overtakes,
                    // A stray zero belongs to the acknowledgement before it.
                    Reserved if header.len == 1 => FrameRole::Overtakes,
                    _ => FrameRole::Other,
                };
                Outline::Frame(header.packet_len(), role)
            }
            _ => Outline::UNKNOWN,
        }
    }

    fn frame_kind(&self, input: &[u8]) -> Option<(usize, FrameKind)> {
        let Ok(Parsed::Value(header)) = fixed_header(input) else {
            return None;
        };
        let kind = match header.packet_type {
            PacketType::Publish => FrameKind::Payload,
            PacketType::Disconnect => FrameKind::Close,
            _ => FrameKind::Control,
        };
        Some((header.packet_len(), kind))
    }

    fn read_ahead_full(&mut self) {
        if let Some(paho) = &mut self.paho_java {
            return paho.may_be_unread();
        }
        self.pings.may_be_unread();
        self.sides.client.walk.keep_alive.dropped();
    }
}
