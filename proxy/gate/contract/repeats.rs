//! Recognizes messages that add nothing to an earlier note, so that they take no allocation and no lock.
//!
//! The table belongs to the thread, because a table in each connection would cost more than the connection. It
//! is in the gate because a report owns its address: a filter behind the gate would come after the allocation.

use std::cell::Cell;
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use super::{Direction, Meter};

/// Sets the scope of the following notes on this thread: a number for one connection and one second. In the
/// scope 0, no message is a repetition.
#[doc(hidden)]
#[inline]
pub fn set_note_scope(scope: u64) {
    SCOPE.set(scope);
}

/// Whether the scope has had a message to this address that was at least as large. Otherwise remembers this one.
pub(super) fn is_repeated(direction: Direction, address: &[u8], size: u64) -> bool {
    let scope = SCOPE.get();
    // Small messages are kept in other tables than large ones, so neither repeats the other.
    let key = HASHER.hash_one((scope, direction, address, size > Meter::MAX_UNNOTED));
    NOTED.with(|noted| {
        let slot = noted.get(key as usize % SLOTS).filter(|_| scope != 0);
        slot.is_some_and(|slot| {
            let (known, largest) = slot.get();
            let is_repeated = known == key && size <= largest;
            if !is_repeated {
                slot.set((key, size));
            }
            is_repeated
        })
    })
}

/// Keyed, so that a client cannot hide one address behind another.
static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

thread_local! {
    static SCOPE: Cell<u64> = const { Cell::new(0) };
    /// The hash of a scope and an address, and the largest size. A replaced entry only costs a further note.
    static NOTED: [Cell<(u64, u64)>; SLOTS] = const { [const { Cell::new((0, 0)) }; SLOTS] };
}

/// Enough for the busy connections of one thread, in 64 KiB.
const SLOTS: usize = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_address_size_or_scope_allocates_a_note() {
        for (scope, address, size, is_noted) in [
            (1, "a", 10_000, true),
            (1, "a", 9_000, false),
            (1, "a", 10_000, false),
            (1, "a", 10_001, true),
            (1, "b", 9_000, true),
            (1, "c", 100, true),
            (1, "c", 100, false),
            (2, "b", 9_000, true),
            (0, "b", 9_000, true),
            (0, "b", 9_000, true),
        ] {
            set_note_scope(scope);
            let mut meter = Meter {
                noted_from: [1; 2],
                ..Meter::default()
            };
            meter.allowed(Direction::ToBroker, size, || address);
            assert_eq!(
                meter.reports.capacity() > 0,
                is_noted,
                "{scope} {address} {size}"
            );
        }
    }
}
