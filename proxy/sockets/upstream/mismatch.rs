//! Explains why a broker has accepted a TCP connection, but has not answered in the client's protocol.
//!
//! The usual causes are mistakes in sizegate's flags, with which no client can connect: TLS, the PROXY header or the
//! port do not fit the broker. The explanation is only for the operator. The client gets the broker's bytes as they are.

use std::fmt::Display;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use gate::{Ending, PerSide, Reason, Side};

use super::{Route, is_on_loopback};
use crate::settings::cli::Upstream;
use crate::sockets::listen::looks_like;

/// How sizegate connects a client to its broker.
#[derive(Debug, Default)]
pub(crate) struct BrokerLeg {
    /// The broker's address, as in the log.
    pub(crate) broker: String,
    /// A hash of that address.
    pub(crate) key: u64,
    uses_tls: bool,
    sends_proxy_header: bool,
    /// None unless its route keeps remote clients from seeming local.
    guarded: Option<Upstream>,
}

/// What a broker did instead of answering.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mismatch {
    /// It closed the connection without a byte.
    Silence,
    /// It closed without a byte after a CONNECT of MQTT 5.0, to which RabbitMQ before 3.13 has no answer.
    SilenceAfterMqtt5,
    /// It sent only an AMQP header, its answer to first bytes that it does not accept (AMQP 1.0 §2.2).
    HeaderOnly,
    /// It did one of the above, although it has accepted clients of another protocol under the same flags.
    Unserved,
    Tls,
    /// It answered in this other protocol.
    Foreign(&'static str),
}

impl BrokerLeg {
    pub(crate) fn to(broker: &dyn Display, route: &Route) -> Arc<Self> {
        let broker = broker.to_string();
        Arc::new(Self {
            key: BuildHasherDefault::<DefaultHasher>::new().hash_one(&broker),
            broker,
            uses_tls: route.tls.is_some(),
            sends_proxy_header: route.proxy_header.is_some(),
            guarded: (route
                .destination
                .upstream()
                .filter(|_| route.has_remote_clients))
            .cloned(),
        })
    }

    pub(crate) fn leads_remote_clients_to_loopback(&self) -> bool {
        self.guarded.as_ref().is_some_and(is_on_loopback)
    }

    /// The leg that all clients of a route share; none if each has an original destination of its own.
    pub(crate) fn shared(route: &Route) -> Option<Arc<Self>> {
        Some(Self::to(route.destination.upstream()?, route))
    }

    /// Judges a connection that has ended before the broker accepted the client, by the first [`FIRST_BYTES`] of both
    /// sides. None if the broker has answered, or if the client has not waited for that.
    pub(crate) fn mismatch(&self, first: &PerSide<&[u8]>, ending: Ending) -> Option<Mismatch> {
        let has_broker_left = ending.side == Some(Side::Broker)
            && matches!(ending.reason, Reason::Closed | Reason::Reset);
        let is_amqp = first.client.starts_with(b"AMQP");
        match first.broker {
            [] if is_mqtt_5(first.client) => has_broker_left.then_some(Mismatch::SilenceAfterMqtt5),
            [] => has_broker_left.then_some(Mismatch::Silence),
            // CONNACK, DISCONNECT and AUTH.
            [0x20 | 0xE0 | 0xF0, ..] if !is_amqp => None,
            // A method frame of AMQP 0-9-1.
            [0x01, ..] if is_amqp => None,
            [b'A', ..] if is_amqp => {
                let is_refused = self.is_header_refused(first.client, first.broker);
                let is_final = has_broker_left || !first.client.starts_with(first.broker);
                (is_refused && is_final).then_some(Mismatch::HeaderOnly)
            }
            // An alert record (RFC 8446 §5.1).
            [0x15, 0x03, ..] if !self.uses_tls => Some(Mismatch::Tls),
            [b'H', b'T', b'T', b'P', ..] => Some(Mismatch::Foreign("HTTP")),
            other => Some(Mismatch::Foreign(looks_like(other))),
        }
    }

