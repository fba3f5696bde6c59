//! What each rule has done: whether it has applied, and how much it has refused.
//!
//! A lookup for a verdict marks the rule that it finds. A small message needs no lookup, so it counts only if the
//! program samples it and passes it to [`count_message`]. That function also counts the messages over their limit.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};

use crate::matcher::rule_set::{RuleId, with_ids};
use crate::pattern::with_key;
use crate::rules::limit::VerdictKind;
use crate::{ByDirection, Direction, Limit, Limits, Policy};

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
    pub refused: Load,
    /// The messages that it would have refused in a dry run.
    pub would_refuse: Load,
}

/// Some messages and their size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Load {
    /// The number of messages.
    pub messages: u64,
    /// Their bytes, at most `u64::MAX`.
    pub bytes: u64,
}

impl Load {
    /// The sum of both.
    pub fn plus(self, more: Self) -> Self {
        self.join(more, u64::saturating_add)
    }

    /// What was added after an earlier reading.
    pub fn since(self, earlier: Self) -> Self {
        self.join(earlier, u64::saturating_sub)
    }

    /// Combines each figure with its counterpart.
    pub fn join(self, other: Self, join: fn(u64, u64) -> u64) -> Self {
        Self {
            messages: join(self.messages, other.messages),
            bytes: join(self.bytes, other.bytes),
        }
    }
}

impl ByDirection<Load> {
    /// The sum of both.
    #[inline]
    pub fn plus(self, more: Self) -> Self {
        self.join(more, u64::saturating_add)
    }

    /// What was added after an earlier reading.
    #[inline]
    pub fn since(self, earlier: Self) -> Self {
        self.join(earlier, u64::saturating_sub)
    }

    /// Combines each figure with its counterpart.
    #[inline]
    pub fn join(self, other: Self, join: fn(u64, u64) -> u64) -> Self {
        Self::new(|direction| self.of(direction).join(*other.of(direction), join))
    }

    /// Both directions together.
    #[inline]
    pub fn total(self) -> Load {
        self.sent.plus(self.received)
    }
}

/// What has set a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SetBy {
    /// The size rule with this id.
    Rule(RuleId),
    /// The default of the direction.
    Default,
    /// Something else, such as the maximum that a receiver has announced, or a rule that a reload has removed.
    Other,
}

/// A message and the gate's verdict on it.
#[derive(Clone, Copy, Debug)]
pub struct JudgedMessage<'a> {
    /// Its direction.
    pub direction: Direction,
    /// Its size in bytes.
    pub size: u64,
    /// Its address; empty if it has none.
    pub address: &'a [u8],
    /// The id of the rule that has set its limit, in the policy of `limits`.
    pub set_by: SetBy,
    /// The verdict.
    pub verdict: VerdictKind,
    /// The limit that the gate has applied.
    pub limit: &'a Limit,
    /// All limits of its client.
    pub limits: &'a Limits,
    /// Whether the broker may route it to further addresses, whose limits it must keep too.
    pub has_copies: bool,
}

impl JudgedMessage<'_> {
    /// Adds a message to the usage of the rule that has set its limit.
    pub fn count(&self) {
        let usage = &self.limits.policy().sizes.of(self.direction).usage;
        // A broker may have added properties that the limit does not count, so the size can exceed it.
        let size = match self.verdict {
            VerdictKind::Allowed => self.size.min(self.limit.ceiling()),
            VerdictKind::Denied | VerdictKind::WouldDeny => self.size,
        };
        usage.count(self.set_by, self.verdict, size);
    }
}

impl Limits {
    /// The size up to which further messages of a client add nothing to the usage of its rules, after one of `size` bytes.
    pub fn known_up_to(&self, direction: Direction, size: u64) -> u64 {
        if self.may_reveal_rule(direction) {
            0
        } else if let Some(near) = self.near_address_limit(direction) {
            // A smaller message may fall under another rule, and come close to the limit of that one.
            size.min(near)
        } else {
            size
        }
    }

    /// The size from which a message may be near one of a client's limits, if these depend on the address.
    pub fn near_address_limit(&self, direction: Direction) -> Option<u64> {
        self.heeds_addresses(direction)
            .then(|| self.floor(direction) / 4 * 3)
    }
}

impl Policy {
    /// Replaces the largest size of the rule with this text. With none, no known message belongs to the rule.
    pub fn restate_usage(&self, direction: Direction, rule: &str, largest: Option<u64>) {
        let usage = &self.sizes.of(direction).usage;
        let rule = usage.rule_id(rule);
        let counts = usage.counts(rule);
        // The policy is in force already, so it may have judged messages of its own.
        let own = counts.untaken.load(Relaxed);
        counts.largest.store(largest.unwrap_or(0).max(own), Relaxed);
        let has_excess = counts
            .excess
            .get()
            .is_some_and(|it| it.refused.read().messages + it.would_refuse.read().messages > 0);
        if largest.is_some() || own > 0 || has_excess {
            usage.mark_applied(rule);
        } else if counts.has_applied.swap(false, Relaxed) {
            usage.unapplied.fetch_add(1, Relaxed);
        }
    }

    /// The limit of each rule in one direction, with the largest message that it has allowed since the last call. The
    /// default comes last.
    pub fn take_largest(&self, direction: Direction) -> impl Iterator<Item = (&Limit, u64)> {
        let rules = self.sizes.of(direction).usage.rules();
        rules.map(|(limit, counts)| (limit, counts.untaken.swap(0, Relaxed)))
    }

