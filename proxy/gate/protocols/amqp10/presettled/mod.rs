//! Sends pre-settled deliveries to the broker unsettled (`--presettled unsettled`).
//!
//! A client's pre-settled delivery becomes unsettled, and an annotation marks it. The broker's outcome
//! is not forwarded. Deliveries that the broker has not settled reduce the client's credit, so the
//! client sends no faster than the broker settles. On the way to a client, a marked delivery becomes
//! settled again, and sizegate accepts it in the client's name. The bare message is never changed.
//! `change` decides on the changes, `unsettled` keeps track of the deliveries, and `outcomes` records
//! outcomes and delays a detach, an end or a close until they arrive.

mod change;
mod metrics;
mod outcomes;
mod unsettled;

use parsers::amqp10::encode::binary;

pub(super) use change::{How, Rewrite, change};
pub(crate) use metrics::{DROPPED, METRICS, RESTORED};
#[cfg(test)]
pub(super) use metrics::{PresettledOutcome, UNSETTLED};
pub(super) use outcomes::{PresettledState, note, outcome};
pub(super) use unsettled::{Settlements, Unsettled};

/// The key of the message annotation that marks a delivery as pre-settled.
const KEY: &str = "x-opt-sizegate-presettled";

/// The encoded delivery-tag of a pre-settled delivery.
///
/// Some clients use one tag for all pre-settled deliveries. But the tags of unsettled deliveries on a
/// link have to be unique (AMQP 1.0 §2.6.12).
pub(super) fn tag(id: u32) -> Vec<u8> {
    let mut tag = Vec::with_capacity(14);
    binary(&mut tag, &[b"sizegate", &id.to_be_bytes()[..]].concat());
    tag
}
