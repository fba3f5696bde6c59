//! Judges each noted message by the limits of today, and by the new ones.
//!
//! Snapshots are not united for this: a union would drop names, and one node may be in a dry run while another is not.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

use gate::VerdictKind;
use gate::policy::Limit;
use serde::Serialize;

use super::caveats;
use super::change::{Change, NewFile};
use crate::cli::EarlyExit;
use crate::tools::shared::observed::Observed;
use crate::tools::shared::text::is_near;
use crate::tools::snapshot::Process;
use crate::traffic::Note;
use crate::traffic::replay::{has_selector, without_size};

/// The result. The fields are the keys of `--json`, and each list of rows has the largest first.
#[derive(Debug, Default, Serialize)]
pub(super) struct Forecast<'a> {
    pub(super) nodes: usize,
    /// The time that the node with the longest observation has watched.
    pub(super) watched_seconds: u64,
    pub(super) has_traffic: bool,
    pub(super) newly_refused: Vec<Row<'a>>,
    pub(super) near_limit: Vec<Row<'a>>,
    pub(super) newly_permitted: Vec<Row<'a>>,
    pub(super) unmatched_rules: BTreeSet<String>,
    pub(super) notes: BTreeSet<String>,
}

/// The largest message of one sender or receiver, for one address and one rule.
#[derive(Debug, Serialize)]
pub(super) struct Row<'a> {
    pub(super) largest: u64,
    /// The limit that is enforced today; 0 is none, as in a dry run.
    pub(super) now: u64,
    pub(super) then: u64,
    pub(super) rule: String,
    pub(super) direction: &'static str,
    pub(super) vhost: Option<&'a str>,
    pub(super) user: Option<&'a str>,
    pub(super) client: Option<&'a str>,
    pub(super) peer: IpAddr,
    pub(super) address: &'a str,
}

impl<'a> Forecast<'a> {
    pub(super) fn new(file: &NewFile<'_>, processes: &'a [Process]) -> Result<Self, EarlyExit> {
        let mut watched = HashMap::<_, u64>::new();
        let mut by_limits = Vec::<(&Process, Vec<&Observed>)>::new();
        for process in processes {
            let seconds = watched.entry(&process.source.node).or_default();
            *seconds = seconds.saturating_add(process.source.watched_seconds);
            match by_limits
                .iter_mut()
                .find(|(first, _)| first.limits == process.limits)
            {
                Some((_, observed)) => observed.push(&process.observed),
                None => by_limits.push((process, vec![&process.observed])),
            }
        }
        let mut forecast = Self {
            nodes: watched.len(),
            watched_seconds: watched.into_values().max().unwrap_or(0),
            ..Self::default()
        };
        let mut matched = HashSet::new();
        for (first, observed) in by_limits {
            let change = Change::new(first, file)?;
            forecast.notes.extend(caveats::of(&change, &observed));
            forecast
                .unmatched_rules
                .extend(new_rules(&change, &observed));
            for observed in observed {
                // The tables of one process share many notes.
                let mut seen = HashSet::new();
                let notes = observed.notes().filter(|it| {
                    seen.insert((
                        it.size,
                        &it.client,
                        &it.address,
                        it.peer,
                        &it.rule,
                        it.syntax,
                        it.verdict,
                    ))
                });
                matched.extend(notes.map(|note| forecast.judge(note, observed.reloads, &change)));
            }
        }
        forecast.has_traffic = !matched.is_empty();
        forecast
            .unmatched_rules
            .retain(|rule| !matched.contains(&**rule));
        for rows in [
            &mut forecast.newly_refused,
            &mut forecast.near_limit,
            &mut forecast.newly_permitted,
        ] {
            rows.sort_by_key(|row| (Reverse(row.largest), row.user, row.address, row.client));
            let mut seen = HashSet::new();
            rows.retain(|row| seen.insert((row.names(), row.vhost, row.address, row.rule.clone())));
        }
        Ok(forecast)
    }

    /// Adds the rows of a note, and returns its new rule. `reloads` marks the notes that today's limits have judged.
    fn judge(&mut self, note: &'a Note, reloads: u32, change: &Change) -> Arc<str> {
        let (size, then) = (note.counted_size(), change.then.judge.limit(note));
        // Most notes have passed, and are far below their new limit.
        let is_current = note.reloads == reloads;
        if is_current && note.applied().allows(size) && !is_near(size, then.size.0) {
            return then.rule;
        }
        let now = change.now.judge.limit(note);
        if is_current && now.size.0 != note.limit {
            self.notes.insert(caveats::UNRECORDED.to_owned());
        }
        let now = (!change.now.line.args.dry_run).then_some(now);
        let row = || Row::new(note, now.as_ref(), &then);
        match (
            now.as_ref().is_none_or(|it| it.allows(size)),
            then.allows(size),
        ) {
            (true, false) => self.newly_refused.push(row()),
            (false, true) => self.newly_permitted.push(row()),
            (false, false)
                if note.verdict != VerdictKind::Denied
                    && now.as_ref().is_some_and(|it| it.size.0 > then.size.0) =>
            {
                self.notes.insert(caveats::HIDDEN.to_owned());
            }
            (true, true) | (false, false) => {}
        }
        if then.allows(size) && is_near(size, then.size.0) {
            self.near_limit.push(row());
        }
        then.rule
    }
}

impl<'a> Row<'a> {
    fn new(note: &'a Note, now: Option<&Limit>, then: &Limit) -> Self {
        Self {
            largest: note.size,
            now: now.map_or(0, |it| it.size.0),
            then: then.size.0,
            rule: then.rule.to_string(),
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
        let client = self
            .client
            .filter(|_| self.user.is_none() || has_selector(&self.rule, "client"));
        let peer = (self.user.or(client).is_none() || has_selector(&self.rule, "peer"))
            .then(|| self.peer.to_string());
        Vec::from_iter([self.user, client, peer.as_deref()].into_iter().flatten()).join(" ")
    }
}

/// The size rules that the file adds. A rule that has applied and only gets another size is not new.
fn new_rules(change: &Change, observed: &[&Observed]) -> Vec<String> {
    let in_force =
        HashSet::<&str>::from_iter(change.now.judge.policy().usage().map(|it| &*it.limit.rule));
    let applied = observed
        .iter()
        .flat_map(|it| &it.rules)
        .filter(|it| it.has_applied);
    let applied = HashSet::<&str>::from_iter(applied.map(|it| without_size(&it.rule)));
    let rules = change.then.judge.policy().usage().map(|it| &*it.limit.rule);
    rules
        .filter(|it| !in_force.contains(it) && !applied.contains(without_size(it)))
        .map(str::to_owned)
        .collect()
}
