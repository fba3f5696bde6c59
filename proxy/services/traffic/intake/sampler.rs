//! Chooses the allowed messages of a connection that the tables get with their address.
//!
//! Such a *sample* costs more than forwarding a small message. So the gate only counts the messages below a
//! threshold, and the sampler keeps that threshold as high as these needs allow:
//!
//! | need | the messages that it takes |
//! | --- | --- |
//! | `suggest` must know each large message | all over [`MAX_UNSAMPLED`] |
//! | the largest size of each client is exact, and known to be recent | each other one that is the largest of its connection in this hour |
//! | the list of the largest messages | [`MAX_FOR_LIST`] deliveries a second over 8 KiB that are large enough for it |
//! | the addresses of other messages | [`MAX_SMALL`] a second, while the [`SampleBudget`] of their direction lasts |
//! | whether each rule has applied, and how close it is to its limit | up to [`MAX_SMALL`] a second that may show that, and all that may be near the limit of an address rule. They are counted, but not kept |
//!
//! Of these, [`RepeatFilter`] drops the messages that add nothing to an earlier one.
//!
//! ```text
//! The budget is spent, and all rules have applied:
//!     sent      100   100   300   200   20,000   200   9,000 to another address
//!     sampled   yes   no    yes   no    yes      no    yes
//! ```
//!
//! On a site with dozens of addresses, a fleet's own largest sizes can use the budget up for some minutes of each hour.
//! A rare address is then found later, and so is a further sender to a known address. `plan` says that it cannot tell
//! about those. If one topic has 95 % of a fast gateway's messages, only about six of its other topics are found in a
//! second. The list of the largest messages may lack one of up to 8 KiB if its client has sent a larger message in that
//! hour.

use std::num::NonZeroU32;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gate::Meter;
use policy::{Direction, JudgedMessage};

use super::repeats::{OwnEntry, RepeatFilter, RepeatScope};
use crate::services::traffic::ByDirection;

/// The state of one connection.
#[derive(Debug, Default)]
pub(crate) struct Sampler {
    progress: ByDirection<Progress>,
    /// The second of its latest turn.
    second: Option<u32>,
    /// This connection, since it last began anew.
    scope: RepeatScope,
}

/// What the sampler has seen in one direction.
#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// The largest size so far. At most [`MAX_UNSAMPLED`], because larger ones do not count.
    largest: u64,
    /// The messages that the gate has shown in this second.
    shown: u8,
    /// Those of them that a table needed; `needed <= shown`.
    needed: u8,
    /// Those of them that were large enough for the list of the largest; `for_list <= needed`.
    for_list: u8,
    latest: OwnEntry,
    /// The size up to which the usage of the rules needs no further message in this [`RULE_PERIOD`].
    known_to_rules: u32,
    /// The size from which a message may be near the limit of an address rule; none without such rules.
    near_limit: Option<NonZeroU32>,
}

/// What the samplers of all connections share.
#[derive(Debug, Default)]
pub(crate) struct SharedSampling {
    pub(crate) budgets: ByDirection<SampleBudget>,
    /// The size that a message must exceed to be in the list of the largest. Any size does while that list has room.
    least_of_largest: AtomicU64,
    /// Whether that list is full, which takes many users or addresses.
    has_many_addresses: AtomicBool,
    repeats: RepeatFilter,
}

impl Sampler {
    /// Begins a turn in this second.
    #[inline]
    pub(crate) fn begin_turn(&mut self, second: u32, shared: &SharedSampling) {
        if self.second != Some(second) {
            let before = self.second.replace(second);
            let begins = |period: u32| before.is_none_or(|it| it / period != second / period);
            if begins(RULE_PERIOD) {
                self.show_rules_again();
            }
            if begins(RENEWAL) {
                self.begin_anew(shared);
            }
            for progress in [&mut self.progress.sent, &mut self.progress.received] {
                progress.shown = 0;
                progress.needed = 0;
                progress.for_list = 0;
            }
        }
    }

    /// Makes the next message in each direction a sample, because the limits or the names have changed.
    pub(crate) fn begin_anew(&mut self, shared: &SharedSampling) {
        self.progress.sent.largest = 0;
        self.progress.received.largest = 0;
        self.scope = shared.repeats.new_scope();
    }

    /// The metrics forget old sizes, so they have to see a steady sender again from time to time.
    pub(crate) fn show_rules_again(&mut self) {
        self.progress.sent.known_to_rules = 0;
        self.progress.received.known_to_rules = 0;
    }

