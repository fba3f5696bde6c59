//! Refuses messages over their limit.

use parsers::amqp091::{Ack, MethodId, Reject, Return, encode, headers};

use super::Halt;
use super::channel::{ChannelMode, ChannelState, CloseState, Fate, Refused, Replies};
use super::connection::Connection;
use super::consumers::Acknowledges;
use super::incoming::{ContentMethod, IncomingContent};
use super::refuse::{CONTENT_TOO_LARGE, CloseReason, precondition_failed, text};
use crate::contract::{Meter, Reason, Side};
use crate::guard::Excess;
use crate::policy::{Action, OnOversize};
use crate::settings::repeats::{Attempt, PublisherKey};
use crate::walk::MAX_TO_SEND;

impl Connection {
    /// Refuses a message and drops it.
    #[cold]
    pub(super) fn refuse(
        &mut self,
        incoming: &IncomingContent<'_>,
        excess: &Excess,
        meter: &mut Meter,
    ) -> Result<Fate, Halt> {
        let action = self.action(incoming);
        let properties = match action {
            Action::Reject => self.properties(incoming)?,
            _ => NONE,
        };
        let refusal = excess.report(incoming.from, action, Some(&self.address));
        meter.judged(refusal.direction, incoming.size, Some(refusal), || "");
        let text = text(incoming.size, &excess.limit);
        let mut replies = Replies::default();
        match (action, incoming.method) {
            (Action::Close, _) => {
                let why = CloseReason::Refused(precondition_failed(&text));
                self.end_if_accepted(incoming.from, Reason::Oversize, why);
                return Err(Halt::Over);
            }
            (Action::Detach, method) => {
                let failed = match method {
                    ContentMethod::Publish(_) => MethodId::BASIC_PUBLISH,
                    _ => MethodId {
                        class: 0,
                        method: 0,
                    },
                };
                let refused = Refused {
                    text: precondition_failed(&text),
                    failed: (failed.class, failed.method),
                };
                self.refuse_channel(incoming.channel, refused);
            }
            (Action::Reject, ContentMethod::Publish(publish)) => {
                // Some clients never read a return. Their permitted messages must not wait for that.
                let owed = &self.sides.client.stream;
                let is_omitted = owed.is_stalled && owed.to_send.len() > MAX_TO_SEND;
                if !self.nack(incoming, &mut replies) && !is_omitted {
                    let returned = Return {
                        reply_code: CONTENT_TOO_LARGE,
                        reply_text: text.as_bytes(),
                        exchange: publish.exchange,
                        routing_key: publish.routing_key,
                    };
                    encode::basic_return(&mut replies.client, incoming.channel, &returned);
                    encode::content_header(&mut replies.client, incoming.channel, 0, properties);
                }
            }
            (Action::Reject, ContentMethod::Deliver(deliver)) => {
                // Headers that are too long to be read may be those of a stream.
                let is_unread =
                    u64::from(incoming.header.size) > self.guard.settings().max_control_size.0;
                let headers = headers(properties);
                let is_of_stream = is_unread || headers.is_some_and(|it| it.has(STREAM_OFFSET));
                settle(incoming, deliver.delivery_tag, is_of_stream, &mut replies);
            }
            (Action::Reject, ContentMethod::GetOk(get_ok)) => {
                settle(incoming, get_ok.delivery_tag, false, &mut replies);
            }
            (Action::Reject, ContentMethod::Return) | (Action::Drop, _) => {}
        }
        if let (ContentMethod::GetOk(_), Some(state)) =
            (incoming.method, self.channels.get_mut(&incoming.channel))
        {
            replies.dropped_get = state.consumers.drop_get_ok();
        }
        self.weigh(incoming.channel)?;
        Ok(Fate::Dropped(Box::new(replies)))
    }

    /// Nacks a refused publish. Returns `false` if its channel has no confirms.
    ///
    /// There is no basic.return, because aio-pika takes a returned message for a delivered one.
    fn nack(&mut self, incoming: &IncomingContent<'_>, replies: &mut Replies) -> bool {
        if let Some(attempt) = self.attempt(incoming) {
            self.guard.settings().amqp091.note(attempt);
            self.streak = self.streak.with(attempt);
        }
        let Some(state) = self.channels.get_mut(&incoming.channel) else {
            return false;
        };
        let ChannelMode::Confirm(confirms) = &mut state.mode else {
            return false;
        };
        let number = confirms.refuse();
        state.last_nacked = number;
        let nack = Ack {
            delivery_tag: number,
            multiple: false,
        };
        encode::basic_nack(&mut replies.client, incoming.channel, &nack);
        true
    }

