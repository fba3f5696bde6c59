//! Finds what a connection has made the shutdown wait for, so that the log can name it.

use std::time::Duration;

use gate::Side;
use tokio::time::Instant;

use crate::relay::closing::{Closing, StreamState};

/// What keeps a connection open after the end of `--drain-timeout`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Awaited {
    /// The client has yet to finish its jobs, or the broker to stop sending jobs.
    Jobs,
    /// The client's messages are on their way to the broker.
    Upload,
    /// The broker has yet to close.
    Broker,
    /// The client has yet to take or to handle its last output.
    Client,
}

impl Awaited {
    /// What a connection waits for once the drain has reached it.
    pub(super) fn by(closing: &Closing, is_uploading: bool, has_output: bool) -> Self {
        if is_uploading && closing.stream(Side::Client) < StreamState::Sent {
            Self::Upload
        } else if has_output || closing.is_exhausted(Side::Broker) {
            Self::Client
        } else {
            Self::Broker
        }
    }

    /// The value of the log field `waited_for`.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Jobs => "jobs",
            Self::Upload => "upload",
            Self::Broker => "broker",
            Self::Client => "client",
        }
    }
}

/// The waits of one connection.
#[derive(Debug)]
pub(super) struct Waits {
    current: Awaited,
    since: Instant,
    longest: (Awaited, Duration),
}

impl Waits {
    /// Only the time from `due` on counts.
    pub(super) fn new(due: Instant) -> Self {
        Self {
            current: Awaited::Broker,
            since: due,
            longest: (Awaited::Broker, Duration::ZERO),
        }
    }

    pub(super) fn record(&mut self, awaited: Awaited, now: Instant) {
        if awaited != self.current {
            self.longest = self.longest(now);
            (self.current, self.since) = (awaited, self.since.max(now));
        }
    }

    pub(super) fn longest(&self, now: Instant) -> (Awaited, Duration) {
        let current = (self.current, now.saturating_duration_since(self.since));
        std::cmp::max_by_key(self.longest, current, |(_, time)| *time)
    }
}
