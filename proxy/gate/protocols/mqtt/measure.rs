//! Measures a PUBLISH as if it contained its topic, and without the properties that brokers add.

use std::num::NonZeroU16;

use parsers::mqtt::packet_len;

use super::aliases::{Aliases, ReceiverAlias};
use super::connection::Connection;
use super::publish::PublishHead;
use super::{Halt, MessageSize};
use crate::contract::Side;
use crate::guard::Excess;
use crate::policy::{ByteSize, Limit, OnOversize};
use crate::walk::arrived;

/// A PUBLISH with its sizes.
pub(super) struct Measured<'a> {
    /// The alias that it sets or uses.
    pub(super) alias: Option<NonZeroU16>,
    /// Whether it may have an alias in properties that are too long to be read.
    pub(super) may_hide_alias: bool,
    pub(super) topic: Topic<'a>,
    /// Whether its topic is known by an alias that its receiver does not know.
    pub(super) is_alias_unknown: bool,
    /// Its length in bytes as it is sent to the receiver.
    pub(super) len: usize,
    /// Its size, as configured.
    pub(super) size: u64,
    /// The size that limits apply to. For a message from the broker, this is the size that its publisher
    /// sent.
    judged: u64,
}

/// The topic of a message.
#[derive(Clone, Copy)]
pub(super) enum Topic<'a> {
    Known(&'a [u8]),
    /// The alias has a topic of this length, which was not kept.
    Forgotten(usize),
    /// The alias has not been read.
    Unread,
}

impl<'a> Topic<'a> {
    /// The topic for log and rules; empty if it is not known.
    pub(super) fn text(self) -> &'a [u8] {
        match self {
            Self::Known(topic) => topic,
            Self::Forgotten(_) | Self::Unread => b"",
        }
    }
}

impl Connection {
    /// Measures a PUBLISH once its properties have arrived.
    pub(super) fn measure<'a>(&'a self, head: &PublishHead<'a>) -> Result<Measured<'a>, Halt> {
        let (from, header, publish, packet) = (head.from, head.header, head.publish, head.packet);
        let stream = self.sides.of(from);
        let is_long = publish.properties_len > self.guard.max_control_size();
        let alias = match is_long || publish.properties_len == 0 {
            true => None,
            false => arrived(publish.topic_alias(header, packet))?.filter(|_| stream.has_aliases),
        };
        let by_alias = alias.and_then(|alias| stream.aliases.as_ref()?.get(alias));
        let (topic, topic_len, is_alias_unknown) = match by_alias {
            _ if !publish.topic.is_empty() => (Topic::Known(publish.topic), 0, false),
            _ if is_long && stream.has_aliases => (Topic::Unread, 0, false),
            None => (Topic::Known(b""), 0, false),
            Some((known, topic)) => {
                let len = usize::from(known.topic_len);
                let topic = topic.map_or(Topic::Forgotten(len), Topic::Known);
                (topic, len, known.receiver == ReceiverAlias::Unknown)
            }
        };
        let whole = header.remaining_length + topic_len;
        let whole_len = match topic_len {
            0 => header.packet_len(),
            _ => packet_len(whole),
        };
        let counts = self.guard.settings().mqtt.message_size;
        // Properties can be as long as a packet. Without this, a limit for payloads could be evaded with
        // them.
        let beyond = publish.head_len(header).saturating_sub(LONGEST_HEAD);
        let size = counts.of(whole_len, whole, publish.payload_len.max(beyond));
        let judged = match from {
            Side::Client => size,
            Side::Broker => {
                let publishers = publish.publishers_len(header, packet) + topic_len;
                counts.of(packet_len(publishers), publishers, publish.payload_len)
            }
        };
        let len = match is_alias_unknown {
            true => whole_len,
            false => header.packet_len(),
        };
        Ok(Measured {
            alias,
            may_hide_alias: is_long && stream.has_aliases,
            topic,
            is_alias_unknown,
            len,
            size,
            judged,
        })
    }

    /// Judges a PUBLISH, and chooses what is done about an excess; `None` if it may pass.
    pub(super) fn excess(
        &self,
        head: &PublishHead<'_>,
        measured: &Measured<'_>,
    ) -> Option<(Excess, OnOversize)> {
        let client = self.client.as_ref()?;
        let limits = self.guard.limits()?;
        let direction = head.from.direction();
        let is_judged_by_topic = || {
            limits.heeds_addresses(direction) && !limits.allow_anywhere(direction, measured.judged)
        };
        // The topic is needed, but not known.
        let missing = match measured.topic {
            Topic::Unread if !limits.allow_anywhere(direction, u64::MAX) => {
                let most = self.guard.max_control_size();
                Some((head.publish.properties_len, most, "--max-control-size"))
            }
            Topic::Forgotten(len) if measured.is_alias_unknown || is_judged_by_topic() => {
                Some((len, Aliases::LONGEST, "the topics kept for aliases"))
            }
            _ => None,
        };
        if let Some((size, most, rule)) = missing {
            let limit = Limit::new(ByteSize(most as u64), rule);
            let verdict = limits.weigh(&limit, u64::MAX);
            return Excess::of(verdict, size as u64).zip(Some(OnOversize::Reject));
        }
        let verdict = limits.judge(direction, measured.topic.text(), measured.judged);
        let excess = Excess::of(verdict, measured.size);
        if excess.is_some() || head.from == Side::Client {
            return excess.zip(Some(self.guard.on_oversize()));
        }
        // A packet over the receiver's own maximum is always dropped, whatever `--on-oversize` says
        // (MQTT 5.0 §3.1.2.11.4). Its length is the one that would be sent.
        let verdict = client.own_verdict(limits, measured.len);
        Excess::of(verdict, measured.len as u64).zip(Some(OnOversize::Reject))
    }
}

/// Bytes before the payload that are not counted if only the payload counts.
const LONGEST_HEAD: usize = 128 * 1024;

impl MessageSize {
    /// The size by this setting: the whole packet, the packet without its fixed header, or the payload.
    #[inline]
    pub(super) fn of(self, packet_len: usize, remaining_length: usize, payload_len: usize) -> u64 {
        let size = match self {
            Self::Packet => packet_len,
            Self::RemainingLength => remaining_length,
            Self::Payload => payload_len,
        };
        size as u64
    }
}
