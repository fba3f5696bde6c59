//! Builds the report from observations and the limits in force.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::ops::Add;
use std::sync::Arc;
use std::time::Duration;

use gate::Histogram;
use gate::protocols::{Advertise, Settings};
use policy::{AddressSyntax, Direction, Limit, Mode, Policy, VerdictKind};

use super::address_rows::address_rows;
use super::marks::with_marks;
use super::observed::{Observed, Oversized};
use super::rows::Rows;
use super::timeline::{TrafficRate, slots};
use super::{
    ClientName, DirectionReport, IdsReport, MessageReport, OtherLimit, OtherRefusal, OtherRefusals,
    OversizedReport, Report,
};
use crate::services::names::ClientKey;
use crate::services::traffic::sizes::replay::Judge;
use crate::services::traffic::{
    ByDirection, ClientRow, ClientSums, Figures, Latest, MOST_MESSAGES, Note, NotedMessage, Peak,
    Peaks, Sums, join_figures,
};
use crate::tools::suggest::{Suggested, suggest};

/// Whether a report contains the suggested limits file. With many rules, that costs more than all other facts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Suggestion {
    Included,
    Omitted,
}

/// The report on some observations.
pub(crate) fn make_report(
    mut observed: Observed,
    settings: &Settings,
    suggestion: Suggestion,
) -> Report {
    let policy = &settings.policy;
    observed.clients.sort_by_cached_key(|row| {
        let bytes = Direction::ALL.map(|it| u128::from(row.sums.figures.of(it).day.bytes));
        Reverse(bytes.into_iter().sum::<u128>())
    });

    for rule in &mut observed.rules {
        if rule.sizes.iter().next().is_some() {
            rule.recent_largest = Some(rule.sizes.largest_recent());
            let age = rule.sizes.age_of(rule.largest).filter(|_| rule.largest > 0);
            rule.largest_age_seconds = age.map(|it| it.as_secs());
        }
    }

    let mut limits = policy
        .usage()
        .filter(|usage| usage.direction == Direction::ToBroker);
    let advertises_limits = settings.advertise == Advertise::Largest
        && policy.mode() == Mode::Enforce
        && (!policy.options().is_mqtt_unadvertised
            || observed.notes().any(|it| it.syntax == AddressSyntax::Node))
        && limits.any(|it| it.limit.size.0 > 0);
    let now = Reporter {
        advertises_limits,
        policy,
        judge: Judge::new(policy),
        observed: &observed,
    };

    let oversized = Vec::from_iter(observed.oversized.iter().map(oversized));
    let [sent, received] =
        Direction::ALL.map(|direction| now.direction(direction, *observed.all.of(direction)));
    let rows = Rows::new(&now, settings.mqtt.vhost);
    let suggested = match suggestion {
        Suggestion::Included => suggest(&observed, policy),
        Suggestion::Omitted => Suggested::default(),
    };
    let timeline = observed.timeline.as_ref();
    let largest = observed.largest.iter();

    with_marks(Report {
        denied: observed.live.as_ref().map(|live| live.denied),
        version: observed.version.clone(),
        listen: observed.listen.clone(),
        uptime_seconds: observed.uptime.as_secs(),
        covered_seconds: observed.covered.map(|covered| covered.as_secs()),
        broker_reachable: observed.is_broker_reachable,
        broker_checked: observed.is_broker_checked,
        shutting_down: observed.is_shutting_down,
        dry_run: observed.is_dry_run,
        connections: observed.connections,
        waiting_logins: observed.waiting_logins,
        largest: largest.map(|it| now.large_message(it)).collect(),
        sent: sent.0,
        received: received.0,
        advertises_limits,
        by_user: rows.users(),
        by_address: address_rows(&now),
        by_client: rows.clients(),
        unlisted_users: observed.omitted_users.unlisted,
        unlisted_clients: observed.omitted_clients.unlisted,
        full_tables: full_tables(&observed),
        exact_from: [sent.1, received.1],
        reload_age_seconds: observed.since_reload.map(|age| age.as_secs()),
        limits_revision: revision(policy),
        suggestion: suggested.file,
        suggestion_summary: suggested.summary,
        suggestion_warnings: suggested.warnings,
        unlisted_oversized: unlisted_oversized(&observed),
        oversized,
        now: timeline.map(|timeline| {
            ByDirection::new(|direction| TrafficRate::of(*timeline.recent.of(direction), timeline))
        }),
        timeline: timeline.map(slots),
        started_at: timeline.map(|timeline| timeline.clock.seconds_at(Duration::ZERO)),
        has_earlier_sizes: observed.earlier_starts.is_some(),
        rules: observed.rules,
        unlisted_rules: observed.unlisted_rules,
        problems: observed.problems,
        sources: observed.sources,
        ..Report::default()
    })
}

