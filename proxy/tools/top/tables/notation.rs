//! How the views write figures. A terminal has little room, and the page spells its units out.

use crate::settings::cli::counted;
use crate::tools::shared::draft::size_text;
use crate::tools::shared::rich::{Emphasis, Run, Text, quiet, strong};
use crate::tools::shared::text::{age, bytes, count, exact_limit, notable_age, scaled};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Notation {
    /// `--once`, which scripts read.
    Printed,
    Screen,
    Page,
}

impl Notation {
    pub(crate) fn is_page(self) -> bool {
        self == Self::Page
    }

    pub(crate) fn pick<T>(self, in_terminal: T, on_page: T) -> T {
        if self.is_page() { on_page } else { in_terminal }
    }

    /// Stands for a missing figure.
    pub(crate) fn none(self) -> String {
        self.pick("-", "–").to_owned()
    }

    /// `3.6k` or `3,600`.
    pub(crate) fn count(self, number: u64) -> String {
        self.pick::<fn(u64) -> String>(count, grouped)(number)
    }

    pub(crate) fn counted(self, number: u64, noun: &str) -> String {
        match number {
            2.. if self.is_page() => format!("{} {noun}s", grouped(number)),
            _ => counted(number as usize, noun),
        }
    }

    /// `1.5Mi` or `1.5 MiB`. It is rounded up, so that a message over its limit never looks equal to that.
    pub(crate) fn bytes(self, size: u64) -> String {
        match self {
            Self::Printed | Self::Screen => bytes(size),
            Self::Page => scaled(size, 1_024, &BINARY_UNITS),
        }
    }

    /// A size beside a limit. The page uses that limit's units, because 19.6 KiB would seem to fit into 20 kB.
    pub(crate) fn beside(self, size: u64, limit: u64) -> String {
        match self.is_page() && limit > 0 && !spelled_limit(limit).ends_with("iB") {
            true => scaled(size, 1_000, &DECIMAL_UNITS),
            false => self.bytes(size),
        }
    }

    /// The size of one message. The page has its bytes under the pointer.
    pub(crate) fn size(self, size: u64, limit: u64) -> Text {
        let title = format!("{} bytes", grouped(size));
        let text = self.beside(size, limit).into();
        Run::Titled { title, text }.into()
    }

    /// A size with its age if that is notable, as in `28.7Mi (90d)`.
    pub(crate) fn dated(self, size: u64, limit: u64, age_seconds: Option<u64>) -> Text {
        let notable = age_seconds.filter(|&seconds| notable_age(seconds).is_some());
        let age = notable.map(|seconds| quiet(format!(" ({})", self.when(seconds))));
        Text::of(self.beside(size, limit)) + age
    }

    /// A limit, which is never rounded. `--once` has no decimal units.
    pub(crate) fn limit(self, limit: u64) -> String {
        match self {
            Self::Printed => size_text(limit),
            Self::Screen => exact_limit(limit),
            Self::Page => spelled_limit(limit),
        }
    }

    /// `3m` or `3 min`.
    pub(crate) fn duration(self, seconds: u64) -> String {
        let short = age(seconds);
        let (number, unit) = short.split_at(short.len() - 1);
        match unit {
            _ if !self.is_page() => short,
            "m" => format!("{number} min"),
            "d" => format!("{number} days"),
            _ => format!("{number} {unit}"),
        }
    }

    /// An age in a cell. A terminal has the word `ago` in its heading.
    pub(crate) fn when(self, seconds: u64) -> String {
        self.duration(seconds) + self.pick("", " ago")
    }

    /// Bytes as in a rate or on an axis.
    pub(crate) fn short_bytes(self, amount: u64) -> String {
        match amount {
            ..1_024 => format!("{amount}{}", self.pick("B", " B")),
            _ => self.bytes(amount),
        }
    }

    pub(crate) fn byte_rate(self, per_second: f64) -> String {
        match per_second.ceil() as u64 {
            0 if !self.is_page() => "0".to_owned(),
            amount => format!("{}/s", self.short_bytes(amount)),
        }
    }

