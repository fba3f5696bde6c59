//! Frames that sizegate itself sends: refusals, detaches, flows and closes.
//!
//! Each is sent to one side in the name of the other, between two frames. On a session, it waits for the
//! begin of that other side.

use parsers::amqp10::{
    AmqpError, Channel, Close, Detach, Disposition, End, Flow, Handle, InfoValue, Outcome, Role,
    condition, encode, undeliverable_state,
};
use policy::Limit;

use super::reports::Precision;
use super::translate::IdRun;
use crate::guard::{Excess, size_exceeded};
use crate::text::cut;

/// A frame that sizegate sends on a session.
#[derive(Clone, Debug)]
pub(super) enum OwnFrame {
    /// The receiver's outcome for a delivery.
    Outcome {
        /// The sender's delivery-id.
        id: u32,
        /// Whether this settles the delivery.
        settled: bool,
        /// Its transaction.
        txn_id: Option<Box<[u8]>>,
        outcome: OwnOutcome,
    },
    /// The sender's settlement of these delivery-ids of the receiver.
    Settled(IdRun),
    /// A flow, and its encoded properties.
    Flow(Flow, Option<Box<[u8]>>),
    /// A detach that closes the link, with the handle of the side in whose name it is sent.
    Detach(Handle, Cause),
    /// An end of the session.
    End(Cause),
}

/// An outcome that sizegate sends.
#[derive(Clone, Debug)]
pub(super) enum OwnOutcome {
    Accepted,
    Rejected(Cause),
    /// `modified`, so that the broker offers the message only to other links.
    Undeliverable,
}

impl OwnOutcome {
    /// The field `state` of a disposition.
    fn encode(&self, txn_id: Option<&[u8]>) -> Vec<u8> {
        let mut state = Vec::new();
        match self {
            Self::Accepted => encode::state(&mut state, &Outcome::Accepted, txn_id),
            Self::Rejected(cause) => {
                encode::state(&mut state, &Outcome::Rejected(cause.error()), txn_id)
            }
            Self::Undeliverable => undeliverable_state(&mut state, txn_id),
        }
        state
    }
}

impl OwnFrame {
    /// Appends the encoded frame.
    pub(super) fn write(&self, channel: Channel, out: &mut Vec<u8>) {
        match self {
            Self::Outcome {
                id,
                settled,
                txn_id,
                outcome,
            } => {
                let state = outcome.encode(txn_id.as_deref());
                let disposition = Disposition {
                    settled: *settled,
                    state: Some(&state),
                    ..of_run(Role::Receiver, (*id, *id))
                };
                encode::disposition(out, channel, &disposition);
            }
            Self::Settled(run) => encode::disposition(out, channel, &of_run(Role::Sender, *run)),
            Self::End(cause) => {
                let error = Some(cause.error());
                encode::end(out, channel, &End { error });
            }
            Self::Flow(flow, properties) => {
                encode::flow_with(out, channel, flow, properties.as_deref())
            }
            Self::Detach(handle, cause) => {
                let detach = Detach {
                    handle: *handle,
                    closed: true,
                    error: Some(cause.error()),
                };
                encode::detach(out, channel, &detach);
            }
        }
    }
}

/// A disposition that settles deliveries.
fn of_run(role: Role, (first, last): IdRun) -> Disposition<'static> {
    Disposition {
        role,
        first,
        last: (last != first).then_some(last),
        settled: true,
        state: None,
        batchable: false,
    }
}

/// Why sizegate rejects a delivery or closes a link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Cause {
    condition: &'static str,
    text: Box<str>,
}

impl Cause {
    /// A message over its limit.
    pub(super) fn too_large(size: u64, precision: Precision, limit: &Limit) -> Self {
        let at_least = match precision {
            Precision::Exact => "",
            Precision::LowerBound => "at least ",
        };
        let size = format!("{at_least}{size}");
        let text = size_exceeded("Message", size, limit.size.0, short(&limit.rule));
        Self {
            condition: condition::MESSAGE_SIZE_EXCEEDED,
            text: text.into(),
        }
    }

    /// A message beyond a rate.
    pub(super) fn over_rate(excess: &Excess) -> Self {
        Self {
            condition: condition::RESOURCE_LIMIT_EXCEEDED,
            text: excess.text().into(),
        }
    }

    /// A message that follows the client's own detach or end.
    pub(super) fn too_late() -> Self {
        Self {
            condition: "amqp:illegal-state",
            text: "The message was sent after its link or session was closed".into(),
        }
    }

    /// This reason for a transaction that is rolled back (AMQP 1.0 §4.5.8).
    pub(super) fn rollback(&self) -> Self {
        Self {
            condition: "amqp:transaction:rollback",
            text: self.text.clone(),
        }
    }

    fn error(&self) -> AmqpError<'_> {
        AmqpError {
            condition: self.condition,
            description: Some(&self.text),
            info: &[],
        }
    }
}

/// The name of a rule, cut so that the frame fits the smallest maximum of a peer (AMQP 1.0 §2.4.1).
fn short(rule: &str) -> &str {
    cut(rule, 128)
}

/// The close for a broker.
pub(super) fn normal_close() -> Vec<u8> {
    let mut bytes = Vec::new();
    encode::close(&mut bytes, &Close { error: None });
    bytes
}

/// The close that gives a client the reason.
pub(super) fn close(condition: &str, text: &str, info: &[(&str, InfoValue<'_>)]) -> Vec<u8> {
    let error = AmqpError {
        condition,
        description: Some(text),
        info,
    };
    let mut bytes = Vec::new();
    encode::close(&mut bytes, &Close { error: Some(error) });
    bytes
}

/// The close for a message over its limit, in the format of Apache Qpid Dispatch.
pub(super) fn close_for(size: u64, limit: &Limit) -> Vec<u8> {
    let info = [
        ("size", InfoValue::Number(size)),
        ("limit", InfoValue::Number(limit.size.0)),
        ("rule", InfoValue::Text(short(&limit.rule))),
    ];
    close(condition::CONNECTION_FORCED, "Message size exceeded", &info)
}
