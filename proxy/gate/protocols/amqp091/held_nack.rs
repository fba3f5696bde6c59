//! Keeps the job of a worker that selects confirms and does not wait for them, as a listener in Spring does.
//!
//! Such a worker publishes its result and acknowledges its job at once. RabbitMQ's own limit closes the channel in
//! between, so the job stays. To tell this worker from one that waits, sizegate holds the nack back for a moment.
//! If the job is acknowledged meanwhile, the worker cannot have seen the nack, and sizegate closes the channel instead.
//!
//! A result does not name its job, and a close returns all open jobs to their queue. So this is done only if a prefetch
//! of 1 allows the channel just one. A client that has waited once gets its later nacks on that channel at once.

use parsers::amqp091::{Ack, Channel, encode};

use super::channel::{CloseState, Refused, acknowledged};
use super::connection::Connection;
use super::refuse::single;
use crate::contract::Side;
use crate::contract::notice::Notice;
use crate::guard::{Circumstances, Jobs};
use crate::timer::Timer;

/// The nack for a message that may be the result of a job.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Nack {
    /// The client's number of the publish.
    pub(super) number: u64,
    /// The close that takes its place.
    pub(super) why: Refused,
}

/// A nack that the client has not been sent.
#[derive(Debug)]
pub(super) struct HeldNack {
    nack: Nack,
    /// The tag of the channel's only job.
    job: u64,
}

impl HeldNack {
    pub(super) fn number(&self) -> u64 {
        self.nack.number
    }

    /// Whether an ack of the client is for that job, and no other is `open`.
    pub(super) fn is_overtaken_by(&self, ack: Ack, open: &Jobs) -> bool {
        open.only() == Some(self.job) && acknowledged(ack).contains(&self.job)
    }
}

impl Connection {
    /// Nacks a publish after its last byte.
    pub(super) fn send_or_hold_nack(&mut self, channel: Channel, nack: Nack) {
        let at_stake = Circumstances {
            has_job_at_stake: true,
            ..Circumstances::default()
        };
        let may_close = self.guard.escalation(at_stake).is_some() && !self.guard.awaits_confirms();
        let Some(state) = self.channels.get_mut(&channel) else {
            return;
        };
        let is_untried = state.close_state == CloseState::Open
            && state.held_nack.is_none()
            && !state.awaits_nacks;
        let Some(job) = state.only_job().filter(|_| may_close && is_untried) else {
            return self.send_nack(channel, nack.number);
        };
        state.held_nack = Some(Box::new(HeldNack { nack, job }));
        state.timer = Timer::default();
        self.waiting.insert(channel);
    }

    /// Sends the held nack of a channel, if there is one. Returns the close that could have taken its place.
    pub(super) fn release_nack(&mut self, channel: Channel) -> Option<Refused> {
        let held = self.channels.get_mut(&channel)?.held_nack.take()?;
        self.send_nack(channel, held.nack.number);
        Some(held.nack.why)
    }

    /// Closes a channel on which an ack has overtaken the held nack.
    #[cold]
    pub(super) fn keep_job(&mut self, channel: Channel) {
        if let Some(why) = self.release_nack(channel) {
            self.refuse_channel(channel, why);
            self.guard.notify(Notice::JobKept);
        }
    }

    fn send_nack(&mut self, channel: Channel, number: u64) {
        let mut frame = Vec::new();
        encode::basic_nack(&mut frame, channel, &single(number));
        self.send(Side::Client, channel, &frame);
    }
}
