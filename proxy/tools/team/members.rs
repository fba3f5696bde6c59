//! The selectors in a team's path, the clients that they select, and the texts of rules that these may see.
//!
//! Names are compared exactly, and as they were noted with a message. A reload therefore moves no record to another team.

use std::fmt;

use percent_encoding::percent_decode_str;
use policy::{ClientNames, Identity, Policy, RuleLabel, Selector, SelectorKind, split_user};

use crate::services::names::is_altered;
use crate::services::telemetry::records::{JudgedNames, Record, Sender};
use crate::services::traffic::Note;

/// The clients that have all of these names. There is at least one name.
#[derive(Debug, Default)]
pub(super) struct Team {
    vhost: Option<String>,
    group: Option<String>,
    user: Option<String>,
}

/// A client that the broker has accepted. Its own names are those in the log.
#[derive(Debug)]
pub(super) struct Member<'a> {
    pub(super) names: ClientNames<'a>,
    /// The groups of each reading of these names, its own first.
    groups: Vec<Vec<String>>,
}

impl Team {
    /// Reads one segment of a path. An error is the text of the answer.
    pub(super) fn parse(segment: &str) -> Result<Self, &'static str> {
        if segment.is_empty() {
            return Err(NO_LOGIN);
        }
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

    pub(super) fn has(&self, member: &Member<'_>) -> bool {
        self.has_names(member) && self.group().is_none_or(|group| member.is_in(group))
    }

    /// The rule of its group has refused a record, or its sender is a member.
    pub(super) fn has_record(&self, record: &Record) -> bool {
        let judged = record.sender.judged();
        let member = Member::of_record(&record.sender, &judged);
        let is_in_group = |group| {
            let mut selectors = record.event.rule.iter().flat_map(RuleLabel::selectors);
            member.is_in(group)
                || selectors.any(|it| matches!(it, Selector::Group(name) if name.as_str() == group))
        };
        record.sender.has_names() && self.has_names(&member) && self.group().is_none_or(is_in_group)
    }

    fn has_names(&self, member: &Member<'_>) -> bool {
        let is_user = |who: &Identity<'_>| self.user.is_none() || who.user == self.user();
        let names = &member.names;
        // Without a vhost, `lab:alice` may be another broker's plain name, and no relative of `alice`.
        let Some(vhost) = self.vhost() else {
            return is_user(&names.own);
        };
        let mut readings = names
            .in_named_vhost()
            .filter(|who| who.vhost == Some(vhost));
        readings.any(|who| is_user(&names.own) || member.is_login(who) && is_user(who))
    }

    /// Whether a rule has all selectors of the path, so that it applies to nobody else.
    pub(super) fn confines(&self, rule: &RuleLabel) -> bool {
        let has = |own: String| rule.selectors().iter().any(|it| it.to_string() == own);
        !rule.selectors().is_empty() && self.selectors().all(has)
    }

    /// A rule that has applied to a client, or else a text for it that names no other team.
    pub(super) fn shown_rule(&self, member: &Member<'_>, rule: &RuleLabel) -> RuleLabel {
        let names = &member.names;
        let is_own = |selector: &Selector| {
            let text = selector.to_string();
            let name = text.split_once(':').map(|(_, name)| name);
            let mut logins = names.others.iter().filter(|who| member.is_login(who));
            match selector {
                Selector::Address(_) => true,
                Selector::Client(_) | Selector::User(_) | Selector::Vhost(_)
                    if self.confines(rule) =>
                {
                    true
                }
                // A stand-in has a pattern as its name.
                _ if text.contains('*') && selector.kind() != SelectorKind::Group => false,
                Selector::Client(_) => name == names.own.client,
                Selector::User(_) => name == names.own.user || logins.any(|who| who.user == name),
                Selector::Group(_) => name == self.group(),
                Selector::Vhost(_) => names.in_named_vhost().any(|who| who.vhost == name),
                Selector::Peer(_) => false,
            }
        };

        // A record's rule may have lost a token, and then no longer be readable.
        let is_unread = rule.typed().is_some() && rule.selectors().is_empty();
        if !is_unread && rule.selectors().iter().all(is_own) {
            return rule.clone();
        }
        // No other field of a record has the rate.
        match rule.value().filter(|_| rule.flag() == "--rate") {
            Some(rate) => format!("{SHARED_RULE} of {rate}").as_str().into(),
            None => SHARED_RULE.into(),
        }
    }

    pub(super) fn vhost(&self) -> Option<&str> {
        self.vhost.as_deref()
    }

    pub(super) fn group(&self) -> Option<&str> {
        self.group.as_deref()
    }

    pub(super) fn user(&self) -> Option<&str> {
        self.user.as_deref()
    }

    fn selectors(&self) -> impl Iterator<Item = String> {
        let names = [
            (SelectorKind::Vhost, self.vhost()),
            (SelectorKind::Group, self.group()),
            (SelectorKind::User, self.user()),
        ];
        names
            .into_iter()
            .filter_map(|(kind, name)| Some(format!("{kind}:{}", name?)))
    }
}

impl fmt::Display for Team {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.selectors()).join(","))
    }
}

impl<'a> Member<'a> {
    /// A client with the groups of this policy. Only the page of a group needs to look them up.
    pub(super) fn new(names: ClientNames<'a>, team: &Team, policy: &Policy) -> Self {
        let groups = team.group().map_or_default(|_| policy.groups_of(&names));
        Self { names, groups }
    }

    pub(super) fn of_note(note: &'a Note, team: &Team, policy: &Policy) -> Self {
        let own = Identity {
            user: note.client.user.as_deref(),
            client: note.client.client.as_deref(),
            ..note.identity()
        };
        Self::new(note.names_with(own), team, policy)
    }

    pub(super) fn of_record(sender: &Sender, judged: &'a JudgedNames) -> Self {
        Self {
            names: judged.of(sender),
            groups: Vec::from_iter(judged.readings().map(|it| it.groups.clone())),
        }
    }

    fn is_in(&self, group: &str) -> bool {
        let readings = [&self.names.own].into_iter().chain(&self.names.others);
        let mut logins = readings
            .zip(&self.groups)
            .filter(|(who, _)| self.is_login(who));
        logins.any(|(_, groups)| groups.iter().any(|it| it == group))
    }

    /// Whether a reading has the user of the login, and not the subject of a token, which anybody can write.
    fn is_login(&self, who: &Identity<'_>) -> bool {
        let own = &self.names.own;
        who.user == own.user
            || split_user(own, self.names.syntax).is_some_and(|it| it.user == who.user)
    }
}

/// Stands for the text of a rule that may name another team.
pub(super) const SHARED_RULE: &str = "a shared rule";
const NO_LOGIN: &str =
    "your login has no team; ask the operator to add it to the web server's list of teams";
const NO_TEAM: &str =
    "this path names no team; use vhost:, group: or user:, as in /for/vhost:shop/";
const NOT_EXACT: &str = "a team's path needs whole and exact names, without wildcards";
const NO_GROUP: &str =
    "the name of a group begins with its vhost or with *, as in /for/group:*%2Fshop/";
const REPEATED: &str = "a team's path may have each kind of selector only once";
