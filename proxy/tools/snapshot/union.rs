//! Adds up the observations of several snapshots.
//!
//! A process never forgets its sizes, so only its latest snapshot counts. Different processes have seen different
//! messages, whether they ran side by side or one after the other, so their snapshots add up.
//! [`restarts`] first removes what a process has taken over from an earlier one.
//!
//! The suggestion from several snapshots equals that of a single sizegate with all their traffic, unless a table was
//! full.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::Hash;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use gate::protocols::Settings;
use tokio::time::Instant;

use super::format::{Limits, Snapshot, Source};
use super::load::{Loader, UNDATED, count, text};
use super::{SnapshotFile, restarts};
use crate::services::traffic::{
    self, Busiest, ClientRow, Count, Figures, Load, ProblemKind, ProblemReport, Sums, UserSums,
    join_figures,
};
use crate::settings::config::limits_file::settings_of;
use crate::tools::report::observed::Observed;
use crate::tools::report::{RuleReport, SourceReport};
use crate::tools::shared::state_caveats;
use crate::tools::shared::text::printable;

/// What one process has observed.
pub(crate) struct Process {
    pub(crate) source: SourceReport,
    /// The limits that its node has today: those of the node's newest snapshot.
    pub(crate) limits: NodeLimits,
    pub(crate) observed: Observed,
}

/// The limits on a node's command line, and the text of its limits file.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct NodeLimits {
    pub(crate) flags: Vec<String>,
    pub(crate) file: Option<Arc<str>>,
}

/// The observations of all snapshots, and the settings of the newest. Fails if its limits are unusable.
pub(super) fn unite(
    mut files: Vec<SnapshotFile>,
    since: Option<Duration>,
) -> Result<(Observed, Settings), String> {
    keep_latest(&mut files);
    restarts::drop_repeated_samples(&mut files);
    let sources = sources(&files);

    let newest = files.first().expect("at least one snapshot");
    let limits = &newest.snapshot.limits;
    let settings =
        settings_of(&limits.flags, limits.file.as_deref().map(Into::into)).map_err(|fault| {
            format!(
                "--from {}: has limits that this sizegate cannot use: {fault}",
                newest.name
            )
        })?;

    let are_same = Vec::from_iter(files.iter().map(|it| are_same(&it.snapshot.limits, limits)));
    let mut warnings = warnings(limits, &sources, &are_same);
    if since.is_some() && files.iter().any(|it| it.snapshot.deliveries.is_none()) {
        warnings.push(UNDATED.to_owned());
    }

    let has_enforcing_node = files.iter().any(|it| !it.snapshot.limits.dry_run);
    let mut nodes = HashSet::new();
    let mut loaded = Vec::new();
    for ((file, source), has_newest_limits) in files.into_iter().zip(&sources).zip(are_same) {
        let mut observed = load(file.snapshot, source, has_newest_limits, since);
        let problem = |kind, text| ProblemReport {
            age_seconds: source.age_seconds,
            node: Some(source.node.clone()),
            ..ProblemReport::new(kind, text)
        };

        if nodes.insert(&source.node) {
            if !has_newest_limits {
                let text = "the rules shown are those of the newest snapshot";
                observed
                    .problems
                    .push(problem(ProblemKind::LimitsDiffer, text));
            }
            if observed.is_dry_run && has_enforcing_node {
                let text = "this node enforces no limit";
                observed.problems.push(problem(ProblemKind::DryRun, text));
            }
        } else {
            // The clients of an earlier process of a node have gone, or are counted by its successor.
            observed.connections = 0;
            observed.is_broker_reachable = true;
            observed.is_dry_run = false;
        }
        loaded.push(observed);
    }

    let caveats = loaded
        .iter()
        .flat_map(|observed| state_caveats::all(observed, &settings.policy));
    warnings.extend(BTreeSet::from_iter(caveats));

    let mut observed = add_up(loaded);
    observed.sources = sources.into_iter().rev().collect();
    observed.warnings = warnings;
    Ok((observed, settings))
}

/// The observations of each process, the newest first.
pub(super) fn apart(mut files: Vec<SnapshotFile>, since: Option<Duration>) -> Vec<Process> {
    keep_latest(&mut files);
    let sources = sources(&files);

    let mut nodes = HashMap::new();
    let mut processes = Vec::new();
    for (SnapshotFile { snapshot, .. }, source) in files.into_iter().zip(sources) {
        let own = NodeLimits {
            flags: snapshot.limits.flags.clone(),
            file: snapshot.limits.file.as_deref().map(Arc::from),
        };
        let newest = nodes.entry(source.node.clone()).or_insert(own.clone());
        processes.push(Process {
            observed: load(snapshot, &source, own == *newest, since),
            source,
            limits: newest.clone(),
        });
    }
    processes
}

