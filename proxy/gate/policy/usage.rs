//! What each rule has done: whether it has applied, and how much it has refused.
//!
//! A small message needs no lookup of its address, so its rule is unknown. While some rules have not
//! applied, each connection therefore looks up a few [`Samples`] of its small messages.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};

use super::pattern::with_key;
use super::subject::Both;
use super::{Direction, Limit, Mode, Policy, Rule};

/// What a rule or a default limit has done since it was configured.
#[derive(Clone, Copy, Debug)]
pub struct RuleUsage<'a> {
    /// The direction that it limits.
    pub direction: Direction,
    /// Its size and its text.
    pub limit: &'a Limit,
    /// Whether it has set the limit of a message or of an AMQP 1.0 link.
    pub has_applied: bool,
    /// The messages that it has refused.
    pub refused: Volume,
    /// The messages that it would have refused in a dry run.
    pub would_refuse: Volume,
}

/// Some messages and their size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Volume {
    /// The number of messages.
    pub messages: u64,
    /// Their bytes, at most `u64::MAX`.
    pub bytes: u64,
}

impl Policy {
    /// For each direction, the usage of its rules in the configured order, and then of its default.
    #[doc(hidden)]
    pub fn usage(&self) -> impl Iterator<Item = RuleUsage<'_>> {
        Direction::ALL.into_iter().flat_map(move |direction| {
            let rules = self.usage.get(direction).rules();
            rules.map(move |(limit, entry)| {
                let volumes = entry
                    .excess
                    .get()
                    .map(|it| it.each_ref().map(VolumeCounter::read));
                let [refused, would_refuse] = volumes.unwrap_or_default();
                RuleUsage {
                    direction,
                    limit,
                    has_applied: entry.has_applied.load(Relaxed),
                    refused,
                    would_refuse,
                }
            })
        })
    }

    /// Counts a message of `size` bytes that was over the limit of the rule with this text.
    #[doc(hidden)]
    pub fn count_excess(&self, direction: Direction, rule: &str, mode: Mode, size: u64) {
        if let Some(entry) = self.usage.get(direction).entry(rule) {
            let [enforced, dry] = &**entry.excess();
            match mode {
                Mode::Enforce => enforced.add(size),
                Mode::DryRun => dry.add(size),
            }
        }
    }

    /// The largest message within the limit of the rule with this text.
    #[doc(hidden)]
    pub fn largest_passed(&self, direction: Direction, rule: &str) -> u64 {
        let entry = self.usage.get(direction).entry(rule);
        entry.map_or(0, |it| it.largest.load(Relaxed))
    }

    /// Continues the usage of the rules that an earlier policy has too.
    pub(crate) fn inherit_usage(&self, earlier: &Self) {
        for direction in Direction::ALL {
            self.usage
                .get(direction)
                .inherit(earlier.usage.get(direction));
        }
        let [own, earlier] =
            [self, earlier].map(|it| it.quotas().map_or(&[][..], |it| it.searches()));
        for (kind, _, search) in own {
            let same = earlier.iter().filter(|(other, ..)| other == kind);
            same.for_each(|(.., earlier)| search.inherit_usage(earlier));
        }
    }
}

/// The usage of the rules of one direction.
#[derive(Debug)]
pub(super) struct Usage {
    /// The rules in the configured order, and then the default.
    limits: Arc<[Limit]>,
    /// One for each limit.
    entries: Vec<RuleCounts>,
    /// The indices of the limits, sorted by their text.
    by_text: Vec<usize>,
    /// The number of entries that have not applied.
    unapplied: AtomicUsize,
}

impl Usage {
    pub(super) fn new(rules: &[Rule], default: &Limit) -> Self {
        let limits: Arc<[_]> = rules
            .iter()
            .map(Rule::limit)
            .chain([default])
            .cloned()
            .collect();
        let mut by_text = Vec::from_iter(0..limits.len());
        by_text.sort_by_key(|&at| limits.get(at).map(|it| &it.rule));
        Self {
            entries: limits.iter().map(|_| RuleCounts::default()).collect(),
            unapplied: limits.len().into(),
            by_text,
            limits,
        }
    }

    pub(super) fn limits(&self) -> &Arc<[Limit]> {
        &self.limits
    }

    fn rules(&self) -> impl Iterator<Item = (&Limit, &RuleCounts)> {
        self.limits.iter().zip(&self.entries)
    }

