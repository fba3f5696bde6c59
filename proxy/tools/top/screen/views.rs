//! The parts of each view, and their places.

use ratatui::buffer::Buffer;
use ratatui::layout::Constraint::{Fill, Length};
use ratatui::layout::{Layout, Rect};
use ratatui::widgets::Widget;

use super::chart;
use super::cursor::Cursor;
use super::details::details;
use super::grid::{Grid, HEAD_LINES};
use super::help::help;
use super::sheet::Sheet;
use crate::tools::report::marks::WITHHELD;
use crate::tools::report::timeline::SlotReport;
use crate::tools::top::tables::{
    Listing, Subject, TableScope, UNAVAILABLE, addresses, attention, limits, problems, records,
    timeline, traffic,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum View {
    Overview,
    Problems,
    Users,
    Addresses,
    Clients,
    Rules,
    Sizes,
    Timeline,
}

impl View {
    /// The view that is this many tabs further.
    pub(super) fn after(self, steps: usize) -> Self {
        let views = VIEWS.iter().map(|(view, ..)| *view).cycle();
        views
            .skip_while(|it| *it != self)
            .nth(steps)
            .unwrap_or(self)
    }
}

/// A text that covers the view.
#[derive(Debug)]
pub(super) struct Overlay {
    pub(super) topic: OverlayKind,
    pub(super) first_line: usize,
    /// The lines that were visible.
    pub(super) page: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OverlayKind {
    Details,
    Help,
}

impl Overlay {
    pub(super) fn new(topic: OverlayKind) -> Self {
        Self {
            topic,
            first_line: 0,
            page: 0,
        }
    }
}

pub(super) fn draw(
    scope: &TableScope<'_>,
    view: View,
    cursor: &mut Cursor,
    area: Rect,
    buffer: &mut Buffer,
) {
    let listings = listings(scope, view, usize::from(area.height / 5).max(1));
    let slot = match cursor.follow(&listings).map(|it| it.subject) {
        Some(Subject::Slot(slot)) => Some(slot),
        _ => None,
    };

    let mut caveats = Sheet::new(area.width);
    for caveat in listings.iter().flat_map(|listing| &listing.caveat) {
        caveats.title(caveat);
    }

    let mut notes = Sheet::new(area.width);
    for total in listings.iter().flat_map(|listing| &listing.total) {
        notes.text(&total.to_string());
    }
    for note in self::notes(scope, view, cursor) {
        notes.text(&note);
    }

    let mut rows = listings.iter().flat_map(|listing| &listing.rows);
    let chart_lines = match view {
        // The chart would leave no room for the records that a search has found.
        _ if rows.any(|row| matches!(row.subject, Subject::Record(_))) => 0,
        View::Overview => chart::height(scope, area.height) + chart::busiest_height(scope),
        _ if slot.is_some() => chart::height(scope, area.height),
        _ => 0,
    };
    // Without rows, the notes are the answer, so they follow the titles.
    let for_tables = match cursor.is_on_row() {
        true => Fill(1),
        false => Length(2 * listings.len() as u16),
    };
    let busiest_lines = match slot.is_some() && area.height >= MIN_FOR_BUSIEST {
        true => (timeline::RANKED + HEAD_LINES) as u16,
        false => 0,
    };
    let [first, top, tables, busiest, bottom] = Layout::vertical([
        Length(caveats.height()),
        Length(chart_lines),
        for_tables,
        Length(busiest_lines),
        Length(notes.height()),
    ])
    .areas(area);

    caveats.draw(&mut 0, first, buffer);
    chart::draw(scope, slot, top, buffer);
    cursor.draw(&listings, tables, buffer);
    if let Some(slot) = slot {
        draw_busiest(scope, slot, busiest, buffer);
    }
    notes.draw(&mut 0, bottom, buffer);
}

/// Returns the filter for the records that it shows, if any.
pub(super) fn draw_overlay(
    scope: &TableScope<'_>,
    view: View,
    overlay: &mut Overlay,
    cursor: &Cursor,
    area: Rect,
    buffer: &mut Buffer,
) -> Option<String> {
    let mut sheet = Sheet::new(area.width);
    let mut wanted = None;
    match overlay.topic {
        OverlayKind::Help => help(&mut sheet, scope.report),
        OverlayKind::Details => match cursor.find(&listings(scope, view, usize::MAX)) {
            Some((_, row)) => wanted = details(&mut sheet, scope, row),
            None => sheet.text("This row is no longer listed."),
        },
    }
    overlay.page = area.height.saturating_sub(1).into();
    sheet.draw(&mut overlay.first_line, area, buffer);
    wanted
}

/// The overview has up to `most_attention` entries that need attention.
fn listings<'a>(scope: &TableScope<'a>, view: View, most_attention: usize) -> Vec<Listing<'a>> {
    match view {
        View::Overview => {
            let mut listings = vec![
                attention::current_attention(scope, most_attention),
                traffic::best(scope),
            ];
            let records = Some(scope)
                .filter(|it| !it.filter.is_empty())
                .map(records::records);
            if let Some(records) = records.filter(|it| !it.rows.is_empty()) {
                // An id finds nothing but its record.
                listings.retain(|it| !it.rows.is_empty());
                listings.push(records);
            }
            listings
        }
        View::Problems => {
            // The details of each entry have its sums. A snapshot has no records, so it lists the sums here.
            let sums = scope
                .report
                .records
                .is_none()
                .then(|| problems::oversized(scope));
            let lists = sums
                .into_iter()
                .chain([records::records(scope), problems::problems(scope)]);
            [attention::attention(scope)]
                .into_iter()
                .chain(lists.filter(|it| !it.rows.is_empty()))
                .collect()
        }
        View::Users => vec![traffic::users(scope)],
        View::Addresses => vec![addresses::addresses(scope, scope.query.sort)],
        View::Clients => vec![traffic::clients(scope)],
        View::Rules => vec![limits::rules(scope)],
        View::Sizes => vec![limits::largest(scope), limits::other_limits(scope)],
        View::Timeline => vec![timeline::slots(scope)],
    }
}

