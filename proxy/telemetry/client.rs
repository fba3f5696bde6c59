//! Tells clients apart, for everything that is counted by client.

use std::net::IpAddr;

use super::report::{ConnectionFields, names};

/// Identifies a client: by vhost, user and client id, or by its IP address if it has neither user nor
/// client id. Several connections can belong to one client.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClientKey {
    /// The virtual host.
    pub vhost: Option<String>,
    /// The user name.
    pub user: Option<String>,
    /// The MQTT client id, AMQP container-id or connection name.
    pub client: Option<String>,
    /// The IP address of a client without names.
    ip: Option<IpAddr>,
}

impl ClientKey {
    /// The client of a connection.
    pub fn new(fields: &ConnectionFields<'_>) -> Self {
        let [vhost, user, _, client, _] = names(fields).map(|name| {
            let name = name.filter(|name| !name.is_empty());
            name.as_deref().map(str::to_owned)
        });
        let has_name = user.is_some() || client.is_some();
        Self {
            vhost,
            user,
            client,
            ip: (!has_name).then_some(fields.peer.ip()),
        }
    }
}