    /// The index of the first rule with this text.
    fn find(&self, rule: &str) -> Option<usize> {
        let text = |&at: &usize| self.limits.get(at).map(|it| &*it.rule);
        with_key(&self.by_text, Some(rule), text).first().copied()
    }

    fn entry(&self, rule: &str) -> Option<&RuleCounts> {
        self.entries.get(self.find(rule)?)
    }

    fn inherit(&self, earlier: &Self) {
        for (limit, old) in earlier
            .rules()
            .filter(|(_, it)| it.has_applied.load(Relaxed))
        {
            // Only the text of the default lacks its size.
            if let Some(at) = self.find(&limit.rule)
                && let Some(new) = self.entries.get(at)
                && (at + 1 < self.limits.len() || self.limits.last() == Some(limit))
            {
                new.excess.get_or_init(|| Arc::clone(old.excess()));
                self.mark_applied(at);
                self.mark_passed(at, old.largest.load(Relaxed));
            }
        }
    }

    /// Records a message within the limit of the rule with this index.
    pub(super) fn mark_passed(&self, given: usize, size: u64) {
        if let Some(entry) = self.entries.get(given).or(self.entries.last())
            && size > entry.largest.load(Relaxed)
        {
            entry.largest.fetch_max(size, Relaxed);
        }
    }

    /// Records that the rule with this index has applied. Any larger index is the default.
    pub(super) fn mark_applied(&self, given: usize) {
        // Reading first keeps the cache line shared between threads.
        if let Some(entry) = self.entries.get(given).or(self.entries.last())
            && !entry.has_applied.load(Relaxed)
            && !entry.has_applied.swap(true, Relaxed)
        {
            self.unapplied.fetch_sub(1, Relaxed);
        }
    }

    pub(super) fn has_unapplied(&self) -> bool {
        self.unapplied.load(Relaxed) > 0
    }
}

#[derive(Debug, Default)]
struct RuleCounts {
    /// The size of the largest message within the limit.
    largest: AtomicU64,
    has_applied: AtomicBool,
    /// When enforced and in a dry run. Shared with earlier policies, which connections may still be counting in.
    excess: OnceLock<Arc<[VolumeCounter; 2]>>,
}

impl RuleCounts {
    fn excess(&self) -> &Arc<[VolumeCounter; 2]> {
        self.excess.get_or_init(Arc::default)
    }
}

#[derive(Debug, Default)]
struct VolumeCounter {
    messages: AtomicU64,
    bytes: AtomicU64,
}

impl VolumeCounter {
    fn add(&self, size: u64) {
        self.messages.fetch_add(1, Relaxed);
        // AMQP 0-9-1 announces sizes with 64 bits, so a sum can overflow.
        _ = self
            .bytes
            .fetch_update(Relaxed, Relaxed, |sum| Some(sum.saturating_add(size)));
    }

    fn read(&self) -> Volume {
        Volume {
            messages: self.messages.load(Relaxed),
            bytes: self.bytes.load(Relaxed),
        }
    }
}

/// How many more messages of a connection are looked up whatever their size. Only that connection
/// uses the numbers.
#[derive(Debug, Default)]
pub(super) struct Samples {
    left: Both<Allowance>,
}

#[derive(Debug, Default)]
struct Allowance {
    messages: AtomicU16,
    /// The second in which they were granted, modulo 2^16.
    second: AtomicU16,
}

impl Samples {
    /// The samples in each second.
    pub(super) const PER_SECOND: u16 = 128;

    #[inline]
    pub(super) fn are_left(&self, direction: Direction) -> bool {
        self.left.get(direction).messages.load(Relaxed) > 0
    }

    pub(super) fn take(&self, direction: Direction) {
        let left = self.left.get(direction).messages.load(Relaxed);
        self.grant(direction, left.saturating_sub(1));
    }

    pub(super) fn grant(&self, direction: Direction, messages: u16) {
        self.left.get(direction).messages.store(messages, Relaxed);
    }

    /// Grants the samples of a second, once.
    pub(super) fn renew(&self, direction: Direction, second: u64) {
        let (granted, second) = (&self.left.get(direction).second, second as u16);
        if granted.load(Relaxed) != second {
            granted.store(second, Relaxed);
            self.grant(direction, Self::PER_SECOND);
        }
    }
}
