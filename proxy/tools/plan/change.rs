//! A node's limits before and after its limits file is replaced. The flags of its command line stay.

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

use policy::{Direction, Limit, PolicySpec, Quota, Rule, RuleLabel, Selector};

use crate::services::names::without_signatures;
use crate::services::traffic::sizes::replay::Judge;
use crate::services::traffic::{ByDirection, Note};
use crate::settings::cli::{self, CommandLine, EarlyExit};
use crate::settings::config::limits::{self, SEND_LIMITS};
use crate::settings::config::{Problems, Warning, limits_file};
use crate::tools::shared::draft::REPLACES_FLAGS;
use crate::tools::snapshot::{NodeLimits, Process};

/// The file to try.
pub(super) struct NewFile<'a> {
    pub(super) path: &'a Path,
    /// Its text, or why it cannot be read.
    pub(super) text: Result<Arc<str>, String>,
}

pub(super) struct PlannedChange {
    pub(super) now: CompiledLimits,
    pub(super) then: CompiledLimits,
    /// Whether the file is a suggestion that takes the place of the command line's limits.
    pub(super) replaces_flags: bool,
}

pub(super) struct CompiledLimits {
    /// With the flags of the file.
    pub(super) line: CommandLine,
    pub(super) judge: Judge,
    pub(super) spec: PolicySpec,
    /// The size rules, and after them the default as a rule without selectors.
    pub(super) rules: ByDirection<Vec<Rule>>,
    pub(super) warnings: Vec<Warning>,
}

impl PlannedChange {
    /// Fails with the errors of `--check`.
    pub(super) fn new(process: &Process, new: &NewFile<'_>) -> Result<Self, EarlyExit> {
        let NodeLimits { flags, file } = &process.limits;
        let flags = Vec::from_iter(flags.iter().map(|flag| as_noted(flag)));
        let file = file.as_ref().map(|text| Arc::from(as_noted(text)));
        let unusable = |fault: &dyn std::fmt::Display| {
            EarlyExit::configuration([format!(
                "{} has limits that this sizegate cannot use: {fault}",
                process.source.file
            )])
        };
        let (line, faults) = cli::read(flags.iter().map(Into::into));
        if let Some(fault) = faults.first() {
            return Err(unusable(fault));
        }
        let now = CompiledLimits::new(&line, &Ok(file.clone().unwrap_or_default()))
            .map_err(|error| unusable(&error))?;

        let asks_to_replace = |text: &Arc<str>| text.contains(REPLACES_FLAGS);
        let replaces_flags = file.is_none() && new.text.as_ref().is_ok_and(asks_to_replace);
        let is_replaced = |word: &str| match word.split_once('=') {
            Some((flag, _)) => replaces_flags && SEND_LIMITS.contains(&flag),
            None => false,
        };
        let kept = flags.iter().filter(|flag| !is_replaced(flag));
        let (mut line, _) = cli::read(kept.map(Into::into));
        line.flags.limits_file = Some(new.path.to_owned());

        let text = new.text.clone().map(|text| as_noted(&text).into());
        let then = CompiledLimits::new(&line, &text)?;
        Warning::refuse_mistakes(&then.warnings, &then.line)?;
        Ok(Self {
            now,
            then,
            replaces_flags,
        })
    }

    /// The rules before and after it. A rule that goes may have exempted a client from one that stays.
    pub(super) fn all_rules(&self) -> impl Iterator<Item = &RuleLabel> {
        self.now.all_rules().chain(self.then.all_rules())
    }

    /// Whether a client may lose its rule of `warn`. Any other mode or group can cause that.
    pub(super) fn may_end_warning(&self) -> bool {
        let [now, then] = [&self.now, &self.then].map(|limits| {
            let flags = &limits.line.flags;
            (&flags.on_oversize_for, &flags.group)
        });
        now != then && self.now.judge.policy().warning_rules().next().is_some()
    }
}

impl CompiledLimits {
    /// No limits at all.
    pub(super) fn none() -> Self {
        Self::new(&CommandLine::default(), &Ok(Arc::default())).expect("an empty file is valid")
    }

