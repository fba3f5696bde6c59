//! Matches rules against messages of which some names are hidden.

use std::cell::OnceCell;

use super::super::overlap::extent::{Extent, Members};
use super::super::overlap::list::ListEntry;
use super::ChangeTable;
use crate::matcher::clients::KnownClient;
use crate::matcher::precedence::Precedence;
use crate::matcher::rule_set::RuleId;
use crate::pattern::{AddressMap, Fit};
use crate::rules::rule::AnyRule;
use crate::{
    AddressPattern, AddressSyntax, Alias, Identity, KindSet, Rule, Selector, SelectorKind,
};

/// Some messages, by one example.
#[derive(Clone, Debug)]
pub struct PartlyKnown<'a> {
    /// How their addresses are read.
    pub syntax: AddressSyntax,
    /// The client of the example.
    pub who: Identity<'a>,
    /// The kinds of names that all messages share with the example. A rule for any other kind may match.
    pub known: KindSet,
    /// Whether rules also see a client under further names, such as the subject of a token. The lowest limit applies.
    pub has_aliases: bool,
    /// The address of all, if that is known.
    pub address: Option<&'a str>,
    /// Otherwise, a pattern for all their addresses; none if they may have any.
    pub pattern: Option<AddressPattern>,
}

impl PartlyKnown<'_> {
    /// Whether the example cannot show which of the messages a selector matches.
    pub fn hides(&self, selector: &Selector) -> bool {
        match selector {
            Selector::Address(_) => self.address.is_none(),
            Selector::Group(group) => {
                self.hides_name(SelectorKind::User)
                    || group.vhost().is_some() && self.hides_name(SelectorKind::Vhost)
            }
            _ => self.hides_name(selector.kind()),
        }
    }

    fn hides_name(&self, kind: SelectorKind) -> bool {
        !self.known.has(kind) || self.has_aliases && Alias::KINDS.has(kind)
    }
}

/// How many of the messages a rule matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RuleMatch {
    None,
    Unknown,
    All,
}

/// A rule, or a default as a rule without selectors.
#[derive(Debug)]
pub(super) struct ListedRule<'a> {
    pub(super) entry: ListEntry<'a>,
    /// Its address alone, in the forms that are needed.
    extent: OnceCell<Box<Extent<'a>>>,
    for_topics: OnceCell<Box<AddressMap<(), Fit>>>,
    for_names: OnceCell<Box<AddressMap<(), Fit>>>,
}

/// Some messages as one table sees them.
pub(super) struct Matcher<'a, 'r> {
    table: &'a ChangeTable<'r>,
    covering: OnceCell<Vec<&'a ListedRule<'r>>>,
    messages: &'a PartlyKnown<'a>,
    client: KnownClient<'a>,
    addresses: Option<Extent<'a>>,
}

impl<'a> ListedRule<'a> {
    pub(super) fn new(id: RuleId, rule: &'a Rule) -> Self {
        Self {
            entry: ListEntry::new(id, rule),
            extent: OnceCell::new(),
            for_topics: OnceCell::new(),
            for_names: OnceCell::new(),
        }
    }

    /// How specific its pattern is for an address, by the real matcher; none unless it has one that matches.
    fn fit(&self, address: &str, syntax: AddressSyntax) -> Option<Fit> {
        let pattern = self.entry.rule.address()?;
        let map = match syntax {
            AddressSyntax::Topic => &self.for_topics,
            AddressSyntax::Name | AddressSyntax::Node => &self.for_names,
        };
        let readings = || pattern.readings(syntax).map(|(it, fit)| ((), it, fit));
        let map = map.get_or_init(|| Box::new(AddressMap::new(readings(), syntax)));
        let mut best = None;
        map.find((), address.as_bytes(), syntax, |fit| {
            best = best.max(Some(fit))
        });
        best
    }
}

