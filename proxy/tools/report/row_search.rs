//! Searches all clients and users of a running sizegate. A report lists only the heaviest rows, so the
//! [terms](super::search) of a report cannot find the others.

use std::collections::HashSet;
use std::sync::Arc;

use policy::{Policy, SelectorKind};
use serde::{Deserialize, Serialize};

use super::collect::name;
use super::marks::NO_USER;
use super::observed::Observed;
use super::search::{of_name, terms};
use super::timeline::TrafficRate;
use super::wanted::{Match, Wanted};
use crate::services::traffic::{
    ByDirection, Count, Finding, FurtherMatches, Latest, RowNames, TimelineCopy,
};

/// The rows that match a filter, but that the report does not list.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct FurtherRows {
    pub(crate) filter: String,
    pub(crate) users: FurtherSums,
    pub(crate) clients: FurtherSums,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct FurtherSums {
    pub(crate) rows: usize,
    /// These three describe the exact matches.
    #[cfg_attr(test, ts(type = "ByDirection<Latest<Count>>"))]
    pub(crate) counts: ByDirection<Latest<Count>>,
    #[cfg_attr(test, ts(type = "ByDirection<TrafficRate>"))]
    pub(crate) now: ByDirection<TrafficRate>,
    pub(crate) is_lower_bound: Latest<bool>,
}

impl FurtherSums {
    pub(crate) fn new(matches: FurtherMatches, timeline: &TimelineCopy) -> Self {
        Self {
            rows: matches.rows,
            counts: matches.counts,
            now: ByDirection::new(|way| TrafficRate::of(*matches.recent.of(way), timeline)),
            is_lower_bound: matches.is_partial,
        }
    }
}

/// Leaves only the clients that a filter finds, and the users that it or one of these names.
pub(crate) fn keep_matches(observed: &mut Observed, filter: &str, policy: &Arc<Policy>) {
    let find = finder(filter, policy);
    observed.clients.retain(|row| {
        let names = row.names().map(|it| RowNames::Client(it, row.sums.peer));
        names.and_then(&find).is_some()
    });
    let users = observed.clients.iter().map(|row| &row.sums.client.user);
    let users = HashSet::<_>::from_iter(users.map(|name| name.as_deref().unwrap_or_default()));
    observed.users.retain(|row| {
        let names = row.names().map(|it| RowNames::User(it));
        users.contains(&*row.name) || names.and_then(&find).is_some()
    });
}

/// Compares a filter with the same names that the views do, once a row is listed.
pub(crate) fn finder<'a>(
    filter: &str,
    policy: &'a Arc<Policy>,
) -> impl Fn(RowNames<'_>) -> Option<Finding> + use<'a> {
    let wanted = Wanted::new(filter);
    // The last label is that for all other clients.
    let has_groups = policy.group_labels().len() > 1;
    move |row| {
        let own = match row {
            RowNames::User(note) => {
                let user = note.client.user.as_deref().unwrap_or(NO_USER);
                let vhost = terms(SelectorKind::Vhost, &note.client.vhost);
                Vec::from_iter(terms(SelectorKind::User, [user]).chain(vhost))
            }
            RowNames::Client(note, peer) => {
                let limits = has_groups.then(|| note.limits(policy));
                let group = terms(
                    SelectorKind::Group,
                    limits.as_ref().and_then(|it| it.group()),
                );
                let names = of_name(&name(note.client.clone(), peer));
                Vec::from_iter(names.into_iter().chain(group))
            }
        };
        match wanted.compare(own) {
            Match::Exact => Some(Finding::Exact),
            Match::Partial | Match::Shortened => Some(Finding::Similar),
            Match::Missing => None,
        }
    }
}
