//! Cancels a worker's consumers in a shutdown, so that the jobs that other workers return do not arrive here.
//!
//! A cancelled consumer keeps its open jobs. They return only with the close, which waits until the relay releases it.

use parsers::amqp091::{Cancel, Channel, Method, encode};

use super::channel::ChannelState;
use super::channels::Channels;
use super::connection::Connection;
use crate::contract::{Side, Termination};
use crate::guard::StopScope;

/// A connection that has ended towards the client, and whose broker has not been sent the close.
#[derive(Debug)]
pub(super) struct HeldClose {
    pub(super) frame: Vec<u8>,
    /// The channels at that end. Only their consumers are still followed.
    pub(super) channels: Channels,
}

impl Connection {
    /// Whether the tables of consumers are up to date.
    pub(super) fn knows_consumers(&self) -> bool {
        self.follows_consumers() && !self.guard.is_unread()
    }

    pub(super) fn cancel_consumers(&mut self, scope: StopScope) {
        if self.knows_consumers() {
            for channel in Vec::from_iter(self.channels.iter().map(|(channel, _)| channel)) {
                self.cancel_on(channel, scope);
            }
        }
    }

    /// Cancels the consumers of one channel, after the message that the client is sending on it.
    pub(super) fn cancel_on(&mut self, channel: Channel, scope: StopScope) {
        if let Some(state) = self.channels.get_mut(channel) {
            let frames = cancels(channel, state, scope);
            self.send(Side::Broker, channel, &frames);
        }
    }

    /// Cancels all consumers, and returns whether that was possible. If not, only the close can stop them.
    pub(super) fn stop_all_consumers(&mut self) -> bool {
        self.cancel_consumers(StopScope::All);
        // A frame that is parked now waits for the end of a message that is no longer forwarded.
        let is_stuck = |state: &ChannelState| {
            state.outbox.len(Side::Broker) > 0 || state.consumers.has_nameless()
        };
        self.knows_consumers() && !self.channels.iter().any(|(_, state)| is_stuck(state))
    }

    /// Reads a method of the broker while the close is held.
    pub(super) fn follow_stop(&mut self, channel: Channel, method: &Method<'_>) {
        let Some(held) = &mut self.held_close else {
            return;
        };
        match (method, held.channels.get_mut(channel)) {
            (Method::BasicCancelOk(tag), Some(state)) => state.consumers.end(tag),
            // The name of this consumer was not known before.
            (Method::BasicConsumeOk(tag), Some(state)) if !state.must_wait(Side::Broker) => {
                state.consumers.consume_ok(tag);
                let frames = cancels(channel, state, StopScope::All);
                self.sides.broker.stream.to_send.extend(frames);
            }
            (Method::BasicConsumeOk(_) | Method::ConnectionClose(_), _) => self.return_jobs(),
            (Method::ChannelClose(_), _) => held.channels.remove(channel),
            _ => {}
        }
    }
}

/// Whether the broker may deliver a job of a lasting queue on one of these channels.
pub(super) fn may_get_jobs(channels: &Channels) -> bool {
    let mut open = channels
        .iter()
        .filter(|(_, state)| state.close_state.is_open());
    open.any(|(_, state)| state.consumers.may_get_jobs())
}

/// A basic.cancel for each consumer that has not been sent one. No method may follow the close of a channel.
fn cancels(channel: Channel, state: &mut ChannelState, scope: StopScope) -> Vec<u8> {
    let mut frames = Vec::new();
    if state.close_state.is_open() {
        state.consumers.stop(scope, |consumer_tag| {
            let cancel = Cancel {
                consumer_tag,
                no_wait: false,
            };
            encode::basic_cancel(&mut frames, channel, &cancel);
        });
    }
    frames
}
