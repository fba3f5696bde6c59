//! Finds the one client of a user that has caused an entry.
//!
//! A fleet shares its user, so a rule for the user of an entry would hit all of its devices. An entry names a client only
//! if that client has caused all of it. Its `name` and its `row` stay those of the user, because scripts read them.
//!
//! Anybody can claim the names in a login that the broker has refused, so such an entry leads to no client's details. A
//! denial or a hold does, because its rule applies to the claimed names.

use std::collections::BTreeSet;

use policy::Direction;

use super::{Attention, Concern};
use crate::services::traffic::MOST_MESSAGES;
use crate::tools::report::links::{is_row_of, linked};
use crate::tools::report::marks::Closeness;
use crate::tools::report::roster::Member;
use crate::tools::report::{GroupDirection, GroupReport, Report};
use crate::tools::shared::text::AFTER_USER;

/// The rows of the clients of one user, or of its part for one vhost.
pub(super) struct Fleet<'a> {
    report: &'a Report,
    user: &'a str,
    direction: Direction,
    rows: &'a [Member<'a>],
}

impl<'a> Fleet<'a> {
    pub(super) fn new(
        report: &'a Report,
        user: &'a str,
        direction: Direction,
        rows: &'a [Member<'a>],
    ) -> Self {
        Self {
            report,
            user,
            direction,
            rows,
        }
    }

    /// Adds the client to an entry about sizes, if it has only one.
    pub(super) fn name_client(&self, entry: &mut Attention) {
        if let Concern::Refused | Concern::DryRun = entry.kind {
            entry.several_clients |= self.has_several_refused(entry);
        }

        let found = match entry.kind {
            Concern::Refused | Concern::DryRun => self.refused_client(entry),
            Concern::TooLow | Concern::Near => self.tight_client(entry),
            Concern::Problem => None,
        };
        if let Some((id, row)) = found.filter(|(id, _)| *id != self.user) {
            entry.who = Some(format!("{}{AFTER_USER}{id}", self.user));
            entry.client_row = row;
        }
    }

    /// Whether the rows or the list of refusals show two clients with a part in an entry.
    fn has_several_refused(&self, entry: &Attention) -> bool {
        let is_refused = |row: &GroupReport| over_limit(row.way(self.direction), entry.kind) > 0;
        let listed = linked(&self.report.oversized, &entry.refusals).map(|it| &it.message.client);
        let names = BTreeSet::from_iter(listed.map(|client| (&client.client, &client.vhost)));
        names.len() > 1 || self.rows.iter().filter(|(_, row)| is_refused(row)).count() > 1
    }

    /// The id and the row of the client with all refusals. The list of refusals and the rows may each lack it.
    fn refused_client(&self, entry: &Attention) -> Option<(&'a str, Option<usize>)> {
        let counted = |row: &GroupReport| over_limit(row.way(self.direction), entry.kind);
        let mut rows = self.rows.iter().filter(|(_, row)| counted(row) > 0);
        let (row, None) = (rows.next().copied(), rows.next()) else {
            return None;
        };

        let listed = entry.refusals.iter();
        let listed = Vec::from_iter(listed.filter_map(|&at| self.report.oversized.get(at)));
        let first = listed.first().map(|it| &it.message.client);
        let is_of_one = listed.iter().map(|it| &it.message.client).all(|client| {
            first.is_some_and(|it| (&it.client, &it.vhost) == (&client.client, &client.vhost))
                && row.is_none_or(|(_, row)| is_row_of(row, client))
        });

        // If both lists lack rows, they may lack another client. Then only the count can rule that out.
        let has_room = self.report.oversized.len() < MOST_MESSAGES || self.report.has_all_clients();
        let messages =
            linked(&self.report.oversized, &entry.refusals).map(|it| it.message.messages);
        let of_row = row.map_or(0, |(_, row)| counted(row));
        let has_all = messages.fold(0, u64::saturating_add).max(of_row) >= entry.count;
        if !is_of_one || !(has_room || has_all) {
            return None;
        }

        let Some(client) = first else {
            let (at, row) = row?;
            return Some((row.client.as_deref()?, Some(at)));
        };
        // After a restart or an hour, a row may count none of its listed refusals.
        let row = self.rows.iter().find(|(_, row)| is_row_of(row, client));
        Some((client.client.as_deref()?, row.map(|(at, _)| *at)))
    }

    /// The id and the row of the only client that is near its limit, or whose limit is too low.
    fn tight_client(&self, entry: &Attention) -> Option<(&'a str, Option<usize>)> {
        let mut tight = self.rows.iter().filter(|(_, row)| {
            let way = row.way(self.direction);
            match way.standing {
                Some(Closeness::Near) => entry.kind == Concern::Near,
                Some(Closeness::Over) => entry.kind == Concern::TooLow && !way.largest_was_over,
                None => false,
            }
        });
        let (Some(&(at, row)), None) = (tight.next(), tight.next()) else {
            return None;
        };

        // The sender of the entry's message may have lost its row.
        let is_sender = row.way(self.direction).largest == entry.largest.as_ref()?.size;
        is_sender.then_some((row.client.as_deref()?, Some(at)))
    }
}

/// The messages of the last hour that were refused, or that a dry run has forwarded. A snapshot has only their sum.
fn over_limit(way: &GroupDirection, kind: Concern) -> u64 {
    let both = way.traffic.latest.hour.oversized();
    match (way.denied_for_size(), kind) {
        (None, _) => both,
        (Some(denied), Concern::Refused) => denied,
        (Some(denied), _) => both.saturating_sub(denied),
    }
}
