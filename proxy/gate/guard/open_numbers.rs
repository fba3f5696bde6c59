//! The numbers of the messages that wait for their answer.
//!
//! Messages have ascending numbers, and are mostly answered in order, so they are kept as runs. After the
//! messages 1 to 5 and an answer to 3, the runs are 1-2 and 4-5.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

/// The jobs of a channel or a session: deliveries that the client has received and not yet acknowledged. They take at
/// most 1 KiB.
pub(crate) type Jobs<Source = ()> = OpenNumbers<Source, 64>;

/// `Source` is what the messages arrived on, where a part of them can end together: a link in AMQP 1.0.
#[derive(Debug)]
pub(crate) struct OpenNumbers<Source, const MAX_RUNS: usize> {
    /// In ascending order and without overlaps; fewer than `MAX_RUNS`.
    runs: VecDeque<NumberRun<Source>>,
    /// The newest number that may count as open only because two runs were merged.
    unsure_up_to: u64,
}

/// `first <= last`.
#[derive(Clone, Copy, Debug)]
struct NumberRun<Source> {
    first: u64,
    last: u64,
    source: Source,
}

impl<Source, const MAX_RUNS: usize> Default for OpenNumbers<Source, MAX_RUNS> {
    fn default() -> Self {
        Self {
            runs: VecDeque::new(),
            unsure_up_to: 0,
        }
    }
}

impl<Source: Copy + PartialEq, const MAX_RUNS: usize> OpenNumbers<Source, MAX_RUNS> {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// Whether a number is open that no merge can have made up.
    pub(crate) fn is_any_surely_open(&self) -> bool {
        self.runs
            .back()
            .is_some_and(|newest| newest.last > self.unsure_up_to)
    }

    pub(crate) fn oldest(&self) -> Option<u64> {
        self.runs.front().map(|run| run.first)
    }

    /// The open number, if there is exactly one.
    pub(crate) fn only(&self) -> Option<u64> {
        let newest = self.runs.back()?.last;
        self.oldest().filter(|oldest| *oldest == newest)
    }

    /// The open numbers within a range, in ascending order.
    pub(crate) fn within(
        &self,
        numbers: RangeInclusive<u64>,
    ) -> impl DoubleEndedIterator<Item = u64> {
        let (first, last) = numbers.into_inner();
        let start = self.runs.partition_point(|run| run.last < first);
        let end = self.runs.partition_point(|run| run.first <= last);
        let runs = self.runs.range(start..end.max(start));
        runs.flat_map(move |run| run.first.max(first)..=run.last.min(last))
    }

    /// The memory in bytes that grows with answers out of order.
    pub(crate) fn weight(&self) -> usize {
        self.runs.len().saturating_sub(1) * size_of::<NumberRun<Source>>()
    }

    /// Records a message.
    #[inline]
    pub(crate) fn add(&mut self, number: u64, source: Source) {
        match self.runs.back_mut() {
            Some(newest)
                if number.checked_sub(1) == Some(newest.last) && newest.source == source =>
            {
                newest.last = number;
            }
            _ => self.begin_run(number, source),
        }
    }

    #[inline(never)]
    fn begin_run(&mut self, number: u64, source: Source) {
        // Only a faulty broker repeats a number.
        if self.runs.back().is_none_or(|newest| number > newest.last) {
            let (first, last) = (number, number);
            self.insert(
                self.runs.len(),
                NumberRun {
                    first,
                    last,
                    source,
                },
            );
        }
    }

    /// Records the answer to these messages. They need not all be open.
    pub(crate) fn finish(&mut self, numbers: RangeInclusive<u64>) {
        let (first, last) = numbers.into_inner();
        // The usual answer leaves nothing open.
        if self.oldest().is_some_and(|oldest| oldest >= first)
            && self.runs.back().is_some_and(|newest| newest.last <= last)
        {
            return self.runs.clear();
        }

        let mut at = self.runs.partition_point(|run| run.last < first);
        while let Some(run) = self.runs.get_mut(at).filter(|run| run.first <= last) {
            match (run.first < first, last < run.last) {
                (false, false) => drop(self.runs.remove(at)),
                (false, true) => return run.first = last + 1,
                (true, false) => {
                    run.last = first - 1;
                    at += 1;
                }
                (true, true) => {
                    let mut later = *run;
                    later.first = last + 1;
                    run.last = first - 1;
                    return self.insert(at + 1, later);
                }
            }
        }
    }

