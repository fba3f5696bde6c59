//! Whether another client fits into the memory limit, and with which buffers it begins.
//!
//! Clients are admitted by the measured use, and not by what they could fill at worst, which would lock out an idle
//! fleet at a third of the limit. Two things are added to that use. Each client keeps one free page, because any waiting
//! byte takes a page, and a message to all clients must not cause a shortage. And a client that is still connecting has
//! reserved what it will need, because thousands may be accepted before the first one has used anything.
//!
//! The free pages are shared. If the first clients do not read a larger broadcast at once, they use the pages up, and
//! some clients are disconnected. The sizing rule leaves enough room for that. A stalled subscriber holds about 16 KiB
//! more than an idle one, or 60 KiB with TLS.
//!
//! About one client for each MiB of the limit begins with the system's own buffer size. When many clients connect at
//! once, those that already wait in the kernel's accept queue get that larger buffer too.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// What an idle client takes, by the kind of its two connections.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ClientCost {
    pub(crate) has_client_tls: bool,
    pub(crate) has_broker_tls: bool,
}

impl ClientCost {
    /// The bytes to reserve until the client's own handshake is over.
    pub(crate) fn of_handshake(self) -> usize {
        TLS_HANDSHAKE * usize::from(self.has_client_tls)
    }

    /// The bytes to reserve until its broker is connected.
    pub(crate) fn of_dial(self) -> usize {
        IDLE_CLIENT / 2 + TLS_HANDSHAKE * usize::from(self.has_broker_tls)
    }

    /// The clients that can all send at once under a limit. This is the sizing rule of docs/reference/memory.md.
    pub(crate) fn simultaneous_senders(self, limit: usize, buffers: ChargedBuffers) -> usize {
        simultaneous_senders(limit, self.of_sender(buffers))
    }

    /// The part of the limit that the sizing rule allows for each client.
    pub(super) fn of_sender(self, buffers: ChargedBuffers) -> usize {
        let plain = match buffers {
            ChargedBuffers::Chosen => SENDING_CLIENT,
            ChargedBuffers::SystemDefault => SENDING_CLIENT_ON_OLD_LINUX,
        };
        plain
            + SENDING_TLS * usize::from(self.has_client_tls)
            + IDLE_TLS * usize::from(self.has_broker_tls)
    }

    /// The bytes of the idle client, with its free page.
    fn idle(self) -> usize {
        let streams = usize::from(self.has_client_tls) + usize::from(self.has_broker_tls);
        IDLE_CLIENT + streams * IDLE_TLS + PAGE
    }
}

/// The first receive buffers that count against a memory limit.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ChargedBuffers {
    /// At most those of [`FirstBuffers`].
    Chosen,
    /// 128 KiB, because Linux before 5.14 lets sizegate choose no other size.
    SystemDefault,
}

/// The memory that is left for further clients.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    connected: usize,
    free: usize,
}

impl Room {
    /// `used` includes the reservations.
    pub(super) fn new(limit: usize, used: usize, connected: usize) -> Self {
        let taken = used.saturating_add(connected * PAGE);
        let free = (limit / 100 * MAX_PERCENT).saturating_sub(taken);
        Self { connected, free }
    }

    /// The room in a process that has just started.
    pub(crate) fn at_start(limit: usize) -> Self {
        Self::new(limit, PROGRAM, 0)
    }

    pub(crate) fn is_full(self, cost: ClientCost) -> bool {
        self.free < cost.idle()
    }

    pub(super) fn fits(self, bytes: usize) -> bool {
        bytes <= self.free
    }

    /// The connected clients, and the further ones of this kind that fit.
    pub(crate) fn fitting_clients(self, cost: ClientCost) -> usize {
        self.connected + self.free / cost.idle()
    }
}

/// The receive buffers with which the two sockets of a client begin. They grow from there while it is fast.
///
/// Peers can fill all their windows before sizegate has a turn, and beyond the limit only resets free memory. But a
/// client with a small window loses messages in silence. So the windows stay large, and the operator sizes the limit
/// for them: see [`ClientCost::simultaneous_senders`].
///
/// The first clients get more, from a share of the limit that falls with their number. So a small site begins as it
/// would directly, even with a raised `tcp_rmem`. A nearby client that closes without reading needs that for 40 kB.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FirstBuffers {
    /// The system's own size applies if it is smaller.
    pub(crate) from_client: usize,
    pub(crate) from_broker: usize,
}

impl FirstBuffers {
    pub(super) fn new(limit: Option<usize>, connected: usize) -> Self {
        Self {
            from_client: share(limit, connected).max(MIN_FROM_CLIENT),
            from_broker: if share(limit, connected) >= SHARE_IN_SMALL_FLEET {
                MAX_FROM_BROKER
            } else {
                MIN_FROM_BROKER
            },
        }
    }
}

/// The sizing rule, for clients that need this much each.
#[inline]
pub(super) fn simultaneous_senders(limit: usize, each: usize) -> usize {
    limit.saturating_sub(PROGRAM) / each
}

