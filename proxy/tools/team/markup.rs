//! Draws a team's page. It has no script, and only relative links, so it works below any path of a web server.
//!
//! maud escapes each value. Each text of a peer is in a `bdi` element, so a right-to-left name cannot reorder its line.

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::BASE64;
use hyper::header::HeaderValue;
use maud::{DOCTYPE, Html, html};
use policy::VerdictKind;

use super::RECORDS_FILE;
use super::explanation::{exact_size, explain};
use super::limits::{Applied, Concerned, Restriction, SeenMessage, TeamLimits};
use super::records::{MAX_SHOWN, TeamRecords};
use crate::services::telemetry::records::{Record, Timestamp};
use crate::settings::cli::subcommands::MAX_FILTER;
use crate::tools::live::facts::FILTER;
use crate::tools::report::records::{caveat, latest_gaps, to_the_second};
use crate::tools::shared::text::printable;

pub(super) fn page(refusals: &TeamRecords, limits: &TeamLimits) -> Html {
    let team = refusals.team.to_string();
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "Refusals for " (printable(&team)) " · sizegate" }
                style { (Html::from_already_escaped(style())) }
            }
            body {
                header {
                    h1 { "Refusals for " (name(&team)) }
                    p.quiet {
                        "sizegate keeps oversized messages away from your broker. "
                        a href="#limits" { "See your limits" } "."
                    }
                    (search(&refusals.filter))
                }
                main {
                    section #refusals { (refusal_list(refusals)) }
                    section #limits { (limit_list(limits)) }
                }
            }
        }
    }
}

/// Allows the page's own style and its search, and nothing else.
pub(super) fn content_security_policy() -> HeaderValue {
    let hash = BASE64.encode(digest(&SHA256, style().as_bytes()).as_ref());
    let policy = format!(
        "default-src 'none'; style-src 'sha256-{hash}'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
    );
    HeaderValue::try_from(policy).expect("the policy is plain text")
}

fn search(filter: &str) -> Html {
    html! {
        form role="search" {
            label for=(FILTER) { "Message id, correlation id, address, user or client" }
            input id=(FILTER) name=(FILTER) type="search" maxlength=(MAX_FILTER) value=(filter);
            button { "Search" }
            @if !filter.is_empty() { a href="./" { "Show all" } }
        }
    }
}

fn refusal_list(refusals: &TeamRecords) -> Html {
    let (matches, filter) = (refusals.numbers.len(), &refusals.filter);
    let encoded = String::from_iter(form_urlencoded::byte_serialize(filter.as_bytes()));
    let json = format!("{RECORDS_FILE}?{FILTER}={encoded}");
    let quoted = format!("\u{2068}\"{}\"\u{2069}", printable(filter));
    let caveat = refusals
        .first
        .first()
        .and_then(|it| caveat(it, filter, &quoted));

    html! {
        @if let Some(caveat) = &caveat { p.card { strong { (caveat) } } }
        h2 {
            @match matches {
                0 => "No record",
                1 => "1 record",
                several => { (several) " records" }
            }
            @if !filter.is_empty() { @if caveat.is_some() { " similar to " } @else { " for " } (name(filter)) }
        }
        p.quiet {
            "The records are complete since " (time(refusals.complete_since)) ". "
            @for gap in latest_gaps(&refusals.gaps) {
                "Some may be missing in the gap from " (time(gap.from)) " to " (time(gap.until))
                ", because " (gap.cause.explanation()) ". "
            }
            @if matches > MAX_SHOWN { "This page shows " (MAX_SHOWN) " of them, so search for the others. " }
            a href=(json) { "Get them as JSON" } "."
        }
        @if matches == 0 {
            p.card {
                "If a message is missing, note that your library may have withheld it, because it knew the limit. "
                "If the broker never accepted its login, only the operator has its record. "
                @if !refusals.has_any { "The name in the title must be exact, also in its capitals and slashes." }
            }
        }
        @for record in &refusals.first { (refusal(record)) }
    }
}

