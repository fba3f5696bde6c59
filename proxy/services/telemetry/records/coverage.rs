//! Which records may be missing.

use serde::{Deserialize, Serialize};

use super::{Account, Timestamp};

/// No record after `since` is missing, except in the `gaps`, and for the senders in `shortened`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Coverage {
    #[serde(rename = "complete_since")]
    pub(crate) since: Timestamp,
    /// The senders that have lost later records to a full table, each with the time of the latest of these.
    pub(crate) shortened: Vec<(Account, Timestamp)>,
    /// At most [`MAX_GAPS`], by their end.
    #[serde(default)]
    pub(crate) gaps: Vec<Gap>,
}

/// A time of which the journal may lack records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Gap {
    #[cfg_attr(test, ts(as = "String"))]
    pub(crate) from: Timestamp,
    #[cfg_attr(test, ts(as = "String"))]
    pub(crate) until: Timestamp,
    pub(crate) cause: GapCause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum GapCause {
    /// The file lacks the line of a stop.
    Interrupted,
    /// The same, after a flood of which only a part was written.
    Flood,
    /// A line cannot be read.
    Damaged,
    /// A sizegate has used the folder without writing the file.
    Unwritten,
}

impl Coverage {
    pub(super) fn since(since: Timestamp) -> Self {
        Self {
            since,
            shortened: Vec::new(),
            gaps: Vec::new(),
        }
    }

    /// The time after which no record is missing, except for the senders in `shortened`.
    pub(crate) fn complete_since(&self) -> Timestamp {
        (self.gaps.iter()).fold(self.since, |since, gap| since.max(gap.until))
    }

    /// Adds a gap between two times, in any order. It joins the latest one if the two overlap.
    pub(super) fn add_gap(&mut self, one: Timestamp, other: Timestamp, cause: GapCause) {
        let (mut from, mut until) = (one.min(other), one.max(other));
        if let Some(earlier) = self.gaps.pop_if(|it| it.until >= from && it.from <= until) {
            (from, until) = (from.min(earlier.from), until.max(earlier.until));
        }
        self.gaps.push(Gap { from, until, cause });
        self.gaps.sort_by_key(|gap| gap.until);

        if self.gaps.len() > MAX_GAPS {
            self.since = self.since.max(self.gaps.remove(0).until);
        }
    }
}

impl GapCause {
    /// What follows "because".
    pub(crate) fn explanation(self) -> &'static str {
        match self {
            Self::Interrupted => "sizegate was killed, its disk was full, or its file was cut",
            Self::Flood => "sizegate did not stop in order, and had written only a part of a flood",
            Self::Damaged => "a line of sizegate's file was damaged",
            Self::Unwritten => "sizegate ran without writing them",
        }
    }
}

const MAX_GAPS: usize = 16;
