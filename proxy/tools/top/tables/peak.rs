//! The cells for the largest message of a user, a client or an address.

use super::{Cell, Notation, cell};
use crate::tools::report::marks::Closeness;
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
    pub(super) fn largest(&self, notation: Notation) -> Text {
        match self.size {
            0 if notation.is_page() => notation.none().into(),
            size => notation.dated(size, self.limit, self.age_seconds),
        }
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
