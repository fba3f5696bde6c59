//! Draws a team's page. It has no script, and only relative links, so it works below any path of a web server.
//!
//! maud escapes each value. Each text of a peer is in a `bdi` element, so a right-to-left name cannot reorder its line.

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::BASE64;
use hyper::header::HeaderValue;
use maud::{DOCTYPE, Html, html};
use policy::Direction;

use super::RECORDS_FILE;
use super::explanation::{exact_size, explain};
use super::view::{LimitMet, SeenMessage, TeamRefusals};
use crate::services::telemetry::{Record, Timestamp};
use crate::tools::live::facts::FILTER;
use crate::tools::report::records::to_the_second;
use crate::tools::shared::text::printable;

pub(super) fn page(refusals: &TeamRefusals<'_>, limits: &[LimitMet]) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "Refusals for " (printable(&refusals.team)) " · sizegate" }
                style { (Html::from_already_escaped(style())) }
            }
            body {
                header {
                    h1 { "Refusals for " (name(&refusals.team)) }
                    p.quiet {
                        "sizegate keeps oversized messages away from your broker. "
                        a href="#limits" { "See your limits" } "."
                    }
                    (search(refusals.filter))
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
            input id=(FILTER) name=(FILTER) type="search" value=(filter);
            button { "Search" }
            @if !filter.is_empty() { a href="./" { "Show all" } }
        }
    }
}

fn refusal_list(refusals: &TeamRefusals<'_>) -> Html {
    let (records, filter) = (&refusals.records, refusals.filter);
    let encoded = String::from_iter(form_urlencoded::byte_serialize(filter.as_bytes()));
    let json = format!("{RECORDS_FILE}?{FILTER}={encoded}");

    html! {
        h2 {
            @match records.len() {
                0 => "No record",
                1 => "1 record",
                several => { (several) " records" }
            }
            @if !filter.is_empty() { " for " (name(filter)) }
        }
        p.quiet {
            "The records are complete since " (time(refusals.complete_since)) ". "
            @if records.len() > MAX_SHOWN { "This page shows the first " (MAX_SHOWN) ", so search for the others. " }
            a href=(json) { "Get them as JSON" } "."
        }
        @if records.is_empty() {
            p.card {
                "If a message is missing, note that two kinds of refusals have no record here. "
                "Your library may have withheld the message, because it knew the limit. "
                "Or an MQTT client may have sent it before the broker had accepted its login, and then the operator has the record."
            }
        }
        @for record in records.iter().take(MAX_SHOWN) { (refusal(record)) }
    }
}

fn refusal(record: &Record) -> Html {
    let (context, message) = (&record.context, &record.message);
    let explanation = explain(record);
    let title = [
        &message.message_id,
        &message.correlation_id,
        &message.address,
    ];
    let title = title.into_iter().flatten().find(|text| !text.is_empty());

    let peer = context.peer.ip().to_canonical().to_string();
    let facts = [
        ("Message id", message.message_id.as_deref()),
        ("Correlation id", message.correlation_id.as_deref()),
        ("Address", message.address.as_deref()),
        ("Vhost", context.vhost.as_deref()),
        ("User", context.user.as_deref()),
        ("Client", context.client.as_deref()),
        ("IP address", Some(&*peer)),
        ("Limit set by", Some(&*context.rule)),
    ];

    html! {
        article.card {
            h3 {
                @if explanation.has_passed { span.passed { "Passed" } } @else { span.refused { "Refused" } }
                " " (name(title.map_or("a message", String::as_str)))
            }
            p.quiet {
                (time(record.timestamp))
                @if record.messages > 1 { ", " (record.messages) " equal messages" }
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

fn limit_list(limits: &[LimitMet]) -> Html {
    html! {
        h2 { "Your limits" }
        p.quiet {
            @if limits.is_empty() {
                "sizegate has no sample of your messages yet, so it cannot tell which limits apply."
            } @else {
                "These limits apply to the messages that sizegate has sampled. On a busy site, a larger message may be missing."
            }
        }
        @for met in limits {
            article.card {
                h3 {
                    @match (met.direction, met.limit) {
                        (Direction::ToBroker, 0) => "Send without a limit",
                        (Direction::ToBroker, limit) => { "Send up to " (exact_size(limit)) }
                        (Direction::ToClient, limit) => { "Receive up to " (exact_size(limit)) }
                    }
                }
                dl {
                    dt { "Set by" } dd { (name(&met.rule)) }
                    @if let Some(message) = &met.largest_within { dt { "Largest that fits" } dd { (seen(message)) } }
                    @if let Some(message) = &met.largest_over { dt { "Largest over it" } dd { (seen(message)) } }
                }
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

/// A longer list answers no question, and the search finds the others.
pub(super) const MAX_SHOWN: usize = 50;
