//! Judges each noted message by the limits of today, and by the new ones.
//!
//! Snapshots are not united for this: a union would drop names, and one node may be in a dry run while another is not.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use policy::{Direction, Limit, Rule, RuleLabel, RuleName, Selector};
use serde::Serialize;
use tokio::time::Instant;

use super::change::{NewFile, PlannedChange};
use super::denied::{self, DeniedClient};
use super::edits::{FlagEdit, edits};
use super::hidden::{Doubts, HiddenMessages, MASKED, Reach, UNRECORDED, compare};
use super::outranked::{self, Outranking};
use super::{caveats, quotas};
use crate::services::telemetry::is_near;
use crate::services::traffic::sizes::replay::sightings;
use crate::services::traffic::{Note, Sighting, SizeClass, smallest_similar};
use crate::settings::cli::EarlyExit;
use crate::tools::report::marks::are_several;
use crate::tools::report::observed::Observed;
use crate::tools::shared::broker_side::{Publishes, only_delivered};
use crate::tools::shared::{state_caveats, watch_time};
use crate::tools::snapshot::{NodeLimits, Process};

/// The result. The fields are the keys of `--json`, and each list of rows has the largest first.
#[derive(Debug, Default, Serialize)]
pub(super) struct Forecast<'a> {
    pub(super) changes: BTreeSet<FlagEdit>,
    pub(super) verdict: Outlook,
    pub(super) nodes: usize,
    /// The time that the node with the longest observation has watched.
    pub(super) watched_seconds: u64,
    pub(super) has_traffic: bool,
    pub(super) newly_denied: BTreeSet<DeniedClient<'a>>,
    pub(super) newly_refused: Vec<ForecastRow<'a>>,
    pub(super) near_limit: Vec<ForecastRow<'a>>,
    pub(super) newly_permitted: Vec<ForecastRow<'a>>,
    pub(super) unmatched_rules: BTreeSet<String>,
    /// Each with a rule that outranks it.
    pub(super) outranked_rules: BTreeMap<String, String>,
    pub(super) outranked_for: Outranking,
    /// The new rules that match no listed message, but may match a hidden one.
    pub(super) unknown_rules: BTreeSet<String>,
    /// Why further messages may be refused.
    pub(super) doubts: BTreeSet<String>,
    /// Those of the notes that question the whole file.
    pub(super) warnings: BTreeSet<&'static str>,
    pub(super) notes: BTreeSet<String>,
    /// The note that the limits are tightened too early. It changes no exit code.
    #[serde(skip)]
    pub(super) short_watch: Option<String>,
    /// The note that a node could not load its state. It changes no exit code.
    #[serde(skip)]
    pub(super) missing_state: Option<String>,
    /// The note that a dry run keeps the file from doing what it seems to. It changes no exit code.
    #[serde(skip)]
    pub(super) dry_run: Option<&'static str>,
    #[serde(skip)]
    pub(super) has_rule_warning: bool,
    #[serde(skip)]
    pub(super) window: Option<Duration>,
    #[serde(skip)]
    pub(super) has_users: bool,
    #[serde(skip)]
    pub(super) has_vhosts: bool,
}

/// What happens to the observed messages that pass today.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Outlook {
    Pass,
    Refused,
    #[default]
    Unknown,
}

/// The processes that have the same limits today.
struct NodeGroup<'a> {
    limits: &'a NodeLimits,
    change: PlannedChange,
    observed: Vec<&'a Observed>,
}

/// The largest message of one sender or receiver, for one address and one rule.
#[derive(Debug, Serialize)]
pub(super) struct ForecastRow<'a> {
    pub(super) largest: u64,
    /// The time since a message of about that size was last seen.
    pub(super) age_seconds: u64,
    /// The limit that is enforced today; 0 is none, as in a dry run or under `warn`.
    pub(super) now: u64,
    pub(super) then: u64,
    pub(super) rule: RuleLabel,
    pub(super) direction: &'static str,
    pub(super) vhost: Option<&'a str>,
    pub(super) user: Option<&'a str>,
    pub(super) client: Option<&'a str>,
    pub(super) peer: IpAddr,
    pub(super) address: &'a str,
}

