//! Calls of a library that panics where it should return an error.

use std::cell::Cell;

/// Makes such a call. `None` stands for its panic.
#[cfg(all(target_os = "linux", not(portable)))]
pub(super) fn catch_expected_panic<T>(call: impl FnOnce() -> T) -> Option<T> {
    IS_EXPECTED.set(true);
    let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(call));
    IS_EXPECTED.set(false);
    result.ok()
}

/// Whether this thread is in such a call, so that its panic is not to be logged.
pub(crate) fn is_expected() -> bool {
    IS_EXPECTED.get()
}

thread_local! {
    static IS_EXPECTED: Cell<bool> = const { Cell::new(false) };
}
