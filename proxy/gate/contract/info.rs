//! What the relay knows about a connection before its gate exists, and what the gate knows later.

use std::time::Duration;

use policy::Policy;

use super::{BrokerView, Ceiling, PeerClose, Phase, Standing};

/// What the sockets have shown before the first step.
#[derive(Clone, Copy, Debug, Default)]
pub struct SocketFacts {
    /// Whether the broker is reached without TLS, so that even with an issuer it does not see the client's certificate.
    pub is_broker_plain: bool,
    /// The same for all clients of one broker.
    pub broker_key: u64,
    /// Whether the client may be on another host, even if it has a loopback address.
    pub is_remote: bool,
    /// What the broker sees of the client's connection. [`Gate::admits_at`](super::Gate::admits_at) renews it.
    pub broker_view: BrokerView,
    /// Whether the client has paused between connecting and its first bytes, as some libraries do.
    pub has_client_paused: bool,
}

impl SocketFacts {
    /// Whether `--local-user` applies to the client, so that its login must be read before it is forwarded.
    pub fn checks_login(&self, policy: &Policy) -> bool {
        self.is_remote && !policy.options().local_users.is_empty()
    }
}

/// The state of a connection at one moment.
#[derive(Clone, Copy, Debug)]
pub struct GateInfo<'a> {
    /// How far the handshake has come.
    pub phase: Phase,
    /// How far the client's names can be trusted.
    pub standing: Standing,
    /// Whether the broker has accepted the client, and neither side has closed the connection since.
    pub is_accepted: bool,
    /// Whether the broker has refused the login, or has left without an answer to it.
    pub is_refused: bool,
    /// The product and the version that the client has announced.
    pub library: Option<&'a str>,
    /// The largest message that the client may send by the limit it was sent, in bytes.
    pub advertised: Option<u64>,
    /// Whether the peers have agreed on heartbeats in either direction.
    pub has_heartbeats: bool,
    /// Whether the protocol has jobs, which a client keeps from other workers for as long as its connection lasts.
    pub may_hold_jobs: bool,
    /// The silence of the client after which every broker has given it up; none if the broker waits for ever.
    pub broker_patience: Option<Duration>,
    /// The side that has sent the protocol's close, and its reason.
    pub closed_by: Option<&'a PeerClose>,
    /// The ceiling that ended the connection, or after which it was forwarded unread.
    pub exceeded: Option<Ceiling>,
    /// Whether the client is sent nothing more, and is not within a frame. Its stream then ends, although the
    /// gate still waits for the last answer of the broker.
    pub is_done_with_client: bool,
    /// Whether a broker that ends the connection now, without a word, may do so for the size of a message. An AMQP
    /// broker would name that reason.
    pub may_be_closed_for_size: bool,
}

impl GateInfo<'_> {
    /// The state of a connection whose frames are not read.
    pub const OPAQUE: Self = Self {
        phase: Phase::Accepted,
        standing: Standing::Unnamed,
        is_accepted: true,
        is_refused: false,
        library: None,
        advertised: None,
        has_heartbeats: false,
        may_hold_jobs: false,
        broker_patience: None,
        closed_by: None,
        exceeded: None,
        is_done_with_client: false,
        may_be_closed_for_size: false,
    };
}

/// What the gate knows about the bytes that it drops while a connection ends.
#[derive(Clone, Copy, Debug, Default)]
pub struct DropFacts {
    /// Whether the gate has handed out its last bytes for the client, although it may still await the broker's close.
    pub has_finished_output: bool,
    /// Whether the broker is read on, however many deliveries are lost. It would otherwise miss the client's last bytes.
    pub reads_broker_to_the_end: bool,
    /// Whether the client acknowledges deliveries, or sends bytes whose meaning is unknown.
    pub may_acknowledge: bool,
    /// A number that changes with each delivery that the broker does not take back; none if any delivery may be one.
    pub settled_deliveries: Option<u16>,
    /// Whether the client has selected confirms, so that it takes no dropped message for a success.
    pub awaits_confirms: bool,
    /// The size of the client's largest lost message, if a limit might have refused it; otherwise 0.
    pub largest_oversized: u64,
    /// The client's messages that are lost, as far as the gate has seen them among the dropped frames.
    pub lost_messages: u64,
}

/// Shows whether a login comes from the client of an earlier connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Credentials {
    /// A hash of the password, and of the subject of the certificate.
    pub hash: u32,
    /// Whether the broker judges the login by these alone, and not by a further exchange.
    pub are_complete: bool,
}

impl Credentials {
    /// Whether a broker that has accepted `earlier` can be expected to accept these.
    pub fn repeat(self, earlier: Self) -> bool {
        self.are_complete && self == earlier
    }
}
