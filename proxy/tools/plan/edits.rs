//! The flags that a new limits file changes, however each is spelt.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::change::{CompiledLimits, PlannedChange};
use crate::settings::config::report::is_exemption;
use crate::tools::shared::draft::{selectors_text, size_text};

/// One flag that is added, removed or given another value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct FlagEdit {
    /// Flags for everybody come first, so that no long list of rules hides them.
    #[serde(skip)]
    is_rule: bool,
    /// With its selectors, if it has any.
    pub(super) flag: String,
    now: Option<String>,
    then: Option<String>,
}

impl FlagEdit {
    /// The order decides between rules of equal precedence.
    pub(super) fn of_order() -> Self {
        Self {
            is_rule: false,
            flag: "the order of the rules".to_owned(),
            now: None,
            then: None,
        }
    }

    /// Whether it adds this flag, or gives it another value.
    pub(super) fn sets(&self, flag: &str) -> bool {
        self.then.is_some() && self.flag.split(' ').next() == Some(flag)
    }

    pub(super) fn text(&self) -> String {
        let [now, then] = [&self.now, &self.then].map(|value| {
            let value = value.as_deref()?;
            Some(match is_exemption(&format!("{}={value}", self.flag)) {
                // A rate may lift only one of its two kinds.
                true if value.contains('/') => format!("no limit ({value})"),
                true => "no limit".to_owned(),
                false => value.to_owned(),
            })
        });
        match (now, then) {
            (Some(now), Some(then)) => format!("{now} -> {then}"),
            (None, Some(then)) => format!("new: {then}"),
            (Some(now), None) => format!("removed: {now}"),
            (None, None) => "changed".to_owned(),
        }
    }
}

pub(super) fn edits(change: &PlannedChange) -> Vec<FlagEdit> {
    let [now, then] = [&change.now, &change.then].map(values);
    let flags = BTreeSet::from_iter(now.keys().chain(then.keys()));
    let changed = flags
        .into_iter()
        .filter(|flag| now.get(*flag) != then.get(*flag));
    Vec::from_iter(changed.map(|flag| {
        let [now, then] = [&now, &then]
            .map(|all| Some(Vec::from_iter(all.get(flag)?.iter().cloned()).join(", ")));
        FlagEdit {
            is_rule: flag.contains(' '),
            flag: flag.clone(),
            now,
            then,
        }
    }))
}

/// The values of each flag. A client can have several rates, and a group several lines.
fn values(limits: &CompiledLimits) -> BTreeMap<String, BTreeSet<String>> {
    let mut values = BTreeMap::<_, BTreeSet<_>>::new();
    let mut size_flags = BTreeSet::new();
    for rule in limits.rules.sent.iter().chain(&limits.rules.received) {
        let flag = rule.limit().rule.flag();
        size_flags.insert(flag);
        let name = format!("{flag} {}", selectors_text(rule.selectors()))
            .trim_end()
            .to_owned();
        // Of two rules with the same selectors, the first one applies.
        values
            .entry(name)
            .or_insert_with(|| [size_text(rule.limit().size.0)].into());
    }

    let all_typed = limits.line.typed.iter();
    for typed in all_typed.filter(|it| !size_flags.contains(it.flag)) {
        let value = typed.value.as_deref().unwrap_or("on");
        let (name, value) = match value.rsplit_once('=') {
            // Its selectors may contain the subject of a certificate.
            _ if typed.flag == "--deny" => (format!("--deny {value}"), "denied"),
            Some((selectors, value)) => (format!("{} {selectors}", typed.flag), value),
            None => (typed.flag.to_owned(), value),
        };
        values.entry(name).or_default().insert(value.to_owned());
    }

    values
}
