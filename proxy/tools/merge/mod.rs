//! `sizegate suggest --merge`: one limits file that permits what any of several permits.
//!
//! The policy unites the limits for sending. All other flags are kept, and must not contradict each other.

mod review;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};

use policy::{AnyRule, Origin, Rule, RuleId, RuleList, Selector, VhostSource, differences, united};

use self::review::MAY_REFUSE;
use crate::settings::cli::{self, EarlyExit};
use crate::settings::config::limits::Rules;
use crate::settings::config::{Problem, check_values, limits_file};
use crate::tools::shared::draft::{
    Draft, IDLE, Line, REMARK, SendLimit, SendRules, selectors_text,
};

/// The result of a merge.
#[derive(Debug)]
pub(crate) struct Merged {
    /// It does not depend on the order of the files.
    pub(crate) file: String,
    /// What the operator must know before using the file, as comments.
    pub(crate) remarks: Vec<String>,
}

/// Merges files; `None` if none of them has a flag.
pub(crate) fn merge(paths: &[PathBuf]) -> Result<Option<Merged>, EarlyExit> {
    let mut problems = Vec::new();
    let mut files = Vec::from_iter(paths.iter().map(|path| File::read(path, &mut problems)));
    let mut remarks = Vec::from_iter(files.iter().filter_map(File::warning));
    // A node without a file and without traffic must not lift the limits of all others.
    files.retain(|it| !it.draft.lines.is_empty());
    files.sort_by_cached_key(|it| it.draft.to_string());

    let mut faults = Vec::from_iter(problems.iter().map(ToString::to_string));
    faults.extend(conflicts(&files));
    if !faults.is_empty() {
        return Err(EarlyExit::configuration(faults));
    }
    if files.is_empty() {
        return Ok(None);
    }

    let (mut draft, position) = other_lines(&files);
    let defaults = files.iter().filter_map(File::default);
    if let Some(largest) = defaults.reduce(LimitLine::larger)
        && let Some(first) = files.iter().find_map(File::default)
        && let Some(line) = draft.line(SendLimit::Default)
    {
        // The first line stays, because the comments above it may be the head of the file.
        line.set_largest(largest.largest, None);
        line.resize(first.size, largest.size);
    }

    let (rules, comments) = rule_lines(&files);
    remarks.push(review::summary(&rules, &comments));
    draft.lines.splice(position..position, rules);
    for comment in comments {
        // An earlier merge may have written it already.
        draft.remove_comments(&comment);
        draft.append_comment(comment);
    }
    draft.remove_comments(IDLE);

    let file = draft.to_string();
    Ok(Some(Merged { file, remarks }))
}