pub(super) struct Reporter<'a> {
    pub(super) policy: &'a Arc<Policy>,
    judge: Judge,
    pub(super) advertises_limits: bool,
    /// Its clients are sorted, the one with the most bytes first.
    pub(super) observed: &'a Observed,
}

impl Reporter<'_> {
    /// The limit in force: the one that the gate applied, unless there has been a reload since.
    pub(super) fn limit(&self, note: &Note) -> Limit {
        match note.reloads == self.observed.reloads {
            true => note.applied(),
            false => self.judge.limit(note),
        }
    }

    /// One of the largest messages, with the limit in force if a table still has its note.
    fn large_message(&self, large: &NotedMessage) -> MessageReport {
        let mut report = message(large);
        let mut notes = self
            .observed
            .notes()
            .filter(|it| it.size == large.size && it.direction == large.direction);
        if let Some(note) =
            notes.find(|it| it.client == large.client && it.address == large.address)
        {
            let limit = self.limit(note);
            report.limit = limit.size.0;
            report.rule = limit.rule;
        }
        report
    }

    /// The limit of the largest message of a user or client. Once it has sent under newer limits, those are shown.
    pub(super) fn peak_limit(&self, peak: &Peak) -> Limit {
        let (largest, recent) = (&peak.largest.note, &peak.recent.note);
        // The gate's own verdict is better than a second lookup, because the gate also knew the token.
        if (&largest.client, &largest.address) == (&recent.client, &recent.address) {
            self.limit(recent)
        } else {
            self.judge.limit(largest)
        }
    }

    /// The limit for messages without an address, and whether it applies to all others too.
    pub(super) fn general(&self, peaks: &Peaks, direction: Direction) -> Option<(Limit, bool)> {
        let any = Direction::ALL.into_iter().find_map(|it| peaks.of(it))?;
        let limits = any.recent.note.limits(self.policy);
        Some(match peaks.of(direction).map(|it| &it.recent.note) {
            Some(it)
                if it.reloads == self.observed.reloads && !limits.heeds_addresses(direction) =>
            {
                (it.applied(), true)
            }
            _ => (
                limits.limit(direction, b"").clone(),
                !limits.heeds_addresses(direction),
            ),
        })
    }

    /// For each other default, the messages that it would refuse of these clients, without zeros at the end.
    pub(super) fn over_other_limits(
        &self,
        clients: &[&ClientRow],
        direction: Direction,
    ) -> Latest<Vec<u64>> {
        let default = self.policy.default_limit(direction);
        let affected = clients.iter().filter(|row| {
            self.general(&row.peaks, direction)
                .is_some_and(|(limit, is_everywhere)| is_everywhere && limit == *default)
        });
        let all = affected.fold(Figures::<Sums>::default(), |all, row| {
            join_figures(all, row.sums.figures, Sums::add)
        });
        all.of(direction).map(|sums| {
            let counts = Histogram::BOUNDS.into_iter().map(|limit| sums.above(limit));
            counts.take_while(|count| *count > 0).collect()
        })
    }

    /// All messages in one direction, and the smallest other limit with exact refusals.
    ///
    /// The gate reports the rule only of messages over their limit. For all others, it follows from the client,
    /// unless that has rules by address or is not listed.
    fn direction(&self, direction: Direction, all: Latest<Sums>) -> (DirectionReport, u64) {
        let usage = self.policy.usage().filter(|it| it.direction == direction);
        let rules = usage.count() - 1;
        let default = self.policy.default_limit(direction);

        // Another default would apply only to clients without a rule of their own. A client with address rules has
        // messages of both kinds, and a client without a row is unknown, so either makes the counts inexact.
        let mut affected = Vec::new();
        let mut exempt = Vec::new();
        let mut is_exact = !self.observed.omitted_clients.lacks_sizes;
        let senders = self.observed.clients.iter();
        for row in senders.filter(|row| row.peaks.note().is_some() || row.login.is_none()) {
            match self.general(&row.peaks, direction) {
                Some((limit, _)) if limit != *default => exempt.push(&row.sums),
                Some((_, true)) => affected.push(&row.sums),
                _ => is_exact = false,
            }
        }
        // Without any rule, every message is under the default, whoever has sent it.
        let is_exact = is_exact || rules == 0;

        // A message over the present default was reported with its rule, so from that size on the counts are known.
        let known_from = Some(default.size.0)
            .filter(|&size| size > 0)
            .unwrap_or(u64::MAX);
        let over_default = *self.observed.over_default.of(direction);

        let refusals = |limit: u64, span: fn(Latest<Sums>) -> Sums, covered: Duration| {
            let of = |client: &ClientSums| span(*client.figures.of(direction));
            let rest = exempt
                .iter()
                .fold(span(all), |rest, client| rest - of(client));
            let has_reload = self.observed.since_reload.is_some_and(|age| age <= covered);
            // If the counts are exact, the messages above a limit are the answer. After a reload they are also the
            // best upper bound below the default, because the figures for the larger messages have begun anew.
            let messages = if is_exact || has_reload && limit < known_from {
                rest.above(limit)
            } else {
                // A rule may allow some of these messages. Those up to the default all count, and the larger ones
                // only if the default is known to apply. A reload forgets that, but the listed clients keep their sizes.
                let known = known_from.max(limit);
                let listed = affected.iter().map(|client| of(client).above(known)).sum();
                rest.above(limit) - rest.above(known) + span(over_default).above(known).max(listed)
            };

            let by_client = affected.iter().map(|&it| (of(it).above(limit), it));
            let clients = most_refused(by_client);
            OtherRefusals { messages, clients }
        };

        let Latest { hour, day } = self.observed.covered;
        let other_limits = Histogram::BOUNDS.map(|limit| OtherLimit {
            limit,
            sizes: all.map(|sums| sums.up_to(limit)),
            refused: Latest {
                hour: refusals(limit, |spans| spans.hour, hour),
                day: refusals(limit, |spans| spans.day, day),
            },
        });

        let report = DirectionReport {
            limit: default.size.0,
            rule: default.rule.clone(),
            latest: all.map(Sums::count),
            other_limits: other_limits.into(),
        };
        (report, if is_exact { 0 } else { known_from })
    }
}

