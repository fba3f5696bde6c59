//! Which tables a terminal shows, and which part of them.

use unicode_width::UnicodeWidthStr;

use super::columns::{CLIENT, USER, legend};
use super::tables::{self, Sort, Span};
use crate::tools::shared::report::FullReport;
use crate::tools::shared::text::{Fit, Line, Style, TitledTable, excerpt, padded, printable};

/// What the keys have selected.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct View {
    page: Page,
    span: Span,
    sort: Sort,
    /// The first row and the first character that are shown.
    row: usize,
    column: usize,
    /// The most rows that every table showed.
    visible: usize,
    /// Whether lines are set off with escape sequences.
    has_styles: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Page {
    #[default]
    Overview,
    Problems,
    Users,
    Addresses,
    Clients,
    Rules,
    Sizes,
    Legend,
}

/// All tables at their full width.
pub(crate) fn everything(full: &FullReport) -> Vec<String> {
    let mut lines = vec![Style::Plain.line(tables::headline(full))];
    for (page, ..) in PAGES.into_iter().skip(1) {
        let most = (page == Page::Clients).then_some(PRINTED_CLIENTS);
        for table in View::default().tables(page, full) {
            lines.push(Line::default());
            lines.extend(table.lines(0, most.unwrap_or(usize::MAX), usize::MAX, Fit::Shorten));
        }
    }
    lines.iter().map(|it| printable(&it.text)).collect()
}

impl View {
    /// A view with bold titles and colours.
    pub(crate) fn with_styles() -> Self {
        Self {
            has_styles: true,
            ..Self::default()
        }
    }

    /// Applies the keys that a terminal has sent.
    pub(crate) fn press(&mut self, keys: &str) {
        let mut keys = keys.chars();
        while let Some(key) = keys.next() {
            if key != '\x1b' {
                self.press_one(key);
                continue;
            }
            // An introducer, parameters and a final character (ECMA-48 §5.4).
            keys.next();
            let first = keys.clone().next();
            match (first, keys.find(|it| ('@'..='~').contains(it))) {
                (_, Some('A')) => self.press_one('k'),
                (_, Some('B')) => self.press_one('j'),
                (_, Some('C')) => self.column += SCROLLED_COLUMNS,
                (_, Some('D')) => self.column = self.column.saturating_sub(SCROLLED_COLUMNS),
                (Some('5'), Some('~')) => self.row = self.row.saturating_sub(self.visible),
                (Some('6'), Some('~')) => self.press_one(' '),
                (_, Some('H')) | (Some('1'), Some('~')) => self.row = 0,
                (_, Some('F')) | (Some('4'), Some('~')) => self.row = usize::MAX,
                _ => {}
            }
        }
    }

    fn press_one(&mut self, key: char) {
        match key {
            'k' => self.row = self.row.saturating_sub(1),
            'j' => self.row = self.row.saturating_add(1),
            ' ' => self.row = self.row.saturating_add(self.visible),
            'h' => self.span = Span::Hour,
            'd' => self.span = Span::Day,
            's' => self.sort = Sort::Sent,
            'r' => self.sort = Sort::Received,
            'm' => self.sort = Sort::Messages,
            'f' => self.sort = Sort::PerSecond,
            'x' => self.sort = Sort::OverLimit,
            'l' => self.sort = Sort::Largest,
            _ => {
                let chosen = match key {
                    '\t' => PAGES.iter().cycle().nth(self.page as usize + 1),
                    _ => PAGES.iter().find(|(_, keys, _)| keys.contains(key)),
                };
                if let Some(&(page, ..)) = chosen {
                    (self.page, self.row, self.column) = (page, 0, 0);
                }
            }
        }
    }

