//! Finds the rest of refused messages among the frames that are dropped at the end of a connection.
//!
//! No method may interrupt a content (AMQP 0-9-1 §4.2.6), so a refused content lasts until the next method on its
//! channel.

use std::collections::BTreeSet;

use parsers::amqp091::{Channel, FrameType, frame_header};

use super::Halt;
use super::connection::Connection;
use super::paced::{BASIC_PUBLISH, METHOD_ID};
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

impl Connection {
    /// The refused contents of a side. The first call takes them from the channels.
    pub(super) fn refused_contents(&mut self, from: Side) -> &mut RefusedContents {
        let channels = &self.channels;
        self.sides.of_mut(from).refused.get_or_insert_with(|| {
            let dropping = channels.iter().filter(|(_, it)| it.drops_content(from));
            Box::new(RefusedContents {
                channels: dropping.map(|(channel, _)| channel).collect(),
                is_method_next: false,
            })
        })
    }

    /// See [`FrameHandler::leftover`](crate::walk::FrameHandler::leftover).
    pub(super) fn leftover_frame(&mut self, from: Side, input: &[u8]) -> Result<Leftover, Halt> {
        let header = arrived(frame_header(input)?)?;
        let refused = self.refused_contents(from);
        let is_loss = match header.frame_type {
            FrameType::Header | FrameType::Body => !refused.channels.contains(&header.channel),
            FrameType::Method if header.end_at() >= METHOD_ID.end => {
                let id = input.get(METHOD_ID).ok_or(Halt::NeedMore(METHOD_ID.end))?;
                if std::mem::take(&mut refused.is_method_next) {
                    false
                } else {
                    refused.channels.remove(&header.channel);
                    CONTENT_METHODS.contains(&id)
                }
            }
            _ => false,
        };
        let len = header.frame_len() as u64;
        Ok(Leftover { len, is_loss })
    }
}

impl RefusedContents {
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

/// basic.publish, basic.return, basic.deliver and basic.get-ok.
const CONTENT_METHODS: [&[u8]; 4] = [
    BASIC_PUBLISH,
    &[0, 60, 0, 50],
    &[0, 60, 0, 60],
    &[0, 60, 0, 71],
];