/// The next client's share of the limit.
fn share(limit: Option<usize>, connected: usize) -> usize {
    limit.map_or(usize::MAX, |limit| {
        (limit / 16 / (connected + 1)).next_power_of_two()
    })
}

/// Memory that a client will need soon. It counts as used until this is dropped.
#[derive(Debug)]
pub(crate) struct Reservation {
    total: Arc<AtomicUsize>,
    bytes: usize,
}

impl Reservation {
    pub(super) fn new(total: &Arc<AtomicUsize>, bytes: usize) -> Self {
        total.fetch_add(bytes, Relaxed);
        let total = Arc::clone(total);
        Self { total, bytes }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let total = self.total.fetch_sub(self.bytes, Relaxed);
        debug_assert!(self.bytes <= total, "a reservation is a part of the sum");
    }
}

/// The part of the limit that clients may take. It is just below the level at which connections rest.
const MAX_PERCENT: usize = 88;
/// The unit in which the kernel charges socket buffers on most systems.
pub(super) const PAGE: usize = 4 << 10;
/// An idle connection with its two sockets, on Linux 6.12. Linux 6.1 charges 2 KiB less.
pub(super) const IDLE_CLIENT: usize = 11 << 10;
/// The kernel's part of that.
pub(super) const IDLE_SOCKETS: usize = 8 << 10;
/// What TLS adds to an idle connection, for each side that has it.
const IDLE_TLS: usize = 8 << 10;
/// TLS also holds certificates and keys until its handshake is over.
const TLS_HANDSHAKE: usize = 20 << 10;
/// The part of the limit for a client that has filled its first buffer. It uses about 85 KiB, and the rest keeps a
/// whole fleet below the level at which connections rest.
const SENDING_CLIENT: usize = 100 << 10;
/// The part for such a client with [`ChargedBuffers::SystemDefault`].
const SENDING_CLIENT_ON_OLD_LINUX: usize = 170 << 10;
/// What TLS adds to either, mostly for an incomplete record.
const SENDING_TLS: usize = 50 << 10;
/// With 32 KiB, a distant client that opens a connection for each message loses messages that arrive directly: its next
/// connection ends the last one while that still sends.
const MIN_FROM_CLIENT: usize = 64 << 10;
/// While a client's share is this large, the fleet is small enough for [`MAX_FROM_BROKER`]. That holds for
/// about two clients for each MiB of the limit.
const SHARE_IN_SMALL_FLEET: usize = 64 << 10;
/// A message to all clients must fit into their free pages, and from 3,328 bytes a full buffer takes two. At 2,816 or
/// less, the window can be smaller than a segment, and the broker then waits for its persist timer of 200 ms. Both
/// were measured on Linux 6.12, for window scales from 7 to 10.
const MIN_FROM_BROKER: usize = 3 << 10;
/// With more, the broker enlarges its own buffers for clients that stall.
const MAX_FROM_BROKER: usize = 8 << 10;
/// The process without clients and with few rules.
const PROGRAM: usize = 4 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fewer_clients_can_send_at_once_on_an_old_linux() {
        let senders = |buffers| ClientCost::default().simultaneous_senders(64 << 20, buffers);
        assert_eq!(senders(ChargedBuffers::Chosen), 614);
        assert_eq!(senders(ChargedBuffers::SystemDefault), 361);
    }

    #[test]
    fn each_client_keeps_a_free_page() {
        let (limit, plain) = (100 << 20, ClientCost::default());
        assert!(!Room::new(limit, 48 << 20, 10_000).is_full(plain));
        let full = Room::new(limit, 48 << 20, 10_240);
        assert!(full.is_full(plain));
        assert_eq!(full.fitting_clients(plain), 10_240);
    }

    #[test]
    fn a_client_begins_with_at_least_64_kib_in_any_fleet() {
        let sizes = [19, 318, 320, 640, 100_000].map(|it| FirstBuffers::new(Some(320 << 20), it));
        let in_kib = sizes.map(|it| (it.from_client >> 10, it.from_broker >> 10));
        assert_eq!(in_kib, [(1024, 8), (128, 8), (64, 8), (64, 3), (64, 3)]);
        assert_eq!(FirstBuffers::new(None, 100_000).from_client, usize::MAX);
    }

    #[test]
    fn the_full_buffers_of_all_simultaneous_senders_leave_room_below_the_limit() {
        let (plain, linux_default) = (ClientCost::default(), 128 << 10);
        for limit in [16 << 20, 64 << 20, 1 << 30] {
            let senders = 0..plain.simultaneous_senders(limit, ChargedBuffers::Chosen);
            let buffers = senders.map(|it| FirstBuffers::new(Some(limit), it).from_client);
            let each = buffers.map(|it| it.min(linux_default) + plain.idle());
            let used = PROGRAM + each.sum::<usize>();
            assert!(
                (80..=90).contains(&(used * 100 / limit)),
                "{used} of {limit}"
            );
        }
    }
}
