//! A content that arrives: its method, and its content header.

use parsers::amqp091::{
    Channel, ContentHeader, Deliver, FrameHeader, FrameType, GetOk, Method, Publish,
    content_header, copies, frame_header, may_hide_copies,
};
use policy::{AmqpSize, Limit, Verdict};

use super::Halt;
use super::channel::Consumers;
use crate::contract::{Limits, Side};
use crate::guard::Guard;
use crate::walk::arrived;

/// A method with a content.
#[derive(Clone, Copy, Debug)]
pub(super) enum ContentMethod<'a> {
    /// basic.publish.
    Publish(Publish<'a>),
    /// basic.deliver.
    Deliver(Deliver<'a>),
    /// basic.get-ok.
    GetOk(GetOk<'a>),
    /// basic.return: the client's own message, which was judged before.
    Return,
}

/// A content after its header has arrived.
#[derive(Clone, Copy)]
pub(super) struct IncomingContent<'a> {
    pub(super) from: Side,
    pub(super) channel: Channel,
    pub(super) method: ContentMethod<'a>,
    /// The size of the message in bytes.
    pub(super) size: u64,
    pub(super) body_size: u64,
    /// The frame of the content header, and the bytes of it that have arrived.
    pub(super) header: FrameHeader,
    pub(super) bytes: &'a [u8],
    /// The length of the method frame before it; 0 if the method was held.
    pub(super) before: usize,
}

impl<'a> IncomingContent<'a> {
    /// The property flags and the properties, once they are complete.
    pub(super) fn properties(&self) -> Result<&'a [u8], Halt> {
        let properties = ContentHeader::PROPERTIES_AT..self.header.end_at();
        let needed = self.before + self.header.frame_len();
        self.bytes.get(properties).ok_or(Halt::NeedMore(needed))
    }
}

impl<'a> ContentMethod<'a> {
    /// The method, if it has a content.
    pub(super) fn of(method: &Method<'a>) -> Option<Self> {
        Some(match *method {
            Method::BasicPublish(publish) => Self::Publish(publish),
            Method::BasicDeliver(deliver) => Self::Deliver(deliver),
            Method::BasicGetOk(get_ok) => Self::GetOk(get_ok),
            Method::BasicReturn(_) => Self::Return,
            _ => return None,
        })
    }

    /// The side that may send it.
    #[inline]
    pub(super) fn sender(&self) -> Side {
        match self {
            Self::Publish(_) => Side::Client,
            _ => Side::Broker,
        }
    }

    /// The exchange and the routing key.
    fn names(&self) -> (&'a [u8], &'a [u8]) {
        match *self {
            Self::Publish(publish) => (publish.exchange, publish.routing_key),
            Self::Deliver(deliver) => (deliver.exchange, deliver.routing_key),
            Self::GetOk(get_ok) => (get_ok.exchange, get_ok.routing_key),
            Self::Return => (b"", b""),
        }
    }

    /// Judges a message with these properties. It has to be within the limits of all addresses that it
    /// is routed to, and within the smallest limit if one of them cannot be read. `address` is set to the last one that was checked.
    pub(super) fn judge<'l>(
        &self,
        limits: &'l Limits,
        consumers: &Consumers,
        properties: &[u8],
        size: u64,
        address: &mut Vec<u8>,
    ) -> Verdict<'l> {
        let (exchange, routing_key) = self.names();
        let from = self.sender();
        let direction = self.sender().direction();
        if from == Side::Broker {
            write_address(exchange, routing_key, address);
            let len = address.len();
            address.push(b'/');
            if !limits.allow_anywhere(direction, size) {
                consumers.write_queue(self, address);
            }
            let verdict = match address.split_at(len) {
                (published, b"/") => limits.judge(direction, published, size),
                (published, queue) => limits.judge_delivery(published, queue, size),
            };
            address.truncate(len);
            return verdict;
        }

        for key in std::iter::once(routing_key).chain(copies(properties)) {
            write_address(exchange, key, address);
            let verdict = limits.judge(direction, address, size);
            if verdict != Verdict::Allowed {
                return verdict;
            }
        }
        match !limits.allow_anywhere(direction, size) && may_hide_copies(properties) {
            true => limits.weigh(limits.smallest(direction), size),
            false => Verdict::Allowed,
        }
    }

    /// Whether it may have routing keys in `CC` or `BCC`. `properties` is none if these were not read.
    pub(super) fn has_copies(&self, properties: Option<&[u8]>) -> bool {
        matches!(self, Self::Publish(_)) && properties.is_none_or(|it| copies(it).next().is_some())
    }

    /// The address that it names, written to a buffer, and the limit there.
    pub(super) fn address_and_limit<'b>(
        &self,
        limits: &'b Limits,
        consumers: &Consumers,
        buffer: &'b mut Vec<u8>,
    ) -> (&'b [u8], &'b Limit) {
        let (exchange, routing_key) = self.names();
        write_address(exchange, routing_key, buffer);
        let len = buffer.len();
        buffer.push(b'/');
        if self.sender() == Side::Broker {
            consumers.write_queue(self, buffer);
        }
        match buffer.split_at(len) {
            (address, b"/") => (address, limits.limit(self.sender().direction(), address)),
            (address, queue) => (address, limits.limit_of_delivery(address, queue)),
        }
    }
}

/// Writes an address: `exchange/routing-key`, or `/queue` for the default exchange.
pub(super) fn write_address(exchange: &[u8], routing_key: &[u8], address: &mut Vec<u8>) {
    address.clear();
    address.extend_from_slice(exchange);
    address.push(b'/');
    address.extend_from_slice(routing_key);
}

/// The size of a message by `--amqp-size`, from its size with the properties and that of its body.
#[inline]
pub(super) fn counted_size(guard: &Guard, whole: u64, body: u64) -> u64 {
    match guard.options().amqp_size {
        AmqpSize::Message => whole,
        AmqpSize::Body => body_size(guard, whole, body),
    }
}

/// The size of a message under `--amqp-size body`. Properties beyond `--max-control-size` count, or a client could evade the limit by
/// putting its data into the headers.
pub(super) fn body_size(guard: &Guard, whole: u64, body: u64) -> u64 {
    body.max(whole.saturating_sub(guard.max_control_size() as u64))
}

/// The content header at the front of `input`, with its frame. None for another frame: if it is not
/// allowed there, that is reported when it is read.
pub(super) fn look_ahead(
    channel: Channel,
    input: &[u8],
) -> Result<Option<(FrameHeader, ContentHeader)>, Halt> {
    let header = arrived(frame_header(input)?)?;
    if header.channel != channel || header.frame_type != FrameType::Header {
        return Ok(None);
    }
    let content = arrived(content_header(&header, input)?)?;
    Ok(Some((header, content)))
}
