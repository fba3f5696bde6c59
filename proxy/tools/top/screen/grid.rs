//! One table on the screen. A narrow screen drops its minor columns, and then shortens long names in the middle.

use std::net::IpAddr;

use ratatui::buffer::Buffer;
use ratatui::layout::Constraint::{Fill, Length};
use ratatui::layout::{Layout, Rect};
use ratatui::style::{Style, Stylize};
use ratatui::text::Line;
use ratatui::widgets::{self, HighlightSpacing, StatefulWidget, Table, TableState, Widget};
use unicode_truncate::{Alignment, UnicodeTruncateStr};
use unicode_width::UnicodeWidthStr;

use super::style_of;
use crate::tools::shared::text::{Heading, printable};
use crate::tools::top::headings::{CLIENT, DETAIL, MOST_FROM, OVER_IN_WORDS, PER_SECOND};
use crate::tools::top::tables::{Listing, Row};

#[derive(Debug)]
pub(super) struct Grid<'a> {
    pub(super) listing: &'a Listing<'a>,
    /// The first visible row, and the most that are visible.
    pub(super) first: usize,
    pub(super) page: usize,
    /// Among the visible rows.
    pub(super) selected: Option<usize>,
    /// The characters that are scrolled out to the left. If there are any, all columns have their full width.
    pub(super) shift: usize,
}

#[derive(Clone, Copy, Debug)]
struct Column {
    heading: Heading,
    rank: u8,
    /// The width of its widest cell.
    needed: usize,
    /// The characters that are scrolled out, and those that are visible; `hidden + width <= needed`.
    hidden: usize,
    width: usize,
}

impl Column {
    /// The room that a long name has to leave for it.
    fn reserve(&self) -> usize {
        match self.heading {
            _ if self.rank > MAX_MAJOR_RANK => 0,
            heading if heading.is_number => self.needed + GAP,
            _ => self.needed.min(MIN_NAME) + GAP,
        }
    }
}

impl<'a> Grid<'a> {
    pub(super) fn new(listing: &'a Listing<'a>, height: u16) -> Self {
        Self {
            listing,
            first: 0,
            page: usize::from(height).saturating_sub(HEAD_LINES),
            selected: None,
            shift: 0,
        }
    }

    pub(super) fn full_width(&self) -> usize {
        let columns = self.columns().into_iter().map(|it| it.needed + GAP);
        MARKER.len() + columns.sum::<usize>() - GAP
    }

    /// The width of the title, or of the names and the column that sorts them.
    pub(super) fn essential_width(&self) -> usize {
        let columns = self.columns().into_iter().filter(|it| it.rank <= 1);
        columns
            .map(|it| it.needed + GAP)
            .sum::<usize>()
            .max(self.title().width())
    }

