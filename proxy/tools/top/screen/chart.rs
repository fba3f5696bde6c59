//! The timeline as bars, between a line with the current rates and an axis.

use ratatui::buffer::Buffer;
use ratatui::layout::Constraint::{Fill, Length};
use ratatui::layout::{Layout, Rect};
use ratatui::style::Stylize;
use ratatui::text::Line;
use ratatui::widgets::{RenderDirection, Sparkline, Widget};

use crate::tools::report::timeline::SlotReport;
use crate::tools::shared::text::printable;
use crate::tools::top::query::Span;
use crate::tools::top::tables::timeline::{ago, leader};
use crate::tools::top::tables::{TableScope, byte_rate, message_rate};

/// The lines that the chart takes of those of a view.
pub(super) fn height(scope: &TableScope<'_>, room: u16) -> u16 {
    match room {
        _ if scope.full.timeline.is_none() => 2,
        0..16 => 1,
        _ => (3 + room / 6).min(11),
    }
}

pub(super) fn draw(
    scope: &TableScope<'_>,
    selected: Option<&SlotReport>,
    area: Rect,
    buffer: &mut Buffer,
) {
    // ratatui draws a plain string even into an area without lines.
    if area.is_empty() {
        return;
    }
    let Some(timeline) = &scope.full.timeline else {
        return format!("Rates and the timeline are {}.", scope.unavailable()).render(area, buffer);
    };
    let slots = scope.query.span.of(timeline);
    caption(scope, slots, area.width).render(area, buffer);

    let (most, minutes) = match scope.query.span {
        Span::Hour => (60, 1),
        Span::Day => (72, 20),
    };
    let room = area.width.saturating_sub(INDENT);
    let visible = room.min(most);
    let bar_width = (room / most).max(1);
    if area.height < 4 || visible == 0 {
        return;
    }
    let plot = Rect {
        x: area.x + INDENT,
        width: visible * bar_width,
        ..area
    };
    let [_, bars, marks, axis] =
        Layout::vertical([Length(1), Fill(1), Length(1), Length(1)]).areas(plot);

    let newest_first = slots.iter().rev().take(visible.into());
    let highest = newest_first
        .clone()
        .map(|slot| settled_rate(scope, slot))
        .fold(f64::MIN_POSITIVE, f64::max);
    // A character has eight steps. Rounding up keeps a little traffic apart from none.
    let steps = u64::from(bars.height) * 8;
    let heights = newest_first.clone().map(|slot| {
        ((slot.rate(load(scope, slot)) / highest).min(1.0) * steps as f64).ceil() as u64
    });
    Sparkline::default()
        .data(heights.flat_map(|height| std::iter::repeat_n(height, bar_width.into())))
        .max(steps)
        .direction(RenderDirection::RightToLeft)
        .cyan()
        .render(bars, buffer);

    "─".repeat(plot.width.into()).dim().render(marks, buffer);
    for (slot, number) in newest_first.zip(1..) {
        let mark = match slot.way(scope.query.direction).0.refused {
            _ if selected.is_some_and(|selected| std::ptr::eq(selected, slot)) => "▲".bold(),
            0 => continue,
            _ => "!".red(),
        };
        mark.not_dim().render(
            Rect {
                x: plot.right() - number * bar_width,
                width: 1,
                ..marks
            },
            buffer,
        );
    }

    let label = |minutes: u16| match minutes % 60 {
        0 => format!("{}h ago", minutes / 60),
        _ => format!("{minutes}m ago"),
    };
    Line::from(label(visible * minutes))
        .dim()
        .render(axis, buffer);
    Line::from(label(visible * minutes / 2))
        .centered()
        .render(axis, buffer);
    Line::from("now").right_aligned().render(axis, buffer);
}

/// The current rates and the highest bar. Like the bars, they count all clients, even under a filter.
fn caption(scope: &TableScope<'_>, slots: &[SlotReport], width: u16) -> Line<'static> {
    let query = scope.query;
    let measure = scope.query.measure();
    let mut line = Line::default();
    if let Some(now) = scope.full.now.as_ref().map(|it| it.of(query.direction)) {
        let bytes = byte_rate(now.bytes_per_second);
        let messages = message_rate(now.messages_per_second);
        line += format!("All {} {bytes}, {messages} msg/s", query.verb()).bold();
    }

    let active = slots.iter().filter(|slot| load(scope, slot) > 0);
    if let Some(peak) =
        active.max_by(|a, b| settled_rate(scope, a).total_cmp(&settled_rate(scope, b)))
    {
        let rate = peak.rate(load(scope, peak));
        let rate = measure.pick(byte_rate(rate), format!("{} msg/s", message_rate(rate)));
        line.push_span(format!("   peak {rate}, {} ago", ago(peak)));

        let (_, lists) = peak.way(query.direction);
        let [users, clients] = scope.filter.busy(lists);
        let names = [&clients[..], &[]].map(|clients| leader(lists, &users, clients, measure));
        let mut endings = names
            .iter()
            .flatten()
            .map(|name| format!(", by {}", printable(name)).reset());
        let ending = endings.find(|ending| line.width() + ending.width() <= width.into());
        line.extend(ending.filter(|_| scope.filter.is_empty()));
    }

    line
}

fn load(scope: &TableScope<'_>, slot: &SlotReport) -> u64 {
    scope
        .query
        .measure()
        .of(slot.forwarded(scope.query.direction))
}

/// The rate that decides the scale and the peak.
fn settled_rate(scope: &TableScope<'_>, slot: &SlotReport) -> f64 {
    load(scope, slot) as f64 / slot.seconds.max(MIN_SCALED_SECONDS) as f64
}

/// In a younger slot, one message would look like a flood.
const MIN_SCALED_SECONDS: u64 = 10;
/// As far as the rows of a table.
const INDENT: u16 = 2;
