//! What each rule has done: whether it has applied, and how much it has refused.
//!
//! A small message needs no lookup of its address, so its rule is unknown. While some rules have not
//! applied, each connection therefore looks up a few [`Samples`] of its small messages.

use std::collections::HashMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};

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
            self.usage.get(direction).entries.iter().map(move |entry| {
                let volume = |mode| {
                    entry
                        .excess
                        .get()
                        .map(|it| it.of(mode).read())
                        .unwrap_or_default()
                };
                RuleUsage {
                    direction,
                    limit: &entry.limit,
                    has_applied: entry.has_applied.load(Relaxed),
                    refused: volume(Mode::Enforce),
                    would_refuse: volume(Mode::DryRun),
                }
            })
        })
    }

    /// Counts a message of `size` bytes that was over the limit of the rule with this text.
    #[doc(hidden)]
    pub fn count_excess(&self, direction: Direction, rule: &str, mode: Mode, size: u64) {
        let usage = self.usage.get(direction);
        if let Some(entry) = usage
            .by_text
            .get(rule)
            .and_then(|&at| usage.entries.get(at))
        {
            entry.excess().of(mode).add(size);
        }
    }

    /// Continues the usage of the rules that an earlier policy has too.
    pub(crate) fn inherit_usage(&self, earlier: &Self) {
        for direction in Direction::ALL {
            let usage = self.usage.get(direction);
            for old in &earlier.usage.get(direction).entries {
                if let Some(&at) = usage.by_text.get(&old.limit.rule)
                    && let Some(new) = usage.entries.get(at).filter(|new| new.limit == old.limit)
                {
                    new.excess.get_or_init(|| Arc::clone(old.excess()));
                    if old.has_applied.load(Relaxed) {
                        usage.mark_applied(at);
                    }
                }
            }
        }
    }
}

/// The usage of the rules of one direction.
#[derive(Debug)]
pub(super) struct Usage {
    /// The rules in the configured order, and then the default.
    entries: Vec<Entry>,
    /// The first entry with each text.
    by_text: HashMap<Arc<str>, usize>,
    /// The number of entries that have not applied.
    unapplied: AtomicUsize,
}

impl Usage {
    pub(super) fn new(rules: &[Rule], default: &Limit) -> Self {
        let limits = rules.iter().map(Rule::limit).chain([default]);
        let entries = Vec::from_iter(limits.map(|limit| Entry {
            limit: limit.clone(),
            has_applied: AtomicBool::new(false),
            excess: OnceLock::new(),
        }));
        let texts = entries.iter().enumerate().rev();
        Self {
            by_text: texts
                .map(|(at, it)| (Arc::clone(&it.limit.rule), at))
                .collect(),
            unapplied: entries.len().into(),
            entries,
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

#[derive(Debug)]
struct Entry {
    limit: Limit,
    has_applied: AtomicBool,
    /// Shared with earlier policies, which connections may still be counting in.
    excess: OnceLock<Arc<ExcessCounters>>,
}

impl Entry {
    fn excess(&self) -> &Arc<ExcessCounters> {
        self.excess.get_or_init(Arc::default)
    }
}

#[derive(Debug, Default)]
struct ExcessCounters {
    refused: VolumeCounter,
    would_refuse: VolumeCounter,
}

impl ExcessCounters {
    fn of(&self, mode: Mode) -> &VolumeCounter {
        match mode {
            Mode::Enforce => &self.refused,
            Mode::DryRun => &self.would_refuse,
        }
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
