//! The basic.return for a refused publish without confirms, if its sender has asked for returns.
//!
//! sizegate has dropped the body, so the returned message is empty. Some applications publish a returned message again,
//! and its consumer would then get the empty body. So the return carries a mark, by which sizegate recognizes it.
//! With the mark it also always has headers, without which Spring throws in its reading thread.

use parsers::amqp091::{
    Channel, ContentHeader, FrameHeader, Publish, Return, encode, headers, with_header,
};

use super::texts::CONTENT_TOO_LARGE;

/// A refused publish.
#[derive(Clone, Copy, Debug)]
pub(super) struct Returned<'a> {
    pub(super) publish: Publish<'a>,
    pub(super) properties: &'a [u8],
    pub(super) size: u64,
    pub(super) reason: &'a str,
}

impl Returned<'_> {
    /// Appends the frames, for a client with this frame-max.
    pub(super) fn write(&self, out: &mut Vec<u8>, channel: Channel, frame_max: Option<u32>) {
        let method = Return {
            reply_code: CONTENT_TOO_LARGE,
            reply_text: self.reason.as_bytes(),
            exchange: self.publish.exchange,
            routing_key: self.publish.routing_key,
        };
        encode::basic_return(out, channel, &method);
        let frame_len = frame_max.map_or(MAX_FRAME_LEN, |max| MAX_FRAME_LEN.min(max as usize));
        let around = ContentHeader::PROPERTIES_AT + FrameHeader::EMPTY_FRAME_LEN - FrameHeader::LEN;
        let max_len = frame_len.saturating_sub(around);
        let properties = with_header(self.properties, MARK, &self.size.to_string(), max_len);
        encode::content_header(out, channel, 0, &properties);
    }
}

/// The size of the refused message, if these properties have the mark.
pub(super) fn marked_size(properties: &[u8]) -> Option<u64> {
    let digits = headers(properties)?.texts(MARK.as_bytes()).next()??;
    std::str::from_utf8(digits).ok()?.parse().ok()
}

/// The name of the header. Its value is the size as text, which every library publishes again unchanged.
const MARK: &str = "x-sizegate-refused";
/// Returns wait in memory for their client, so longer headers are left out. This holds 4 KiB and the mark.
const MAX_FRAME_LEN: usize = 4 * 1_024 + 64;
