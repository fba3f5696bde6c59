//! The windows of new clients, and the memory that all clients can fill at once.
//!
//! Peers fill their windows faster than sizegate could close connections. So the windows of a container's clients
//! have to fit into its limit: the more clients are connected, the smaller is the window of the next one.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The clients of a container.
#[derive(Debug)]
pub(crate) struct Crowd {
    /// The memory limit in bytes.
    limit: AtomicUsize,
    /// The last count, and the clients that were expected since.
    clients: AtomicUsize,
}

/// The crowd of the process.
pub(crate) static CROWD: Crowd = Crowd::new();

impl Crowd {
    const fn new() -> Self {
        Self {
            limit: AtomicUsize::new(usize::MAX),
            clients: AtomicUsize::new(0),
        }
    }

    /// Records the connected clients. Returns the bytes in their sockets if all stall in one direction, without loans.
    pub(super) fn count(&self, clients: usize, limit: usize) -> usize {
        self.limit.store(limit, Relaxed);
        self.clients.store(clients, Relaxed);
        let [(first, large), (second, medium)] =
            WINDOWS.map(|(each, size)| (clients.min(limit / each), size - MIN_WINDOW));
        first * large + (second - first) * medium + clients * (MIN_WINDOW + UNSENT)
    }

    /// The receive buffer for one more client; none for the system's.
    pub(crate) fn next_window(&self) -> Option<usize> {
        let (earlier, limit) = (self.clients.fetch_add(1, Relaxed), self.limit.load(Relaxed));
        match WINDOWS.map(|(each, size)| (earlier < limit / each, size)) {
            [(true, _), _] => None,
            [_, (true, size)] => Some(size),
            _ => Some(MIN_WINDOW),
        }
    }
}

/// For each so many bytes of the limit, one client gets a receive buffer of at least this size.
///
/// Some clients publish and close without reading an answer, and lose what the window has not taken. The first size
/// is Linux's default. The second holds the ten segments that such a client sends over a network.
const WINDOWS: [(usize, usize); 2] = [(4 << 20, 128 << 10), (256 << 10, 32 << 10)];
const MIN_WINDOW: usize = 8 << 10;
/// The unsent bytes of a direction without a loan, as the kernel counts them.
const UNSENT: usize = 8 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_count_covers_the_windows_that_were_offered() {
        let (crowd, mut offered) = (Crowd::new(), 0);
        crowd.count(0, 64 << 20);
        for clients in 1..=1_000 {
            offered += crowd.next_window().unwrap_or(128 << 10) + UNSENT;
            assert_eq!(Crowd::new().count(clients, 64 << 20), offered);
        }
        assert_eq!(offered >> 10, 16 * 136 + 240 * 40 + 744 * 16);
    }
}
