//! A rate limit for log lines, so that clients cannot fill the disk.
//!
//! It applies to lines with the field `connection`. All connections together may write [`AT_ONCE`]
//! lines at once and [`A_SECOND`] lines each second. Warnings and errors have a limit of their own, so
//! that many closed connections do not hide a refusal. The number of dropped lines is logged. The lines of
//! [`debug`] have been counted there.

use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;

use tracing::{Event, Level, Subscriber, warn};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

use super::debug;
use super::registry::DROPPED_LINES;

/// The numbers of lines that may still be written; a negative number counts dropped lines.
#[derive(Debug)]
pub(super) struct LineCeiling {
    /// For warnings and errors.
    warnings: AtomicI64,
    /// For all other lines.
    others: AtomicI64,
}

impl LineCeiling {
    pub(super) const fn new() -> Self {
        Self {
            warnings: AtomicI64::new(AT_ONCE),
            others: AtomicI64::new(AT_ONCE),
        }
    }

    /// Adds the lines of another second, and logs how many were dropped.
    pub(super) fn begin_second(&self) {
        let left_out = [&self.warnings, &self.others].map(|allowance| {
            let left = allowance.load(Relaxed);
            let next = (left.max(0) + A_SECOND).min(AT_ONCE);
            // Added rather than stored, because other threads may be writing lines.
            allowance.fetch_add(next - left, Relaxed);
            -left.min(0)
        });
        let lines: i64 = left_out.iter().sum();
        if lines > 0 {
            DROPPED_LINES.inc_by(lines.unsigned_abs());
            warn!(lines, "log lines dropped");
        }
    }

    fn allows(&self, level: Level) -> bool {
        let allowance = if level <= Level::WARN {
            &self.warnings
        } else {
            &self.others
        };
        allowance.fetch_sub(1, Relaxed) > 0
    }
}

impl<S: Subscriber> Layer<S> for &'static LineCeiling {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let metadata = event.metadata();
        let is_of_client = metadata.fields().field("connection").is_some();
        !is_of_client || metadata.target() == debug::TARGET || self.allows(*metadata.level())
    }
}

/// The number of lines of each kind that may be written at once. Many clients may disconnect together.
pub(super) const AT_ONCE: i64 = 5000;
/// The number of lines of each kind that is added each second.
pub(super) const A_SECOND: i64 = 500;