/// The sentences below the tables.
fn notes(scope: &TableScope<'_>, view: View, cursor: &Cursor) -> Vec<String> {
    let report = scope.report;

    match view {
        View::Timeline if report.timeline.is_none() => Vec::new(),
        _ if !cursor.is_on_row() && !scope.filter.is_empty() => {
            let has_rows = |view| {
                listings(scope, view, usize::MAX)
                    .iter()
                    .any(|it| !it.rows.is_empty())
            };
            let others = VIEWS.iter().filter(|(view, ..)| has_rows(*view));
            let others = Vec::from_iter(others.map(|(_, keys, name)| format!("{keys:.1} {name}")));
            let mut notes = scope.no_match();
            if !others.is_empty() {
                notes.insert(
                    1,
                    format!("Other views have matches: {}.", others.join(", ")),
                );
            }
            let records = records::known(scope, scope.query.filter.trim());
            notes.extend(records.map(|known| known.coverage.to_string()));
            notes
        }
        View::Problems => Vec::from_iter(report.advertises_limits.then(|| WITHHELD.to_owned())),
        _ if report.by_client.is_empty() => vec!["sizegate has seen no message yet.".to_owned()],
        View::Users | View::Clients if report.now.is_none() => {
            vec![format!("Current rates are {UNAVAILABLE}.")]
        }
        _ => Vec::new(),
    }
}

fn draw_busiest(scope: &TableScope<'_>, slot: &SlotReport, area: Rect, buffer: &mut Buffer) {
    let listings = timeline::busiest(scope, slot);
    let mut grids = Vec::from_iter(listings.iter().map(|it| Grid::new(it, area.height)));
    // The name of a client includes its user, so the users make room for long names.
    let needed: usize = grids.iter().map(|it| it.essential_width() + 2).sum();
    if grids.len() > 1 && needed > area.width.into() {
        grids.remove(0);
    }
    let widths = grids.iter().map(|it| Fill(it.essential_width() as u16));
    let areas = Layout::horizontal(widths).spacing(2).split(area);
    for (grid, area) in grids.into_iter().zip(&*areas) {
        grid.render(*area, buffer);
    }
}

/// Each view with its keys and its name.
pub(super) const VIEWS: [(View, &str, &str); 8] = [
    (View::Overview, "1o", "overview"),
    (View::Problems, "2", "problems"),
    (View::Users, "3u", "users"),
    (View::Addresses, "4a", "addresses"),
    (View::Clients, "5c", "clients"),
    (View::Rules, "6", "rules"),
    (View::Sizes, "7", "sizes"),
    (View::Timeline, "8t", "timeline"),
];
/// With fewer lines, the busiest of a slot would leave no room for the slots.
const MIN_FOR_BUSIEST: u16 = 18;
