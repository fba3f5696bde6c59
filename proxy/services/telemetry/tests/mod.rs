//! Metrics and log lines for each event.

mod ceiling;
mod lines;
mod numbers;
mod refusals;
