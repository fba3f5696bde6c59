//! Finds the limit of a link, and of each of its messages.

use std::sync::Arc;

use parsers::Parsed;
use parsers::amqp10::{Terminus, message_subject, message_to};

use super::super::Halt;
use super::super::head::head;
use super::super::incoming::IncomingTransfer;
use crate::contract::{Direction, Limits, Side};
use crate::policy::{ByteSize, Limit};

/// The limit of the messages of a link.
#[derive(Clone, Debug)]
pub(super) enum LinkLimit {
    /// `--max-control-size`: the link controls transactions.
    Control,
    /// The same for all messages.
    One(Limit),
    /// By the address in each message.
    ByMessage,
    /// By the exchange of the link and the subject of each message, which RabbitMQ uses as the routing
    /// key.
    BySubject,
}

impl LinkLimit {
    /// The limit of a message and the size that it announces, from at most `ceiling` bytes in `frames`
    /// frames. If the message has its own address, that replaces `address`.
    pub(super) fn of_message(
        &self,
        incoming: &IncomingTransfer<'_>,
        limits: &Limits,
        address: &mut Option<Arc<str>>,
        ceiling: usize,
        frames: i64,
    ) -> Result<(Option<Limit>, u64), Halt> {
        if matches!(self, Self::Control) || matches!(self, Self::One(it) if it.size.0 == 0) {
            return Ok((None, 0));
        }
        let head = head(incoming, ceiling, frames)?;
        let direction = incoming.from.direction();
        let arrived = |field| match field {
            Parsed::Value(text) => Ok(Option::unwrap_or(text, "")),
            Parsed::NeedMore(octets) => Err(Halt::NeedMore(incoming.transfer.payload_at + octets)),
        };
        let limit = match self {
            Self::One(limit) => limit,
            Self::BySubject => {
                let subject = arrived(message_subject(&head.payload, head.len, ceiling))?;
                let exchange = address.as_deref().unwrap_or_default();
                limits.apply(direction, format!("{exchange}/{subject}").as_bytes())
            }
            Self::ByMessage | Self::Control => {
                let to = arrived(message_to(&head.payload, head.len, ceiling))?;
                if address.as_deref() != Some(to) {
                    *address = Some(to.into());
                }
                limits.apply(direction, to.as_bytes())
            }
        };
        Ok((Some(limit.clone()), head.size))
    }

    /// The size to advertise to a client that sends.
    pub(super) fn largest(&self, limits: &Limits) -> Option<u64> {
        let ByteSize(size) = match self {
            Self::Control => return None,
            Self::One(limit) => limit.size,
            Self::ByMessage | Self::BySubject => limits.largest(Direction::ToBroker).size,
        };
        (size != 0).then_some(size)
    }
}

/// The limit of a link with this terminus.
pub(super) fn link_limit(
    sender: Side,
    terminus: &Terminus<'_>,
    limits: Option<&Limits>,
) -> LinkLimit {
    match (terminus, limits) {
        (Terminus::Coordinator, _) | (_, None) => LinkLimit::Control,
        // The anonymous terminus (AMQP 1.0 §2.6.3, "Using the Anonymous Terminus").
        (Terminus::Node { dynamic, .. }, _)
            if named_address(terminus).is_none() && !dynamic && sender == Side::Client =>
        {
            LinkLimit::ByMessage
        }
        (_, Some(limits)) => named_limit(sender, terminus.address().unwrap_or_default(), limits),
    }
}

/// The address of a terminus. Qpid's routers and Artemis take an empty address for none.
pub(super) fn named_address<'a>(terminus: &Terminus<'a>) -> Option<&'a str> {
    terminus.address().filter(|it| !it.is_empty())
}

/// The limit of a link with this address.
pub(super) fn named_limit(sender: Side, address: &str, limits: &Limits) -> LinkLimit {
    let direction = sender.direction();
    let exchange = address.strip_prefix("/exchange/");
    let has_no_key = exchange.is_some_and(|exchange| !exchange.contains('/'));
    if has_no_key && sender == Side::Client && limits.heeds_addresses(direction) {
        return LinkLimit::BySubject;
    }
    LinkLimit::One(limits.apply(direction, address.as_bytes()).clone())
}
