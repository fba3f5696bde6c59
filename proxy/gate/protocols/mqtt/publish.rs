//! A PUBLISH of either side is judged by its topic and length, then forwarded, or dropped and answered.
//!
//! The topic alias is only read if it matters: if there is a limit, now or later, because the topic counts
//! towards the size; if the PUBLISH is refused; and after a refused PUBLISH set an alias.

use std::num::NonZeroU16;

use parsers::mqtt::{FixedHeader, Publish, QoS, publish_head};

use super::advertise::LONGEST_PACKET;
use super::aliases::ReceiverAlias;
use super::connection::Connection;
use super::ending::PACKET_TOO_LARGE;
use super::long_properties::LongProperties;
use super::measure::Measured;
use super::refuse::{Answer, SendClose};
use super::verdict::{action, message_size};
use super::{Halt, withhold};
use crate::contract::{Ceiling, Direction, Ending, Meter, Reason, Side};
use crate::guard::Excess;
use crate::policy::{OnOversize, Verdict};

/// A PUBLISH with a known topic.
#[derive(Clone, Copy)]
pub(super) struct PublishHead<'a> {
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
        from: Side,
        head: PublishHead<'_>,
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let (direction, stream) = match from {
            Side::Client => (Direction::ToBroker, &self.from_client),
            Side::Broker => (Direction::ToClient, &self.from_broker),
        };
        let limits = self.guard.limits().expect("a client has sent a CONNECT");
        let PublishHead {
            header, publish, ..
        } = head;
        let may_have_alias = stream.has_aliases && publish.properties_len > 0;
        let is_unlimited =
            || !self.guard.settings().may_change && limits.allow_anywhere(direction, u64::MAX);
        if may_have_alias && !(stream.aliases.is_none() && is_unlimited()) {
            return self.publish_with_properties(from, head, meter);
        }
        let size = message_size(self.guard.settings().mqtt.message_size, header, publish);
        let fits = from == Side::Client
            || self
                .client
                .as_ref()
                .is_some_and(|it| it.takes(header.packet_len()));
        match limits.judge(direction, publish.topic, size) {
            Verdict::Allowed if fits => {
                self.guard.admit(from, header.packet_len())?;
                meter.judged(direction, size, None, || publish.topic);
                self.passes(from, publish);
                Ok(header.packet_len())
            }
            _ => self.publish_with_properties(from, head, meter),
        }
    }

    /// Reads a PUBLISH whose properties matter: a topic alias, or properties added by the broker.
    #[inline(never)]
    fn publish_with_properties(
        &mut self,
        from: Side,
        head: PublishHead<'_>,
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let PublishHead {
            header, publish, ..
        } = head;
        let direction = match from {
            Side::Client => Direction::ToBroker,
            Side::Broker => Direction::ToClient,
        };
        let measured = self.measure(from, head)?;
        let excess = self.excess(from, head, &measured);
        let is_denied = excess
            .as_ref()
            .is_some_and(|(excess, _)| excess.is_denied());
        if !is_denied {
            self.guard.admit(from, measured.len)?;
        }
        let topic = || measured.topic.text();
        let refusal = excess.as_ref().map(|(excess, on_oversize)| {
            let client = self.client.as_ref();
            let takes_error = client.is_some_and(|it| it.takes_error(publish.qos));
            let action = action(*on_oversize, publish.qos, takes_error);
            excess.report(from, action, Some(topic()))
        });
        meter.judged(direction, measured.size, refusal, topic);
        let Measured {
            alias,
            may_hide_alias,
            is_alias_unknown,
            ..
        } = measured;
        if let Some(excess) = excess.filter(|_| is_denied) {
            return Err(self.refuse(from, head, alias, excess, may_hide_alias));
        }
        self.passes(from, publish);
        let alias_is_set = !publish.topic.is_empty();
        match alias {
            Some(alias) if is_alias_unknown => return Err(self.repair(from, head, alias, meter)),
            Some(alias) if alias_is_set => {
                let aliases = self.side(from).aliases.get_or_insert_default();
                aliases.set(alias, publish.topic, ReceiverAlias::Known);
            }
            None if may_hide_alias && alias_is_set => {
                let len = self.read_later(from, head, ReceiverAlias::Known, None);
                return Ok(len);
            }
            _ => {}
        }
        Ok(header.packet_len())
    }

    /// Records that a PUBLISH is forwarded.
    #[inline]
    fn passes(&mut self, from: Side, publish: &Publish<'_>) {
        if let QoS::AtLeastOnce(id) | QoS::ExactlyOnce(id) = publish.qos {
            // The identifier is in use again, and now the receiver knows it (MQTT 5.0 §4.3.3).
            self.side(from).refused.remove(id);
            if from == Side::Client {
                self.answers.forwarded();
            } else if let Some(broker_acks) = self.broker_acks() {
                broker_acks.sent(publish.qos);
            }
        }
    }

    /// Refuses a PUBLISH and decides how to answer it.
    #[cold]
    fn refuse(
        &mut self,
        from: Side,
        head: PublishHead<'_>,
        alias: Option<NonZeroU16>,
        (oversize, on_oversize): (Excess, OnOversize),
        may_hide_alias: bool,
    ) -> Halt {
        let PublishHead {
            header, publish, ..
        } = head;
        if on_oversize != OnOversize::Reject {
            let packet = self.close_packet(PACKET_TOO_LARGE, oversize.text());
            self.end(
                Ending::by(from, Reason::Oversize),
                when_to_close(from),
                packet,
            );
            return Halt::Over;
        }
        let answer = match publish.qos {
            QoS::AtMostOnce => None,
            QoS::AtLeastOnce(id) => Some(Answer::Puback { id, oversize }),
            QoS::ExactlyOnce(id) => Some(Answer::Pubrec {
                id,
                dup: publish.dup,
                oversize,
            }),
        };
        let answer = answer.map(Box::new);
        if may_hide_alias && !publish.topic.is_empty() {
            return Halt::drop(self.read_later(from, head, ReceiverAlias::Unknown, answer));
        }
        if let Some(alias) = alias.filter(|_| !publish.topic.is_empty()) {
            let aliases = self.side(from).aliases.get_or_insert_default();
            aliases.set(alias, publish.topic, ReceiverAlias::Unknown);
        }
        withhold(header.packet_len(), answer)
    }

    /// Starts to read the properties of a PUBLISH as they arrive. Returns the length of the bytes before
    /// them.
    #[cold]
    fn read_later(
        &mut self,
        from: Side,
        head: PublishHead<'_>,
        receiver: ReceiverAlias,
        owed: Option<Box<Answer>>,
    ) -> usize {
        let PublishHead {
            header, publish, ..
        } = head;
        self.side(from).long_properties = Some(Box::new(LongProperties {
            topic: publish.topic.into(),
            receiver,
            alias: None,
            left: publish.properties_len,
            payload_len: publish.payload_len,
            owed,
        }));
        publish.head_len(header) - publish.properties_len
    }

    /// Inserts the topic into a PUBLISH whose alias the receiver does not know.
    #[cold]
    fn repair(
        &mut self,
        from: Side,
        head: PublishHead<'_>,
        alias: NonZeroU16,
        meter: &mut Meter,
    ) -> Halt {
        let PublishHead {
            header,
            publish,
            packet,
        } = head;
        let mut octets = Vec::new();
        let stream = self.side(from);
        let known = stream.aliases.as_ref().and_then(|it| it.get(alias));
        let written = known.and_then(|(_, topic)| topic).and_then(|topic| {
            let properties = publish.properties(header, packet)?;
            publish_head(&mut octets, header, publish, topic, properties)
        });
        if written.is_none() {
            self.guard
                .record_exceeded(Ceiling::new("bytes of an MQTT packet", LONGEST_PACKET));
            let text = String::from("No packet is long enough for its topic");
            let packet = self.close_packet(PACKET_TOO_LARGE, text);
            self.end(
                Ending::by(from, Reason::Oversize),
                when_to_close(from),
                packet,
            );
            return Halt::Over;
        }
        if let Some(aliases) = &mut stream.aliases {
            aliases.receiver_knows(alias);
        }
        let len = octets.len() + publish.payload_len;
        self.guard.admitted(from, len, meter);
        Halt::replace(publish.head_len(header), octets, publish.payload_len)
    }
}

/// When a client may be sent the reason that its connection ends, by the side that caused it.
fn when_to_close(from: Side) -> SendClose {
    match from {
        Side::Client => SendClose::OnceAnswered,
        Side::Broker => SendClose::Now,
    }
}
