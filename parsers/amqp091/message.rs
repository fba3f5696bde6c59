//! A fast path for messages in their usual form: a method, a content header and one body frame.
//!
//! The result is the same as that of the general parsers, which also handle incomplete and unusual
//! messages.

use super::basic::{Deliver, Publish};
use super::content_header::ContentHeader;
use super::frame_header::{Channel, FRAME_END, FrameHeader, FrameType};
use super::method::MethodId;

/// A complete message: a method, its content header, and a single body frame, or none if the body
/// is empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Common<'a> {
    /// The channel of all frames of the message.
    pub channel: Channel,
    /// The method.
    pub method: CommonMethod<'a>,
    /// The length of the method frame in bytes.
    pub method_len: usize,
    /// The length of the content header's frame in bytes.
    pub header_len: usize,
    /// The property flags and the property list.
    pub properties: &'a [u8],
    /// The length of the body in bytes.
    pub body_size: usize,
}

/// The methods that the fast path supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommonMethod<'a> {
    /// basic.publish.
    Publish(Publish<'a>),
    /// basic.deliver.
    Deliver(Deliver<'a>),
}

impl Common<'_> {
    /// The size of the message in bytes: its properties and its body.
    #[inline]
    pub fn message_size(&self) -> u64 {
        let properties_len = self
            .properties
            .len()
            .saturating_sub(ContentHeader::FLAGS_LEN);
        (properties_len + self.body_size) as u64
    }

    /// The length of the body frame in bytes; 0 for an empty body.
    #[inline]
    pub fn body_len(&self) -> usize {
        match self.body_size {
            0 => 0,
            size => FrameHeader::EMPTY_FRAME_LEN + size,
        }
    }

    /// The length of all frames in bytes.
    #[inline]
    pub fn total_len(&self) -> usize {
        self.method_len + self.header_len + self.body_len()
    }
}

/// Reads the message at the front of `input` if it is complete and has the usual form.
///
/// ```text
/// +---------------+-----------------+---------------+
/// | method frame  | content header  | body frame    |   AMQP 0-9-1 §4.2.6
/// | publish or    | basic, weight 0 | all of the    |
/// | deliver       |                 | body size     |
/// +---------------+-----------------+---------------+
/// ```
#[inline]
pub fn common_content(input: &[u8]) -> Option<Common<'_>> {
    let (channel, payload, rest) = frame(FrameType::Method, input)?;
    let method = method(payload)?;
    let method_len = FrameHeader::EMPTY_FRAME_LEN + payload.len();

    let (its, header, rest) = frame(FrameType::Header, rest)?;
    let (_class_and_weight, header_rest) = header.split_at_checked(4)?;
    let (body_size, properties) = header_rest.split_first_chunk()?;
    let body_size = usize::try_from(u64::from_be_bytes(*body_size)).ok()?;
    if its != channel {
        return None;
    }

    if body_size > 0 {
        let (its, body, _) = frame(FrameType::Body, rest)?;
        if its != channel || body.len() != body_size {
            return None;
        }
    }

    Some(Common {
        channel,
        method,
        method_len,
        header_len: FrameHeader::EMPTY_FRAME_LEN + header.len(),
        properties,
        body_size,
    })
}

/// Reads a frame of this type. Returns its channel, its payload, and the bytes after the frame.
#[inline(always)]
fn frame(frame_type: FrameType, input: &[u8]) -> Option<(Channel, &[u8], &[u8])> {
    let &[code, c0, c1, s0, s1, s2, s3, ref rest @ ..] = input else {
        return None;
    };
    let size = u32::from_be_bytes([s0, s1, s2, s3]) as usize;
    let (payload, rest) = rest.split_at_checked(size)?;
    let (&FRAME_END, rest) = rest.split_first()? else {
        return None;
    };
    let channel = Channel(u16::from_be_bytes([c0, c1]));
    (code == frame_type as u8).then_some((channel, payload, rest))
}

#[inline(always)]
fn method(payload: &[u8]) -> Option<CommonMethod<'_>> {
    let &[0, CLASS, 0, number, ref arguments @ ..] = payload else {
        return None;
    };

    if u16::from(number) == MethodId::BASIC_PUBLISH.method {
        let (_, rest) = arguments.split_at_checked(2)?;
        let (exchange, rest) = shortstr(rest)?;
        let (routing_key, rest) = shortstr(rest)?;
        let &[bits] = rest else {
            return None;
        };
        return Some(CommonMethod::Publish(Publish {
            exchange,
            routing_key,
            mandatory: bits & 0b01 != 0,
            immediate: bits & 0b10 != 0,
        }));
    }

    if u16::from(number) == MethodId::BASIC_DELIVER.method {
        let (consumer_tag, rest) = shortstr(arguments)?;
        let (tag, rest) = rest.split_first_chunk()?;
        let (bits, rest) = rest.split_first()?;
        let (exchange, rest) = shortstr(rest)?;
        let (routing_key, rest) = shortstr(rest)?;
        return rest.is_empty().then_some(CommonMethod::Deliver(Deliver {
            consumer_tag,
            delivery_tag: u64::from_be_bytes(*tag),
            redelivered: bits & 1 != 0,
            exchange,
            routing_key,
        }));
    }

    None
}

#[inline(always)]
fn shortstr(input: &[u8]) -> Option<(&[u8], &[u8])> {
    let (&len, rest) = input.split_first()?;
    rest.split_at_checked(usize::from(len))
}

/// The class of both methods and of their contents, as a single byte.
const CLASS: u8 = ContentHeader::CLASS as u8;
