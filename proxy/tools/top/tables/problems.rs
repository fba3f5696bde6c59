//! The tables of what needs attention, of the messages over their limit, and of other problems.

use policy::VerdictKind;

use super::records::known;
use super::{Listing, Row, Subject, TableScope, Tone};
use crate::services::traffic::{Outdated, ProblemReport, Recency};
use crate::tools::report::OversizedReport;
use crate::tools::report::attention::Severity;
use crate::tools::report::links::linked;
use crate::tools::shared::text::{age, bytes, count, with_backlog, with_hint, with_mark};
use crate::tools::top::headings::*;
use crate::tools::top::query::Span;

/// The entries of [`attention`] that have not ended, as many as fit the overview.
pub(crate) fn current_attention<'a>(scope: &TableScope<'a>, most: usize) -> Listing<'a> {
    let mut listing = attention(scope);
    let all = listing.rows.len();
    listing.rows.retain(
        |row| !matches!(row.subject, Subject::Attention(it) if it.recency == Recency::Ended),
    );
    let current = listing.rows.len();
    listing.rows.truncate(most);

    let mut entries = scope.report.attention.iter();
    if all > 0 && entries.all(|it| it.recency == Recency::Ended) {
        listing.title = format!("{ALL_CLEAR} now");
    }
    let cut = (current > most).then(|| format!("{most} of {current}"));
    let earlier = (all > current).then(|| format!("{} earlier", all - current));
    let omitted = Vec::from_iter(cut.into_iter().chain(earlier));
    if !omitted.is_empty() {
        listing.title += &format!(" ({}; press 2 for all)", omitted.join(", and "));
    }
    listing
}

pub(crate) fn attention<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let all = &scope.report.attention;
    let rows = Vec::from_iter(scope.filter.attention(all).into_iter().map(|entry| {
        let name = match &entry.who {
            Some(who) => who,
            None if entry.name.is_empty() => "(site)",
            None => &entry.name,
        };
        let several = if entry.several_clients { SEVERAL } else { "" };
        let detail = entry.brief.as_ref().unwrap_or(&entry.detail);
        let cells = [
            (WHO, format!("{name}{several}")),
            (WHAT, entry.summary.clone()),
            (AGO, entry.age_seconds.map_or("-".into(), age)),
            (DETAIL, with_mark(detail, entry.outdated)),
        ];

        let tone = match entry.severity {
            _ if entry.recency == Recency::Ended => Tone::Faded,
            Severity::Alarm => Tone::Alarm,
            Severity::Warning => Tone::Warning,
        };
        // Several rules can have the same kind of problem.
        let stable_key = match linked(&scope.report.problems, &entry.problems).next() {
            Some(problem) => (&entry.summary, problem.rule.as_ref()),
            None => (&entry.name, None),
        };
        let key = (entry.kind, stable_key);
        Row::new(key, Subject::Attention(entry), tone, cells)
    }));

    let title = match all.len().saturating_sub(rows.len()) {
        _ if all.is_empty() => format!("{ALL_CLEAR}."),
        0 => "NEEDS ATTENTION".to_owned(),
        hidden => format!("NEEDS ATTENTION, {hidden} hidden by the filter"),
    };

    Listing {
        title,
        shown: vec![(WHO, 0), (WHAT, 1), (AGO, 2), (DETAIL, 3)],
        rows,
        ..Listing::default()
    }
}

pub(crate) fn problems<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let kept = scope
        .filter
        .rows(&scope.report.problems, &scope.report.search.problems)
        .into_iter();
    // Only its record has the id of a message.
    let known = known(scope, &scope.query.filter).filter(|_| !scope.filter.is_empty());
    let records = known.into_iter().flat_map(|known| known.records);
    let found = records.map(|record| record.context.verdict == VerdictKind::WouldDeny.as_str());
    let dry_runs = kept_oversized(scope)
        .map(|entry| entry.dry_run)
        .chain(found);
    let oversized = dry_runs.map(|is_dry_run| match is_dry_run {
        true => "messages over their limit",
        false => "messages refused",
    });

    let mut kinds = Vec::new();
    for kind in kept
        .clone()
        .map(|problem| problem.kind.name())
        .chain(oversized)
    {
        if !kinds.contains(&kind) {
            kinds.push(kind);
        }
    }
    if kinds.is_empty() {
        kinds.push(if scope.filter.is_empty() {
            "none"
        } else {
            "none for this filter"
        });
    }

    let rows = kept.map(|problem| {
        let mut cells = vec![
            (CLIENT, client_names(scope, problem)),
            (PROBLEM, problem.kind.to_string()),
            (DETAIL, problem_detail(problem)),
            (COUNT, count(problem.count)),
            (AGO, age(problem.age_seconds)),
        ];
        cells.extend(scope.vhosts(&problem.vhost));
        cells.extend(problem.node.clone().map(|node| (NODE, node)));

        // The IP address is that of the latest client, so it only identifies a problem without other names.
        let peer = problem
            .peer
            .filter(|_| problem.client.is_none() && problem.peer_count.is_none());
        let key = (
            problem.kind.name(),
            &problem.client,
            peer,
            &problem.vhost,
            &problem.text,
        );
        let tone = match problem.recency {
            Recency::Ended => Tone::Faded,
            Recency::Now | Recency::Recent => Tone::Plain,
        };
        Row::new(key, Subject::Cells, tone, cells)
    });

    let time = if scope.report.sources.is_empty() {
        ""
    } else {
        " at the time"
    };
    Listing {
        title: format!("PROBLEMS{time}: {}", kinds.join(", ")),
        printed: vec![AGO, COUNT, NODE, PROBLEM, CLIENT, DETAIL, VHOST],
        shown: vec![
            (CLIENT, 0),
            (PROBLEM, 1),
            (NODE, 3),
            (VHOST, 6),
            (COUNT, 2),
            (AGO, 2),
            (DETAIL, 4),
        ],
        sorted_by: None,
        caveat: None,
        total: None,
        rows: rows.collect(),
    }
}

