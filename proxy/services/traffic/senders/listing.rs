//! Copies the rows that a view or a snapshot asks for.
//!
//! A table may have 100,000 rows, and each login needs its lock. So the rows are read a few at a time, and names are
//! compared without the lock.

use std::collections::{BTreeSet, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

use super::copies::{ClientRow, Omitted, UserSums};
use super::heaviest::{self, Summary};
use super::row::{NameHash, Row};
use super::row_history::Clock;
use super::table::{RowIndex, Table};
use super::{Senders, Tables};
use crate::services::traffic::{Count, Figures, Latest, Loads, Note, join_figures, lock};

/// The rows that a caller wants.
#[derive(Clone, Copy)]
pub(crate) struct RowQuery<'a> {
    /// Whether it wants the heaviest of all rows, beside those that the searches find.
    pub(crate) has_heaviest: bool,
    pub(crate) searches: &'a [&'a RowSearch<'a>],
    /// The most rows of each of these kinds; at least [`MAX_LISTED`].
    pub(crate) most: usize,
}

pub(crate) type RowSearch<'a> = dyn Fn(RowNames<'_>) -> Option<Finding> + 'a;

#[derive(Clone, Copy, Debug)]
pub(crate) enum RowNames<'a> {
    /// A note of one of its clients.
    User(&'a Note),
    Client(&'a Note, IpAddr),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    Exact,
    Similar,
}

/// Some rows of one table, in no order.
#[derive(Debug)]
pub(crate) struct Listed<T> {
    pub(crate) rows: Vec<T>,
    pub(crate) omitted: Omitted,
    pub(crate) further: FurtherMatches,
}

/// The rows that the first search has found, but that are not listed.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FurtherMatches {
    pub(crate) rows: usize,
    /// These three describe the exact ones.
    pub(crate) counts: Figures<Count>,
    pub(crate) recent: Loads,
    pub(crate) is_partial: Latest<bool>,
}

/// What a pass through a table has chosen.
struct Choice {
    rows: BTreeSet<(RowIndex, NameHash)>,
    omitted: Omitted,
    further: FurtherMatches,
}

/// A row that a pass has read.
struct Candidate {
    summary: Summary,
    names: Arc<Note>,
    peer: IpAddr,
    is_partial: Latest<bool>,
}

/// The heaviest of the rows that were offered so far.
#[derive(Default)]
struct Pool(Vec<Summary>);

type TableOf = fn(&mut Tables) -> &mut Table;

impl RowQuery<'_> {
    pub(crate) const HEAVIEST: Self = Self {
        has_heaviest: true,
        searches: &[],
        most: MAX_LISTED,
    };
}