impl<'a> Forecast<'a> {
    pub(super) fn new(file: &NewFile<'_>, processes: &'a [Process]) -> Result<Self, EarlyExit> {
        let mut groups = Vec::<NodeGroup<'_>>::new();
        for process in processes {
            match groups.iter_mut().find(|it| *it.limits == process.limits) {
                Some(group) => group.observed.push(&process.observed),
                None => groups.push(NodeGroup {
                    limits: &process.limits,
                    change: PlannedChange::new(process, file)?,
                    observed: vec![&process.observed],
                }),
            }
        }

        let observed = || processes.iter().map(|process| &process.observed);
        let clients = || observed().flat_map(Observed::notes).map(|it| &it.client);
        let sources = processes.iter().map(|it| &it.source);
        let mut forecast = Self {
            nodes: HashSet::<_>::from_iter(sources.clone().map(|it| &it.node)).len(),
            watched_seconds: watch_time::longest(sources).unwrap_or(0),
            window: processes.first().and_then(|it| it.observed.window),
            has_users: clients().any(|it| it.user.is_some()),
            has_vhosts: are_several(clients().map(|it| it.vhost.as_deref())),
            ..Self::default()
        };

        let matched = forecast.judge_listed(&groups);
        forecast.judge_hidden(&groups, &matched);
        forecast.judge_denials(&groups);

        let sent = Publishes::new(observed().flat_map(Observed::all_sent));
        for group in &groups {
            forecast.describe(group, &sent);
        }
        for process in processes {
            forecast.describe_state(&process.observed);
        }

        forecast.has_traffic = !matched.is_empty();
        if !forecast.newly_refused.is_empty() || !forecast.newly_denied.is_empty() {
            forecast.verdict = Outlook::Refused;
        } else if forecast.has_traffic && forecast.doubts.is_empty() {
            forecast.verdict = Outlook::Pass;
        }
        Ok(forecast)
    }

