//! The connection of a record: its names as the log shows them, and the readings of them by which rules have judged.

use std::borrow::Cow;
use std::net::{IpAddr, SocketAddr};

use policy::{AddressSyntax, ClientNames, Identity, Limits, is_masked, masked_name, split_user};
use serde::{Deserialize, Serialize};

use crate::services::names::{ConnectionFields, bounded, claimed_client, is_altered, names};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Sender {
    pub(crate) connection: u64,
    pub(crate) peer: SocketAddr,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) protocol: Option<Protocol>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) vhost: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) user: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) client: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) claimed_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) claimed_client: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) library: Option<String>,
    /// None if that follows from the names above, as it does for most clients.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) judged: Option<JudgedNames>,
}

#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    strum::EnumString,
    strum::IntoStaticStr,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Protocol {
    Mqtt,
    Amqp091,
    Amqp10,
}

/// What rules have seen of a client. A masked name stays masked.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct JudgedNames {
    /// The names that the client has sent.
    pub(crate) own: NameReading,
    /// Such as those of `alice` in `shop` for the MQTT user `shop:alice`, or the subject of a token.
    pub(crate) others: Vec<NameReading>,
    pub(crate) client: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct NameReading {
    pub(crate) vhost: Option<String>,
    pub(crate) user: Option<String>,
    /// Its groups at that time, so that a reload changes no answer.
    pub(crate) groups: Vec<String>,
    /// Whether rules may see it in `/`, because it names no vhost, except by the server name of TLS.
    pub(crate) may_imply_vhost: bool,
}

/// A user that the broker has accepted, or else an IP address.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Account {
    User { name: String, vhost: Option<String> },
    Peer(IpAddr),
}

impl Sender {
    /// A sender whose rules have seen only the names in its log lines.
    pub(crate) fn new(fields: &ConnectionFields<'_>, library: Option<&str>) -> Self {
        let [vhost, user, group, client, claimed_name] =
            names(fields).map(|name| name.map(Cow::into_owned));
        Self {
            connection: fields.connection,
            peer: fields.peer,
            protocol: fields.protocol.and_then(|name| name.parse().ok()),
            vhost,
            user,
            group,
            client,
            claimed_name,
            claimed_client: claimed_client(fields).map(Cow::into_owned),
            library: library.map(shown),
            judged: None,
        }
    }

    /// Adds the names by which these limits were found. `logged` are the same names as the operator may see them.
    pub(crate) fn judged_by(
        mut self,
        names: &ClientNames<'_>,
        logged: &Identity<'_>,
        limits: &Limits,
    ) -> Self {
        let policy = limits.policy();
        let mut groups = policy.groups_of(names).into_iter();
        let mut own = NameReading {
            vhost: logged.vhost.map(shown),
            user: logged.user.map(shown),
            groups: groups.next().unwrap_or_default(),
            may_imply_vhost: names.syntax == AddressSyntax::Topic
                && (logged.vhost.is_none() || policy.options().has_server_names),
        };

        let logged_user = own.user.as_deref().unwrap_or_default();
        let mut others = Vec::from_iter(
            names
                .others
                .iter()
                .zip(groups)
                .map(|(who, groups)| NameReading::beside(logged_user, who, groups)),
        );
        // Beside a token that proves no user name, rules see the subject of a certificate as the user, or no user.
        if names.own.user != logged.user && !is_masked(logged_user) {
            let verified = NameReading::beside(logged_user, &names.own, own.groups.clone());
            let may_imply_vhost = std::mem::take(&mut own.may_imply_vhost);
            others.push(NameReading {
                may_imply_vhost,
                ..verified
            });
        }

        let judged = JudgedNames {
            own,
            others,
            client: logged.client.map(shown),
        };
        self.judged = Some(judged).filter(|judged| *judged != *self.judged());
        self
    }

    pub(crate) fn judged(&self) -> Cow<'_, JudgedNames> {
        if let Some(judged) = &self.judged {
            return Cow::Borrowed(judged);
        }

        let user = self.user.as_ref().or(self.claimed_name.as_ref());
        let readable = Identity {
            user: user.map(String::as_str).filter(|user| !is_altered(user)),
            ..Identity::default()
        };
        let split = split_user(&readable, self.syntax()).map(|who| NameReading {
            vhost: who.vhost.map(str::to_owned),
            user: who.user.map(str::to_owned),
            groups: Vec::new(),
            may_imply_vhost: false,
        });
        Cow::Owned(JudgedNames {
            own: NameReading {
                vhost: self.vhost.clone(),
                user: user.cloned(),
                groups: Vec::from_iter(self.group.clone()),
                may_imply_vhost: self.protocol == Some(Protocol::Mqtt),
            },
            others: Vec::from_iter(split),
            client: self.client.clone().or_else(|| self.claimed_client.clone()),
        })
    }

    /// Whether the broker has accepted any of its names.
    pub(crate) fn has_names(&self) -> bool {
        self.vhost.is_some() || self.user.is_some() || self.client.is_some()
    }

    pub(crate) fn syntax(&self) -> AddressSyntax {
        match self.protocol {
            Some(Protocol::Mqtt) => AddressSyntax::Topic,
            Some(Protocol::Amqp091) => AddressSyntax::Name,
            Some(Protocol::Amqp10) | None => AddressSyntax::Node,
        }
    }

    pub(crate) fn account(&self) -> Account {
        match self.user.clone().filter(|name| !name.is_empty()) {
            Some(name) => Account::User {
                name,
                vhost: self.vhost.clone(),
            },
            None => Account::Peer(self.peer.ip()),
        }
    }

    /// Each text that a record has to store for it.
    pub(super) fn texts(&self) -> impl Iterator<Item = &str> {
        let logged = [
            &self.vhost,
            &self.user,
            &self.group,
            &self.client,
            &self.claimed_name,
            &self.claimed_client,
            &self.library,
        ];
        let readings = self.judged.iter().flat_map(JudgedNames::readings);
        let judged = readings.flat_map(|it| it.vhost.iter().chain(&it.user).chain(&it.groups));
        let id = self.judged.iter().flat_map(|it| &it.client);
        logged
            .into_iter()
            .flatten()
            .chain(judged)
            .chain(id)
            .map(String::as_str)
    }
}

impl JudgedNames {
    /// Its own names first.
    pub(crate) fn readings(&self) -> impl Iterator<Item = &NameReading> {
        [&self.own].into_iter().chain(&self.others)
    }

    /// These names as the policy takes them.
    pub(crate) fn of(&self, sender: &Sender) -> ClientNames<'_> {
        let mut all = self.readings().map(|reading| Identity {
            peer: Some(sender.peer.ip()),
            vhost: reading.vhost.as_deref(),
            user: reading.user.as_deref(),
            client: self.client.as_deref(),
        });
        ClientNames {
            own: all.next().unwrap_or_default(),
            others: all.collect(),
            syntax: sender.syntax(),
        }
    }
}

impl NameReading {
    /// Another reading, without anything that the log hides of this user name.
    fn beside(logged_user: &str, who: &Identity<'_>, groups: Vec<String>) -> Self {
        let is_visible = |name: &&str| !is_masked(logged_user) || logged_user.contains(name);
        // The subject of a token may be a key.
        let user = who.user.filter(is_visible).map(|user| {
            let masked = masked_name(user).filter(|_| !logged_user.contains(user));
            shown(masked.as_deref().unwrap_or(user))
        });
        Self {
            vhost: who.vhost.filter(is_visible).map(shown),
            user,
            groups,
            may_imply_vhost: false,
        }
    }
}

fn shown(name: &str) -> String {
    bounded(name).into_owned()
}
