//! Chooses the outcome for a refused delivery, so that its sender does not send it again without end.

use parsers::amqp10::annotation_text;

use super::Halt;
use super::incoming::IncomingTransfer;
use crate::contract::Side;
use crate::guard::Guard;
use crate::quirks::brokers::{ARTEMIS_ORIGINS, Product};

/// The outcome for a refused delivery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum RefusalOutcome {
    /// `rejected`, with the reason. A broker dead-letters or drops the message.
    #[default]
    Rejected,
    /// `modified` with undeliverable-here. The broker keeps the message for another consumer.
    Undeliverable,
    /// `accepted`, for a mirror of Artemis. It would dead-letter a rejected message, mirror the dead letter, and so on
    /// until its disk is full.
    Accepted,
}

impl RefusalOutcome {
    /// The outcome for a delivery with this first frame, on a link with this address.
    #[cold]
    pub(super) fn of(
        incoming: &IncomingTransfer<'_>,
        address: &str,
        guard: &Guard,
    ) -> Result<Self, Halt> {
        let broker = guard.broker;
        Ok(match (incoming.from, broker) {
            (Side::Client, _) if broker.is_mirror(address) => Self::Accepted,
            // The operator may have given the queue a way to get rid of rejected messages.
            (Side::Broker, _) if guard.insists_on_reject() => Self::Rejected,
            (Side::Broker, Product::BrokerJ) => Self::Undeliverable,
            // Other messages are better dead-lettered: they would pile up in their queue, and stop it once it pages.
            (Side::Broker, Product::Artemis)
                if has_returned(incoming, address, guard.max_control_size())? =>
            {
                Self::Undeliverable
            }
            _ => Self::Rejected,
        })
    }
}

/// Whether Artemis has moved the message from this very address or queue to itself. Diverted and expired messages
/// name another origin. This reads at most `ceiling` bytes of the frame.
fn has_returned(
    incoming: &IncomingTransfer<'_>,
    address: &str,
    ceiling: usize,
) -> Result<bool, Halt> {
    let Some(found) = incoming.annotations(ceiling)? else {
        return Ok(false);
    };
    let origins = ARTEMIS_ORIGINS.map(|key| annotation_text(&found, key));
    let mut names = address.split("::");
    Ok(names.any(|name| origins.contains(&Some(name))))
}
