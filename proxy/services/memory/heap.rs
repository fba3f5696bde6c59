//! Keeps the heap from being charged for memory that it does not use.
//!
//! Builds for glibc use mimalloc (see `main.rs`), which returns freed memory only during later allocations. Compliant
//! traffic allocates nothing, so a freed read-ahead would stay in the container's use, and would count as pressure.

/// Runs for as long as its thread serves clients. Each thread needs this task, because each has a heap of its own.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub(crate) async fn return_freed_memory() {
    /// A busy connection reuses what it frees, so a shorter time would only cause page faults.
    const INTERVAL: std::time::Duration = std::time::Duration::from_secs(5);
    loop {
        tokio::time::sleep(INTERVAL).await;
        mimalloc::collect(true);
    }
}

/// The allocators of other builds need no reminder.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub(crate) async fn return_freed_memory() {}

/// Switches transparent huge pages off for the whole process.
///
/// The kernel would otherwise fill the unused gaps of a growing heap, in steps of 2 MiB. That happens in a burst, when
/// memory is shortest.
pub(crate) fn avoid_huge_pages() {
    // A sandbox may forbid this, which only costs that memory.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}