fn refusal(record: &Record) -> Html {
    let (sender, message) = (&record.sender, &record.message);
    let explanation = explain(record);
    let title = [
        &message.message_id,
        &message.correlation_id,
        &message.address,
    ];
    let title = title.into_iter().flatten().find(|text| !text.is_empty());

    let peer = sender.peer.ip().to_canonical().to_string();
    let facts = [
        ("Message id", message.message_id.as_deref()),
        ("Correlation id", message.correlation_id.as_deref()),
        ("Address", message.address.as_deref()),
        ("Vhost", sender.vhost.as_deref()),
        ("User", sender.user.as_deref()),
        ("Client", sender.client.as_deref()),
        ("IP address", Some(&*peer)),
        ("Limit set by", record.event.rule.as_deref()),
    ];

    html! {
        article.card {
            h3 {
                @match record.event.verdict {
                    VerdictKind::WouldDeny => span.passed { "Forwarded" },
                    VerdictKind::Denied => span.refused { "Refused" },
                    VerdictKind::Allowed => span.refused { "Lost" },
                }
                " " (name(title.map_or(if record.messages > 1 { "messages" } else { "a message" }, String::as_str)))
            }
            p.quiet {
                (time(record.timestamp))
                @if record.messages > 1 { ", " (record.messages) " messages" }
            }
            p { (explanation.cause) }
            p { strong { "What to do: " } (explanation.advice) }
            dl {
                @for (term, value) in facts {
                    @if let Some(value) = value.filter(|text| !text.is_empty()) {
                        dt { (term) } dd { (name(value)) }
                    }
                }
            }
        }
    }
}

fn limit_list(limits: &TeamLimits) -> Html {
    html! {
        h2 { "Your limits" }
        p.quiet {
            "These rules are in force now. One that also concerns other teams appears once a client of yours has met it. "
            "The largest messages are samples."
            @if limits.len() > MAX_SHOWN { " This page shows " (MAX_SHOWN) " of your " (limits.len()) " limits." }
        }
        @for (applied, concerned) in limits.iter().take(MAX_SHOWN) { (limit(applied, concerned)) }
    }
}

fn limit(applied: &Applied, concerned: &Concerned) -> Html {
    let effect = match (&applied.restriction, applied.is_trial) {
        (Restriction::Denied, _) => "The operator keeps these clients out, so their login fails.",
        (_, true) => {
            "This is a trial. sizegate does not enforce it yet, and only notes what exceeds it."
        }
        (Restriction::Rate { refuses: true, .. }, _) => "Further messages are refused.",
        (Restriction::Rate { .. }, _) => "Further messages are delayed.",
        _ => "",
    };
    let names = &concerned.names;

    html! {
        article.card {
            h3 {
                @if applied.is_trial { span.passed { "Trial" } " " }
                @match &applied.restriction {
                    Restriction::Denied => span.refused { "Denied" },
                    Restriction::Send(u64::MAX) => "Send without a limit",
                    Restriction::Send(limit) => { "Send up to " (exact_size(*limit)) }
                    Restriction::Receive(limit) => { "Receive up to " (exact_size(*limit)) }
                    Restriction::Rate { rate, .. } => { "Send at a rate of up to " (rate) }
                    Restriction::Connections(most) => { "Connections: up to " (most) }
                }
            }
            @if !effect.is_empty() { p { (effect) } }
            dl {
                dt { "Applies to" }
                dd {
                    @for (at, own) in names.iter().take(MAX_NAMES).enumerate() { @if at > 0 { ", " } (name(own)) }
                    @if names.len() > MAX_NAMES { ", " (names.len() - MAX_NAMES) " more" }
                    @if concerned.has_others { @if !names.is_empty() { ", and " } "each client without a rule of its own" }
                }
                dt { "Set by" } dd { (name(&applied.rule)) }
                @if let Some(message) = &concerned.largest_within { dt { "Largest that fits" } dd { (seen(message)) } }
                @if let Some(message) = &concerned.largest_over { dt { "Largest over it" } dd { (seen(message)) } }
            }
        }
    }
}

fn seen(message: &SeenMessage) -> Html {
    html! {
        (exact_size(message.size))
        @if !message.address.is_empty() { " to " (name(&message.address)) }
    }
}

fn name(text: &str) -> Html {
    html! { bdi { (printable(text)) } }
}

fn time(time: Timestamp) -> Html {
    let exact = to_the_second(time);
    html! { time datetime=(exact) { (exact.replace('T', " ").replace('Z', " UTC")) } }
}

fn style() -> String {
    // A checkout may have CRLF, but a browser hashes the text with LF.
    include_str!("style.css").replace('\r', "")
}

/// The most users that one limit names.
const MAX_NAMES: usize = 40;
