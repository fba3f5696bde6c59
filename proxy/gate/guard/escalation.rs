//! Every case in which `reject` does more than refuse one message.
//!
//! A protocol states the facts about a refused message, and carries the result out in its own words. The manual has the
//! same cases in one table: "When `reject` does more" in docs/reference/refusals.md.
//!
//! MQTT has no such case. A Will is part of its CONNECT, so refusing the Will is refusing that packet.

use super::Guard;
use crate::contract::Escalation;
use crate::quirks::libraries::NackHandling;

/// The facts about a refused message.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Circumstances {
    /// It belongs to a transaction of its sender.
    pub(crate) is_in_transaction: bool,
    /// Its receiver already has its first frames.
    pub(crate) is_forwarded_in_part: bool,
    /// Its sender keeps sending it again.
    ///
    /// sizegate compares no contents, so it keeps two counts of the nacks of an AMQP 0-9-1 sender:
    ///
    /// | count | a loop after | kept for | restarts after a pause of |
    /// | --- | --- | --- | --- |
    /// | `Repeats`: equal size and address | 10 nacks | the client, across its connections | 10 minutes |
    /// | `Streak`: any size and address | 100 nacks | one connection | 3 seconds |
    ///
    /// Under an explicit `--on-oversize-for SELECTORS=reject`, a pause of 3 seconds restarts both counts.
    ///
    /// A permitted publish restarts both counts if it has confirms and uses the connection that got the nacks. The first
    /// such publish of another connection restarts `Repeats` too, if that connection has the same IP address and names.
    pub(crate) is_in_loop: bool,
    /// Its sender expects no confirm or outcome for it, and holds a job on the same channel or session.
    pub(crate) has_job_at_stake: bool,
    /// Its refusal would be a basic.nack.
    pub(crate) would_be_nacked: bool,
    /// It is a delivery whose reject waits for a commit, while its consumer waits for the next delivery.
    pub(crate) blocks_its_consumer: bool,
}

impl Guard {
    /// What a refusal needs beyond the answer to its message; `None` if the answer is enough.
    pub(crate) fn escalation(&self, message: Circumstances) -> Option<Escalation> {
        let insists_on_reject = self.insists_on_reject();
        let retries_nacks = matches!(
            self.library_quirks().nack_handling,
            NackHandling::Retries | NackHandling::RetriesAndForgetsConfirms
        );

        if message.is_in_transaction {
            // A commit without one of its messages is corrupt data.
            Some(Escalation::RollBack)
        } else if message.has_job_at_stake && !insists_on_reject {
            // The worker would acknowledge its job, and never learn that the result is lost.
            Some(Escalation::ReturnJobs)
        } else if message.is_forwarded_in_part {
            // Only a detach makes every receiver discard the part that it has.
            Some(Escalation::ForwardedInPart)
        } else if message.is_in_loop {
            // Only a close with 406 is final for kombu and for RabbitMQ's shovel.
            Some(Escalation::Loop)
        } else if message.would_be_nacked && retries_nacks && !insists_on_reject {
            // The application gets the reason at once, instead of a connection error after several tries.
            Some(Escalation::RetriesNacks)
        } else if message.blocks_its_consumer && !insists_on_reject {
            // The consumer would get neither a message nor an error.
            Some(Escalation::BlocksConsumer)
        } else {
            None
        }
    }
}
