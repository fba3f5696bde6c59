//! Finds the losses among the frames that are dropped at the end of a connection.
//!
//! No method may interrupt a content (AMQP 0-9-1 §4.2.6), so a refused content lasts until the next method on its
//! channel.

use std::collections::BTreeSet;

use parsers::amqp091::{Channel, FrameHeader, FrameType, content_header};

use super::channels::Channels;
use super::{BASIC_PUBLISH, Halt, METHOD_ID};
use crate::contract::Side;
use crate::walk::{Leftover, arrived};

/// The refused contents that a side was sending when its frames were no longer judged.
#[derive(Debug, Default)]
pub(super) struct RefusedContents {
    channels: BTreeSet<Channel>,
    /// Whether the next frame is the method of a refused content. A refusal that closes the connection leaves
    /// that method unread.
    is_method_next: bool,
}

impl RefusedContents {
    /// The contents of a side that its channels are dropping.
    pub(super) fn of(channels: &Channels, from: Side) -> Self {
        let dropping = channels
            .iter()
            .filter(|(_, state)| state.drops_content(from));
        Self {
            channels: dropping.map(|(channel, _)| channel).collect(),
            is_method_next: false,
        }
    }

    /// See [`FrameHandler::leftover`](crate::walk::FrameHandler::leftover).
    pub(super) fn leftover(
        &mut self,
        header: &FrameHeader,
        input: &[u8],
    ) -> Result<Leftover, Halt> {
        let is_loss = match header.frame_type {
            FrameType::Header | FrameType::Body => !self.channels.contains(&header.channel),
            FrameType::Method if header.end_at() >= METHOD_ID.end => {
                let id = input.get(METHOD_ID).ok_or(Halt::NeedMore(METHOD_ID.end))?;
                if std::mem::take(&mut self.is_method_next) {
                    false
                } else {
                    self.channels.remove(&header.channel);
                    CONTENT_METHODS.contains(&id)
                }
            }
            _ => false,
        };

        let len = header.frame_len() as u64;
        Ok(match header.frame_type {
            _ if !is_loss => Leftover::harmless(len),
            FrameType::Header => {
                let content = arrived(content_header(header, input)?)?;
                Leftover::lost_message(len, content.message_size())
            }
            _ => Leftover::lost(len),
        })
    }

    /// Adds a content whose method has been dropped.
    pub(super) fn add(&mut self, channel: Channel) {
        self.channels.insert(channel);
    }

    /// Adds a content whose method is the next frame.
    pub(super) fn add_with_method(&mut self, channel: Channel) {
        self.add(channel);
        self.is_method_next = true;
    }
}

/// The channels that have had a consumer without acknowledgements. Their numbers share 32 bits.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct NoAckChannels(u32);

impl NoAckChannels {
    pub(super) fn add(&mut self, channel: Channel) {
        self.0 |= 1 << (channel.0 % 32);
    }

    #[inline]
    pub(super) fn may_contain(self, channel: Channel) -> bool {
        self.0 & (1 << (channel.0 % 32)) != 0
    }
}

/// basic.publish, basic.return, basic.deliver and basic.get-ok.
const CONTENT_METHODS: [&[u8]; 4] = [
    BASIC_PUBLISH,
    &[0, 60, 0, 50],
    &[0, 60, 0, 60],
    &[0, 60, 0, 71],
];
