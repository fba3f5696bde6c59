//! The page for one team: `/for/SELECTORS/`, and `refusals.json` below it.
//!
//! A web server in front maps each login to one path, so nothing of another team may be in an answer. `members` decides
//! whose a message is, and `view` copies the team's part of the records and of the observed sizes. The answers are made
//! only from that copy. `markup` renders it, with the sentences of `explanation`.

mod explanation;
mod markup;
mod members;
#[cfg(test)]
mod tests;
mod view;

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::CONTENT_SECURITY_POLICY;
use hyper::{Response, StatusCode, Uri};

use self::members::Team;
use self::view::{TeamRefusals, limits_met};
use super::live::facts::{Facts, MEMORY_SHORT, filter_in, search_in_turn};
use super::shared::text::json_text;
use crate::services::Services;
use crate::sockets::admin::http::{found, text};

/// The beginning of the path of each team.
pub(crate) const PREFIX: &str = "/for/";

/// Answers a request for a path that begins with [`PREFIX`].
pub(crate) async fn respond(uri: Uri, facts: Facts) -> Response<Full<Bytes>> {
    let answer = search_in_turn(move || answer(&uri, &facts.services)).await;
    answer.unwrap_or_else(|_| text(StatusCode::SERVICE_UNAVAILABLE, "cannot make the page"))
}

fn answer(uri: &Uri, services: &Services) -> Response<Full<Bytes>> {
    // The path is split before it is decoded, and is never normalized. So no text behind a team's path changes the team.
    let path = uri.path().strip_prefix(PREFIX).unwrap_or_default();
    let Some((selectors, file @ ("" | RECORDS_FILE))) = path.split_once('/') else {
        return text(StatusCode::NOT_FOUND, WRONG_PATH);
    };
    let team = match Team::parse(selectors) {
        Ok(team) => team,
        Err(fault) => return text(StatusCode::NOT_FOUND, fault),
    };

    let records = services.refusals.records();
    if services.memory.lacks_room_for(records.json_len()) {
        return text(StatusCode::SERVICE_UNAVAILABLE, MEMORY_SHORT);
    }

    let filter = filter_in(uri);
    let refusals = TeamRefusals::find(&team, records.list(), filter.trim());
    if file == RECORDS_FILE {
        return found("application/json", json_text(&refusals));
    }

    let page = markup::page(&refusals, &limits_met(&team, services));
    let mut response = found("text/html; charset=utf-8", page.into_string());
    let headers = response.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, markup::content_security_policy());
    response
}

const RECORDS_FILE: &str = "refusals.json";
const WRONG_PATH: &str = "not found; a team's path ends with a slash, as in /for/vhost:shop/, and a slash in a name is written as %2F";