/// The user, the client id and the IP address of a problem, or else their numbers.
pub(crate) fn client_names(scope: &TableScope<'_>, problem: &ProblemReport) -> String {
    if let Some(who) = &problem.who {
        return who.clone();
    }

    // The text of a refused login has its claimed name already.
    let claimed = problem.rule.as_ref().and(problem.claimed_name.as_ref());
    let user = problem.client.as_ref().or(claimed).cloned();
    let sole_id = problem.sole_id.as_ref();
    let sole_id = sole_id.filter(|id| !scope.is_printed && Some(*id) != user.as_ref());
    let id = problem
        .id()
        .or(sole_id)
        .map(|id| match problem.earlier_clients[..] {
            [] => id.clone(),
            _ => format!("{id}{SEVERAL_IDS}"),
        });
    let name = Vec::from_iter(user.iter().chain(&id).map(String::as_str)).join(" ");
    let name = Some(scope.separated(&name, user.as_deref())).filter(|name| !name.is_empty());
    let peer = problem.peer.map(|peer| peer.to_string());
    Vec::from_iter(name.into_iter().chain(peer)).join(" ")
}

pub(crate) fn problem_detail(problem: &ProblemReport) -> String {
    let mut text = with_backlog(&with_hint(problem), problem.waiting_bytes);
    // With several addresses, the column of the client has only their number.
    if let (Some(2..), Some(peer)) = (problem.peer_count, problem.peer) {
        text += &format!("; latest from {peer}");
    }
    with_mark(&text, problem.outdated)
}

pub(crate) fn oversized<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let rows = kept_oversized(scope).map(|entry| {
        let message = &entry.message;
        let client = &entry.message.client;
        let name = scope.name(client) + if entry.several_clients { SEVERAL } else { "" };
        // The IP address is also the name of a client that has no other.
        let with_ip = match client.peer.to_string() {
            ip if ip == client.name => ip,
            ip => format!("{name} {ip}"),
        };

        let mut cells = vec![
            (WHO, name),
            (CLIENT, with_ip),
            (FROM, client.peer.to_string()),
            (ADDRESS, message.address.clone()),
            (DIRECTION, message.direction.clone()),
            (SIZE, bytes(message.size)),
            (LIMIT, (scope.limit)(message.limit)),
            (RULE, message.rule.to_string()),
            (RESULT, result(entry)),
            (COUNT, count(message.messages)),
            (AGO, age(message.age_seconds)),
        ];
        cells.extend(scope.vhosts(&client.vhost));
        cells.extend(entry.node.clone().map(|node| (NODE, node)));

        let sender = client.user.as_ref().unwrap_or(&client.name);
        let key = (
            sender,
            &client.vhost,
            &message.address,
            &message.rule,
            entry.dry_run,
        );
        let tone = match entry.outdated {
            Some(_) => Tone::Faded,
            None if entry.dry_run => Tone::Warning,
            None => Tone::Alarm,
        };
        Row::new(key, Subject::Message(message), tone, cells)
    });

    let mut title = format!("OVER THE LIMIT, {}", scope.covered(Span::Hour));
    if scope.report.unlisted_oversized > 0 {
        title += &format!(
            ", {} more not listed",
            count(scope.report.unlisted_oversized)
        );
    }

    Listing {
        title,
        printed: vec![
            AGO, COUNT, SIZE, LIMIT, NODE, VHOST, CLIENT, ADDRESS, RULE, RESULT,
        ],
        shown: vec![
            (WHO, 0),
            (ADDRESS, 2),
            (VHOST, 8),
            (FROM, 9),
            (NODE, 7),
            (COUNT, 5),
            (SIZE, 1),
            (LIMIT, 3),
            (AGO, 3),
            (RULE, 6),
            (RESULT, 4),
        ],
        sorted_by: None,
        caveat: None,
        total: None,
        rows: rows.collect(),
    }
}

fn kept_oversized<'a>(scope: &TableScope<'a>) -> impl Iterator<Item = &'a OversizedReport> {
    scope
        .report
        .oversized
        .iter()
        .filter(|entry| scope.filter.keeps(&entry.found_by))
}

pub(crate) fn result(entry: &OversizedReport) -> String {
    let result = match (entry.dry_run, entry.message.is_repeated) {
        (true, _) => "dry run",
        (false, true) => REPEATED,
        (false, false) => "refused",
    };
    match entry.outdated {
        // A single message is always in the past.
        None | Some(Outdated::Ended) => result.to_owned(),
        Some(change) => format!("{result}; {change}"),
    }
}
