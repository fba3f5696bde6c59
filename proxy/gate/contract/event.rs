//! The rare events that the relay and a gate report to each other.

use super::{Ending, GuestLogins, LoginOutcome, Side};

/// What only the relay can see.
#[derive(Clone, Copy, Debug)]
pub enum RelayEvent {
    /// The client has stopped reading. The gate may omit optional answers until the relay takes its frames again.
    ClientStalled,
    /// The client's next message waits for a rate, so the broker needs signs of life.
    MessageDelayed,
    /// The client's bytes are no longer read, so its pings get no answer from the broker.
    ReadAheadFull,
    /// The frame with the client's names is held back.
    ClientHeld,
    /// The broker has closed or broken its connection. Before its answer to a login, that is a refusal.
    BrokerLeft,
    /// The connection has ended in this way.
    Ended(Ending),
}

/// What a gate has learned about its connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GateEvent {
    /// The broker has accepted the login, or sizegate has refused it.
    Login(LoginReport),
    /// The broker has shown only after the login that it has the client's vhost, as RabbitMQ does in AMQP 1.0.
    VhostConfirmed,
    /// The broker has shown its size limit.
    BrokerLimit(BrokerLimit),
    /// A side has sent something that its protocol does not allow. The text says what, and where.
    Malformed(Side, String),
    /// The operator should know this.
    Notice(Notice),
}

/// The end of a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoginReport {
    /// Whether it was accepted.
    pub outcome: LoginOutcome,
    /// The form of the login, if it may be that of `guest` and the broker could tell that the client is remote.
    pub remote_guest: Option<GuestLogins>,
    /// Whether the broker has called itself RabbitMQ. It can do so only in AMQP.
    pub has_met_rabbitmq: bool,
    /// Whether the broker takes every client for a local one if its own address is loopback, as RabbitMQ before 4.2.6 does.
    pub trusts_own_address: bool,
}

/// An event of a connection that needs only a log line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The broker has named these other addresses to the client, as `HOST:PORT`.
    OtherAddresses(Vec<String>),
    /// A worker has acknowledged its job without waiting for the nack of its result, so its channel was closed.
    JobKept,
    /// The broker has refused the login, for this reason.
    LoginRefused(Box<str>),
    /// The broker has stopped reading the client's messages, for this reason.
    Blocked(Box<str>),
    /// The broker reads the client's messages again.
    Unblocked,
    /// The client has sent bytes that belong to no field. Only the first ones are reported.
    Surplus {
        /// Where they were.
        what: Box<str>,
        /// False if they were forwarded, because no rule is enforced.
        is_dropped: bool,
    },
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
