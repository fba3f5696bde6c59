//! Reads the name of a client from the response of its security mechanism. Passwords are ignored.

use super::table::Table;
use crate::amqp10::identity::plain_name;

/// A security mechanism in connection.start-ok.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mechanism {
    /// PLAIN (RFC 4616).
    Plain,
    /// AMQPLAIN, the name of PLAIN in AMQP 0-8.
    AmqPlain,
    /// EXTERNAL (RFC 4422 appendix A): the identity comes from the lower layer, such as a TLS
    /// certificate.
    External,
    /// Any other mechanism.
    Other,
}

impl Mechanism {
    /// Returns the mechanism with this name.
    pub fn named(name: &[u8]) -> Self {
        match name {
            b"PLAIN" => Self::Plain,
            b"AMQPLAIN" => Self::AmqPlain,
            b"EXTERNAL" => Self::External,
            _ => Self::Other,
        }
    }
}

/// Reads the client's name from the response in connection.start-ok; `None` if there is no readable
/// name.
///
/// The name is the authentication identity. EXTERNAL only sends an authorization identity, so that
/// is used instead.
pub fn identity(mechanism: Mechanism, response: &[u8]) -> Option<&str> {
    let name = match mechanism {
        Mechanism::Plain => plain_name(response)?.as_bytes(),
        Mechanism::AmqPlain => Table(response).longstr(b"LOGIN")?,
        Mechanism::External => response,
        Mechanism::Other => return None,
    };
    let name = std::str::from_utf8(name).ok()?;
    (!name.is_empty()).then_some(name)
}
