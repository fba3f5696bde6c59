//! Numbers and tables as text for a terminal.

use std::iter::repeat;
use std::time::Duration;

use serde::Serialize;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use super::draft::size_text;
use crate::names::is_deceptive;

/// A table with a title.
#[derive(Debug)]
pub(crate) struct TitledTable {
    title: String,
    /// The first columns, which are aligned to the right and never shortened.
    numbers: usize,
    headings: Vec<String>,
    rows: Vec<Vec<String>>,
    title_style: Style,
    /// The styles of the first rows. Further rows are plain.
    row_styles: Vec<Style>,
}

/// The heading of a column. A terminal writes it in capitals.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Heading {
    pub(crate) name: &'static str,
    is_number: bool,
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

/// A line for a terminal. Its text has no escape sequences yet, so that it can be measured and cut.
#[derive(Clone, Debug, Default)]
pub(crate) struct Line {
    pub(crate) text: String,
    pub(crate) style: Style,
}

/// How a terminal sets a line off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Style {
    #[default]
    Plain,
    Title,
    /// The headings of columns, and the chosen view.
    Heading,
    /// Keys and notes.
    Quiet,
    /// Close to a limit.
    Warning,
    /// Over a limit, or another problem.
    Alarm,
    /// The title of such problems.
    AlarmTitle,
}

impl Style {
    pub(crate) fn line(self, text: impl Into<String>) -> Line {
        Line {
            text: text.into(),
            style: self,
        }
    }

    /// A text between the escape sequences of this style (ECMA-48 §8.3.117).
    pub(crate) fn paint(self, text: &str) -> String {
        let parameters = match self {
            Self::Plain => return text.to_owned(),
            Self::Title => "1",
            Self::Heading => "7",
            Self::Quiet => "2",
            Self::Warning => "33",
            Self::Alarm => "31",
            Self::AlarmTitle => "1;31",
        };
        format!("\x1b[{parameters}m{text}\x1b[m")
    }
}

impl TitledTable {
    /// The headings of numbers come first.
    pub(crate) fn new<const N: usize>(
        title: impl Into<String>,
        headings: [Heading; N],
        rows: impl Iterator<Item = [String; N]>,
    ) -> Self {
        Self {
            title: title.into(),
            numbers: headings.iter().take_while(|it| it.is_number).count(),
            headings: headings.map(|it| it.name.to_uppercase()).into(),
            rows: rows
                .map(|row| row.map(|cell| printable(&cell)).into())
                .collect(),
            title_style: Style::Title,
            row_styles: Vec::new(),
        }
    }

    /// Adds a column after the numbers, unless there are no cells for it.
    pub(crate) fn with_column(
        mut self,
        heading: Heading,
        cells: impl Iterator<Item = String>,
    ) -> Self {
        let mut cells = cells.peekable();
        if cells.peek().is_some() {
            self.headings
                .insert(self.numbers, heading.name.to_uppercase());
            for row in &mut self.rows {
                row.insert(self.numbers, printable(&cells.next().unwrap_or_default()));
            }
            self.numbers += usize::from(heading.is_number);
        }
        self
    }

    pub(crate) fn with_title_style(self, title_style: Style) -> Self {
        Self {
            title_style,
            ..self
        }
    }