/// A hash of the limits as they were typed. Their digest would miss a comment, or a flag such as `--debug-for`.
fn revision(policy: &Policy) -> String {
    let typed = policy.provenance();
    let mut hasher = DefaultHasher::new();
    (&typed.flags, &typed.file).hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

/// Which of the tables of users and clients may lack a row. Nobody can search the rows that a snapshot has left out.
fn full_tables(observed: &Observed) -> Vec<String> {
    let tables = [
        ("users", observed.omitted_users),
        ("clients", observed.omitted_clients),
    ];
    let full = tables.into_iter().filter(|(_, omitted)| {
        omitted.has_dropped || omitted.unlisted > 0 && observed.live.is_none()
    });
    full.map(|(name, _)| name.to_owned()).collect()
}

/// The messages over their limit in the last hour that a full list has dropped.
fn unlisted_oversized(observed: &Observed) -> u64 {
    if observed.oversized.len() < MOST_MESSAGES {
        return 0;
    }
    let all = (observed.all.sent.hour + observed.all.received.hour)
        .count()
        .oversized();
    let listed = observed.oversized.iter().map(|it| it.message.messages);
    all.saturating_sub(listed.sum())
}

pub(super) fn name(key: ClientKey, peer: IpAddr) -> ClientName {
    let name = match (&key.user, &key.client) {
        (Some(user), Some(client)) if user != client => format!("{user} {client}"),
        (Some(name), _) | (None, Some(name)) => name.clone(),
        (None, None) => peer.to_string(),
    };
    ClientName {
        name,
        vhost: key.vhost,
        user: key.user,
        client: key.client,
        peer,
    }
}

fn oversized(oversized: &Oversized) -> OversizedReport {
    OversizedReport {
        message: message(&oversized.message),
        dry_run: oversized.verdict == VerdictKind::WouldDeny,
        several_clients: oversized.has_several_clients,
        ids: Vec::from_iter(oversized.ids.iter().cloned().map(|it| IdsReport {
            message_id: it.ids.message_id,
            correlation_id: it.ids.correlation_id,
            size: it.size,
        })),
        outdated: None,
        found_by: Vec::new(),
        node: oversized.node.clone(),
    }
}

fn message(message: &NotedMessage) -> MessageReport {
    MessageReport {
        client: name(message.client.clone(), message.peer),
        direction: message.direction.as_str().to_owned(),
        address: message.address.clone(),
        size: message.size,
        limit: message.limit,
        rule: message.rule.clone(),
        messages: message.messages,
        is_repeated: message.same_size >= REPEATED,
        age_seconds: message.at.elapsed().as_secs(),
    }
}

/// The clients with the most messages. Several clients of a user appear together under the user's name.
fn most_refused<'a>(clients: impl Iterator<Item = (u64, &'a ClientSums)>) -> Vec<OtherRefusal> {
    let mut users = BTreeMap::<_, OtherRefusal>::new();
    for (messages, sums) in clients.filter(|(messages, _)| *messages > 0) {
        let ClientName { name, user, .. } = name(sums.client.clone(), sums.peer);
        let user = user.unwrap_or_else(|| name.clone());
        users
            .entry(user.clone())
            .and_modify(|it| (it.name, it.messages) = (user, it.messages + messages))
            .or_insert(OtherRefusal { name, messages });
    }
    let mut users: Vec<_> = users.into_values().collect();
    users.sort_by_key(|it| Reverse(it.messages));
    users.truncate(MOST_NAMED);
    users
}

/// Messages in a row with the same size that may be one message.
const REPEATED: u64 = 10;
/// The most clients that are named for each other limit.
const MOST_NAMED: usize = 5;
