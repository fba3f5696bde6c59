//! The cells for the largest message of a user, a client or an address.

use super::{Cell, Notation, TableScope, cell};
use crate::tools::report::marks::Closeness;
use crate::tools::report::{AddressReport, GroupDirection};
use crate::tools::shared::rich::{Run, Text, quiet};
use crate::tools::top::headings::SHARE;

pub(super) struct Peak {
    pub(super) size: u64,
    pub(super) age_seconds: Option<u64>,
    pub(super) limit: u64,
    pub(super) percent: Option<u64>,
    pub(super) standing: Option<Closeness>,
}

impl Peak {
    pub(super) fn of_way(way: &GroupDirection) -> Self {
        Self {
            size: way.largest,
            age_seconds: way.largest_age_seconds,
            limit: way.traffic.limit,
            percent: way.limit_percent,
            standing: way.standing,
        }
    }

    pub(super) fn of_address(entry: &AddressReport) -> Self {
        Self {
            size: entry.largest,
            age_seconds: entry.largest_age_seconds,
            limit: entry.limit,
            percent: entry.limit_percent,
            standing: None,
        }
    }

    pub(super) fn largest(&self, scope: &TableScope<'_>) -> Text {
        let (report, notation) = (scope.report, scope.notation);
        // The counts beside it began at the start. Scripts read the numbers of `--once`.
        let is_earlier = |age: &u64| {
            report.has_earlier_sizes
                && *age > report.uptime_seconds
                && notation != Notation::Printed
        };
        match self.size {
            0 if notation.is_page() => notation.none().into(),
            size if let Some(age) = self.age_seconds.filter(is_earlier) => {
                Text::of(notation.beside(size, self.limit))
                    + quiet(format!(" ({})", notation.when(age)))
            }
            size => notation.dated(size, self.limit, self.age_seconds),
        }
    }

    /// The size, its share and its age, for details.
    pub(super) fn in_words(&self, notation: Notation) -> Text {
        // The rounded size does not say by how much a limit must rise.
        let is_exact = notation.is_page() && self.size >= 1_000;
        let exact = is_exact.then(|| format!(" ({} bytes)", notation.count(self.size)));
        let parts = [
            Some(notation.beside(self.size, self.limit) + &exact.unwrap_or_default()),
            self.percent
                .map(|it| format!("{} of the limit", notation.percent(it))),
            self.age_seconds
                .map(|it| format!("{} ago", notation.duration(it))),
        ];
        Text::joined(parts, ", ")
    }

    /// The page has no column for the limit, so it names that here.
    pub(super) fn share(&self, notation: Notation, bound: Text) -> Cell {
        let limit = || notation.limit(self.limit);
        let text = match (self.percent, notation.is_page()) {
            (None, false) => notation.none().into(),
            (None, true) if self.limit == 0 => quiet("no limit"),
            (None, true) => quiet(format!("limit {}", limit())),
            (Some(percent), false) => bound + notation.percent(percent),
            (Some(percent), true) => {
                let colour = match (self.standing, percent) {
                    (Some(Closeness::Near), _) => "near",
                    (Some(Closeness::Over), _) | (None, 101..) => "over",
                    (None, _) => "series-0",
                };
                let words = format!("{} of {}", notation.percent(percent), limit());
                Text::of(Run::Meter { percent, colour }) + bound + words
            }
        };
        cell(SHARE, text).by(self.percent)
    }
}
