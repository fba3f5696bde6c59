//! Refuses messages over their limit.

use parsers::amqp091::{Channel, MethodId, Reject, encode, message_ids};
use policy::{Action, Mode, OnOversize};

use super::Halt;
use super::channel::{ChannelMode, ChannelState, Fate, Nack, Refused, RefusedDelivery, Replies};
use super::connection::Connection;
use super::incoming::{ContentMethod, IncomingContent};
use super::returned::{Returned, marked_size};
use super::texts::{CloseReason, NOT_ALLOWED, single, text};
use crate::contract::{
    Escalation, Hints, MissedAnswer, Recorder, Refusal, RefusalReason, RefusedIds, Remedy, Retry,
    Side,
};
use crate::guard::{Circumstances, Excess};
use crate::quirks::libraries::NackHandling;
use crate::quirks::rabbitmq;
use crate::settings::repeats::{Attempt, PublisherKey};
use crate::walk::MAX_TO_SEND;

impl Connection {
    /// The excess of the message that an empty publish stands for, if sizegate has returned it.
    pub(super) fn resent_return(
        &mut self,
        incoming: &IncomingContent<'_>,
    ) -> Result<Option<Excess>, Halt> {
        let is_read = incoming.from == Side::Client
            && self.guard.refuses(Side::Client)
            && incoming.header.frame_len() <= self.guard.max_control_size();
        let (true, Some(limits), Some(state)) = (
            is_read,
            self.guard.limits(),
            self.channels.get(incoming.channel),
        ) else {
            return Ok(None);
        };

        Ok(marked_size(incoming.properties()?).map(|size| {
            let (_, limit) =
                incoming
                    .method
                    .address_and_limit(limits, &state.consumers, &mut self.address);
            let excess = match &self.guard.refusing_rate {
                Some(rate) if limit.allows(size) || limits.mode() == Mode::DryRun => {
                    Excess::of_rate(Mode::Enforce, size, rate.clone(), Retry::Late)
                }
                _ => Excess {
                    reason: RefusalReason::Size,
                    verdict: self.guard.verdict_on_excess(),
                    size,
                    limit: limit.clone(),
                },
            };
            // The log names `exchange/key`, without the slash that precedes the queue of a delivery.
            self.address.pop();
            excess
        }))
    }

    /// Refuses a message and drops it.
    #[cold]
    pub(super) fn refuse(
        &mut self,
        incoming: &IncomingContent<'_>,
        excess: &Excess,
        remedy: Option<Remedy>,
        recorder: &mut Recorder<'_>,
    ) -> Result<Fate, Halt> {
        let action = self.action(incoming, excess, remedy);
        let properties = match action {
            Action::Reject => self.properties(incoming)?,
            _ => NONE,
        };
        self.report(incoming, excess, remedy, recorder)?;

        let text = text(excess);
        let close_text = || format!("PRECONDITION_FAILED - {text}");
        let MethodId { class, method: id } = MethodId::BASIC_PUBLISH;
        let why = || Refused {
            text: close_text(),
            failed: match incoming.method {
                ContentMethod::Publish(_) => (class, id),
                _ => (0, 0),
            },
        };

        let channel = incoming.channel;
        let mut replies = Replies::default();
        match (action, incoming.method) {
            (Action::Close, _) => {
                let refused = self.refused_contents(incoming.from);
                match incoming.before {
                    0 => refused.add(channel),
                    _ => refused.add_with_method(channel),
                }
                let why = CloseReason::new(NOT_ALLOWED, close_text());
                self.end_for_oversize(incoming.from, why);
                return Err(Halt::Over);
            }
            (Action::Detach, _) => {
                self.refuse_channel(channel, why());
            }
            (Action::Reject, ContentMethod::Publish(publish)) => {
                // Some clients never read a return. Their permitted messages must not wait for that.
                let owed = &self.sides.client.stream;
                let is_omitted = owed.is_stalled && owed.to_send.len() > MAX_TO_SEND;
                if let Some(number) = self.count_nack(incoming, excess) {
                    // There is no basic.return, because aio-pika takes a returned message for a delivered one.
                    replies.nack = Some(Nack { number, why: why() });
                } else if !is_omitted {
                    let size = excess.size;
                    let reason = &*text;
                    let returned = Returned {
                        publish,
                        properties,
                        size,
                        reason,
                    };
                    returned.write(&mut replies.client, channel, self.frame_max);
                }
            }
            (Action::Reject, ContentMethod::Deliver(deliver)) => {
                // Headers that are too long to be read may be those of a stream.
                let is_unread = incoming.header.size as usize > self.guard.max_control_size();
                let is_of_stream = is_unread || rabbitmq::is_from_stream(properties);
                // RabbitMQ 3 closes the connection after a reject from a stream, which keeps its messages anyway.
                if is_of_stream {
                    encode::basic_ack(&mut replies.settles, channel, &single(deliver.delivery_tag));
                } else {
                    reject(&mut replies.settles, channel, deliver.delivery_tag);
                }

                let mode = self.channels.get(channel).map(|state| &state.mode);
                if matches!(mode, Some(ChannelMode::Tx(_))) {
                    replies.in_transaction = Some(RefusedDelivery {
                        consumer: deliver.consumer_tag.into(),
                        why: why(),
                        is_redelivered: deliver.redelivered,
                    });
                }
            }
            (Action::Reject, ContentMethod::GetOk(get_ok)) => {
                reject(&mut replies.settles, channel, get_ok.delivery_tag);
            }
            (Action::Reject, ContentMethod::Return) | (Action::Drop, _) => {}
        }

        if let (ContentMethod::GetOk(_), Some(state)) =
            (incoming.method, self.channels.get_mut(channel))
        {
            replies.dropped_get = state.consumers.drop_get_ok();
        }
        self.weigh(channel)?;
        Ok(Fate::Dropped(Box::new(replies)))
    }

