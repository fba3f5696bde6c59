//! Measures a PUBLISH as if it contained its topic, and without the properties that brokers add.

use std::num::NonZeroU16;

use parsers::mqtt::{Fault, FixedHeader, Publish, packet_len, publish_properties};
use policy::{ByteSize, Limit, Mode, OnOversize};

use super::aliases::{Aliases, ReceiverAlias};
use super::client::Client;
use super::peer::Peer;
use super::{Halt, MessageSize};
use crate::contract::Side;
use crate::guard::{Excess, Guard};

/// A PUBLISH with a known topic.
#[derive(Clone, Copy)]
pub(super) struct PublishHead<'a> {
    pub(super) from: Side,
    pub(super) header: &'a FixedHeader,
    pub(super) publish: &'a Publish<'a>,
    /// The bytes of the packet that have arrived, possibly with later packets.
    pub(super) packet: &'a [u8],
}

/// A PUBLISH with its sizes.
pub(super) struct Measured<'a> {
    pub(super) alias: AliasUse,
    pub(super) topic: Topic<'a>,
    /// Its length in bytes as it is sent to the receiver.
    pub(super) len: usize,
    /// Its size, as configured.
    pub(super) size: u64,
    /// The size that limits apply to. For a message from the broker, this is the size that its publisher
    /// sent.
    judged: u64,
}

/// What a PUBLISH does with topic aliases.
#[derive(Clone, Copy)]
pub(super) enum AliasUse {
    /// It has no alias, or one that was never set.
    None,
    /// It uses an alias that its receiver was sent, and whose topics so far have had this lowest limit.
    Uses(NonZeroU16, u32),
    /// It assigns its topic to this alias.
    Sets(NonZeroU16),
    /// It may do that in properties that are too long to be read at once.
    MaySet,
    /// It uses an alias that its receiver may not know.
    NeedsRepair(NonZeroU16),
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

impl<'a> Measured<'a> {
    /// Measures a PUBLISH once its properties have arrived.
    pub(super) fn of(
        head: &PublishHead<'a>,
        sender: &'a Peer,
        guard: &Guard,
    ) -> Result<Self, Halt> {
        let PublishHead {
            from,
            header,
            publish,
            packet,
        } = *head;

        let (topic, alias) = topic(head, sender, guard)?;
        // The bytes that an alias has saved.
        let topic_len = match topic {
            Topic::Known(topic) => topic.len() - publish.topic.len(),
            Topic::Forgotten(len) => len,
            Topic::Unread => 0,
        };
        let whole = header.remaining_length + topic_len;
        let whole_len = match topic_len {
            0 => header.packet_len(),
            _ => packet_len(whole),
        };

        let counts = guard.settings().mqtt.message_size;
        // Properties can be as long as a packet. Without this, a limit for payloads could be evaded with
        // them.
        let beyond = publish.head_len(header).saturating_sub(LONGEST_HEAD);
        let size = match counts_topics(guard, from) {
            true => counts.of(whole_len, whole, publish.payload_len.max(beyond)),
            // The alias may have been read only for the log, and following a client must not change its metrics.
            false => counts.of(
                header.packet_len(),
                header.remaining_length,
                publish.payload_len,
            ),
        };

        let judged = match from {
            Side::Client => size,
            Side::Broker => {
                let publishers = publish.publishers_len(header, packet) + topic_len;
                counts.of(packet_len(publishers), publishers, publish.payload_len)
            }
        };

        // EMQX skips the alias of a PUBLISH beyond its own rate, so it may still have an earlier topic with a lower limit.
        // mosquitto, RabbitMQ and Artemis set the alias before any such check.
        let alias = match alias {
            AliasUse::Uses(alias, lowest) if judged > lowest.into() => AliasUse::NeedsRepair(alias),
            alias => alias,
        };

        let len = match alias {
            AliasUse::NeedsRepair(_) => whole_len,
            _ => header.packet_len(),
        };
        Ok(Self {
            alias,
            topic,
            len,
            size,
            judged,
        })
    }