/// All lines but the rules for sending, each setting once, and the position of the first such rule among them.
fn other_lines(files: &[File<'_>]) -> (Draft, usize) {
    let (mut draft, mut settings, mut position) = (Draft::default(), HashSet::new(), None);
    for file in files {
        let mut added = Vec::new();
        for line in &file.draft.lines {
            if let Some(SendLimit::Rule(_)) = line.sets {
                position.get_or_insert(draft.lines.len());
                continue;
            }
            let names = Vec::from_iter(file.settings(line).into_iter().map(|it| it.name));
            if !names.iter().all(|it| settings.contains(it)) {
                draft.lines.push(line.clone());
            }
            added.extend(names);
        }
        settings.extend(added);
        let known: HashSet<_> = draft.tail.iter().cloned().collect();
        let tail = file.draft.tail.iter().filter(|&it| !known.contains(it));
        draft.tail.extend(tail.cloned());
    }
    (draft, position.unwrap_or(0))
}

/// The lines of the united rules for sending, and the comments for the end of the file.
fn rule_lines(files: &[File<'_>]) -> (Vec<Line>, Vec<String>) {
    let mut written = HashMap::<&[Selector], LimitLine>::new();
    for (selectors, line) in files.iter().flat_map(File::rules) {
        let larger = match written.remove(selectors) {
            Some(known) => known.larger(line),
            None => line,
        };
        written.insert(selectors, larger);
    }

    let lists = rule_lists(files);
    let groups = Vec::from_iter(files.iter().flat_map(|it| it.send.groups.clone()));
    let union = united(
        &Vec::from_iter(lists.iter().map(|it| (it.rules, it.default))),
        &groups,
    );
    let differences = differences(&lists, &union);

    let differences = differences.as_deref();
    let mut lines = Vec::new();
    let mut previous = Origin::List;
    for (index, united) in union.iter().enumerate() {
        let selectors = united.rule.selectors();
        let size = united.rule.limit().size.0;
        let mut line = match written.remove(selectors) {
            Some(known) => known.finish(size),
            None => Line::new(selectors, size),
        };
        if united.origin == Origin::Overlap {
            line.comment("# Where two merged rules overlap.".to_owned());
        }
        // An added rule stands apart with its comments, so that an operator can delete them together.
        let stands_apart = [previous, united.origin].contains(&Origin::Overlap);
        if stands_apart && line.above.first().is_none_or(|comment| !comment.is_empty()) {
            line.above.insert(0, String::new());
        }

        previous = united.origin;
        review::mark_rule(&mut line, RuleId::at(index), united.surplus, differences);
        lines.push(line);
    }

    (lines, review::for_file(differences))
}

fn rule_lists<'a>(files: &'a [File<'_>]) -> Vec<RuleList<'a>> {
    // The result has this flag if any file has it, and the files do not contradict each other.
    let mut sources = files.iter().map(|it| it.mqtt_vhost);
    let mqtt_vhost = sources.find(|&it| it != VhostSource::default());
    let lists = files.iter().map(|file| RuleList {
        rules: &file.send.rules,
        default: file.default().map(|it| it.size),
        groups: &file.send.groups,
        receive_rules: &file.receive_rules,
        mqtt_vhost: mqtt_vhost.unwrap_or_default(),
    });
    lists.collect()
}

/// The line of a limit, merged with the lines of the same limit in other files.
struct LimitLine {
    /// The one with the largest size.
    line: Line,
    /// 0 is no limit.
    size: u64,
    /// The largest message that any of the lines names.
    largest: Option<u64>,
    /// The rules in comments above the other lines of that size.
    proposals: Vec<String>,
    /// An earlier merge's warning that one of the lines is too small for some address. A larger size may be so too.
    too_small: Option<String>,
}

impl LimitLine {
    fn new(line: &Line, size: u64) -> Self {
        Self {
            line: line.clone(),
            size,
            largest: line.largest(),
            proposals: Vec::new(),
            too_small: line
                .above
                .iter()
                .find(|it| it.starts_with(MAY_REFUSE))
                .cloned(),
        }
    }

    fn larger(self, other: Self) -> Self {
        let is_larger = self.size != 0 && (other.size == 0 || other.size > self.size);
        let (mut kept, dropped) = if is_larger {
            (other, self)
        } else {
            (self, other)
        };
        kept.largest = kept.largest.into_iter().chain(dropped.largest).max();
        kept.too_small = kept.too_small.or(dropped.too_small);
        if dropped.size == kept.size {
            let above = dropped.line.above.into_iter();
            kept.proposals
                .extend(above.filter(|it| it.contains(REMARK)));
            kept.proposals.extend(dropped.proposals);
        }
        kept
    }

    /// The line with its size in the merged file.
    fn finish(mut self, size: u64) -> Line {
        if self.largest != self.line.largest() {
            self.line.set_largest(self.largest, None);
        }
        for comment in self.proposals.into_iter().chain(self.too_small) {
            if !self.line.above.contains(&comment) {
                self.line.comment(comment);
            }
        }
        if size != self.size {
            // A proposal to raise the old size could now lower it.
            self.line.above.retain(|it| !it.contains(REMARK));
            self.line.resize(self.size, size);
        }
        self.line
    }
}

/// One of the files.
struct File<'a> {
    path: &'a Path,
    draft: Draft,
    send: SendRules,
    receive_rules: Vec<Rule>,
    mqtt_vhost: VhostSource,
    /// The size of `--max-message-size`.
    default_size: u64,
    /// What its other rules and its groups set, by their flag and value.
    settings: HashMap<String, Vec<Setting>>,
}

/// What a line sets and to which value, however it is spelled.
#[derive(Clone)]
struct Setting {
    name: String,
    value: String,
}

impl<'a> File<'a> {
    fn read(path: &'a Path, problems: &mut Vec<Problem>) -> Self {
        let (mut line, text) = (cli::CommandLine::default(), limits_file::read_text(path));
        line.flags.limits_file = Some(path.to_owned());
        let (line, faults) = limits_file::merge(&line, &text);
        problems.extend(faults);
        let rules = check_values(&line, problems);
        let mut send = SendRules::default();
        let mut draft = Draft::read(&text.unwrap_or_default(), &mut send);
        // These remarks tell how one node's file has changed, which is not true of the merged file.
        for line in &mut draft.lines {
            line.above.retain(|it| !it.starts_with(REMARK));
        }
        Self {
            path,
            draft,
            send,
            default_size: rules.spec.send.size.0,
            settings: settings_of(&rules, &line.flags.group),
            receive_rules: rules.spec.receive_rules,
            mqtt_vhost: line.flags.mqtt_vhost,
        }
    }

    /// None if it leaves the default to the command line or to the other files.
    fn default(&self) -> Option<LimitLine> {
        let mut lines = self.draft.lines.iter();
        let line = lines.find(|it| it.sets == Some(SendLimit::Default))?;
        Some(LimitLine::new(line, self.default_size))
    }

    /// The warning for a file that sets no limit for sending.
    fn warning(&self) -> Option<String> {
        let effect = match self.default() {
            Some(LimitLine { size: 0, .. }) => {
                "has --max-message-size 0, which lifts the limits of all other files"
            }
            None if self.send.rules.is_empty() => {
                "has no --max-message-size or --limit, so the other files decide"
            }
            _ => return None,
        };
        Some(format!("{REMARK} WARNING: {:?} {effect}.", self.path))
    }

    /// Its rules for sending. Of two with the same selectors, only the first applies.
    fn rules(&self) -> impl Iterator<Item = (&[Selector], LimitLine)> {
        let mut seen = HashSet::new();
        self.draft.lines.iter().filter_map(move |line| {
            let Some(SendLimit::Rule(id)) = line.sets else {
                return None;
            };
            let rule = self.send.rules.get(id.index())?;
            let is_first = seen.insert(rule.selectors());
            is_first.then(|| (rule.selectors(), LimitLine::new(line, rule.limit().size.0)))
        })
    }

    fn settings(&self, line: &Line) -> Vec<Setting> {
        let known = self.settings.get(&format!("{} {}", line.flag, line.value));
        known.cloned().unwrap_or_else(|| {
            // The command line spells each value of a plain flag in one way.
            let (parsed, _) = cli::CommandLine::default().with_limits_file(&line.text);
            let value = cli::typed_flags(&parsed.typed).concat();
            vec![Setting {
                name: line.flag.to_owned(),
                value,
            }]
        })
    }
}

/// What each rule of another kind and each group sets. `groups` are the values of `--group`.
fn settings_of(rules: &Rules, groups: &[String]) -> HashMap<String, Vec<Setting>> {
    let mut all = HashMap::<_, Vec<_>>::new();
    let mut add = |rule: &dyn AnyRule, kind: &str, value: String| {
        let name = format!("{kind} {}", selectors_text(rule.selectors()));
        all.entry(rule.text().to_owned())
            .or_default()
            .push(Setting { name, value });
    };

    for quota in &rules.spec.quotas {
        add(
            quota,
            quota.kind.name(),
            format!("{}/{:?}", quota.amount, quota.period),
        );
    }
    for rule in &rules.spec.actions {
        add(rule, "action", format!("{:?}", rule.value));
    }
    for rule in &rules.spec.on_excess {
        add(rule, "excess", format!("{:?}", rule.value));
    }
    for rule in &rules.spec.unadvertised {
        add(rule, "unadvertised", String::new());
    }
    for rule in &rules.spec.debugged {
        add(rule, "debugged", String::new());
    }
    for rule in &rules.spec.denied {
        add(rule, "denied", String::new());
    }
    for rule in &rules.spec.receive_rules {
        add(rule, "receive limit", rule.limit().size.to_string());
    }

    for (group, text) in rules.spec.groups.iter().zip(groups) {
        let users = group.users.iter().map(|user| Setting {
            name: format!("group {}", group.name),
            value: format!("{user:?}"),
        });
        all.insert(format!("--group {text}"), users.collect());
    }

    all
}

/// The settings for which two files have different values.
fn conflicts(files: &[File<'_>]) -> BTreeSet<String> {
    let mut known = HashMap::new();
    let mut faults = BTreeSet::new();
    for file in files {
        // The absence of this flag counts too: one node's dry run must not end the enforcement on all.
        let mut own = BTreeMap::from([("--dry-run".to_owned(), (BTreeSet::new(), "no --dry-run"))]);
        for line in file.draft.lines.iter().filter(|it| it.sets.is_none()) {
            for Setting { name, value } in file.settings(line) {
                let (values, text) = own.entry(name).or_default();
                values.insert(value);
                *text = line.text.trim();
            }
        }

        for (name, (values, text)) in own {
            let (first, other, path) =
                known
                    .entry(name)
                    .or_insert((values.clone(), text, file.path));
            if *first != values {
                let [one, two] = [*path, file.path].map(Path::display);
                faults.insert(format!(
                    "conflict: {one} has `{other}`, but {two} has `{text}`; make them the same"
                ));
            }
        }
    }

    faults
}
