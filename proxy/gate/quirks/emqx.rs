//! The reason code of the PUBACK for a message that was dropped on its way to the client.
//!
//! No code suits all brokers. RabbitMQ dead-letters a message only after an error. But a queue of EMQX 6 takes any
//! error as a request to send the message again, every 100 ms and without end. A PUBLISH does not show that it comes
//! from such a queue, so the code depends on what the client may have subscribed to.

use parsers::Parsed;
use parsers::mqtt::FixedHeader;

use crate::walk::MAX_AWAITED;

/// How the refused deliveries of a connection are acknowledged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DeliveryRefusal {
    /// The broker has no shared subscriptions, as RabbitMQ announces, and thus none of EMQX's queues.
    AlwaysError,
    /// The client has not subscribed to a queue so far.
    #[default]
    Error,
    /// The client may receive from a queue.
    Success,
}

impl DeliveryRefusal {
    /// Learns from a SUBSCRIBE of the client. `ceiling` is the longest packet that sizegate may wait for.
    pub(crate) fn subscribe(
        &mut self,
        header: &FixedHeader,
        packet: &[u8],
        ceiling: usize,
    ) -> Parsed<()> {
        if *self != Self::Error {
            return Parsed::Value(());
        }
        let len = header.packet_len();
        if len > ceiling.min(MAX_AWAITED) {
            self.lose_track();
            return Parsed::Value(());
        }
        let Some(packet) = packet.get(..len) else {
            return Parsed::NeedMore(len);
        };
        // A prefix elsewhere in the packet changes only the code, so the filters need not be parsed.
        let contains = |prefix: &&[u8]| packet.windows(prefix.len()).any(|it| it == *prefix);
        if QUEUE_PREFIXES.iter().any(contains) {
            *self = Self::Success;
        }
        Parsed::Value(())
    }

    /// Records that the client has unknown subscriptions, such as those of a resumed session.
    pub(crate) fn lose_track(&mut self) {
        if *self == Self::Error {
            *self = Self::Success;
        }
    }

    /// Whether a refused delivery may be acknowledged with an error.
    pub(crate) fn is_error(self) -> bool {
        self != Self::Success
    }
}

const QUEUE_PREFIXES: [&[u8]; 2] = [b"$queue/", b"$q/"];