    /// Judges a PUBLISH, and chooses what is done about an excess; `None` if it may pass.
    pub(super) fn excess(
        &self,
        head: &PublishHead<'_>,
        client: &Client,
        guard: &Guard,
    ) -> Option<(Excess, OnOversize)> {
        let limits = guard.limits()?;
        let direction = head.from.direction();
        let is_judged_by_topic =
            || limits.heeds_addresses(direction) && !limits.allow_anywhere(direction, self.judged);
        let needs_repair = matches!(self.alias, AliasUse::NeedsRepair(_));

        // The topic is needed, but not known.
        let missing = match self.topic {
            Topic::Unread if !limits.allow_anywhere(direction, u64::MAX) => {
                let most = guard.max_control_size();
                Some((head.publish.properties_len, most, "--max-control-size"))
            }
            Topic::Forgotten(len) if needs_repair || is_judged_by_topic() => {
                Some((len, Aliases::LONGEST, "the topics kept for aliases"))
            }
            _ => None,
        };
        if let Some((size, most, rule)) = missing {
            let limit = Limit::new(ByteSize(most as u64), rule);
            let verdict = limits.weigh(&limit, u64::MAX);
            return Excess::of(verdict, size as u64).zip(Some(OnOversize::Reject));
        }

        let verdict = match self.topic.text() {
            // A broker that accepts such a message has found its topic elsewhere, as in an alias of an earlier connection.
            b"" if head.from == Side::Client => {
                limits.weigh(limits.smallest(direction), self.judged)
            }
            topic => limits.judge(direction, topic, self.judged),
        };
        let excess = Excess::of(verdict, self.size);
        if excess.is_some() || head.from == Side::Client {
            return excess.zip(Some(guard.on_oversize()));
        }

        // A packet over the receiver's own maximum is always dropped, whatever `--on-oversize` says
        // (MQTT 5.0 §3.1.2.11.4). Its length is the one that would be sent.
        let verdict = client.own_verdict(limits, self.len);
        Excess::of(verdict, self.len as u64).zip(Some(OnOversize::Reject))
    }
}

/// The limit to remember for the topic of a side's alias: the enforced one, if another topic could have a higher one.
pub(super) fn limit_of_alias(guard: &Guard, from: Side, topic: &[u8]) -> u32 {
    match guard.limits() {
        Some(limits)
            if from == Side::Client
                && guard.heeds_addresses(from)
                && limits.mode() == Mode::Enforce =>
        {
            let ceiling = limits.limit(from.direction(), topic).ceiling();
            ceiling.try_into().unwrap_or(u32::MAX)
        }
        _ => u32::MAX,
    }
}

/// Whether the topic behind an alias counts towards the size, because there is a limit, now or after a reload.
#[inline]
pub(super) fn counts_topics(guard: &Guard, from: Side) -> bool {
    guard.settings().may_change || guard.has_limit(from) || guard.has_refusing_rate(from)
}

/// Finds the topic of a PUBLISH, which may stand behind an alias.
fn topic<'a>(
    head: &PublishHead<'a>,
    sender: &'a Peer,
    guard: &Guard,
) -> Result<(Topic<'a>, AliasUse), Halt> {
    let publish = head.publish;
    let own = Topic::Known(publish.topic);
    if publish.properties_len > guard.max_control_size() {
        return Ok(match publish.topic {
            _ if !sender.has_aliases => (own, AliasUse::None),
            [] => (Topic::Unread, AliasUse::None),
            _ => (own, AliasUse::MaySet),
        });
    }

    if publish.properties_len == 0 {
        return Ok((own, AliasUse::None));
    }
    let properties = publish.properties(head.header, head.packet);
    let properties = properties.ok_or(Halt::NeedMore(publish.head_len(head.header)))?;
    let read = publish_properties(properties);
    if read.len < properties.len() && head.from == Side::Client {
        return Err(Fault::UnreadableProperty.into());
    }
    if read.has_second_alias && head.from == Side::Client {
        return Err(Fault::SecondAlias.into());
    }

    let Some(alias) = read.topic_alias().filter(|_| sender.has_aliases) else {
        return Ok((own, AliasUse::None));
    };
    if !publish.topic.is_empty() {
        return Ok((own, AliasUse::Sets(alias)));
    }

    let Some((known, kept)) = sender
        .aliases
        .as_ref()
        .and_then(|aliases| aliases.get(alias))
    else {
        // The alias was never set, so the message keeps its empty topic.
        return Ok((own, AliasUse::None));
    };
    let topic = kept.map_or(Topic::Forgotten(known.topic_len.into()), Topic::Known);
    Ok(match known.receiver {
        ReceiverAlias::Known => (topic, AliasUse::Uses(alias, known.lowest_limit)),
        ReceiverAlias::Unknown => (topic, AliasUse::NeedsRepair(alias)),
    })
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
