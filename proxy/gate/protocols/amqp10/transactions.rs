//! Keeps a transaction from committing without one of its messages.
//!
//! The broker never sees a refused message, so it would commit the others. sizegate changes the commit into
//! a rollback, and the broker's answer into `rejected` (AMQP 1.0 §4.3). If it cannot read or answer a
//! request, it closes the link to the coordinator, which rolls back all transactions of that link.

use std::collections::BTreeMap;

use parsers::amqp10::{Edit, TransactionRequest, declared_id, transaction_request};

use super::Halt;
use super::incoming::IncomingTransfer;
use super::refuse::Cause;
use crate::contract::{Ceiling, Recorder};
use crate::hash::hash_of;

/// The client's transactions that have lost a message.
#[derive(Debug, Default)]
pub(super) struct FailedTransactions {
    /// The first refusal of each, by txn-id. At most [`MAX_FAILED`], and one that ends the connection.
    causes: BTreeMap<Box<[u8]>, Cause>,
    /// The forwarded messages of the latest other transactions, by a hash of their txn-id. At most [`MAX_COUNTED`], the
    /// one with the latest message last.
    forwarded: Vec<(u64, u64)>,
}

/// What happens to a transfer to the coordinator.
#[derive(Debug)]
pub(super) enum CoordinatorRequest {
    /// It is forwarded unchanged.
    Forward,
    /// It commits a failed transaction, and is forwarded with this change.
    RollBack(Edit, Cause),
    /// It may commit a failed transaction, and cannot be changed or answered.
    Detach(Cause),
}

impl FailedTransactions {
    pub(super) const CEILING: Ceiling = Ceiling::new("failed transactions", MAX_FAILED);

    /// Records that a message of a transaction is dropped.
    pub(super) fn add(&mut self, txn_id: &[u8], cause: &Cause, recorder: &mut Recorder<'_>) {
        recorder.rolled_back(self.take_count(hash_of(txn_id)));
        self.causes
            .entry(key(txn_id).into())
            .or_insert_with(|| cause.clone());
    }

    /// Counts a forwarded message of a transaction. It is lost if that has failed, or fails later.
    pub(super) fn count(&mut self, txn_id: &[u8], recorder: &mut Recorder<'_>) {
        if self.causes.contains_key(key(txn_id)) {
            return recorder.rolled_back(1);
        }
        let hash = hash_of(txn_id);
        let messages = self.take_count(hash) + 1;
        if self.forwarded.len() == MAX_COUNTED {
            self.forwarded.remove(0);
        }
        self.forwarded.push((hash, messages));
    }

    fn take_count(&mut self, hash: u64) -> u64 {
        let at = self.forwarded.iter().rposition(|(it, _)| *it == hash);
        at.map_or(0, |at| self.forwarded.remove(at).1)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.causes.is_empty()
    }

    /// Whether there are too many.
    pub(super) fn overflows(&self) -> bool {
        self.causes.len() > MAX_FAILED
    }

    /// Reads an outcome from the broker, which may reuse the id of an earlier transaction.
    pub(super) fn note_outcome(&mut self, state: Option<&[u8]>) {
        if !(self.causes.is_empty() && self.forwarded.is_empty())
            && let Some(txn_id) = state.and_then(declared_id)
        {
            self.take_count(hash_of(txn_id));
            self.causes.remove(key(txn_id));
        }
    }

    /// Decides on a transfer that cannot be read as a complete request.
    pub(super) fn judge_unread(&self) -> CoordinatorRequest {
        detach_for(self.causes.values().next())
    }

    /// Decides on a request in one frame. Nothing is recorded before the frame is complete.
    pub(super) fn judge(
        &mut self,
        incoming: &IncomingTransfer<'_>,
    ) -> Result<CoordinatorRequest, Halt> {
        if self.causes.is_empty() {
            return Ok(CoordinatorRequest::Forward);
        }
        if incoming.input.len() < incoming.len() {
            return Err(Halt::NeedMore(incoming.len()));
        }

        let (txn_id, to_rollback) = match transaction_request(incoming.payload()) {
            Some(TransactionRequest::Discharge {
                txn_id,
                to_rollback,
            }) => (key(txn_id), to_rollback),
            Some(TransactionRequest::Declare) => return Ok(CoordinatorRequest::Forward),
            None => return Ok(self.judge_unread()),
        };

        if incoming.transfer.aborted
            || incoming.transfer.settled == Some(true) && to_rollback.is_some()
        {
            return Ok(detach_for(self.causes.get(txn_id)));
        }
        Ok(match (to_rollback, self.causes.remove(txn_id)) {
            (Some(edit), Some(cause)) => CoordinatorRequest::RollBack(edit, cause),
            _ => CoordinatorRequest::Forward,
        })
    }
}

fn detach_for(cause: Option<&Cause>) -> CoordinatorRequest {
    cause
        .map(Cause::rollback)
        .map_or(CoordinatorRequest::Forward, CoordinatorRequest::Detach)
}

/// The part of a txn-id that is kept. A valid one has at most 32 bytes (AMQP 1.0 §4.5.4).
fn key(txn_id: &[u8]) -> &[u8] {
    txn_id.get(..256).unwrap_or(txn_id)
}

/// The most failed transactions of a connection, and the most unanswered rollbacks of a session.
pub(super) const MAX_FAILED: usize = 1_024;
/// The most transactions whose messages are counted. A client has one at a time in each of its sessions.
const MAX_COUNTED: usize = 32;
