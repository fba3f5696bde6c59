//! The broker's product and version, and what follows from them. `protocols/amqp10/answer.rs` chooses the answers.

use parsers::amqp10::Performative;
use parsers::amqp091::{FrameHeader, Table};

/// What a broker has called itself in AMQP.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Product {
    /// It has not named itself yet, speaks MQTT, or is another broker of AMQP 0-9-1, such as LavinMQ.
    #[default]
    Unknown,
    /// With the first three numbers of its version. Missing ones are 0.
    RabbitMq([u8; 3]),
    /// By default, its queue for dead letters is its own dead-letter address, so a message rejected there returns.
    Artemis,
    /// Qpid Broker-J redelivers a rejected message at once.
    BrokerJ,
    /// Another broker of AMQP 1.0.
    Other,
}

/// Which address has to be loopback for a broker to let a client log in as `guest`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LocalTrust {
    /// None: `guest` is an ordinary user of Artemis and Broker-J.
    Nobody,
    /// The client's. An unknown broker may look at it too, but is not known to turn an anonymous client into `guest`.
    NamedPeer,
    /// The client's, as with RabbitMQ and LavinMQ. MQTT names no product, so this is assumed there.
    Peer,
    /// Its own. RabbitMQ before 4.2.6 does that in AMQP, so no source address can tell it the truth.
    OwnAddress,
}

impl Product {
    /// The broker that has sent this open of AMQP 1.0.
    pub(crate) fn of_open(open: &Performative<'_>) -> Self {
        match open.product().unwrap_or_default() {
            "RabbitMQ" => Self::rabbitmq(open.text_property("version")),
            product if product.ends_with("artemis") => Self::Artemis,
            "qpid" => Self::BrokerJ,
            // An embedded Broker-J calls its product `unknown`.
            _ if open.text_property("qpid.instance_name").is_some() => Self::BrokerJ,
            _ => Self::Other,
        }
    }

    /// The broker that has sent this connection.start of AMQP 0-9-1.
    pub(crate) fn of_start(frame: &[u8]) -> Self {
        let entry = b"\x07productS\0\0\0\x08RabbitMQ";
        if !frame.windows(entry.len()).any(|bytes| bytes == entry) {
            return Self::Unknown;
        }
        // The method's number, the protocol's version and the table's length come first.
        let properties = Table(frame.get(FrameHeader::LEN + 10..).unwrap_or_default());
        let version = properties.longstr(b"version");
        Self::rabbitmq(version.and_then(|it| str::from_utf8(it).ok()))
    }

    fn rabbitmq(version: Option<&str>) -> Self {
        let parts = version.unwrap_or_default().split(['.', '-', '+']);
        let mut numbers = parts.map_while(|it| it.parse().ok()).fuse();
        Self::RabbitMq(std::array::from_fn(|_| numbers.next().unwrap_or(0)))
    }

    pub(crate) fn is_rabbitmq(self) -> bool {
        matches!(self, Self::RabbitMq(_))
    }

    /// RabbitMQ is assumed until the broker's open, so that no message can pass as a management request before it. An
    /// honest client has no credit by then. For RabbitMQ, `$cbs` and the like are ordinary queues.
    pub(crate) fn may_be_rabbitmq(self) -> bool {
        matches!(self, Self::Unknown | Self::RabbitMq(_))
    }

    /// Whether it may use proton-j, which takes links of one name for one link, and finds another end in some values.
    #[inline]
    pub(crate) fn may_be_proton_j(self) -> bool {
        matches!(self, Self::Unknown | Self::Artemis | Self::Other)
    }

    pub(crate) fn local_trust(self) -> LocalTrust {
        match self {
            Self::RabbitMq(version) if version < [4, 2, 6] => LocalTrust::OwnAddress,
            Self::RabbitMq(_) | Self::Unknown => LocalTrust::Peer,
            Self::Artemis | Self::BrokerJ => LocalTrust::Nobody,
            Self::Other => LocalTrust::NamedPeer,
        }
    }

    /// Whether it may ignore a begin while the channel's last session is still ending. RabbitMQ does so from version 4 on.
    pub(crate) fn may_ignore_early_begin(self) -> bool {
        self.may_be_rabbitmq() && !matches!(self, Self::RabbitMq([3, ..]))
    }

    /// Whether it never answers a flow with `echo`, although AMQP 1.0 §2.7.4 recommends that.
    pub(crate) fn ignores_echo(self) -> bool {
        self == Self::Artemis
    }

    /// Whether a client that sends to this address is a mirror. The name changes only its outcome, never its limit.
    /// RabbitMQ has no mirrors, whatever a client calls its address.
    pub(crate) fn is_mirror(self, address: &str) -> bool {
        !self.may_be_rabbitmq() && address.starts_with("$ACTIVEMQ_ARTEMIS_MIRROR")
    }
}

/// The annotations in which Artemis names the address and the queue from which it has moved a message.
pub(crate) const ARTEMIS_ORIGINS: [&str; 2] = ["x-opt-ORIG-ADDRESS", "x-opt-ORIG-QUEUE"];

#[cfg(test)]
#[test]
fn rabbitmq_looks_at_its_own_address_unless_its_version_is_known_to_be_new() {
    for version in ["3.10.8", "3.13.7", "4.1.8", "4.2.5", "4.2", "tanzu", ""] {
        let trust = Product::rabbitmq(Some(version)).local_trust();
        assert_eq!(trust, LocalTrust::OwnAddress, "{version}");
    }
    for version in ["4.2.6", "4.2.10", "4.3.0-rc.1", "4.10.0+2.gab", "10.0.0"] {
        let trust = Product::rabbitmq(Some(version)).local_trust();
        assert_eq!(trust, LocalTrust::Peer, "{version}");
    }
}