    /// Messages a second. Many devices send less than one.
    pub(crate) fn message_rate(self, per_second: f64) -> String {
        match per_second {
            0.0 => "0".to_owned(),
            ..0.095 if self.is_page() => significant(per_second, 1).to_string(),
            ..0.095 => "<0.1".to_owned(),
            ..10.0 => ((per_second * 10.0).round() / 10.0).to_string(),
            _ => self.count(per_second.round() as u64),
        }
    }

    pub(crate) fn percent(self, percent: u64) -> String {
        match self {
            Self::Printed | Self::Screen => format!("{percent}%"),
            Self::Page => format!("{} %", grouped(percent)),
        }
    }

    /// The mark before a figure that may be too low.
    pub(crate) fn bound(self, is_lower_bound: bool) -> Text {
        let mark = || Run::Titled {
            title: TOO_LOW.to_owned(),
            text: self.pick("≥", "≥ ").into(),
        };
        is_lower_bound.then(mark).into()
    }

    /// A number of messages over their limit.
    pub(crate) fn over(self, messages: u64) -> Text {
        match messages {
            0 => quiet("0"),
            _ => strong(Emphasis::Alarm, self.count(messages)),
        }
    }

    /// An estimated number of messages. With more than two digits, it would look exact.
    pub(crate) fn estimated_count(self, number: u64) -> String {
        match self {
            Self::Printed | Self::Screen => count(number),
            Self::Page => format!("≈ {}", grouped(significant(number as f64, 2) as u64)),
        }
    }

    pub(crate) fn estimated_bytes(self, amount: u64) -> String {
        let text = self.bytes(amount);
        let rounded = text.split_once(' ').and_then(|(number, unit)| {
            Some(format!("≈ {} {unit}", significant(number.parse().ok()?, 2)))
        });
        rounded.unwrap_or(text)
    }

    pub(crate) fn quoted(self, words: &str) -> String {
        let [opening, closing] = self.pick(['"', '"'], ['“', '”']);
        format!("{opening}{words}{closing}")
    }
}

/// `1,048,576`.
fn grouped(number: u64) -> String {
    match number {
        ..1_000 => number.to_string(),
        _ => format!("{},{:03}", grouped(number / 1_000), number % 1_000),
    }
}

/// A number with so many significant digits.
fn significant(number: f64, digits: usize) -> f64 {
    let rounded = format!("{number:.*e}", digits - 1);
    rounded.parse().expect("a number in scientific notation")
}

/// A limit in the unit in which it is shortest, which is usually the one that was typed.
fn spelled_limit(limit: u64) -> String {
    let tenths = u128::from(limit) * 10;
    let exact = LIMIT_UNITS.into_iter();
    let exact = exact.filter(|&(size, _)| limit >= size && tenths.is_multiple_of(size.into()));
    let forms = exact.map(|(size, unit)| match tenths / u128::from(size) % 10 {
        0 => (grouped(limit / size), unit),
        tenth => (format!("{}.{tenth}", grouped(limit / size)), unit),
    });
    match forms.min_by_key(|(digits, _)| digits.len()) {
        Some((digits, unit)) => format!("{digits} {unit}"),
        None if limit == 0 => "none".to_owned(),
        None => format!("{} bytes", grouped(limit)),
    }
}

const TOO_LOW: &str =
    "This may be too low, because a row was dropped or because small messages are only sampled.";
const BINARY_UNITS: [&str; 7] = [" bytes", " KiB", " MiB", " GiB", " TiB", " PiB", " EiB"];
const DECIMAL_UNITS: [&str; 7] = [" bytes", " kB", " MB", " GB", " TB", " PB", " EB"];
const LIMIT_UNITS: [(u64, &str); 6] = [
    (1 << 30, "GiB"),
    (1 << 20, "MiB"),
    (1 << 10, "KiB"),
    (1_000_000_000, "GB"),
    (1_000_000, "MB"),
    (1_000, "kB"),
];
