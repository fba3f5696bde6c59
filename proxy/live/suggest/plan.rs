//! Chooses the limits: a rule in force keeps its messages, a user gets one rule, and a fleet one pattern.
//!
//! The real parser and policy check the result. A message that it does not permit becomes a rule in a comment.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gate::VerdictKind;
use gate::policy::{
    AddressSyntax, ByteSize, Limit, Mode, Policy, PolicySpec, group_spec, limit_spec,
};

use super::fleets::{FAR, MIN_OUTLIER, is_large, is_lone, outliers, patterns, senders};
use crate::config::{Draft, REMARK, rule_line};
use crate::telemetry::traffic::shape::{UNSAFE, is_unsafe, stem, words};
use crate::telemetry::traffic::{Note, SizeClass, with_room};

/// The changes to a limits file.
pub(super) struct Plan {
    /// Selectors, which are empty for the default, a size, and the largest message.
    pub(super) limits: Vec<(String, u64, Option<u64>)>,
    /// Comments with rules for the operator to decide on.
    pub(super) undecided: Vec<String>,
}

impl Plan {
    pub(super) fn new(
        flows: &[SizeClass],
        policy: &Arc<Policy>,
        typed: &Draft,
        file: &Draft,
    ) -> Self {
        let (patterns, mut in_force) = (patterns(flows), BTreeMap::new());
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (flow, pattern) in flows.iter().zip(&patterns) {
            let limit = flow.largest.limit_under(policy);
            let rule = selectors(&limit.rule).to_owned();
            let was_refused = flow.largest.verdict == VerdictKind::Denied;
            let counts = match limit.allows(flow.largest.size) {
                true => !was_refused || !rule.is_empty(),
                false => !was_refused && policy.mode() == Mode::DryRun,
            };
            let user = user(flow)
                .filter(|_| pattern.is_empty())
                .map(|it| stem(it).unwrap_or(it));
            let group = groups.entry((rule.clone(), pattern, user)).or_default();
            group.extend(counts.then_some(flow));
            in_force.insert(rule, limit.size.0);
        }
        // The largest message for each rule.
        let (mut needs, mut wanted) = (BTreeMap::<String, u64>::new(), Vec::new());
        for ((rule, pattern, _), group) in &groups {
            let (_, usual) = group.split_at(outliers(group));
            let fleet = fleet(usual, pattern);
            for &flow in usual.iter().filter(|it| is_large(it)) {
                let own = || own(flow, pattern, flows);
                let chosen = Some(rule.clone())
                    .filter(|it| !it.is_empty())
                    .or(fleet.clone());
                if let Some(chosen) = chosen.or_else(own).or_else(|| address(pattern, flow))
                    && (!chosen.is_empty() || !is_lone(flow, usual))
                {
                    raise(needs.entry(chosen).or_default(), flow);
                    wanted.push(flow);
                }
            }
            if !usual.is_empty() {
                needs.entry(String::new()).or_default();
            }
        }
        // Only the rules with traffic can take a message from a new rule.
        let values = |flag| typed.values(flag).chain(file.values(flag));
        let old = values("--limit")
            .map(selectors)
            .filter(|&it| in_force.contains_key(it));
        let new = needs
            .keys()
            .filter(|&it| !in_force.contains_key(it))
            .cloned();
        let order = Vec::from_iter(old.map(str::to_owned).chain(new));
        let none = Limit::new(ByteSize(0), "");
        let spec = PolicySpec {
            send_rules: order
                .iter()
                .flat_map(|it| limit_spec("--limit", &format!("{it}=0")))
                .collect(),
            groups: values("--group").flat_map(group_spec).collect(),
            ..PolicySpec::new(none.clone(), none)
        };
        let trial = Arc::new(Policy::compile(&spec).with_server_names());
        let winner =
            |flow: &SizeClass| selectors(&flow.largest.limit_under(&trial).rule).to_owned();
        for flow in &wanted {
            let winner = winner(flow);
            for (rule, need) in needs.iter_mut().filter(|it| !it.0.is_empty()) {
                if *rule == winner || !in_force.contains_key(rule) && may_capture(rule, flow) {
                    raise(need, flow);
                }
            }
        }
        let syntaxes = SYNTAXES
            .into_iter()
            .filter(|&it| wanted.iter().any(|flow| flow.largest.syntax == it));
        for (rule, _) in trial.shadowed(&spec, &Vec::from_iter(syntaxes)) {
            needs.remove(selectors(&rule.limit().rule));
        }
        // A shared flow hides which rules its messages had, so none is lowered.
        let is_vague = wanted
            .iter()
            .any(|it| it.prefix.is_some() || it.has_several_users);
        let default = with_room(needs.get("").copied().unwrap_or(0));
        let size = |rule: &str| match (needs.get(rule), in_force.get(rule).copied()) {
            (Some(_), _) if rule.is_empty() => default,
            (None, old) | (_, old @ Some(0)) => old.unwrap_or(default),
            (Some(&need), Some(old)) => with_room(need).max(if is_vague { old } else { 0 }),
            (Some(&need), None) => with_room(need).max(default),
        };
        let mut undecided = BTreeMap::new();
        for (flow, pattern) in flows.iter().zip(&patterns) {
            if (1..flow.largest.size).contains(&size(&winner(flow)))
                && undecided.len() < MAX_UNDECIDED
            {
                let rule = exception(flow, pattern, &winner(flow));
                undecided.entry(rule).or_insert(&*flow.largest);
            }
        }
        let mut undecided = Vec::from_iter(undecided);
        undecided.sort_by_key(|(_, it)| Reverse(it.size));
        let limit =
            |(it, need): (&String, &u64)| (it.clone(), size(it), Some(*need).filter(|&it| it > 0));
        Self {
            limits: Vec::from_iter(needs.iter().map(limit)),
            undecided: Vec::from_iter(undecided.iter().map(|(rule, it)| comment(rule, it))),
        }
    }
}

