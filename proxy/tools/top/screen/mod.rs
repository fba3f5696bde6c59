//! What a terminal shows, drawn with ratatui. It does no I/O, and the time is an argument.
//!
//! | module | job |
//! | --- | --- |
//! | `controls` | holds what the keys have chosen |
//! | `bars` | writes the lines above and below a view |
//! | `views` | chooses the parts of each view |
//! | `cursor`, `grid` | select a row, and draw tables |
//! | `chart` | draws the timeline |
//! | `sheet`, `details`, `help` | write the texts behind Enter and `?` |

mod bars;
mod chart;
mod controls;
mod cursor;
mod details;
mod grid;
mod help;
mod sheet;
#[cfg(test)]
pub(crate) mod tests;
mod views;

use std::ops::ControlFlow;
use std::time::SystemTime;

use ratatui::buffer::Buffer;
use ratatui::crossterm::event::KeyEvent;
use ratatui::layout::Constraint::{Fill, Length};
use ratatui::layout::Layout;
use ratatui::style::Style;
use ratatui::widgets::Widget;

use self::controls::Controls;
use super::tables::{Notation, TableScope, Tone};
use crate::tools::report::Report;
use crate::tools::report::records::FoundRecords;

#[derive(Debug)]
pub(super) struct Screen {
    report: Report,
    taken: SystemTime,
    /// A newer report that is not shown yet, as during a pause.
    next: Option<(Report, SystemTime)>,
    /// Whether the last question to sizegate got no answer.
    is_old: bool,
    controls: Controls,
    /// The filter for the records that were drawn last.
    wanted: String,
    /// The filter of the latest search, and the time of the report that was shown then.
    searched: Option<(String, SystemTime)>,
    found: Option<FoundRecords>,
}

impl Screen {
    pub(super) fn new(report: Report, filter: &str, now: SystemTime) -> Self {
        Self {
            report,
            taken: now,
            next: None,
            is_old: false,
            controls: Controls::new(filter),
            wanted: String::new(),
            searched: None,
            found: None,
        }
    }

    /// Takes the answer of sizegate, or notes that there was none.
    pub(super) fn update(&mut self, answer: Option<Report>, now: SystemTime) {
        self.is_old = answer.is_none();
        if let Some(report) = answer {
            self.next = Some((report, now));
        }
    }

    /// The filter with which sizegate should search its records, once for each filter and each report.
    pub(super) fn next_search(&mut self) -> Option<String> {
        if self.wanted.is_empty() || self.report.records.as_ref()?.has_all() {
            self.found = None;
            self.searched = None;
            return None;
        }
        let search = Some((self.wanted.clone(), self.taken));
        let is_new = search != self.searched;
        self.searched = search;
        is_new.then(|| self.wanted.clone())
    }

    pub(super) fn filter(&self) -> &str {
        self.controls.query.filter.trim()
    }

    pub(super) fn show_found(&mut self, found: FoundRecords) {
        self.found = Some(found);
    }

    /// Applies a key to what was drawn last. Breaks if the user quits.
    pub(super) fn press(&mut self, key: KeyEvent) -> ControlFlow<()> {
        self.controls.press(key)
    }

    pub(super) fn paste(&mut self, character: char) {
        self.controls.paste(character);
    }

    pub(super) fn draw(&mut self, buffer: &mut Buffer, now: SystemTime) {
        if let Some(next) = self.next.take_if(|_| !self.controls.is_paused) {
            (self.report, self.taken) = next;
        }

        let rows = [Length(1), Length(1), Length(1), Fill(1), Length(1)];
        let [state, tabs, filter, body, keys] = Layout::vertical(rows).areas(buffer.area);
        let age = now.duration_since(self.taken).unwrap_or_default();
        match self.is_old {
            true => bars::no_answer(&self.report, age).render(state, buffer),
            false => bars::state(&self.report, state.width).render(state, buffer),
        }
        bars::tabs(self.controls.view).render(tabs, buffer);
        bars::choices(&self.controls, age).render(filter, buffer);
        bars::keys(&self.controls, keys.width).render(keys, buffer);

        let Controls {
            query,
            view,
            overlay,
            cursor,
            ..
        } = &mut self.controls;
        let scope = TableScope {
            found: self.found.as_ref(),
            ..TableScope::new(&self.report, query, Notation::Screen)
        };
        let of_details = match overlay {
            Some(overlay) => views::draw_overlay(&scope, *view, overlay, cursor, body, buffer),
            None => {
                views::draw(&scope, *view, cursor, body, buffer);
                None
            }
        };
        self.wanted = of_details.unwrap_or_else(|| query.filter.trim().to_owned());

        if self.is_old {
            buffer.set_style(body, Style::new().dim());
        }
    }
}

/// Colour only repeats what a word or a figure says.
fn style_of(tone: Tone) -> Style {
    match tone {
        Tone::Plain => Style::new(),
        Tone::Warning => Style::new().yellow(),
        Tone::Alarm => Style::new().red(),
        Tone::Faded => Style::new().dim(),
    }
}
