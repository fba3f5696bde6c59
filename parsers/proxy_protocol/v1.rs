//! Version 1: a line of text.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::{self, FromStr};

use super::fault::{Fault, Malformed};
use super::{Addresses, Header, Version, signed};
use crate::Parsed;

/// Reads a line.
///
/// ```text
/// PROXY SP TCP4 SP source SP destination SP source port SP destination port CR LF   §2.1
/// PROXY SP TCP6 SP source SP destination SP source port SP destination port CR LF
/// PROXY SP UNKNOWN [SP anything] CR LF
/// ```
///
/// Fields are separated by one space, ports have no leading zeros, and the line has at most 107
/// bytes. The fields are parsed only once the line is complete, as the specification demands. An
/// IPv6 address may end in IPv4 notation (`::ffff:192.0.2.1`): the specification does not allow
/// this form, but proxies that use `inet_ntop` write it. Nor does it allow a destination of the other
/// family. nginx writes one if it has taken the source from another proxy, because the destination is its own address.
pub(super) fn header(input: &[u8]) -> Result<Parsed<Header>, Malformed> {
    signed(input, SIGNATURE)?;
    let rest = input.get(SIGNATURE.len()..).unwrap_or_default();
    let whole = PROTOCOLS.iter().find(|it| rest.starts_with(it.name));
    let Some(protocol) = whole else {
        // Several protocols are still possible: assume the one with the shortest line.
        let lines = PROTOCOLS.iter().filter(|it| it.name.starts_with(rest));
        return match lines.map(|it| it.shortest).min() {
            Some(shortest) => Ok(Parsed::NeedMore(shortest)),
            None => malformed(SIGNATURE.len(), Fault::UnknownProtocol),
        };
    };

    let fields_at = SIGNATURE.len() + protocol.name.len();
    if protocol.family == Family::Unknown {
        match rest.get(protocol.name.len()..).unwrap_or_default() {
            [] | [b' ', ..] | [b'\r'] | [b'\r', b'\n', ..] => {}
            _ => return malformed(fields_at, Fault::TrailingOctets),
        }
    }

    let line = input.get(..LONGEST).unwrap_or(input);
    let Some(end) = line.windows(CRLF.len()).position(|pair| pair == CRLF) else {
        let missing = if input.ends_with(b"\r") { 1 } else { 2 };
        let least = protocol.shortest.max(input.len() + missing);
        return if least <= LONGEST {
            Ok(Parsed::NeedMore(least))
        } else {
            malformed(LONGEST, Fault::LineTooLong)
        };
    };

    let fields = Fields {
        line: line.get(..end).unwrap_or_default(),
        at: fields_at,
    };
    let addresses = match protocol.family {
        Family::V4 => Some(fields.addresses::<Ipv4Addr>()?),
        Family::V6 => Some(fields.addresses::<Ipv6Addr>()?),
        Family::Unknown => None,
    };

    Ok(Parsed::Value(Header {
        version: Version::V1,
        len: end + CRLF.len(),
        addresses,
    }))
}

/// A protocol that a line may name.
struct LineProtocol {
    /// Its name, followed by a space if fields must follow.
    name: &'static [u8],
    family: Family,
    /// The length of its shortest line, in bytes.
    shortest: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    V4,
    V6,
    Unknown,
}

const PROTOCOLS: [LineProtocol; 3] = [
    LineProtocol {
        name: b"TCP4 ",
        family: Family::V4,
        shortest: b"PROXY TCP4 0.0.0.0 :: 0 0\r\n".len(),
    },
    LineProtocol {
        name: b"TCP6 ",
        family: Family::V6,
        shortest: b"PROXY TCP6 :: :: 0 0\r\n".len(),
    },
    LineProtocol {
        name: b"UNKNOWN",
        family: Family::Unknown,
        shortest: SHORTEST,
    },
];

/// The fields after the protocol. A single space separates them.
struct Fields<'a> {
    /// The whole line, without its end.
    line: &'a [u8],
    /// The offset of the next field. After the last field, `at == line.len() + 1`.
    at: usize,
}

impl Fields<'_> {
    /// Reads the four fields, with a source of the family `A`.
    fn addresses<A: FromStr + Into<IpAddr>>(mut self) -> Result<Addresses, Malformed> {
        let source = self.next(|word| word.parse::<A>().ok(), Fault::BadAddress)?;
        let destination = self.next(|word| word.parse::<IpAddr>().ok(), Fault::BadAddress)?;
        let source_port = self.next(port, Fault::BadPort)?;
        let destination_port = self.next(port, Fault::BadPort)?;

        // A space follows the last field.
        if self.at <= self.line.len() {
            return malformed(self.at - 1, Fault::TrailingOctets);
        }
        Ok(Addresses {
            source: SocketAddr::new(source.into(), source_port),
            destination: SocketAddr::new(destination, destination_port),
        })
    }

    /// Reads one field. `what` is the fault if `read` refuses it.
    fn next<T>(&mut self, read: impl Fn(&str) -> Option<T>, what: Fault) -> Result<T, Malformed> {
        let rest = self.line.get(self.at..).unwrap_or_default();
        if rest.is_empty() {
            return malformed(self.line.len(), Fault::FieldMissing);
        }

        let word = rest.split(|&byte| byte == b' ').next().unwrap_or(rest);
        let Some(value) = str::from_utf8(word).ok().and_then(read) else {
            return malformed(self.at, what);
        };
        self.at += word.len() + 1;
        Ok(value)
    }
}

/// Reads a port without a sign or leading zeros.
fn port(word: &str) -> Option<u16> {
    let is_plain = word.bytes().all(|byte| byte.is_ascii_digit());
    let is_padded = word.len() > 1 && word.starts_with('0');
    word.parse().ok().filter(|_| is_plain && !is_padded)
}

fn malformed<T>(at: usize, what: Fault) -> Result<T, Malformed> {
    Err(Malformed { at, what })
}

/// The first bytes of every line.
pub(super) const SIGNATURE: &[u8] = b"PROXY ";
/// The end of every line.
pub(super) const CRLF: &[u8] = b"\r\n";
/// The length of the shortest line, `PROXY UNKNOWN` and its line end, in bytes.
pub(super) const SHORTEST: usize = 15;
/// The length of the longest line, in bytes (§2.1).
pub(super) const LONGEST: usize = 107;