    pub(crate) fn with_row_styles(self, styles: impl Iterator<Item = Style>) -> Self {
        let row_styles = styles.collect();
        Self { row_styles, ..self }
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    /// The title, the headings, and up to `most` rows from `first` on, for a terminal of this width.
    pub(crate) fn lines(&self, first: usize, most: usize, width: usize, fit: Fit) -> Vec<Line> {
        let rows: Vec<_> = self.rows.iter().skip(first).take(most).collect();
        let title = match rows.len() {
            0 => return vec![self.title_style.line(&self.title)],
            all if all == self.len() => self.title.clone(),
            some => format!(
                "{} ({}-{} of {})",
                self.title,
                first + 1,
                first + some,
                self.len()
            ),
        };
        let all = || [&self.headings].into_iter().chain(rows.iter().copied());
        let mut widths = vec![0; self.headings.len()];
        for row in all() {
            for (width, cell) in widths.iter_mut().zip(row) {
                *width = cell.width().max(*width);
            }
        }
        let layout = match fit {
            Fit::Shorten => shortened(widths, self.numbers, width),
            Fit::Split => self.split(widths, width),
            Fit::Fold => self.folded(widths, width),
        };
        let styles = self
            .row_styles
            .iter()
            .skip(first)
            .copied()
            .chain(repeat(Style::Plain));
        let mut lines = vec![self.title_style.line(title)];
        for (row, style) in all().zip([Style::Heading].into_iter().chain(styles)) {
            lines.extend(
                self.row(row, &layout)
                    .into_iter()
                    .map(|text| style.line(text)),
            );
        }
        lines
    }

    /// The numbers and the first text in one line, and all other texts in a second one.
    fn split(&self, mut widths: Vec<usize>, width: usize) -> Vec<Column> {
        let others = widths.split_off(widths.len().min(self.numbers + 1));
        let mut second_line = shortened(others, 0, width.saturating_sub(INDENT.len()));
        if let Some(first) = second_line.first_mut() {
            first.begins_line = true;
        }
        [shortened(widths, self.numbers, width), second_line].concat()
    }

    /// A column that does not fit begins another line. It shrinks only if that line is too short as well.
    fn folded(&self, widths: Vec<usize>, width: usize) -> Vec<Column> {
        let widest = width.saturating_sub(INDENT.len()).max(MIN_COLUMN);
        let mut used = 0;
        let mut columns = Vec::new();
        for (at, own) in widths.into_iter().enumerate() {
            let begins_line = at >= self.numbers && used + own > width;
            if begins_line {
                used = INDENT.len();
            }
            let width = own.min(widest);
            used += width + GAP.len();
            columns.push(Column { width, begins_line });
        }
        columns
    }

    /// The lines of one row.
    fn row(&self, cells: &[String], layout: &[Column]) -> Vec<String> {
        let mut lines = Vec::new();
        let mut line = String::new();
        for (at, (cell, &Column { width, begins_line })) in cells.iter().zip(layout).enumerate() {
            if begins_line {
                lines.push(line.trim_end().to_owned());
                line = INDENT.to_owned();
            }
            line += &match cell.width() {
                len if at < self.numbers => " ".repeat(width.saturating_sub(len)) + cell,
                len if len > width => padded(
                    &cut(cell, width, self.rows.iter().filter_map(|row| row.get(at))),
                    width,
                ),
                _ => padded(cell, width),
            };
            line += GAP;
        }
        lines.push(line.trim_end().to_owned());
        lines
    }
}

/// Shortens a cell to a width. It loses its end, unless only that tells it from another cell of its column: then
/// `sensor room-1` becomes `sen…om-1`.
fn cut<'a>(cell: &str, width: usize, column: impl Iterator<Item = &'a String>) -> String {
    let shared = |other: &String| {
        cell.chars()
            .zip(other.chars())
            .take_while(|(a, b)| a == b)
            .count()
    };
    let differs_at = column
        .filter(|other| *other != cell)
        .map(shared)
        .max()
        .unwrap_or(0);
    let start = excerpt(cell, 0, width - 1);
    if differs_at < start.chars().count() {
        return start + "…";
    }
    let tail = width / 2;
    let rest_of_word = cell
        .chars()
        .skip(differs_at + 1)
        .take_while(|c| c.is_alphanumeric());
    let end = cell
        .chars()
        .count()
        .min(differs_at + 1 + rest_of_word.take(tail / 2).count());
    let distinct = String::from_iter(cell.chars().take(end));
    let ending = excerpt(&distinct, distinct.width().saturating_sub(tail), tail);
    format!("{}…{ending}", excerpt(cell, 0, width - 1 - tail))
}

/// The part of a text in `width` cells of a terminal, from the cell `first` on. A wide character takes two cells.
pub(crate) fn excerpt(text: &str, first: usize, width: usize) -> String {
    let (mut part, mut end) = (String::new(), 0);
    for character in text.chars() {
        let start = end;
        end += character.width().unwrap_or(0);
        if end > first.saturating_add(width) {
            break;
        } else if start >= first {
            part.push(character);
        } else if end > first {
            part.push(' ');
        }
    }
    // An emoji of several characters can be wider than their sum.
    while part.width() > width {
        part.pop();
    }
    part
}

/// A text with spaces up to a width.
pub(crate) fn padded(text: &str, width: usize) -> String {
    text.to_owned() + &" ".repeat(width.saturating_sub(text.width()))
}

/// These columns in one line. The widest ones shrink to fit, except for the first `numbers`.
fn shortened(mut widths: Vec<usize>, numbers: usize, width: usize) -> Vec<Column> {
    while widths.iter().map(|it| it + GAP.len()).sum::<usize>() > width.saturating_add(GAP.len())
        && let Some(widest) = widths.iter_mut().skip(numbers).max()
        && *widest > MIN_COLUMN
    {
        *widest -= 1;
    }
    let column = |width| Column {
        width,
        begins_line: false,
    };
    widths.into_iter().map(column).collect()
}

/// What happens to rows that are wider than the terminal.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fit {
    /// Each row stays one line, and long texts are cut.
    Shorten,
    /// Each row takes two lines, and its first text gets most of the first line.
    Split,
    /// Each row takes several lines, and texts stay whole.
    Fold,
}

/// The position of a column in a row.
#[derive(Clone, Copy, Debug)]
struct Column {
    width: usize,
    begins_line: bool,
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

/// Whether a size has reached 80 % of a limit, as in the alert `SizegateLimitApproached`.
pub(crate) fn is_near(size: u64, limit: u64) -> bool {
    limit > 0 && u128::from(size) * 5 >= u128::from(limit) * 4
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

pub(crate) fn count(number: u64) -> String {
    scaled(number, 1000, &["", "k", "M", "G", "T", "P", "E"])
}

fn scaled(number: u64, step: u128, units: &[&str]) -> String {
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

/// The characters to which a column can shrink.
const MIN_COLUMN: usize = 8;
/// Between two columns.
const GAP: &str = "  ";
/// Before the further lines of a folded row.
const INDENT: &str = "    ";

#[cfg(test)]
#[test]
fn a_shortened_name_keeps_what_tells_it_from_the_others() {
    let column = [
        "sensor room-1 10.0.0.1",
        "sensor room-9 10.0.0.1",
        "sensor room-12",
        "gateway in the hall",
    ]
    .map(String::from);
    let shown = column.each_ref().map(|cell| cut(cell, 10, column.iter()));
    assert_eq!(
        shown,
        ["sens…-1 10", "sens…oom-9", "sens…om-12", "gateway i…"]
    );
}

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
    for width in 11..=23 {
        for line in &table.lines(0, 9, width, Fit::Shorten)[1..] {
            assert_eq!(line.text.width(), width, "{}", line.text);
        }
    }
}
