//! The timeline of the overview: a bar for each slot, with its busiest names. Heights are in percent.

use std::cmp::Reverse;

use serde::Serialize;

use super::overview::over_words;
use crate::tools::report::timeline::{BusyReport, SlotReport};
use crate::tools::shared::rich::{Emphasis, RowKind, Run, Text, quiet};
use crate::tools::shared::text::count;
use crate::tools::top::headings::{BYTE_RATE, CLIENT, MESSAGE_RATE, USER};
use crate::tools::top::query::Measure;
use crate::tools::top::tables::TableScope;
use crate::tools::top::tables::timeline::{self, peak, rate_text, total};
use crate::tools::top::tables::traffic::for_rate;

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Timeline {
    grid: Vec<GridLine>,
    bars: Vec<Bar>,
    /// The bar that is chosen until the reader chooses another.
    peak: usize,
    /// The names that get a colour. They have the highest peaks, so that a short burst is among them.
    leaders: Vec<Leader>,
    /// What the marker below a bar means.
    marker: String,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct GridLine {
    pub(super) at: f64,
    pub(super) label: String,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct Leader {
    name: String,
    link: Text,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct Bar {
    /// In seconds since 1970.
    start: u64,
    end: u64,
    height: f64,
    /// The share of each leader in this bar.
    parts: Vec<f64>,
    is_marked: bool,
    /// Its time and its rate, and then its busiest clients.
    summary: Text,
    headline: Text,
    lists: Vec<BusyList>,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct BusyList {
    term: String,
    /// Each with its key.
    items: Vec<(String, Text)>,
}

impl Timeline {
    /// None without slots.
    pub(super) fn new(scope: &TableScope<'_>) -> Option<Self> {
        let (query, measure) = (scope.query, scope.query.measure());
        let slots = query.span.of(scope.report.timeline.as_ref()?);
        let (_, highest) = peak(slots, |slot| total(scope, slot))?;
        let (peak, weight) = peak(slots, |slot| matching_load(scope, slot))?;

        let step = grid_step(measure, highest);
        let lines = (highest.max(2.0) / step as f64).ceil() as u64;
        let grid = (0..=lines).map(|line| GridLine {
            at: 100.0 * line as f64 / lines as f64,
            label: measure.pick(scope.notation.short_bytes(line * step), count(line * step)),
        });

        let mut all = Vec::from_iter(slots.iter().flat_map(|slot| coloured(scope, slot)));
        all.sort_by_key(|busy| Reverse(load(scope, busy)));
        let mut leaders = Vec::<&BusyReport>::new();
        for busy in all {
            if leaders.len() < COLOURS && leaders.iter().all(|it| it.name != busy.name) {
                leaders.push(busy);
            }
        }

        let bars = slots.iter().enumerate().map(|(at, slot)| {
            // No bar is drawn above the peak, even if its first seconds have a higher rate.
            let height = 100.0 * slot.rate(total(scope, slot)).min(highest) / (lines * step) as f64;
            let mut bar = Bar::new(scope, slot, height, &leaders);
            if at == peak && weight > 0.0 {
                bar.headline = bar.headline + peak_remark(scope);
            }
            bar
        });
        let link = |busy: &BusyReport| match scope.report.has_users {
            true => RowKind::User.link(&busy.name),
            false => scope.link(busy.into()),
        };
        Some(Self {
            grid: grid.collect(),
            bars: bars.collect(),
            peak,
            leaders: Vec::from_iter(leaders.iter().map(|busy| Leader {
                name: busy.name.clone(),
                link: link(busy),
            })),
            marker: over_words(scope).to_lowercase(),
        })
    }
}

impl Bar {
    fn new(
        scope: &TableScope<'_>,
        slot: &SlotReport,
        height: f64,
        leaders: &[&BusyReport],
    ) -> Self {
        let (query, notation) = (scope.query, scope.notation);
        let (sums, lists) = slot.way(query.direction);
        let refused = match scope.report.dry_run {
            true => sums.refused,
            false => sums
                .refused
                .min(sums.messages.saturating_sub(lists.forwarded.messages)),
        };
        let over = (refused > 0).then(|| {
            let words = format!(
                "{} {}",
                notation.count(refused),
                over_words(scope).to_lowercase()
            );
            let rate = for_rate(scope, refused, sums.over_rate).map(|it| format!(" ({it})"));
            Text::of(", ") + (Text::of(words) + rate).marked(Emphasis::Alarm)
        });

        let rate = rate_text(scope, slot.rate(total(scope, slot)));
        let minute = Text::of(Run::Minute {
            minute: slot.began_at,
        });
        let figures = format!(", {}: {rate}", notation.when(slot.age_seconds));
        let whose = if scope.filter.is_empty() {
            ""
        } else {
            " by all clients"
        };
        let (lists, clients) = busy_lists(scope, slot);

        let names = coloured(scope, slot);
        let part = |leader: &&BusyReport| {
            let own = names.iter().filter(|it| it.name == leader.name);
            100.0 * own.map(|it| load(scope, it)).sum::<u64>() as f64
                / total(scope, slot).max(1) as f64
        };
        let length = query.span.slot_seconds();
        Self {
            start: slot.began_at,
            // The first slot begins with sizegate, and the others with a minute of the clock.
            end: slot.began_at - slot.began_at % length + length,
            height,
            parts: leaders.iter().map(part).collect(),
            is_marked: refused > 0,
            summary: minute.clone() + &figures + clients,
            headline: minute.marked(Emphasis::Strong)
                + format!("{figures} {}{whose}", query.verb())
                + over,
            lists,
        }
    }
}

/// The busiest users and clients of a slot, and the names of these clients in lines.
fn busy_lists(scope: &TableScope<'_>, slot: &SlotReport) -> (Vec<BusyList>, String) {
    let measure = scope.query.measure();
    let mut clients = String::new();
    let lists = timeline::busiest(scope, slot).into_iter().map(|listing| {
        let heading = match listing.shown.iter().any(|(it, _)| *it == USER) {
            true => USER,
            false => CLIENT,
        };
        let mut items = Vec::new();
        for mut row in listing.rows {
            let name = row.take(heading).text;
            if heading == CLIENT {
                clients += &format!("\n{name}");
            }
            let rate =
                row.take(measure.pick(BYTE_RATE, MESSAGE_RATE)).text + measure.pick("", " msg/s");
            items.push((row.key, name + " " + rate.marked(Emphasis::Short)));
        }

        if items.is_empty() {
            let none = if scope.filter.is_empty() {
                "none"
            } else {
                "None of the busiest matches the filter."
            };
            items.push((String::new(), quiet(none)));
        }
        let term = format!("{}s", heading.name);
        BusyList { term, items }
    });
    (lists.collect(), clients)
}

fn peak_remark(scope: &TableScope<'_>) -> Text {
    // The current rate covers ten seconds, so it may be above the peak.
    let minutes = scope.query.span.slot_seconds() / 60;
    let rest = if scope.filter.is_empty() {
        "; choose any bar"
    } else {
        " of the matching names"
    };
    quiet(format!(" (the peak {minutes}-minute average{rest})"))
}

fn load(scope: &TableScope<'_>, busy: &BusyReport) -> u64 {
    scope.query.measure().of(busy.load())
}

/// The kept users of a slot, or its clients on a site without users.
fn coloured<'a>(scope: &TableScope<'_>, slot: &'a SlotReport) -> Vec<&'a BusyReport> {
    let [users, clients] = scope.filter.busy(slot.way(scope.query.direction).1);
    if scope.report.has_users {
        users
    } else {
        clients
    }
}

/// With a filter, the peak is that of the matching names.
fn matching_load(scope: &TableScope<'_>, slot: &SlotReport) -> u64 {
    if scope.filter.is_empty() {
        return total(scope, slot);
    }
    let [_, clients] = scope.filter.busy(slot.way(scope.query.direction).1);
    let names = if clients.is_empty() {
        coloured(scope, slot)
    } else {
        clients
    };
    names.into_iter().map(|busy| load(scope, busy)).sum()
}

/// A round distance for at most four grid lines.
fn grid_step(measure: Measure, highest: f64) -> u64 {
    let least = ((highest / 4.0).ceil() as u64).max(1);
    let decade = 10_u64.pow(least.ilog10());
    let decimal = [1, 2, 5]
        .into_iter()
        .find(|factor| decade * factor >= least);
    measure.pick(least.next_power_of_two(), decade * decimal.unwrap_or(10))
}

/// As many as the style has.
const COLOURS: usize = 4;
