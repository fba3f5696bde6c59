//! Finds the limit of a link, and of each of its messages.

use std::sync::Arc;

use parsers::Parsed;
use parsers::amqp10::{
    AddressCheck, Fault, Malformed, Terminus, check_address, message_to, routing_key,
};
use policy::{ByteSize, Limit};

use super::super::Halt;
use super::super::head::{Announced, MessageHead, head};
use super::super::incoming::IncomingTransfer;
use crate::contract::{Direction, Limits, Phase, Side};
use crate::guard::Guard;

/// The limit of the messages of a link.
#[derive(Clone, Debug)]
pub(super) enum LinkLimit {
    /// `--max-control-size`: the link controls transactions.
    Control,
    /// One limit for all messages.
    One(Limit),
    /// By the address in each message.
    ByMessage,
    /// By the subject of each message, which RabbitMQ uses as the routing key on a link with this address: the
    /// empty one, `/queue`, `/exchange/NAME` or `/exchange/NAME/`.
    BySubject(Box<str>),
}

impl LinkLimit {
    /// The limit of a message and the size that it announces, from at most `ceiling` bytes in `frames`
    /// frames. If the message has its own address, that replaces `address`.
    pub(super) fn of_message(
        &self,
        incoming: &IncomingTransfer<'_>,
        guard: &Guard,
        address: &mut Option<Arc<str>>,
        ceiling: usize,
        frames: i64,
    ) -> Result<(Option<Limit>, Announced), Halt> {
        let is_unlimited = match self {
            Self::Control => true,
            // A rate needs the announced size too.
            Self::One(limit) => limit.size.0 == 0 && !guard.has_refusing_rate(incoming.from),
            Self::ByMessage | Self::BySubject(_) => false,
        };
        let Some(limits) = guard.limits().filter(|_| !is_unlimited) else {
            return Ok((None, Announced::default()));
        };

        let mut head = head(incoming, ceiling, frames)?;
        let direction = incoming.from.direction();
        let arrived = |field| match field {
            Parsed::Value(text) => Ok(text),
            Parsed::NeedMore(bytes) => Err(Halt::NeedMore(incoming.transfer.payload_at + bytes)),
        };
        let to =
            || arrived(message_to(&head.payload, head.len, ceiling)).map(Option::unwrap_or_default);

        let limit = match self {
            Self::One(limit) => limit,
            Self::BySubject(link)
                if link.starts_with(EXCHANGE) || guard.broker.may_be_rabbitmq() =>
            {
                let key = arrived(routing_key(&head.payload, head.len, ceiling))?;
                let start = Some(link.trim_end_matches('/')).filter(|it| !it.is_empty());
                let parts = [start.unwrap_or(QUEUE), "/", key.unwrap_or_default()];
                let limit = limits.apply(direction, replace(address, &parts));
                let without_address = limits.limit(direction, b"");
                // A rule for the link itself still lowers the limit of subjects that have no rule.
                let may_lower =
                    limit == without_address && (**link == *QUEUE || link.ends_with('/'));
                let limit = match may_lower {
                    true => lower(limit, limits.limit(direction, link.as_bytes())),
                    false => limit,
                };
                // Before its open, the broker may prove to be one that ignores the subject. In an address, `%2F`
                // stands for a slash, but not in a subject.
                if guard.phase() == Phase::Accepted && key.is_some_and(|it| !it.contains("%2F")) {
                    limit
                } else {
                    lower(limit, without_address)
                }
            }
            Self::BySubject(link) if !link.is_empty() => {
                limits.apply(direction, replace(address, &[link]))
            }
            Self::BySubject(_) | Self::ByMessage | Self::Control => {
                let limit = limits.apply(direction, replace(address, &[to()?]));
                match check_raised_limit(incoming, &head, guard, limit, ceiling)? {
                    AddressCheck::Certain => limit,
                    AddressCheck::CertainSoFar
                        if incoming.is_last() || matches!(head.size, Announced::Whole(_)) =>
                    {
                        limit
                    }
                    AddressCheck::CertainSoFar if head.len == incoming.payload_len() => {
                        head.size = Announced::Open(head.size.size());
                        limit
                    }
                    AddressCheck::CertainSoFar | AddressCheck::Unread => {
                        lower(limit, limits.limit(direction, b""))
                    }
                    AddressCheck::Ambiguous => {
                        return Err(Halt::Malformed(Malformed {
                            at: incoming.transfer.payload_at,
                            what: Fault::AmbiguousEnd,
                        }));
                    }
                }
            }
        };

        Ok((Some(limit.clone()), head.size))
    }

