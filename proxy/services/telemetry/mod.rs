//! Log lines on standard error, and metrics for Prometheus.
//!
//! `metrics.rs` declares the metrics. `refusals.rs`, `incident.rs` and `report.rs` contain the log lines about
//! connections, and `debug.rs` the lines that follow one of them.

mod blocked;
mod ceiling;
mod debug;
mod incident;
mod journal;
mod labels;
mod log;
mod metrics;
mod notices;
mod panics;
mod process;
mod protocol;
mod queue;
mod quotas;
pub(crate) mod records;
mod refusals;
mod registry;
mod report;
mod rules;
mod selector;
mod shortage;
mod sizes;
mod text;
mod vhosts;

pub(crate) use self::log::{LogFormat, LogSettings, start};
pub(crate) use debug::{MessageLine, Milestone};
pub(crate) use incident::Incident;
pub(crate) use log::{begin_log_second, finish_log};
pub(crate) use notices::{NamedAddresses, NoticeState, report_notice};
pub(crate) use panics::contain_turn;
pub(crate) use panics::{Panic, current_panic};
pub(crate) use protocol::{ActiveConnection, ProtocolMetrics};
pub(crate) use queue::STDERR;
pub(crate) use quotas::{QuotaEvent, Restraint};
pub(crate) use refusals::{Flush, RefusalLog};
pub(crate) use registry::{MetricRegistry, OTHER, UNKNOWN};
pub(crate) use report::{ConnectionSummary, closed, delayed_shutdown, panicked};
pub(crate) use rules::{NearLimit, is_near};
pub(crate) use selector::{selector_for, verified_selector_for};
pub(crate) use shortage::{MemoryLimit, large_tables};
pub(crate) use vhosts::VhostEvidence;

#[cfg(test)]
pub(crate) mod tests;
