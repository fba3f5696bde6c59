//! The live page: one HTML document, and the facts as JSON.
//!
//! The page sends its `question`, and gets an `answer` with all words and figures, from the terminal's `tables`. Its scripts
//! only draw that, and sort a table when the reader asks. `/live.json` has the report for other scripts.
//!
//! The page has no login, so it is off by default. Pages of other sites cannot read it through the operator's
//! browser: the Host header must contain an IP address or `localhost`, which prevents DNS rebinding, and no
//! other origin is allowed.

mod answer;
mod blocks;
mod columns;
mod details;
mod document;
mod histogram;
#[cfg(test)]
pub(crate) mod made_up;
mod overview;
mod question;
mod tabs;
mod timeline;
#[cfg(test)]
mod types;

use hyper::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HOST, HeaderName, HeaderValue, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS,
};
use hyper::{Method, Request, Response, StatusCode};
use tokio::net::TcpListener;

use self::answer::Answer;
use self::question::PageQuestion;
use crate::services::blocking::{BlockingError, Turns};
use crate::sockets::admin::http::{self, Body, found, method_not_allowed, text};
use crate::tools::live::facts::{Facts, LiveQuestion};
use crate::tools::report::collect::Suggestion;
use crate::tools::shared::text::json_text;
use crate::tools::team;

/// Serves the page until the task ends.
pub(crate) async fn serve_facts(listener: TcpListener, facts: Facts) {
    let policy = document::content_security_policy();
    http::serve(
        listener,
        |_| false,
        move |request| {
            let (facts, policy) = (facts.clone(), policy.clone());
            async move {
                let mut response = respond(&request, facts).await;
                let headers = response.headers_mut();
                headers.entry(CONTENT_SECURITY_POLICY).or_insert(policy);
                for (name, value) in HEADERS {
                    headers.insert(name, HeaderValue::from_static(value));
                }
                response
            }
        },
    )
    .await;
}

async fn respond<B>(request: &Request<B>, facts: Facts) -> Response<Body> {
    if !request.headers().get(HOST).is_some_and(http::is_address) {
        return text(
            StatusCode::FORBIDDEN,
            "open this page by the IP address of its host, or as localhost",
        );
    }
    if request.method() != Method::GET {
        return method_not_allowed("GET");
    }

    match request.uri().path() {
        "/" => found("text/html; charset=utf-8", document::html()),
        "/live.json" => {
            let suggestion = match request.uri().query() {
                Some("suggestion=no") => Suggestion::Omitted,
                _ => Suggestion::Included,
            };
            match facts.answer(LiveQuestion::Report(suggestion)).await {
                Ok(json) => found("application/json", json),
                Err(_) => text(StatusCode::SERVICE_UNAVAILABLE, "cannot make the report"),
            }
        }
        "/page.json" => match PageQuestion::of(request.uri()) {
            Ok(question) => match answer(facts, question).await {
                Ok(json) => found("application/json", json),
                Err(_) => text(StatusCode::SERVICE_UNAVAILABLE, "cannot make the report"),
            },
            Err(fault) => text(StatusCode::BAD_REQUEST, fault),
        },
        path if path.starts_with(team::PREFIX) => {
            team::respond(request.uri(), facts.services).await
        }
        _ => text(StatusCode::NOT_FOUND, "not found"),
    }
}

/// One answer is made at a time, because that of a large site takes several MiB.
async fn answer(facts: Facts, question: PageQuestion) -> Result<String, BlockingError> {
    // A filter must not wait for a silent broker. The next answer has the result.
    let checked = facts.clone();
    tokio::spawn(async move { checked.check_brokers().await });

    // The searches of teams have other turns, so that they cannot delay the operator.
    static ANSWERS: Turns = Turns::new();
    ANSWERS
        .run(move || {
            let found = question
                .searches()
                .map(|filter| filter.map(|filter| facts.search(&filter)));
            let report = facts.report_for(&[&question.query.filter, &question.row_in_details()]);
            let answer = Answer::new(&report, &question, &found);
            json_text(&answer)
        })
        .await
}

const HEADERS: [(HeaderName, &str); 4] = [
    (CACHE_CONTROL, "no-store"),
    (REFERRER_POLICY, "no-referrer"),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (
        HeaderName::from_static("cross-origin-resource-policy"),
        "same-origin",
    ),
];