    /// Whether each message may have another address.
    pub(super) fn is_by_message(&self) -> bool {
        matches!(self, Self::ByMessage | Self::BySubject(_))
    }

    /// The size to advertise to a client that sends.
    pub(super) fn largest(&self, limits: &Limits) -> Option<u64> {
        let ByteSize(size) = match self {
            Self::Control => return None,
            Self::One(limit) => limit.size,
            Self::ByMessage | Self::BySubject(_) => limits.largest(Direction::ToBroker).size,
        };
        (size != 0).then_some(size)
    }
}

/// Whether the broker finds the same `to` as sizegate, as far as another one could have a lower limit for this message.
fn check_raised_limit(
    incoming: &IncomingTransfer<'_>,
    head: &MessageHead<'_>,
    guard: &Guard,
    limit: &Limit,
    ceiling: usize,
) -> Result<AddressCheck, Halt> {
    let lowest = (guard.limits()).map_or(u64::MAX, |it| it.floor(incoming.from.direction()));
    let fits_anywhere = incoming.is_last() && incoming.counted_len() as u64 <= lowest;
    if fits_anywhere || limit.ceiling() <= lowest || !guard.broker.may_be_proton_j() {
        return Ok(AddressCheck::Certain);
    }

    match check_address(&head.payload, head.len, ceiling) {
        Parsed::NeedMore(bytes) => Err(Halt::NeedMore(incoming.transfer.payload_at + bytes)),
        Parsed::Value(check) => Ok(check),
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
        (Terminus::Node { address, dynamic }, _)
            if named_address(terminus).is_none() && !dynamic && sender == Side::Client =>
        {
            address.map_or(LinkLimit::ByMessage, |empty| {
                LinkLimit::BySubject(empty.into())
            })
        }
        (_, Some(limits)) => named_limit(sender, terminus.address().unwrap_or_default(), limits),
    }
}

/// The address of a terminus. Qpid's routers and Artemis take an empty address for none, and RabbitMQ for `/queue`.
pub(super) fn named_address<'a>(terminus: &Terminus<'a>) -> Option<&'a str> {
    terminus.address().filter(|it| !it.is_empty())
}

/// The limit of a link with this address.
pub(super) fn named_limit(sender: Side, address: &str, limits: &Limits) -> LinkLimit {
    let direction = sender.direction();
    let exchange = address.strip_prefix(EXCHANGE);
    let exchange = exchange.map(|it| it.strip_suffix('/').unwrap_or(it));
    let has_no_key = exchange.is_some_and(|exchange| !exchange.contains('/'));
    // `/queue` names no destination at all, so `top` and `suggest` need the subject even if no rule does.
    let needs_subject = address == QUEUE || (has_no_key && limits.heeds_addresses(direction));
    if needs_subject && sender == Side::Client {
        return LinkLimit::BySubject(address.into());
    }
    LinkLimit::One(limits.apply(direction, address.as_bytes()).clone())
}

fn lower<'a>(first: &'a Limit, second: &'a Limit) -> &'a Limit {
    std::cmp::min_by_key(first, second, |it| it.ceiling())
}

/// Sets an address to the joined parts, and returns it. Allocates memory only if the address changes.
fn replace<'a>(address: &'a mut Option<Arc<str>>, parts: &[&str]) -> &'a [u8] {
    address.take_if(|old| {
        let rest = parts
            .iter()
            .try_fold(&**old, |rest, part| rest.strip_prefix(part));
        rest != Some("")
    });
    let joined = || match parts {
        [whole] => Arc::from(*whole),
        _ => parts.concat().into(),
    };
    address.get_or_insert_with(joined).as_bytes()
}

const EXCHANGE: &str = "/exchange/";
/// RabbitMQ's address for the queue that the subject of each message names.
const QUEUE: &str = "/queue";
