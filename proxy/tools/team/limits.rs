//! Applies the rules in force to the clients of one team.
//!
//! These are the clients that sizegate has seen, and a stand-in for the team's path and for each rule that names the team.
//! A stand-in has the patterns of its rule as its names. The sums of rules and tables mix teams, so none is used.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use policy::{
    AddressSyntax, ClientNames, Direction, Identity, Limit, Limits, Mode, OnExcess, Policy,
    QuotaKind, RuleLabel, Selector, SelectorKind,
};

use super::members::{Member, Team};
use crate::services::Services;
use crate::services::traffic::sizes::replay::{self, Judge};
use crate::services::traffic::{Note, RowQuery};

/// One rule, as it applies to some clients of the team. Denials come first, and then the lowest sizes.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Applied {
    pub(super) restriction: Restriction,
    /// Whether sizegate only reports what exceeds it.
    pub(super) is_trial: bool,
    pub(super) rule: String,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Restriction {
    Denied,
    /// In bytes; `u64::MAX` is no limit.
    Send(u64),
    Receive(u64),
    /// As it was typed.
    Rate {
        rate: String,
        refuses: bool,
    },
    Connections(u64),
}

/// Whom a rule concerns.
#[derive(Debug, Default)]
pub(super) struct Concerned {
    /// Users, or the clients of a rule that names some.
    pub(super) names: BTreeSet<String>,
    /// Whether it also applies to the clients for which no other rule is known.
    pub(super) has_others: bool,
    pub(super) largest_within: Option<SeenMessage>,
    pub(super) largest_over: Option<SeenMessage>,
}

/// Ordered by its size.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SeenMessage {
    pub(super) size: u64,
    pub(super) address: String,
}

pub(super) type TeamLimits = BTreeMap<Applied, Concerned>;

struct Collector<'a> {
    team: &'a Team,
    policy: &'a Arc<Policy>,
    found: TeamLimits,
}

pub(super) fn limits_in_force(team: &Team, services: &Services) -> TeamLimits {
    let judge = Judge::new(&services.settings.current().policy);
    let policy = judge.policy();
    let mut collector = Collector {
        team,
        policy,
        found: TeamLimits::new(),
    };

    let traffic = &services.traffic;
    let classes = [traffic.size_classes(), traffic.deliveries()].concat();
    let (clients, users) = traffic.rows(RowQuery::HEAVIEST);
    let records = services.refusals.records().list().records;
    let mut seen = HashSet::new();
    for note in replay::notes(&classes, &clients.rows, &users.rows) {
        let member = Member::of_note(note, team, policy);
        if team.has(&member) {
            let client = &note.client;
            if seen.insert([&client.vhost, &client.user, &client.client]) {
                collector.add_client(&member, &note.names_with(note.identity()), |_| true);
            }
            collector.add_message(&member, note, &judge.limit(note));
        }
    }
    for sender in records
        .iter()
        .map(|record| &record.sender)
        .filter(|it| it.has_names())
    {
        let judged = sender.judged();
        // A reload may have taken it out of the group that its record has.
        let member = Member::new(judged.of(sender), team, policy);
        if team.has(&member) && seen.insert([&sender.vhost, &sender.user, &sender.client]) {
            collector.add_client(&member, &member.names, |_| true);
        }
    }

    // The vhosts and the ids of a user are not known in advance.
    if seen.is_empty() || team.user().is_none() {
        collector.add_stand_ins(&[], |_| true);
    }
    let sizes = policy.usage().map(|usage| &usage.limit.rule);
    let quotas = policy
        .quotas()
        .into_iter()
        .flat_map(|it| it.usage())
        .map(|(it, _)| &it.rule);
    let denials = policy
        .denials()
        .into_iter()
        .flat_map(|it| it.usage())
        .map(|(it, _)| &it.rule);
    for rule in sizes
        .chain(quotas)
        .chain(denials)
        .filter(|it| team.confines(it))
        .take(MAX_RULES)
    {
        collector.add_stand_ins(rule.selectors(), |applied| applied == rule);
    }
    for trial in policy
        .warning_rules()
        .filter(|it| team.confines(it))
        .take(MAX_RULES)
    {
        collector.add_stand_ins(trial.selectors(), |_| true);
    }
    collector.found
}

