//! `sizegate suggest --merge`: one limits file that permits what any of several permits.
//!
//! The policy unites the limits for sending. All other flags are kept, and must not contradict each other.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};

use gate::policy::{PolicySpec, Selector};

use super::draft::{Draft, IDLE, Line};
use super::{Problem, actions, check_values, limits_file, quotas};
use crate::cli::{self, CommandLine, EarlyExit};

/// The merged text. It does not depend on the order of the files.
pub(crate) fn merge(paths: &[PathBuf]) -> Result<String, EarlyExit> {
    let mut problems = Vec::new();
    let mut files = Vec::from_iter(paths.iter().map(|it| File::read(it, &mut problems)));
    // A node without a file and without traffic must not lift the limits of all others.
    files.retain(|it| !it.draft.lines.is_empty());
    files.sort_by_cached_key(|it| it.draft.to_string());
    let mut faults = Vec::from_iter(problems.iter().map(ToString::to_string));
    faults.extend(conflicts(&files));
    if !faults.is_empty() {
        return Err(EarlyExit::configuration(faults));
    }
    if files.is_empty() {
        return Ok(IDLE.to_owned());
    }
    let (mut draft, mut settings) = (Draft::default(), HashSet::new());
    let (mut rules, mut place) = (HashMap::new(), None);
    for file in &files {
        let (mut parsed, mut added) = (file.spec.send_rules.iter(), Vec::new());
        for line in &file.draft.lines {
            if line.flag == "--limit" {
                place.get_or_insert(draft.lines.len());
                let rule = parsed.next().expect("a file without errors");
                let known = rules
                    .entry(rule.selectors())
                    .or_insert((rule.limit(), line));
                if known.0.size < rule.limit().size {
                    *known = (rule.limit(), line);
                }
            } else {
                let names = Vec::from_iter(meanings(line, &file.spec).into_iter().map(|it| it.0));
                if !names.iter().all(|it| settings.contains(it)) {
                    draft.lines.push(line.clone());
                }
                added.extend(names);
            }
        }
        settings.extend(added);
        let known: HashSet<_> = draft.tail.iter().cloned().collect();
        draft.tail.extend(
            file.draft
                .tail
                .iter()
                .filter(|&it| !known.contains(it))
                .cloned(),
        );
    }
    let defaults = files.iter().filter_map(File::default_size);
    let default = defaults.max_by_key(|it| it.wrapping_sub(1));
    let specs = files
        .iter()
        .map(|it| (&it.spec.send_rules[..], it.default_size()));
    let united = gate::policy::unite(&Vec::from_iter(specs))
        .into_iter()
        .map(|rule| {
            let (known, size) = (rules.get(rule.selectors()), rule.limit().size);
            let mut line = known.map_or_else(Line::default, |it| it.1.clone());
            if known.is_none_or(|it| it.0.size != size) {
                let selectors = line
                    .selectors()
                    .map_or_else(|| text(rule.selectors()), str::to_owned);
                line.resize(&selectors, size.0);
            }
            if known.is_none() {
                line.above = vec![
                    String::new(),
                    "# Where two merged rules overlap.".to_owned(),
                ];
            }
            line
        });
    let place = place.unwrap_or(0);
    draft.lines.splice(place..place, united);
    if let Some(size) = default.filter(|_| draft.values(DEFAULT).next().is_some()) {
        draft.set("", size, None);
    }
    draft.remove_comments(IDLE);
    Ok(draft.to_string())
}

struct File<'a> {
    path: &'a Path,
    draft: Draft,
    spec: PolicySpec,
}

impl<'a> File<'a> {
    fn read(path: &'a Path, problems: &mut Vec<Problem>) -> Self {
        let (mut line, text) = (no_flags(), limits_file::read_text(path));
        line.args.limits_file = Some(path.to_owned());
        let (line, faults) = limits_file::merge(&line, &text);
        problems.extend(faults);
        Self {
            path,
            draft: Draft::read(&text.unwrap_or_default()),
            spec: check_values(&line, problems).spec,
        }
    }

    /// None if it leaves the default to the command line or to the other files.
    fn default_size(&self) -> Option<u64> {
        self.draft
            .values(DEFAULT)
            .next()
            .map(|_| self.spec.send.size.0)
    }
}

/// The settings for which two files have different values.
fn conflicts(files: &[File<'_>]) -> BTreeSet<String> {
    let (mut known, mut faults) = (HashMap::new(), BTreeSet::new());
    for file in files {
        // The absence of this flag counts too: one node's dry run must not end the enforcement on all.
        let mut own = BTreeMap::from([("--dry-run".to_owned(), (BTreeSet::new(), "no --dry-run"))]);
        for line in file
            .draft
            .lines
            .iter()
            .filter(|it| it.selectors().is_none())
        {
            for (name, value) in meanings(line, &file.spec) {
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

/// What a line sets and to which values, however it is spelled.
fn meanings(line: &Line, spec: &PolicySpec) -> Vec<(String, String)> {
    let (flag, value) = (line.flag, &*line.value);
    let parsed = || cli::with_limits_file(&no_flags(), &line.text).0;
    match flag {
        "--rate" | "--connections" => {
            let quotas = quotas::read(&parsed(), &spec.groups, &mut Vec::new(), &mut Vec::new());
            Vec::from_iter(quotas.iter().map(|it| {
                (
                    format!("{:?} {}", it.kind, text(&it.selectors)),
                    format!("{}/{:?}", it.amount, it.period),
                )
            }))
        }
        cli::ON_OVERSIZE_FOR => {
            let rules = actions::read(&parsed(), &spec.groups, &mut Vec::new());
            Vec::from_iter(rules.iter().map(|it| {
                (
                    format!("{flag} {}", text(&it.selectors)),
                    format!("{:?}", it.value),
                )
            }))
        }
        "--receive-limit" => Vec::from_iter(cli::limit_spec(flag, value).map(|it| {
            (
                format!("{flag} {}", text(it.selectors())),
                it.limit().size.to_string(),
            )
        })),
        "--group" => Vec::from_iter(cli::group_spec(value).iter().flat_map(|group| {
            group
                .users
                .iter()
                .map(|user| (format!("{flag} {}", group.name), format!("{user:?}")))
        })),
        "--no-advertise-to" => vec![(format!("{flag} {value}"), String::new())],
        _ => vec![(flag.to_owned(), cli::typed_flags(&parsed().typed).concat())],
    }
}

fn text(selectors: &[Selector]) -> String {
    Vec::from_iter(selectors.iter().rev().map(ToString::to_string)).join(",")
}

fn no_flags() -> CommandLine {
    cli::read(std::iter::empty()).0
}

const DEFAULT: &str = "--max-message-size";
