//! Numbers and tables as text for a terminal.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Serialize;
use unicode_width::UnicodeWidthStr;

use super::draft::size_text;
use crate::services::names::is_deceptive;
use crate::services::traffic::{MAX_COUNTED, ProblemReport};

/// A table with a title.
#[derive(Debug)]
pub(crate) struct TitledTable {
    title: String,
    /// The first columns, which are aligned to the right.
    numbers: usize,
    headings: Vec<String>,
    rows: Vec<Vec<String>>,
    /// The further rows that its title counts.
    unlisted: usize,
}

/// The heading of a column. A terminal writes it in capitals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Heading {
    pub(crate) name: &'static str,
    pub(crate) is_number: bool,
}

impl Heading {
    pub(crate) const fn number(name: &'static str) -> Self {
        Self {
            name,
            is_number: true,
        }
    }

    pub(crate) const fn text(name: &'static str) -> Self {
        Self {
            name,
            is_number: false,
        }
    }
}

impl TitledTable {
    /// The headings of numbers come first.
    pub(crate) fn new(
        title: impl Into<String>,
        headings: impl AsRef<[Heading]>,
        rows: impl Iterator<Item = impl IntoIterator<Item = String>>,
    ) -> Self {
        let headings = headings.as_ref().iter();
        Self {
            title: title.into(),
            numbers: headings.clone().take_while(|it| it.is_number).count(),
            headings: headings.map(|it| it.name.to_uppercase()).collect(),
            rows: rows
                .map(|row| row.into_iter().map(|cell| printable(&cell)).collect())
                .collect(),
            unlisted: 0,
        }
    }

