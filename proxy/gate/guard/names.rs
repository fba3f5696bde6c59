//! The names of a client, from TLS and from its handshake. Later names replace earlier ones.

use std::net::IpAddr;
use std::sync::Arc;

use policy::{
    AddressSyntax, ClientNames, Identity, Limits, Policy, RuleLabel, VhostSource, masked_name,
};

use super::token::Token;
use crate::quirks::brokers::Product;
use crate::settings::Opening;

/// The names of a client. Invalid UTF-8 is replaced, because no rule can contain it.
#[derive(Debug)]
pub(crate) struct Names {
    pub(super) peer: IpAddr,
    vhost: Option<Box<str>>,
    /// Whether `vhost` is only a host name of AMQP 1.0, which a broker that is still unknown may ignore.
    is_vhost_tentative: bool,
    /// The subject of its certificate.
    pub(super) subject: Option<Box<str>>,
    /// The user of its login.
    pub(super) user: Option<Box<str>>,
    /// Whether the broker may accept the client without verifying `user`, which can then only lower limits.
    pub(super) is_unverified: bool,
    pub(super) token: Option<Box<Token>>,
    client: Option<Box<str>>,
    /// Whether the broker chose `client`.
    is_assigned: bool,
    /// Another virtual host and user by which the broker may know the client.
    known_as: Option<Box<[Box<str>; 2]>>,
    /// None unless `user` may be the client's secret.
    masked: Option<Box<MaskedNames>>,
}

/// What is shown of a client whose user name may be its secret.
#[derive(Debug)]
struct MaskedNames {
    user: String,
    /// Its id is masked too if it contains that name.
    client: Option<String>,
}

impl Names {
    pub(super) fn new(opening: &Opening<'_>) -> Self {
        Self {
            peer: opening.peer,
            vhost: None,
            is_vhost_tentative: false,
            user: None,
            is_unverified: false,
            subject: opening.subject.map(Into::into),
            token: None,
            client: None,
            is_assigned: false,
            known_as: None,
            masked: None,
        }
    }

    /// Sets the virtual host.
    pub(crate) fn set_vhost(&mut self, vhost: impl AsRef<[u8]>) {
        self.vhost = Some(String::from_utf8_lossy(vhost.as_ref()).into());
    }

    /// Takes the host name in an open of AMQP 1.0 as the virtual host, until [`Names::settle_vhost`].
    pub(crate) fn set_host_name(&mut self, host_name: Option<&str>) {
        let host_name = host_name.filter(|name| !name.is_empty());
        // This is the only form that RabbitMQ reads.
        let vhost = host_name.and_then(|name| name.strip_prefix("vhost:"));
        if let Some(name) = vhost.or(host_name) {
            self.set_vhost(name);
        }
        self.is_vhost_tentative = vhost.is_none();
    }

    /// Moves the client to the virtual host in which this broker sees it.
    pub(crate) fn settle_vhost(&mut self, broker: Product) {
        if std::mem::take(&mut self.is_vhost_tentative) && broker.may_be_rabbitmq() {
            self.set_vhost(RABBITMQ_VHOST);
        }
    }

