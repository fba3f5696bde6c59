//! Metrics and log lines for each event.

mod ceiling;
pub(crate) mod lines;
mod numbers;
mod refusals;
