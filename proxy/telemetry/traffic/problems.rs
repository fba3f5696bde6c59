//! Problems other than oversized messages, such as rejected clients and a faulty limits file.
//!
//! The problem of a client is forgotten after an hour. The problem of a file stays until the file is repaired.
//! Each kind has a maximum of its own, so a flood of one kind hides no other.

use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::telemetry::report::{ConnectionFields, bounded, names};

/// The problems, each with its latest time, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct ProblemList(Mutex<Vec<(ProblemReport, Instant)>>);

/// A problem as `sizegate top` shows it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ProblemReport {
    /// The message of its log line, such as `client rejected`.
    pub(crate) kind: String,
    /// The user, or else the client id, of a client that the broker has accepted.
    pub(crate) client: Option<String>,
    /// The IP address of the latest client.
    pub(crate) peer: Option<IpAddr>,
    /// An error, a rule or an address.
    pub(crate) text: String,
    /// How often it happened.
    pub(crate) count: u64,
    /// The time since it last happened.
    pub(crate) age_seconds: u64,
}

impl ProblemReport {
    /// A current problem without a client.
    pub(crate) fn new(kind: &str, text: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            client: None,
            peer: None,
            text: bounded(text).into_owned(),
            count: 1,
            age_seconds: 0,
        }
    }

    fn is_like(&self, other: &Self) -> bool {
        (&self.kind, &self.client, &self.text) == (&other.kind, &other.client, &other.text)
            && (self.client.is_some() || self.peer == other.peer)
    }
}

impl ProblemList {
    /// Records a problem of a client. Problems with the same kind, client and text are counted together.
    #[cold]
    pub(crate) fn add(&self, kind: &'static str, fields: &ConnectionFields<'_>, text: &str) {
        let [_, user, _, id, _] = names(fields).map(|name| name.filter(|it| !it.is_empty()));
        let mut problem = ProblemReport {
            client: user.or(id).map(Into::into),
            peer: Some(fields.peer.ip()),
            ..ProblemReport::new(kind, text)
        };
        let mut list = self.current();
        if let Some(at) = list.iter().position(|(it, _)| it.is_like(&problem)) {
            problem.count += list.remove(at).0.count;
        } else if list.iter().filter(|(it, _)| it.kind == kind).count() >= MAX_OF_KIND
            && let Some(oldest) = list.iter().position(|(it, _)| it.kind == kind)
        {
            list.remove(oldest);
        }
        list.push((problem, Instant::now()));
    }

    /// Replaces all problems of a kind that concerns no client.
    pub(crate) fn replace(&self, kind: &'static str, errors: impl Iterator<Item = String>) {
        let errors: Vec<_> = errors.take(MAX_OF_KIND).collect();
        let problems = errors.iter().rev().map(|it| ProblemReport::new(kind, it));
        let mut list = self.current();
        list.retain(|(it, _)| it.kind != kind);
        list.extend(problems.map(|it| (it, Instant::now())));
    }

    /// The problems without a client, and then all others, the newest first.
    pub(crate) fn report(&self) -> Vec<ProblemReport> {
        let aged = |(problem, at): &(ProblemReport, Instant)| ProblemReport {
            age_seconds: at.elapsed().as_secs(),
            ..problem.clone()
        };
        let mut problems: Vec<_> = self.current().iter().rev().map(aged).collect();
        problems.sort_by_key(|it| it.peer.is_some());
        problems
    }

    fn current(&self) -> MutexGuard<'_, Vec<(ProblemReport, Instant)>> {
        let mut list = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        list.retain(|(it, at)| it.peer.is_none() || now < *at + KEPT);
        list
    }
}

/// The most problems of one kind. With the longest texts, they take 11 KiB.
pub(super) const MAX_OF_KIND: usize = 16;
const KEPT: Duration = Duration::from_secs(60 * 60);
