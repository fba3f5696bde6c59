//! The current rates, the busiest clients, and the timeline as bars.

use ratatui::buffer::Buffer;
use ratatui::layout::Constraint::{Fill, Length};
use ratatui::layout::{Layout, Rect};
use ratatui::style::Stylize;
use ratatui::text::Line;
use ratatui::widgets::{RenderDirection, Sparkline, Widget};
use unicode_width::UnicodeWidthStr;

use super::grid::shortened;
use crate::tools::report::timeline::SlotReport;
use crate::tools::shared::text::printable;
use crate::tools::top::tables::timeline::{ago, leader, peak, rate_text, total};
use crate::tools::top::tables::{TableScope, UNAVAILABLE, traffic};

/// The lines that the chart takes of those of a view.
pub(super) fn height(scope: &TableScope<'_>, room: u16) -> u16 {
    match room {
        _ if scope.report.timeline.is_none() => 2,
        0..16 => 1,
        _ => (3 + room / 6).min(11),
    }
}

/// The further lines with which the overview names the busiest clients. They stay without traffic, so that nothing moves.
pub(super) fn busiest_height(scope: &TableScope<'_>) -> u16 {
    scope.report.now.is_some().into()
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
    let Some(timeline) = &scope.report.timeline else {
        return format!("Rates and the timeline are {UNAVAILABLE}.").render(area, buffer);
    };
    let slots = scope.query.span.of(timeline);

    // The view of the timeline names the busiest clients of its selected slot instead.
    let names_height = selected.map_or(busiest_height(scope), |_| 0);
    let [rates, names, plot] =
        Layout::vertical([Length(1), Length(names_height), Fill(1)]).areas(area);
    caption(scope, slots, area.width).render(rates, buffer);
    busiest_now(scope, area.width).render(names, buffer);
    if plot.height >= 3 {
        draw_bars(scope, slots, selected, plot, buffer);
    }
}

/// The bars beside their top value, above the marks and the times.
fn draw_bars(
    scope: &TableScope<'_>,
    slots: &[SlotReport],
    selected: Option<&SlotReport>,
    area: Rect,
    buffer: &mut Buffer,
) {
    let (_, highest) = peak(slots, |slot| total(scope, slot)).unwrap_or_default();
    let [scale, plot] = Layout::horizontal([Length(SCALE_WIDTH), Fill(1)])
        .spacing(1)
        .areas(area);
    let [bars, marks, axis] = Layout::vertical([Fill(1), Length(1), Length(1)]).areas(plot);
    Line::from(rate_text(scope, highest))
        .dim()
        .right_aligned()
        .render(scale, buffer);

    // The slots of each column, from the right. A slot has several columns, unless the screen is narrow.
    let places = slots.len().max(MIN_SLOTS);
    let width = usize::from(plot.width);
    let columns = (0..width).map(|column| {
        let [first, end] = [column, column + 1].map(|edge| edge * places / width);
        slots.iter().rev().take(end.max(first + 1)).skip(first)
    });

    // A character has eight steps. Rounding up keeps a little traffic apart from none.
    let steps = u64::from(bars.height) * 8;
    let heights = columns.map(|own| {
        let rate = own
            .map(|slot| slot.rate(total(scope, slot)))
            .fold(0.0, f64::max);
        ((rate / highest.max(f64::MIN_POSITIVE)).min(1.0) * steps as f64).ceil() as u64
    });
    Sparkline::default()
        .data(heights)
        .max(steps)
        .direction(RenderDirection::RightToLeft)
        .cyan()
        .render(bars, buffer);

    let mut symbols = vec!["─".dim(); width];
    for (number, slot) in slots.iter().rev().enumerate() {
        let middle = (2 * number + 1) * width / (2 * places);
        let Some(symbol) = symbols.get_mut(middle) else {
            continue;
        };
        if selected.is_some_and(|selected| std::ptr::eq(selected, slot)) {
            *symbol = SELECTED.bold();
        } else if slot.way(scope.query.direction).0.refused > 0 && symbol.content != SELECTED {
            *symbol = "!".red();
        }
    }
    Line::from_iter(symbols.into_iter().rev()).render(marks, buffer);

    let label = |minutes: usize| match (minutes / 60, minutes % 60) {
        (0, minutes) => format!("{minutes}m ago"),
        (hours, 0) => format!("{hours}h ago"),
        (hours, minutes) => format!("{hours}h{minutes:02}m ago"),
    };
    let minutes = places * slot_minutes(scope);
    Line::from(label(minutes)).dim().render(axis, buffer);
    Line::from(label(minutes / 2))
        .centered()
        .render(axis, buffer);
    Line::from("now").right_aligned().render(axis, buffer);
}

