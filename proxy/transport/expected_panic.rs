//! Calls of a library that panics where it should return an error.
//!
//! nix panics if the kernel answers `getsockopt` with fewer bytes than were asked for, as older kernels and some sandboxes
//! do. Without `unsafe`, there is no other way to make that call. tokio panics if it cannot start a thread. So the panic is
//! caught, and a flag of the thread keeps the panic hook from logging it as a defect. This needs a build that unwinds, as
//! all of sizegate's do.

use std::cell::Cell;

/// Makes such a call. `None` stands for its panic.
pub(crate) fn catch_expected_panic<T>(call: impl FnOnce() -> T) -> Option<T> {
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