    /// See [`QuotaNames::later_vhost`](crate::contract::QuotaNames::later_vhost).
    pub(super) fn later_vhost(&self) -> Option<&'static str> {
        self.is_vhost_tentative.then_some(RABBITMQ_VHOST)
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
            if self.masked.is_some() {
                self.mask_bare_user();
            }
        }
    }

    /// Adds other names by which the broker may know the client. The smaller limit applies.
    pub(crate) fn set_known_as(&mut self, vhost: &str, user: &str) {
        self.known_as = Some(Box::new([vhost.into(), user.into()]));
    }

    /// The part of an MQTT user name before its colon, unless the broker may have ignored that name, or it may be secret.
    pub(super) fn vhost_in_user_name(&self, source: VhostSource) -> Option<&str> {
        if self.is_unverified || self.masked.is_some() {
            return None;
        }
        match source {
            VhostSource::UserName => self.vhost.as_deref(),
            VhostSource::ServerName => self.known_as.as_deref().map(|[vhost, _]| &**vhost),
            VhostSource::Nowhere => None,
        }
    }

    /// Masks the user of a login without a password, if it looks like a token. ThingsBoard's devices log in that way.
    pub(crate) fn mask_bare_user(&mut self) {
        let user = self.user.as_deref().filter(|_| self.subject.is_none());
        self.masked = user.and_then(|user| {
            let masked = masked_name(user)?;
            let client = self
                .client
                .as_deref()
                .and_then(|id| match id.contains(user) {
                    true => masked_name(id),
                    false => Some(id.to_owned()),
                });
            Some(Box::new(MaskedNames {
                user: masked,
                client,
            }))
        });
    }

    /// The names for all but rules. Some devices repeat their token in their client id.
    pub(super) fn shown(&self) -> Identity<'_> {
        let mut who = self.identity();
        if let Some(masked) = &self.masked {
            who.user = Some(&masked.user);
            who.client = masked.client.as_deref();
        }
        who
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

    /// The names with another user, in each virtual host in which the broker may see the client.
    fn with_user<'a>(&'a self, user: &'a str, syntax: AddressSyntax) -> Vec<Identity<'a>> {
        let (own, other) = self.verified();
        let mut vhosts = vec![own.vhost, other.and_then(|it| it.vhost)];
        vhosts.retain(Option::is_some);
        if vhosts.is_empty() {
            vhosts.push((syntax == AddressSyntax::Topic).then_some(RABBITMQ_VHOST));
        }
        let user = Some(user);
        vhosts
            .into_iter()
            .map(|vhost| Identity { vhost, user, ..own })
            .collect()
    }

    fn token_subject(&self) -> Option<&str> {
        self.token.as_ref()?.subject.as_deref()
    }

    /// The names with the token's subject as the user, in each of the token's pools.
    pub(super) fn pooled(&self, syntax: AddressSyntax) -> Vec<(Identity<'_>, u64)> {
        let Some((token, subject)) = self.token.as_ref().zip(self.token_subject()) else {
            return Vec::new();
        };
        let all = self.with_user(subject, syntax).into_iter();
        all.flat_map(|who| token.pools().map(|pool| (who, pool)))
            .collect()
    }

    /// All names that rules see. A name that is not verified is among the others, which can only lower a limit.
    pub(super) fn all(&self, syntax: AddressSyntax) -> ClientNames<'_> {
        let (own, other) = self.verified();
        let mut claimed = Vec::from_iter(self.token_subject().filter(|it| Some(*it) != own.user));
        if self.is_unverified {
            claimed.extend(self.user.as_deref());
            claimed.extend(self.known_as.as_deref().map(|[_, user]| &**user));
        }

        let mut others = Vec::new();
        for user in claimed {
            others.extend(self.with_user(user, syntax));
        }
        others.extend(other);
        ClientNames {
            own,
            others,
            syntax,
        }
    }

    /// The limits for these names.
    pub(super) fn limits(&self, policy: &Arc<Policy>, syntax: AddressSyntax) -> Limits {
        let mut names = self.all(syntax);
        let mut limits = policy.limits(&names);
        if self.is_unverified {
            limits.set_unverified_user();
        }
        // The operator takes the id from the log, which also shows one that the broker has assigned.
        names.own.client = self.client.as_deref();
        if policy.is_debugged(&names) {
            limits.set_debugged();
        }
        limits
    }

    /// The rule that denies the client. It also sees an id that the broker has assigned, because the log shows that.
    pub(super) fn denial(&self, policy: &Policy, syntax: AddressSyntax) -> Option<RuleLabel> {
        policy.denials()?;
        let mut names = self.all(syntax);
        names.own.client = self.client.as_deref();
        policy.deny(&names)
    }

    /// Whether a rule would deny the client once RabbitMQ has moved it. That rule is not marked as applied.
    pub(super) fn is_denied_in_later_vhost(&self, policy: &Policy, syntax: AddressSyntax) -> bool {
        let mut names = self.all(syntax);
        for who in names.others.iter_mut().chain([&mut names.own]) {
            who.vhost = self.later_vhost().or(who.vhost);
        }
        policy.denying_rule(&names).is_some()
    }

    /// The names with the user that a token has left unproven; none if there is no such user.
    pub(super) fn unproven(&self) -> Option<Identity<'_>> {
        let subject = self.token.as_ref()?.subject.as_deref();
        let user = match self.user.as_deref() {
            None | Some("") => subject?,
            Some(user) => self.is_unverified.then_some(user)?,
        };
        Some(Identity {
            user: Some(user),
            ..self.verified().0
        })
    }
}

/// Where RabbitMQ puts a client of MQTT or AMQP 1.0 that names no virtual host.
const RABBITMQ_VHOST: &str = "/";
