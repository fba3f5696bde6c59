//! A PUBLISH of either side is judged by its topic and length, then forwarded, or dropped and answered.
//!
//! The topic alias is only read if it matters: if there is a limit, now or later, because the topic counts
//! towards the size; if the log follows the client; and after a refused PUBLISH set an alias.

use std::num::NonZeroU16;

use parsers::mqtt::{FixedHeader, Publish, QoS, publish_head};

use super::Halt;
use super::aliases::ReceiverAlias;
use super::connection::Connection;
use super::from_broker::LONGEST_PACKET;
use super::peer::LongProperties;
use super::refuse::Answer;
use crate::contract::{Ceiling, Hints, Meter, Recorder, Side, VerdictKind};
use crate::guard::Excess;
use crate::policy::{Action, OnOversize, Verdict};
use crate::quirks::paho_java_5::LongDelivery;
use crate::walk::LastFrame;

/// A PUBLISH with a known topic.
#[derive(Clone, Copy)]
pub(super) struct PublishHead<'a> {
    pub(super) from: Side,
    pub(super) header: &'a FixedHeader,
    pub(super) publish: &'a Publish<'a>,
    /// The bytes of the packet that have arrived, possibly with later packets.
    pub(super) packet: &'a [u8],
}

impl Connection {
    /// Reads a PUBLISH. Returns its length if it is forwarded.
    #[inline]
    pub(super) fn publish(
        &mut self,
        head: &PublishHead<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let (from, publish, len) = (head.from, head.publish, head.header.packet_len());
        let (direction, stream) = (from.direction(), self.sides.of(from));
        let limits = self.guard.limits().expect("a client has sent a CONNECT");
        let may_have_alias = stream.has_aliases && publish.properties_len > 0;
        let needs_topic = || {
            let has_limit = !limits.allow_anywhere(direction, u64::MAX);
            has_limit || self.guard.settings().may_change || limits.is_debugged()
        };
        if may_have_alias && (stream.aliases.is_some() || needs_topic()) {
            return self.publish_in_full(head, recorder);
        }
        let counts = self.guard.settings().mqtt.message_size;
        let size = counts.of(len, head.header.remaining_length, publish.payload_len);
        let fits = from == Side::Client || self.client.as_ref().is_some_and(|it| it.takes(len));
        let verdict = limits.judge(direction, publish.topic, size);
        if !matches!(verdict, Verdict::Allowed) || !fits {
            return self.publish_in_full(head, recorder);
        }
        self.guard.admit(from, len)?;
        if recorder.wants(direction, size) {
            self.show(head, size, recorder);
        }
        // Most packets are whole, and need no record between their first and their last byte.
        if LastFrame::of(len, head.packet) == LastFrame::Whole {
            recorder.message(direction, VerdictKind::Allowed, size);
        } else {
            let unfinished = &mut self.sides.of_mut(from).walk.unfinished;
            unfinished.begin();
            unfinished.end(direction, size, LastFrame::Partial, recorder);
        }
        self.passes(head);
        Ok(len)
    }

    /// Shows an allowed PUBLISH to the observer. Inlined, this would cost each message some instructions.
    #[cold]
    #[inline(never)]
    fn show(&self, head: &PublishHead<'_>, size: u64, recorder: &mut Recorder<'_>) {
        let limits = self.guard.limits().expect("a client has sent a CONNECT");
        let (direction, topic) = (head.from.direction(), head.publish.topic);
        let find = || (topic, limits.limit(direction, topic));
        recorder.allowed(limits, direction, size, find);
    }

