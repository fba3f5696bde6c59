//! What a limit can depend on: the direction of a message, the client, and how addresses are
//! interpreted.
//!
//! The protocols provide these values. This module does not know how they are encoded in frames.

use std::net::IpAddr;

/// The direction of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Direction {
    /// From the client to the broker.
    #[cfg_attr(feature = "serde", serde(rename = "send"))]
    ToBroker,
    /// From the broker to the client.
    #[cfg_attr(feature = "serde", serde(rename = "receive"))]
    ToClient,
}

impl Direction {
    /// Both directions, so that the metrics start at zero.
    pub const ALL: [Self; 2] = [Self::ToBroker, Self::ToClient];

    /// The name in metrics and logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ToBroker => "send",
            Self::ToClient => "receive",
        }
    }
}

/// Where an MQTT client names its virtual host (`--mqtt-vhost`). MQTT itself has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum VhostSource {
    /// In the server name of TLS.
    #[default]
    ServerName,
    /// In its user name, before the last colon, as in RabbitMQ. The user follows the colon.
    UserName,
    /// Nowhere.
    Nowhere,
}

/// Which bytes of an AMQP 0-9-1 message are its size (`--amqp-size`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AmqpSize {
    /// Its body and its properties.
    #[default]
    Message,
    /// Only its body, as for RabbitMQ's own limit.
    Body,
}

/// How the addresses of a connection are interpreted.
///
/// One rule applies to all kinds of addresses. `address:sensors/#` matches the exchange `sensors` if
/// addresses are names, and everything under `sensors` if they are topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AddressSyntax {
    /// An exchange and a routing key, with a slash between them.
    Name,
    /// The address of an AMQP 1.0 node, where RabbitMQ has several names for one queue or exchange.
    Node,
    /// A topic, with levels between slashes.
    Topic,
}

/// The identity of a client: its network address, and the names that it claims.
///
/// A name that the client has not sent matches no pattern, not even `*`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Identity<'a> {
    /// The client's network address.
    pub peer: Option<IpAddr>,
    /// The virtual host that it requested.
    pub vhost: Option<&'a str>,
    /// The user name with which it authenticates.
    pub user: Option<&'a str>,
    /// Its MQTT client id, AMQP container-id or connection name.
    pub client: Option<&'a str>,
}

/// The second reading of an MQTT user name: RabbitMQ takes `shop:backup` for `backup` in the vhost `shop`.
pub fn split_user<'a>(who: &Identity<'a>, syntax: AddressSyntax) -> Option<Identity<'a>> {
    let (vhost, user) = who.user?.rsplit_once(':')?;
    (syntax == AddressSyntax::Topic).then_some(Identity {
        vhost: Some(vhost),
        user: Some(user),
        ..*who
    })
}

/// One value for each direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ByDirection<T> {
    /// The value for messages to the broker.
    pub sent: T,
    /// The value for messages to the client.
    pub received: T,
}

impl<T> ByDirection<T> {
    /// Computes the value of each direction.
    pub fn new(mut value: impl FnMut(Direction) -> T) -> Self {
        Self {
            sent: value(Direction::ToBroker),
            received: value(Direction::ToClient),
        }
    }

    /// The value for a direction.
    #[inline]
    pub fn of(&self, direction: Direction) -> &T {
        match direction {
            Direction::ToBroker => &self.sent,
            Direction::ToClient => &self.received,
        }
    }

    /// The value for a direction, to be changed.
    #[inline]
    pub fn of_mut(&mut self, direction: Direction) -> &mut T {
        match direction {
            Direction::ToBroker => &mut self.sent,
            Direction::ToClient => &mut self.received,
        }
    }
}

/// How each protocol writes addresses, by its name in the list of the gate.
pub const PROTOCOL_SYNTAXES: [(&str, AddressSyntax); 3] = [
    ("mqtt", AddressSyntax::Topic),
    ("amqp091", AddressSyntax::Name),
    ("amqp10", AddressSyntax::Node),
];

/// The syntaxes of all protocols.
pub fn all_syntaxes() -> [AddressSyntax; PROTOCOL_SYNTAXES.len()] {
    PROTOCOL_SYNTAXES.map(|(_, syntax)| syntax)
}
