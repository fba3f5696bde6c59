//! What the relay needs from a gate to delay a client's messages and to hold a client.
//!
//! Delayed bytes wait in front of the gate. So the gate sees each message when the broker does, and its
//! bookkeeping is the same with and without a rate.

use policy::{AddressSyntax, Identity, OnExcess};

/// The names by which rates and connection limits select a client.
#[derive(Debug)]
pub struct QuotaNames<'a> {
    /// The first is as the client gave them.
    pub identities: Vec<Identity<'a>>,
    /// The names with the token's subject as the user, each with a pool. A token may be forged, so these names share
    /// allowances only within their pool.
    pub by_token: Vec<(Identity<'a>, u64)>,
    /// The vhost to which RabbitMQ would still move the client, because it ignores the host name of AMQP 1.0.
    pub later_vhost: Option<&'a str>,
    /// What happens to the client's messages beyond its rates.
    pub on_excess: OnExcess,
    /// The addresses of the client's protocol.
    pub syntax: AddressSyntax,
    /// Whether the broker closes an earlier connection with the same client id.
    pub takes_over: bool,
}

impl QuotaNames<'_> {
    /// Changes the names as RabbitMQ will, when it answers the login.
    pub fn foresee_rabbitmq(&mut self) {
        let by_token = self.by_token.iter_mut().map(|(who, _)| who);
        for who in self.identities.iter_mut().chain(by_token) {
            who.vhost = self.later_vhost.or(who.vhost);
        }
    }
}

/// The next bytes of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outline {
    /// A frame of this length begins.
    Frame(usize, FrameRole),
    /// The gate can be given this many bytes, and then as many as it asks for, without beginning a message.
    Part(usize),
}

impl Outline {
    /// A handshake, an incomplete head, or bytes that the gate will find malformed.
    pub(crate) const UNKNOWN: Self = Self::Part(1);
    /// The gate reads no more frames.
    pub(crate) const REST: Self = Self::Part(usize::MAX);
}

/// How a frame is treated under a rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameRole {
    /// It begins a message, and may have to wait.
    Message,
    /// It may pass messages that wait.
    Overtakes,
    /// It keeps its position.
    Other,
}

/// What a frame of the client is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameKind {
    /// It is a part of a message, and counts under a byte rate.
    Payload,
    /// It closes the connection.
    Close,
    /// It cancels a consumer. Libraries drop the deliveries that arrive until the answer.
    Cancel,
    /// Anything else.
    Control,
}

/// How far the names of a client can be trusted.
///
/// [`Phase`](super::Phase) says something else: how far the handshake has come. A client that the broker has refused is
/// past its handshake, but its names remain a claim, and must not use up the allowance of their true owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// The client has not sent them.
    Unnamed,
    /// The broker has not accepted them.
    Claimed,
    /// The broker has accepted them.
    Accepted,
}
