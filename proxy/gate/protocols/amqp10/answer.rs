//! Chooses the outcome for a refused delivery, so that its sender does not send it again without end.

use parsers::Parsed;
use parsers::amqp10::{Performative, annotations};
use parsers::internal::annotation_text;

use super::Halt;
use super::incoming::IncomingTransfer;
use crate::contract::Side;
use crate::guard::Guard;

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

/// The brokers that treat `rejected` in their own way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum BrokerKind {
    /// It has no mirrors, whatever a client calls its address. This is assumed until the broker's open.
    #[default]
    RabbitMq,
    /// By default, its queue for dead letters is its own dead-letter address, so a message rejected there returns.
    Artemis,
    /// Qpid Broker-J redelivers a rejected message at once.
    BrokerJ,
    Other,
}

impl BrokerKind {
    /// The broker that has sent this open.
    pub(super) fn of(open: &Performative<'_>) -> Self {
        match open.product().unwrap_or_default() {
            "RabbitMQ" => Self::RabbitMq,
            product if product.ends_with("artemis") => Self::Artemis,
            "qpid" => Self::BrokerJ,
            // An embedded Broker-J calls its product `unknown`.
            _ if open.text_property("qpid.instance_name").is_some() => Self::BrokerJ,
            _ => Self::Other,
        }
    }

    /// The outcome for a delivery with this first frame, on a link with this address.
    #[cold]
    pub(super) fn answer(
        self,
        incoming: &IncomingTransfer<'_>,
        address: &str,
        guard: &Guard,
    ) -> Result<RefusalOutcome, Halt> {
        Ok(match (incoming.from, self) {
            (Side::Client, _) if self.is_mirror(address) => RefusalOutcome::Accepted,
            // The operator may have given the queue a way to get rid of rejected messages.
            (Side::Broker, _) if guard.insists_on_reject() => RefusalOutcome::Rejected,
            (Side::Broker, Self::BrokerJ) => RefusalOutcome::Undeliverable,
            // Other messages are better dead-lettered: they would pile up in their queue, and stop it once it pages.
            (Side::Broker, Self::Artemis) if has_returned(incoming, address, guard.ceiling())? => {
                RefusalOutcome::Undeliverable
            }
            _ => RefusalOutcome::Rejected,
        })
    }

    /// Whether a client that sends to this address is a mirror. The name changes only its outcome, never its limit.
    pub(super) fn is_mirror(self, address: &str) -> bool {
        self != Self::RabbitMq && address.starts_with("$ACTIVEMQ_ARTEMIS_MIRROR")
    }
}

/// Whether Artemis has moved the message from this very address or queue to itself. Diverted and expired messages
/// name another origin. This reads at most `ceiling` bytes of the frame.
fn has_returned(
    incoming: &IncomingTransfer<'_>,
    address: &str,
    ceiling: usize,
) -> Result<bool, Halt> {
    let max_len = ceiling
        .saturating_sub(incoming.transfer.payload_at)
        .min(incoming.payload_len());
    let payload = incoming.payload();
    match annotations(payload.get(..max_len).unwrap_or(payload)) {
        Ok(Parsed::Value(found)) => {
            let origins =
                ["x-opt-ORIG-ADDRESS", "x-opt-ORIG-QUEUE"].map(|key| annotation_text(&found, key));
            Ok(address
                .split("::")
                .any(|name| origins.contains(&Some(name))))
        }
        Ok(Parsed::NeedMore(len)) if len <= max_len => {
            Err(Halt::NeedMore(incoming.transfer.payload_at + len))
        }
        Ok(Parsed::NeedMore(_)) | Err(_) => Ok(false),
    }
}