    /// Records a message over its limit, with its hints for the log.
    #[cold]
    pub(super) fn report(
        &self,
        incoming: &IncomingContent<'_>,
        excess: &Excess,
        remedy: Option<Remedy>,
        recorder: &mut Recorder<'_>,
    ) -> Result<(), Halt> {
        // This comes first, because it may need more bytes.
        let is_read = incoming.header.frame_len() <= self.guard.max_control_size();
        let properties = is_read.then(|| incoming.properties()).transpose()?;
        let ids = properties.map_or_default(|it| RefusedIds::of(message_ids(it)));

        let action = self.action(incoming, excess, remedy);
        let mut hints = Hints {
            remedy,
            has_copies: !excess.is_denied() && incoming.method.has_copies(properties),
            ..Hints::default()
        };

        if let (Side::Client, Action::Reject, Some(state)) =
            (incoming.from, action, self.channels.get(incoming.channel))
        {
            if matches!(state.mode, ChannelMode::Plain) {
                hints.missed_answer = Some(MissedAnswer::Unconfirmed);
            } else {
                let ignores_nacks =
                    self.guard.library_quirks().nack_handling == NackHandling::Ignores;
                hints.missed_answer = ignores_nacks.then_some(MissedAnswer::Nacked);
                hints.is_job_at_risk = !state.jobs.is_empty();
            }
        }

        let state = self.channels.get(incoming.channel);
        // A worker often publishes on another channel than that of its jobs.
        hints.is_part_of_work = excess.is_by_rate()
            && (state.is_some_and(|it| matches!(it.mode, ChannelMode::Tx(_)))
                || self.channels.states().any(|it| !it.jobs.is_empty()));
        if let (OnOversize::Reject, Some(state)) = (self.guard.on_oversize(), state) {
            if action == Action::Drop && self.wants_no_answer(incoming, state) {
                hints.missed_answer = Some(MissedAnswer::Unconfirmed);
            }
            hints.escalation = match (action, incoming.method, &state.mode) {
                (Action::Detach, ..) => self.escalation(incoming, excess, state),
                (Action::Reject, ContentMethod::Deliver(_), ChannelMode::Tx(_)) => {
                    self.escalation_of_uncommitted_reject()
                }
                _ => None,
            };
        }

        let refusal = excess.to_refusal(incoming.from, action, Some(&self.address));
        let refusal = Refusal { ids, ..refusal };
        self.guard
            .over_limit(incoming.size, refusal, hints, recorder);
        Ok(())
    }

    /// Counts a refused publish, and returns the number for its nack. `None` if its channel has no confirms.
    fn count_nack(&mut self, incoming: &IncomingContent<'_>, excess: &Excess) -> Option<u64> {
        if let Some(attempt) = self.attempt(incoming, excess) {
            self.guard.settings().amqp091.note(attempt);
            self.streak = self.streak.with(attempt);
        }
        let state = self.channels.get_mut(incoming.channel)?;
        let ChannelMode::Confirm(confirms) = &mut state.mode else {
            return None;
        };
        Some(confirms.refuse())
    }