/// The selectors in the text of a rule; empty for the default.
pub(super) fn selectors(rule: &str) -> &str {
    rule.trim_start_matches("--limit ")
        .rsplit_once('=')
        .unwrap_or_default()
        .0
}

fn raise(need: &mut u64, flow: &SizeClass) {
    *need = flow.largest.size.max(*need);
}

/// Two selectors as one rule.
fn joined(first: Option<String>, second: Option<String>) -> Option<String> {
    let both = first.into_iter().chain(second.filter(|it| !it.is_empty()));
    both.reduce(|first, second| format!("{first},{second}"))
}

/// The selectors for a user. One device must not raise all limits of a user that its fleet shares.
fn own(flow: &SizeClass, pattern: &str, all: &[SizeClass]) -> Option<String> {
    let name = checked(format!("user:{}", user(flow)?))?;
    let mine = Vec::from_iter(all.iter().filter(|it| user(it) == user(flow)));
    let is_narrow = is_lone(flow, &mine) && senders(&mine).len() >= 5;
    joined(Some(name), address(pattern, flow).filter(|_| is_narrow))
}

/// The selector for all senders of a pattern, if each device is a user of its own.
fn fleet(flows: &[&SizeClass], pattern: &str) -> Option<String> {
    let large = Vec::from_iter(flows.iter().copied().filter(|it| is_large(it)));
    let (first, median) = (large.first()?, large.get(large.len() / 2)?);
    let users = BTreeSet::from_iter(large.iter().map(|it| user(it)));
    let Some(name) = user(first) else {
        return address(pattern, first).filter(|it| !it.is_empty());
    };
    let is_sibling = |it: Option<&str>| stem(name).is_some() && it.and_then(stem) == stem(name);
    let has_siblings = flows
        .iter()
        .map(|it| user(it))
        .any(|it| it != Some(name) && is_sibling(it));
    let is_in_address = first.largest.address.contains(name) && !pattern.contains(name);
    let are_alike = first.largest.size / 4 <= median.largest.size;
    let is_near =
        |it: &&SizeClass| user(it) != Some(name) && it.largest.size >= first.largest.size / FAR;
    match stem(name) {
        // A node of a cluster may see too few devices to recognize an outlier.
        _ if first.largest.size > MIN_OUTLIER && !large.iter().any(is_near) => None,
        Some(stem)
            if has_siblings
                && stem.len() > 2
                && !pattern.contains('*')
                && users.iter().all(|&it| is_sibling(it)) =>
        {
            checked(format!("user:{stem}*"))
        }
        Some(_) if !pattern.is_empty() && (has_siblings || is_in_address) => {
            address(pattern, first)
        }
        _ if are_alike && users.len() >= if is_in_address { 3 } else { 5 } => {
            address(pattern, first)
        }
        _ => None,
    }
}