    /// Makes the rows, and returns the new rules that decide on a listed message.
    fn judge_listed(&mut self, groups: &[NodeGroup<'a>]) -> HashSet<RuleLabel> {
        let mut matched = HashSet::new();
        for group in groups {
            for observed in &group.observed {
                // The tables of one process share many notes.
                let mut seen = HashSet::new();
                for (it, last_seen) in listed(observed) {
                    if seen.insert((
                        it.size,
                        &it.client,
                        &it.address,
                        it.peer,
                        &it.rule,
                        it.syntax,
                        it.verdict,
                    )) {
                        matched.insert(self.judge(it, last_seen, observed, &group.change));
                    }
                }
            }
        }

        for rows in [
            &mut self.newly_refused,
            &mut self.near_limit,
            &mut self.newly_permitted,
        ] {
            rows.sort_by_key(|row| {
                (
                    Reverse(row.largest),
                    row.user,
                    row.address,
                    row.client,
                    row.age_seconds,
                )
            });
            let mut seen = HashSet::new();
            rows.retain(|row| {
                seen.insert((
                    row.user,
                    row.names(),
                    row.vhost,
                    row.address,
                    row.rule.clone(),
                ))
            });
        }

        matched
    }

    fn judge_hidden(&mut self, groups: &[NodeGroup<'_>], matched: &HashSet<RuleLabel>) {
        let refusing = HashSet::<&str>::from_iter(self.newly_refused.iter().map(|row| &*row.rule));
        let mut doubts = Doubts::new();
        let mut reaches = BTreeMap::<_, Vec<_>>::new();
        for group in groups {
            let (change, observed) = (&group.change, &group.observed);
            for direction in Direction::ALL {
                let comparison = compare(&change.now, &change.then, direction);
                self.changes
                    .extend(comparison.is_reordered().then(FlagEdit::of_order));
                let messages = observed.iter().flat_map(|process| listed(process));
                let notes = messages.map(|(note, _)| note);
                let found = &mut self.outranked_for;
                outranked::find(change, &comparison, direction, notes, found);

                let mut rules = new_rules(group, direction);
                rules.retain(|it| !matched.contains(&it.limit().rule));

                for observed in observed {
                    let hidden = HiddenMessages::new(observed, direction, change);
                    let is_open = |limit: &Limit| !refusing.contains(&*limit.rule);
                    hidden.doubt(&comparison, is_open, &mut doubts);
                    for (rule, reach) in rules.iter().zip(hidden.reach(&comparison, &rules)) {
                        reaches
                            .entry(rule.limit().rule.to_string())
                            .or_default()
                            .push(reach);
                    }
                }
            }
        }

        self.doubts.extend(doubts.into_values());
        for (rule, reaches) in reaches {
            match reaches.into_iter().max() {
                Some(Reach::Outranked(winner)) => {
                    _ = self.outranked_rules.insert(rule, winner.to_string())
                }
                Some(Reach::Unmatched) => _ = self.unmatched_rules.insert(rule),
                Some(Reach::Unknown) | None => _ = self.unknown_rules.insert(rule),
            }
        }

        for (rule, winners) in &self.outranked_for {
            self.unknown_rules.remove(rule);
            if let Some(winner) = winners.keys().next() {
                self.outranked_rules.insert(rule.clone(), winner.clone());
            }
        }
    }

    fn judge_denials(&mut self, groups: &[NodeGroup<'a>]) {
        let (mut for_addresses, mut for_names) = (HashSet::new(), HashSet::new());
        for group in groups {
            let change = &group.change;
            for observed in &group.observed {
                for_addresses.extend(denied::uncertain_rules(change, observed));
                for_names.extend(denied::rules_for_masked(change, observed));
                self.newly_denied.extend(denied::clients(change, observed));
                self.doubts.extend(denied::doubt(change, observed));
            }
        }

        let matched = HashSet::<&str>::from_iter(self.newly_denied.iter().map(|it| &*it.rule));
        let rules = groups.iter().flat_map(|it| denied::new_rules(&it.change));
        for rule in &for_addresses {
            let doubt = format!("{rule} may match an earlier IP address of a client.");
            self.doubts.insert(doubt);
        }
        for rule in &for_names {
            self.doubts.insert(format!("{rule} {MASKED}."));
        }
        for rule in rules.filter(|rule| !matched.contains(rule)) {
            if for_addresses.contains(rule) || for_names.contains(rule) {
                self.unknown_rules.insert(rule.to_owned());
            } else {
                self.unmatched_rules.insert(rule.to_owned());
            }
        }
    }

    /// Adds the changes and the notes. `sent` has the classes of all nodes.
    fn describe(&mut self, group: &NodeGroup<'_>, sent: &Publishes<'_>) {
        let (change, observed) = (&group.change, &group.observed);
        let edits = edits(change);
        let is_refusing = !self.newly_refused.is_empty();
        let stops_nobody = caveats::about_restraints(change, &edits);
        let refuses_nothing = (change.then.is_dry_run() && is_refusing).then_some(caveats::NOT_YET);
        self.dry_run = stops_nobody.or(self.dry_run).or(refuses_nothing);
        self.notes.extend(stops_nobody.map(String::from));
        self.changes.extend(edits);

        for warning in caveats::warnings(change) {
            self.warnings.insert(warning);
            self.notes.insert(warning.to_owned());
        }
        self.notes.extend(caveats::of(change, observed));
        self.has_rule_warning |= change.then.warnings.iter().any(|it| it.is_about_rule());

        if self.short_watch.is_none()
            && let Some(tightening) = caveats::tightening(change, observed)
        {
            self.short_watch = watch_time::warning(tightening, self.watched_seconds);
            self.notes.extend(self.short_watch.clone());
        }

        let (doubts, note) = quotas::judge(change, observed);
        self.doubts.extend(doubts);
        self.notes.extend(note);
        for rule in change.all_rules().filter(|it| Note::lacks_kind_of(it)) {
            self.doubts.insert(format!("{rule} {UNRECORDED}."));
            self.unknown_rules
                .extend(self.unmatched_rules.take(&**rule));
        }
        self.doubts
            .extend(caveats::about_counting(change).map(String::from));
        for class in observed
            .iter()
            .flat_map(|process| only_delivered(&process.deliveries, sent))
        {
            let rule = change.then.send_limit(&class.largest).rule;
            self.unmatched_rules.remove(&*rule);
            let text = caveats::about_delivery(change, &class);
            if caveats::lowered_send_limit(change, &class.largest).is_some() {
                self.doubts.extend(text.clone());
            }
            self.notes.extend(text);
        }
    }

    fn describe_state(&mut self, observed: &Observed) {
        self.doubts
            .extend(state_caveats::about_counting(observed).map(String::from));
        if let Some(text) = state_caveats::about_loading(observed) {
            self.missing_state = Some(format!("WARNING: {text}"));
            self.notes.extend(self.missing_state.clone());
        }
    }

    /// Adds the rows of a note, and returns its new rule.
    fn judge(
        &mut self,
        note: &'a Note,
        last_seen: Instant,
        observed: &Observed,
        change: &PlannedChange,
    ) -> RuleLabel {
        let size = note.counted_size();
        let then = change.then.judge.limit(note);
        // Most notes have passed, and are far below their new limit.
        let is_current = note.reloads == observed.reloads;
        if is_current && note.applied().allows(size) && !is_near(size, then.size.0) {
            return then.rule;
        }

        let is_enforced = !change.now.is_dry_run() && !change.now.warns(note);
        let now = is_enforced.then(|| change.now.judge.limit(note));
        let row = || ForecastRow::new(note, last_seen, now.as_ref(), &then);
        let passes_today = now.as_ref().is_none_or(|limit| limit.allows(size));
        match (passes_today, then.allows(size) || change.then.warns(note)) {
            (true, false) if then.allows(accepted_size(note, observed)) => {}
            (true, false) => self.newly_refused.push(row()),
            (false, true) => self.newly_permitted.push(row()),
            (true, true) | (false, false) => {}
        }

        if then.allows(size) && is_near(size, then.size.0) {
            self.near_limit.push(row());
        }
        then.rule
    }
}

impl<'a> ForecastRow<'a> {
    fn new(note: &'a Note, last_seen: Instant, now: Option<&Limit>, then: &Limit) -> Self {
        Self {
            largest: note.size,
            age_seconds: last_seen.elapsed().as_secs(),
            now: now.map_or(0, |it| it.size.0),
            then: then.size.0,
            rule: then.rule.clone(),
            direction: note.direction.as_str(),
            vhost: note.client.vhost.as_deref(),
            user: note.client.user.as_deref(),
            client: note.client.client.as_deref(),
            peer: note.peer,
            address: &note.address,
        }
    }

    /// The user. The client id or the IP address is added if there is no user, or if the rule names it.
    pub(super) fn names(&self) -> String {
        let selectors = self.rule.selectors();
        let client = self.client.filter(|_| {
            self.user.is_none() || selectors.iter().any(|it| matches!(it, Selector::Client(_)))
        });
        let peer = (self.user.or(client).is_none()
            || selectors.iter().any(|it| matches!(it, Selector::Peer(_))))
        .then(|| self.peer.to_string());
        Vec::from_iter([self.user, client, peer.as_deref()].into_iter().flatten()).join(" ")
    }
}

/// The size rules that the file adds. A rule that has applied and only gets another size is not new.
fn new_rules<'g>(group: &'g NodeGroup<'_>, direction: Direction) -> Vec<&'g Rule> {
    let [now, then] = [&group.change.now, &group.change.then].map(|it| it.rules.of(direction));
    let in_force = HashSet::<&str>::from_iter(now.iter().map(|it| &*it.limit().rule));
    let reported = group.observed.iter().flat_map(|process| &process.rules);
    let applied = reported.filter(|rule| rule.has_applied);
    let applied = HashSet::<RuleName<'_>>::from_iter(applied.map(|it| it.rule.name()));

    let is_new = |rule: &RuleLabel| !in_force.contains(&**rule) && !applied.contains(&rule.name());
    Vec::from_iter(then.iter().filter(|it| is_new(&it.limit().rule)))
}

/// The size up to which the broker may have taken messages like that of a note. Only the classes know its limit.
fn accepted_size(note: &Note, observed: &Observed) -> u64 {
    let holding = observed.classes_of(note.direction).iter().filter(|class| {
        class.largest.syntax == note.syntax
            && (class.smallest..=class.largest.size).contains(&note.size)
            && (class.has_several_users || class.largest.user() == note.user())
            && class.may_have_address(&note.address)
    });
    holding
        .map(SizeClass::accepted_size)
        .max()
        .unwrap_or(note.size)
}

/// The messages that the tables list by name, each with the time at which such a size was last seen.
fn listed(observed: &Observed) -> impl Iterator<Item = (&Note, Instant)> {
    // A peak is renewed by a similar size to any address, so it also needs a recent class for its own.
    let is_recent = |peak @ Sighting { note, .. }: &&Sighting| {
        let holds = |it: &SizeClass| {
            smallest_similar(it.largest.size) == smallest_similar(note.size)
                && it.may_have_address(&note.address)
        };
        observed.window.is_none_or(|time| {
            peak.is_within(time) && observed.classes_of(note.direction).iter().any(holds)
        })
    };
    let peaks = sightings(&observed.clients, &observed.users)
        .filter(is_recent)
        .map(|it| (&*it.note, it.last_seen));
    let classes = observed.classes.iter().chain(&observed.deliveries);
    classes.map(|it| (&*it.largest, it.last_seen)).chain(peaks)
}
