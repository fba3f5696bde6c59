//! Reads the metrics of a scene, as an operator would.

use crate::services::Services;

/// The metrics at one time. A side is the sender: 0 for the client, and 1 for the broker.
#[derive(Default)]
pub(in crate::relay::tests) struct Figures(String);

impl Figures {
    pub(in crate::relay::tests) fn of(metrics: &Services) -> Self {
        Self(metrics.render())
    }

    /// The sum of all series of a metric with these label values.
    pub(in crate::relay::tests) fn sum(&self, name: &str, values: &[&str]) -> usize {
        let has_values = |line: &str| {
            values
                .iter()
                .all(|value| line.contains(&format!("\"{value}\"")))
        };
        let series = self
            .0
            .lines()
            .filter(|line| line.starts_with(name) && has_values(line));
        series
            .map(|line| line.rsplit(' ').next().unwrap().parse::<usize>().unwrap())
            .sum()
    }

    pub(in crate::relay::tests) fn messages(&self, from: usize, verdict: &str) -> usize {
        self.sum("sizegate_messages_total", &[DIRECTIONS[from], verdict])
    }

    /// The messages of a side that were counted as forwarded.
    pub(super) fn passed(&self, from: usize) -> usize {
        self.messages(from, "allowed") + self.messages(from, "would-deny")
    }

    pub(in crate::relay::tests) fn lost_bytes(&self, from: usize) -> usize {
        self.sum("sizegate_lost_bytes_total", &[DIRECTIONS[from]])
    }

    pub(in crate::relay::tests) fn throttled(&self, event: &str) -> usize {
        self.sum("sizegate_throttled_total", &[event])
    }
}

const DIRECTIONS: [&str; 2] = ["send", "receive"];
