//! The metrics of each size rule: its limit, its largest recent message, and the messages over it.
//!
//! A series is named by the selectors of its rule, so it survives a change of the size. The sizes come from the counts
//! in the policy, which `top` reads too. Those know no time, so this file collects them once a minute and at each scrape, and keeps the
//! largest of each period. It also dates them for `top`.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use gate::{Refusal, SharedSettings};
use policy::{Direction, Mode, Policy, RuleLabel, RuleName, VerdictKind};
use tokio::time::Instant;

use super::metrics::Families;
use super::registry::{OTHER, clamped};
use crate::services::lock::lock;
use crate::services::names::bounded;
use crate::services::traffic::sizes::replay::{AssignedNote, Reassignment};
use crate::services::traffic::{DatedSize, RULE_PERIOD, RuleSizes};

/// The series of the rules in force.
#[derive(Debug)]
pub(crate) struct RuleMetrics {
    families: Families,
    settings: SharedSettings,
    table: Mutex<SeriesTable>,
}

#[derive(Debug, Default)]
struct SeriesTable {
    /// The policy whose rules these are.
    policy: Option<Arc<Policy>>,
    /// By label and direction: the largest size of each period, the current one first.
    sizes: BTreeMap<SeriesKey, [u64; PERIODS]>,
    /// The same for the messages near their limit, by the label of the vhost too. At most [`MAX_NEAR`].
    near: BTreeMap<(SeriesKey, String), [u64; PERIODS]>,
    /// The number of the current period.
    period: u64,
    /// By the name of the rule; at most [`MAX_DATED`].
    dated: HashMap<String, RuleSizes>,
    /// When the sizes were last collected.
    collected: Option<Instant>,
}

type SeriesKey = [String; 2];

/// An allowed message that [`is_near`] its limit.
#[derive(Clone, Debug)]
pub(crate) struct NearLimit {
    pub(crate) rule: RuleLabel,
    pub(crate) direction: Direction,
    pub(crate) size: u64,
}

impl RuleMetrics {
    pub(super) fn new(families: Families, settings: SharedSettings) -> Self {
        let metrics = Self {
            families,
            settings,
            table: Mutex::default(),
        };
        for direction in Direction::ALL {
            metrics.start_oversize(&key(OTHER, direction));
        }
        metrics
    }

    /// Counts so many messages over their limit, of which this one is the largest.
    #[cold]
    pub(crate) fn count(&self, refusal: &Refusal, messages: u64) {
        // The lock is held, so that a reload does not remove the series in between.
        let mut table = self.current_table();
        if refusal.verdict == VerdictKind::WouldDeny {
            table.date(&refusal.rule, refusal.size, Instant::now());
        }
        let [label, direction] = table.key_of(&refusal.rule, refusal.direction);
        let labels = [&label, &direction, refusal.verdict.as_str()];
        self.families
            .rule_oversize
            .with_label_values(&labels)
            .inc_by(messages);
    }

    /// Records the vhost of a message near its limit. If the table is full, the alert only names the rule.
    pub(crate) fn count_near(&self, near: &NearLimit, vhost: &str) {
        let mut table = self.current_table();
        let key = (table.key_of(&near.rule, near.direction), vhost.to_owned());
        if table.near.len() < MAX_NEAR || table.near.contains_key(&key) {
            let [current, ..] = table.near.entry(key).or_default();
            *current = near.size.max(*current);
        }
    }

    /// Brings the largest sizes up to date.
    pub(crate) fn update(&self, uptime: Duration) {
        let mut table = self.current_table();
        table.collect_sizes();
        table.begin_period(uptime.as_secs() / u64::from(RULE_PERIOD));
        for (key, sizes) in &table.sizes {
            let largest = sizes.iter().max().copied().unwrap_or(0);
            let gauge = self.families.rule_largest.with_label_values(key);
            gauge.set(clamped(largest));
        }

        let SeriesTable { sizes, near, .. } = &mut *table;
        near.retain(|(key @ [rule, direction], vhost), near| {
            let (gauges, labels) = (&self.families.rule_near_limit, [rule, direction, vhost]);
            // A reload may have removed the rule.
            let largest = near.iter().max().filter(|_| sizes.contains_key(key));
            let largest = largest.copied().unwrap_or(0);
            match largest {
                0 => _ = gauges.remove_label_values(&labels),
                _ => gauges.with_label_values(&labels).set(clamped(largest)),
            }
            largest > 0
        });
        // A metric without any series would be missing.
        let labels = [OTHER, Direction::ToBroker.as_str(), OTHER];
        self.families.rule_near_limit.with_label_values(&labels);
    }