    /// Whether an AMQP broker has sent only a header, and the client's own header does not explain that.
    fn is_header_refused(&self, client: &[u8], broker: &[u8]) -> bool {
        let Some(version) = client.get(..HEADER_LEN).and_then(amqp_version) else {
            // Health checks send an invalid header on purpose, to get the broker's.
            return false;
        };
        match amqp_version(broker) {
            // A client of the broker's version with another header has only left out SASL, or has used it needlessly.
            // If the header is the same, the broker has refused something else.
            Some(own) if own == version => self.sends_proxy_header && client.starts_with(broker),
            _ => broker.len() == HEADER_LEN,
        }
    }

    /// The likely cause, and the flag to change.
    pub(crate) fn hint(&self, mismatch: Mismatch) -> String {
        match mismatch {
            Mismatch::Silence => {
                let mut causes = Vec::new();
                if self.sends_proxy_header {
                    causes.push("no PROXY header (remove --send-proxy-protocol)");
                }
                if !self.uses_tls {
                    causes.push("TLS (add --upstream-tls)");
                }
                if !self.sends_proxy_header {
                    causes.push("a PROXY header (add --send-proxy-protocol)");
                }

                let causes = causes.join(", ");
                format!("the broker may expect {causes} or another protocol, such as WebSocket (check --upstream)")
            }
            Mismatch::SilenceAfterMqtt5 => {
                let otherwise = self.hint(Mismatch::Silence);
                format!("the broker may not support MQTT 5.0; if clients of MQTT 3.1.1 fail too, {otherwise}")
            }
            Mismatch::Unserved => {
                "check --upstream: this port has so far served only clients of another protocol".into()
            }
            Mismatch::HeaderOnly if self.sends_proxy_header => {
                "remove --send-proxy-protocol, or enable the PROXY protocol in the broker".into()
            }
            Mismatch::HeaderOnly => {
                "check --upstream: this port does not serve the client's version of AMQP".into()
            }
            Mismatch::Tls => "add --upstream-tls: this port expects TLS".into(),
            Mismatch::Foreign("HTTP") => {
                "change --upstream to the broker's MQTT or AMQP port: this port serves WebSocket or HTTP".into()
            }
            Mismatch::Foreign(_) => {
                "check --upstream: this port serves another protocol than the client's".into()
            }
        }
    }
}

impl Mismatch {
    /// What remains to be reported for a client of `protocol`, if its broker has accepted clients of the `served` ones.
    ///
    /// Flags that have worked are not suspects. A broker also closes in silence after a wrong password, and so does a
    /// load balancer while its broker restarts.
    pub(crate) fn after_serving(self, served: &[&str], protocol: &str) -> Option<Self> {
        match self {
            Self::Tls | Self::Foreign(_) => Some(self),
            _ if served.is_empty() => Some(self),
            _ if served.contains(&protocol) => None,
            _ => Some(Self::Unserved),
        }
    }

    /// What the broker did.
    pub(crate) fn error(self) -> &'static str {
        match self {
            Self::Unserved => "the broker has not answered in the client's protocol",
            Self::Silence | Self::SilenceAfterMqtt5 => {
                "the broker closed the connection without an answer"
            }
            Self::HeaderOnly => "the broker refused the first bytes with an AMQP header",
            Self::Tls | Self::Foreign(_) => "the broker answered in another protocol",
        }
    }

    /// The protocol of the broker's answer, if it is not the client's.
    pub(crate) fn looks_like(self) -> Option<&'static str> {
        match self {
            Self::Silence | Self::SilenceAfterMqtt5 | Self::HeaderOnly | Self::Unserved => None,
            Self::Tls => Some("TLS"),
            Self::Foreign(protocol) => Some(protocol),
        }
    }
}

/// Whether the first bytes are those of a CONNECT with the protocol version 5 (MQTT 5.0 §3.1.2).
fn is_mqtt_5(first: &[u8]) -> bool {
    first.windows(MQTT_5.len()).any(|it| it == MQTT_5)
}

