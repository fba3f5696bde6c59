//! The live page: one HTML document, and the facts as JSON.
//!
//! The page has no login, so it is off by default. Pages of other sites cannot read it through the operator's
//! browser: the Host header must contain an IP address or `localhost`, which prevents DNS rebinding, and no
//! other origin is allowed.

mod document;
#[cfg(test)]
mod filter_cases;
#[cfg(test)]
mod types;

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HOST, HeaderName, HeaderValue, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS,
};
use hyper::{Method, Request, Response, StatusCode};
use tokio::net::TcpListener;

use crate::sockets::admin::http::{self, found, method_not_allowed, text};
use crate::tools::live::facts::{Facts, LiveQuestion, filter_in};
use crate::tools::report::collect::Suggestion;
use crate::tools::team;

/// Serves the page until the task ends.
pub(crate) async fn serve_facts(listener: TcpListener, facts: Facts) {
    let policy = document::content_security_policy();
    http::serve(listener, move |request| {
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
    })
    .await;
}

async fn respond<B>(request: &Request<B>, facts: Facts) -> Response<Full<Bytes>> {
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
        "/records.json" => match facts.answer_search(filter_in(request.uri())).await {
            Ok(json) => found("application/json", json),
            Err(_) => text(StatusCode::SERVICE_UNAVAILABLE, "cannot search the records"),
        },
        path if path.starts_with(team::PREFIX) => team::respond(request.uri().clone(), facts).await,
        _ => text(StatusCode::NOT_FOUND, "not found"),
    }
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
