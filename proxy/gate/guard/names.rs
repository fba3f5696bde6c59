//! The names of a client, from TLS and from its handshake. Later names replace earlier ones.

use std::net::IpAddr;
use std::sync::Arc;

use crate::policy::{AddressSyntax, Identity, Limits, Policy};
use crate::settings::Opening;

/// The names of a client. Invalid UTF-8 is replaced, because no rule can contain it.
#[derive(Debug)]
pub(crate) struct Names {
    pub(super) peer: IpAddr,
    vhost: Option<Box<str>>,
    /// The subject of its certificate.
    pub(super) subject: Option<Box<str>>,
    /// The user of its login.
    pub(super) user: Option<Box<str>>,
    /// Whether the broker may accept the client without verifying `user`, which can then only lower limits.
    pub(super) is_unverified: bool,
    client: Option<Box<str>>,
    /// Whether the broker chose `client`.
    is_assigned: bool,
    /// Another virtual host and user by which the broker may know the client.
    known_as: Option<Box<[Box<str>; 2]>>,
}

impl Names {
    pub(super) fn new(opening: &Opening<'_>) -> Self {
        Self {
            peer: opening.peer,
            vhost: None,
            user: None,
            is_unverified: false,
            subject: opening.subject.map(Into::into),
            client: None,
            is_assigned: false,
            known_as: None,
        }
    }

    /// Sets the virtual host.
    pub(crate) fn set_vhost(&mut self, vhost: impl AsRef<[u8]>) {
        self.vhost = Some(String::from_utf8_lossy(vhost.as_ref()).into());
    }

    /// Sets the client id, container-id or connection name.
    pub(crate) fn set_client(&mut self, client: impl AsRef<[u8]>) {
        self.client = Some(String::from_utf8_lossy(client.as_ref()).into());
    }

    /// Sets the client id that the broker chose for a client without one. Rules do not match it, because
    /// the limits were found before.
    pub(crate) fn assign_client(&mut self, client: &[u8]) {
        if self.client.is_none() {
            self.set_client(client);
            self.is_assigned = true;
        }
    }

    /// Adds other names by which the broker may know the client. The smaller limit applies.
    pub(crate) fn set_known_as(&mut self, vhost: &str, user: &str) {
        self.known_as = Some(Box::new([vhost.into(), user.into()]));
    }

    pub(super) fn identity(&self) -> Identity<'_> {
        Identity {
            peer: Some(self.peer),
            vhost: self.vhost.as_deref(),
            user: self.user.as_deref().or(self.subject.as_deref()),
            client: self.client.as_deref(),
        }
    }

    /// The names that the broker verifies, and the other reading of them if there is one.
    pub(super) fn verified(&self) -> (Identity<'_>, Option<Identity<'_>>) {
        let verified = |user| {
            if self.is_unverified {
                self.subject.as_deref()
            } else {
                user
            }
        };
        let own = Identity {
            user: verified(self.identity().user),
            client: self.client.as_deref().filter(|_| !self.is_assigned),
            ..self.identity()
        };
        let other = self.known_as.as_deref().map(|[vhost, user]| Identity {
            vhost: Some(vhost),
            user: verified(Some(user)),
            ..own
        });
        (own, other)
    }

    /// The limits for these names. A name that is not verified can only lower them.
    pub(super) fn limits(&self, policy: &Arc<Policy>, syntax: AddressSyntax) -> Limits {
        let (own, other) = self.verified();
        let claimed = Identity {
            user: self.identity().user,
            ..own
        };
        let mut limits = policy.identify(&own, syntax);
        if self.is_unverified {
            limits = limits.with_unverified_user();
        }
        match other.or(self.is_unverified.then_some(claimed)) {
            Some(other) => limits.or_known_as(&other),
            None => limits,
        }
    }
}