    pub(crate) fn with_unlisted(self, unlisted: usize) -> Self {
        Self { unlisted, ..self }
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    /// The title, the headings, and up to `most` rows.
    pub(crate) fn lines(&self, most: usize) -> Vec<String> {
        let rows: Vec<_> = self.rows.iter().take(most).collect();
        let title = match rows.len() {
            0 => return vec![self.title.clone()],
            all if all == self.len() + self.unlisted => self.title.clone(),
            some => format!(
                "{} (1-{some} of {})",
                self.title,
                self.len() + self.unlisted
            ),
        };
        let all = || [&self.headings].into_iter().chain(rows.iter().copied());
        let mut widths = vec![0; self.headings.len()];
        for row in all() {
            for (width, cell) in widths.iter_mut().zip(row) {
                *width = cell.width().max(*width);
            }
        }
        [title]
            .into_iter()
            .chain(all().map(|row| self.line(row, &widths)))
            .collect()
    }

    fn line(&self, cells: &[String], widths: &[usize]) -> String {
        let cells = cells
            .iter()
            .zip(widths)
            .enumerate()
            .map(|(at, (cell, &width))| match at < self.numbers {
                true => " ".repeat(width - cell.width()) + cell,
                false => padded(cell, width),
            });
        Vec::from_iter(cells).join(GAP).trim_end().to_owned()
    }
}

/// A text with spaces up to a width.
pub(crate) fn padded(text: &str, width: usize) -> String {
    text.to_owned() + &" ".repeat(width.saturating_sub(text.width()))
}

/// A text without characters that a terminal could obey.
pub(crate) fn printable(text: &str) -> String {
    text.replace(|c: char| c.is_control() || is_deceptive(c), "\u{FFFD}")
}

/// JSON with an escape for each character that a terminal could obey.
pub(crate) fn json_text(value: &impl Serialize) -> String {
    let mut json = serde_json::to_string(value).expect("all keys are strings");
    while let Some(character) = json.chars().find(|c| is_deceptive(*c)) {
        json = json.replace(character, &format!("\\u{:04x}", u32::from(character)));
    }
    json
}

pub(crate) fn age(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m", seconds / 60),
        3600..172_800 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

/// The age of a size. That of the last hour goes without saying.
pub(crate) fn notable_age(seconds: u64) -> Option<String> {
    (seconds >= 3_600).then(|| age(seconds))
}

/// The age of a size as the end of a sentence.
pub(crate) fn last_seen(ago: Duration) -> String {
    notable_age(ago.as_secs()).map_or_else(String::new, |it| format!(", last seen {it} ago"))
}

/// The sentence about `--since`.
pub(crate) fn window_text(window: Duration) -> String {
    format!(
        "Only sizes that were seen in the last {} count.",
        age(window.as_secs())
    )
}

/// A size, rounded up: as a limit, the text allows the size.
pub(crate) fn bytes(size: u64) -> String {
    scaled(size, 1024, &["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"])
}

/// A limit in its shortest exact form, such as `4Mi` or `20MB`.
pub(crate) fn exact_limit(limit: u64) -> String {
    let units = [(1_000_000_000, "GB"), (1_000_000, "MB"), (1_000, "kB")].into_iter();
    let decimal = units.filter(|(unit, _)| limit > 0 && limit.is_multiple_of(*unit));
    let decimal = decimal.map(|(unit, name)| format!("{}{name}", limit / unit));
    [size_text(limit)]
        .into_iter()
        .chain(decimal)
        .min_by_key(String::len)
        .unwrap_or_default()
}

/// The text of a problem, and its hint unless the text has that already.
pub(crate) fn with_hint(ProblemReport { text, hint, .. }: &ProblemReport) -> String {
    match hint {
        Some(hint) if !text.ends_with(hint) => format!("{text}; {hint}"),
        _ => text.clone(),
    }
}

/// What is known about the clients of some denials, as in `6 addresses, 12 ids`; none for one address and one id.
///
/// It names no number of clients, because one device may log in with a new id each time.
pub(crate) fn denied_clients(denials: &[&ProblemReport]) -> Option<String> {
    // Several nodes may have denied the same client, so their counts do not add up.
    let ids = denials.iter().filter_map(|it| it.id_count).max()?;
    let addresses = denials.iter().filter_map(|it| it.peer_count).max()?;
    let peers = BTreeSet::from_iter(denials.iter().filter_map(|it| it.peer));
    let bound = match denials.len() > 1 || ids.max(addresses) >= MAX_COUNTED {
        true => "≥",
        false => "",
    };

    let from = match addresses.max(peers.len()) {
        ..=1 if ids <= 1 => return None,
        ..=1 => peers.first()?.to_string(),
        several => format!("{bound}{several} addresses"),
    };
    Some(match ids {
        ..=1 => from,
        several => format!("{from}, {bound}{several} ids"),
    })
}

/// The hour and the minute of some seconds since 1970, in UTC as in the log.
pub(crate) fn time_of_day(seconds: u64) -> String {
    format!("{:02}:{:02}", seconds / 3_600 % 24, seconds / 60 % 60)
}

pub(crate) fn count(number: u64) -> String {
    scaled(number, 1000, &["", "k", "M", "G", "T", "P", "E"])
}

/// A number in the largest of these units that fits it, rounded up to a tenth.
pub(crate) fn scaled(number: u64, step: u128, units: &[&str]) -> String {
    let mut tenths = u128::from(number) * 10;
    let mut units = units.iter();
    let mut unit = units.next();
    while tenths >= step * 10 {
        tenths = tenths.div_ceil(step);
        unit = units.next();
    }
    let unit = unit.copied().unwrap_or_default();
    match tenths % 10 {
        0 => format!("{}{unit}", tenths / 10),
        rest => format!("{}.{rest}{unit}", tenths / 10),
    }
}

/// Between a user and a client id on a screen. Scripts expect a space, so `--once` and the JSON's `name` keep that.
pub(crate) const AFTER_USER: &str = " › ";
/// Between two columns.
const GAP: &str = "  ";

#[cfg(test)]
#[test]
fn wide_characters_keep_the_columns_in_line() {
    let rows = [
        "工場/カメラ一号/画像",
        "工場/カメラ二号/画像",
        "site/image",
        "cafe\u{301}",
    ]
    .map(|it| [it, "|"].map(String::from));
    let table = TitledTable::new("", ["Address", "|"].map(Heading::text), rows.into_iter());
    for line in &table.lines(9)[1..] {
        assert_eq!(line.width(), 23, "{line}");
    }
}
