//! The names, the selector and the traffic of one user or client, with which its details begin.

use super::details::{Fact, Part, Title, Way};
use super::peak::Peak;
use super::traffic::over_limit;
use super::{TableScope, UNAVAILABLE};
use crate::services::traffic::Count;
use crate::tools::report::selector::{INSTEAD, RowSelector};
use crate::tools::report::{GroupDirection, GroupReport};
use crate::tools::shared::rich::{RowKind, Text};
use crate::tools::top::headings::{FROM, LARGEST, NOW, RECEIVED, SENT, USER, VHOST};
use crate::tools::top::query::Span;

pub(crate) fn profile<'a>(scope: &TableScope<'_>, group: &GroupReport) -> Vec<Part<'a>> {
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

    let mut facts = vec![
        Fact::Named(USER.name, user.unwrap_or_else(|| "none".into())),
        Fact::Named("Client id", group.client.as_ref().into()),
        Fact::Named(VHOST.name, Text::joined(&group.vhosts, ", ")),
        Fact::Named(FROM.name, Text::joined(origin, ", ")),
        Fact::Named("Denied by", denial.into()),
    ];
    facts.extend(selector(group));
    let incomplete = group.is_lower_bound.day.then_some(INCOMPLETE);
    facts.push(Fact::Named("Incomplete", incomplete.into()));

    let mut sent = way(scope, SENT.name, &group.sent);
    let unseen = group.may_withhold.then_some(UNSEEN);
    sent.facts.push(Fact::Named("Unseen", unseen.into()));
    let received = way(scope, RECEIVED.name, &group.received);
    vec![Part::Facts(facts), Part::Ways([sent, received])]
}

fn selector(group: &GroupReport) -> Option<Fact> {
    Some(match group.selector.as_ref()? {
        RowSelector::Selector(text) => {
            let mut uses =
                vec!["for --limit SELECTOR=SIZE, --rate SELECTOR=RATE or --deny SELECTOR"];
            uses.extend(group.client.is_none().then_some(ALL_CLIENTS));
            Fact::Selector(text.clone(), uses)
        }
        RowSelector::NoSelector(why) => {
            Fact::Named(SELECTOR, format!("None. {why} {INSTEAD}").into())
        }
    })
}

fn way(scope: &TableScope<'_>, name: &'static str, way: &GroupDirection) -> Way {
    let notation = scope.notation;
    let limit = match way.traffic.limit {
        0 => Text::of("none"),
        limit => {
            Text::of(notation.limit(limit)) + ", set by " + RowKind::Rule.link(&way.traffic.rule)
        }
    };
    let is_idle = way.largest == 0 && way.traffic.latest.day.messages == 0;
    Way {
        title: Title(name, is_idle.then_some(": nothing").into()),
        limit,
        facts: if is_idle {
            Vec::new()
        } else {
            traffic(scope, way)
        },
    }
}

fn traffic(scope: &TableScope<'_>, way: &GroupDirection) -> Vec<Fact> {
    let notation = scope.notation;
    let mut facts = Vec::new();
    let peak = Peak::of_way(way);
    let address = way.largest_address.as_ref().map(|it| format!(", to {it}"));
    facts.push(Fact::Named(LARGEST.name, peak.in_words(notation) + address));
    let now = way
        .now
        .map(|it| rates(scope, it.bytes_per_second, it.messages_per_second));
    facts.push(Fact::Named(
        NOW.name,
        now.as_deref().unwrap_or(UNAVAILABLE).into(),
    ));

    for (label, span) in [("Last hour", Span::Hour), ("Last day", Span::Day)] {
        let peak = way.peak_messages_per_second;
        let peak = peak.map(|it| format!(", peak {} msg/s", notation.count(*span.of(&it))));
        let text = Text::of(sums(scope, span.of(&way.traffic.latest))) + peak;
        if scope.is_cut(span) {
            // A longer span would repeat these figures.
            facts.push(Fact::Named("In all", text + "; " + scope.covered(span)));
            break;
        }
        facts.push(Fact::Named(label, text));
    }
    facts
}

pub(crate) fn sums(scope: &TableScope<'_>, sums: &Count) -> String {
    let noun = match sums.messages {
        0 => return "nothing".to_owned(),
        1 => "message",
        _ => "messages",
    };
    format!(
        "{} in {} {noun}, {}",
        scope.notation.bytes(sums.bytes),
        scope.notation.count(sums.messages),
        over_limit(scope, *sums)
    )
}

pub(crate) fn rates(scope: &TableScope<'_>, bytes: f64, messages: f64) -> String {
    let messages = scope.notation.message_rate(messages);
    format!("{}, {messages} msg/s", scope.notation.byte_rate(bytes))
}

pub(crate) const SELECTOR: &str = "Selector";
const ALL_CLIENTS: &str = "It matches all clients of this user.";
const INCOMPLETE: &str =
    "sizegate may have dropped its row while it was away, so these figures may be too low.";
const UNSEEN: &str = "With MQTT 5.0 or AMQP 1.0, it is told its limit, so its library may hold back a larger message; see --no-advertise.";