    /// All lines of a terminal.
    pub(crate) fn draw(&mut self, full: &FullReport, width: usize, height: usize) -> Vec<String> {
        let tables = self.tables(self.page, full);
        // The headline, the pages and the keys.
        let room = height.saturating_sub(3);
        let needed = |most| -> usize {
            tables
                .iter()
                .map(|it| 1 + usize::from(it.len() > 0) + it.len().min(most))
                .sum()
        };
        self.visible = (1..=room).rfind(|&it| needed(it) <= room).unwrap_or(1);
        let last = |table: &TitledTable| table.len().saturating_sub(self.visible);
        self.row = self.row.min(tables.iter().map(last).max().unwrap_or(0));
        let has_gaps = needed(self.visible) + tables.len() <= room;
        // Scrolling to the right shows the columns at their full width.
        let fitted = if self.column == 0 { width } else { usize::MAX };
        let gaps = if has_gaps { tables.len() } else { 0 };
        let mut spare = room.saturating_sub(needed(self.visible) + gaps);
        let mut body = Vec::new();
        for table in &tables {
            let lines = |fit| table.lines(self.row.min(last(table)), self.visible, fitted, fit);
            let shortened = lines(Fit::Shorten);
            let fewest = shortened.len();
            // A name is wrapped instead of cut if the terminal has spare lines.
            let mut longer = [Fit::Fold, Fit::Split].into_iter().map(lines);
            let chosen = longer.find(|lines| lines.len() <= fewest + spare);
            let chosen = chosen.unwrap_or(shortened);
            spare -= chosen.len() - fewest;
            body.extend(has_gaps.then(Line::default));
            body.extend(chosen);
        }
        body.resize(room, Line::default());
        let widest = body.iter().map(|it| it.text.width()).max().unwrap_or(0);
        self.column = self.column.min(widest.saturating_sub(width));
        let shown = |line: &Line, first| {
            let text = excerpt(&printable(&line.text), first, width);
            match line.style {
                // A bar across the terminal parts the tables where there is no room for a gap.
                Style::Heading if self.has_styles => self.paint(line.style, &padded(&text, width)),
                style => self.paint(style, &text),
            }
        };
        let mut lines = vec![
            shown(&Style::Title.line(tables::headline(full)), 0),
            self.pages(width),
        ];
        lines.extend(body.iter().map(|line| shown(line, self.column)));
        lines.push(shown(&Style::Quiet.line(KEYS), 0));
        lines.truncate(height);
        lines
    }

    /// The line that names the pages.
    fn pages(&self, width: usize) -> String {
        let mut room = width;
        let pages = PAGES.map(|(page, keys, name)| {
            let (mut text, style) = match page {
                // This line has no room for the legend, so the line of keys names it.
                Page::Legend => (String::new(), Style::Plain),
                _ if page == self.page => (format!("[{keys:.1} {name}]"), Style::Heading),
                _ => (format!(" {keys:.1} {name} "), Style::Plain),
            };
            text.truncate(room);
            room -= text.len();
            self.paint(style, &text)
        });
        pages.concat()
    }

    fn paint(&self, style: Style, text: &str) -> String {
        match self.has_styles {
            true => style.paint(text),
            false => text.to_owned(),
        }
    }

    fn tables(&self, page: Page, full: &FullReport) -> Vec<TitledTable> {
        let groups = |heading, groups| tables::groups(full, heading, groups, self.sort, self.span);
        match page {
            Page::Overview => {
                // If no client has a user name, the table of clients is more useful than the table of users.
                let who = if full.has_users {
                    Page::Users
                } else {
                    Page::Clients
                };
                let pages = [Page::Problems, who, Page::Addresses, Page::Rules].into_iter();
                pages.flat_map(|page| self.tables(page, full)).collect()
            }
            Page::Problems => {
                let oversized = (!full.oversized.is_empty()).then(|| tables::oversized(full));
                let problems = tables::problems(full);
                let mut all = match oversized {
                    None => vec![problems],
                    // Without rows, the title of the problems is the heading of the refusals.
                    Some(oversized) if problems.len() == 0 => vec![problems, oversized],
                    Some(oversized) => vec![oversized, problems],
                };
                all.extend(tables::withheld_note(full));
                all
            }
            Page::Users => vec![groups(USER, &full.by_user)],
            Page::Addresses => vec![tables::addresses(full)],
            Page::Clients => vec![groups(CLIENT, &full.by_client)],
            Page::Rules => vec![tables::rules(full)],
            Page::Sizes => vec![tables::largest(full), tables::other_limits(full, self.sort)],
            Page::Legend => Vec::from_iter(tables::sources(full).into_iter().chain([legend()])),
        }
    }
}

/// Each page with its keys and its name.
const PAGES: [(Page, &str, &str); 8] = [
    (Page::Overview, "1o", "overview"),
    (Page::Problems, "2p", "problems"),
    (Page::Users, "3u", "users"),
    (Page::Addresses, "4a", "addresses"),
    (Page::Clients, "5c", "clients"),
    (Page::Rules, "6", "rules"),
    (Page::Sizes, "7", "sizes"),
    (Page::Legend, "?8", "legend"),
];
const KEYS: &str =
    "l largest s sent r received m count f fast x over  h hour d day  ? legend q quit";
/// The characters that an arrow key scrolls to the side.
const SCROLLED_COLUMNS: usize = 20;
/// The most clients that `--once` prints.
const PRINTED_CLIENTS: usize = 20;