impl<'a, 'r> Matcher<'a, 'r> {
    pub(super) fn new(table: &'a ChangeTable<'r>, messages: &'a PartlyKnown<'a>) -> Self {
        let policy = table.policy;
        Self {
            table,
            covering: OnceCell::new(),
            messages,
            client: policy
                .clients
                .know(policy.reading(&messages.who, messages.syntax)),
            addresses: messages
                .pattern
                .clone()
                .map(|it| Extent::new(vec![Selector::Address(it)])),
        }
    }

    pub(super) fn matches(&self, rule: &ListedRule<'_>) -> RuleMatch {
        let mut found = RuleMatch::All;
        // The names rank below the address, and are quicker to compare.
        for selector in rule.entry.rule.selectors().iter().rev() {
            found = found.min(match selector {
                Selector::Address(_) => self.matches_address(rule, selector),
                _ if self.messages.hides(selector) => RuleMatch::Unknown,
                _ if self.client.matches(selector) => RuleMatch::All,
                _ if self.client.may_match_hidden(selector) => RuleMatch::Unknown,
                _ => RuleMatch::None,
            });
            if found == RuleMatch::None {
                break;
            }
        }
        found
    }

    /// The rules of the table that match all the messages. They match the example too, so the real matcher finds them.
    pub(super) fn covering(&self) -> &[&'a ListedRule<'r>] {
        self.covering.get_or_init(|| {
            let (table, messages) = (self.table, self.messages);
            let address = messages.address.map(str::as_bytes);
            let found = table.set.candidates(&self.client, address, messages.syntax);
            let selectors = found.map(|limit| limit.rule.selectors());
            let default: &[Selector] = &[];

            let listed = selectors.chain([default]).filter_map(|it| table.with(it));
            let mut all = Vec::from_iter(listed.filter(|it| self.matches(it) == RuleMatch::All));
            all.sort_by_key(|it| it.entry.id);
            all.dedup_by_key(|it| it.entry.id);
            all
        })
    }

    /// A rule of the table that comes before `rule` for all the messages.
    pub(super) fn winner_over(&self, rule: &ListedRule<'_>) -> Option<&'a ListedRule<'r>> {
        let own = (
            self.precedence(rule)
                .unwrap_or_else(|| rule.entry.extent.best.clone()),
            rule.entry.id,
        );

        let covering = self.covering().iter().copied();
        let covering = covering.filter(|rule| rule.entry.extent.best <= own.0);
        let ranked = covering.map(|rule| {
            (
                (
                    self.precedence(rule)
                        .unwrap_or_else(|| rule.entry.extent.worst.clone()),
                    rule.entry.id,
                ),
                rule,
            )
        });

        ranked
            .filter(|(rank, _)| *rank < own)
            .min_by(|a, b| a.0.cmp(&b.0))
            .map(|(_, rule)| rule)
    }

    /// The precedence of a rule, unless it depends on something hidden.
    fn precedence(&self, listed: &ListedRule<'_>) -> Option<Precedence> {
        let rule = listed.entry.rule;
        let member = match rule.group() {
            Some(_) if self.messages.hides_name(SelectorKind::User) => return None,
            Some(group) => Some(self.client.fit_in(group)?),
            None => None,
        };
        let address = match rule.address() {
            Some(_) => Some(listed.fit(self.messages.address?, self.messages.syntax)?),
            None => None,
        };
        Some(Precedence::of(
            rule.selectors(),
            RuleId::at(0),
            member,
            address,
        ))
    }

    fn matches_address(&self, rule: &ListedRule<'_>, selector: &Selector) -> RuleMatch {
        let own = || {
            rule.extent
                .get_or_init(|| Box::new(Extent::new(vec![selector.clone()])))
        };
        match (self.messages.address, &self.addresses) {
            (Some(address), _) if rule.fit(address, self.messages.syntax).is_some() => {
                RuleMatch::All
            }
            (Some(_), _) => RuleMatch::None,
            (None, Some(all)) if own().is_apart(all) => RuleMatch::None,
            (None, Some(all)) if own().covers(all, &Members::default()) => RuleMatch::All,
            (None, _) => RuleMatch::Unknown,
        }
    }
}
