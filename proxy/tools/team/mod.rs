//! The page for one team: `/for/SELECTORS/`, and `refusals.json` below it.
//!
//! A web server in front maps each login to one path, so nothing of another team may be in an answer. The answers are made
//! only from the copies of `records` and `limits`.
//!
//! | module | job |
//! | --- | --- |
//! | `members` | decides whose a message is, and which texts of the operator a team may see |
//! | `records` | finds the team's records, and streams them as JSON |
//! | `limits` | applies the rules in force to the team's clients |
//! | `markup`, `explanation` | render the page |

mod explanation;
mod limits;
mod markup;
mod members;
mod records;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use hyper::header::CONTENT_SECURITY_POLICY;
use hyper::{Response, StatusCode, Uri};

use self::limits::limits_in_force;
use self::members::Team;
use self::records::TeamRecords;
use super::live::facts::{filter_in, search_in_turn};
use crate::services::Services;
use crate::sockets::admin::http::{Body, found, streamed, text};

/// The beginning of the path of each team.
pub(crate) const PREFIX: &str = "/for/";

/// Answers a request for a path that begins with [`PREFIX`].
pub(crate) async fn respond(uri: &Uri, services: Arc<Services>) -> Response<Body> {
    // The path is split before it is decoded, and is never normalized. So no text behind a team's path changes the team.
    let path = uri.path().strip_prefix(PREFIX).unwrap_or_default();
    let Some((selectors, file @ ("" | RECORDS_FILE))) = path.split_once('/') else {
        return text(StatusCode::NOT_FOUND, WRONG_PATH);
    };
    let (team, filter) = match (Team::parse(selectors), filter_in(uri)) {
        (Ok(team), Ok(filter)) => (team, filter),
        (Err(fault), _) => return text(StatusCode::NOT_FOUND, fault),
        (_, Err(fault)) => return text(StatusCode::BAD_REQUEST, fault),
    };

    let wants_json = file == RECORDS_FILE;
    let answer = search_in_turn(move || {
        let records = TeamRecords::find(team, filter.trim(), &services);
        if wants_json {
            return streamed("application/json", records.into_json(services));
        }

        let page = markup::page(&records, &limits_in_force(&records.team, &services));
        let mut response = found("text/html; charset=utf-8", page.into_string());
        let headers = response.headers_mut();
        headers.insert(CONTENT_SECURITY_POLICY, markup::content_security_policy());
        response
    });
    answer
        .await
        .unwrap_or_else(|_| text(StatusCode::SERVICE_UNAVAILABLE, "cannot make the page"))
}

const RECORDS_FILE: &str = "refusals.json";
const WRONG_PATH: &str = "not found; a team's path ends with a slash, as in /for/vhost:shop/, and a slash in a name is written as %2F";
