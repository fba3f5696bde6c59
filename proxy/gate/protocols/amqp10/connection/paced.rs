//! Which frames wait under a rate, and which overtake them.

use parsers::Parsed;
use parsers::amqp10::{Descriptor, FrameHeader, frame_header, performative};

use super::{Connection, Layer};
use crate::contract::{FrameRole, Outline, Side};
use crate::walk::PacedHandler;

impl PacedHandler for Connection {
    fn next_outline(&self, input: &[u8]) -> Outline {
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
}

impl Connection {
    fn begins_delivery(&self, header: &FrameHeader, input: &[u8]) -> bool {
        let Ok(Parsed::Value(body)) = performative(header, input, self.guard.ceiling()) else {
            return false;
        };
        let session = self.place(Side::Client, header.channel);
        body.descriptor == Descriptor::Transfer
            && body.transfer().is_ok_and(|transfer| {
                session.is_none_or(|at| !self.sessions[at].is_within_delivery(transfer.handle))
            })
    }
}
