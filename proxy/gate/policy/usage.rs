//! What each rule has done: whether it has applied, and how much it has refused.
//!
//! A small message needs no lookup of its address, so its rule is unknown. While some rules have not
//! applied, each connection therefore looks up a few [`Samples`] of its small messages.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};

use super::pattern::with_key;
use super::rule_set::{RuleId, with_ids};
use super::subject::Both;
use super::{Direction, Limit, Mode, Policy};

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
            let rules = self.sizes.get(direction).usage.rules();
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
        if let Some(entry) = self.sizes.get(direction).usage.entry(rule) {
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
        let entry = self.sizes.get(direction).usage.entry(rule);
        entry.map_or(0, |it| it.largest.load(Relaxed))
    }

    /// Continues the usage of the rules that an earlier policy has too.
    pub(crate) fn inherit_usage(&self, earlier: &Self) {
        for direction in Direction::ALL {
            let usage = &self.sizes.get(direction).usage;
            usage.inherit(&earlier.sizes.get(direction).usage);
        }
        if let Some((own, earlier)) = self.quotas().zip(earlier.quotas()) {
            own.inherit_usage(earlier);
        }
    }
}

/// The usage of the rules of one direction. Where a rule is optional, `None` is the default.
#[derive(Debug)]
pub(super) struct Usage {
    /// The limits of the rules, by id.
    limits: Arc<[Limit]>,
    /// Their counts, by id.
    counts: Vec<RuleCounts>,
    default: (Limit, RuleCounts),
    /// The rules, sorted by their text. A [`Refusal`](crate::Refusal) names its rule by the text.
    by_text: Vec<RuleId>,
    /// The number of rules that have not applied, including the default.
    unapplied: AtomicUsize,
}

impl Usage {
    pub(super) fn new(limits: &Arc<[Limit]>, default: &Limit) -> Self {
        let mut by_text = Vec::from_iter(with_ids(limits));
        by_text.sort_by_key(|(_, limit)| &limit.rule);
        Self {
            limits: Arc::clone(limits),
            counts: limits.iter().map(|_| RuleCounts::default()).collect(),
            default: (default.clone(), RuleCounts::default()),
            by_text: by_text.iter().map(|&(id, _)| id).collect(),
            unapplied: (limits.len() + 1).into(),
        }
    }

    /// The rules in the configured order, and then the default.
    fn rules(&self) -> impl Iterator<Item = (&Limit, &RuleCounts)> {
        let (default, counts) = &self.default;
        let rules = self.limits.iter().zip(&self.counts);
        rules.chain([(default, counts)])
    }

    /// The first rule with this text.
    pub(super) fn rule_id(&self, text: &str) -> Option<RuleId> {
        let text_of = |id: &RuleId| self.limits.get(id.index()).map(|it| &*it.rule);
        with_key(&self.by_text, Some(text), text_of)
            .first()
            .copied()
    }

    /// The counts of the rule or default with this text.
    fn entry(&self, text: &str) -> Option<&RuleCounts> {
        let rule = self.rule_id(text);
        (rule.is_some() || *self.default.0.rule == *text).then(|| self.counts(rule))
    }

    #[inline]
    fn counts(&self, rule: Option<RuleId>) -> &RuleCounts {
        let counts = rule.and_then(|id| self.counts.get(id.index()));
        counts.unwrap_or(&self.default.1)
    }

    fn inherit(&self, earlier: &Self) {
        for (limit, old) in earlier.rules() {
            if !old.has_applied.load(Relaxed) {
                continue;
            }
            let rule = self.rule_id(&limit.rule);
            // Only the text of the default lacks its size.
            if rule.is_some() || self.default.0 == *limit {
                let excess = &self.counts(rule).excess;
                excess.get_or_init(|| Arc::clone(old.excess()));
                self.mark_applied(rule);
                self.mark_passed(rule, old.largest.load(Relaxed));
            }
        }
    }

    /// Records a message within the limit of a rule.
    pub(super) fn mark_passed(&self, rule: Option<RuleId>, size: u64) {
        let largest = &self.counts(rule).largest;
        if size > largest.load(Relaxed) {
            largest.fetch_max(size, Relaxed);
        }
    }

    /// Records that a rule has applied.
    pub(super) fn mark_applied(&self, rule: Option<RuleId>) {
        let has_applied = &self.counts(rule).has_applied;
        // Reading first keeps the cache line shared between threads.
        if !has_applied.load(Relaxed) && !has_applied.swap(true, Relaxed) {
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
