//! Delivery states and outcomes.

use super::error::AmqpError;
use super::fields::{any, binary, mandatory, optional};
use super::list::{ListWriter, described_list};
use super::scalar;

/// A delivery state (AMQP 1.0 §3.4, §4.5.5, §4.5.8) with the fields that sizegate needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeliveryState<'a> {
    /// 0x23 received: a partial delivery, not an outcome.
    Received,
    /// 0x24 accepted.
    Accepted,
    /// 0x25 rejected.
    Rejected,
    /// 0x26 released.
    Released,
    /// 0x27 modified.
    Modified,
    /// 0x33 declared: the coordinator's answer to a declare.
    Declared,
    /// 0x34 transactional-state: the delivery belongs to a transaction.
    Transactional {
        /// The id of the transaction.
        txn_id: &'a [u8],
        /// The encoded provisional outcome; see [`delivery_state`].
        outcome: Option<&'a [u8]>,
    },
    /// Any other state.
    Other,
}

/// An outcome that sizegate sends for a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome<'a> {
    /// Accepted (AMQP 1.0 §3.4.2).
    Accepted,
    /// Rejected, with an error (AMQP 1.0 §3.4.3).
    Rejected(AmqpError<'a>),
}

/// Reads a delivery state from its complete encoding. Anything unreadable is
/// [`DeliveryState::Other`].
pub fn delivery_state(raw: &[u8]) -> DeliveryState<'_> {
    match described_list(raw) {
        Ok(Some((0x23, _))) => DeliveryState::Received,
        Ok(Some((0x24, _))) => DeliveryState::Accepted,
        Ok(Some((0x25, _))) => DeliveryState::Rejected,
        Ok(Some((0x26, _))) => DeliveryState::Released,
        Ok(Some((0x27, _))) => DeliveryState::Modified,
        Ok(Some((0x33, _))) => DeliveryState::Declared,
        Ok(Some((0x34, fields))) => transactional(fields).unwrap_or(DeliveryState::Other),
        _ => DeliveryState::Other,
    }
}

/// The error in the delivery state `rejected`, also within a transactional-state.
pub fn rejection(raw: &[u8]) -> Option<AmqpError<'_>> {
    let outcome = match delivery_state(raw) {
        DeliveryState::Transactional { outcome, .. } => outcome?,
        _ => raw,
    };
    let Ok(Some((0x25, fields))) = described_list(outcome) else {
        return None;
    };
    let (_, error) = optional(any)(fields).ok()?;
    error.map(AmqpError::read)
}

/// Appends an outcome as a delivery state. If the delivery belongs to a transaction, the outcome is
/// wrapped in a transactional-state (AMQP 1.0 §4.4.2).
pub fn state(out: &mut Vec<u8>, outcome: &Outcome<'_>, txn_id: Option<&[u8]>) {
    within(out, txn_id, |out| encode_outcome(out, outcome));
}

/// Appends the delivery state `modified` with delivery-failed and undeliverable-here (AMQP 1.0 §3.4.5).
pub fn undeliverable_state(out: &mut Vec<u8>, txn_id: Option<&[u8]>) {
    within(out, txn_id, |out| {
        ListWriter::described(out, 0x27, |list| {
            list.value(Some(scalar::boolean(true)))
                .value(Some(scalar::boolean(true)));
        });
    });
}

fn within(out: &mut Vec<u8>, txn_id: Option<&[u8]>, outcome: impl FnOnce(&mut Vec<u8>)) {
    match txn_id {
        None => outcome(out),
        Some(txn_id) => ListWriter::described(out, 0x34, |list| {
            list.field(|out| scalar::binary(out, txn_id)).field(outcome);
        }),
    }
}

fn encode_outcome(out: &mut Vec<u8>, outcome: &Outcome<'_>) {
    match outcome {
        Outcome::Accepted => ListWriter::described(out, 0x24, |_| {}),
        Outcome::Rejected(error) => ListWriter::described(out, 0x25, |list| {
            list.field(|out| error.write(out));
        }),
    }
}

/// Reads the fields of a transactional-state (AMQP 1.0 §4.5.8): txn-id, outcome.
fn transactional(fields: &[u8]) -> Option<DeliveryState<'_>> {
    let (rest, txn_id) = mandatory(binary)(fields).ok()?;
    let (_, outcome) = optional(any)(rest).ok()?;
    Some(DeliveryState::Transactional { txn_id, outcome })
}
