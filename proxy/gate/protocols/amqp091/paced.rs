//! Which frames wait under a rate, and which overtake them.

use parsers::Parsed;
use parsers::amqp091::{FrameType, frame_header};

use super::connection::{Connection, Layer};
use super::{BASIC_PUBLISH, METHOD_ID};
use crate::contract::{Ending, FrameKind, FrameRole, Outline};
use crate::walk::{EndHandler, PacedHandler};

impl PacedHandler for Connection {
    /// A heartbeat (AMQP 0-9-1 §4.2.7).
    const PING: &'static [u8] = &[8, 0, 0, 0, 0, 0, 0, 0xCE];

    fn outline(&self, input: &[u8]) -> Outline {
        let client = &self.sides.client;
        match frame_header(input) {
            _ if self.close.has_ended() || client.layer >= Layer::Closing => Outline::REST,
            _ if client.layer == Layer::Header || client.partial.is_some() => Outline::UNKNOWN,
            Ok(Parsed::Value(header)) => {
                let role = match (header.frame_type, input.get(METHOD_ID)) {
                    (FrameType::Heartbeat, _) => FrameRole::Overtakes,
                    (FrameType::Method, Some(BASIC_PUBLISH)) => FrameRole::Message,
                    _ => FrameRole::Other,
                };
                Outline::Frame(header.frame_len(), role)
            }
            _ => Outline::UNKNOWN,
        }
    }

    fn frame_kind(&self, input: &[u8]) -> Option<(usize, FrameKind)> {
        let Ok(Parsed::Value(header)) = frame_header(input) else {
            return None;
        };
        let kind = match header.frame_type {
            FrameType::Header | FrameType::Body => FrameKind::Payload,
            FrameType::Method => match input.get(METHOD_ID)? {
                BASIC_PUBLISH => FrameKind::Payload,
                BASIC_CANCEL => FrameKind::Cancel,
                CONNECTION_CLOSE if header.channel.0 == 0 => FrameKind::Close,
                _ => FrameKind::Control,
            },
            _ => FrameKind::Control,
        };
        Some((header.frame_len(), kind))
    }

    fn reject_client(&mut self, rule: &str, ending: Ending) -> bool {
        // The broker has not seen the open.
        self.sides.broker.is_cut = true;
        self.deny_client(rule, ending);
        true
    }

    fn client_held(&mut self) {
        self.was_held = true;
    }
}

const BASIC_CANCEL: &[u8] = &[0, 60, 0, 30];
const CONNECTION_CLOSE: &[u8] = &[0, 10, 0, 50];