    /// The details of a refused publish on a channel with confirms. Its publisher may send it again in
    /// an endless loop.
    fn attempt(&self, incoming: &IncomingContent<'_>) -> Option<Attempt<'_>> {
        let state = self.channels.get(&incoming.channel)?;
        let ChannelMode::Confirm(confirms) = &state.mode else {
            return None;
        };
        let knows = self.sides.client.stream.to_send.is_empty() && state.parked.client.is_empty();
        Some(Attempt {
            client: PublisherKey::of(&self.guard.identity()),
            address: &self.address,
            size: incoming.size,
            now: self.streak.now(),
            follows_nack: knows && confirms.published() == state.last_nacked,
        })
    }

    /// The property flags and properties, if they are needed: a returned publish contains them, and a
    /// delivery from a stream has a special header.
    fn properties<'a>(&self, incoming: &IncomingContent<'a>) -> Result<&'a [u8], Halt> {
        let state = self.channels.get(&incoming.channel);
        let is_confirmed = state.is_some_and(|state| matches!(state.mode, ChannelMode::Confirm(_)));
        let most = match incoming.method {
            ContentMethod::Publish(_) if !is_confirmed => MOST_RETURNED,
            ContentMethod::Deliver(_) => self.guard.settings().max_control_size.0,
            _ => 0,
        };
        if u64::from(incoming.header.size) > most {
            return Ok(NONE);
        }
        incoming.properties()
    }

    fn loops(&self, incoming: &IncomingContent<'_>) -> bool {
        let attempt = self.attempt(incoming);
        attempt.is_some_and(|attempt| {
            self.streak.is_loop(attempt) || self.guard.settings().amqp091.is_loop(attempt)
        })
    }

    /// Whether the refusal of a publish would do harm on a channel that stays open.
    fn needs_close(&self, incoming: &IncomingContent<'_>, state: &ChannelState) -> bool {
        match state.mode {
            // A worker would acknowledge its job before it learns that the result is lost.
            ChannelMode::Plain => state.acknowledges,
            ChannelMode::Confirm(_) => {
                self.retries_nacks && !self.guard.is_action_chosen() || self.loops(incoming)
            }
            // No message may be missing from a transaction.
            ChannelMode::Tx { .. } => true,
        }
    }

    /// The action on a message over its limit.
    pub(super) fn action(&self, incoming: &IncomingContent<'_>) -> Action {
        let Some(state) = self.channels.get(&incoming.channel) else {
            return Action::Drop;
        };
        match self.guard.on_oversize() {
            // A side has closed the connection, so no answer is possible.
            _ if self.sides.client.is_closed || self.sides.broker.is_closed => Action::Drop,
            OnOversize::Close => Action::Close,
            // The channel is closed, so no answer is possible.
            _ if state.close_state != CloseState::Open => Action::Drop,
            OnOversize::Detach => Action::Detach,
            OnOversize::Reject
                if incoming.from == Side::Client && self.needs_close(incoming, state) =>
            {
                Action::Detach
            }
            OnOversize::Reject => {
                let acknowledges = match incoming.method {
                    ContentMethod::Publish(_) => Acknowledges::Each,
                    ContentMethod::Deliver(deliver) => {
                        state.consumers.delivered(deliver.consumer_tag)
                    }
                    ContentMethod::GetOk(_) => state.consumers.next_get(),
                    ContentMethod::Return => Acknowledges::None,
                };
                match acknowledges {
                    Acknowledges::Each => Action::Reject,
                    Acknowledges::None => Action::Drop,
                }
            }
        }
    }
}

/// Settles a delivery in the client's place, so that the broker does not deliver it again.
///
/// It is rejected without requeue. A delivery from a stream is acknowledged instead: RabbitMQ 3 closes
/// the connection after a reject, and a stream keeps its messages in any case.
fn settle(
    incoming: &IncomingContent<'_>,
    delivery_tag: u64,
    is_of_stream: bool,
    replies: &mut Replies,
) {
    if is_of_stream {
        let ack = Ack {
            delivery_tag,
            multiple: false,
        };
        encode::basic_ack(&mut replies.settles, incoming.channel, &ack);
    } else {
        let reject = Reject {
            delivery_tag,
            requeue: false,
        };
        encode::basic_reject(&mut replies.settles, incoming.channel, &reject);
    }
}

/// The property flags of a content without properties.
const NONE: &[u8] = &[0, 0];
/// The maximum length of a content header for which the properties are returned, in bytes.
const MOST_RETURNED: u64 = 4 * 1_024;
/// The header that RabbitMQ adds to each message of a stream.
const STREAM_OFFSET: &[u8] = b"x-stream-offset";
