//! Finds the clients that cause most of the current load.
//!
//! No threshold applies. On a calm site, the busiest client simply has a small share. It also has one beside a flooder
//! that takes a new id for each connection, whose load shows in the row of its user.

use policy::Direction;
use serde::{Deserialize, Serialize};

use super::timeline::TrafficRate;
use super::{GroupReport, Report};

/// The busiest clients in one direction. One is missing without traffic.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct BusiestNow {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) messages: Option<ClientShare>,
    /// Also missing if it is the same client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) bytes: Option<ClientShare>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct ClientShare {
    /// An index into `by_client`.
    pub(crate) index: usize,
    /// Its share of the current rate, rounded down.
    pub(crate) percent: u64,
    /// The other listed clients with at least half of its rate.
    pub(crate) rivals: u64,
}

impl BusiestNow {
    pub(super) fn of(report: &Report, direction: Direction) -> Self {
        let messages = busiest(report, direction, |rate| rate.messages_per_second);
        let bytes = busiest(report, direction, |rate| rate.bytes_per_second);
        let is_other = |bytes: &ClientShare| messages.is_none_or(|it| it.index != bytes.index);
        Self {
            messages,
            bytes: bytes.filter(is_other),
        }
    }
}

fn busiest(
    report: &Report,
    direction: Direction,
    measure: fn(TrafficRate) -> f64,
) -> Option<ClientShare> {
    let total = measure(*report.now.as_ref()?.of(direction));
    let rate = |row: &GroupReport| row.way(direction).now.map_or(0.0, measure);
    let rows = report.by_client.iter().map(rate).enumerate();
    let (index, highest) = rows
        .clone()
        .max_by(|(_, one), (_, other)| one.total_cmp(other))?;

    // The counters are read one after the other, so a row may be a little ahead of the total.
    let listed: f64 = report.by_client.iter().map(rate).sum();
    let all = match report.has_all_clients() {
        true => listed,
        false => total.max(listed),
    };
    (highest > 0.0).then(|| ClientShare {
        index,
        percent: (highest / all * 100.0) as u64,
        rivals: rows.filter(|(_, it)| *it >= highest / 2.0).count() as u64 - 1,
    })
}
