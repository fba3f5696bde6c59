//! The selectors in a team's path, and the clients that they select.
//!
//! Names are compared exactly, and as they were noted with a message. A reload therefore moves no record to another team.

use std::fmt;

use percent_encoding::percent_decode_str;
use policy::{AddressSyntax, SelectorKind};

use crate::services::names::is_altered;

/// The clients that have all of these names. There is at least one name.
#[derive(Debug, Default)]
pub(super) struct Team {
    vhost: Option<String>,
    group: Option<String>,
    user: Option<String>,
}

/// The names of a client, as the log shows them. A client has none until the broker has accepted it.
#[derive(Clone, Copy, Debug)]
pub(super) struct LoggedNames<'a> {
    pub(super) syntax: AddressSyntax,
    pub(super) vhost: Option<&'a str>,
    pub(super) group: Option<&'a str>,
    pub(super) user: Option<&'a str>,
    pub(super) client: Option<&'a str>,
}

impl Team {
    /// Reads one segment of a path. An error is the text of the answer.
    pub(super) fn parse(segment: &str) -> Result<Self, &'static str> {
        let mut team = Self::default();
        for selector in segment.split(',') {
            let selector = percent_decode_str(selector).decode_utf8();
            let selector = selector.map_err(|_| NO_TEAM)?;
            let (kind, name) = selector.split_once(':').ok_or(NO_TEAM)?;

            // The name of a group may begin with `*/`, and is no pattern.
            let (field, wildcards): (_, &[char]) = match kind.parse() {
                Ok(SelectorKind::Vhost) => (&mut team.vhost, &['*', '#']),
                Ok(SelectorKind::Group) => (&mut team.group, &[]),
                Ok(SelectorKind::User) => (&mut team.user, &['*']),
                _ => return Err(NO_TEAM),
            };
            // Several names can have the same shortened or masked form.
            if name.is_empty() || name.contains(wildcards) || is_altered(name) {
                return Err(NOT_EXACT);
            }
            if kind.parse() == Ok(SelectorKind::Group) && !name.contains('/') {
                return Err(NO_GROUP);
            }
            if field.replace(name.to_owned()).is_some() {
                return Err(REPEATED);
            }
        }
        Ok(team)
    }

    pub(super) fn has(&self, names: LoggedNames<'_>) -> bool {
        let fits = |wanted: &Option<String>, name| wanted.is_none() || wanted.as_deref() == name;
        // Without a vhost, `lab:alice` may be another broker's plain name, and no relative of `alice`.
        let user_in_vhost = names.split_user().filter(|_| self.vhost.is_some());
        let has_user = fits(&self.user, names.user)
            || user_in_vhost.is_some_and(|(_, user)| fits(&self.user, Some(user)));
        has_user && fits(&self.vhost, names.broker_vhost()) && fits(&self.group, names.group)
    }

    /// The group in its path.
    pub(super) fn group(&self) -> Option<&str> {
        self.group.as_deref()
    }
}

impl fmt::Display for Team {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = [
            (SelectorKind::Vhost, &self.vhost),
            (SelectorKind::Group, &self.group),
            (SelectorKind::User, &self.user),
        ];
        let selectors = names.map(|(kind, name)| Some(format!("{kind}:{}", name.as_ref()?)));
        f.write_str(&Vec::from_iter(selectors.into_iter().flatten()).join(","))
    }
}

impl<'a> LoggedNames<'a> {
    /// The vhost that the client has named; none if that is unknown.
    ///
    /// Rules see a client without one in `/`. But RabbitMQ can put it into any vhost by its port or by `default_vhost`,
    /// and other brokers have no vhosts. So it may belong to any team.
    pub(super) fn broker_vhost(self) -> Option<&'a str> {
        match (self.syntax, self.user) {
            (AddressSyntax::Name, _) => self.vhost,
            (AddressSyntax::Node, _) => self.vhost.filter(|vhost| *vhost != "/"),
            // The broker has checked the user name, but not the server name of TLS.
            (AddressSyntax::Topic, Some(user)) if user.contains(':') => {
                self.split_user().map(|(vhost, _)| vhost)
            }
            (AddressSyntax::Topic, _) => self.vhost,
        }
    }

    /// The vhost and the user in an MQTT user name such as `shop:alice`.
    pub(super) fn split_user(self) -> Option<(&'a str, &'a str)> {
        let user = self
            .user
            .filter(|name| self.syntax == AddressSyntax::Topic && !is_altered(name))?;
        user.rsplit_once(':')
    }
}

const NO_TEAM: &str =
    "this path names no team; use vhost:, group: or user:, as in /for/vhost:shop/";
const NOT_EXACT: &str = "a team's path needs whole and exact names, without wildcards";
const NO_GROUP: &str =
    "the name of a group begins with its vhost or with *, as in /for/group:*%2Fshop/";
const REPEATED: &str = "a team's path may have each kind of selector only once";
