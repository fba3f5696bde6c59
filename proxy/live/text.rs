//! Numbers and tables as text for a terminal.

/// A table with a title.
#[derive(Debug)]
pub(super) struct TitledTable {
    title: String,
    /// The first columns, which are aligned to the right and never shortened.
    numbers: usize,
    headings: Vec<String>,
    rows: Vec<Vec<String>>,
}

impl TitledTable {
    /// Commas separate the headings, and a bar follows the last one for numbers.
    pub(super) fn new<const N: usize>(
        title: impl Into<String>,
        headings: &str,
        rows: impl Iterator<Item = [String; N]>,
    ) -> Self {
        Self {
            title: title.into(),
            numbers: headings
                .split_once('|')
                .map_or(0, |it| it.0.split(',').count()),
            headings: headings.split([',', '|']).map(str::to_owned).collect(),
            rows: rows.map(Vec::from).collect(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    /// The title, the headings, and up to `most` rows from `first` on. The widest columns shrink to fit.
    pub(super) fn lines(&self, first: usize, most: usize, width: usize) -> Vec<String> {
        let rows: Vec<_> = self.rows.iter().skip(first).take(most).collect();
        let title = match rows.len() {
            0 => return vec![self.title.clone()],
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
                *width = cell.chars().count().max(*width);
            }
        }
        while widths.iter().map(|it| it + 2).sum::<usize>() - 2 > width
            && let Some(widest) = widths.iter_mut().skip(self.numbers).max()
            && *widest > MIN_COLUMN
        {
            *widest -= 1;
        }
        let lines = all().map(|row| {
            let cells = row.iter().zip(&widths).enumerate();
            let cells = cells.map(|(at, (cell, &width))| match cell.chars().count() {
                _ if at < self.numbers => format!("{cell:>width$}"),
                len if len > width => format!("{cell:.*}…", width - 1),
                _ => format!("{cell:<width$}"),
            });
            cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
        });
        [title].into_iter().chain(lines).collect()
    }
}

/// A text without characters that a terminal could obey.
pub(super) fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{FFFD}")
}

pub(super) fn age(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m", seconds / 60),
        3600..172_800 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

/// A size, rounded up: as a limit, the text allows the size.
pub(super) fn bytes(size: u64) -> String {
    scaled(size, 1024, &["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"])
}

pub(super) fn count(number: u64) -> String {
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