/// The observations of one snapshot that count for this value of `--since`.
fn load(
    snapshot: Snapshot,
    source: &SourceReport,
    has_newest_limits: bool,
    since: Option<Duration>,
) -> Observed {
    let loader = Loader {
        node: &source.node,
        age: Duration::from_secs(source.age_seconds),
        has_newest_limits,
    };
    let mut observed = loader.load(snapshot);
    observed.keep_since(since);
    observed
}

/// Keeps the latest snapshot of each process, the newest first, and joins the starts that share a state.
fn keep_latest(files: &mut Vec<SnapshotFile>) {
    // The clock of a host can be set back, but the time that a process has watched only grows.
    files.sort_by_key(|file| Reverse(file.snapshot.source.watched_ms));
    let mut processes = HashSet::new();
    files.retain(|file| processes.insert(file.snapshot.source.process.clone()));
    files.sort_by_key(|file| {
        let source = &file.snapshot.source;
        Reverse((source.taken_ms, source.watched_ms, source.process.clone()))
    });

    restarts::split_watched_time(files);
    restarts::name_after_latest(files);
}

fn are_same(one: &Limits, other: &Limits) -> bool {
    (&one.digest, one.dry_run) == (&other.digest, other.dry_run)
}

/// Describes each snapshot. Its texts go into comments, so they have no line breaks.
fn sources(files: &[SnapshotFile]) -> Vec<SourceReport> {
    let mut listeners = HashMap::<_, BTreeSet<_>>::new();
    for Source { host, listen, .. } in files.iter().map(|file| &file.snapshot.source) {
        listeners.entry(host).or_default().insert(listen.first());
    }

    let sources = files.iter().map(|SnapshotFile { name, snapshot }| {
        let source = &snapshot.source;
        let shares_host = listeners.get(&source.host).is_some_and(|all| all.len() > 1);
        let node = match source.listen.first() {
            Some(listen) if shares_host => format!("{}/{listen}", source.host),
            _ => source.host.clone(),
        };

        let taken = UNIX_EPOCH + Duration::from_millis(source.taken_ms).min(END_OF_DATES);
        SourceReport {
            node: printable(&text(&node)),
            file: printable(&text(name)),
            taken: humantime::format_rfc3339_seconds(taken).to_string(),
            age_seconds: SystemTime::now()
                .duration_since(taken)
                .unwrap_or_default()
                .as_secs(),
            watched_seconds: source.watched_ms / 1_000,
            digest: text(&snapshot.limits.digest),
        }
    });
    sources.collect()
}

/// `limits` are those of the first source. `are_same` tells for each source whether it has these too.
fn warnings(limits: &Limits, sources: &[SourceReport], are_same: &[bool]) -> Vec<String> {
    let mut warnings = Vec::new();
    let other = sources.iter().zip(are_same).find(|(_, is_same)| !**is_same);
    if let (Some(newest), Some((other, _))) = (sources.first(), other) {
        warnings.push(format!(
            "the limits differ between the snapshots, as in {}. This file edits those of the newest, {} from {}.",
            other.file, newest.file, newest.node
        ));
    }
    if limits.edited_on_disk {
        warnings.push("the limits file differs from the limits in force, and this file would overwrite that edit. Reload it, and take the snapshot again.".to_owned());
    }
    if limits.lacks_signatures {
        warnings.push("a snapshot omits the signature of a token. Restore it in each rule that ends a name with ….".to_owned());
    }
    warnings
}