/// The clients with the largest shares of the current rates. A filter hides those that it does not find.
fn busiest_now(scope: &TableScope<'_>, width: u16) -> Line<'static> {
    let busiest = scope.report.busiest_now.of(scope.query.direction);
    let shares = [(busiest.messages, "messages"), (busiest.bytes, "bytes")];
    let mut parts = Vec::from_iter(shares.into_iter().filter_map(|(share, noun)| {
        let (percent, name, several) = traffic::busiest_now(scope, share?)?;
        let percent = if percent == 0 {
            "<1".to_owned()
        } else {
            percent.to_string()
        };
        let name = printable(&name.to_string());
        Some((name, format!("{several} {percent}% of {noun}")))
    }));

    // Long names share the room, and a narrow screen has only the first.
    let label = if width < MIN_FOR_TWO_NAMES {
        ""
    } else {
        "Now: "
    };
    parts.truncate(if width < MIN_FOR_TWO_NAMES { 1 } else { 2 });
    let words: usize = parts.iter().map(|(_, share)| share.len()).sum();
    let gaps = parts.len().saturating_sub(1) * GAP.len();
    let mut room = usize::from(width).saturating_sub(label.len() + words + gaps);

    let mut line = Line::default();
    for (at, (name, share)) in parts.iter().enumerate() {
        let for_next = parts
            .get(at + 1)
            .map_or(0, |(next, _)| next.width().min(room / 2));
        let name = shortened(name, room - for_next);
        room = room.saturating_sub(name.width());
        line.push_span(if at == 0 { label } else { GAP });
        line.extend([name.bold(), share.clone().into()]);
    }
    line
}

/// The current rates and the highest bar. Like the bars, they count all clients, even under a filter.
fn caption(scope: &TableScope<'_>, slots: &[SlotReport], width: u16) -> Line<'static> {
    let query = scope.query;
    let measure = scope.query.measure();
    let mut line = Line::default();
    if let Some(now) = scope.report.now.as_ref().map(|it| it.of(query.direction)) {
        let bytes = scope.notation.byte_rate(now.bytes_per_second);
        let messages = scope.notation.message_rate(now.messages_per_second);
        line += format!("All {} {bytes}, {messages} msg/s", query.verb()).bold();
    }

    let highest = peak(slots, |slot| total(scope, slot)).filter(|(_, rate)| *rate > 0.0);
    if let Some(peak) = highest.and_then(|(at, _)| slots.get(at)) {
        // The current rate covers ten seconds, so it may be above the peak.
        let rate = rate_text(scope, peak.rate(total(scope, peak)));
        let minutes = slot_minutes(scope);
        let words = format!("{GAP}peak {rate} ({minutes}m average)");
        if line.width() + words.width() > width.into() {
            return line;
        }
        line.push_span(format!("{words}, {} ago", ago(peak)));

        let (_, lists) = peak.way(query.direction);
        let [users, clients] = scope.filter.busy(lists);
        let names =
            [&clients[..], &[]].map(|clients| leader(scope, lists, &users, clients, measure));
        let mut endings = names
            .iter()
            .flatten()
            .map(|name| format!(", by {}", printable(name)).reset());
        let ending = endings.find(|ending| line.width() + ending.width() <= width.into());
        line.extend(ending.filter(|_| scope.filter.is_empty()));
    }

    line
}

fn slot_minutes(scope: &TableScope<'_>) -> usize {
    scope.query.span.slot_seconds() as usize / 60
}

/// A young sizegate has few slots. The chart has room for at least so many, as on the page.
const MIN_SLOTS: usize = 15;
/// As wide as `123.4k msg/s`.
const SCALE_WIDTH: u16 = 12;
/// A narrower screen would leave too little of two names.
const MIN_FOR_TWO_NAMES: u16 = 70;
const SELECTED: &str = "▲";
const GAP: &str = "   ";
