//! Gives a running sizegate the sizes in the snapshot of its last start. Counts are left out, and problems
//! remain only as caveats of `suggest` and `plan`.
//!
//! The limits may have changed in between, so the sizes move to today's rules as they do at a reload.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use policy::{Direction, Policy, RuleLabel};
use tokio::time::Instant;

use super::format::{self, Snapshot};
use super::load::{Loader, text};
use super::{parse, store};
use crate::services::Services;
use crate::services::names::without_signatures;
use crate::services::traffic::sizes::replay::Reassignment;
use crate::services::traffic::{ClientRoute, DatedSize, EarlierStarts, EarlierTables, SizeClass};
use crate::settings::config::limits_file::{line_of, settings_of};
use crate::tools::report::observed::Observed;
use crate::tools::shared::state_caveats::is_lasting;

/// What a snapshot has added.
#[derive(Debug, Default)]
pub(crate) struct Restored {
    pub(crate) watched: Duration,
    pub(crate) saved: Option<SystemTime>,
    /// The [`sizes_of`] its classes.
    pub(crate) sizes: Vec<u64>,
}

/// Changes nothing if the bytes are no usable snapshot.
pub(crate) fn restore(bytes: &[u8], services: &Services) -> Result<Restored, String> {
    let snapshot = parse(bytes)?;
    let policy = &services.settings.current().policy;
    let other_policy = other_policy(&snapshot.limits, policy);

    let loader = Loader {
        node: "",
        age: time_since_save(&snapshot.source),
        has_newest_limits: other_policy.is_none(),
    };
    let starts = EarlierStarts {
        first: text(snapshot.source.first_process()),
        watched: watched_time(&snapshot, loader.age, services.traffic.uptime()),
        problems: lasting_problems(&snapshot, &loader),
        counting_changed_at: counting_change_age(&snapshot, policy).map(|age| loader.time(age)),
    };
    let watched = starts.watched;
    let saved = UNIX_EPOCH.checked_add(Duration::from_millis(snapshot.source.taken_ms));
    let observed = load_with_upstreams(&loader, snapshot);

    let old = other_policy.as_ref().unwrap_or(policy);
    let reassignment = Reassignment::new(observed.notes(), old, policy);
    restore_rules(sizes_by_rule(&observed, &reassignment), policy, services);

    let sizes = sizes_of(&observed.classes, &observed.deliveries);
    let tables = EarlierTables {
        classes: observed.classes,
        deliveries: observed.deliveries,
        job_copies: observed.job_copies,
        largest: observed.largest,
        clients: observed.clients,
        users: observed.users,
        omitted_clients: observed.omitted_clients,
        omitted_users: observed.omitted_users,
    };
    services.traffic.restore(starts, tables);
    Ok(Restored {
        watched,
        saved,
        sizes,
    })
}

/// The largest size of each class, in their order.
pub(crate) fn sizes_of(sent: &[SizeClass], received: &[SizeClass]) -> Vec<u64> {
    Vec::from_iter(sent.iter().chain(received).map(|class| class.largest.size))
}

/// Zero if the clock was not set at the save, because `--since` would otherwise leave out all sizes.
fn time_since_save(source: &format::Source) -> Duration {
    let saved = Duration::from_millis(source.taken_ms);
    if saved < MIN_DATE {
        return Duration::ZERO;
    }
    UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .saturating_sub(saved)
}

/// The time that a snapshot of this age adds to the uptime.
fn watched_time(snapshot: &Snapshot, age: Duration, uptime: Duration) -> Duration {
    // A sizegate that has never seen a message was not yet in front of the clients.
    if !has_messages(snapshot) {
        return Duration::ZERO;
    }

    // While this process was waiting for the folder, both have watched the same time.
    let overlap = uptime.saturating_sub(age);
    Duration::from_millis(snapshot.source.watched_ms).saturating_sub(overlap)
}

fn has_messages(snapshot: &Snapshot) -> bool {
    let deliveries = snapshot.deliveries.as_deref().unwrap_or_default();
    !snapshot.classes.is_empty() || !deliveries.is_empty()
}

/// See [`EarlierStarts::problems`].
fn lasting_problems(snapshot: &Snapshot, loader: &Loader<'_>) -> BTreeMap<String, Instant> {
    let earlier = snapshot
        .source
        .earlier
        .iter()
        .flat_map(|starts| &starts.problem_ages);
    let own = snapshot
        .problems
        .iter()
        .map(|problem| (&problem.kind, &problem.age));

    let mut problems = BTreeMap::new();
    for (kind, age) in earlier.chain(own).filter(|(kind, _)| is_lasting(kind)) {
        let at = loader.time(*age);
        let latest = problems.entry(kind.clone()).or_insert(at);
        *latest = at.max(*latest);
    }
    problems
}

