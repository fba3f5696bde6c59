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

/// What a broker has shown about a size limit of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerLimit {
    /// How it has shown that.
    pub sign: LimitSign,
    /// The limit in bytes; none if the broker has named no number.
    pub size: Option<u64>,
    /// The address of an AMQP 1.0 link; none if the limit is for all messages of the client.
    pub address: Option<Box<str>>,
    /// If the refusal may be for a packet that is no message, the length of the longest such packet; otherwise 0.
    pub longest_control: u64,
}

/// How a broker shows its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LimitSign {
    /// In the CONNACK of MQTT 5.0, or the attach of AMQP 1.0.
    Advertised,
    /// It has refused a message for its size.
    Refused,
}

impl BrokerLimit {
    pub(crate) fn new(sign: LimitSign, size: Option<u64>) -> Self {
        Self {
            sign,
            size,
            address: None,
            longest_control: 0,
        }
    }
}