    /// The dated sizes of the rules by their names, as of the last update.
    pub(crate) fn dated_sizes(&self) -> HashMap<String, RuleSizes> {
        self.current_table().dated.clone()
    }

    /// Dates a size that a rule has allowed before this start.
    pub(crate) fn add_earlier(&self, rule: &RuleLabel, DatedSize { size, at }: DatedSize) {
        self.current_table().date(rule, size, at);
    }

    /// Moves the sizes to the rules that they belong to after a reload. Each keeps its age.
    pub(crate) fn reassign(&self, reassignment: &Reassignment, started: Instant) {
        let mut table = self.current_table();
        for (direction, rule) in &reassignment.vacated {
            let key = table.key_of(rule, *direction);
            let near = table.near.iter_mut().filter(|((its, _), _)| *its == key);
            near.for_each(|(_, sizes)| sizes.fill(0));
            table.sizes.entry(key).and_modify(|sizes| sizes.fill(0));
            table.dated.remove(&rule.name().to_string());
        }

        for assigned @ AssignedNote { note, rule, size } in &reassignment.assigned {
            table.date(rule, assigned.passed_size(), note.at);
            // The metrics leave out the messages of earlier starts.
            let Some(since_start) = note.at.checked_duration_since(started) else {
                continue;
            };

            let period = since_start.as_secs() / u64::from(RULE_PERIOD);
            let key = table.key_of(rule, note.direction);
            let age = table.period.saturating_sub(period);
            if let Some(sizes) = table.sizes.get_mut(&key)
                && let Some(largest) = sizes.get_mut(age as usize)
            {
                *largest = (*size).max(*largest);
            }
        }
    }

    /// The table for the policy in force. A connection may use a new policy before the reload has been announced.
    fn current_table(&self) -> MutexGuard<'_, SeriesTable> {
        let mut table = lock(&self.table);
        let policy = &self.settings.current().policy;
        let is_current = |known| Arc::ptr_eq(known, policy);
        if !table.policy.as_ref().is_some_and(is_current) {
            self.replace_rules(&mut table, policy);
        }
        table
    }

    #[cold]
    fn replace_rules(&self, table: &mut SeriesTable, policy: &Arc<Policy>) {
        table.collect_sizes();
        let mut dated = std::mem::take(&mut table.dated);
        for usage in policy.usage() {
            let name = usage.limit.rule.name().to_string();
            table.dated.extend(dated.remove_entry(&name));
        }

        let mut earlier = std::mem::take(&mut table.sizes);
        for direction in Direction::ALL {
            let mut rules =
                Vec::from_iter(policy.usage().filter(|usage| usage.direction == direction));
            // The default comes last, and must not lose its series to the rules.
            rules.rotate_right(1);

            if rules.len() > 1 + MAX_RULES {
                let other = key(OTHER, direction);
                let sizes = earlier.remove(&other).unwrap_or_default();
                table.sizes.insert(other, sizes);
            }

            for rule in rules.iter().take(1 + MAX_RULES) {
                let key = key(&label(&rule.limit.rule), direction);
                // Of two rules with the same selectors, the first one applies.
                if table.sizes.contains_key(&key) {
                    continue;
                }
                let gauge = self.families.rule_limit.with_label_values(&key);
                gauge.set(clamped(rule.limit.size.0));
                self.start_oversize(&key);
                let sizes = earlier.remove(&key).unwrap_or_default();
                table.sizes.insert(key, sizes);
            }
        }

        earlier.keys().for_each(|key| self.remove_series(key));

        let is_dry_run = (policy.mode() == Mode::DryRun).to_string();
        self.families.limits_info.reset();
        let labels = [&policy.provenance().digest, &is_dry_run];
        self.families.limits_info.with_label_values(&labels).set(1);
        table.policy = Some(Arc::clone(policy));
    }

    fn start_oversize(&self, [label, direction]: &SeriesKey) {
        for verdict in VERDICTS {
            let labels = [label.as_str(), direction, verdict.as_str()];
            self.families.rule_oversize.with_label_values(&labels);
        }
    }

    /// An error only means that there was no such series.
    fn remove_series(&self, key @ [label, direction]: &SeriesKey) {
        _ = self.families.rule_limit.remove_label_values(key);
        _ = self.families.rule_largest.remove_label_values(key);
        // `other` also counts refusals that no rule has caused, so it stays.
        if label != OTHER {
            for verdict in VERDICTS {
                let labels = [label.as_str(), direction, verdict.as_str()];
                _ = self.families.rule_oversize.remove_label_values(&labels);
            }
        }
    }
}