/// The age of [`EarlierStarts::counting_changed_at`] when the snapshot was taken. Unreadable limits count as a change.
fn counting_change_age(snapshot: &Snapshot, in_force: &Policy) -> Option<u32> {
    let lines = [&snapshot.limits, &store::limits(in_force)]
        .map(|limits| line_of(&limits.flags, limits.file.as_deref()));
    let is_comparable =
        matches!(&lines, [Ok(old), Ok(new)] if old.flags.bounds_sizes_of(&new.flags));
    if has_messages(snapshot) && !is_comparable {
        return Some(0);
    }
    snapshot.source.earlier.as_ref()?.counting_change_age
}

/// The policy of stored limits, unless they are those in force.
fn other_policy(stored: &format::Limits, in_force: &Policy) -> Option<Arc<Policy>> {
    let today = store::limits(in_force);
    if (&stored.flags, &stored.file) == (&today.flags, &today.file) {
        return None;
    }

    // After a downgrade, they may have an unknown flag. That is no reason to lose the sizes.
    let settings = settings_of(&stored.flags, stored.file.as_deref().map(Into::into))
        .or_else(|_| settings_of(&[], None));
    Some(settings.expect("no flags are valid").policy)
}

fn load_with_upstreams(loader: &Loader<'_>, mut snapshot: Snapshot) -> Observed {
    let stored = snapshot.classes_mut().map(|class| class.upstreams.take());
    let stored = Vec::from_iter(stored);
    let mut observed = loader.load(snapshot);

    let tables = [
        &mut observed.classes,
        &mut observed.job_copies,
        &mut observed.deliveries,
    ];
    for (class, upstreams) in tables.into_iter().flatten().zip(stored) {
        if let Some(upstreams) = upstreams {
            restore_upstreams(class, &upstreams);
        }
    }
    observed
}

fn restore_upstreams(class: &mut SizeClass, stored: &format::Upstreams) {
    class.routes = Vec::from_iter(stored.routes.iter().map(|route| ClientRoute {
        upstream: text(&route.upstream).into(),
        is_unlimited: route.unlimited,
    }));
    class.smallest_sample = stored
        .smallest_sample
        .clamp(class.smallest, class.largest.size);
    Arc::make_mut(&mut class.largest).broker_limit = stored.named_limit;

    // A limit that the broker has named only to other clients is learned again, because it may have changed.
    if stored.named_limit.is_none() {
        class.broker_limit = None;
    }
}

/// The sizes that have passed under one rule.
#[derive(Default)]
struct PassedSizes {
    largest: u64,
    dated: Vec<DatedSize>,
}

/// The sizes of each rule that has applied, by its [`key`].
fn sizes_by_rule(observed: &Observed, reassignment: &Reassignment) -> HashMap<String, PassedSizes> {
    let mut by_rule = HashMap::<_, PassedSizes>::new();
    for rule in observed.rules.iter().filter(|rule| rule.has_applied) {
        let is_vacated = |direction| {
            let rule = (direction, rule.rule.clone());
            reassignment.vacated.contains(&rule)
        };
        if !Direction::ALL.into_iter().any(is_vacated) {
            let sizes = by_rule.entry(key(&rule.rule)).or_default();
            sizes.largest = sizes.largest.max(rule.largest);
            sizes.dated.extend(rule.sizes.iter());
        }
    }

    for assigned in &reassignment.assigned {
        let sizes = by_rule.entry(key(&assigned.rule)).or_default();
        sizes.largest = sizes.largest.max(assigned.size);
        sizes.dated.push(DatedSize {
            size: assigned.passed_size(),
            at: assigned.note.at,
        });
    }
    by_rule
}

fn restore_rules(mut by_rule: HashMap<String, PassedSizes>, policy: &Policy, services: &Services) {
    for usage in policy.usage() {
        let rule = &usage.limit.rule;
        // Of two rules with the same selectors, the first one applies.
        let Some(sizes) = by_rule.remove(&key(rule)) else {
            continue;
        };

        let own = policy.largest_passed(usage.direction, rule);
        policy.restate_usage(usage.direction, rule, Some(own.max(sizes.largest)));
        for size in sizes.dated {
            services.metrics.rules.add_earlier(rule, size);
        }
    }
}

/// The flag and the selectors of a rule, as a snapshot spells them.
fn key(rule: &RuleLabel) -> String {
    rule.retyped(without_signatures).name().to_string()
}

/// The beginning of 2025. No snapshot is older, but a clock without a battery starts at a year such as 1970 or 2000.
const MIN_DATE: Duration = Duration::from_secs(1_735_689_600);