    /// The size from which the gate is to show messages: see [`Meter::noted_from`].
    #[inline]
    pub(crate) fn threshold(&self, direction: Direction, shared: &SharedSampling) -> u64 {
        let progress = self.progress.of(direction);
        let unneeded = self.largest_unneeded(direction, shared);
        if progress.shown < MAX_SMALL {
            return unneeded.min(progress.known_to_rules.into()) + 1;
        }
        let needed = unneeded.saturating_add(1);
        progress
            .near_limit
            .map_or(needed, |near| needed.min(near.get().into()))
    }

    /// Looks at an allowed message that the gate shows. Returns whether it becomes a sample.
    pub(super) fn takes(&mut self, message: &JudgedMessage<'_>, shared: &SharedSampling) -> bool {
        let (direction, size) = (message.direction, message.size);
        // An empty message counts as one byte, because a threshold cannot be lower.
        let is_needed = size.max(1) > self.largest_unneeded(direction, shared);
        let progress = self.progress.of_mut(direction);
        let largest = size.max(progress.known_to_rules.into()).max(1);
        let known = message.limits.known_up_to(direction, largest);
        progress.known_to_rules = u32::try_from(known).unwrap_or(u32::MAX);
        let near = message.limits.near_address_limit(direction);
        progress.near_limit = near.and_then(|size| NonZeroU32::new(size.try_into().ok()?));
        progress.shown = progress.shown.saturating_add(1);
        if !is_needed {
            return false;
        }
        progress.count_needed(size, shared);
        let is_largest = size.max(1) > progress.largest;
        self.raise(direction, size);

        if !self.remember(message, is_largest, shared) {
            return false;
        }
        // On a site with few addresses, the largest sizes of a fleet must not stop the search for the next one.
        if !is_largest || shared.has_many_addresses.load(Relaxed) {
            shared.spend(direction, size);
        }
        true
    }

    /// Remembers a message for the search for repeats, and returns whether it is new. Steady senders must leave the rest
    /// of the budget to new addresses, so the [`BudgetLevel`] decides what counts as a repeat.
    fn remember(
        &mut self,
        message: &JudgedMessage<'_>,
        is_largest: bool,
        shared: &SharedSampling,
    ) -> bool {
        let repeats = &shared.repeats;
        let (Some(key), Some(second)) = (repeats.key(message), self.second) else {
            return true;
        };
        let this_second = self.scope.within(second);
        if !is_budgeted(message.direction, message.size) {
            return repeats.insert(this_second, &mut OwnEntry::default(), key);
        }

        let level = shared.budgets.of(message.direction).level();
        if level == BudgetLevel::Scarce {
            let all = RepeatScope::ALL.within(second / RENEWAL);
            let is_new_to_all = repeats.insert(all, &mut OwnEntry::default(), key);
            if !is_new_to_all && !is_largest {
                return false;
            }
        }

        // This scope is kept up to date at each level, because the budget may fall.
        let latest = &mut self.progress.of_mut(message.direction).latest;
        let is_new_to_connection = repeats.insert(self.scope, latest, key);
        match level {
            BudgetLevel::Ample => repeats.insert(this_second, &mut OwnEntry::default(), key),
            BudgetLevel::Low | BudgetLevel::Scarce => is_new_to_connection,
        }
    }

    /// Records that the tables have got a sample, and whether they have learnt something from it.
    pub(crate) fn stored(
        &mut self,
        direction: Direction,
        size: u64,
        novelty: Novelty,
        shared: &SharedSampling,
    ) {
        // The sampler may have begun anew since it took the message.
        self.raise(direction, size);
        // A sample that was new to the tables is given back to the budget. Otherwise, the budget would delay learning the
        // addresses of a new fleet.
        if novelty == Novelty::New && is_budgeted(direction, size) {
            shared.budgets.of(direction).add(1);
        }
    }

    /// The largest size that no table needs now.
    #[inline]
    fn largest_unneeded(&self, direction: Direction, shared: &SharedSampling) -> u64 {
        let progress = self.progress.of(direction);
        let seeks_addresses =
            progress.needed < MAX_SMALL && !shared.budgets.of(direction).is_spent();
        if seeks_addresses {
            0
        } else if progress.largest > Meter::MAX_UNNOTED && progress.for_list < MAX_FOR_LIST {
            shared.too_small_for_list().min(progress.largest)
        } else {
            progress.largest
        }
    }

