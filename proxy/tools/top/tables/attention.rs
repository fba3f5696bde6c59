//! The table of what needs attention.

use super::{Listing, Row, Subject, TableScope, Tone, cell, rule_cell, with_mark};
use crate::services::traffic::{Outdated, Recency};
use crate::tools::report::attention::{
    Attention, Concern, RowIndex, Severity, SizeAndLimit, without_flag,
};
use crate::tools::report::links::linked;
use crate::tools::shared::rich::{Emphasis, Named, RowKind, Run, Text, quiet, strong};
use crate::tools::top::headings::*;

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
        let notation = scope.notation;
        let (parts, opens) = (vec![name.to_owned()], opened(scope, entry).map(Box::new));
        let several = quiet(entry.several_clients.then_some(SEVERAL));
        let colour = match entry.severity {
            _ if entry.recency == Recency::Ended => Emphasis::Quiet,
            Severity::Alarm => Emphasis::Alarm,
            Severity::Warning => Emphasis::Warning,
        };
        let mut cells = vec![
            cell(WHO, Text::of(Run::Name { parts, opens }) + several),
            cell(WHAT, strong(colour, &entry.summary)).by(entry.count),
            match entry.age_seconds {
                Some(seconds) => scope.ago_or_for(&entry.summary, seconds),
                None => cell(AGO, notation.none()).by(u64::MAX),
            },
            cell(DETAIL, with_mark(detail(scope, entry), entry.outdated)),
        ];
        if let (Some(SizeAndLimit { size, limit }), Some(rule)) = (&entry.largest, &entry.rule) {
            let size = cell(SIZE, notation.size(*size, *limit)).by(*size);
            let mut rule = rule_cell(rule);
            let change = entry.outdated.filter(|mark| *mark != Outdated::Ended);
            rule.text = rule.text + quiet(change.map(|change| format!(" ({change})")));
            cells.extend([size, scope.limit(*limit), rule]);
        }

        let tone = match colour {
            Emphasis::Alarm => Tone::Alarm,
            Emphasis::Warning => Tone::Warning,
            _ => Tone::Faded,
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
        // The page has this table only for refusals.
        paged: vec![WHO, WHAT, SIZE, LIMIT, AGO, RULE],
        rows,
        ..Listing::default()
    }
}

/// The row that an entry's name opens. A refusal has the names of its client even if that row is gone.
fn opened(scope: &TableScope<'_>, entry: &Attention) -> Option<Named> {
    let report = scope.report;
    let client = |at: usize| report.by_client.get(at).map(Named::from);
    if entry.who.is_some() && entry.kind != Concern::Problem {
        let refusal = linked(&report.oversized, &entry.refusals).next();
        let sole = refusal.map(|it| Named::from(&it.message.client));
        if let Some(sole) = sole.or_else(|| client(entry.client_row?)) {
            return Some(sole);
        }
    }

    match entry.row? {
        RowIndex::ByUser(at) => Some(RowKind::User.named(&report.by_user.get(at)?.name)),
        RowIndex::ByClient(at) => client(at),
        RowIndex::Rules(at) => Some(RowKind::Rule.named(&report.rules.get(at)?.rule)),
    }
}

/// A narrow screen cuts off the end, so the figures come first, as in `2.9Mi > 1Mi (default); to roof/dump`.
fn detail(scope: &TableScope<'_>, entry: &Attention) -> Text {
    let (report, notation) = (scope.report, scope.notation);
    let (Some(SizeAndLimit { size, limit }), Some(rule)) = (&entry.largest, &entry.rule) else {
        let backlog = scope.backlog(entry.waiting_bytes);
        return Text::joined([backlog.as_ref(), Some(&entry.detail)], "; ");
    };

    let relation = if size > limit { ">" } else { "of" };
    let (size, limit) = (notation.beside(*size, *limit), notation.limit(*limit));
    let figures = Text::of(format!("{size} {relation} {limit}"));
    let origin = match entry.row {
        // The rule is the row's name.
        Some(RowIndex::Rules(_)) => None,
        _ if rule.is_default_size() => Some("default"),
        _ => Some(without_flag(rule)),
    };
    let latest = entry.latest(report).filter(|it| !it.address.is_empty());
    let address = latest.map(|latest| {
        let has_one_address = entry.refusals.len() == 1 && latest.messages == entry.count;
        let which = if has_one_address { "" } else { "the latest " };
        format!("; {which}to {}", latest.address)
    });
    if let Some(remark) = entry.other_limit(report, |it| notation.limit(it)) {
        return figures + "; " + remark + latest.map(|it| format!(", to {}", it.address));
    }
    let which = (entry.count > 1).then_some(" was the largest");
    figures + origin.map(|it| format!(" ({it})")) + which + address
}