impl SeriesTable {
    /// The series for the rule with this text.
    fn key_of(&self, rule: &RuleLabel, direction: Direction) -> SeriesKey {
        let own = key(&label(rule), direction);
        match self.sizes.contains_key(&own) {
            true => own,
            false => key(OTHER, direction),
        }
    }

    fn date(&mut self, rule: &RuleLabel, size: u64, at: Instant) {
        let name = rule.name().to_string();
        if size > 0 && (self.dated.len() < MAX_DATED || self.dated.contains_key(&name)) {
            self.dated
                .entry(name)
                .or_default()
                .add(DatedSize { size, at });
        }
    }

    fn collect_sizes(&mut self) {
        // If the process was suspended in between, these messages came before that.
        let now = Instant::now();
        let since = self.collected.replace(now).unwrap_or(now);
        let Some(policy) = self.policy.clone() else {
            return;
        };
        for direction in Direction::ALL {
            for (limit, size) in policy.take_largest(direction).filter(|(_, size)| *size > 0) {
                self.date(&limit.rule, size, since);
                let key = self.key_of(&limit.rule, direction);
                if let Some([current, ..]) = self.sizes.get_mut(&key) {
                    *current = size.max(*current);
                }
            }
        }
    }

    fn begin_period(&mut self, period: u64) {
        let passed = period.saturating_sub(self.period).min(PERIODS as u64) as usize;
        self.period = period.max(self.period);
        for sizes in self.sizes.values_mut().chain(self.near.values_mut()) {
            sizes.rotate_right(passed);
            sizes.iter_mut().take(passed).for_each(|size| *size = 0);
        }
    }
}

/// Whether a size has reached 80 % of a limit, as in the alert `SizegateLimitApproached`.
#[inline]
pub(crate) fn is_near(size: u64, limit: u64) -> bool {
    limit > 0 && u128::from(size) * 5 >= u128::from(limit) * 4
}

fn key(label: &str, direction: Direction) -> SeriesKey {
    [label.to_owned(), direction.as_str().to_owned()]
}

/// The label for the text of a rule: `user:cam` for `--limit user:cam=8Mi`.
fn label(rule: &RuleLabel) -> String {
    match rule.name() {
        RuleName::Default(_) => "default".to_owned(),
        RuleName::Rule { selectors, .. } => bounded(selectors).into_owned(),
        RuleName::Other(_) => OTHER.to_owned(),
    }
}

const VERDICTS: [VerdictKind; 2] = [VerdictKind::Denied, VerdictKind::WouldDeny];
/// The rules of one direction that get series of their own. Each has four.
const MAX_RULES: usize = 256;
const MAX_NEAR: usize = 512;
/// Twice as many as `top` lists. The marks of further rules do not end.
const MAX_DATED: usize = 4_000;
/// An hour, and the period that has begun.
const PERIODS: usize = 1 + 3_600 / RULE_PERIOD as usize;
