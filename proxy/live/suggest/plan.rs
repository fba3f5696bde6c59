//! Chooses a default limit and its exceptions.
//!
//! The default allows all small messages. A user with only large messages gets one rule. A user that also has
//! addresses with small messages gets rules for the other addresses, unless that takes too many.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use super::scope::{CompiledRules, Scope, lacks_address, patterns, user};
use crate::telemetry::traffic::{Flow, SeenFlows, Sender};

/// The contents of a limits file.
pub(super) struct Plan<'a> {
    pub(super) default: u64,
    pub(super) exceptions: Vec<Exception<'a>>,
    /// The flows that no rule can name.
    pub(super) uncovered: Vec<&'a Flow>,
}

/// A rule with its evidence.
pub(super) struct Exception<'a> {
    pub(super) scope: Scope<'a>,
    pub(super) flows: Vec<&'a Flow>,
}

impl Exception<'_> {
    pub(super) fn size(&self) -> u64 {
        with_room(self.flows.iter().map(|it| it.largest).max().unwrap_or(0))
    }
}

impl<'a> Plan<'a> {
    pub(super) fn new(seen: &'a SeenFlows) -> Self {
        let flows: Vec<_> = seen.flows.iter().collect();
        let default = choose_default(seen, &flows);
        let mut uncovered = Vec::new();
        let mut scopes: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (chosen, flow) in choose_scopes(&flows, default) {
            let exact = patterns(flow).into_iter().next();
            let others = [
                (user(flow), exact.clone()),
                (user(flow), None),
                (None, exact),
            ];
            let others = others.map(|(user, address)| Scope { user, address });
            match [chosen]
                .into_iter()
                .chain(others)
                .find(|it| it.matches(flow))
            {
                Some(scope) => scopes.entry(scope).or_default().push(flow),
                None => uncovered.push(flow),
            }
        }
        let exceptions = scopes
            .into_iter()
            .map(|(scope, flows)| Exception { scope, flows })
            .collect();
        let mut plan = Self {
            default,
            exceptions,
            uncovered,
        };
        while plan.raise_overlapping() {}
        plan.exceptions.sort_by_key(|it| Reverse(it.size()));
        plan
    }

    /// Raises each rule that takes precedence over the rule of a larger flow. Returns whether there was one.
    fn raise_overlapping(&mut self) -> bool {
        let rules = CompiledRules::new(self.exceptions.iter().map(|it| it.scope.line(it.size())));
        let rules = rules.expect("each line was read before");
        let flows: Vec<_> = self
            .exceptions
            .iter()
            .flat_map(|it| it.flows.clone())
            .collect();
        let mut has_raised = false;
        for flow in flows {
            let applied = rules.applied_to(flow);
            for (at, exception) in self.exceptions.iter_mut().enumerate() {
                if exception.size() < with_room(flow.largest)
                    && (applied == Some(at) || exception.scope.may_overlap(flow))
                {
                    exception.flows.push(flow);
                    has_raised = true;
                }
            }
        }
        has_raised
    }
}

/// Whether neither the user nor the address of a flow is known.
pub(super) fn is_untracked(flow: &Flow) -> bool {
    lacks_address(flow) && !matches!(flow.sender, Sender::User(_))
}

/// The smallest default that leaves few exceptions.
fn choose_default(seen: &SeenFlows, flows: &[&Flow]) -> u64 {
    let smallest = flows.last().filter(|_| seen.largest_small == 0);
    let allowed = flows.iter().filter(|it| is_untracked(it)).chain(smallest);
    let least = with_room(
        allowed
            .map(|it| it.largest)
            .fold(seen.largest_small, u64::max),
    );
    let defaults =
        std::iter::successors(Some(least), |&it| (it < MAX_RAISED_DEFAULT).then(|| it * 2));
    defaults
        .min_by_key(|&it| count_rules(&choose_scopes(flows, it)).max(FEW))
        .unwrap_or(least)
}

/// A scope for each flow that needs more than the default.
fn choose_scopes<'a>(flows: &[&'a Flow], default: u64) -> Vec<(Scope<'a>, &'a Flow)> {
    let (large, small): (Vec<&Flow>, Vec<_>) =
        flows.iter().partition(|it| with_room(it.largest) > default);
    let mut users: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for &flow in &large {
        users.entry(user(flow)).or_default().push(flow);
    }
    let mut scopes = Vec::new();
    for (name, large) in users {
        let small: Vec<_> = small
            .iter()
            .copied()
            .filter(|it| name.is_none() || user(it) == name)
            .collect();
        let mut own = by_address(name, &large, &small);
        let needs_user = own.iter().any(|(it, _)| it.address.is_none());
        if name.is_some() && (small.is_empty() || needs_user || count_rules(&own) > FEW) {
            own.iter_mut().for_each(|(it, _)| it.address = None);
        }
        scopes.extend(own);
    }
    // In a fleet, each device may be a user.
    if count_rules(&scopes) > FEW {
        let shared = by_address(None, &large, &small);
        if 2 * count_rules(&shared) <= count_rules(&scopes) {
            return shared;
        }
    }
    scopes
}

/// For each large flow, the pattern that it shares with the most others and with hardly any small flow.
fn by_address<'a>(
    user: Option<&'a str>,
    large: &[&'a Flow],
    small: &[&Flow],
) -> Vec<(Scope<'a>, &'a Flow)> {
    let [in_large, in_small] = [large, small].map(|flows| {
        let mut counts: HashMap<String, usize> = HashMap::new();
        for pattern in flows.iter().flat_map(|it| patterns(it)) {
            *counts.entry(pattern).or_default() += 1;
        }
        counts
    });
    let merit = |pattern: &String| {
        let [large, small] = [&in_large, &in_small].map(|it| it.get(pattern).copied().unwrap_or(0));
        Reverse(if large >= MIN_SHARED && large > small * LARGE_PER_SMALL {
            large
        } else {
            0
        })
    };
    let scoped = large.iter().map(|&flow| {
        let address = patterns(flow).into_iter().min_by_key(merit);
        (Scope { user, address }, flow)
    });
    scoped.collect()
}

fn count_rules(scopes: &[(Scope<'_>, &Flow)]) -> usize {
    let scopes: std::collections::BTreeSet<_> = scopes.iter().map(|(it, _)| it).collect();
    scopes.len()
}

/// The power of two that lets a message grow by at least half.
pub(super) fn with_room(size: u64) -> u64 {
    let grown = size.saturating_add(size / 2).max(MIN_DEFAULT);
    grown.checked_next_power_of_two().unwrap_or(size)
}

const MIN_DEFAULT: u64 = 4 << 10;
/// The largest default that is chosen to save rules.
const MAX_RAISED_DEFAULT: u64 = 128 << 10;
/// A number of rules that is easy to review.
const FEW: usize = 8;
/// The flows that justify a wildcard.
const MIN_SHARED: usize = 3;
/// The large flows that justify a wildcard that also matches one small flow.
const LARGE_PER_SMALL: usize = 16;
