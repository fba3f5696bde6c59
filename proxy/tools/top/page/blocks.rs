//! The parts from which the page is made. `blocks.js` draws each.

use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};

use super::columns::Column;
use crate::tools::shared::rich::{Emphasis, Text};
use crate::tools::top::tables::{Listing, TableScope};

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub(super) enum Block {
    Paragraph(Text),
    Facts(Vec<Fact>),
    Table(Table),
    Section(Card),
    /// Sections side by side.
    Pair(Vec<Self>),
}

#[derive(Debug, Default, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Card {
    /// Finds it again in the next answer.
    pub(super) key: &'static str,
    pub(super) title: Text,
    pub(super) remark: Text,
    pub(super) blocks: Vec<Block>,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Fact {
    pub(super) term: &'static str,
    /// A text with a button that copies it. It stands before the value.
    pub(super) copy: Option<String>,
    pub(super) value: Text,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Table {
    /// Unique in the page.
    label: String,
    columns: Vec<Column>,
    /// In JSON already, which takes far less memory.
    #[cfg_attr(test, ts(as = "Vec<TableRow>"))]
    rows: Vec<Box<RawValue>>,
    /// The column that the rows are sorted by, until the reader chooses another.
    sorted_by: Option<&'static str>,
    /// The rows that are shown until the reader asks for all.
    most: usize,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct TableRow {
    key: String,
    /// Overrules any order.
    comes_first: bool,
    cells: Vec<Text>,
    /// For each cell, the figure by which it is sorted. Without one, its words decide.
    orders: Vec<Option<f64>>,
}

impl Card {
    pub(super) fn new(key: &'static str, title: impl Into<Text>, blocks: Vec<Block>) -> Self {
        Self {
            key,
            title: title.into(),
            remark: Text::default(),
            blocks,
        }
    }

    pub(super) fn remarking(self, remark: impl Into<Text>) -> Self {
        let remark = remark.into();
        Self { remark, ..self }
    }
}

/// The facts that are not empty.
pub(super) fn facts(all: impl IntoIterator<Item = (&'static str, Text)>) -> Vec<Fact> {
    let all = all.into_iter().filter(|(_, value)| !value.is_empty());
    Vec::from_iter(all.map(|(term, value)| Fact {
        term,
        copy: None,
        value,
    }))
}

pub(super) fn paragraph(words: impl Into<Text>) -> Block {
    Block::Paragraph(words.into())
}

pub(super) fn note(words: impl Into<Text>) -> Block {
    paragraph(words.into().marked(Emphasis::Quiet))
}

/// A listing's warning, and then its table. None without rows.
pub(super) fn table(mut listing: Listing<'_>, label: &str, most: usize) -> Option<Vec<Block>> {
    if listing.rows.is_empty() {
        return None;
    }

    let mut headings = std::mem::take(&mut listing.paged);
    headings.retain(|heading| listing.has(*heading));
    let rows = listing.rows.into_iter().map(|mut row| {
        let cells = headings.iter().map(|heading| row.take(*heading));
        let (cells, orders) = cells.map(|cell| (cell.text, cell.order)).unzip();
        let row = TableRow {
            key: row.key,
            comes_first: row.is_exact,
            cells,
            orders,
        };
        to_raw_value(&row).expect("all keys are strings")
    });
    let table = Table {
        label: label.to_owned(),
        rows: rows.collect(),
        columns: headings.iter().map(|it| Column::of(*it)).collect(),
        sorted_by: listing.sorted_by.map(|it| Column::of(it).name),
        most,
    };

    let caveat = listing
        .caveat
        .map(|caveat| Text::of(caveat).marked(Emphasis::Warning));
    let blocks = caveat
        .map(|it| paragraph(it.marked(Emphasis::Strong)))
        .into_iter();
    Some(blocks.chain([Block::Table(table)]).collect())
}

/// Replaces an empty table. `why` is the reason if there is no filter, and `notes` say what a filter cannot find.
pub(super) fn nothing(scope: &TableScope<'_>, why: &str, notes: &[String]) -> Vec<Block> {
    if scope.filter.is_empty() {
        return vec![paragraph(why)];
    }

    let filter = scope.notation.quoted(scope.query.filter.trim());
    let clear = Text::of("Clear the filter").choosing("filter", "");
    let first = paragraph(Text::of(format!("Nothing here matches {filter}. ")) + clear);
    [first].into_iter().chain(notes.iter().map(note)).collect()
}

pub(super) fn capitalized(words: &str) -> String {
    let mut letters = words.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    first.chain(letters).collect()
}

/// For `most`: no table has more rows.
pub(super) const ALL: usize = u32::MAX as usize;
