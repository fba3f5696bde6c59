//! What each key does.

use std::ops::ControlFlow;

use policy::Direction;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use super::cursor::Cursor;
use super::views::{Overlay, OverlayKind, VIEWS, View};
use crate::settings::cli::subcommands::MAX_FILTER;
use crate::tools::top::query::{Measure, Query, Sort, Span};

#[derive(Debug)]
pub(super) struct Controls {
    pub(super) view: View,
    pub(super) query: Query,
    pub(super) cursor: Cursor,
    pub(super) overlay: Option<Overlay>,
    /// Whether characters go to the filter.
    pub(super) is_typing: bool,
    pub(super) is_paused: bool,
    /// Whether the order was chosen in this view.
    has_sorted: bool,
}

impl Controls {
    pub(super) fn new(filter: &str) -> Self {
        Self {
            view: View::Overview,
            query: Query::new(filter, Sort::Now(Measure::Bytes)),
            cursor: Cursor::default(),
            overlay: None,
            is_typing: false,
            is_paused: false,
            has_sorted: false,
        }
    }

    pub(super) fn press(&mut self, key: KeyEvent) -> ControlFlow<()> {
        let code = match key.code {
            KeyCode::Char(letter) if key.modifiers.contains(KeyModifiers::CONTROL) => {
                match letter {
                    'c' | 'd' => return ControlFlow::Break(()),
                    // Some terminals send these for Backspace and Enter.
                    'h' => KeyCode::Backspace,
                    'j' => KeyCode::Enter,
                    _ => KeyCode::Null,
                }
            }
            code => code,
        };
        match code {
            KeyCode::Esc => self.go_back(),
            KeyCode::Char(character) if self.is_typing => self.paste(character),
            KeyCode::Backspace if self.is_typing => _ = self.query.filter.pop(),
            KeyCode::Enter if self.is_typing => self.is_typing = false,
            KeyCode::Char('q') => return ControlFlow::Break(()),
            code => self.navigate(code),
        }
        ControlFlow::Continue(())
    }

    /// Adds a character to the filter while that is typed. Pasted text never counts as keys.
    pub(super) fn paste(&mut self, character: char) {
        if self.is_typing && self.query.filter.len() + character.len_utf8() <= MAX_FILTER {
            self.query.filter.push(character);
        }
    }

    /// The order that `n` chooses next. In each view, the first `n` sorts by messages, whatever was pressed before.
    pub(super) fn next_measure(&self) -> Measure {
        match self.has_sorted && self.query.sort == Sort::Now(Measure::Messages) {
            true => Measure::Bytes,
            false => Measure::Messages,
        }
    }

    fn navigate(&mut self, code: KeyCode) {
        let page = self
            .overlay
            .as_ref()
            .map_or(self.cursor.page(), |it| it.page)
            .cast_signed();

        match code {
            KeyCode::Up | KeyCode::Char('k') => self.step(-1),
            KeyCode::Down | KeyCode::Char('j') => self.step(1),
            KeyCode::PageUp => self.step(-page),
            KeyCode::PageDown | KeyCode::Char(' ') => self.step(page),
            KeyCode::Home => self.step(isize::MIN),
            KeyCode::End => self.step(isize::MAX),
            // The chart has the past on its left, and the table has it below.
            KeyCode::Left if self.view == View::Timeline => self.cursor.step(1),
            KeyCode::Right if self.view == View::Timeline => self.cursor.step(-1),
            KeyCode::Left => self.cursor.shift_by(-SCROLLED_COLUMNS),
            KeyCode::Right => self.cursor.shift_by(SCROLLED_COLUMNS),
            KeyCode::Tab => self.open(self.view.after(1)),
            KeyCode::BackTab => self.open(self.view.after(VIEWS.len() - 1)),
            KeyCode::Enter if self.overlay.is_some() => self.overlay = None,
            KeyCode::Enter => {
                self.cursor.step(0);
                self.overlay = self
                    .cursor
                    .is_on_row()
                    .then(|| Overlay::new(OverlayKind::Details));
            }
            KeyCode::Char(key) => self.choose(key),
            _ => {}
        }
    }

    fn choose(&mut self, key: char) {
        match key {
            '/' => {
                self.open(self.view);
                self.query.filter.clear();
                self.is_typing = true;
            }
            '?' if self
                .overlay
                .as_ref()
                .is_some_and(|it| it.topic == OverlayKind::Help) =>
            {
                self.overlay = None
            }
            '?' => self.overlay = Some(Overlay::new(OverlayKind::Help)),
            'p' => self.is_paused = !self.is_paused,
            'h' => self.query.span = Span::Hour,
            'd' => self.query.span = Span::Day,
            'n' => self.sort(Sort::Now(self.next_measure()), self.query.direction),
            '%' => self.sort(Sort::Share, self.query.direction),
            'i' => self.sort(Sort::Logins, self.query.direction),
            'e' => self.sort(Sort::Connections, self.query.direction),
            'r' => self.sort(Sort::Bytes, Direction::ToClient),
            's' => self.sort(Sort::Bytes, Direction::ToBroker),
            'm' => self.sort(Sort::Messages, Direction::ToBroker),
            'f' => self.sort(Sort::PerSecond, Direction::ToBroker),
            'x' => self.sort(Sort::OverLimit, self.query.direction),
            'l' => self.sort(Sort::Largest, Direction::ToBroker),
            _ => {
                if let Some((view, ..)) = VIEWS.iter().find(|(_, keys, _)| keys.contains(key)) {
                    self.open(*view);
                }
            }
        }
    }

    fn sort(&mut self, sort: Sort, direction: Direction) {
        self.query.sort = sort;
        self.query.direction = direction;
        self.has_sorted = true;
    }

    fn step(&mut self, rows: isize) {
        match &mut self.overlay {
            Some(overlay) => overlay.first_line = overlay.first_line.saturating_add_signed(rows),
            None => self.cursor.step(rows),
        }
    }

    fn open(&mut self, view: View) {
        self.has_sorted &= view == self.view;
        self.view = view;
        self.cursor = Cursor::default();
        self.overlay = None;
    }

    fn go_back(&mut self) {
        if self.overlay.take().is_none() {
            self.query.filter.clear();
            self.is_typing = false;
        }
    }
}

/// The characters that an arrow key scrolls to the side.
const SCROLLED_COLUMNS: isize = 20;