/// Adds up observations, of which the newest come first.
fn add_up(parts: Vec<Observed>) -> Observed {
    let mut parts = parts.into_iter();
    let mut all = parts.next().unwrap_or_default();

    for part in parts {
        all.uptime = all.uptime.max(part.uptime);
        all.covered.hour = all.covered.hour.max(part.covered.hour);
        all.covered.day = all.covered.day.max(part.covered.day);
        all.is_broker_reachable &= part.is_broker_reachable;
        all.is_dry_run |= part.is_dry_run;
        all.connections += part.connections;
        all.since_reload = all.since_reload.into_iter().chain(part.since_reload).min();
        all.all = add_sums(all.all, part.all);
        all.over_default = add_sums(all.over_default, part.over_default);

        for (client, nodes) in part.nodes_of_clients {
            all.nodes_of_clients
                .entry(client)
                .or_default()
                .extend(nodes);
        }
        all.omitted_clients = all.omitted_clients.plus(part.omitted_clients);
        all.omitted_users = all.omitted_users.plus(part.omitted_users);
        all.clients.extend(part.clients);
        all.users.extend(part.users);
        all.classes.extend(part.classes);
        all.earlier_classes.extend(part.earlier_classes);
        all.deliveries.extend(part.deliveries);
        all.job_copies.extend(part.job_copies);
        all.oversized.extend(part.oversized);
        all.largest.extend(part.largest);
        all.problems.extend(part.problems);
        add_rules(&mut all.rules, part.rules);
    }

    all.clients = joined(all.clients, |row| row.sums.client.clone(), add_client);
    all.users = joined(all.users, |user| user.name.clone(), add_user);
    all.classes = traffic::unite(all.classes);
    all.deliveries = traffic::unite(all.deliveries);
    all.job_copies = traffic::unite(all.job_copies);

    // A snapshot has whole seconds, so within one of these only its order tells which refusal is the latest.
    let now = Instant::now();
    let age = |at: Instant| now.saturating_duration_since(at).as_secs();
    all.oversized.sort_by_key(|it| age(it.message.at));
    all.problems
        .sort_by_key(|it| (it.peer.is_some(), it.age_seconds));

    all.largest.sort_by_key(|it| Reverse(it.size));
    let mut seen = HashSet::new();
    all.largest
        .retain(|it| seen.insert((it.client.clone(), it.direction, it.address.clone())));
    all.largest.truncate(traffic::MOST_MESSAGES);

    all.rules.sort_by_key(|rule| {
        rule.refused.messages + rule.would_refuse.messages == 0 && rule.throttled.is_empty()
    });
    all
}

/// The rows in their order, with each later one added to the first with the same key.
fn joined<R, K: Hash + Eq>(
    rows: Vec<R>,
    key: impl Fn(&R) -> K,
    add: impl Fn(&mut R, &R),
) -> Vec<R> {
    let (mut joined, mut positions) = (Vec::new(), HashMap::new());
    for row in rows {
        let position = *positions.entry(key(&row)).or_insert(joined.len());
        match joined.get_mut(position) {
            Some(first) => add(first, &row),
            None => joined.push(row),
        }
    }
    joined
}

fn add_client(row: &mut ClientRow, other: &ClientRow) {
    row.sums.figures = add_sums(row.sums.figures, other.sums.figures);
    row.busiest = busier(row.busiest, other.busiest);
    other.peaks.sightings().for_each(|it| row.peaks.add(it));
}

fn add_user(user: &mut UserSums, other: &UserSums) {
    user.counts = join_figures(user.counts, other.counts, |one, other| Count {
        messages: count(one.messages + other.messages),
        bytes: one.bytes.saturating_add(other.bytes),
        refused: count(one.refused + other.refused),
        over_rate: count(one.over_rate + other.over_rate),
    });
    user.busiest = busier(user.busiest, other.busiest);
    other.peaks.sightings().for_each(|it| user.peaks.add(it));
}

fn add_sums(one: Figures<Sums>, other: Figures<Sums>) -> Figures<Sums> {
    let add = |one: Sums, other: Sums| {
        let sums = one + other;
        Sums {
            counts: sums.counts.map(count),
            refused: count(sums.refused),
            over_rate: count(sums.over_rate),
            ..sums
        }
    };
    join_figures(one, other, add)
}

/// A rate applies to each node, so it has to allow the busiest second of any one node.
fn busier(one: Busiest, other: Busiest) -> Busiest {
    join_figures(one, other, u64::max)
}

/// Adds the usage of another node's rules to those of the newest snapshot. A rule that is not among those has gone.
///
/// Rules are found by their selectors, because another node may spell a size otherwise, or may still have an earlier one.
fn add_rules(rules: &mut [RuleReport], others: Vec<RuleReport>) {
    let key = |rule: &RuleReport| {
        let name = rule.rule.name().to_string();
        [name, rule.kind.clone(), rule.direction.clone()]
    };
    let add = |one: Load, other: Load| Load {
        messages: count(one.messages + other.messages),
        bytes: one.bytes.saturating_add(other.bytes),
    };

    let mut by_key = HashMap::new();
    for rule in rules {
        // Of two rules with the same selectors, the first one applies.
        by_key.entry(key(rule)).or_insert(rule);
    }

    for other in others {
        let Some(rule) = by_key.get_mut(&key(&other)) else {
            continue;
        };
        rule.has_applied |= other.has_applied;
        if rule.limit == 0 || other.largest <= rule.limit || other.limit == rule.limit {
            rule.largest = rule.largest.max(other.largest);
            other.sizes.iter().for_each(|it| rule.sizes.add(it));
        }

        rule.refused = add(rule.refused, other.refused);
        rule.would_refuse = add(rule.would_refuse, other.would_refuse);
        for (event, more) in other.throttled {
            let events = rule.throttled.entry(event).or_default();
            *events = events.saturating_add(more);
        }
    }
}

/// The end of the year 9999, after which a date cannot be printed.
const END_OF_DATES: Duration = Duration::from_secs(253_402_300_799);
