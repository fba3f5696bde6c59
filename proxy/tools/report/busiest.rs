//! Finds the clients that cause most of the current load.
//!
//! No threshold applies. On a calm site, the busiest client simply has a small share. It also has one beside a flooder
//! that takes a new id for each connection, whose load shows in the row of its user.

use policy::Direction;
use serde::{Deserialize, Serialize};

use super::timeline::TrafficRate;
use super::{GroupReport, Report};
use crate::services::traffic::MOST_CLIENTS;

/// The busiest clients in one direction. One is missing without traffic, or if an unknown client could be busier.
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
    let rows = || report.by_client.iter().enumerate();
    let (index, first) = rows().max_by(|(_, a), (_, b)| rate(a).total_cmp(&rate(b)))?;

    // The counters are read one after the other, so their sums differ a little even if all clients have rows.
    let listed: f64 = report.by_client.iter().map(rate).sum();
    let lacks_rows = report.counted_clients >= MOST_CLIENTS || report.unnoted_clients > 0;
    let unknown = match lacks_rows {
        true => (total - listed).max(0.0),
        false => 0.0,
    };

    // All of the unknown load may belong to one client, which has no row or has got it late.
    let late = rows().filter(|(at, row)| *at != index && row.is_lower_bound.hour);
    let rival = unknown + late.map(|(_, row)| rate(row)).fold(0.0, f64::max);
    (rate(first) > 0.0 && rate(first) >= rival).then(|| ClientShare {
        index,
        percent: (rate(first) / (listed + unknown) * 100.0) as u64,
    })
}
