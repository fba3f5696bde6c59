//! The PROXY header with which the broker receives the client's address.

use std::io;

use parsers::proxy_protocol::{Addresses, TlsFields, Version};
use tokio::io::{AsyncWrite, AsyncWriteExt};

use crate::transport::ClientOrigin;

/// Writes the header as the first bytes of a connection to the broker.
pub(super) async fn write<B: AsyncWrite + Unpin>(
    broker: &mut B,
    version: Version,
    origin: &ClientOrigin,
    tls: &TlsFields,
) -> io::Result<()> {
    let addresses = Addresses {
        source: origin.peer,
        destination: origin.destination,
    };
    broker.write_all(&tls.header(version, &addresses)).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::Hop;

    #[tokio::test]
    async fn the_header_contains_the_client_and_not_the_last_proxy() {
        let [peer, destination, proxy, here] = [
            "192.0.2.1:4711",
            "198.51.100.2:1883",
            "10.0.0.1:1",
            "10.0.0.2:2",
        ]
        .map(|address| address.parse().unwrap());
        let origin = ClientOrigin {
            peer,
            destination,
            hop: Hop {
                from: proxy,
                to: here,
            },
        };
        let mut broker = Vec::new();
        write(&mut broker, Version::V1, &origin, &TlsFields::default())
            .await
            .unwrap();
        assert_eq!(broker, b"PROXY TCP4 192.0.2.1 198.51.100.2 4711 1883\r\n");
    }
}