impl Collector<'_> {
    /// Adds a client with the names in these selectors and in the team's path. A group has one for each of its users.
    fn add_stand_ins(&mut self, selectors: &[Selector], is_wanted: impl Fn(&RuleLabel) -> bool) {
        let (team, policy) = (self.team, self.policy);
        let texts = Vec::from_iter(selectors.iter().map(|it| (it.kind(), it.to_string())));
        let named = |kind| {
            Some(
                texts
                    .iter()
                    .find(|(own, _)| *own == kind)?
                    .1
                    .split_once(':')?
                    .1,
            )
        };

        let of_group = team.group().map_or_default(|group| policy.users_of(group));
        let users = match named(SelectorKind::User).or(team.user()) {
            None if team.group().is_some() => {
                Vec::from_iter(of_group.iter().take(MAX_RULES).map(|it| Some(&**it)))
            }
            // A rule for `user:*` applies to each client that logs in.
            user => vec![user.or(Some(ANY_USER))],
        };
        let group_vhost = team
            .group()
            .and_then(|name| name.rsplit_once('/'))
            .map(|(vhost, _)| vhost);
        let vhost = team
            .vhost()
            .or(named(SelectorKind::Vhost))
            .or(group_vhost.filter(|it| *it != "*"));

        for user in users {
            let own = Identity {
                peer: None,
                vhost,
                user,
                client: named(SelectorKind::Client),
            };
            let member = Member::new(
                ClientNames::new(own, None, AddressSyntax::Name),
                team,
                policy,
            );
            if team.has(&member) {
                self.add_client(&member, &member.names, &is_wanted);
            }
        }
    }

    /// Adds the rules for a client, which rules see under `names`.
    fn add_client(
        &mut self,
        member: &Member<'_>,
        names: &ClientNames<'_>,
        is_wanted: impl Fn(&RuleLabel) -> bool,
    ) {
        let (team, policy) = (self.team, self.policy);
        let is_dry_run = policy.mode() == Mode::DryRun;
        let mut add = |restriction, is_trial, rule: &RuleLabel| {
            if is_wanted(rule) {
                self.entry(member, restriction, is_trial, rule);
            }
        };

        if let Some(rule) = policy.denying_rule(names) {
            // A dry run denies too.
            return add(Restriction::Denied, false, rule);
        }

        let limits = policy.limits(names);
        for direction in Direction::ALL {
            // The address in any other rule may be that of another team.
            let own = limits
                .all(direction)
                .filter(|it| it.rule.has_address() && team.confines(&it.rule));
            for limit in own.chain([limits.limit(direction, b"")]) {
                if let Some(size) = size_restriction(direction, limit) {
                    add(size, is_trial(&limits, limit), &limit.rule);
                }
            }
        }

        let refuses = policy.on_excess(names) == OnExcess::Refuse;
        let further = names
            .others
            .iter()
            .flat_map(|who| policy.further_shares(who));
        let shares = policy
            .shares(&names.own, names.syntax)
            .into_iter()
            .chain(further);
        for quota in shares
            .map(|share| share.quota)
            .filter(|quota| quota.amount > 0)
        {
            let restriction = match quota.kind {
                QuotaKind::Connections => Restriction::Connections(quota.amount),
                QuotaKind::Messages | QuotaKind::Bytes => {
                    let rate = quota.rule.value().unwrap_or_default().to_owned();
                    Restriction::Rate { rate, refuses }
                }
            };
            add(restriction, is_dry_run, &quota.rule);
        }
    }

    /// Adds a message that was seen, with its limit.
    fn add_message(&mut self, member: &Member<'_>, note: &Note, limit: &Limit) {
        let policy = self.policy;
        let names = note.names_with(note.identity());
        let is_denied = policy.denying_rule(&names).is_some();
        let Some(restriction) = size_restriction(note.direction, limit).filter(|_| !is_denied)
        else {
            return;
        };

        let concerned = self.entry(
            member,
            restriction,
            is_trial(&policy.limits(&names), limit),
            &limit.rule,
        );
        let (size, address) = (note.counted_size(), note.address.clone());
        let largest = match limit.allows(size) {
            true => &mut concerned.largest_within,
            false => &mut concerned.largest_over,
        };
        *largest = largest.take().max(Some(SeenMessage { size, address }));
    }

    fn entry(
        &mut self,
        member: &Member<'_>,
        restriction: Restriction,
        is_trial: bool,
        rule: &RuleLabel,
    ) -> &mut Concerned {
        let shown = self.team.shown_rule(member, rule).to_string();
        let concerned = self
            .found
            .entry(Applied {
                restriction,
                is_trial,
                rule: shown,
            })
            .or_default();

        let who = &member.names.own;
        let selects_clients = rule
            .selectors()
            .iter()
            .any(|it| it.kind() == SelectorKind::Client);
        match (who.user.filter(|name| *name != ANY_USER), who.client) {
            (Some(user), Some(id)) if selects_clients => {
                concerned.names.insert(format!("{user} ({id})"))
            }
            (Some(name), _) | (None, Some(name)) => concerned.names.insert(name.to_owned()),
            (None, None) => std::mem::replace(&mut concerned.has_others, true),
        };
        concerned
    }
}

/// None for a client that may receive anything.
fn size_restriction(direction: Direction, limit: &Limit) -> Option<Restriction> {
    match direction {
        Direction::ToBroker => Some(Restriction::Send(limit.ceiling())),
        Direction::ToClient => (limit.size.0 > 0).then(|| Restriction::Receive(limit.ceiling())),
    }
}

fn is_trial(limits: &Limits, limit: &Limit) -> bool {
    limits.mode() == Mode::DryRun && limit.size.0 > 0
}

/// The most rules that get stand-ins, and the most users of a group.
const MAX_RULES: usize = 100;
const ANY_USER: &str = "*";
