//! The selected row among all tables of a view. It follows its row when the order changes.

use ratatui::buffer::Buffer;
use ratatui::layout::Constraint::Length;
use ratatui::layout::{Layout, Rect};
use ratatui::widgets::Widget;

use super::grid::{Grid, HEAD_LINES};
use crate::tools::top::tables::{Listing, Row};

#[derive(Debug, Default)]
pub(super) struct Cursor {
    /// The keys of all rows when they were last drawn.
    keys: Vec<String>,
    /// An index into `keys`, unless these are empty.
    position: usize,
    /// The key of the chosen row. Until the user chooses one, the cursor stays at the top.
    chosen: Option<String>,
    /// The first visible row of the cursor's table, and the number of visible ones.
    first: usize,
    page: usize,
    /// The characters that are scrolled out to the left.
    shift: usize,
}

impl Cursor {
    pub(super) fn step(&mut self, rows: isize) {
        self.position = self
            .position
            .saturating_add_signed(rows)
            .min(self.keys.len().saturating_sub(1));
        self.chosen = self.keys.get(self.position).cloned();
    }

    pub(super) fn shift_by(&mut self, characters: isize) {
        self.shift = self.shift.saturating_add_signed(characters);
    }

    pub(super) fn page(&self) -> usize {
        self.page
    }

    pub(super) fn is_on_row(&self) -> bool {
        !self.keys.is_empty()
    }

    /// The chosen row with its position; none if it is gone.
    pub(super) fn find<'b, 'a>(&self, listings: &'b [Listing<'a>]) -> Option<(usize, &'b Row<'a>)> {
        let rows = listings.iter().flat_map(|it| &it.rows).enumerate();
        // The snapshots of several nodes can have rows with the same key.
        rows.filter(|(_, row)| Some(&row.key) == self.chosen.as_ref())
            .min_by_key(|(at, _)| at.abs_diff(self.position))
    }

    /// Moves to the chosen row, or stays if that is gone. Returns the row under the cursor.
    pub(super) fn follow<'b, 'a>(&mut self, listings: &'b [Listing<'a>]) -> Option<&'b Row<'a>> {
        let mut rows = listings.iter().flat_map(|it| &it.rows);
        self.keys = rows.clone().map(|it| it.key.clone()).collect();
        let nearest = self.position.min(self.keys.len().saturating_sub(1));
        self.position = self.find(listings).map_or(nearest, |(at, _)| at);
        rows.nth(self.position)
    }

    /// Draws tables below each other, and scrolls the one with the cursor.
    pub(super) fn draw(&mut self, listings: &[Listing<'_>], area: Rect, buffer: &mut Buffer) {
        let areas = Layout::vertical(heights(listings, area.height).map(Length))
            .spacing(1)
            .split(area);

        let mut grids = Vec::new();
        let mut before = 0;
        for (listing, area) in listings.iter().zip(&*areas) {
            let mut grid = Grid::new(listing, area.height);
            let rows = listing.rows.len();
            if let Some(at) = self.position.checked_sub(before).filter(|at| *at < rows) {
                self.page = grid.page.max(1);
                self.first = self
                    .first
                    .min(rows.saturating_sub(self.page))
                    .clamp((at + 1).saturating_sub(self.page), at);
                grid.first = self.first;
                grid.selected = Some(at - self.first);
            }

            before += rows;
            grids.push(grid);
        }

        let widest = grids.iter().map(Grid::full_width).max().unwrap_or(0);
        self.shift = self.shift.min(widest.saturating_sub(area.width.into()));
        for (grid, area) in grids.into_iter().zip(&*areas) {
            Grid {
                shift: self.shift,
                ..grid
            }
            .render(*area, buffer);
        }
    }
}

/// Short tables get all their lines, and long ones share the rest.
fn heights(listings: &[Listing<'_>], room: u16) -> impl Iterator<Item = u16> {
    let height = |listing: &Listing<'_>, most: u16| match listing.rows.len() {
        0 => 1,
        rows => u16::try_from(rows + HEAD_LINES).unwrap_or(most).min(most),
    };
    let with_gaps = |most| {
        listings
            .iter()
            .map(|it| u32::from(height(it, most)) + 1)
            .sum::<u32>()
    };
    let most = (1..=room)
        .rfind(|&it| with_gaps(it) <= u32::from(room) + 1)
        .unwrap_or(1);
    listings.iter().map(move |it| height(it, most))
}
