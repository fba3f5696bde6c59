//! The address of a WebSocket client behind HTTP proxies.
//!
//! Each proxy appends the address of its own peer to `X-Forwarded-For`. The client can write anything
//! before that, so the list is read from its end, and only while its writer is trusted.

use std::net::SocketAddr;

use ipnet::IpNet;

use crate::transport::canonical;

/// The client of a request from `peer`. The request may be malformed or incomplete.
pub(super) fn client(request: &[u8], mut peer: SocketAddr, trusted: &[IpNet]) -> SocketAddr {
    let request = String::from_utf8_lossy(request);
    let (complete, _) = request.rsplit_once('\n').unwrap_or_default();
    let lines = complete.lines().take_while(|line| !line.is_empty());
    let headers = lines.filter_map(|line| line.split_once(':'));
    let lists: Vec<_> = headers
        .filter(|(name, _)| name.eq_ignore_ascii_case("x-forwarded-for"))
        .collect();
    let entries = lists
        .iter()
        .flat_map(|(_, list)| list.split(','))
        .map(str::trim);
    for claimed in entries.rev().filter(|it| !it.is_empty()).map_while(address) {
        let is_trusted = trusted.iter().any(|network| network.contains(&peer.ip()));
        // The loopback address of another host is not local here.
        if !is_trusted || claimed.ip().is_loopback() && !peer.ip().is_loopback() {
            break;
        }
        peer = claimed;
    }
    peer
}

/// An address with its port, or else with port 0.
fn address(entry: &str) -> Option<SocketAddr> {
    let without_port = |_| {
        entry
            .trim_matches(['[', ']'])
            .parse()
            .map(|ip| SocketAddr::new(ip, 0))
    };
    entry.parse().or_else(without_port).ok().map(canonical)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_client_is_the_last_entry_that_is_not_trusted() {
        let trusted = ["127.0.0.0/8", "10.0.0.0/8"].map(|it| it.parse().unwrap());
        for (peer, list, expected) in [
            (
                "10.0.0.1:1",
                "192.0.2.9, 192.0.2.1,, 10.0.0.2",
                "192.0.2.1:0",
            ),
            (
                "10.0.0.1:1",
                "192.0.2.9\r\nx-forwarded-for:192.0.2.1:7",
                "192.0.2.1:7",
            ),
            ("10.0.0.1:1", "é, [2001:db8::1]", "[2001:db8::1]:0"),
            ("10.0.0.1:1", "10.0.0.3, ::ffff:10.0.0.2", "10.0.0.3:0"),
            ("10.0.0.1:1", "192.0.2.9, unknown", "10.0.0.1:1"),
            (
                "10.0.0.1:1",
                "\r\n\r\nX-Forwarded-For: 192.0.2.9",
                "10.0.0.1:1",
            ),
            ("10.0.0.1:1", "::1", "10.0.0.1:1"),
            ("127.0.0.1:1", "::ffff:127.0.0.1, 10.0.0.2", "10.0.0.2:0"),
            ("127.0.0.1:1", "127.0.0.2", "127.0.0.2:0"),
            ("192.0.2.1:1", "192.0.2.9", "192.0.2.1:1"),
        ] {
            let request = format!("GET / HTTP/1.1\r\nX-Forwarded-For: {list}\r\n\r\n");
            let found = client(request.as_bytes(), peer.parse().unwrap(), &trusted);
            assert_eq!(found.to_string(), expected, "{list}");
        }
    }
}
