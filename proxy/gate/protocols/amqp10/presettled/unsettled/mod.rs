//! Keeps track of pre-settled deliveries that the broker has not settled, as runs of its delivery-ids.
//!
//! A client that sends on one link makes one run, however many deliveries are unsettled. Dispositions,
//! and deliveries of other links, split runs. Their number is limited.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::super::store::LinkKey;
use super::super::translate::{IdRun, ascending, near};
use super::Rewrite;
use super::metrics::PresettledOutcome;

/// Pre-settled deliveries that were sent to the broker unsettled, and that it has not settled.
#[derive(Debug, Default)]
pub(in super::super::super) struct Unsettled {
    /// The runs by first id, without overlaps. At most [`Unsettled::MOST_RUNS`], and those of frames
    /// that were already buffered.
    runs: BTreeMap<u64, UnsettledRun>,
    /// The latest id. It has 64 bits, so that it does not wrap.
    latest: u64,
    /// Deliveries in all runs; at least one for each.
    deliveries: u64,
}

/// Deliveries with consecutive ids and the same state.
#[derive(Clone, Debug, PartialEq, Eq)]
struct UnsettledRun {
    /// The last id.
    last: u64,
    /// The link.
    link: LinkKey,
    /// The address of the messages, if each has its own.
    address: Option<Arc<str>>,
    /// Whether the broker settles second: it waits for the sender to settle after the outcome.
    second: bool,
    /// The outcome, if the broker has sent it without settling.
    outcome: Option<PresettledOutcome>,
}

/// Deliveries of a link that are settled now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in super::super::super) struct Settled {
    /// The link.
    pub(in super::super::super) link: LinkKey,
    /// The address of the messages, if each has its own.
    pub(in super::super::super) address: Option<Arc<str>>,
    /// Their outcome.
    pub(in super::super::super) outcome: PresettledOutcome,
    /// How many there are.
    pub(in super::super::super) deliveries: u64,
}

/// The result of a disposition from the broker.
#[derive(Debug, Default, PartialEq, Eq)]
pub(in super::super::super) struct Settlements {
    /// The deliveries that are settled now, by link and outcome.
    pub(in super::super::super) settled: Vec<Settled>,
    /// The ids that sizegate has to settle.
    pub(in super::super::super) to_settle: Vec<IdRun>,
}

impl Unsettled {
    /// The most runs. With as many, further pre-settled deliveries are forwarded settled.
    pub(in super::super::super) const MOST_RUNS: usize = 1 << 14;

    /// The number of deliveries.
    pub(in super::super::super) fn len(&self) -> u64 {
        self.deliveries
    }

    /// Whether the number of runs is at its maximum.
    pub(in super::super::super) fn is_full(&self) -> bool {
        self.runs.len() >= Self::MOST_RUNS
    }

    /// Adds a delivery of a link, with the broker's id.
    pub(in super::super::super) fn add(&mut self, id: u32, link: LinkKey, rewrite: &Rewrite) {
        let id = if self.latest == 0 {
            // Start above 32 bits, so that earlier ids have a number too.
            (1 << 32) + u64::from(id)
        } else {
            near(self.latest, id)
        };
        self.latest = self.latest.max(id);
        self.deliveries += 1;
        let run = UnsettledRun {
            last: id,
            link,
            address: rewrite.address.clone(),
            second: rewrite.second,
            outcome: None,
        };
        self.put(id, run);
    }

    /// Removes a delivery that was aborted or refused. Returns its link; none if the broker
    /// has settled the delivery.
    pub(in super::super::super) fn remove(&mut self, id: u32) -> Option<LinkKey> {
        let id = near(self.latest, id);
        self.take(id, id).first().map(|(_, run)| run.link)
    }

    /// Removes the deliveries of a removed link, which are lost.
    pub(in super::super::super) fn remove_link(&mut self, link: LinkKey) -> Vec<Settled> {
        let mut settlements = Settlements::default();
        self.runs.retain(|from, run| {
            if run.link == link {
                self.deliveries -= run.last - from + 1;
                settlements.add(run, PresettledOutcome::Lost, run.last - from + 1);
            }
            run.link != link
        });
        settlements.settled
    }

