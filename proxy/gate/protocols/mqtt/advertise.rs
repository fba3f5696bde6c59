//! Advertises the limit to an MQTT 5.0 client, as Maximum Packet Size.
//!
//! Maximum Packet Size applies to every packet, not only to messages. With a limit that is smaller than
//! a SUBSCRIBE, a client that respects it cannot subscribe.

use parsers::mqtt::packet_len;

use super::MessageSize;
use super::connection::Connection;
use crate::contract::Direction;

impl Connection {
    /// The Maximum Packet Size to advertise: the largest limit that applies to any message of the
    /// client. `None` if there is nothing to advertise.
    pub(super) fn largest_packet(&self) -> Option<u32> {
        // A bridge skips larger messages but counts them as in flight, until it stands still.
        self.client
            .as_ref()
            .filter(|client| client.is_v5() && !client.is_bridge)?;
        let limit = self
            .guard
            .advertised_limits()?
            .largest(Direction::ToBroker)
            .size
            .0;
        let limit = usize::try_from(limit).ok().filter(|&limit| limit > 0)?;
        let size = match self.guard.settings().mqtt.message_size {
            MessageSize::Packet => limit,
            // `packet_len` grows with the remaining length, so the largest message makes the largest
            // packet.
            MessageSize::RemainingLength if limit < LONGEST_PACKET => packet_len(limit),
            MessageSize::RemainingLength => limit,
            // The length of the packet around the payload is unknown.
            MessageSize::Payload => return None,
        };
        let size = u32::try_from(size).ok()?;
        (size < LONGEST_PACKET as u32).then_some(size)
    }
}

/// No control packet is longer (MQTT 5.0 §1.5.5), so a larger maximum has no effect.
pub(super) const LONGEST_PACKET: usize = 268_435_460;
