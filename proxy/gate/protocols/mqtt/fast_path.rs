//! The fast path: a run of small, complete QoS 0 messages that are within every limit of their direction.
//!
//! It counts exactly as [`super::publish`] does, which handles everything else.

use parsers::mqtt::{Version, common_publish};

use super::connection::{Connection, Stage};
use crate::contract::{Meter, Side, VerdictKind};

impl Connection {
    /// Counts the PUBLISHes at the front of `input` that can be forwarded. Returns their length.
    #[inline(never)]
    pub(super) fn fast_path(
        &self,
        from: Side,
        version: Version,
        input: &[u8],
        meter: &mut Meter,
    ) -> usize {
        let (Some(client), Some(limits), Stage::Connected { .. }) =
            (&self.client, self.guard.limits(), self.stage)
        else {
            return 0;
        };
        let direction = from.direction();
        let counts = self.guard.settings().mqtt.message_size;
        // A larger message is judged or observed by its topic.
        let largest = limits.floor(direction).min(meter.largest_small(direction));
        if largest == 0 {
            // The observer asks for all messages, also for empty ones.
            return 0;
        }
        let longest = match from {
            Side::Client => u32::MAX,
            Side::Broker => client.maximum_packet_size.min(self.watched_from),
        };
        let mut rest = input;
        while let Some(packet) = common_publish(version, rest)
            && let Some(behind) = rest.get(packet.packet_len..)
        {
            let len = packet.packet_len;
            let size = counts.of(len, len - packet.header_len, packet.payload_len);
            if len > longest as usize || size > largest {
                break;
            }
            meter.message(direction, VerdictKind::Allowed, size);
            rest = behind;
        }
        input.len() - rest.len()
    }
}
