//! The conclusions that both the terminal and the page show. They are part of the report, so each is drawn only here.

use std::collections::HashSet;

use gate::internal::RuleName;

use super::report::{FullReport, GroupDirection, Latest, Mark, RuleReport};
use super::text::is_near;

/// The report with all fields that follow from its figures.
pub(crate) fn with_marks(mut full: FullReport) -> FullReport {
    // `--rate user:a=0` is a message rate and a byte rate, whose rows would look the same.
    let mut unlimited = HashSet::new();
    for rule in &mut full.rules {
        rule.is_duplicate =
            rule.limit == 0 && !unlimited.insert((rule.rule.clone(), rule.has_applied));
        rule.mark = mark(rule);
        rule.applied = applied(rule).to_owned();
    }
    for group in full.by_user.iter_mut().chain(&mut full.by_client) {
        for way in [&mut group.sent, &mut group.received] {
            way.largest_is_earlier = Some(refused_earlier(way));
        }
    }
    let clients = || full.report.clients.iter().map(|it| &it.client);
    full.has_users = clients().any(|it| it.user.is_some());
    full.has_vhosts = are_several(clients().map(|it| it.vhost.as_deref()));
    full
}

/// Whether these are not all the same vhost. A client without one is in `/`.
pub(crate) fn are_several<'a>(vhosts: impl Iterator<Item = Option<&'a str>>) -> bool {
    HashSet::<&str>::from_iter(vhosts.map(|it| it.unwrap_or("/"))).len() > 1
}

fn mark(rule: &RuleReport) -> Option<Mark> {
    match rule.recent_largest.unwrap_or(rule.largest) {
        size if (1..size).contains(&rule.limit) => Some(Mark::TooLow),
        size => is_near(size, rule.limit).then_some(Mark::Near),
    }
}

fn applied(rule: &RuleReport) -> &'static str {
    match rule.has_applied {
        true => "yes",
        // The addresses of small messages are only sampled.
        false if RuleName::of(&rule.rule).has_address() => "not seen",
        false => "never",
    }
}

fn refused_earlier(way: &GroupDirection) -> Latest<bool> {
    let is_over = way.largest_was_over && (1..way.largest).contains(&way.traffic.limit);
    let Latest { hour, day } = way.traffic.latest;
    Latest {
        hour: is_over && hour.refused == 0,
        day: is_over && day.refused == 0,
    }
}

/// Stands for the user of a client that has none.
pub(crate) const NO_USER: &str = "(no user)";
