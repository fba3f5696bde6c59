//! A connection that RabbitMQ has blocked because of an alarm.
//!
//! An alarm blocks all publishers at once, so only the first and the last of them get a log line.

use std::sync::Arc;

use prometheus::IntGauge;

use super::MetricRegistry;
use super::report::connection_line;
use crate::services::names::ConnectionFields;
use crate::services::traffic::{ProblemKind, Traffic};

/// Counts a connection as blocked until this is dropped.
#[derive(Debug)]
pub(super) struct BlockedConnection {
    reason: String,
    gauge: IntGauge,
    traffic: Arc<Traffic>,
}

impl BlockedConnection {
    pub(super) fn new(
        reason: &str,
        metrics: &MetricRegistry,
        traffic: &Arc<Traffic>,
        fields: &ConnectionFields<'_>,
    ) -> Self {
        let gauge = metrics.families.blocked.clone();
        gauge.inc();

        let problem = traffic.problems().add_blocked(reason);
        let reason = problem.text;
        if problem.count == 1 {
            connection_line!(warn, fields, reason, "{}", ProblemKind::Blocked);
        }

        Self {
            reason,
            gauge,
            traffic: Arc::clone(traffic),
        }
    }

    /// Records that the broker has ended the block. A client that merely leaves says nothing about the alarm.
    pub(super) fn unblock(self, fields: &ConnectionFields<'_>) {
        let gauge = self.gauge.clone();
        drop(self);
        if gauge.get() == 0 {
            connection_line!(info, fields, "broker unblocks publishers");
        }
    }
}

impl Drop for BlockedConnection {
    fn drop(&mut self) {
        self.traffic.problems().remove_blocked(&self.reason);
        self.gauge.dec();
    }
}
