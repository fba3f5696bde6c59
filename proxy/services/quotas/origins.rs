//! Notices that all clients under a default rate or connection limit come from one IP address.
//!
//! A default gives each address its own allowance. Behind a proxy that hides the clients' addresses, the whole fleet
//! shares one. A single host may also run several clients, so this is only reported.

use std::net::IpAddr;
use std::sync::Mutex;

use policy::{Quota, QuotaKind};

use super::buckets::Nanos;
use crate::services::lock::lock;

/// Where the clients under a default have come from since the start.
#[derive(Debug, Default)]
pub(crate) struct Origins(Mutex<SeenAddresses>);

/// ```text
/// Nothing --a client--> OneAddress --a client from another address--> SeveralAddresses
/// ```
#[derive(Debug, Default)]
enum SeenAddresses {
    #[default]
    Nothing,
    OneAddress {
        address: IpAddr,
        /// The keys of the first [`MANY_CLIENTS`].
        clients: Vec<u64>,
        next_warning: Nanos,
    },
    SeveralAddresses,
}

impl Origins {
    /// Records a client to which this default applies. Returns whether a warning is due.
    pub(crate) fn add(&self, default: &Quota, peer: IpAddr, client: u64, now: Nanos) -> bool {
        let mut seen = lock(&self.0);
        if let SeenAddresses::Nothing = *seen {
            *seen = SeenAddresses::OneAddress {
                address: peer.to_canonical(),
                clients: Vec::new(),
                next_warning: now,
            };
        }

        let SeenAddresses::OneAddress {
            address,
            clients,
            next_warning,
        } = &mut *seen
        else {
            return false;
        };
        if *address != peer.to_canonical() {
            *seen = SeenAddresses::SeveralAddresses;
            return false;
        }

        if clients.len() < MANY_CLIENTS && !clients.contains(&client) {
            clients.push(client);
        }

        let exceeds_places =
            default.kind == QuotaKind::Connections && clients.len() as u64 > default.amount;
        let is_due = (clients.len() == MANY_CLIENTS || exceeds_places) && now >= *next_warning;
        if is_due {
            *next_warning = now.saturating_add(WARNING_INTERVAL);
        }
        is_due
    }
}

/// Fewer clients are common on one host.
const MANY_CLIENTS: usize = 5;
/// Half of the hour for which `sizegate top` lists a problem.
const WARNING_INTERVAL: Nanos = 30 * 60 * 1_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    /// The clients that cause a warning. Each is the last byte of its address, and its key.
    fn warnings(kind: QuotaKind, clients: &[(u8, u64)], gap: Nanos) -> Vec<u64> {
        let default = Quota {
            kind,
            amount: 2,
            period: std::time::Duration::from_secs(1),
            rule: "".into(),
        };
        let origins = Origins::default();
        let warned = clients.iter().zip(0..).filter(|&(&(host, key), at)| {
            origins.add(&default, [10, 0, 0, host].into(), key, at * gap)
        });
        warned.map(|(&(_, key), _)| key).collect()
    }

    #[test]
    fn a_warning_needs_many_clients_and_no_second_address() {
        use QuotaKind::{Connections, Messages};
        let fleet = Vec::from_iter((1..=7).map(|key| (1, key)));
        assert_eq!(warnings(Messages, &fleet, 1), [5]);
        assert_eq!(warnings(Connections, &fleet, 1), [3]);
        assert_eq!(warnings(Messages, &fleet, WARNING_INTERVAL / 2), [5, 7]);
        assert_eq!(warnings(Connections, &[(1, 1); 7], 1), [0; 0]);
        let with_another = [&[(1, 1), (2, 0)], &fleet[..]].concat();
        assert_eq!(warnings(Connections, &with_another, 1), [0; 0]);
    }
}