    /// Frees memory by making all runs one, so that the numbers between them count as open again. Returns the newest
    /// number, unless there was nothing to merge.
    pub(crate) fn merge_runs(&mut self) -> Option<u64> {
        let last = self.runs.back().filter(|_| self.runs.len() > 1)?.last;
        let oldest = self.runs.pop_front()?;
        self.runs = VecDeque::from([NumberRun { last, ..oldest }]);
        self.unsure_up_to = last;
        Some(last)
    }

    /// Records that the broker has taken back all jobs of a source.
    pub(crate) fn finish_all_of(&mut self, source: Source) {
        self.runs.retain(|run| run.source != source);
    }

    /// The number for a delivery-id of AMQP 1.0, which wraps around after 32 bits: the one nearest to the open jobs.
    #[inline]
    pub(crate) fn number_of(&self, id: u32) -> u64 {
        match self.runs.back() {
            Some(newest) => {
                let distance = id.wrapping_sub(newest.last as u32) as i32;
                newest.last.saturating_add_signed(distance.into())
            }
            // This leaves room for earlier ids.
            None => (1 << 32) + u64::from(id),
        }
    }

    /// If there are too many runs, the two oldest become one, and the deliveries between them count as open again. That
    /// can cost a worker its channel after a refusal, whereas forgetting a run could cost it a job.
    fn insert(&mut self, at: usize, run: NumberRun<Source>) {
        debug_assert!(run.first <= run.last, "no run is empty");
        debug_assert!(self.runs.len() < MAX_RUNS);
        debug_assert!(
            self.runs
                .range(..at)
                .next_back()
                .is_none_or(|before| before.last < run.first),
            "the runs ascend"
        );
        match at == self.runs.len() {
            true => self.runs.push_back(run),
            false => self.runs.insert(at, run),
        }
        if self.runs.len() == MAX_RUNS
            && let Some(oldest) = self.runs.pop_front()
            && let Some(next) = self.runs.front_mut()
        {
            self.unsure_up_to = self.unsure_up_to.max(next.first - 1);
            next.first = oldest.first;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_runs_hold_exactly_the_open_jobs(events in prop::collection::vec((0..4_u8, 0..40_u64, 0..4_u64), 0..60)) {
            let (mut jobs, mut open, mut newest) = (Jobs::default(), BTreeSet::new(), 0);
            for (kind, first, more) in events {
                if kind == 0 {
                    jobs.finish(first..=first + more);
                    open.retain(|number| !(first..=first + more).contains(number));
                } else {
                    newest += 1 + more / 3;
                    jobs.add(newest, kind / 3);
                    open.insert(newest);
                }
                let kept = jobs.runs.iter().flat_map(|run| run.first..=run.last);
                prop_assert!(kept.eq(open.iter().copied()));
                let some = first..=first + 3 * more;
                prop_assert!(jobs.within(some.clone()).eq(open.range(some).copied()));
            }
        }
    }

    #[test]
    fn the_oldest_job_is_kept_beside_too_many_runs() {
        let mut jobs = Jobs::default();
        (1..=1_000).for_each(|number| jobs.add(number, ()));
        (1..500).for_each(|half| jobs.finish(2 * half..=2 * half));
        assert_eq!(jobs.runs.len(), 63);
        jobs.finish(2..=1_000);
        assert!(!jobs.is_empty());
        jobs.finish(1..=1);
        assert!(jobs.is_empty());
    }

    #[test]
    fn no_job_is_surely_open_after_all_were_answered_out_of_order() {
        let mut jobs = Jobs::default();
        (1..=1_000).for_each(|number| jobs.add(number, ()));
        (1..=500).for_each(|half| jobs.finish(2 * half..=2 * half));
        assert!(jobs.is_any_surely_open());
        (0..500).for_each(|half| jobs.finish(2 * half + 1..=2 * half + 1));
        assert!(!jobs.is_empty() && !jobs.is_any_surely_open());
    }

    #[test]
    fn delivery_ids_wrap_around() {
        let mut jobs = Jobs::default();
        for id in [u32::MAX, 0] {
            jobs.add(jobs.number_of(id), ());
        }
        let first = jobs.number_of(u32::MAX);
        jobs.finish(first..=first);
        assert!(!jobs.is_empty());
        jobs.finish(first..=first + 1);
        assert!(jobs.is_empty());
    }
}