    /// For each direction, the usage of its rules in the configured order, and then of its default.
    pub fn usage(&self) -> impl Iterator<Item = RuleUsage<'_>> {
        Direction::ALL.into_iter().flat_map(move |direction| {
            let rules = self.sizes.of(direction).usage.rules();
            rules.map(move |(limit, entry)| {
                let excess = entry.excess.get();
                RuleUsage {
                    direction,
                    limit,
                    has_applied: entry.has_applied.load(Relaxed),
                    refused: excess.map(|it| it.refused.read()).unwrap_or_default(),
                    would_refuse: excess.map(|it| it.would_refuse.read()).unwrap_or_default(),
                }
            })
        })
    }

    /// The largest message within the limit of the rule with this text.
    pub fn largest_passed(&self, direction: Direction, rule: &str) -> u64 {
        let usage = &self.sizes.of(direction).usage;
        match usage.set_by(rule) {
            SetBy::Rule(id) => usage.counts(Some(id)).largest.load(Relaxed),
            SetBy::Default => usage.counts(None).largest.load(Relaxed),
            SetBy::Other => 0,
        }
    }

    /// The id of the rule with this text. A limit keeps only the text, because it may outlive its policy.
    pub fn set_by(&self, direction: Direction, rule: &str) -> SetBy {
        self.sizes.of(direction).usage.set_by(rule)
    }

    /// Continues the usage of the rules that an earlier policy has too.
    pub fn inherit_usage(&self, earlier: &Self) {
        for direction in Direction::ALL {
            let usage = &self.sizes.of(direction).usage;
            usage.inherit(&earlier.sizes.of(direction).usage);
        }
        if let Some((own, earlier)) = self.quotas().zip(earlier.quotas()) {
            own.inherit_usage(earlier);
        }
        if let (Some(own), Some(earlier)) = (&self.denials, &earlier.denials) {
            own.inherit_usage(earlier);
        }
    }
}

/// The usage of the rules of one direction. Where a rule is optional, `None` is the default.
#[derive(Debug)]
pub(crate) struct UsageByRule {
    /// The limits of the rules, by id.
    limits: Arc<[Limit]>,
    /// Their counts, by id.
    counts: Vec<RuleCounts>,
    default: (Limit, RuleCounts),
    /// The rules, sorted by their text. A refusal names its rule by the text.
    by_text: Vec<RuleId>,
    /// The number of rules that have not applied, including the default.
    unapplied: AtomicUsize,
}

impl UsageByRule {
    pub(super) fn new(limits: &Arc<[Limit]>, default: &Limit) -> Self {
        let mut by_text = Vec::from_iter(with_ids(limits));
        by_text.sort_by_key(|(_, limit)| &*limit.rule);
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
    fn rule_id(&self, text: &str) -> Option<RuleId> {
        let text_of = |id: &RuleId| self.limits.get(id.index()).map(|it| &*it.rule);
        with_key(&self.by_text, Some(text), text_of)
            .first()
            .copied()
    }

    fn set_by(&self, text: &str) -> SetBy {
        match self.rule_id(text) {
            Some(id) => SetBy::Rule(id),
            None if *self.default.0.rule == *text => SetBy::Default,
            None => SetBy::Other,
        }
    }

    /// Counts a message for the rule that has set its limit.
    pub(crate) fn count(&self, set_by: SetBy, verdict: VerdictKind, size: u64) {
        let rule = match set_by {
            SetBy::Rule(id) => Some(id),
            SetBy::Default => None,
            SetBy::Other => return,
        };
        self.mark_applied(rule);
        match verdict {
            VerdictKind::Allowed => self.mark_passed(rule, size),
            VerdictKind::Denied => self.counts(rule).excess().refused.add(size),
            VerdictKind::WouldDeny => self.counts(rule).excess().would_refuse.add(size),
        }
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
                let largest = &self.counts(rule).largest;
                largest.fetch_max(old.largest.load(Relaxed), Relaxed);
            }
        }
    }

    /// Records a message within the limit of a rule.
    pub(super) fn mark_passed(&self, rule: Option<RuleId>, size: u64) {
        let counts = self.counts(rule);
        if size > counts.untaken.load(Relaxed) {
            counts.largest.fetch_max(size, Relaxed);
            counts.untaken.fetch_max(size, Relaxed);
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
    /// The same since the last [`take_largest`]; `untaken <= largest`.
    untaken: AtomicU64,
    has_applied: AtomicBool,
    /// Shared with earlier policies, which connections may still be counting in.
    excess: OnceLock<Arc<ExcessCounts>>,
}

impl RuleCounts {
    fn excess(&self) -> &Arc<ExcessCounts> {
        self.excess.get_or_init(Arc::default)
    }
}

/// The messages over the limit of a rule.
#[derive(Debug, Default)]
struct ExcessCounts {
    refused: VolumeCounter,
    would_refuse: VolumeCounter,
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
            .try_update(Relaxed, Relaxed, |sum| Some(sum.saturating_add(size)));
    }

    fn read(&self) -> Load {
        Load {
            messages: self.messages.load(Relaxed),
            bytes: self.bytes.load(Relaxed),
        }
    }
}
