//! The metrics of pre-settled deliveries that are sent to the broker unsettled, and of detached links.

use crate::contract::{Meter, OwnMetric, OwnMetricKind};
use crate::protocols::DROPPED_AFTER_DETACH;

/// The metrics, in the order of [`UNSETTLED`], [`PresettledOutcome`], [`RESTORED`] and [`DROPPED`].
pub(crate) static METRICS: &[OwnMetric] = &[
    OwnMetric {
        name: "sizegate_presettled_unsettled",
        help: "Pre-settled messages forwarded unsettled that have no outcome yet.",
        kind: OwnMetricKind::Gauge {
            lost: PresettledOutcome::Lost as usize,
        },
    },
    counter(
        "sizegate_presettled_accepted_total",
        "Pre-settled messages forwarded unsettled that the broker accepted.",
    ),
    counter(
        "sizegate_presettled_rejected_total",
        "Pre-settled messages forwarded unsettled that the broker rejected.",
    ),
    counter(
        "sizegate_presettled_released_total",
        "Pre-settled messages forwarded unsettled that the broker released.",
    ),
    counter(
        "sizegate_presettled_modified_total",
        "Pre-settled messages forwarded unsettled that the broker settled as modified.",
    ),
    counter(
        "sizegate_presettled_lost_total",
        "Pre-settled messages forwarded unsettled whose link, session or connection ended without an outcome.",
    ),
    counter(
        "sizegate_presettled_restored_total",
        "Messages that were settled again on the way to a client.",
    ),
    DROPPED_AFTER_DETACH,
];

const fn counter(name: &'static str, help: &'static str) -> OwnMetric {
    OwnMetric {
        name,
        help,
        kind: OwnMetricKind::Counter,
    }
}

/// The outcome of a pre-settled delivery that was sent to the broker unsettled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PresettledOutcome {
    /// The broker accepted it.
    Accepted = 1,
    /// The broker rejected it.
    Rejected,
    /// The broker released it: it was not processed.
    Released,
    /// The broker released it and asks for changes.
    Modified,
    /// The broker gave no outcome, and cannot give one any more.
    Lost,
}

impl PresettledOutcome {
    /// The name in logs.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Accepted => "accepted",
            Self::Rejected => "rejected",
            Self::Released => "released",
            Self::Modified => "modified",
            Self::Lost => "lost",
        }
    }

    /// Counts deliveries with this outcome.
    #[expect(
        clippy::indexing_slicing,
        reason = "there are fewer metrics than entries"
    )]
    pub(super) fn count(self, meter: &mut Meter, deliveries: u64) {
        meter.own[self as usize] += deliveries as i64;
    }
}

/// The index of the number of deliveries without an outcome.
pub(crate) const UNSETTLED: usize = 0;
/// The index of the number of deliveries that were settled again for a client.
pub(crate) const RESTORED: usize = 6;
/// The index of the number of deliveries on links that sizegate has detached.
pub(crate) const DROPPED: usize = 7;
