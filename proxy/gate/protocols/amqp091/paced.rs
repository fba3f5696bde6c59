//! Which frames wait under a rate, and which overtake them.

use parsers::Parsed;
use parsers::amqp091::{FrameType, frame_header};

use super::connection::{Connection, Layer};
use crate::contract::{FrameRole, Outline};
use crate::walk::PacedHandler;

impl PacedHandler for Connection {
    fn next_outline(&self, input: &[u8]) -> Outline {
        let client = &self.sides.client;
        match frame_header(input) {
            _ if self.ending.is_some() || client.layer >= Layer::Closing => Outline::REST,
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

    fn hold_client(&mut self) {
        self.was_held = true;
    }
}

/// Where a method frame has its class and its method.
const METHOD_ID: std::ops::Range<usize> = 7..11;
const BASIC_PUBLISH: &[u8] = &[0, 60, 0, 40];
