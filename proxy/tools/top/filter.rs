//! Compares a filter with the terms that [`search`](crate::tools::report::search) has given to each row.

use std::collections::HashMap;

use policy::{Direction, SelectorKind};

use super::query::Span;
use crate::tools::report::attention::Attention;
use crate::tools::report::search::{FoundBy, names};
use crate::tools::report::timeline::{BusyLists, BusyReport};
use crate::tools::report::wanted::{Match, Wanted};
use crate::tools::report::{AddressReport, GroupReport, OtherRefusal, Report};

/// A filter, applied to one report. An empty one keeps all rows.
#[derive(Clone, Debug)]
pub(super) struct Filter<'a> {
    report: &'a Report,
    wanted: Wanted,
    /// For each word of the filter, how well it matches each list of terms.
    hits: HashMap<String, Vec<Match>>,
}

/// A table with the traffic of each name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TrafficTable {
    Users,
    Clients,
    Addresses,
}

impl TrafficTable {
    /// As in the report's `full_tables`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Users => "users",
            Self::Clients => "clients",
            Self::Addresses => "addresses",
        }
    }
}

impl<'a> Filter<'a> {
    pub(super) fn new(report: &'a Report, text: &str) -> Self {
        let wanted = Wanted::new(text);
        let hits = wanted
            .words()
            .into_iter()
            .filter(|_| !wanted.is_empty())
            .map(|word| {
                let matches = report
                    .search
                    .terms
                    .iter()
                    .map(|terms| word.compare_terms(terms));
                (word.text.clone(), matches.collect())
            });
        Self {
            report,
            hits: hits.collect(),
            wanted,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.wanted.is_empty()
    }

    pub(super) fn keeps(&self, found_by: &[usize]) -> bool {
        self.compare(found_by, &[]) != Match::Missing
    }

    /// How well it matches a row with these lists of terms, and with some further terms.
    pub(super) fn compare(&self, found_by: &[usize], further: &[String]) -> Match {
        self.wanted.judge(&|word| {
            let hits = self.hits.get(&word.text).map_or(&[][..], Vec::as_slice);
            let listed = found_by.iter().filter_map(|&at| hits.get(at).copied());
            listed.fold(word.compare_terms(further), Match::max)
        })
    }

    /// How well it matches the own names of a user or a client. Only then are the row's figures those that it asks for.
    pub(super) fn own_match(&self, row: &GroupReport) -> Match {
        match self.is_empty() {
            true => Match::Exact,
            false => self.wanted.compare(names(row)),
        }
    }

    /// How well it matches the name, a level or the vhost of an address.
    pub(super) fn address_match(&self, row: &AddressReport) -> Match {
        let vhosts = row.vhosts.iter().map(|it| (SelectorKind::Vhost, it));
        let own = vhosts.chain([(SelectorKind::Address, &row.address)]);
        let own = own.map(|(kind, name)| format!("{kind}:{name}"));
        // A device's name is often one level of its topics.
        let levels = row.address.split('/').map(|level| format!("text:{level}"));
        self.wanted.compare(own.chain(levels))
    }

    /// The first table with the best match of a row's own names.
    pub(super) fn best_table(&self) -> TrafficTable {
        let report = self.report;
        let best_of = |rows| {
            self.groups(rows)
                .into_iter()
                .map(|row| self.own_match(row))
                .max()
        };
        let addresses = self.addresses(&report.by_address).into_iter();
        let of_addresses = addresses.map(|row| self.address_match(row)).max();
        let users = report
            .has_users
            .then(|| (TrafficTable::Users, best_of(&report.by_user)));
        let others = [
            (TrafficTable::Clients, best_of(&report.by_client)),
            (TrafficTable::Addresses, of_addresses),
        ];

        // Of equal ones, `max_by_key` returns the last.
        let tables = users.into_iter().chain(others).rev();
        let best = tables.max_by_key(|(_, best)| best.unwrap_or(Match::Missing));
        best.map_or(TrafficTable::Clients, |(table, _)| table)
    }

    /// The kept rows of a table whose terms are listed beside it.
    pub(super) fn rows<T>(&self, rows: &'a [T], found_by: &[FoundBy]) -> Vec<&'a T> {
        let is_kept = |at| self.keeps(found_by.get(at).map_or(&[], Vec::as_slice));
        rows.iter()
            .enumerate()
            .filter(|(at, _)| is_kept(*at))
            .map(|(_, row)| row)
            .collect()
    }

    /// The kept users or clients. Of the others, the parts for single vhosts may be kept.
    pub(super) fn groups(&self, rows: &'a [GroupReport]) -> Vec<&'a GroupReport> {
        let kept = rows.iter().flat_map(|row| match self.keeps(&row.found_by) {
            true => vec![row],
            false => self.groups(&row.by_vhost),
        });
        kept.collect()
    }

    pub(super) fn addresses(&self, rows: &'a [AddressReport]) -> Vec<&'a AddressReport> {
        let kept = rows.iter().flat_map(|row| match self.keeps(&row.found_by) {
            true => vec![row],
            false => self.addresses(&row.by_vhost),
        });
        kept.collect()
    }

    pub(super) fn attention(&self, rows: &'a [Attention]) -> Vec<&'a Attention> {
        let kept = rows.iter().flat_map(|row| match self.keeps(&row.found_by) {
            true => vec![row],
            false => self.attention(&row.by_vhost),
        });
        kept.collect()
    }

    /// The users and the clients of a slot.
    pub(super) fn busy<'b>(&self, lists: &'b BusyLists) -> [Vec<&'b BusyReport>; 2] {
        [&lists.users, &lists.clients].map(|list| {
            list.iter()
                .filter(|busy| self.keeps(&busy.found_by))
                .collect()
        })
    }

    /// The kept part of a sender's messages over another default. `position` is that of the default in `other_limits`.
    pub(super) fn over_other_limit(
        &self,
        sender: &OtherRefusal,
        direction: Direction,
        span: Span,
        position: usize,
    ) -> u64 {
        if self.is_empty() {
            return sender.messages;
        }

        // The name is that of a user, or of its only client with such messages.
        let rows = self.report.by_user.iter().chain(&self.report.by_client);
        let named = Vec::from_iter(rows.filter(|row| row.name == sender.name));
        let is_found = self.wanted.compare([format!("user:{}", sender.name)]) != Match::Missing
            || named.iter().any(|row| self.keeps(&row.found_by));

        match named
            .iter()
            .find(|row| !row.by_vhost.is_empty() && !self.keeps(&row.found_by))
        {
            Some(user) => {
                let parts = self.groups(&user.by_vhost).into_iter();
                parts
                    .filter_map(|part| {
                        let counts = part.way(direction).over_other_limits.as_ref()?;
                        span.of(counts).get(position)
                    })
                    .sum()
            }
            None if is_found => sender.messages,
            None => 0,
        }
    }
}
