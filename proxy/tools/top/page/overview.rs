//! The first screen: the state, the timeline, what needs attention, and the busiest users.

use std::collections::BTreeSet;

use policy::Direction;
use serde::Serialize;

use super::answer::Tab;
use super::blocks::{Block, Card, capitalized, note, nothing, paragraph};
use super::tabs::{introduced, record_card};
use super::timeline::Timeline;
use crate::services::traffic::{ProblemKind, Recency};
use crate::tools::report::attention::Severity;
use crate::tools::report::busiest::ClientShare;
use crate::tools::report::marks::Enforcement;
use crate::tools::shared::rich::{Emphasis, Text, quiet, strong};
use crate::tools::top::filter::TrafficTable;
use crate::tools::top::headings::{AGO, ALL_CLEAR, DETAIL, WHO};
use crate::tools::top::query::Span;
use crate::tools::top::tables::addresses::address_note;
use crate::tools::top::tables::{Subject, TableScope, attention, limits, records, traffic};

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Overview {
    state: Vec<Figure>,
    /// The records that the filter has found.
    found: Option<Card>,
    attention: AttentionList,
    /// Without any message, the page says what to do instead of the timeline and the busiest.
    silence: Option<Silence>,
    timeline: Option<Timeline>,
    busiest: Option<Card>,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct Figure {
    label: Text,
    value: String,
    colour: Option<Emphasis>,
    remark: Text,
}

#[derive(Debug, Default, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct AttentionList {
    before: Vec<Block>,
    entries: Vec<AttentionEntry>,
    after: Vec<Block>,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct AttentionEntry {
    key: String,
    /// A link to this tab.
    summary: String,
    tab: Tab,
    severity: Severity,
    /// Who, and when.
    subject: Text,
    detail: Text,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct Silence {
    title: Text,
    listeners: Text,
}

impl Overview {
    pub(super) fn new(scope: &TableScope<'_>) -> Self {
        let report = scope.report;
        let is_silent = report.sent.latest.day.messages + report.received.latest.day.messages == 0;
        let silence = is_silent.then(|| {
            let listeners = report
                .listen
                .iter()
                .map(|it| Text::of(it).marked(Emphasis::Code));
            Silence {
                title: match report.by_user.is_empty() {
                    true => "No messages yet".into(),
                    false => Text::of("No messages ") + scope.within(Span::Day),
                },
                listeners: Text::joined(listeners, " or "),
            }
        });

        let records = (!scope.filter.is_empty()).then(|| records::records(scope));
        let has_records = records.as_ref().is_some_and(|it| !it.rows.is_empty());
        // The filter may be a message id that the records no longer have.
        let finds_no_row = [&report.by_user, &report.by_client]
            .iter()
            .all(|rows| scope.filter.groups(rows).is_empty())
            && scope.filter.addresses(&report.by_address).is_empty();
        let found = records.filter(|_| has_records || finds_no_row);

        Self {
            state: vec![limits(scope), clients(scope), rate(scope), refusals(scope)],
            found: found.map(|listing| record_card(listing, "Matching records", MAX_RECORDS)),
            attention: attention_list(scope),
            silence,
            timeline: (!is_silent).then(|| Timeline::new(scope)).flatten(),
            busiest: (!is_silent).then(|| busiest(scope, has_records)).flatten(),
        }
    }
}

fn busiest(scope: &TableScope<'_>, has_records: bool) -> Option<Card> {
    let (title, intro, remark) = match scope.filter.best_table() {
        TrafficTable::Addresses => (
            "Matching addresses".to_owned(),
            Some(address_note(scope)),
            "",
        ),
        table => (
            format!("Busiest {}", table.name()),
            None,
            "Choose a name for its details.",
        ),
    };
    let blocks = match introduced(traffic::best(scope), intro, &title, MAX_BUSIEST) {
        Some(blocks) => blocks,
        // An id finds nothing but its record.
        None if has_records => return None,
        None => nothing(scope, "No messages yet.", &scope.report.no_match_notes),
    };
    Some(Card::new("busiest", title, blocks).remarking(remark))
}

fn limits(scope: &TableScope<'_>) -> Figure {
    let (report, notation) = (scope.report, scope.notation);
    if report.shutting_down {
        return Figure {
            label: "sizegate".into(),
            value: "Shutting down".to_owned(),
            colour: Some(Emphasis::Alarm),
            remark: "it accepts no further client".into(),
        };
    }

    let default = match limits::totals(scope).0.limit {
        0 => "no default".to_owned(),
        limit => format!("{} by default", notation.limit(limit)),
    };
    let rules = report.rules.iter().map(|row| &row.rule);
    let rules = BTreeSet::from_iter(rules.filter(|rule| !rule.is_default_size()));
    let rules = notation.counted((rules.len() + report.unlisted_rules) as u64, "rule");
    let (value, colour) = match report.enforcement {
        Enforcement::Enforced => ("Enforced", Emphasis::Good),
        Enforcement::DryRun => ("Dry run", Emphasis::Warning),
        Enforcement::NoLimits => ("No limits", Emphasis::Warning),
    };
    Figure {
        label: "Limits".into(),
        value: value.to_owned(),
        colour: Some(colour),
        remark: format!("{default}, and {rules}").into(),
    }
}

fn clients(scope: &TableScope<'_>) -> Figure {
    let (report, notation) = (scope.report, scope.notation);
    let unanswered = ProblemKind::LoginsUnanswered;
    let is_frozen = report.problems.iter().any(|it| it.kind == unanswered);
    let block = report.blocked_reason.as_ref();
    let troubles = [
        (!report.broker_reachable).then(|| "the broker is unreachable".to_owned()),
        is_frozen.then(|| unanswered.to_string()),
        block.map(|reason| format!("the broker blocks publishers: {reason}")),
    ];
    let broker = match Text::joined(troubles, "; ") {
        troubles if !troubles.is_empty() => strong(Emphasis::Alarm, troubles),
        // A frozen broker has an open port too.
        _ if report.broker_checked => "the broker's port is open".into(),
        _ => "the broker has not been checked yet".into(),
    };

    let waiting = Some(report.waiting_logins).filter(|logins| *logins > 0);
    let waiting = waiting.map(|logins| format!("and {} not logged in; ", notation.count(logins)));
    Figure {
        label: "Clients".into(),
        value: notation.count(report.connections),
        colour: None,
        remark: Text::of(waiting) + broker,
    }
}

/// The current rate, and the clients with its largest shares.
fn rate(scope: &TableScope<'_>) -> Figure {
    let (report, notation, direction) = (scope.report, scope.notation, scope.query.direction);
    let preposition = match direction {
        Direction::ToBroker => "from",
        Direction::ToClient => "to",
    };
    let words = |share: Option<ClientShare>, unit: &str| {
        let (percent, name, several) = traffic::busiest_now(scope, share?)?;
        let percent = if percent == 0 {
            "< 1".to_owned()
        } else {
            percent.to_string()
        };
        Some(Text::of(format!("{percent} % {unit}{preposition} ")) + name + several)
    };

    let busiest = report.busiest_now.of(direction);
    let now = report.now.as_ref().map(|now| now.of(direction));
    let messages = now.map(|it| format!("{} msg/s", notation.message_rate(it.messages_per_second)));
    let of_messages = Text::joined(
        [Text::of(messages), words(busiest.messages, "").into()],
        ", ",
    );
    Figure {
        label: format!("{} now", capitalized(scope.query.verb())).into(),
        value: notation.byte_rate(now.map_or(0.0, |it| it.bytes_per_second)),
        colour: None,
        remark: of_messages
            + Text::of(words(busiest.bytes, "of the bytes ")).marked(Emphasis::Line),
    }
}

fn refusals(scope: &TableScope<'_>) -> Figure {
    let (report, notation, span) = (scope.report, scope.notation, scope.query.span);
    let [sent, received] = [&report.sent, &report.received].map(|way| span.of(&way.latest));
    let [over_sent, over_received] = match &report.denied {
        Some(denied) if !report.dry_run => {
            [&denied.sent, &denied.received].map(|it| span.of(it).messages)
        }
        _ => [sent.refused, received.refused],
    };

    let remark = match over_received {
        0 => format!("of {} sent", notation.counted(sent.messages, "message")),
        _ => format!(
            "{} of {} sent, {} of {} received",
            notation.count(over_sent),
            notation.count(sent.messages),
            notation.count(over_received),
            notation.count(received.messages)
        ),
    };
    let over = over_sent + over_received;
    Figure {
        label: Text::of(over_words(scope)) + " " + scope.within(span),
        value: notation.count(over),
        colour: (over > 0).then_some(Emphasis::Alarm),
        remark: Text::joined(
            [Some(remark), traffic::for_rate(scope, over, sent.over_rate)].map(Text::of),
            ", ",
        ),
    }
}

/// A dry run refuses nothing.
pub(super) fn over_words(scope: &TableScope<'_>) -> &'static str {
    if scope.report.dry_run {
        "Over the limit"
    } else {
        "Refused"
    }
}

fn attention_list(scope: &TableScope<'_>) -> AttentionList {
    let (report, mut list) = (scope.report, AttentionList::default());
    if report.attention.is_empty() {
        let reason = Text::of("sizegate knows of no problem, and has seen no oversized message ");
        list.before
            .push(paragraph(strong(Emphasis::Good, format!("{ALL_CLEAR}."))));
        list.before
            .push(note(reason + scope.within(Span::Hour) + "."));
    } else if report
        .attention
        .iter()
        .all(|it| it.recency == Recency::Ended)
    {
        list.before.push(paragraph(strong(
            Emphasis::Good,
            format!("{ALL_CLEAR} now."),
        )));
    }

    let rows = attention::attention(scope).rows;
    let hidden = report.attention.len().saturating_sub(rows.len());
    let mut earlier = Vec::new();
    for mut row in rows {
        let Subject::Attention(entry) = row.subject else {
            unreachable!("each row is an entry");
        };
        if entry.recency == Recency::Ended {
            earlier.push(Tab::of(entry));
            continue;
        }

        let who = (!entry.name.is_empty()).then(|| Text::of(" ") + row.take(WHO).text);
        let age = quiet(row.take(AGO).text.marked(Emphasis::Short));
        list.entries.push(AttentionEntry {
            summary: capitalized(&entry.summary),
            tab: Tab::of(entry),
            severity: entry.severity,
            subject: Text::of(who) + entry.age_seconds.map(|_| Text::of(", ") + age),
            detail: row.take(DETAIL).text,
            key: row.key,
        });
    }

    if !earlier.is_empty() {
        let number = format!("{} earlier; see ", earlier.len());
        let tabs = BTreeSet::from_iter(earlier).into_iter();
        let links = tabs.map(|tab| Text::of(tab.name(report)).choosing("tab", tab.key()));
        list.after
            .push(note(Text::of(number) + Text::joined(links, " and ") + "."));
    }
    if hidden > 0 {
        let noun = if hidden == 1 { "entry" } else { "entries" };
        list.after
            .push(note(format!("The filter hides {hidden} {noun}.")));
    }
    list
}

/// So many rows fit the first screen of a laptop.
const MAX_BUSIEST: usize = 8;
const MAX_RECORDS: usize = 3;
