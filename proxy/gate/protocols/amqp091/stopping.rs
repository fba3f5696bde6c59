//! Cancels a worker's consumers in a shutdown, so that the jobs that other workers return do not arrive here.
//!
//! A cancelled consumer keeps its open jobs. They return only with the close, which waits until the relay releases it.
//!
//! But a cancel lets the standby of a single active consumer take over, and later jobs then overtake the open ones. So a
//! consumer is left running if no other one of this sizegate has had jobs from its queue.

use parsers::amqp091::{Cancel, Channel, Method, MethodId, encode};

use super::channel::{ChannelMode, ChannelState, Consumers};
use super::channels::Channels;
use super::connection::{Close, Connection};
use super::temporary::QueueKind;
use crate::contract::{Ending, JobScope, Reason, Side};
use crate::guard::StopScope;

pub(super) const TX_COMMIT_OK: MethodId = MethodId {
    class: 90,
    method: 21,
};

/// A connection that has ended towards the client, and whose broker has not been sent the close.
#[derive(Debug)]
pub(super) struct HeldClose {
    pub(super) frame: Vec<u8>,
    /// The channels at that end. Only their consumers are still tracked.
    pub(super) channels: Channels,
}

impl HeldClose {
    /// Whether the broker may count a delivery as open. An acknowledgement in a transaction can be undone.
    pub(super) fn has_jobs(&self) -> bool {
        self.channels.states().any(|state| {
            !state.jobs.is_empty()
                || state.consumers.is_polling()
                || matches!(state.mode, ChannelMode::Tx(_))
        })
    }
}

impl Connection {
    pub(super) fn is_worker(&self) -> bool {
        let mut channels = self.channels.states();
        let holds_jobs = !self.guard.is_unread()
            && channels.any(|state| state.has_open_jobs() && state.queues.may_last());
        let expects_jobs = !self.close.has_ended()
            && self.knows_consumers()
            && any_open(&self.channels, Consumers::expect_jobs);
        self.guard.job_supply.is_withheld() || holds_jobs || expects_jobs
    }

    pub(super) fn may_get_jobs(&self) -> bool {
        match &self.close {
            Close::Open | Close::Pending(_) => {
                self.knows_consumers() && any_open(&self.channels, Consumers::may_get_jobs)
            }
            Close::Held(held) => any_open(&held.channels, Consumers::may_get_jobs),
            // Only the close can stop these consumers.
            Close::Ended(_) => {
                self.guard.job_supply.is_withheld() && self.sides.broker.owes_close_ok
            }
        }
    }

    pub(super) fn withhold_jobs(&mut self) {
        if !self.guard.job_supply.is_withheld() {
            self.guard.job_supply.withhold();
            self.skip_jobs(JobScope::Lasting);
            self.cancel_consumers(StopScope::Jobs);
        }
    }

    /// Skips all further jobs if the client consumes a queue within this scope.
    pub(super) fn skip_jobs(&mut self, scope: JobScope) {
        let least = match scope {
            JobScope::Lasting => QueueKind::Lasting,
            JobScope::AlsoShareable => QueueKind::Shareable,
        };

        // A mere subscriber would lose its skipped events. A worker's are skipped with its jobs, because they would
        // keep it connected while it holds those jobs back.
        let mut channels = self.channels.states();
        let works = channels.any(|state| state.queues.has_consumed(least));
        // Without its consumers, a delivery without acknowledgements would pass for a job, and be lost.
        self.skips_jobs |=
            self.follows_consumers() && (works || self.guard.job_supply.is_withheld());
    }

    pub(super) fn return_jobs(&mut self) {
        if let Close::Held(held) = &self.close {
            self.sides.broker.stream.to_send.extend(&held.frame);
            self.close = Close::Ended(Ending::ours(Reason::Drain));
        }
    }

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
    fn cancel_on(&mut self, channel: Channel, scope: StopScope) {
        if let Some(state) = self.channels.get_mut(channel) {
            let frames = cancels(channel, state, scope);
            self.send(Side::Broker, channel, &frames);
        }
    }

    /// Sends the cancels of one channel that have had to wait.
    pub(super) fn resume_stop(&mut self, channel: Channel) {
        if let Close::Held(held) = &mut self.close {
            let Some(state) = held.channels.get_mut(channel) else {
                return;
            };
            let frames = cancels(channel, state, StopScope::All);
            match !frames.is_empty() && state.must_wait(Side::Broker) {
                true => self.return_jobs(),
                false => self.sides.broker.stream.to_send.extend(frames),
            }
        } else if self.guard.job_supply.is_withheld()
            && !self.close.has_ended()
            && self.knows_consumers()
        {
            self.cancel_on(channel, StopScope::Jobs);
        }
    }

    /// Changes the consumers of each channel, and returns these channels.
    pub(super) fn change_consumers(
        &mut self,
        mut change: impl FnMut(&mut Consumers),
    ) -> Vec<Channel> {
        let channels = match &mut self.close {
            Close::Held(held) => &mut held.channels,
            _ => &mut self.channels,
        };
        let numbers = Vec::from_iter(channels.iter().map(|(channel, _)| channel));
        for channel in &numbers {
            if let Some(state) = channels.get_mut(*channel) {
                change(&mut state.consumers);
            }
        }
        numbers
    }

    /// Cancels all consumers, and returns whether that was possible. If not, only the close can stop them.
    pub(super) fn stop_all_consumers(&mut self) -> bool {
        self.cancel_consumers(StopScope::All);
        // A frame that is parked now waits for the end of a message that is no longer forwarded.
        let is_stuck = |state: &ChannelState| {
            state.outbox.len(Side::Broker) > 0 || state.consumers.has_nameless()
        };
        self.knows_consumers() && !self.channels.states().any(is_stuck)
    }

    /// Reads a method of the broker while the close is held.
    pub(super) fn track_stop(&mut self, channel: Channel, method: &Method<'_>) {
        let Close::Held(held) = &mut self.close else {
            return;
        };

        match (method, held.channels.get_mut(channel)) {
            (Method::BasicCancelOk(tag), Some(state)) => state.consumers.end(tag),
            // The name of this consumer was not known before.
            (Method::BasicConsumeOk(tag), Some(state)) => {
                state.consumers.consume_ok(tag);
                self.resume_stop(channel);
            }
            (
                Method::Other(TX_COMMIT_OK),
                Some(ChannelState {
                    mode: ChannelMode::Tx(transaction),
                    ..
                }),
            ) => {
                transaction.commit_ok();
                self.resume_stop(channel);
            }
            (Method::BasicDeliver(_), _) => self.guard.job_supply.job_skipped(),
            (Method::ConnectionClose(_), _) => self.return_jobs(),
            (Method::ChannelClose(_), _) => held.channels.remove(channel),
            _ => {}
        }
    }
}

/// Whether something holds for the consumers of an open channel.
fn any_open(channels: &Channels, holds: fn(&Consumers) -> bool) -> bool {
    let mut open = channels
        .states()
        .filter(|state| state.close_state.is_open());
    open.any(|state| holds(&state.consumers))
}

/// A basic.cancel for each consumer that has not been sent one. No method may follow the close of a channel.
fn cancels(channel: Channel, state: &mut ChannelState, scope: StopScope) -> Vec<u8> {
    let mut frames = Vec::new();
    // RabbitMQ ends the connection for any method that arrives during a commit.
    let is_committing = matches!(&state.mode, ChannelMode::Tx(it) if it.is_committing());
    if state.close_state.is_open() && !is_committing {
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
