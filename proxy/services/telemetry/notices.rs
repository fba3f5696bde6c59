//! The log lines for a gate's notices, and their problems in `sizegate top`.

use std::collections::HashSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use gate::{Escalation, Notice};

use super::blocked::BlockedConnection;
use super::report::connection_line;
use super::{MetricRegistry, selector_for};
use crate::services::lock::lock;
use crate::services::names::{ConnectionFields, bounded};
use crate::services::traffic::{ProblemKind, Traffic};

/// What the earlier notices of a connection mean for its later ones.
#[derive(Debug, Default)]
pub(crate) struct NoticeState {
    blocked: Option<Box<BlockedConnection>>,
    is_login_refused: bool,
}

/// Logs and lists a notice.
#[cold]
pub(crate) fn report_notice(
    notice: &Notice,
    state: &mut NoticeState,
    metrics: &MetricRegistry,
    traffic: &Arc<Traffic>,
    named_addresses: &NamedAddresses,
    fields: &ConnectionFields<'_>,
) {
    let list = |kind, text: &str| traffic.problems().add(kind, fields, text);

    match notice {
        Notice::OtherAddresses(addresses) => {
            let kind = ProblemKind::OtherAddress;
            let hint = "a client that connects there bypasses the limits, unless a sizegate listens there too";
            for address in addresses.iter().map(|it| bounded(it)) {
                if named_addresses.is_new(&address) {
                    connection_line!(warn, fields, address = &*address, hint, "{kind}");
                    list(kind.clone(), &format!("{address}: {hint}"));
                }
            }
        }
        Notice::JobKept => {
            let kind = ProblemKind::JobKept;
            let error = "it acknowledged a job without waiting for the confirm of its refused result; the job stays in its queue";
            let hint = Escalation::ReturnJobs.hint(&selector_for(fields));
            connection_line!(warn, fields, error, hint, "{kind}");
            list(kind, error);
        }
        // A broker refuses with an answer, and then again by closing its socket.
        Notice::LoginRefused(_) if state.is_login_refused => {}
        Notice::LoginRefused(why) => {
            state.is_login_refused = true;
            let fields = &ConnectionFields {
                is_accepted: false,
                ..*fields
            };
            let error = &*bounded(why);
            let kind = ProblemKind::BrokerRefusedLogin;
            if traffic.problems().add_refused_login(fields, error) {
                connection_line!(warn, fields, error, "{kind}");
            } else {
                connection_line!(debug, fields, error, "{kind}");
            }
        }
        Notice::Blocked(why) => {
            state.blocked = Some(Box::new(BlockedConnection::new(
                why, metrics, traffic, fields,
            )));
        }
        Notice::Surplus { what, is_dropped } => {
            let action = if *is_dropped { "drop" } else { "forward" };
            connection_line!(warn, fields, error = &**what, action, "surplus bytes");
        }
        Notice::Unblocked => {
            if let Some(blocked) = state.blocked.take() {
                blocked.unblock(fields);
            }
        }
    }
}

/// The addresses that brokers have named to clients. Each is logged once.
#[derive(Debug, Default)]
pub(crate) struct NamedAddresses {
    /// sizegate's own addresses.
    listeners: Vec<SocketAddr>,
    /// At most [`MAX_ADDRESSES`].
    logged: Mutex<HashSet<String>>,
}

impl NamedAddresses {
    pub(crate) fn beside(listeners: Vec<SocketAddr>) -> Self {
        Self {
            listeners,
            ..Self::default()
        }
    }

    fn is_new(&self, address: &str) -> bool {
        let mut logged = lock(&self.logged);
        !self.is_own(address) && logged.len() < MAX_ADDRESSES && logged.insert(address.to_owned())
    }

    /// Names are not resolved, because a client may resolve them differently.
    fn is_own(&self, address: &str) -> bool {
        let local = address
            .strip_prefix("localhost:")
            .and_then(|port| port.parse().ok());
        let local = local.map(|port| SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port));
        local
            .or_else(|| address.parse().ok())
            .is_some_and(|named: SocketAddr| {
                let is_any =
                    |own: &SocketAddr| own.ip().is_unspecified() && named.ip().is_loopback();
                self.listeners
                    .iter()
                    .any(|own| *own == named || own.port() == named.port() && is_any(own))
            })
    }
}

/// More than a cluster has. A broker with ever new addresses must not fill the memory.
const MAX_ADDRESSES: usize = 64;

#[cfg(test)]
#[test]
fn each_foreign_address_is_new_once() {
    let listeners = ["0.0.0.0:5672", "10.0.0.1:5671"].map(|it| it.parse().unwrap());
    let addresses = NamedAddresses::beside(listeners.into());
    for own in ["localhost:5672", "127.0.0.1:5672", "10.0.0.1:5671"] {
        assert!(!addresses.is_new(own), "{own}");
    }
    for other in ["localhost:5673", "10.0.0.2:5672", "backup:5671"] {
        assert_eq!(
            [(); 2].map(|()| addresses.is_new(other)),
            [true, false],
            "{other}"
        );
    }
    let further = (0..100).filter(|port| addresses.is_new(&format!("backup:{port}")));
    assert_eq!(further.count(), MAX_ADDRESSES - 3);
}