    /// The details of a refused publish on a channel with confirms. Its publisher may send it again in
    /// an endless loop.
    fn attempt(&self, incoming: &IncomingContent<'_>, excess: &Excess) -> Option<Attempt<'_>> {
        // Such a resend soon passes. Closing the channel would cost the later messages within the rate.
        if excess.reason == RefusalReason::Rate(Retry::Soon) {
            return None;
        }

        let state = self.channels.get(incoming.channel)?;
        let ChannelMode::Confirm(confirms) = &state.mode else {
            return None;
        };
        let knows = self.sides.client.stream.to_send.is_empty()
            && state.outbox.len(Side::Client) == 0
            && state.nack_wait.held().is_none();
        Some(Attempt {
            client: PublisherKey::of(&self.guard.identity()),
            address: &self.address,
            size: incoming.size,
            now: self.streak.now(),
            follows_nack: knows && confirms.is_right_after_refusal(),
        })
    }

    /// The property flags and properties, if they are needed: a returned publish contains them, and a
    /// delivery from a stream has a special header.
    fn properties<'a>(&self, incoming: &IncomingContent<'a>) -> Result<&'a [u8], Halt> {
        let state = self.channels.get(incoming.channel);
        let is_confirmed = state.is_some_and(|state| matches!(state.mode, ChannelMode::Confirm(_)));
        let is_needed = match incoming.method {
            ContentMethod::Publish(_) => !is_confirmed,
            ContentMethod::Deliver(_) => true,
            ContentMethod::GetOk(_) | ContentMethod::Return => false,
        };
        if !is_needed || incoming.header.size as usize > self.guard.max_control_size() {
            return Ok(NONE);
        }
        incoming.properties()
    }

    fn loops(&self, incoming: &IncomingContent<'_>, excess: &Excess) -> bool {
        let attempt = self.attempt(incoming, excess);
        attempt.is_some_and(|attempt| {
            self.streak.is_loop(attempt) || self.guard.settings().amqp091.is_loop(attempt)
        })
    }

    /// What the refusal of a publish needs if it would do harm on a channel that stays open.
    fn escalation(
        &self,
        incoming: &IncomingContent<'_>,
        excess: &Excess,
        state: &ChannelState,
    ) -> Option<Escalation> {
        let is_plain = matches!(state.mode, ChannelMode::Plain);
        let publish = Circumstances {
            is_in_transaction: matches!(state.mode, ChannelMode::Tx(_)),
            is_in_loop: self.loops(incoming, excess),
            has_job_at_stake: is_plain && !state.jobs.is_empty(),
            would_be_nacked: matches!(state.mode, ChannelMode::Confirm(_)),
            // The size is known before the first byte of the body.
            is_forwarded_in_part: false,
            blocks_its_consumer: false,
        };
        self.guard.escalation(publish)
    }

    /// What the refusal of a delivery in a transaction needs if it blocks its consumer.
    pub(super) fn escalation_of_uncommitted_reject(&self) -> Option<Escalation> {
        self.guard.escalation(Circumstances {
            blocks_its_consumer: true,
            ..Circumstances::default()
        })
    }

    /// Whether this is a publish for which nobody has asked for an answer. An unexpected return makes py-amqp fail a later
    /// publish, and rabbitmq-c lose the job of its next basic.get, also if the message has a reply-to.
    fn wants_no_answer(&self, incoming: &IncomingContent<'_>, state: &ChannelState) -> bool {
        matches!(incoming.method, ContentMethod::Publish(publish) if !publish.mandatory)
            && matches!(state.mode, ChannelMode::Plain)
            && !self.guard.insists_on_reject()
    }

    /// The action on a message over its limit.
    fn action(
        &self,
        incoming: &IncomingContent<'_>,
        excess: &Excess,
        remedy: Option<Remedy>,
    ) -> Action {
        let Some(state) = self.channels.get(incoming.channel) else {
            return Action::Drop;
        };

        match self.guard.on_oversize() {
            // A side has closed the connection, so no answer is possible.
            _ if self.sides.client.is_closed || self.sides.broker.is_closed => Action::Drop,
            OnOversize::Close => Action::Close,
            // The channel is closed, so no answer is possible.
            _ if !state.close_state.is_open() => Action::Drop,
            OnOversize::Detach => Action::Detach,
            // In this protocol, every kind of escalation closes the channel.
            _ if incoming.from == Side::Client
                && self.escalation(incoming, excess, state).is_some() =>
            {
                Action::Detach
            }
            // The client would publish a second return again too.
            _ if remedy == Some(Remedy::StopResending)
                && matches!(state.mode, ChannelMode::Plain) =>
            {
                Action::Drop
            }
            _ if self.wants_no_answer(incoming, state) => Action::Drop,
            _ if state.consumers.is_answered(&incoming.method) => Action::Reject,
            OnOversize::Reject => Action::Drop,
        }
    }
}

/// Rejects a delivery on the client's behalf, so that the broker does not deliver it again.
fn reject(out: &mut Vec<u8>, channel: Channel, delivery_tag: u64) {
    encode::basic_reject(
        out,
        channel,
        &Reject {
            delivery_tag,
            requeue: false,
        },
    );
}

/// The property flags of a content without properties.
const NONE: &[u8] = &[0, 0];
