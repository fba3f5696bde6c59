//! Finds the limit of a link, and that of the first address of each message. `addresses` looks for further ones.

use std::sync::Arc;

use parsers::Parsed;
use parsers::amqp10::{AddressField, Destination, Terminus, first_destination};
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

/// What the head of a message shows about its limit.
#[derive(Debug, Default)]
pub(super) struct MessageLimit {
    /// None on a link without limits.
    pub(super) limit: Option<Limit>,
    pub(super) announced: Announced,
    pub(super) first_address: FirstAddress,
    /// Whether the limit is the smallest one only because the address cannot be read.
    pub(super) is_assumed: bool,
}

/// Where a message names its first address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum FirstAddress {
    /// The link has the address, or the message has the smallest limit anyway.
    #[default]
    None,
    /// In front of this offset of the payload.
    EndsAt(usize),
    /// In a frame that cannot be awaited, because the sender's window is used up. Until then, the largest limit applies.
    InLaterFrame,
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
    ) -> Result<MessageLimit, Halt> {
        let is_unlimited = match self {
            Self::Control => true,
            // A rate needs the announced size too.
            Self::One(limit) => limit.size.0 == 0 && !guard.has_refusing_rate(incoming.from),
            Self::ByMessage | Self::BySubject(_) => false,
        };
        let Some(limits) = guard.limits().filter(|_| !is_unlimited) else {
            return Ok(MessageLimit::default());
        };

        let head = head(incoming, ceiling, frames)?;
        let (destination, first_address) = match self.address_field(guard) {
            Some(field) => destination(incoming, &head, field, ceiling)?,
            None => (Destination::Named(""), FirstAddress::None),
        };
        let limit = match first_address {
            FirstAddress::InLaterFrame => {
                *address = None;
                limits.largest(Direction::ToBroker)
            }
            _ => self.of_destination(destination, guard, address),
        };
        Ok(MessageLimit {
            limit: Some(limit.clone()),
            announced: head.size,
            first_address,
            is_assumed: destination == Destination::Unread
                && limits.heeds_addresses(Direction::ToBroker),
        })
    }

    /// The field in which its messages name their destination; none if the link has the address.
    pub(super) fn address_field(&self, guard: &Guard) -> Option<AddressField> {
        match self {
            Self::Control | Self::One(_) => None,
            Self::BySubject(link)
                if link.starts_with(EXCHANGE) || guard.broker.may_be_rabbitmq() =>
            {
                Some(AddressField::Subject)
            }
            Self::BySubject(link) if !link.is_empty() => None,
            Self::BySubject(_) | Self::ByMessage => Some(AddressField::To),
        }
    }

    /// The limit of a message that names this destination. If the message has its own address, that replaces `address`.
    pub(super) fn of_destination<'a>(
        &'a self,
        destination: Destination<'_>,
        guard: &'a Guard,
        address: &mut Option<Arc<str>>,
    ) -> &'a Limit {
        let limits = guard.limits().expect("a message is judged by its limits");
        let (link, named) = match (self, destination) {
            (Self::One(limit), _) => return limit,
            (_, Destination::Unread) => {
                *address = None;
                return limits.smallest(Direction::ToBroker);
            }
            (Self::BySubject(link), Destination::Named(named)) => (&**link, named),
            (Self::ByMessage | Self::Control, Destination::Named(named)) => ("", named),
        };
        match self.address_field(guard) {
            Some(AddressField::To) => limits.apply(Direction::ToBroker, replace(address, &[named])),
            None => limits.apply(Direction::ToBroker, replace(address, &[link])),
            Some(AddressField::Subject) => {
                let limit = of_subject(link, named, limits, address);
                // Before its open, the broker may prove to be one that ignores the subject.
                match guard.phase() {
                    Phase::Accepted => limit,
                    _ => lower(limit, limits.smallest(Direction::ToBroker)),
                }
            }
        }
    }

    /// Whether a message to this address is a request to the broker itself.
    pub(super) fn is_management(address: Option<&str>, guard: &Guard) -> bool {
        (address.zip(guard.limits()))
            .is_some_and(|(address, limits)| limits.is_management(address.as_bytes()))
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

/// The first destination that a message names in the first `ceiling` bytes of its payload.
fn destination<'a>(
    incoming: &IncomingTransfer<'_>,
    head: &'a MessageHead<'_>,
    field: AddressField,
    ceiling: usize,
) -> Result<(Destination<'a>, FirstAddress), Halt> {
    const UNREAD: (Destination<'_>, FirstAddress) = (Destination::Unread, FirstAddress::None);

    // Artemis has formats that carry the address inside a data section.
    if !matches!(
        incoming.transfer.message_format,
        None | Some(0 | AZURE_BATCH)
    ) {
        return Ok(UNREAD);
    }
    Ok(match first_destination(&head.payload, field) {
        Parsed::Value((Destination::Unread, _)) => UNREAD,
        Parsed::Value((named, end)) => (named, FirstAddress::EndsAt(end)),
        Parsed::NeedMore(bytes) if bytes <= head.len.min(ceiling) => {
            return Err(Halt::NeedMore(incoming.transfer.payload_at + bytes));
        }
        // The message ends in front of its address.
        Parsed::NeedMore(_) if incoming.is_last() && head.len <= ceiling => {
            (Destination::Named(""), FirstAddress::EndsAt(head.len))
        }
        Parsed::NeedMore(bytes) if bytes > ceiling => UNREAD,
        Parsed::NeedMore(_) => (Destination::Named(""), FirstAddress::InLaterFrame),
    })
}

/// The limit of a message with this subject, on a link where RabbitMQ takes that for the routing key.
fn of_subject<'a>(
    link: &str,
    subject: &str,
    limits: &'a Limits,
    address: &mut Option<Arc<str>>,
) -> &'a Limit {
    let start = Some(link.trim_end_matches('/')).filter(|it| !it.is_empty());
    let parts = [start.unwrap_or(QUEUE), "/", subject];
    let limit = limits.apply(Direction::ToBroker, replace(address, &parts));
    let without_address = limits.limit(Direction::ToBroker, b"");

    // A rule for the link itself still lowers the limit of subjects that have no rule.
    let limit = match limit == without_address && (link == QUEUE || link.ends_with('/')) {
        true => lower(limit, limits.limit(Direction::ToBroker, link.as_bytes())),
        false => limit,
    };
    // In an address, `%2F` stands for a slash, but not in a subject.
    match subject.contains("%2F") {
        true => lower(limit, without_address),
        false => limit,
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
/// The message-format of Azure's batches. Their sections are those of a message, with a data section for each element.
const AZURE_BATCH: u32 = 0x8001_3700;
