//! Finds the observed clients that a new line of `--deny` would shut out.

use std::collections::BTreeSet;
use std::net::IpAddr;

use gate::internal::{denials, denying_rule, split_user};
use gate::policy::{AddressSyntax, Identity, Policy};
use serde::Serialize;

use super::change::Change;
use crate::names::ClientKey;
use crate::tools::shared::observed::Observed;
use crate::traffic::{MOST_CLIENTS, Peaks};

/// A client that may log in today, and would be denied.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct DeniedClient<'a> {
    pub(super) rule: String,
    pub(super) user: Option<&'a str>,
    pub(super) client: Option<&'a str>,
    pub(super) vhost: Option<&'a str>,
    pub(super) peer: IpAddr,
}

/// The clients of one process that the change would deny.
pub(super) fn clients<'a>(change: &Change, observed: &'a Observed) -> BTreeSet<DeniedClient<'a>> {
    let rows = observed.clients.iter().map(|row| {
        let noted = Peaks::sightings(&row.peaks).next();
        let syntax = noted.map(|sighting| sighting.note.syntax);
        (&row.sums.client, row.sums.peer, syntax)
    });
    let notes = observed.notes();
    let notes = notes.map(|note| (&note.client, note.peer, Some(note.syntax)));

    let denied = rows.chain(notes).filter_map(|(names, peer, syntax)| {
        let rule = |policy| rule_for(policy, names, peer, syntax);
        if !change.now.is_dry_run() && rule(change.now.judge.policy()).is_some() {
            return None;
        }
        Some(DeniedClient {
            rule: rule(change.then.judge.policy())?.to_owned(),
            user: names.user.as_deref(),
            client: names.client.as_deref(),
            vhost: names.vhost.as_deref(),
            peer,
        })
    });
    denied.collect()
}

/// The rules that are not enforced today.
pub(super) fn new_rules(change: &Change) -> BTreeSet<&str> {
    let [now, then] = [&change.now, &change.then].map(|limits| {
        let all = denials(limits.judge.policy()).into_iter();
        BTreeSet::from_iter(all.flat_map(|it| it.usage()).map(|(rule, _)| &*rule.text))
    });
    match change.now.is_dry_run() {
        true => then,
        false => &then - &now,
    }
}

/// Why further clients may be denied.
pub(super) fn doubt(change: &Change, observed: &Observed) -> Option<&'static str> {
    let doubt = match observed.clients.len() {
        MOST_CLIENTS.. => {
            "The table of clients is full, so --deny may match clients that are not listed."
        }
        _ => {
            "Clients that have had no message are not known by name, and --deny may match them too."
        }
    };
    (!new_rules(change).is_empty()).then_some(doubt)
}

fn rule_for<'p>(
    policy: &'p Policy,
    names: &ClientKey,
    peer: IpAddr,
    syntax: Option<AddressSyntax>,
) -> Option<&'p str> {
    let who = Identity {
        peer: Some(peer),
        vhost: names.vhost.as_deref(),
        user: names.user.as_deref(),
        client: names.client.as_deref(),
    };
    // Most AMQP clients have a vhost, and most MQTT clients have none.
    let syntax = syntax.unwrap_or(match who.vhost {
        Some(_) => AddressSyntax::Name,
        None => AddressSyntax::Topic,
    });
    denying_rule(policy, &who, split_user(&who, syntax), syntax)
}