impl Senders {
    pub(in crate::services::traffic) fn list(
        &self,
        query: RowQuery<'_>,
    ) -> (Listed<ClientRow>, Listed<UserSums>) {
        let words = lock(&self.tables).active.words();
        for word in 0..words {
            if lock(&self.tables).take_counts_in(word, 1.0) {
                std::thread::yield_now();
            }
        }

        // A search for a client also finds its user.
        let mut users = HashSet::new();
        let names =
            |it: &Candidate, search: &RowSearch<'_>| search(RowNames::Client(&it.names, it.peer));
        let (chosen, found) = self.choose(|it| &mut it.clients, query, names);
        let clients = self.copy(
            |it| &mut it.clients,
            chosen,
            |row, now| {
                users.extend(found.contains(&row.name).then_some(row.user));
                row.as_client(now)
            },
        );

        let names = |it: &Candidate, search: &RowSearch<'_>| {
            let of_client = users.contains(&it.summary.name).then_some(Finding::Similar);
            search(RowNames::User(&it.names)).or(of_client)
        };
        let (chosen, _) = self.choose(|it| &mut it.users, query, names);
        (clients, self.copy(|it| &mut it.users, chosen, Row::as_user))
    }

    /// Also returns the names of the chosen rows that a search has found.
    fn choose(
        &self,
        table: TableOf,
        query: RowQuery<'_>,
        compare: impl Fn(&Candidate, &RowSearch<'_>) -> Option<Finding>,
    ) -> (Choice, HashSet<NameHash>) {
        let mut heaviest = Pool::default();
        let mut pools = Vec::from_iter(
            query
                .searches
                .iter()
                .map(|_| [(); 2].map(|()| Pool::default())),
        );
        let (mut matches, mut all, mut with_messages) = (FurtherMatches::default(), 0, 0);

        self.for_each(table, |candidate| {
            let mut findings = query
                .searches
                .iter()
                .map(|it| compare(candidate, *it))
                .peekable();
            let mut summary = candidate.summary;
            summary.finding = findings.peek().copied().flatten();
            all += 1;
            with_messages += usize::from(summary.has_messages);
            matches.add(&summary, candidate.is_partial);

            if query.has_heaviest {
                heaviest.offer(summary, query.most);
            }
            for (finding, [exact, similar]) in findings.zip(&mut pools) {
                match finding {
                    Some(Finding::Exact) => exact.offer(summary, query.most),
                    Some(Finding::Similar) => similar.offer(summary, query.most),
                    None => {}
                }
            }
        });

        let found = pools.into_iter().flatten();
        let found = Vec::from_iter(found.flat_map(|pool| pool.finish(query.most)));
        let mut rows = BTreeSet::new();
        for row in heaviest.finish(query.most).iter().chain(&found) {
            if rows.insert((row.index, row.name)) {
                with_messages -= usize::from(row.has_messages);
                matches.remove(row);
            }
        }

        let tables = &mut *lock(&self.tables);
        let now = tables.clock;
        let lost = table(tables).omitted(now);
        let choice = Choice {
            omitted: Omitted {
                unlisted: all - rows.len(),
                lacks_sizes: lost.lacks_sizes || with_messages > 0,
                ..lost
            },
            rows,
            further: matches,
        };
        (choice, found.iter().map(|it| it.name).collect())
    }

    fn for_each(&self, table: TableOf, mut visit: impl FnMut(&Candidate)) {
        let end = table(&mut lock(&self.tables)).end();
        let mut candidates = Vec::with_capacity(ROWS_AT_ONCE);
        for first in (0..end).step_by(ROWS_AT_ONCE) {
            {
                let tables = &mut *lock(&self.tables);
                let (now, table) = (tables.clock, table(tables));
                for index in (first..end).take(ROWS_AT_ONCE).map(RowIndex) {
                    candidates.extend(table.get(index).map(|row| Candidate {
                        summary: Summary::new(index, row, now),
                        names: Arc::clone(&row.names),
                        peer: row.peer(),
                        is_partial: row.is_partial(now),
                    }));
                }
            }
            candidates.drain(..).for_each(|it| visit(&it));
            // The lock is not fair, and a connection may be waiting for it on the same processor.
            std::thread::yield_now();
        }
    }

    fn copy<T>(
        &self,
        table: TableOf,
        choice: Choice,
        mut copy: impl FnMut(&mut Row, Clock) -> T,
    ) -> Listed<T> {
        let mut rows = Vec::with_capacity(choice.rows.len());
        for some in Vec::from_iter(choice.rows).chunks(ROWS_AT_ONCE) {
            {
                let tables = &mut *lock(&self.tables);
                let (now, table) = (tables.clock, table(tables));
                for &(index, name) in some {
                    // A departed row may have been dropped meanwhile.
                    let row = table.get(index).filter(|row| row.name == name);
                    rows.extend(row.map(|row| copy(row, now)));
                }
            }
            std::thread::yield_now();
        }
        Listed {
            rows,
            omitted: choice.omitted,
            further: choice.further,
        }
    }
}

impl FurtherMatches {
    fn add(&mut self, row: &Summary, is_partial: Latest<bool>) {
        self.rows += usize::from(row.finding.is_some());
        if row.finding == Some(Finding::Exact) {
            self.counts = join_figures(self.counts, row.counts, Count::plus);
            self.recent = self.recent.plus(row.recent);
            self.is_partial.hour |= is_partial.hour;
            self.is_partial.day |= is_partial.day;
        }
    }

    /// Leaves out a listed row.
    fn remove(&mut self, row: &Summary) {
        self.rows -= usize::from(row.finding.is_some());
        if row.finding == Some(Finding::Exact) {
            self.counts = join_figures(self.counts, row.counts, Count::minus);
            self.recent = self.recent.since(row.recent);
        }
    }
}

impl Pool {
    fn offer(&mut self, row: Summary, most: usize) {
        if self.0.len() >= most.saturating_mul(3) {
            self.0 = std::mem::take(self).finish(most);
        }
        self.0.push(row);
    }

    fn finish(self, most: usize) -> Vec<Summary> {
        Vec::from_iter(heaviest::of_view(&self.0, most).into_iter().copied())
    }
}

/// The most clients, and the most users, in a view without a filter or in a snapshot.
pub(crate) const MAX_LISTED: usize = 512;
/// They take about 0.1 ms.
const ROWS_AT_ONCE: usize = 256;
