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
