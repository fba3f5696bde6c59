//! Frames that sizegate itself sends: refusals, detaches, flows and closes.
//!
//! Each is sent to one side in the name of the other, between two frames. On a session, it waits for the
//! begin of that other side.

use parsers::amqp10::encode;
use parsers::amqp10::{
    AmqpError, Channel, Close, Detach, Disposition, End, Flow, Handle, InfoValue, Outcome, Role,
    condition,
};

use super::reports::Precision;
use crate::guard::{cut, size_exceeded};
use crate::policy::Limit;

/// A frame that sizegate sends on a session.
#[derive(Clone, Debug)]
pub(super) enum OwnFrame {
    /// A disposition that rejects a delivery.
    Rejected {
        /// The sender's delivery-id.
        id: u32,
        /// Whether this settles the delivery.
        settled: bool,
        /// Its transaction.
        txn_id: Option<Box<[u8]>>,
        cause: Cause,
    },
    /// A disposition that accepts a delivery.
    Accepted {
        /// The sender's delivery-id.
        id: u32,
        /// Whether this settles the delivery.
        settled: bool,
    },
    /// A disposition of the sender that settles deliveries.
    Settled {
        /// The receiver's delivery-ids.
        first: u32,
        last: u32,
    },
    /// A flow.
    Flow(Flow),
    /// A detach that closes the link.
    Detach {
        /// The handle of the side in whose name it is sent.
        handle: Handle,
        cause: Cause,
    },
    /// An end of the session.
    End(Cause),
}

impl OwnFrame {
    /// Appends the encoded frame.
    pub(super) fn write(&self, channel: Channel, out: &mut Vec<u8>) {
        match self {
            Self::Rejected {
                id,
                settled,
                txn_id,
                cause,
            } => {
                let mut state = Vec::new();
                let outcome = Outcome::Rejected(cause.error());
                encode::state(&mut state, &outcome, txn_id.as_deref());
                encode::disposition(
                    out,
                    channel,
                    &Disposition {
                        role: Role::Receiver,
                        first: *id,
                        last: None,
                        settled: *settled,
                        state: Some(&state),
                        batchable: false,
                    },
                );
            }
            Self::Accepted { id, settled } => {
                let mut state = Vec::new();
                encode::state(&mut state, &Outcome::Accepted, None);
                let one = Disposition {
                    settled: *settled,
                    state: Some(&state),
                    ..of_run(Role::Receiver, *id, *id)
                };
                encode::disposition(out, channel, &one);
            }
            Self::Settled { first, last } => {
                encode::disposition(out, channel, &of_run(Role::Sender, *first, *last));
            }
            Self::End(cause) => {
                let error = Some(cause.error());
                encode::end(out, channel, &End { error });
            }
            Self::Flow(flow) => encode::flow(out, channel, flow),
            Self::Detach { handle, cause } => encode::detach(
                out,
                channel,
                &Detach {
                    handle: *handle,
                    closed: true,
                    error: Some(cause.error()),
                },
            ),
        }
    }
}

/// A disposition that settles deliveries.
fn of_run(role: Role, first: u32, last: u32) -> Disposition<'static> {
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
        let text = size_exceeded(
            "Message",
            format_args!("{at_least}{size}"),
            limit.size,
            short(&limit.rule),
        );
        Self {
            condition: condition::MESSAGE_SIZE_EXCEEDED,
            text: text.into(),
        }
    }

    /// The same reason for a transaction that is rolled back (AMQP 1.0 §4.5.8).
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

/// The close that gives a client the reason.
pub(super) fn close(condition: &str, text: &str, info: &[(&str, InfoValue<'_>)]) -> Vec<u8> {
    let error = AmqpError {
        condition,
        description: Some(text),
        info,
    };
    let mut octets = Vec::new();
    encode::close(&mut octets, &Close { error: Some(error) });
    octets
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