    fn raise(&mut self, direction: Direction, size: u64) {
        if size <= *MAX_UNSAMPLED.of(direction) {
            let progress = self.progress.of_mut(direction);
            progress.largest = progress.largest.max(size).max(1);
        }
    }
}

impl Progress {
    fn count_needed(&mut self, size: u64, shared: &SharedSampling) {
        self.needed = self.needed.saturating_add(1);
        if size > shared.too_small_for_list() {
            self.for_list = self.for_list.saturating_add(1);
        }
    }
}

impl SharedSampling {
    /// Adds the samples of one second to the budgets.
    pub(crate) fn begin_second(&self) {
        for direction in Direction::ALL {
            self.budgets.of(direction).add(SAMPLES_A_SECOND);
        }
    }

    /// The largest size that is not sampled for the list of the largest messages. A site with few users and addresses
    /// never fills the list, so messages of up to 8 KiB are always too small.
    #[inline]
    fn too_small_for_list(&self) -> u64 {
        self.least_of_largest.load(Relaxed).max(Meter::MAX_UNNOTED)
    }

    /// Takes the smallest size in the list of the largest messages, if that list is full.
    pub(crate) fn follow_largest(&self, least: Option<u64>) {
        self.least_of_largest.store(least.unwrap_or(0), Relaxed);
        self.has_many_addresses.store(least.is_some(), Relaxed);
    }

    /// Whether a message of this size belongs in that list.
    pub(crate) fn is_among_largest(&self, size: u64) -> bool {
        size > self.least_of_largest.load(Relaxed)
    }

    fn spend(&self, direction: Direction, size: u64) {
        if is_budgeted(direction, size) {
            self.budgets.of(direction).spend();
        }
    }
}

/// Whether a sample is paid for from the [`SampleBudget`].
fn is_budgeted(direction: Direction, size: u64) -> bool {
    size <= *MAX_UNSAMPLED.of(direction)
}

/// What a sample has added to the size classes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Novelty {
    /// A new address, or a larger size for one.
    New,
    Known,
}

/// The messages of one direction that all connections together may still sample in vain. Threads may lose an update to each
/// other, which only costs a sample.
#[derive(Debug)]
pub(crate) struct SampleBudget(AtomicU64);

/// How much of a [`SampleBudget`] is left, and what a message may repeat then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BudgetLevel {
    /// Half or more: the messages of its connection in this second.
    Ample,
    /// A quarter or more: those of its connection since the sampler began anew.
    Low,
    /// Less: also those of other connections, unless it is the largest of its own.
    Scarce,
}

impl Default for SampleBudget {
    fn default() -> Self {
        Self(AtomicU64::new(MAX_BUDGET))
    }
}

impl SampleBudget {
    pub(crate) fn spend(&self) {
        let left = self.left().saturating_sub(1);
        self.0.store(left, Relaxed);
    }

    fn add(&self, samples: u64) {
        let left = self.left() + samples;
        self.0.store(left.min(MAX_BUDGET), Relaxed);
    }

    #[inline]
    fn left(&self) -> u64 {
        self.0.load(Relaxed)
    }

    fn level(&self) -> BudgetLevel {
        match self.left() {
            left if left >= MAX_BUDGET / 2 => BudgetLevel::Ample,
            left if left >= MAX_BUDGET / 4 => BudgetLevel::Low,
            _ => BudgetLevel::Scarce,
        }
    }

    #[inline]
    fn is_spent(&self) -> bool {
        self.left() == 0
    }
}

/// Each larger message is a sample or a repeat. One message may have thousands of deliveries, so these must be larger.
pub(crate) const MAX_UNSAMPLED: ByDirection<u64> = ByDirection {
    sent: Meter::MAX_UNNOTED,
    received: 512 << 10,
};
/// The seconds after which the tables see the smaller sizes of a connection again, so that these do not look old.
pub(crate) const RENEWAL: u32 = 3_600;
/// The seconds after which the rules see the sizes of a connection again.
pub(crate) const RULE_PERIOD: u32 = 600;
/// One connection must not keep the lock of the list of the largest messages busy.
pub(crate) const MAX_FOR_LIST: u8 = 16;
/// Enough for the addresses of a gateway. The other messages of a stream stay on the gate's fast path.
pub(crate) const MAX_SMALL: u8 = 128;
/// Enough to find the addresses of a small site right after the start.
pub(crate) const MAX_BUDGET: u64 = 256;
/// Few enough not to be measurable under any load.
const SAMPLES_A_SECOND: u64 = 8;
