//! What one sizegate has observed, or several together: a copy of the tables, from which reports are made.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use policy::{Direction, VerdictKind};

use super::latest_ids::NamedRefusal;
use super::{RuleReport, SourceReport};
use crate::services::names::ClientKey;
use crate::services::traffic::sizes::replay;
use crate::services::traffic::{
    ClientRow, EarlierStarts, Figures, Latest, LiveFigures, Note, NotedMessage, Omitted,
    ProblemKind, ProblemReport, SizeClass, Sums, TimelineCopy, UserSums,
};

/// The observations.
#[derive(Debug, Default)]
pub(crate) struct Observed {
    /// The snapshots that they come from; none for a running sizegate.
    pub(crate) sources: Vec<SourceReport>,
    /// What a reader of the suggestion must know about these observations.
    pub(crate) warnings: Vec<String>,
    pub(crate) version: String,
    pub(crate) listen: Vec<String>,
    pub(crate) uptime: Duration,
    /// The starts whose sizes are included, but not their counts.
    pub(crate) earlier_starts: Option<EarlierStarts>,
    pub(crate) covered: Latest<Duration>,
    pub(crate) is_broker_reachable: bool,
    /// Whether an attempt to reach each broker has ended. False for snapshots.
    pub(crate) is_broker_checked: bool,
    pub(crate) is_shutting_down: bool,
    /// Whether any node only observes its limits.
    pub(crate) is_dry_run: bool,
    /// Those whose login the broker has accepted.
    pub(crate) connections: u64,
    /// The other open connections.
    pub(crate) waiting_logins: u64,
    /// A note with this number of reloads was judged by the limits in force.
    pub(crate) reloads: u32,
    pub(crate) since_reload: Option<Duration>,
    pub(crate) all: Figures<Sums>,
    /// The messages over the default since the last reload.
    pub(crate) over_default: Figures<Sums>,
    /// None for snapshots.
    pub(crate) timeline: Option<TimelineCopy>,
    /// None for snapshots.
    pub(crate) live: Option<LiveFigures>,
    pub(crate) clients: Vec<ClientRow>,
    /// The nodes whose snapshots list each client; empty for a running sizegate.
    pub(crate) nodes_of_clients: HashMap<ClientKey, BTreeSet<String>>,
    pub(crate) users: Vec<UserSums>,
    pub(crate) omitted_clients: Omitted,
    pub(crate) omitted_users: Omitted,
    /// The largest first.
    pub(crate) classes: Vec<SizeClass>,
    /// Those that `--since` leaves out. They still show where a later delivery came from.
    pub(crate) earlier_classes: Vec<SizeClass>,
    pub(crate) deliveries: Vec<SizeClass>,
    /// Whether they are from a snapshot without dates and deliveries. Of each client, only the largest delivery is then
    /// known, and a refusal hides its largest permitted message.
    pub(crate) has_only_peaks: bool,
    /// The value of `--since`.
    pub(crate) window: Option<Duration>,
    /// What AMQP consumers may send if a job fails.
    pub(crate) job_copies: Vec<SizeClass>,
    /// The newest first.
    pub(crate) oversized: Vec<Oversized>,
    /// The largest first.
    pub(crate) largest: Vec<NotedMessage>,
    pub(crate) problems: Vec<ProblemReport>,
    /// Those that were exceeded come first.
    pub(crate) rules: Vec<RuleReport>,
    pub(crate) unlisted_rules: usize,
}

impl Observed {
    /// The time that the sizes cover.
    pub(crate) fn watched(&self) -> Duration {
        let earlier = self.earlier_starts.as_ref().map(|starts| starts.watched);
        self.uptime + earlier.unwrap_or_default()
    }

    /// Drops the classes without a message in this time before now. A class that stays keeps its largest message, however
    /// old, because that stands for the recent ones.
    pub(crate) fn keep_since(&mut self, window: Option<Duration>) {
        self.window = window;
        let is_recent = |class: &SizeClass| window.is_none_or(|time| class.is_within(time));
        self.earlier_classes
            .extend(self.classes.extract_if(.., |class| !is_recent(class)));
        self.deliveries.retain(is_recent);
        self.job_copies.retain(is_recent);

        if let (Some(starts), Some(window)) = (&mut self.earlier_starts, window) {
            starts.problems.retain(|_, at| at.elapsed() <= window);
            starts
                .counting_changed_at
                .take_if(|at| at.elapsed() > window);
        }
    }

    pub(crate) fn classes_of(&self, direction: Direction) -> &[SizeClass] {
        match direction {
            Direction::ToBroker => &self.classes,
            Direction::ToClient => &self.deliveries,
        }
    }

    pub(crate) fn has_problem(&self, kind: &ProblemKind) -> bool {
        self.problems.iter().any(|problem| problem.kind == *kind)
    }

    /// The classes of all sent messages, also those that `--since` leaves out.
    pub(crate) fn all_sent(&self) -> impl Iterator<Item = &SizeClass> {
        self.classes.iter().chain(&self.earlier_classes)
    }

    /// See [`replay::notes`].
    pub(crate) fn notes(&self) -> impl Iterator<Item = &Arc<Note>> {
        replay::notes(&self.classes, &self.clients, &self.users)
    }
}

/// Recent messages over their limit, from one user to one address.
#[derive(Debug)]
pub(crate) struct Oversized {
    pub(crate) message: NotedMessage,
    pub(crate) verdict: VerdictKind,
    pub(crate) has_several_clients: bool,
    /// The ids of the latest ones, the newest first.
    pub(crate) ids: Vec<NamedRefusal>,
    /// The node that has seen them, if they are from a snapshot.
    pub(crate) node: Option<String>,
}
