//! The names, the selector and the traffic of one user or client, with which its details begin.

use super::peak::Peak;
use super::{TableScope, UNAVAILABLE};
use crate::services::traffic::Count;
use crate::tools::report::selector::{INSTEAD, RowSelector};
use crate::tools::report::{GroupDirection, GroupReport};
use crate::tools::shared::rich::{RowKind, Text};
use crate::tools::top::headings::{FROM, LARGEST, LIMIT, NOW, RECEIVED, SENT, USER, VHOST};
use crate::tools::top::query::Span;

pub(crate) enum Line {
    Title(Text),
    /// An empty one is left out.
    Fact(&'static str, Text),
    /// A text to copy, and sentences about its use.
    Selector(String, Vec<&'static str>),
}

pub(crate) fn profile(scope: &TableScope<'_>, group: &GroupReport) -> Vec<Line> {
    let notation = scope.notation;
    let connections = group.connections;
    let logins = group.logins.map(|logins| {
        let logins = notation.counted(logins, "login");
        notation.bound(group.logins_is_lower_bound) + logins + " " + scope.within(Span::Hour)
    });
    let origin = [
        Text::of(&group.from),
        Text::of(&group.protocol),
        Text::of(connections.map(|open| notation.counted(open, "connection"))),
        Text::of(logins),
    ];
    let is_user = scope.report.by_user.element_offset(group).is_some();
    let user = group.user.as_deref().map(|user| match is_user {
        true => user.into(),
        false => RowKind::User.link(user),
    });
    let denial = group.denied_by.as_ref().map(|it| RowKind::Rule.link(it));

    let mut lines = vec![
        Line::Fact(USER.name, user.unwrap_or_else(|| "none".into())),
        Line::Fact("Client id", group.client.as_ref().into()),
        Line::Fact(VHOST.name, Text::joined(&group.vhosts, ", ")),
        Line::Fact(FROM.name, Text::joined(origin, ", ")),
        Line::Fact("Denied by", denial.into()),
    ];
    lines.extend(selector(group));
    let incomplete = group.is_lower_bound.day.then_some(INCOMPLETE);
    lines.push(Line::Fact("Incomplete", incomplete.into()));

    lines.extend(way(scope, SENT.name, &group.sent));
    let unseen = group.may_withhold.then_some(UNSEEN);
    lines.push(Line::Fact("Unseen", unseen.into()));
    lines.extend(way(scope, RECEIVED.name, &group.received));
    lines
}

fn selector(group: &GroupReport) -> Option<Line> {
    Some(match group.selector.as_ref()? {
        RowSelector::Selector(text) => {
            let mut uses =
                vec!["for --limit SELECTOR=SIZE, --rate SELECTOR=RATE or --deny SELECTOR"];
            uses.extend(group.client.is_none().then_some(ALL_CLIENTS));
            Line::Selector(text.clone(), uses)
        }
        RowSelector::NoSelector(why) => {
            Line::Fact(SELECTOR, format!("None. {why} {INSTEAD}").into())
        }
    })
}

fn way(scope: &TableScope<'_>, title: &str, way: &GroupDirection) -> Vec<Line> {
    let notation = scope.notation;
    let title = Text::of(notation.pick(title.to_uppercase(), title.to_owned()));
    let limit = match way.traffic.limit {
        0 => Text::of(notation.pick("no limit", "none")),
        limit => {
            let limit = format!(
                "{}{}, set by ",
                notation.pick("limit ", ""),
                notation.limit(limit)
            );
            Text::of(limit) + RowKind::Rule.link(&way.traffic.rule)
        }
    };
    let is_idle = way.largest == 0 && way.traffic.latest.day.messages == 0;
    let title = title + is_idle.then_some(": nothing");
    // A terminal saves a line.
    let mut lines = match notation.is_page() {
        true => vec![Line::Title(title), Line::Fact(LIMIT.name, limit)],
        false if is_idle => vec![Line::Title(title + "; " + limit)],
        false => vec![Line::Title(title + ": " + limit)],
    };
    if is_idle {
        return lines;
    }

    let peak = Peak::of_way(way);
    let address = way.largest_address.as_ref().map(|it| format!(", to {it}"));
    lines.push(Line::Fact(LARGEST.name, peak.in_words(notation) + address));
    let now = way
        .now
        .map(|it| rates(scope, it.bytes_per_second, it.messages_per_second));
    lines.push(Line::Fact(
        NOW.name,
        now.as_deref().unwrap_or(UNAVAILABLE).into(),
    ));

    for (label, span) in [("Last hour", Span::Hour), ("Last day", Span::Day)] {
        let peak = way.peak_messages_per_second;
        let peak = peak.map(|it| format!(", peak {} msg/s", notation.count(*span.of(&it))));
        let text = Text::of(sums(scope, span.of(&way.traffic.latest))) + peak;
        if scope.is_cut(span) {
            // A longer span would repeat these figures.
            lines.push(Line::Fact("In all", text + "; " + scope.covered(span)));
            break;
        }
        lines.push(Line::Fact(label, text));
    }
    lines
}

pub(crate) fn sums(scope: &TableScope<'_>, sums: &Count) -> String {
    let noun = match sums.messages {
        0 => return "nothing".to_owned(),
        1 => "message",
        _ => "messages",
    };
    format!(
        "{} in {} {noun}, {} over the limit",
        scope.notation.bytes(sums.bytes),
        scope.notation.count(sums.messages),
        scope.notation.count(sums.refused)
    )
}

pub(crate) fn rates(scope: &TableScope<'_>, bytes: f64, messages: f64) -> String {
    let messages = scope.notation.message_rate(messages);
    format!("{}, {messages} msg/s", scope.notation.byte_rate(bytes))
}

pub(crate) const SELECTOR: &str = "Selector";
const ALL_CLIENTS: &str = "It matches all clients of this user.";
const INCOMPLETE: &str = "A table was full, so these figures may be too low.";
const UNSEEN: &str = "With MQTT 5.0 or AMQP 1.0, it is told its limit, so its library may hold back a larger message; see --no-advertise.";
