//! The errors of rustls in plain words, with the cure where one is known.

use rustls::{AlertDescription, CertificateError, Error, PeerIncompatible};

use crate::purpose::CaFault;
use crate::version_1::Version1Fault;

/// A TLS error as text for an operator.
pub fn explain(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(why) => format!("invalid peer certificate: {}", certificate(why)),
        Error::PeerIncompatible(why) => format!("peer is incompatible: {}", incompatible(why)),
        Error::AlertReceived(alert) => words(&error.to_string()) + alert_hint(*alert),
        _ => words(&error.to_string()),
    }
}

pub(crate) fn certificate(error: &CertificateError) -> String {
    use CertificateError as E;

    let text = match error {
        E::UnknownIssuer => "unknown issuer; add its CA to the CA file",
        E::Revoked => "it is revoked",
        E::UnknownRevocationStatus => "its CA has no revocation list; add one to --tls-client-crl",
        E::BadSignature => {
            "bad signature; it is from another CA with the same name, or an RSA key has fewer than 2048 bits"
        }
        E::UnsupportedSignatureAlgorithmContext { .. }
        | E::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "unsupported signature algorithm, such as SHA-1; issue it again with SHA-256"
        }
        E::NotValidForNameContext {
            expected,
            presented,
        } => {
            // Each name has the form `DnsName("broker")` or `IpAddress(::1)`.
            let names = presented
                .iter()
                .filter_map(|name| name.split(['(', ')']).nth(1));
            let name = expected.to_str();
            let names = Vec::from_iter(names).join(", ");
            return match &*names {
                "" => format!(
                    "not valid for name \"{name}\": it has no subject alternative name, and its CN \
                     does not count; issue it again with a subjectAltName"
                ),
                _ => format!(
                    "not valid for name \"{name}\", only for {names}; set --upstream-tls-name"
                ),
            };
        }
        E::ExpiredContext { .. }
        | E::NotValidYetContext { .. }
        | E::InvalidPurposeContext { .. } => return error.to_string(),
        E::InvalidPurpose => {
            "its usage does not allow this; it needs digitalSignature, and clientAuth for a client or serverAuth for a broker"
        }
        E::Other(other) if other.0.is::<CaFault>() => return format!("its CA {other}"),
        E::Other(other) if other.0.is::<Version1Fault>() => return other.to_string(),
        E::Other(other) => match &*other.to_string() {
            "UnsupportedCertVersion" => {
                "it has X.509 version 2, or an intermediate CA has version 1; issue that one again with \
                 extensions (openssl x509 -req -extfile FILE)"
            }
            "CaUsedAsEndEntity" => {
                "it is a CA certificate; add it to the CA file if it is self-signed, or issue it \
                 again with basicConstraints=CA:FALSE"
            }
            other => return words(other),
        },
        _ => return words(&error.to_string()),
    };

    text.to_owned()
}

fn incompatible(error: &PeerIncompatible) -> String {
    use PeerIncompatible as E;
    let need = match error {
        E::NoKxGroupsInCommon => {
            "no common key exchange: it needs ECDHE with X25519, P-256 or P-384, and --tls-curves \
             must not exclude that curve"
        }
        E::NoCipherSuitesInCommon
        | E::NamedGroupsExtensionRequired
        | E::EcPointsExtensionRequired => {
            "no common cipher: it needs ECDHE (X25519, P-256, P-384) with AES-GCM or ChaCha20 for \
             the certificate's kind of key, not CBC"
        }
        E::SignatureAlgorithmsExtensionRequired
        | E::Tls12NotOffered
        | E::ServerDoesNotSupportTls12Or13 => {
            "it needs TLS version 1.2 with a list of signature algorithms, or 1.3"
        }
        E::SupportedVersionsExtensionRequired | E::Tls12NotOfferedOrEnabled => {
            "its TLS version is below --tls-min-version"
        }
        _ => return words(&format!("{error:?}")),
    };
    format!("{need}; update it, or use a TLS terminator with PROXY v2")
}

fn alert_hint(alert: AlertDescription) -> &'static str {
    match alert {
        AlertDescription::UnknownCA => {
            "; the peer does not trust the CA of the certificate that sizegate presents"
        }
        AlertDescription::CertificateRequired => {
            "; the broker needs --upstream-tls-cert, or --upstream-tls-issuer and a client with a certificate"
        }
        AlertDescription::HandshakeFailure => {
            "; the peer requires a certificate, or lacks ECDHE with AES-GCM or ChaCha20"
        }
        AlertDescription::IllegalParameter => {
            "; a client that refuses session tickets, as wolfSSL does, needs --no-tls-tickets"
        }
        AlertDescription::RecordOverflow => "; a client with small buffers needs --tls-max-record",
        _ => "",
    }
}

/// Splits the identifiers in a text into words, and omits their fields.
fn words(text: &str) -> String {
    let text = text.split(['(', '{']).next().unwrap_or_default().trim_end();
    let mut words = String::new();
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        if character.is_uppercase()
            && words.ends_with(|it: char| it.is_lowercase() || it.is_numeric())
        {
            words.push(' ');
        }
        // Abbreviations keep their capitals.
        words.push(match characters.peek() {
            Some(next) if next.is_lowercase() => character.to_ascii_lowercase(),
            _ => character,
        });
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_without_a_cure_has_no_identifiers() {
        let error = rustls::InvalidMessage::MissingData("ClientHello").into();
        assert_eq!(
            explain(&error),
            "received corrupt message of type missing data"
        );
        assert_eq!(words("UnknownCA { a: 1 }"), "unknown CA");
    }
}