    /// Decides on a PUBLISH that may be over its limit, or that may have a topic alias. Every refusal begins here.
    /// `measure` reads its properties, because an alias, or what the broker has added, can change the verdict.
    #[inline(never)]
    fn publish_in_full(
        &mut self,
        head: &PublishHead<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let (from, publish) = (head.from, head.publish);
        let measured = self.measure(head)?;
        let excess = self.excess(head, &measured);
        let is_denied = excess.as_ref().is_some_and(|(it, _)| it.is_denied());
        if !is_denied {
            self.guard.admit(from, measured.len)?;
        }
        let (direction, size, topic) = (from.direction(), measured.size, measured.topic.text());
        let limits = self.guard.limits().expect("a client has sent a CONNECT");
        if let Some((excess, on_oversize)) = &excess {
            let client = self.client.as_ref();
            let takes_error = client.is_some_and(|it| it.takes_error(publish.qos));
            let action = action(*on_oversize, publish.qos, takes_error);
            let refusal = excess.to_refusal(from, action, Some(topic));
            self.guard
                .over_limit(size, refusal, Hints::default(), recorder);
        } else {
            let find = || (topic, limits.limit(direction, topic));
            recorder.allowed(limits, direction, size, find);
        }
        let uncounted = excess.is_none().then_some(size);
        let (alias, may_hide_alias) = (measured.alias, measured.may_hide_alias);
        let is_alias_unknown = measured.is_alias_unknown;
        // Long properties are read in further calls, and the last of them ends the message.
        let ends_later = may_hide_alias && !publish.topic.is_empty();
        if uncounted.is_some() {
            let unfinished = &mut self.sides.of_mut(from).walk.unfinished;
            unfinished.begin();
            if !ends_later {
                let frame = LastFrame::of(head.header.packet_len(), head.packet);
                unfinished.end(direction, size, frame, recorder);
            }
        }
        let (receiver, mut owed) = match excess.filter(|_| is_denied) {
            Some((excess, OnOversize::Reject)) => (ReceiverAlias::Unknown, answer(publish, excess)),
            Some((excess, _)) => {
                self.sides.of_mut(from).ends_with_refusal = true;
                return Err(self.too_large(from, excess.text()));
            }
            None => {
                self.passes(head);
                if let Some(alias) = alias.filter(|_| is_alias_unknown) {
                    return Err(self.repair(head, alias, recorder));
                }
                (ReceiverAlias::Known, None)
            }
        };
        let (peer, mut len) = (self.sides.of_mut(from), head.header.packet_len());
        match alias {
            _ if publish.topic.is_empty() => {}
            Some(alias) => {
                let aliases = peer.aliases.get_or_insert_default();
                aliases.set(alias, publish.topic, receiver);
            }
            None if ends_later => {
                len = publish.head_len(head.header) - publish.properties_len;
                peer.long_properties = Some(Box::new(LongProperties {
                    topic: publish.topic.into(),
                    receiver,
                    alias: None,
                    left: publish.properties_len,
                    payload_len: publish.payload_len,
                    uncounted,
                    owed: owed.take(),
                }));
            }
            None => {}
        }
        match receiver {
            ReceiverAlias::Known => Ok(len),
            ReceiverAlias::Unknown => Err(Halt::withhold(len, owed)),
        }
    }

    /// Records that a PUBLISH is forwarded.
    #[inline]
    fn passes(&mut self, head: &PublishHead<'_>) {
        let (from, publish, len) = (head.from, head.publish, head.header.packet_len());
        if from == Side::Broker && len > self.watched_from as usize {
            let advertised = std::mem::replace(&mut self.watched_from, u32::MAX);
            self.long_delivery = Some(Box::new(LongDelivery::new(
                len,
                advertised as usize,
                publish.qos,
            )));
        }
        if let QoS::AtLeastOnce(id) | QoS::ExactlyOnce(id) = publish.qos {
            // The identifier is in use again, and now the receiver knows it (MQTT 5.0 §4.3.3).
            self.sides.of_mut(from).refused.remove(id);
            if from == Side::Client {
                self.answers.forwarded();
            } else if let Some(broker_acks) = self.broker_acks() {
                broker_acks.sent(publish.qos);
            }
        }
    }

    /// Inserts the topic into a PUBLISH whose alias the receiver does not know.
    #[cold]
    fn repair(&mut self, head: &PublishHead<'_>, alias: NonZeroU16, meter: &mut Meter) -> Halt {
        let (from, header, publish, packet) = (head.from, head.header, head.publish, head.packet);
        let mut octets = Vec::new();
        let stream = self.sides.of_mut(from);
        let known = stream.aliases.as_ref().and_then(|it| it.get(alias));
        let written = known.and_then(|(_, topic)| topic).and_then(|topic| {
            let properties = publish.properties(header, packet)?;
            publish_head(&mut octets, header, publish, topic, properties)
        });
        if written.is_none() {
            stream.walk.abandon_frame();
            self.guard
                .record_exceeded(Ceiling::new("bytes of an MQTT packet", LONGEST_PACKET));
            return self.too_large(from, "No packet is long enough for its topic".into());
        }
        if let Some(aliases) = &mut stream.aliases {
            aliases.receiver_knows(alias);
        }
        let len = octets.len() + publish.payload_len;
        self.guard.admitted(from, len, meter);
        Halt::replace(publish.head_len(header), octets, publish.payload_len)
    }
}

/// The action on a refused PUBLISH, as its sender sees it.
///
/// MQTT has no links or channels, so `detach` is `close`. MQTT 3.x can only acknowledge a dropped
/// message as a success, and that counts as a drop.
fn action(on_oversize: OnOversize, qos: QoS, takes_error: bool) -> Action {
    match (on_oversize, qos) {
        (OnOversize::Detach | OnOversize::Close, _) => Action::Close,
        (OnOversize::Reject, QoS::AtLeastOnce(_) | QoS::ExactlyOnce(_)) if takes_error => {
            Action::Reject
        }
        (OnOversize::Reject, _) => Action::Drop,
    }
}

/// The answer to a refused PUBLISH, if its sender expects one.
fn answer(publish: &Publish<'_>, oversize: Excess) -> Option<Box<Answer>> {
    let dup = publish.dup;
    Some(Box::new(match publish.qos {
        QoS::AtMostOnce => return None,
        QoS::AtLeastOnce(id) => Answer::Puback { id, oversize },
        QoS::ExactlyOnce(id) => Answer::Pubrec { id, dup, oversize },
    }))
}
