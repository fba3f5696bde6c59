//! Protocol detection by the first bytes of a client.

use gate::protocols::{PROTOCOLS, Protocol, Recognition};

use crate::sockets::listen::{ProxyHeaderMatch, match_proxy_header};

/// The result for a client's first bytes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Detection {
    /// The bytes belong to this protocol.
    Known(&'static Protocol),
    /// More bytes are needed.
    NeedMore,
    /// The bytes begin a PROXY header that is not allowed. An expected header has been removed before.
    ProxyHeader,
    /// The bytes belong to no allowed protocol.
    Unknown,
}

/// Compares the first bytes with the allowed protocols and with a PROXY header.
pub(in crate::relay) fn detect(bytes: &[u8], only: Option<&str>) -> Detection {
    let mut answer = match match_proxy_header(bytes) {
        ProxyHeaderMatch::Header => Detection::ProxyHeader,
        ProxyHeaderMatch::Undecided => Detection::NeedMore,
        ProxyHeaderMatch::Other => Detection::Unknown,
    };
    let allowed = PROTOCOLS
        .iter()
        .filter(|protocol| only.is_none_or(|name| name == protocol.name));
    for protocol in allowed {
        match (protocol.recognise)(bytes) {
            Recognition::Ours => return Detection::Known(protocol),
            Recognition::Perhaps => answer = Detection::NeedMore,
            Recognition::Foreign => {}
        }
    }
    answer
}

/// Whether bytes that are [`Detection::Unknown`] are no protocol that `--protocol` has excluded.
pub(super) fn is_unknown_to_all(bytes: &[u8]) -> bool {
    matches!(detect(bytes, None), Detection::Unknown)
}

/// Whether uncounted messages could follow bytes that are [`Detection::Unknown`]. The broker may accept
/// AMQP or MQTT although this listener does not, or either of them inside TLS.
pub(super) fn may_carry_messages(bytes: &[u8]) -> bool {
    matches!(bytes, [0x10..=0x1F, ..] | [b'A', b'M', b'Q', b'P', ..])
}

/// Whether bytes that are [`Detection::Unknown`] may begin a login in which RabbitMQ before 4.2.6 looks at its own address,
/// and so takes a remote client for a local one. In STOMP and HTTP, it looks at the client's.
pub(super) fn may_log_in_to_rabbitmq(bytes: &[u8]) -> bool {
    match bytes {
        // A TLS record of any kind (RFC 8446 §5.1).
        [0x14..=0x18, ..] => true,
        _ if may_be_amqp(bytes) => true,
        // A stream's frame has its command behind a length. No other protocol of a broker has such a byte there.
        [_, _, _, _, command, ..] => matches!(command, 0x00 | 0x80),
        _ => true,
    }
}

/// With fewer bytes, [`may_log_in_to_rabbitmq`] cannot rule a login out.
pub(super) const RABBITMQ_PREFIX: usize = 5;

/// Whether a greeting from the broker may be an AMQP header. In that case the client's first bytes
/// still select the gate.
pub(super) fn may_be_amqp(greeting: &[u8]) -> bool {
    !greeting.is_empty()
        && greeting
            .iter()
            .zip(b"AMQP")
            .all(|(byte, amqp)| byte == amqp)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connect_is_mqtt_and_its_first_bytes_are_undecided() {
        let connect = b"\x10\x0c\0\x04MQTT\x04\0\0\0\0\0";
        for len in 0..9 {
            assert!(
                matches!(detect(&connect[..len], None), Detection::NeedMore),
                "{len}"
            );
        }
        let Detection::Known(protocol) = detect(&connect[..9], None) else {
            panic!("nine bytes are enough");
        };
        assert_eq!(protocol.name, "mqtt");
    }

    #[test]
    fn a_protocol_that_is_not_allowed_is_unknown() {
        let connect = b"\x10\x0c\0\x04MQTT\x04\0\0\0\0\0";
        assert!(matches!(detect(connect, Some("mqtt")), Detection::Known(_)));
        assert!(matches!(
            detect(connect, Some("amqp10")),
            Detection::Unknown
        ));
    }

    #[test]
    fn a_proxy_header_is_recognized_by_its_signature() {
        for header in [
            &b"PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n"[..],
            b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0C",
        ] {
            let signature = if header.starts_with(b"P") { 6 } else { 12 };
            for len in 1..=header.len() {
                let detection = detect(&header[..len], None);
                if len < signature {
                    assert!(matches!(detection, Detection::NeedMore), "{len}");
                } else {
                    assert!(matches!(detection, Detection::ProxyHeader), "{len}");
                }
            }
        }
        for other in [&b"POST / HTTP/1.1"[..], b"PROXIED", b"\r\n\r\nQUIT"] {
            assert!(matches!(detect(other, None), Detection::Unknown));
        }
    }

    #[test]
    fn amqp_versions_are_distinguished_by_their_headers() {
        for (bytes, name) in [
            (b"AMQP\x00\x00\x09\x01", "amqp091"),
            (b"AMQP\x01\x01\x00\x09", "amqp091"),
            (b"AMQP\x01\x01\x08\x00", "amqp091"),
            (b"AMQP\x01\x01\x09\x01", "amqp091"),
            // No version has this header. Brokers answer with their own.
            (b"AMQP\x01\x01\x64\x03", "amqp091"),
            (b"AMQP\x00\x01\x00\x00", "amqp10"),
            (b"AMQP\x03\x01\x00\x00", "amqp10"),
        ] {
            for len in 0..8 {
                let part = detect(&bytes[..len], None);
                assert!(matches!(part, Detection::NeedMore), "{len} of {name}");
            }
            let Detection::Known(protocol) = detect(bytes, None) else {
                panic!("{bytes:02X?} is {name}");
            };
            assert_eq!(protocol.name, name);
            assert!(matches!(detect(bytes, Some("mqtt")), Detection::Unknown));
        }
        assert!(matches!(
            detect(b"AMQP\x02\x01\x00\x00", None),
            Detection::Unknown
        ));
    }

    #[test]
    fn a_malformed_connect_is_still_mqtt() {
        for connect in [
            // A remaining length of 5 bytes, which EMQX accepts.
            &b"\x10\x8c\x80\x80\x80\0\0\x04MQTT\x04"[..],
            b"\x10\x0c\0\x04mqtt\x04",
            b"\x1f\x0c\0\x04MQTT\x04",
            b"\x16\x0c\0\x05",
        ] {
            assert!(
                matches!(detect(connect, None), Detection::Known(protocol) if protocol.name == "mqtt"),
                "{connect:02X?}"
            );
        }
    }

    #[test]
    fn only_protocols_that_rabbitmq_reads_by_its_own_address_may_hide_a_guest() {
        let stream = b"\0\0\0\x0c\0\x11\0\x01";
        for bytes in [
            &b"\x16\x03\x01\x02\x01"[..],
            b"AR",
            stream,
            b"AMQP\x02\x01\0\0",
        ] {
            assert!(may_log_in_to_rabbitmq(bytes), "{bytes:02X?}");
        }
        let openwire = b"\0\0\x01\x52\x01ActiveMQ\0";
        for bytes in [&b"ARTEMIS"[..], openwire, b"CONNECT\n", b"GET /"] {
            assert!(!may_log_in_to_rabbitmq(bytes), "{bytes:02X?}");
        }
    }

    #[test]
    fn a_tls_client_is_unknown_at_its_third_byte() {
        assert!(matches!(
            detect(&[0x16, 0x03, 0x01], None),
            Detection::Unknown
        ));
    }
}