    /// The limit for a message that the client of a note sends to its address.
    pub(super) fn send_limit(&self, note: &Note) -> Limit {
        note.limits(self.judge.policy())
            .limit(Direction::ToBroker, note.address.as_bytes())
            .clone()
    }

    /// The size of each rule by its selectors, of which the default has none.
    pub(super) fn sizes(&self, direction: Direction) -> HashMap<&[Selector], u64> {
        // Of two rules with the same selectors, the first one applies.
        let rules = self.rules.of(direction).iter().rev();
        rules
            .map(|it| (it.selectors(), it.limit().size.0))
            .collect()
    }

    pub(super) fn quotas(&self) -> impl Iterator<Item = &Quota> {
        let all = self.judge.policy().quotas().into_iter();
        all.flat_map(|quotas| quotas.usage().map(|(quota, _)| quota))
    }

    /// The rules that decide whether a client is refused, denied, delayed or held.
    fn all_rules(&self) -> impl Iterator<Item = &RuleLabel> {
        // A new field must not be forgotten here.
        let PolicySpec {
            send_rules,
            receive_rules,
            quotas,
            actions,
            on_excess,
            denied,
            send: _,
            receive: _,
            groups: _,
            on_oversize: _,
            mode: _,
            unadvertised: _,
            debugged: _,
            options: _,
        } = &self.spec;
        let sizes = send_rules.iter().chain(receive_rules);
        (sizes.map(|it| &it.limit().rule))
            .chain(quotas.iter().map(|it| &it.rule))
            .chain(actions.iter().map(|it| &it.rule))
            .chain(on_excess.iter().map(|it| &it.rule))
            .chain(denied.iter().map(|it| &it.rule))
    }

    pub(super) fn is_dry_run(&self) -> bool {
        self.line.flags.dry_run
    }

    /// Whether a rule of `warn` lets the oversized messages of a note's client pass.
    pub(super) fn warns(&self, note: &Note) -> bool {
        let policy = self.judge.policy();
        let warns = || {
            let names = note.names_with(note.identity());
            policy.warning_for(&names, &note.limits(policy)).is_some()
        };
        policy.warning_rules().next().is_some() && warns()
    }

    fn new(line: &CommandLine, text: &Result<Arc<str>, String>) -> Result<Self, Problems> {
        let (line, problems) = limits_file::merge(line, text);
        let (settings, warnings) = limits_file::make(&line, None, problems)?;
        let spec = limits::read(&line, &mut Vec::new()).spec;
        let with_default = |rules: &[Rule], default: &Limit| {
            [rules, &[Rule::new(default.size, default.rule.clone())]].concat()
        };
        Ok(Self {
            rules: ByDirection {
                sent: with_default(&spec.send_rules, &spec.send),
                received: with_default(&spec.receive_rules, &spec.receive),
            },
            spec,
            line,
            judge: Judge::new(&settings.policy),
            warnings,
        })
    }
}

/// Flags whose tokens look as they do in the notes.
fn as_noted(flags: &str) -> String {
    String::from_iter(flags.split_inclusive('\n').map(without_signatures))
}

/// No selector is unrecorded today, so this tests the rules among which `plan` would look for one.
#[cfg(test)]
#[test]
fn the_rules_of_a_change_include_modes_and_removed_exemptions() {
    let [now, then] = [
        "--rate user:a=none\n--connections user:b=none\n--on-oversize-for user:c=warn",
        "--limit user:d=1Ki\n--receive-limit user:e=1Ki\n--on-excess user:f=refuse\n--deny user:g",
    ];
    let compiled = |text: &str| CompiledLimits::new(&CommandLine::default(), &Ok(text.into()));
    let change = PlannedChange {
        now: compiled(now).unwrap(),
        then: compiled(then).unwrap(),
        replaces_flags: false,
    };
    let mut rules = Vec::from_iter(change.all_rules().map(|rule| rule.to_string()));
    // An exemption from rates has a quota for bytes and one for messages.
    rules.dedup();
    assert_eq!(rules, Vec::from_iter(now.lines().chain(then.lines())));
}