    fn rows(&self) -> impl Iterator<Item = &Row<'a>> {
        self.listing.rows.iter().skip(self.first).take(self.page)
    }

    fn title(&self) -> String {
        let (title, all) = (printable(&self.listing.title), self.listing.rows.len());
        match self.rows().count() {
            some if some == all || some == 0 => title,
            some => format!(
                "{title} ({}-{} of {all})",
                self.first + 1,
                self.first + some
            ),
        }
    }

    fn label(&self, heading: Heading) -> String {
        let mark = if self.listing.sorted_by == Some(heading) {
            "▾"
        } else {
            ""
        };
        // Beside the current rates, a bare `MSG/S` would look like one of them.
        let prefix = if heading == PER_SECOND { "PEAK " } else { "" };
        format!("{prefix}{}{mark}", heading.name.to_uppercase())
    }

    /// All columns, none of which is visible yet.
    fn columns(&self) -> Vec<Column> {
        let present = self
            .listing
            .shown
            .iter()
            .filter(|(it, _)| self.listing.has(*it));
        let columns = present.map(|&(heading, rank)| Column {
            heading,
            rank: if self.listing.sorted_by == Some(heading) {
                1
            } else {
                rank
            },
            needed: self
                .rows()
                .map(|it| it.cell(heading).width())
                .fold(self.label(heading).width(), usize::max),
            hidden: 0,
            width: 0,
        });
        columns.collect()
    }

    /// Gives the room to the columns by their rank.
    fn fit(&self, columns: &mut [Column], mut room: usize) {
        let mut ranked = Vec::from_iter(columns);
        ranked.sort_by_key(|column| column.rank);
        let mut reserved: usize = ranked.iter().map(|column| column.reserve()).sum();

        for column in ranked {
            reserved -= column.reserve();
            let is_prose = PROSE.contains(&column.heading);
            let wanted = match column.heading.is_number || is_prose || column.rank > MAX_MAJOR_RANK
            {
                true => column.needed,
                false => column
                    .needed
                    .min(room.saturating_sub(reserved).max(MIN_NAME)),
            };
            column.width = if wanted <= room {
                wanted
            } else if column.rank == 0 || is_prose && room >= MIN_PROSE {
                room
            } else {
                continue;
            };
            room = room.saturating_sub(column.width + GAP);
        }
    }

    /// Gives the room to the part of the full table that begins at `shift`.
    fn scroll(&self, columns: &mut [Column], mut room: usize) {
        let mut shift = self.shift;
        for column in columns {
            // Names stay in sight, unless they are too long to leave room for other columns.
            if column.rank > 0 || column.needed > room / 2 {
                column.hidden = shift.min(column.needed);
                shift = shift.saturating_sub(column.needed + GAP);
            }
            column.width = (column.needed - column.hidden).min(room);
            if column.width > 0 {
                room = room.saturating_sub(column.width + GAP);
            }
            // A part of a number would look like another number.
            if column.heading.is_number && column.width < column.needed {
                column.width = 0;
            }
        }
    }

    fn cell(&self, column: &Column, text: &str) -> Line<'static> {
        if column.heading.is_number {
            Line::from(text.to_owned()).right_aligned()
        } else if self.shift > 0 {
            let whole = text.unicode_pad(column.needed, Alignment::Left, false);
            whole
                .unicode_truncate_start(column.needed - column.hidden)
                .0
                .to_owned()
                .into()
        } else if text.width() <= column.width {
            text.to_owned().into()
        } else if let Some((names, last)) = text.rsplit_once(' ')
            && column.heading == CLIENT
            && last.parse::<IpAddr>().is_ok()
        {
            // The id before an IP address singles the device out, and a cut in the middle would remove its end.
            self.cell(column, names)
        } else if PROSE.contains(&column.heading) {
            format!("{}…", text.unicode_truncate(column.width - 1).0).into()
        } else {
            shortened(text, column.width).into()
        }
    }
}

impl Widget for Grid<'_> {
    fn render(self, area: Rect, buffer: &mut Buffer) {
        let [title, body] = Layout::vertical([Length(1), Fill(1)]).areas(area);
        self.title().bold().render(title, buffer);
        if self.listing.rows.is_empty() {
            return;
        }

        let mut columns = self.columns();
        let room = usize::from(area.width).saturating_sub(MARKER.len());
        match self.shift {
            0 => self.fit(&mut columns, room),
            _ => self.scroll(&mut columns, room),
        }
        columns.retain(|it| it.width > 0);

        let headings = columns
            .iter()
            .map(|column| self.cell(column, &self.label(column.heading)));
        let rows = self.rows().map(|row| {
            let cells = columns
                .iter()
                .map(|column| self.cell(column, &row.cell(column.heading)));
            widgets::Row::new(cells).style(style_of(row.tone))
        });

        let table = Table::new(rows, columns.iter().map(|it| Length(it.width as u16)))
            .header(widgets::Row::new(headings).underlined())
            .column_spacing(GAP as u16)
            .highlight_symbol(MARKER)
            .highlight_spacing(HighlightSpacing::Always)
            .row_highlight_style(Style::new().reversed());
        StatefulWidget::render(
            table,
            body,
            buffer,
            &mut TableState::new().with_selected(self.selected),
        );
    }
}

/// A name within a width. It loses its middle, because the names of a fleet often differ only at their end.
pub(super) fn shortened(name: &str, width: usize) -> String {
    if name.width() <= width {
        return name.to_owned();
    }
    let tail = width / 2;
    let (start, _) = name.unicode_truncate((width - tail).saturating_sub(1));
    format!("{start}…{}", name.unicode_truncate_start(tail).0)
}

/// The title and the headings.
pub(super) const HEAD_LINES: usize = 2;
const MARKER: &str = "> ";
const GAP: usize = 2;
/// The columns whose beginning is of use without the rest, if it has [`MIN_PROSE`] characters.
const PROSE: [Heading; 3] = [DETAIL, MOST_FROM, OVER_IN_WORDS];
const MIN_PROSE: usize = 10;
/// The columns up to this rank have the sizes and the rates.
const MAX_MAJOR_RANK: u8 = 4;
/// No name is shortened further to make room for other columns.
const MIN_NAME: usize = 24;
