//! What the operator should know, beyond the refusals themselves.

/// An event of a connection that needs a log line of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The broker has named these other addresses to the client, as `HOST:PORT`.
    OtherAddresses(Vec<String>),
    /// The client has left right after a delivery over the limit that was advertised for its own messages.
    LeftAtDelivery {
        /// The length of that packet in bytes.
        size: u64,
        /// The advertised limit in bytes.
        advertised: u64,
        /// Whether the client has an id of its own, to which no limit is advertised from now on.
        is_remembered: bool,
    },
    /// A worker has acknowledged its job without waiting for the nack of its result, so its channel was closed.
    JobKept,
}

/// The cause of a refusal, where the operator can remove it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Only the properties lift an AMQP 0-9-1 message over its limit.
    CountBody,
    /// The message is sizegate's own basic.return, which has no body.
    StopResending,
    /// The sender is a mirror of Artemis, and was sent `accepted`.
    ExemptMirror,
}

impl Remedy {
    /// The advice for the log. `selector` matches the sender.
    pub fn hint(self, selector: &str) -> String {
        match self {
            Self::CountBody => "the body alone fits; --amqp-size body would forward this message".into(),
            Self::StopResending => {
                "the client has sent a returned message again, without its body; do not resend after the code 311".into()
            }
            Self::ExemptMirror => format!("the mirror now lacks this message; --limit {selector}=0 would exempt it"),
        }
    }
}
