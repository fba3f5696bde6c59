//! A PUBLISH of either side is judged by its topic and length, then forwarded, or dropped and answered.
//!
//! The properties, with the topic alias, are read only in these cases:
//!
//! - There is a limit, now or after a reload, because the topic counts towards the size.
//! - The log follows the client.
//! - A refused PUBLISH has set an alias.

use std::num::NonZeroU16;

use parsers::mqtt::{Publish, QoS, publish_head};
use policy::{Action, OnOversize, Verdict};

use super::connection::Connection;
use super::measure::{AliasUse, Measured, PublishHead, counts_topics, limit_of_alias};
use super::peer::{Fate, LongProperties, PacketRest};
use super::refuse::Answer;
use super::{Halt, LONGEST_PACKET};
use crate::contract::{Ceiling, Hints, Recorder, Side, VerdictKind};
use crate::guard::Excess;
use crate::settings::releases::Refused;
use crate::walk::LastFrame;

impl Connection {
    /// Reads a PUBLISH. Returns its length if it is forwarded.
    #[inline]
    pub(super) fn publish(
        &mut self,
        head: &PublishHead<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let from = head.from;
        let publish = head.publish;
        let len = head.header.packet_len();
        let direction = from.direction();
        let stream = self.sides.of(from);
        let limits = self.guard.limits().expect("a client has sent a CONNECT");

        // Reading the properties costs time, so a message with an alias takes the long way only if its topic matters.
        let may_have_alias = stream.has_aliases && publish.properties_len > 0;
        let needs_topic = || counts_topics(&self.guard, from) || limits.is_debugged();
        if may_have_alias && (stream.aliases.is_some() || needs_topic())
            || publish.topic.is_empty() && needs_topic()
        {
            return self.judge_with_properties(head, recorder);
        }

        let counts = self.guard.settings().mqtt.message_size;
        let size = counts.of(len, head.header.remaining_length, publish.payload_len);
        // A client can announce a Maximum Packet Size of its own, which applies beside the operator's limit.
        let fits = from == Side::Client || self.client.as_ref().is_some_and(|it| it.takes(len));
        let verdict = limits.judge(direction, publish.topic, size);
        if !matches!(verdict, Verdict::Allowed) || !fits {
            return self.judge_with_properties(head, recorder);
        }

        // Before the broker has accepted the client, only a few bytes may pass. The packet may then be read again, so
        // nothing is counted before this line.
        self.guard.admit(from, len)?;
        if self.guard.has_refusing_rate(from) {
            if recorder.exceeded_rate(len as u64).is_some() {
                return self.judge_with_properties(head, recorder);
            }
            recorder.charge_rates(1, len as u64);
        }
        if recorder.wants(direction, size) {
            self.report_allowed(from, publish.topic, size, recorder);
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

    /// Decides on a PUBLISH that may be over its limit, or that may have a topic alias. Every refusal begins here.
    /// Its properties are read, because an alias, or what the broker has added, can change the verdict.
    #[inline(never)]
    fn judge_with_properties(
        &mut self,
        head: &PublishHead<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let measured = Measured::of(head, self.sides.of(head.from), &self.guard)?;
        let mut excess =
            (self.client.as_ref()).and_then(|client| measured.excess(head, client, &self.guard));
        let has_rate = self.guard.has_refusing_rate(head.from);
        let len = head.header.packet_len() as u64;
        if has_rate && !excess.as_ref().is_some_and(|(it, _)| it.is_denied()) {
            let by_size = excess.map(|(excess, _)| excess);
            let judged = self
                .guard
                .judge_by_rate(by_size, measured.size, len, recorder);
            excess = judged.map(|excess| match excess.is_by_rate() {
                // A close would cost the messages in flight, and paho would resend the same batch without end.
                true => (excess, OnOversize::Reject),
                false => (excess, self.guard.on_oversize()),
            });
        }

        // A refused packet never reaches the broker, so it need not wait for the broker to accept the client.
        if !excess
            .as_ref()
            .is_some_and(|(excess, _)| excess.is_denied())
        {
            self.guard.admit(head.from, measured.len)?;
        }

        if has_rate && excess.as_ref().is_none_or(|(it, _)| it.is_charged()) {
            recorder.charge_rates(1, len);
        }
        self.report(head, &measured, excess.as_ref(), recorder);
        let Measured { size, alias, .. } = measured;
        let fate = match excess {
            None => Fate::Forwarded {
                uncounted: Some(size),
            },
            // A dry run forwards the message, and its report has counted it.
            Some((excess, _)) if !excess.is_denied() => Fate::Forwarded { uncounted: None },
            Some((excess, OnOversize::Reject)) => Fate::Refused {
                answer: answer(head.publish, excess),
            },
            Some((excess, OnOversize::Detach | OnOversize::Close)) => {
                // This packet is logged as refused, so its rest is no loss.
                self.sides.of_mut(head.from).ends_with_refusal = true;
                return Err(self.too_large(head.from, excess.text()));
            }
        };

        // The connection may break before the last byte of the message.
        if let (Side::Client, QoS::ExactlyOnce(id), Fate::Refused { .. }) =
            (head.from, head.publish.qos, &fate)
        {
            match head.publish.dup {
                true => self.record_refused(id, Refused::Repeat),
                false => self.record_refused(id, Refused::FirstAttempt),
            }
        }

        self.carry_out(head, alias, fate, recorder)
    }

    /// Reports the verdict on a PUBLISH to the observer.
    fn report(
        &self,
        head: &PublishHead<'_>,
        measured: &Measured<'_>,
        excess: Option<&(Excess, OnOversize)>,
        recorder: &mut Recorder<'_>,
    ) {
        let topic = measured.topic.text();
        let Some((excess, on_oversize)) = excess else {
            return self.report_allowed(head.from, topic, measured.size, recorder);
        };
        let qos = head.publish.qos;
        let takes_error = self
            .client
            .as_ref()
            .is_some_and(|client| client.takes_error(qos));
        let refusal = excess.to_refusal(
            head.from,
            action(*on_oversize, qos, takes_error),
            Some(topic),
        );
        self.guard
            .over_limit(measured.size, refusal, Hints::default(), recorder);
    }

    /// Shows an allowed PUBLISH to the observer, if that asks for it.
    #[inline(always)]
    fn report_allowed(&self, from: Side, topic: &[u8], size: u64, recorder: &mut Recorder<'_>) {
        let limits = self.guard.limits().expect("a client has sent a CONNECT");
        let direction = from.direction();
        recorder.allowed(limits, direction, size, move || {
            (topic, limits.limit(direction, topic))
        });
    }

    /// Forwards or drops a PUBLISH, and keeps track of its topic alias.
    fn carry_out(
        &mut self,
        head: &PublishHead<'_>,
        alias: AliasUse,
        fate: Fate,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let PublishHead {
            from,
            header,
            publish,
            packet,
        } = *head;

        if fate.is_forwarded() {
            self.passes(head);
        }
        let limit = || limit_of_alias(&self.guard, from, publish.topic);
        let peer = self.sides.of_mut(from);
        peer.begin_publish(&fate);
        if let AliasUse::MaySet = alias {
            // Further calls read the properties, and the last of them ends the PUBLISH.
            let before_properties = fate.of_part(publish.head_len(header) - publish.properties_len);
            let properties = LongProperties::new(publish, limit(), fate);
            peer.rest = Some(Box::new(PacketRest::Publish(properties)));
            return before_properties;
        }

        // The sender will use the alias even if this packet is refused.
        if let AliasUse::Sets(alias) = alias {
            peer.set_alias(alias, publish.topic, limit(), &fate);
        }

        let len = peer.end_publish(
            fate,
            from.direction(),
            header.packet_len(),
            packet,
            recorder,
        )?;
        match alias {
            AliasUse::NeedsRepair(alias) => Err(self.repair(head, alias, recorder)),
            AliasUse::None | AliasUse::Uses(..) | AliasUse::Sets(_) | AliasUse::MaySet => Ok(len),
        }
    }

    /// Inserts the topic into a PUBLISH whose alias the receiver may not know.
    ///
    /// Usually, the PUBLISH that set the alias was refused. So the sender believes that the alias is set, but the receiver
    /// has never seen its topic.
    #[cold]
    fn repair(
        &mut self,
        head: &PublishHead<'_>,
        alias: NonZeroU16,
        recorder: &mut Recorder<'_>,
    ) -> Halt {
        let PublishHead {
            from,
            header,
            publish,
            packet,
        } = *head;

        let mut bytes = Vec::new();
        let sender = self.sides.of_mut(from);
        let known = sender.aliases.as_ref().and_then(|it| it.get(alias));
        let written = known.and_then(|(_, topic)| topic).and_then(|topic| {
            let properties = publish.properties(header, packet)?;
            publish_head(&mut bytes, header, publish, topic, properties)
        });
        // With its topic, the packet would be longer than MQTT allows.
        if written.is_none() {
            sender.walk.abandon_frame();
            self.guard
                .record_exceeded(Ceiling::new("bytes of an MQTT packet", LONGEST_PACKET));
            return self.too_large(from, "No packet is long enough for its topic".into());
        }

        if let Some(aliases) = &mut sender.aliases {
            aliases.receiver_knows(alias);
        }
        let len = bytes.len() + publish.payload_len;
        self.guard.admitted(from, len, recorder);
        Halt::replace(publish.head_len(header), bytes, publish.payload_len)
    }

    /// Records that a PUBLISH is forwarded.
    #[inline]
    fn passes(&mut self, head: &PublishHead<'_>) {
        let from = head.from;
        let publish = head.publish;
        if let QoS::AtLeastOnce(id) | QoS::ExactlyOnce(id) = publish.qos {
            // The identifier is in use again, and now the receiver knows it (MQTT 5.0 §4.3.3).
            self.sides.of_mut(from).refused.remove(id);
            // Acknowledgements must keep their order, so sizegate's own have to know which others are still due.
            if from == Side::Client {
                self.answers.forwarded();
                if let QoS::ExactlyOnce(_) = publish.qos {
                    self.forwarded_qos_2.add(id);
                }
            } else {
                self.open_deliveries = self.open_deliveries.saturating_add(1);
                if let Some(broker_acks) = self.broker_acks() {
                    broker_acks.sent(publish.qos);
                }
            }
        }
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
