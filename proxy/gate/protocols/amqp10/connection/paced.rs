//! Which frames wait under a rate, and which overtake them.

use parsers::Parsed;
use parsers::amqp10::{Descriptor, FrameHeader, frame_header, performative};

use super::{Connection, Layer};
use crate::contract::{FrameKind, FrameRole, Outline, Side};
use crate::walk::PacedHandler;

impl PacedHandler for Connection {
    /// An empty frame (AMQP 1.0 §2.4.5).
    const PING: &'static [u8] = &[0, 0, 0, 8, 2, 0, 0, 0];

    fn outline(&self, input: &[u8]) -> Outline {
        match (self.sides.client.layer, frame_header(input)) {
            (Layer::Opaque | Layer::Closed, _) => Outline::REST,
            (Layer::Opened, Ok(Parsed::Value(header))) => {
                let role = match header.is_empty() {
                    true => FrameRole::Overtakes,
                    false if self.begins_delivery(&header, input) => FrameRole::Message,
                    false => FrameRole::Other,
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
        let kind = match performative(&header, input, self.guard.max_control_size()) {
            _ if header.is_empty() => FrameKind::Control,
            Ok(Parsed::Value(body)) => match body.descriptor {
                Descriptor::Transfer => FrameKind::Payload,
                Descriptor::Close => FrameKind::Close,
                _ => FrameKind::Control,
            },
            _ => return None,
        };
        Some((header.frame_len(), kind))
    }
}

impl Connection {
    fn begins_delivery(&self, header: &FrameHeader, input: &[u8]) -> bool {
        let Ok(Parsed::Value(body)) = performative(header, input, self.guard.max_control_size())
        else {
            return false;
        };
        let session = self.session_of(Side::Client, header.channel);
        body.descriptor == Descriptor::Transfer
            && body.transfer().is_ok_and(|transfer| {
                session.is_none_or(|at| !self.sessions[at].is_within_delivery(transfer.handle))
            })
    }
}
