//! A short text that is equal for two sizegates with the same limits, however these were written.
//!
//! It covers what decides on a message: sizes, groups, rates, connections, denials and the answers. `--dry-run` has a label of
//! its own. `--debug-for` and advertising are left out, because they change no verdict.

use std::collections::BTreeMap;

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::HEXLOWER;
use policy::{AnyRule, Selector, tie_key};

use super::limits::Rules;
use crate::settings::cli::CommandLine;

/// The digest of the limits of a command line.
pub(super) fn of(line: &CommandLine, rules: &Rules) -> String {
    let flags = &line.flags;
    let spec = &rules.spec;
    let mut groups = Vec::from_iter(spec.groups.iter().flat_map(|group| {
        let users = group.users.iter();
        users.map(|user| format!("{} {}", group.name, Selector::User(user.clone())))
    }));
    groups.sort();
    groups.dedup();

    let control_size = (!line.has_auto_control_size()).then_some(flags.max_control_size.0);
    let parts = [
        vec![
            format!("{} {} {control_size:?}", spec.send.size, spec.receive.size),
            format!("{:?} {:?}", flags.mqtt_size, line.flags.amqp_size),
            format!("{:?} {:?}", flags.mqtt_vhost, spec.on_oversize),
        ],
        groups,
        listed(&spec.send_rules, |rule| rule.limit().size.to_string()),
        listed(&spec.receive_rules, |rule| rule.limit().size.to_string()),
        listed(&rules.spec.quotas, |quota| {
            format!("{} {} {:?}", quota.kind.name(), quota.amount, quota.period)
        }),
        listed(&rules.spec.actions, |rule| match rule.value.refusal() {
            Some(action) => format!("{action:?}"),
            None => format!("{:?}", rule.value),
        }),
    ];

    // Limits without a denial and without `--on-excess` keep the digest that stored snapshots have.
    let mut denied = Vec::from_iter(rules.spec.denied.iter().map(selectors_of));
    denied.sort();
    let on_excess = listed(&spec.on_excess, |rule| format!("{:?}", rule.value));
    let optional = [denied, on_excess].into_iter();

    let parts = parts
        .into_iter()
        .chain(optional.filter(|lines| !lines.is_empty()));
    let text = Vec::from_iter(parts.map(|lines| lines.join("\n"))).join("\n\n");
    let mut hex = HEXLOWER.encode(digest(&SHA256, text.as_bytes()).as_ref());
    hex.truncate(DIGITS);
    hex
}

/// One line for each rule, sorted as far as their order has no effect.
fn listed<R: AnyRule>(rules: &[R], value: impl Fn(&R) -> String) -> Vec<String> {
    let mut lines = Vec::from_iter(rules.iter().map(|rule| {
        let (kinds, selectors) = (kinds_of(rule), selectors_of(rule));
        // Two rules with patterns or groups can match one client equally well. The first one then applies.
        let may_tie = selectors.contains(WILDCARDS) || rule.group().is_some();
        let line = format!("{selectors} {}", value(rule));
        ((kinds, (!may_tie).then_some(selectors)), line)
    }));
    lines.sort_by(|(one, _), (other, _)| one.cmp(other));
    lines
        .into_iter()
        .map(|(_, line)| line)
        .chain(order_of_ties(rules, value))
        .collect()
}

/// Further lines for tied rules with different kinds of selectors, if sorting them has changed which one applies.
///
/// `client:c,user:u` and `client:c,vhost:v` are such a pair. Other files get no line, and so keep the digest that
/// stored snapshots have.
fn order_of_ties<R: AnyRule>(rules: &[R], value: impl Fn(&R) -> String) -> Vec<String> {
    let mut ties = BTreeMap::<_, Vec<_>>::new();
    for rule in rules {
        if let [first, _, ..] = rule.selectors() {
            // Tied rules match one client only if their first selectors begin alike.
            let start = first.to_string().split(WILDCARDS).next().map(str::to_owned);
            ties.entry((tie_key(rule.selectors()), start))
                .or_default()
                .push(rule);
        }
    }

    let mut lines = Vec::new();
    for tied in ties
        .values()
        .filter(|tied| !tied.is_sorted_by_key(|rule| kinds_of(*rule)))
    {
        let has_one_value = tied
            .chunk_by(|one, other| value(one) == value(other))
            .count()
            == 1;
        if has_one_value {
            continue;
        }

        for run in tied.chunk_by(|one, other| kinds_of(*one) == kinds_of(*other)) {
            let mut selectors = Vec::from_iter(run.iter().map(|rule| selectors_of(*rule)));
            selectors.sort();
            lines.push(format!("then {}", selectors.join(" ")));
        }
    }

    lines
}

fn kinds_of(rule: &impl AnyRule) -> Vec<&'static str> {
    rule.selectors().iter().map(Selector::name).collect()
}

fn selectors_of(rule: &impl AnyRule) -> String {
    Vec::from_iter(rule.selectors().iter().map(Selector::to_string)).join(",")
}

const WILDCARDS: [char; 3] = ['*', '#', '+'];
/// Enough to tell the versions of a file apart.
const DIGITS: usize = 12;
