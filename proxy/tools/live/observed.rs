//! What one sizegate has observed, or several together: a copy of the tables, from which reports are made.

use std::sync::Arc;
use std::time::Duration;

use gate::VerdictKind;

use super::report::{RuleReport, SourceReport};
use crate::telemetry::{NotedMessage, Sums};
use crate::traffic::{ClientRow, Figures, Note, ProblemReport, SizeClass, UserSums, replay};

/// The observations. A pair is for the last hour and the last day.
#[derive(Debug, Default)]
pub(super) struct Observed {
    /// The snapshots that they come from; none for a running sizegate.
    pub(super) sources: Vec<SourceReport>,
    /// What a reader of the suggestion must know about these snapshots.
    pub(super) warnings: Vec<String>,
    pub(super) version: String,
    pub(super) listen: Vec<String>,
    pub(super) uptime: Duration,
    pub(super) covered: [Duration; 2],
    pub(super) is_broker_reachable: bool,
    /// Whether any node only observes its limits.
    pub(super) is_dry_run: bool,
    pub(super) connections: u64,
    /// A note with this number of reloads was judged by the limits in force.
    pub(super) reloads: u32,
    pub(super) since_reload: Option<Duration>,
    pub(super) all: Figures<Sums>,
    /// The messages over the default since the last reload.
    pub(super) over_default: Figures<Sums>,
    pub(super) clients: Vec<ClientRow>,
    pub(super) users: Vec<UserSums>,
    /// The largest first.
    pub(super) classes: Vec<SizeClass>,
    pub(super) job_copies: Vec<SizeClass>,
    /// The newest first.
    pub(super) oversized: Vec<Oversized>,
    /// The largest first.
    pub(super) largest: Vec<NotedMessage>,
    pub(super) problems: Vec<ProblemReport>,
    /// Those that were exceeded come first.
    pub(super) rules: Vec<RuleReport>,
    pub(super) unlisted_rules: usize,
}

impl Observed {
    /// See [`replay::notes`].
    pub(super) fn notes(&self) -> impl Iterator<Item = &Arc<Note>> {
        replay::notes(&self.classes, &self.clients, &self.users)
    }
}

/// Recent messages over their limit, from one user to one address.
#[derive(Debug)]
pub(super) struct Oversized {
    pub(super) message: NotedMessage,
    pub(super) verdict: VerdictKind,
    /// The node that has seen them, if they are from a snapshot.
    pub(super) node: Option<String>,
}
