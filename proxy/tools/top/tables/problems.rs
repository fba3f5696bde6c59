//! The tables of the messages over their limit, and of other problems.

use policy::{Direction, VerdictKind};

use super::records::known;
use super::{Listing, Notation, Row, Subject, TableScope, Tone, cell, rule_cell, with_mark};
use crate::services::traffic::{Outdated, ProblemReport, Recency};
use crate::tools::report::OversizedReport;
use crate::tools::shared::rich::{RowKind, Text, quiet};
use crate::tools::shared::text::{AFTER_USER, count, with_hint};
use crate::tools::top::headings::*;
use crate::tools::top::query::Span;

pub(crate) fn problems<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    let kept = scope
        .filter
        .rows(&scope.report.problems, &scope.report.search.problems)
        .into_iter();
    // Only its record has the id of a message.
    let known = known(scope, &scope.query.filter).filter(|_| !scope.filter.is_empty());
    let records = known.into_iter().flat_map(|known| known.records);
    let refusals = records.filter(|record| record.event.verdict != VerdictKind::Allowed);
    let found = refusals.map(|record| record.event.verdict == VerdictKind::WouldDeny);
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

    let time = if scope.report.sources.is_empty() {
        ""
    } else {
        " at the time"
    };
    Listing {
        title: format!("PROBLEMS{time}: {}", kinds.join(", ")),
        ..these_problems(scope, kept)
    }
}

pub(crate) fn these_problems<'a>(
    scope: &TableScope<'a>,
    problems: impl Iterator<Item = &'a ProblemReport>,
) -> Listing<'a> {
    let rows = problems.map(|problem| {
        let kind = match problem.outdated.is_some() && problem.waiting_bytes.is_none() {
            true => quiet(problem.kind.name()),
            false => problem.kind.name().into(),
        };
        let mut cells = vec![
            cell(CLIENT, client_names(scope, problem)),
            cell(PROBLEM, kind),
            cell(DETAIL, problem_detail(scope, problem)),
            cell(COUNT, scope.notation.count(problem.count)).by(problem.count),
            scope.ago_or_for(problem.kind.name(), problem.age_seconds),
        ];
        cells.extend(scope.vhosts(&problem.vhost));
        cells.extend(problem.node.as_ref().map(|node| cell(NODE, node)));
        if scope.notation.is_page() {
            cells.push(cell(FROM, problem.peer.map(|peer| peer.to_string())));
        }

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

    Listing {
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
        paged: vec![PROBLEM, AGO, COUNT, DETAIL, CLIENT, VHOST, FROM],
        rows: rows.collect(),
        ..Listing::default()
    }
}

/// The user and the client id of a problem, or else their numbers. A terminal adds the IP address.
fn client_names(scope: &TableScope<'_>, problem: &ProblemReport) -> Text {
    if let Some(who) = &problem.who {
        return who.into();
    }

    // The text of a refused login has its claimed name already, so a terminal saves that room.
    let notation = scope.notation;
    let has_room = notation.is_page() || problem.rule.is_some();
    let claimed = problem.claimed_name.as_ref().filter(|_| has_room);
    let user = problem.client.as_ref().or(claimed);
    let sole_id = problem.sole_id.as_ref();
    let sole_id = sole_id.filter(|id| notation != Notation::Printed && Some(*id) != user);
    let id = problem.id().or(sole_id);
    let id = id.filter(|id| !notation.is_page() || Some(*id) != user);
    let several = (!problem.earlier_clients.is_empty()).then_some(SEVERAL_IDS);
    let id = id.map(|id| Text::of(id) + quiet(several));

    let user = user.map(|name| {
        let is_known = problem.client.is_some();
        let (mut users, mut clients) = (scope.report.by_user.iter(), scope.report.by_client.iter());
        if is_known && users.any(|row| row.user.as_ref() == Some(name)) {
            RowKind::User.link(name)
        } else if let Some(row) = clients.find(|row| is_known && row.name == *name) {
            scope.link(row.into())
        } else {
            name.into()
        }
    });
    let separator = match notation {
        Notation::Printed => " ",
        Notation::Screen | Notation::Page => AFTER_USER,
    };
    let peer = problem.peer.filter(|_| !notation.is_page());
    let names = Text::joined([user, id], separator);
    Text::joined([names, peer.map(|peer| peer.to_string()).into()], " ")
}

fn problem_detail(scope: &TableScope<'_>, problem: &ProblemReport) -> Text {
    let mut text = with_hint(problem);
    if let Some(waiting) = scope.backlog(problem.waiting_bytes) {
        text += &format!("; {waiting}");
    }
    // With several addresses, the column of the client has only their number.
    if let (Some(2..), Some(peer)) = (problem.peer_count, problem.peer) {
        text += &format!("; latest from {peer}");
    }
    with_mark(text, problem.outdated)
}

pub(crate) fn oversized<'a>(scope: &TableScope<'a>) -> Listing<'a> {
    these_refusals(scope, kept_oversized(scope))
}

pub(crate) fn these_refusals<'a>(
    scope: &TableScope<'a>,
    entries: impl Iterator<Item = &'a OversizedReport>,
) -> Listing<'a> {
    let rows = entries.map(|entry| {
        let (message, notation) = (&entry.message, scope.notation);
        let client = &entry.message.client;
        let name = match (&client.user, &client.client) {
            // The entry for several clients of a user has no client id.
            (Some(user), None) if *user == client.name => RowKind::User.link(user),
            _ => scope.name(client),
        };
        let name = name + quiet(entry.several_clients.then_some(SEVERAL));
        // The IP address is also the name of a client that has no other.
        let with_ip = match client.peer.to_string() {
            _ if notation.is_page() => name.clone(),
            ip if ip == client.name => ip.into(),
            ip => name.clone() + " " + ip,
        };

        let mut cells = vec![
            cell(WHO, name),
            cell(CLIENT, with_ip),
            cell(FROM, client.peer.to_string()),
            cell(ADDRESS, RowKind::Address.link(&message.address)),
            cell(DIRECTION, &message.direction),
            cell(SIZE, notation.size(message.size, message.limit)).by(message.size),
            scope.limit(message.limit),
            rule_cell(&message.rule),
            cell(RESULT, result(notation, entry)),
            cell(COUNT, notation.count(message.messages)).by(message.messages),
            scope.ago(message.age_seconds),
        ];
        cells.extend(scope.vhosts(&client.vhost));
        cells.extend(entry.node.as_ref().map(|node| cell(NODE, node)));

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
        paged: vec![
            CLIENT, SIZE, LIMIT, AGO, COUNT, ADDRESS, RULE, RESULT, VHOST, FROM,
        ],
        sorted_by: None,
        caveat: None,
        total: None,
        unlisted: 0,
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

fn result(notation: Notation, entry: &OversizedReport) -> String {
    // Scripts compare the words of `--once`.
    let is_delivery = notation != Notation::Printed && entry.message.way() == Direction::ToClient;
    let subject = if is_delivery { "delivery " } else { "" };
    let result = match (entry.dry_run, entry.message.is_repeated) {
        (true, _) => notation.pick("dry run", "forwarded in dry run"),
        (false, true) => "refused; same message again?",
        (false, false) => "refused",
    };
    match entry.outdated {
        // A single message is always in the past.
        None | Some(Outdated::Ended) => format!("{subject}{result}"),
        Some(change) => format!("{subject}{result}; {change}"),
    }
}
