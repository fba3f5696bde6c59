//! A content that arrives: its method, and its content header.

use parsers::Parsed;
use parsers::amqp091::{
    Channel, ContentHeader, Deliver, FrameHeader, FrameType, GetOk, Publish, content_header,
    copies, frame_header,
};

use super::Halt;
use super::consumers::Consumers;
use crate::contract::{Limits, Side};
use crate::policy::Verdict;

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
    /// The frame of the content header, and the bytes of it that have arrived.
    pub(super) header: FrameHeader,
    pub(super) octets: &'a [u8],
    /// Bytes of `input` before it.
    pub(super) before: usize,
}

impl<'a> IncomingContent<'a> {
    /// The property flags and the properties, once they are complete.
    pub(super) fn properties(&self) -> Result<&'a [u8], Halt> {
        let properties = ContentHeader::PROPERTIES_AT..self.header.end_at();
        let needed = self.before + self.header.frame_len();
        self.octets.get(properties).ok_or(Halt::NeedMore(needed))
    }
}

impl<'a> ContentMethod<'a> {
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
    /// is routed to. `address` is set to the last one that was checked.
    pub(super) fn judge<'l>(
        &self,
        limits: &'l Limits,
        consumers: Option<&Consumers>,
        properties: &[u8],
        size: u64,
        address: &mut Vec<u8>,
    ) -> Verdict<'l> {
        let (exchange, routing_key) = self.names();
        let (from, copies) = match self {
            Self::Publish(_) => (Side::Client, Some(copies(properties))),
            _ => (Side::Broker, None),
        };
        let direction = from.direction();
        if let (Side::Broker, Some(consumers)) = (from, consumers)
            && (!limits.allow_anywhere(direction, size) || limits.is_sampling(direction))
        {
            write_address(exchange, routing_key, address);
            let len = address.len();
            address.push(b'/');
            consumers.write_queue(self, address);
            let verdict = match address.split_at(len) {
                (published, b"/") => limits.judge(direction, published, size),
                (published, queue) => limits.judge_delivery(published, queue, size),
            };
            address.truncate(len);
            return verdict;
        }
        let mut verdict = Verdict::Allowed;
        for key in [routing_key]
            .into_iter()
            .chain(copies.into_iter().flatten())
        {
            write_address(exchange, key, address);
            verdict = limits.judge(direction, address, size);
            if verdict != Verdict::Allowed {
                break;
            }
        }
        verdict
    }

    /// The address that it names, written to a buffer.
    pub(super) fn address<'b>(&self, address: &'b mut Vec<u8>) -> &'b [u8] {
        let (exchange, routing_key) = self.names();
        write_address(exchange, routing_key, address);
        address
    }
}

/// Writes an address: `exchange/routing-key`, or `/queue` for the default exchange.
fn write_address(exchange: &[u8], routing_key: &[u8], address: &mut Vec<u8>) {
    address.clear();
    address.extend_from_slice(exchange);
    address.push(b'/');
    address.extend_from_slice(routing_key);
}

/// What follows a method with a content.
pub(super) enum Ahead {
    /// Its content header, and the size of the message.
    ContentHeader(FrameHeader, u64),
    /// This many bytes are needed to find out.
    NeedMore(usize),
    /// Another frame. If it is not allowed there, that is reported when it is read.
    Other,
}

/// Finds out what follows a method.
pub(super) fn look_ahead(channel: Channel, input: &[u8]) -> Ahead {
    let header = match frame_header(input) {
        Ok(Parsed::Value(header)) => header,
        Ok(Parsed::NeedMore(octets)) => return Ahead::NeedMore(octets),
        Err(_) => return Ahead::Other,
    };
    if header.channel != channel || header.frame_type != FrameType::Header {
        return Ahead::Other;
    }
    match content_header(&header, input) {
        Ok(Parsed::Value(content)) => Ahead::ContentHeader(header, content.message_size()),
        Ok(Parsed::NeedMore(octets)) => Ahead::NeedMore(octets),
        Err(_) => Ahead::Other,
    }
}