/// The user of a flow, if a rule can name it. Of a certificate's subject, that is the common name.
fn user(flow: &SizeClass) -> Option<&str> {
    let name = flow.largest.user().filter(|_| !flow.has_several_users)?;
    let is_subject = name
        .split(',')
        .all(|it| it.contains('=') && !it.contains(['\\', '+']));
    let name = name
        .split(',')
        .find(|it| is_subject && it.starts_with("CN="))
        .unwrap_or(name);
    (!name.contains(is_unsafe)).then_some(name)
}

/// The selector for a pattern. Without a pattern, only the default is left.
fn address(pattern: &str, flow: &SizeClass) -> Option<String> {
    let mut forms = [pattern.replace('#', "*"), pattern.replace('*', "+")];
    if flow.largest.syntax == AddressSyntax::Topic {
        forms.reverse();
    }
    let mut forms = forms.iter().filter(|it| !it.contains(UNSAFE));
    forms
        .find_map(|it| checked(format!("address:{it}")))
        .or(pattern.is_empty().then(String::new))
}

/// A selector, if the parser reads it unchanged and has no warning.
fn checked(selector: String) -> Option<String> {
    let rule = limit_spec("--limit", &format!("{selector}=0")).ok()?;
    (rule.mistake(&SYNTAXES).is_none() && rule.selectors().first()?.to_string() == selector)
        .then_some(selector)
}

/// Whether a rule may match one of the unknown addresses of a flow.
fn may_capture(rule: &str, flow: &SizeClass) -> bool {
    let start = rule
        .strip_prefix("address:")
        .and_then(|it| it.split(['*', '+', '#']).next());
    let prefix = flow.prefix.as_ref().filter(|_| flow.has_several_shapes);
    start
        .zip(prefix)
        .is_some_and(|(a, b)| a.starts_with(b) || b.starts_with(a))
}

/// The narrowest lasting selectors for a flow; empty if it has none. A repetition of `taken` would never apply.
fn exception(flow: &SizeClass, pattern: &str, taken: &str) -> String {
    let (exact, id) = (&flow.largest.address, flow.largest.client.client.as_deref());
    let lasts = words(exact)
        .all(|(it, _)| stem(it).is_none_or(|stem| it.len() - stem.len() < 7) || Some(it) == id);
    let is_exact =
        lasts && flow.prefix.is_none() && !exact.contains(|c| is_unsafe(c) || "+#>%".contains(c));
    let address = address(if is_exact { exact } else { pattern }, flow);
    let user = user(flow).and_then(|it| checked(format!("user:{it}")));
    let rule = joined(user, address);
    let id = id.filter(|it| rule.as_deref() == Some(taken) && !it.contains(is_unsafe));
    joined(rule, id.and_then(|it| checked(format!("client:{it}")))).unwrap_or_default()
}

/// A rule in a comment, with its evidence.
fn comment(selectors: &str, note: &Note) -> String {
    let (size, address) = (note.size, &note.address);
    let why = match note.verdict {
        VerdictKind::Denied => "were refused",
        VerdictKind::WouldDeny => "were over their limit",
        VerdictKind::Allowed => "are far above similar messages",
    };
    match selectors {
        "" => format!(
            "{REMARK} WARNING: no rule can name the sender of {size} bytes to {address:?}. Use client: or peer:."
        ),
        _ => format!(
            "# {}  {REMARK} {size} bytes {why}.",
            rule_line(selectors, with_room(size))
        ),
    }
}

const SYNTAXES: [AddressSyntax; 3] = [
    AddressSyntax::Topic,
    AddressSyntax::Name,
    AddressSyntax::Node,
];
const MAX_UNDECIDED: usize = 32;
