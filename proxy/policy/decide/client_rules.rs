//! Rules that choose something for a whole client: its action on oversized messages (`--on-oversize-for`),
//! whether its limit is advertised (`--no-advertise-to`), and whether the log follows it (`--debug-for`).
//!
//! Rates and connections also concern whole clients, and are in `quota`. `denials` has the rules of `--deny`.

use crate::matcher::clients::Reading;
use crate::matcher::rule_set::{RuleId, RuleSet};
use crate::pattern::masked::stand_in;
use crate::rules::rule::AnyRule;
use crate::{
    AddressSyntax, Identity, KindSet, OnOversize, Policy, RuleLabel, Selector, SelectorKind,
};

/// A value for the clients that match some selectors.
#[derive(Clone, Debug)]
pub struct ClientRule<V> {
    /// Its selectors have no address.
    pub rule: RuleLabel,
    /// What the rule chooses.
    pub value: V,
}

impl<V> AnyRule for ClientRule<V> {
    fn label(&self) -> &RuleLabel {
        &self.rule
    }
}

/// All names under which a broker may know one client.
#[derive(Clone, Debug)]
pub struct ClientNames<'a> {
    /// As the client has sent them.
    pub own: Identity<'a>,
    /// Other readings, such as a user name that is split into `VHOST:USER`.
    pub others: Vec<Identity<'a>>,
    /// How its protocol writes addresses.
    pub syntax: AddressSyntax,
}

impl<'a> ClientNames<'a> {
    /// The names that a client has sent, with at most one other reading.
    pub fn new(own: Identity<'a>, other: Option<Identity<'a>>, syntax: AddressSyntax) -> Self {
        let others = Vec::from_iter(other);
        Self {
            own,
            others,
            syntax,
        }
    }
}

/// One of the [`ClientNames::others`]. It differs from the client's own names only in these.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are named after the selectors")]
pub struct Alias {
    pub vhost: Option<Box<str>>,
    pub user: Option<Box<str>>,
}

impl Alias {
    /// The kinds of its fields.
    pub const KINDS: KindSet = KindSet::of(&[SelectorKind::Vhost, SelectorKind::User]);

    pub(crate) fn of(who: &Identity<'_>) -> Self {
        Self {
            vhost: who.vhost.map(Into::into),
            user: who.user.map(Into::into),
        }
    }

    /// A client's own names, with these instead.
    pub fn within<'a>(&'a self, own: &Identity<'a>) -> Identity<'a> {
        Identity {
            vhost: self.vhost.as_deref(),
            user: self.user.as_deref(),
            ..*own
        }
    }
}

impl Policy {
    /// A user and a client id that can stand for masked ones, to which the gate has applied this rule. Each is none
    /// unless a wildcard of the rule has matched a hidden part.
    pub fn stand_ins(&self, who: &Identity<'_>, applied: &RuleLabel) -> [Option<String>; 2] {
        if !who.has_masked_name() {
            return [None, None];
        }

        let (mut users, mut ids) = (Vec::new(), Vec::new());
        for selector in applied.selectors() {
            match selector {
                Selector::User(pattern) => users.push(pattern),
                Selector::Client(pattern) => ids.push(pattern),
                // The selector of the user ranks higher, and says more.
                Selector::Group(name) if users.is_empty() => {
                    users.extend(self.clients.users_of(name));
                }
                Selector::Group(_)
                | Selector::Peer(_)
                | Selector::Address(_)
                | Selector::Vhost(_) => {}
            }
        }
        [(who.user, users), (who.client, ids)]
            .map(|(name, patterns)| stand_in(name?, patterns.into_iter()))
    }

    /// The action that a rule chooses for a client.
    pub fn action_for(&self, names: &ClientNames<'_>) -> Option<OnOversize> {
        let id = self.action_rule(names)?;
        Some(self.actions.as_ref()?.value(id).value)
    }

    /// The rule that chooses it. If the names of a client match several rules, the mildest action applies.
    pub(crate) fn action_rule(&self, names: &ClientNames<'_>) -> Option<RuleId> {
        let actions = self.actions.as_ref()?;
        let severity = |id: &RuleId| match actions.value(*id).value {
            OnOversize::Reject => 0,
            OnOversize::Detach => 1,
            OnOversize::Close => 2,
        };
        self.rules_for(actions, names).min_by_key(severity)
    }

    /// Whether a rule keeps a client from being told its limit.
    pub fn is_unadvertised(&self, names: &ClientNames<'_>) -> bool {
        let rules = self.unadvertised.as_ref();
        rules.is_some_and(|rules| self.rules_for(rules, names).next().is_some())
    }

    /// Whether each message of a client is to be logged.
    pub fn is_debugged(&self, names: &ClientNames<'_>) -> bool {
        let rules = self.debugged.as_ref();
        self.options.debugs_all
            || rules.is_some_and(|rules| self.rules_for(rules, names).next().is_some())
    }

    /// The first rule for each reading of a client's names.
    pub(super) fn rules_for<V>(
        &self,
        rules: &RuleSet<V>,
        names: &ClientNames<'_>,
    ) -> impl Iterator<Item = RuleId> {
        self.readings(names)
            .filter_map(|reading| rules.first_for(reading))
    }

    pub(super) fn readings<'a>(
        &self,
        names: &ClientNames<'a>,
    ) -> impl Iterator<Item = Reading<'a>> {
        let own = self.reading(&names.own, names.syntax);
        let others = names.others.iter().copied().map(Reading::complete);
        [own].into_iter().chain(others)
    }
}
