//! The messages to a transaction coordinator, and its answer to a declare (AMQP 1.0 §4.5).

use super::annotations::Edit;
use super::descriptor::described;
use super::fields::{binary, boolean, mandatory, optional};
use super::list::{ListWriter, described_list};
use super::scalar;
use super::value::value_len;
use crate::Parsed;

/// A request to a transaction coordinator.
#[derive(Debug)]
pub enum TransactionRequest<'a> {
    /// Begins a transaction.
    Declare,
    /// Ends a transaction.
    Discharge {
        /// The id of the transaction.
        txn_id: &'a [u8],
        /// The change that makes a rollback of a commit; `None` for a rollback.
        to_rollback: Option<Edit>,
    },
}

/// Reads a complete message to a coordinator; `None` unless its body is exactly one request.
pub fn transaction_request(payload: &[u8]) -> Option<TransactionRequest<'_>> {
    let mut at = 0;
    let mut body = None;
    while at < payload.len() {
        let rest = payload.get(at..)?;
        let Ok(Parsed::Value(len)) = value_len(rest) else {
            return None;
        };
        at += len;
        match described(rest.get(..len)?).ok()?? {
            (AMQP_VALUE, value) if body.is_none() => body = Some((at - value.len()..at, value)),
            // The sections before the body, and the footer.
            (0x70..=0x74 | 0x78, _) => {}
            _ => return None,
        }
    }

    let (at, value) = body?;
    match described_list(value).ok()?? {
        (DECLARE, _) => Some(TransactionRequest::Declare),
        (DISCHARGE, fields) => {
            let (rest, txn_id) = mandatory(binary)(fields).ok()?;
            let (_, fail) = optional(boolean)(rest).ok()?;
            let to_rollback = (fail != Some(true)).then(|| Edit {
                at,
                octets: rollback(txn_id),
            });
            Some(TransactionRequest::Discharge {
                txn_id,
                to_rollback,
            })
        }
        _ => None,
    }
}

/// Reads the txn-id of the delivery state `declared`; `None` for any other state.
pub fn declared_id(state: &[u8]) -> Option<&[u8]> {
    let (DECLARED, fields) = described_list(state).ok()?? else {
        return None;
    };
    mandatory(binary)(fields).ok().map(|(_, txn_id)| txn_id)
}

fn rollback(txn_id: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    ListWriter::described(&mut out, DISCHARGE, |list| {
        list.field(|out| scalar::binary(out, txn_id))
            .value(Some(scalar::boolean(true)));
    });
    out
}

const DECLARE: u8 = 0x31;
const DISCHARGE: u8 = 0x32;
const DECLARED: u8 = 0x33;
const AMQP_VALUE: u8 = 0x77;
