//! Tries one selector on names that were noted earlier, with the matcher that rules use. A search is made of these.

use std::borrow::Cow;
use std::sync::Arc;

use crate::matcher::clients::{Clients, Reading};
use crate::matcher::rule_set::RuleSet;
use crate::{
    AddressSyntax, ClientNames, GroupName, Identity, Policy, Rule, Selector, SelectorKind,
    selectors, split_user,
};

/// A selector that ignores case.
#[derive(Debug)]
pub struct Selection {
    as_typed: SingleRule,
    /// None if the selector is valid only with its capitals.
    folded: Option<SingleRule>,
}

#[derive(Debug)]
struct SingleRule {
    selector: Selector,
    set: RuleSet<()>,
}

/// One reading of a client's names, and the address of its message. What is missing matches no selector.
#[derive(Clone, Copy, Debug)]
pub struct NotedNames<'a> {
    /// The names.
    pub who: Identity<'a>,
    /// The groups that these names were in.
    pub groups: &'a [String],
    /// The address.
    pub address: Option<&'a str>,
    /// How the protocol writes addresses.
    pub syntax: AddressSyntax,
    /// Whether these are the names that the client has sent, with no vhost but a server name of TLS.
    pub may_imply_vhost: bool,
}

impl Selection {
    /// None unless the text is exactly one valid selector. The word of its kind may have capitals too.
    pub fn new(text: &str) -> Option<Self> {
        let (kind, pattern) = text.split_once(':')?;
        Some(Self {
            as_typed: SingleRule::new(&format!("{}:{pattern}", fold_case(kind)))?,
            folded: SingleRule::new(&fold_case(text)),
        })
    }

    /// The selector as it was typed.
    pub fn selector(&self) -> &Selector {
        &self.as_typed.selector
    }

    /// Whether a rule with this selector would match, if neither had capitals.
    pub fn matches(&self, names: &NotedNames<'_>) -> bool {
        // Digests and escapes depend on their case, so the original is tried too.
        self.as_typed.matches(names, Cow::Borrowed)
            || (self.folded.as_ref()).is_some_and(|rule| rule.matches(names, fold_case))
    }
}

impl SingleRule {
    fn new(text: &str) -> Option<Self> {
        let [selector] = <[_; 1]>::try_from(selectors(text).ok()?).ok()?;
        let rules = [Rule::with_selectors(
            0,
            text,
            std::slice::from_ref(&selector),
        )];
        let clients = Arc::new(Clients::new(&rules, &[]));
        let set = RuleSet::new(&rules, clients, |_| ());
        Some(Self { selector, set })
    }

    fn matches<'a>(&self, names: &NotedNames<'a>, spell: impl Fn(&'a str) -> Cow<'a, str>) -> bool {
        if let Selector::Group(wanted) = &self.selector {
            return names.groups.iter().any(|it| spell(it) == wanted.as_str());
        }

        let kind = self.selector.kind();
        let spelt = |name: Option<&'a str>, own| match kind == own {
            true => name.map(&spell),
            false => name.map(Cow::Borrowed),
        };
        let vhost = spelt(names.who.vhost, SelectorKind::Vhost);
        let user = spelt(names.who.user, SelectorKind::User);
        let client = spelt(names.who.client, SelectorKind::Client);
        let who = Identity {
            peer: names.who.peer,
            vhost: vhost.as_deref(),
            user: user.as_deref(),
            client: client.as_deref(),
        };

        let client = self.set.clients().know(match names.may_imply_vhost {
            true => Reading::sent(who, names.syntax, |_| true),
            false => Reading::complete(who),
        });
        match kind {
            SelectorKind::Address => names.address.is_some_and(|address| {
                let found = self
                    .set
                    .first(&client, spell(address).as_bytes(), names.syntax);
                found.is_some()
            }),
            _ => client.matches(&self.selector),
        }
    }
}

/// A text in small letters. Two texts that differ only in their case get the same ones, wherever a letter stands.
pub fn fold_case(text: &str) -> Cow<'_, str> {
    if !text.is_ascii() {
        let capitals = text.chars().flat_map(char::to_uppercase);
        Cow::Owned(capitals.flat_map(char::to_lowercase).collect())
    } else if text.bytes().any(|byte| byte.is_ascii_uppercase()) {
        Cow::Owned(text.to_ascii_lowercase())
    } else {
        Cow::Borrowed(text)
    }
}

impl Policy {
    /// The users of a group, as they were declared.
    pub fn users_of(&self, group: &str) -> Vec<String> {
        let users = |name| Vec::from_iter(self.clients.users_of(&name).map(ToString::to_string));
        GroupName::new(group).map_or_default(users)
    }

    /// All groups of a client: first under its own names, and then under each of the others.
    pub fn groups_of(&self, names: &ClientNames<'_>) -> Vec<Vec<String>> {
        let of_reading = |reading| {
            let client = self.clients.know(reading);
            let mut groups = Vec::from_iter(client.groups().map(GroupName::to_string));
            groups.sort_unstable();
            groups.dedup();
            groups
        };
        self.readings(names).map(of_reading).collect()
    }
}

impl<'a> ClientNames<'a> {
    /// The readings in the vhost that the client has named; none if it has named no vhost.
    ///
    /// Rules see such a client in `/`. But RabbitMQ can put it into any vhost by its port or by `default_vhost`, and other
    /// brokers have no vhosts.
    pub fn in_named_vhost(&self) -> impl Iterator<Item = &Identity<'a>> {
        // The broker checks a user name, but not the server name of TLS.
        let vhost = match (split_user(&self.own, self.syntax), self.syntax) {
            (Some(split), _) => split.vhost,
            (None, AddressSyntax::Node) => self.own.vhost.filter(|vhost| *vhost != "/"),
            (None, _) => self.own.vhost,
        };
        let all = [&self.own].into_iter().chain(&self.others);
        all.filter(move |who| vhost.is_some() && who.vhost == vhost)
    }
}
