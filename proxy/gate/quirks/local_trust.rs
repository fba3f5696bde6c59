//! The address by which a broker decides whether a client may log in as `guest`.

use parsers::amqp10::Performative;
use parsers::amqp091::{FrameHeader, Table};

use super::amqp10_brokers::BrokerKind;

/// Which address has to be loopback for a broker to take a client for a local one.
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

impl LocalTrust {
    /// The trust of the broker that has sent this open of AMQP 1.0.
    pub(crate) fn of_open(open: &Performative<'_>) -> Self {
        match BrokerKind::of(open) {
            BrokerKind::RabbitMq => Self::of_rabbitmq(open.text_property("version")),
            BrokerKind::Artemis | BrokerKind::BrokerJ => Self::Nobody,
            BrokerKind::Other => Self::NamedPeer,
        }
    }

    /// The trust of the broker that has sent this connection.start of AMQP 0-9-1.
    pub(crate) fn of_start(frame: &[u8]) -> Self {
        // The method's number, the protocol's version and the table's length come first.
        let properties = Table(frame.get(FrameHeader::LEN + 10..).unwrap_or_default());
        let text = |name: &[u8]| str::from_utf8(properties.longstr(name)?).ok();
        match BrokerKind::is_rabbitmq_start(frame) {
            true => Self::of_rabbitmq(text(b"version")),
            false => Self::Peer,
        }
    }

    fn of_rabbitmq(version: Option<&str>) -> Self {
        let parts = version.unwrap_or_default().split(['.', '-', '+']);
        match parts.map_while(|it| it.parse::<u32>().ok()).ge([4, 2, 6]) {
            true => Self::Peer,
            false => Self::OwnAddress,
        }
    }
}

#[cfg(test)]
#[test]
fn rabbitmq_looks_at_its_own_address_unless_its_version_is_known_to_be_new() {
    for version in ["3.10.8", "3.13.7", "4.1.8", "4.2.5", "4.2", "tanzu", ""] {
        let trust = LocalTrust::of_rabbitmq(Some(version));
        assert_eq!(trust, LocalTrust::OwnAddress, "{version}");
    }
    for version in ["4.2.6", "4.2.10", "4.3.0-rc.1", "4.10.0+2.gab", "10.0.0"] {
        let trust = LocalTrust::of_rabbitmq(Some(version));
        assert_eq!(trust, LocalTrust::Peer, "{version}");
    }
}
