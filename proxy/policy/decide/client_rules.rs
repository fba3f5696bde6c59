//! Rules that choose something for a whole client: its action on oversized messages (`--on-oversize-for`) and on
//! those beyond its rate (`--on-excess`), whether its limit is advertised (`--no-advertise-to`), and whether the log
//! follows it (`--debug-for`).
//!
//! Rates and connections also concern whole clients, and are in `quota`. `denials` has the rules of `--deny`.

use crate::matcher::clients::Reading;
use crate::matcher::rule_set::{RuleId, RuleSet};
use crate::pattern::masked::stand_in;
use crate::rules::rule::AnyRule;
use crate::{
    AddressSyntax, ClientAction, Identity, KindSet, Limits, OnExcess, OnOversize, Policy,
    RuleLabel, Selector, SelectorKind,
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

    /// The way of refusing that a rule chooses for a client.
    pub fn action_for(&self, names: &ClientNames<'_>) -> Option<OnOversize> {
        let id = self.refusing_rule(names)?;
        self.actions.as_ref()?.value(id).value.refusal()
    }

    /// The rule that chooses it. If the names of a client match several rules, the mildest action applies.
    pub(crate) fn refusing_rule(&self, names: &ClientNames<'_>) -> Option<RuleId> {
        let actions = self.actions.as_ref()?;
        let severity = |id: RuleId| match actions.value(id).value.refusal()? {
            OnOversize::Reject => Some((0, id)),
            OnOversize::Detach => Some((1, id)),
            OnOversize::Close => Some((2, id)),
        };
        let rules = self.rules_for(actions, names).filter_map(severity);
        let (_, id) = rules.min_by_key(|&(severity, _)| severity)?;
        Some(id)
    }

    /// The rule of `warn` that lets the oversized messages of a client with these limits pass.
    ///
    /// It lifts limits, so it has to match the client's own names, which the broker verifies. Another name can only lower
    /// a limit. So if a rule selects that name, `warn` has to match it too.
    pub(crate) fn warning_rule(&self, names: &ClientNames<'_>, limits: &Limits) -> Option<RuleId> {
        let actions = self.actions.as_ref()?;
        let warns = |id: &RuleId| actions.value(*id).value == ClientAction::Warn;
        let own = self.reading(&names.own, names.syntax);
        let rule = actions.first_for(own).filter(warns)?;

        let mut others = names.others.iter().zip(limits.aliases_with_rules());
        let agree = others.all(|(who, has_size_rule)| {
            let action = actions.first_for(Reading::complete(*who));
            action.as_ref().map_or(!has_size_rule, warns)
        });
        agree.then_some(rule)
    }

    /// The label of that rule.
    pub fn warning_for(&self, names: &ClientNames<'_>, limits: &Limits) -> Option<&RuleLabel> {
        let id = self.warning_rule(names, limits)?;
        Some(&self.actions.as_ref()?.value(id).rule)
    }

    /// All rules of `warn`.
    pub fn warning_rules(&self) -> impl Iterator<Item = &RuleLabel> {
        let rules = self.actions.iter().flat_map(|set| set.values().iter());
        let warning = rules.filter(|it| it.value == ClientAction::Warn);
        warning.map(|it| &it.rule)
    }

    /// What happens to the messages of a client beyond its rates.
    pub fn on_excess(&self, names: &ClientNames<'_>) -> OnExcess {
        let rule = self.on_excess.as_ref().zip(self.excess_rule(names));
        rule.map_or_default(|(rules, id)| rules.value(id).value)
    }

    /// The rule that chooses that. The default applies only if no rule matches any of the client's names.
    pub(crate) fn excess_rule(&self, names: &ClientNames<'_>) -> Option<RuleId> {
        let rules = self.on_excess.as_ref()?;
        let found = self.rules_for(rules, names);
        found.min_by_key(|&id| rules.value(id).is_default())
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

    pub(crate) fn readings<'a>(
        &self,
        names: &ClientNames<'a>,
    ) -> impl Iterator<Item = Reading<'a>> {
        let own = self.reading(&names.own, names.syntax);
        let others = names.others.iter().copied().map(Reading::complete);
        [own].into_iter().chain(others)
    }
}
