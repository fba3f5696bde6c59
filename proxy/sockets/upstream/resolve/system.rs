//! Look-ups by the C library.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use dns_lookup::{AddrFamily, AddrInfoHints, LookupErrorKind, SockType, getaddrinfo};

use crate::services::blocking::run_blocking;
use crate::settings::cli::Upstream;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LookupQuestion {
    /// Takes up to two queries for each search domain.
    AllAddresses,
    /// Shows how quick the name service is. Its answer is not used.
    SingleQuery,
}

/// The addresses in the order that the system prefers. The error is `NotFound` if the name has none.
pub(super) type LookupAnswer = Result<Vec<SocketAddr>, Arc<io::Error>>;

pub(super) async fn ask(
    Upstream { host, port, .. }: Upstream,
    question: LookupQuestion,
) -> LookupAnswer {
    let mut host = host.to_string();
    let mut hints = AddrInfoHints {
        socktype: SockType::Stream.into(),
        ..AddrInfoHints::default()
    };
    if question == LookupQuestion::SingleQuery {
        // A final dot turns the search domains off.
        host = format!("{}.", host.trim_end_matches('.'));
        hints.address = AddrFamily::Inet.into();
    }

    let blocking = run_blocking(move || {
        let found = getaddrinfo(Some(&host), Some(&port.to_string()), Some(hints));
        let found = found.map_err(|error| match error.kind() {
            LookupErrorKind::NoName | LookupErrorKind::NoData => {
                io::Error::new(io::ErrorKind::NotFound, error)
            }
            _ => io::Error::other(error),
        })?;
        Ok(found.flatten().map(|entry| entry.sockaddr).collect())
    });
    blocking
        .await
        .map_err(io::Error::other)?
        .map_err(Arc::<io::Error>::new)
}
