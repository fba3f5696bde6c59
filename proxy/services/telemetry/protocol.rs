//! The metrics of one protocol. Each connection looks them up once and keeps them.

use std::sync::Arc;

use gate::{Ending, Meter, OwnChanges, OwnMetric, OwnMetricKind, Reason, Side};
use policy::{Action, Direction, VerdictKind};
use prometheus::{Error, IntCounter, IntCounterVec, IntGauge, Registry};

use super::labels::started_directions;
use super::metrics::{Families, register};
use super::sizes::SizeHistograms;
use crate::services::traffic::{SizeHistogram, Sums};

/// The metrics of one protocol.
#[derive(Debug)]
pub(crate) struct ProtocolMetrics {
    name: &'static str,
    /// By direction and verdict, in the order of [`Meter::messages`].
    messages: [[IntCounter; 3]; 2],
    /// By direction, in the order of [`Meter::sizes`].
    sizes: [Arc<SizeHistogram>; 2],
    connections: IntCounter,
    active: IntGauge,
    /// One counter for each possible ending.
    closed: Vec<(Ending, IntCounter)>,
    malformed: [IntCounter; 2],
    denied: IntCounterVec,
    /// In the order of the protocol's list.
    own: Vec<OwnSeries>,
}

/// A metric that not all protocols have. A clone is the same series.
#[derive(Clone, Debug)]
pub(super) enum OwnSeries {
    Counter(IntCounter),
    Gauge {
        gauge: IntGauge,
        /// The index of the counter for messages that are lost when their connection ends.
        lost: usize,
    },
}

impl OwnSeries {
    pub(super) fn new(metric: &OwnMetric, registry: &Registry) -> Result<Self, Error> {
        let OwnMetric { name, help, kind } = *metric;
        Ok(match kind {
            OwnMetricKind::Counter => {
                Self::Counter(register(registry, IntCounter::new(name, help)?)?)
            }
            OwnMetricKind::Gauge { lost } => {
                let gauge = register(registry, IntGauge::new(name, help)?)?;
                Self::Gauge { gauge, lost }
            }
        })
    }

    fn add(&self, change: i64) {
        match self {
            Self::Counter(counter) => counter.inc_by(change.unsigned_abs()),
            Self::Gauge { gauge, .. } => gauge.add(change),
        }
    }
}

impl ProtocolMetrics {
    pub(super) fn new(
        name: &'static str,
        families: &Families,
        sizes: &mut SizeHistograms,
        own: Vec<OwnSeries>,
    ) -> Self {
        Self {
            name,
            messages: Direction::ALL.map(|direction| {
                VerdictKind::ALL.map(|verdict| {
                    let labels = [name, direction.as_str(), verdict.as_str()];
                    families.messages.with_label_values(&labels)
                })
            }),
            sizes: Direction::ALL.map(|direction| sizes.series(name, direction.as_str())),
            connections: families.connections.with_label_values(&[name]),
            active: families.active.with_label_values(&[name]),
            closed: endings()
                .map(|ending| {
                    let labels = [name, ending.side_str(), ending.reason.as_str()];
                    (ending, families.closed.with_label_values(&labels))
                })
                .collect(),
            malformed: [Side::Client, Side::Broker]
                .map(|side| families.malformed.with_label_values(&[name, side.as_str()])),
            denied: families.denied.clone(),
            own,
        }
    }

    /// Adds the messages and sizes that a gate counted in one turn.
    #[inline]
    pub(crate) fn add_turn(&self, meter: &Meter) {
        let seen = meter.messages.iter().zip(&meter.sizes);
        for ((counters, sizes), (messages, seen)) in self.messages.iter().zip(&self.sizes).zip(seen)
        {
            if *messages == [0; 3] {
                continue;
            }
            for (counter, &count) in counters.iter().zip(messages) {
                if count != 0 {
                    counter.inc_by(count);
                }
            }
            sizes.add(seen, messages.iter().sum());
        }
    }

    /// The messages since the start, by direction.
    pub(super) fn sums(&self) -> [Sums; 2] {
        let [sent, received] = &self.messages;
        let [sent_sizes, received_sizes] = &self.sizes;
        [(sent, sent_sizes), (received, received_sizes)].map(|(counters, sizes)| {
            let [_, denied, would_deny] = counters;
            Sums {
                counts: sizes.counts(),
                bytes: sizes.sum(),
                refused: denied.get() + would_deny.get(),
                over_rate: 0,
            }
        })
    }

    /// Adds changes to the protocol's own metrics.
    #[cold]
    pub(crate) fn add_own(&self, changes: &OwnChanges) {
        for (series, &change) in self.own.iter().zip(changes) {
            if change != 0 {
                series.add(change);
            }
        }
    }

    /// Counts the messages of an ended connection that have no answer as lost. `changes` is the sum of all
    /// changes by this connection. Returns their number.
    pub(crate) fn add_lost(&self, changes: &OwnChanges) -> u64 {
        let mut all = 0;
        for (series, &left) in self.own.iter().zip(changes) {
            if let OwnSeries::Gauge { gauge, lost } = series {
                gauge.sub(left);
                if let Some(lost) = self.own.get(*lost) {
                    lost.add(left);
                }
                all += left.unsigned_abs();
            }
        }
        all
    }

    /// Counts a new connection. It stays active until the returned value is dropped.
    #[must_use]
    pub(crate) fn opened(&self) -> ActiveConnection {
        self.connections.inc();
        self.active.inc();
        ActiveConnection(self.active.clone())
    }

    /// The number of open connections.
    pub(super) fn active(&self) -> u64 {
        self.active.get().unsigned_abs()
    }

    /// Counts the end of a connection.
    pub(crate) fn closed(&self, ending: Ending) {
        let labels = |ending: &Ending| (ending.side, ending.reason.as_str());
        let mut counters = self.closed.iter();
        if let Some((_, counter)) = counters.find(|(known, _)| labels(known) == labels(&ending)) {
            counter.inc();
        }
    }

    /// Counts a refused message or packet. Both labels come from bounded sets.
    pub(crate) fn denied(&self, direction: Direction, action: Action, vhost: &str, group: &str) {
        let labels = [self.name, direction.as_str(), action.as_str(), vhost, group];
        self.denied.with_label_values(&labels).inc();
    }

    /// Counts malformed data from a side.
    pub(crate) fn malformed(&self, side: Side) {
        let [client, broker] = &self.malformed;
        match side {
            Side::Client => client.inc(),
            Side::Broker => broker.inc(),
        }
    }

    /// Creates the counters of refusals with these labels, which start at zero.
    pub(super) fn start_denied(&self, vhosts_and_groups: &[(&str, &str)]) {
        for &(vhost, group) in vhosts_and_groups {
            for direction in started_directions(self.name, vhosts_and_groups.len()) {
                for action in Action::ALL {
                    let labels = [self.name, direction.as_str(), action.as_str(), vhost, group];
                    self.denied.with_label_values(&labels);
                }
            }
        }
    }
}

/// Counts a connection as active until this is dropped.
#[derive(Debug)]
pub(crate) struct ActiveConnection(IntGauge);

impl Drop for ActiveConnection {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// All combinations of side and reason.
fn endings() -> impl Iterator<Item = Ending> {
    let sides = [None, Some(Side::Client), Some(Side::Broker)];
    sides
        .into_iter()
        .flat_map(|side| Reason::LABELS.map(|reason| Ending { side, reason }))
}
