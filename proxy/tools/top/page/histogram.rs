//! The histogram of message sizes, and what each default limit under its slider would refuse. Places are in percent.

use serde::Serialize;

use super::timeline::GridLine;
use crate::tools::report::OtherLimit;
use crate::tools::shared::rich::Text;
use crate::tools::shared::text::count;
use crate::tools::top::tables::TableScope;
use crate::tools::top::tables::limits::{refused_by, reload_within, senders_over, totals};

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Histogram {
    label: String,
    grid: Vec<GridLine>,
    ticks: Vec<GridLine>,
    in_force: Option<GridLine>,
    bars: Vec<SizeBar>,
    /// The positions of the slider. Each is the largest size of the bar with its index.
    limits: Vec<TriedLimit>,
    /// The position of the default in force.
    start: usize,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct SizeBar {
    title: String,
    height: f64,
    /// The part that a lower default would certainly refuse.
    refused: f64,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct TriedLimit {
    size: String,
    effect: Text,
}

impl Histogram {
    pub(super) fn new(scope: &TableScope<'_>) -> Self {
        let (notation, span) = (scope.notation, scope.query.span);
        let (traffic, exact_from) = totals(scope);
        let others = &traffic.other_limits;
        let mut counts = Vec::from_iter(others.iter().map(|other| *span.of(&other.sizes)));
        let all = span.of(&traffic.latest).messages;
        counts.push(
            counts
                .iter()
                .fold(all, |rest, messages| rest.saturating_sub(*messages)),
        );

        // On a logarithmic scale, one large message among millions of small ones can be seen.
        let decades = counts
            .iter()
            .map(|it| (*it as f64).log10().ceil())
            .fold(1.0, f64::max);
        let y =
            |messages: u64| (100.0 * ((messages as f64).log10() + 0.5) / (decades + 0.5)).max(0.0);
        let smallest = others.first().map_or(1, |other| other.limit);
        let place = |size: u64, label| {
            let bars = (size as f64 / smallest as f64).log2() + 1.0;
            let at = 100.0 * (bars / counts.len() as f64).clamp(0.0, 1.0);
            GridLine { at, label }
        };

        let over = |other: &OtherLimit| span.of(&other.refused).messages;
        let bars = counts.iter().enumerate().map(|(at, &messages)| {
            let (own, below) = (
                others.get(at),
                at.checked_sub(1).and_then(|it| others.get(it)),
            );
            let below = below.filter(|other| other.limit >= exact_from);
            let refused = below.map_or(0, over).saturating_sub(own.map_or(0, over));
            let sizes = own.map_or("larger".to_owned(), |it| {
                format!("up to {}", notation.bytes(it.limit))
            });
            SizeBar {
                title: format!("{sizes}: {}", notation.counted(messages, "message")),
                height: y(messages),
                refused: 100.0 * refused as f64 / messages.max(1) as f64,
            }
        });
        let powers = (0..=decades as u32).map(|decade| 10_u64.saturating_pow(decade));
        let ticks = others.iter().skip(2).step_by(4);
        let limit = Some(traffic.limit).filter(|limit| *limit > 0);
        let tried = others
            .iter()
            .enumerate()
            .map(|(position, other)| TriedLimit {
                size: notation.bytes(other.limit),
                effect: effect(scope, other, position),
            });

        Self {
            label: format!("The number of {} messages by size", scope.query.verb()),
            grid: Vec::from_iter(powers.map(|it| GridLine {
                at: y(it),
                label: count(it),
            })),
            ticks: Vec::from_iter(ticks.map(|it| place(it.limit, notation.short_bytes(it.limit)))),
            in_force: limit.map(|it| place(it, format!("default {}", notation.limit(it)))),
            bars: bars.collect(),
            limits: tried.collect(),
            start: others
                .iter()
                .filter(|it| limit.is_none_or(|limit| it.limit < limit))
                .count(),
        }
    }
}

fn effect(scope: &TableScope<'_>, other: &OtherLimit, position: usize) -> Text {
    let (notation, span) = (scope.notation, scope.query.span);
    let (traffic, exact_from) = totals(scope);
    let (whose, before_senders) = match scope.filter.is_empty() {
        true => ("", ": "),
        false => (" of all clients", ", among them "),
    };
    let (limit, messages) = (notation.bytes(other.limit), refused_by(scope, other, span));
    let refused =
        format!("A default limit of {limit} would refuse {messages} of these messages{whose}");
    let senders = senders_over(scope, other, position, span);

    let rules = match other.limit < exact_from {
        true => ". Rules keep their limits, and may allow some of these messages.",
        false => ". Rules keep their limits.",
    };
    let reload = reload_within(scope, span)
        .filter(|_| traffic.limit > 0)
        .map(|age| {
            let (limit, age) = (notation.limit(traffic.limit), notation.when(age));
            format!(" Messages over {limit} are complete only since the reload {age}.")
        });
    Text::joined([refused.into(), senders], before_senders) + rules + reload
}
