//! Log lines on standard error, and metrics for Prometheus.
//!
//! `metrics.rs` defines all metrics. `refusals.rs`, `incident.rs` and `report.rs` contain the log lines about
//! connections, and `traffic` counts who sends what.

mod brokers;
mod ceiling;
mod client;
mod incident;
mod log;
mod metrics;
mod notices;
mod panics;
mod protocol;
mod queue;
mod quotas;
mod refusals;
mod report;
mod selector;
mod shortage;
mod sizes;
pub(crate) mod traffic;

pub use self::log::{LogFormat, LogSettings, log_every_second, log_remaining, start};
pub use crate::deprecated::telemetry::*;
pub use client::ClientKey;
pub(crate) use incident::Incident;
pub use incident::{control_oversize, malformed, tls_failed};
pub use metrics::{Metrics, UPSTREAM_REASONS};
pub(crate) use notices::report_notice;
#[cfg(all(target_os = "linux", not(portable)))]
pub(crate) use panics::catch_expected_panic;
pub(crate) use panics::contain_turn;
pub use panics::{Panic, contain, current_panic};
pub use protocol::{ActiveConnection, ProtocolMetrics};
pub(crate) use queue::STDERR;
pub(crate) use quotas::{QuotaEvent, Restraint};
pub(crate) use refusals::RefusalRemarks;
pub use refusals::{Flush, RefusalLog};
pub(crate) use report::closed_with_loss;
pub use report::{ConnectionFields, ConnectionSummary, closed, panicked};
pub(crate) use selector::{selector_for, verified_selector_for};
pub(crate) use shortage::MemoryLimit;
pub use traffic::{ClientSums, ConnectionTraffic, NotedMessage, Sums, Traffic};

#[cfg(test)]
mod tests;