/// The version of a header that clients of today send.
fn amqp_version(header: &[u8]) -> Option<&'static str> {
    match header {
        b"AMQP\x00\x00\x09\x01" | b"AMQP\x01\x01\x00\x09" => Some("0-9-1"),
        b"AMQP\x00\x01\x00\x00" | b"AMQP\x03\x01\x00\x00" => Some("1.0"),
        _ => None,
    }
}

const HEADER_LEN: usize = 8;
const MQTT_5: &[u8] = b"\0\x04MQTT\x05";
/// Enough bytes for MQTT's version after the longest fixed header, and to see whether anything follows an AMQP header.
pub(crate) const FIRST_BYTES: usize = 5 + MQTT_5.len();

#[cfg(test)]
mod tests {
    use super::Mismatch::{Foreign, HeaderOnly, Silence, SilenceAfterMqtt5, Tls, Unserved};
    use super::*;

    const CONNECT: &[u8] = b"\x10\x0C\0\x04MQTT\x04";
    const V091: &[u8] = b"AMQP\x00\x00\x09\x01";
    const V10: &[u8] = b"AMQP\x00\x01\x00\x00";
    const SASL: &[u8] = b"AMQP\x03\x01\x00\x00";

    #[test]
    fn only_a_broker_that_has_not_answered_in_the_protocol_of_its_client_is_a_mismatch() {
        use Side::{Broker, Client};
        let (plain, proxied) = (false, true);
        for (sends_proxy_header, client, broker, closed_by, expected) in [
            (plain, CONNECT, &b""[..], Broker, Some(Silence)),
            (
                plain,
                b"\x10\x80\x01\0\x04MQTT\x05",
                b"",
                Broker,
                Some(SilenceAfterMqtt5),
            ),
            (plain, V091, b"\x15\x03\x01\0\x02", Client, Some(Tls)),
            (plain, CONNECT, b"HTTP/1.0 ", Client, Some(Foreign("HTTP"))),
            (plain, CONNECT, SASL, Broker, Some(Foreign("AMQP"))),
            (plain, SASL, b"SSH-2.0-O", Broker, Some(Foreign("SSH"))),
            (plain, SASL, V091, Client, Some(HeaderOnly)),
            (proxied, V091, SASL, Broker, Some(HeaderOnly)),
            (proxied, SASL, SASL, Broker, Some(HeaderOnly)),
            // Refused logins.
            (proxied, CONNECT, b"\x20\x02\0\x05", Broker, None),
            (proxied, V091, b"\x01\0\0\0\0\x01\xFD\0\n", Broker, None),
            (proxied, SASL, b"AMQP\x03\x01\0\0\0", Broker, None),
            (plain, V10, SASL, Broker, None),
            (proxied, V10, SASL, Broker, None),
            // Health checks.
            (proxied, CONNECT, b"", Client, None),
            (proxied, V10, V10, Client, None),
            (proxied, b"AMQP\0\0\0\0", V091, Broker, None),
        ] {
            let leg = BrokerLeg {
                guarded: None,
                broker: String::new(),
                key: 0,
                uses_tls: false,
                sends_proxy_header,
            };
            let ending = Ending::by(closed_by, Reason::Closed);
            let found = leg.mismatch(&PerSide { client, broker }, ending);
            assert_eq!(found, expected, "{client:?} {broker:?}");
        }
    }

    #[test]
    fn flags_that_have_worked_are_not_suspects() {
        for (mismatch, served, expected) in [
            (Silence, &[][..], Some(Silence)),
            (Silence, &["amqp091", "amqp10"], None),
            (HeaderOnly, &["amqp091"], Some(Unserved)),
            (Tls, &["amqp10"], Some(Tls)),
        ] {
            assert_eq!(mismatch.after_serving(served, "amqp10"), expected);
        }
    }
}