    /// Removes the deliveries of all links, which are lost. Those of one link are adjacent in the result.
    pub(in super::super::super) fn remove_all(&mut self) -> Vec<Settled> {
        let mut runs = Vec::from_iter(std::mem::take(&mut self.runs));
        runs.sort_by_key(|(_, run)| run.link);
        self.deliveries = 0;

        let mut settlements = Settlements::default();
        for (from, run) in runs {
            settlements.add(&run, PresettledOutcome::Lost, run.last - from + 1);
        }
        settlements.settled
    }

    /// Applies a disposition from the broker.
    ///
    /// The work depends on the number of runs, not on the size of the range.
    pub(in super::super::super) fn disposition(
        &mut self,
        run: IdRun,
        settled: bool,
        outcome: Option<PresettledOutcome>,
    ) -> Settlements {
        let mut settlements = Settlements::default();
        if self.runs.is_empty() || !settled && outcome.is_none() {
            return settlements;
        }

        let (first, last) = ascending(run);
        let (first, last) = (near(self.latest, first), near(self.latest, last));
        for (from, mut run) in self.take(first, last) {
            if !settled && !run.second {
                run.outcome = outcome;
                self.deliveries += run.last - from + 1;
                self.put(from, run);
                continue;
            }

            if !settled {
                match settlements.to_settle.last_mut() {
                    Some((_, end)) if end.wrapping_add(1) == from as u32 => *end = run.last as u32,
                    _ => settlements.to_settle.push((from as u32, run.last as u32)),
                }
            }
            let outcome = outcome.or(run.outcome).unwrap_or(PresettledOutcome::Lost);
            settlements.add(&run, outcome, run.last - from + 1);
        }

        settlements
    }

    /// Removes all deliveries from first to last, and returns their runs.
    fn take(&mut self, first: u64, last: u64) -> Vec<(u64, UnsettledRun)> {
        if first > last {
            return Vec::new();
        }

        let before = self.runs.range(..first).next_back();
        let before = before.filter(|(_, run)| run.last >= first);
        let from = before.map_or(first, |(&from, _)| from);
        let touched = Vec::from_iter(self.runs.range(from..=last).map(|(&from, _)| from));

        let mut taken = Vec::with_capacity(touched.len());
        for from in touched {
            let run = self.runs.remove(&from).expect("a run that was found");
            let (begin, end) = (from.max(first), run.last.min(last));
            if from < begin {
                let mut before = run.clone();
                before.last = begin - 1;
                self.runs.insert(from, before);
            }
            if end < run.last {
                self.runs.insert(end + 1, run.clone());
            }
            self.deliveries -= end - begin + 1;
            taken.push((begin, UnsettledRun { last: end, ..run }));
        }

        debug_assert!(self.runs.len() as u64 <= self.deliveries);
        taken
    }

    /// Inserts a run, and joins it with its neighbours if they have the same state.
    fn put(&mut self, mut from: u64, mut run: UnsettledRun) {
        let continues = |one: &UnsettledRun, other: &UnsettledRun| {
            (one.link, one.second, one.outcome, &one.address)
                == (other.link, other.second, other.outcome, &other.address)
        };
        let before = self.runs.range(..from).next_back();
        if let Some((&first, before)) = before
            && before.last + 1 == from
            && continues(before, &run)
        {
            from = first;
        }
        let behind = self.runs.get(&(run.last + 1));
        if let Some(last) = behind.filter(|it| continues(&run, it)).map(|it| it.last) {
            self.runs.remove(&(run.last + 1));
            run.last = last;
        }
        debug_assert!(from <= run.last, "no run is empty");
        self.runs.insert(from, run);
        debug_assert!(self.runs.len() as u64 <= self.deliveries);
    }
}

impl Settlements {
    /// Adds deliveries of a run to the result, together with earlier ones of the same kind.
    fn add(&mut self, run: &UnsettledRun, outcome: PresettledOutcome, deliveries: u64) {
        let same = |it: &&mut Settled| {
            (it.link, it.outcome, &it.address) == (run.link, outcome, &run.address)
        };
        match self.settled.iter_mut().rev().take(FEW).find(same) {
            Some(settled) => settled.deliveries += deliveries,
            None => self.settled.push(Settled {
                link: run.link,
                address: run.address.clone(),
                outcome,
                deliveries,
            }),
        }
    }
}

/// How many of the latest entries are compared. Few links of a session send alternately, but there may be as
/// many addresses as deliveries.
const FEW: usize = 4;
