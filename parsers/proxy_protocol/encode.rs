//! Writes PROXY protocol headers.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::v1::{self, CRLF};
use super::v2::{self, INET, INET6, PROXY, STREAM, VERSION};
use super::{Addresses, Version};

/// Appends a header with these addresses.
///
/// Both addresses in a header must have the same family. If they differ, the IPv4 address is
/// written as an IPv4-mapped IPv6 address (RFC 4291 §2.5.5.2), as HAProxy does for version 2. The
/// alternative, UNKNOWN, would lose the client's address.
pub fn encode(out: &mut Vec<u8>, version: Version, addresses: &Addresses) {
    let (source, destination) = (addresses.source, addresses.destination);
    let pair = match (source.ip(), destination.ip()) {
        (IpAddr::V4(source), IpAddr::V4(destination)) => Pair::V4(source, destination),
        (source, destination) => Pair::V6(mapped(source), mapped(destination)),
    };
    match version {
        Version::V1 => line(out, &pair, source.port(), destination.port()),
        Version::V2 => binary(out, &pair, source.port(), destination.port()),
    }
}

/// Two addresses of one family.
enum Pair {
    V4(Ipv4Addr, Ipv4Addr),
    V6(Ipv6Addr, Ipv6Addr),
}

/// Appends a version 1 header, which is a line of text (§2.1).
fn line(out: &mut Vec<u8>, pair: &Pair, source_port: u16, destination_port: u16) {
    let words = match pair {
        Pair::V4(source, destination) => format!("TCP4 {source} {destination}"),
        Pair::V6(source, destination) => {
            format!(
                "TCP6 {} {}",
                hexadecimal(*source),
                hexadecimal(*destination)
            )
        }
    };
    out.extend_from_slice(v1::SIGNATURE);
    out.extend_from_slice(words.as_bytes());
    out.extend_from_slice(format!(" {source_port} {destination_port}").as_bytes());
    out.extend_from_slice(CRLF);
}

/// Appends a binary header without TLVs (§2.2).
fn binary(out: &mut Vec<u8>, pair: &Pair, source_port: u16, destination_port: u16) {
    let (family, addresses) = match pair {
        Pair::V4(source, destination) => (INET, [source.octets(), destination.octets()].concat()),
        Pair::V6(source, destination) => (INET6, [source.octets(), destination.octets()].concat()),
    };
    let ports = [source_port.to_be_bytes(), destination_port.to_be_bytes()].concat();
    // The length is 12 or 36.
    let len = (addresses.len() + ports.len()) as u16;
    out.extend_from_slice(v2::SIGNATURE);
    out.extend_from_slice(&[VERSION << 4 | PROXY, family << 4 | STREAM]);
    out.extend_from_slice(&len.to_be_bytes());
    out.extend_from_slice(&addresses);
    out.extend_from_slice(&ports);
}

fn mapped(ip: IpAddr) -> Ipv6Addr {
    match ip {
        IpAddr::V4(ip) => ip.to_ipv6_mapped(),
        IpAddr::V6(ip) => ip,
    }
}

/// Formats an IPv6 address in hexadecimal groups only: the specification allows no other form.
fn hexadecimal(ip: Ipv6Addr) -> String {
    let [.., high, low] = ip.segments();
    match ip.to_ipv4_mapped() {
        Some(_) => format!("::ffff:{high:x}:{low:x}"),
        None => ip.to_string(),
    }
}
