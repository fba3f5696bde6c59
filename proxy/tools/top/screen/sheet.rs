//! A text with titles and labels. Nothing in it is cut, and all of it is printable.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Stylize;
use ratatui::text::{Line, Text};
use ratatui::widgets::Widget;
use unicode_truncate::UnicodeTruncateStr;
use unicode_width::UnicodeWidthStr;

use crate::tools::shared::text::{padded, printable};

#[derive(Debug)]
pub(super) struct Sheet {
    width: usize,
    lines: Vec<Line<'static>>,
}

impl Sheet {
    pub(super) fn new(width: u16) -> Self {
        Self {
            width: width.into(),
            lines: Vec::new(),
        }
    }

    pub(super) fn title(&mut self, title: &str) {
        if !self.lines.is_empty() {
            self.lines.push(Line::default());
        }
        for line in wrapped(title, self.width) {
            self.lines.push(Line::from(line).bold());
        }
    }

    pub(super) fn text(&mut self, text: &str) {
        self.lines
            .extend(wrapped(text, self.width).into_iter().map(Line::from));
    }

    /// A value beside its label, unless it is empty.
    pub(super) fn field(&mut self, mut label: &str, value: &str) {
        for part in wrapped(value, self.width.saturating_sub(LABEL_WIDTH)) {
            self.lines
                .push(padded(&format!("{label} "), LABEL_WIDTH).cyan() + part.into());
            label = "";
        }
    }

    /// A value to copy, which is never broken into lines. Returns false and adds nothing if it is too wide.
    pub(super) fn whole_field(&mut self, label: &str, value: &str) -> bool {
        if LABEL_WIDTH + value.width() <= self.width {
            self.field(label, value);
        } else if value.width() <= self.width {
            self.lines.push(label.to_owned().cyan().into());
            self.text(value);
        }
        value.width() <= self.width
    }

    pub(super) fn height(&self) -> u16 {
        self.lines.len().try_into().unwrap_or(u16::MAX)
    }

    /// Draws the lines from `first` on, which is lowered if the text ends too early.
    pub(super) fn draw(mut self, first: &mut usize, area: Rect, buffer: &mut Buffer) {
        let height = usize::from(area.height);
        *first = self.lines.len().saturating_sub(height).min(*first);
        let mut lines = self.lines.split_off(*first);
        if height > 1 && lines.len() > height {
            let further = lines.split_off(height - 1).len();
            lines.push(format!("↓ {further} more lines").dim().into());
        }
        Text::from(lines).render(area, buffer);
    }
}

/// Breaks a text at spaces, or else anywhere. ratatui's own wrapping can neither indent nor count its lines.
fn wrapped(text: &str, width: usize) -> Vec<String> {
    let text = printable(text);
    let (mut rest, mut lines) = (text.as_str(), Vec::new());
    while let Some(first) = rest.chars().next() {
        let (fitting, _) = rest.unicode_truncate(width);
        let end = match fitting.rfind(' ') {
            Some(space) if fitting.len() < rest.len() => space + 1,
            _ => fitting.len().max(first.len_utf8()),
        };
        let (line, further) = rest.split_at(end);
        lines.push(line.to_owned());
        rest = further;
    }
    lines
}

const LABEL_WIDTH: usize = 14;
