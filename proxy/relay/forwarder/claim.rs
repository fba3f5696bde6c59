//! When a TLS client needs one of the [`Permits`](crate::services::memory::Permits), and how long it keeps it.
//!
//! A client that sleeps in the middle of large records counts as having a permit. No client waits until permits
//! are lacking. From then on, its stream is read in slices that end between two records. A slice needs a permit if more
//! than a small message has arrived.
//!
//! | from | to | when |
//! | --- | --- | --- |
//! | none | `Granted` | the client sleeps within large records |
//! | any | `Waiting` | a slice ends, and large records follow |
//! | `Waiting` | `Granted` | a permit is free |
//! | `Granted` | `Slow` | the client's record takes longer than [`HOLD`] or [`TIGHT_HOLD`] to arrive |
//! | `Slow` | `Granted` | the broker blocks the client |
//! | `Granted` | `Expired` | the broker has blocked it for [`BLOCKED_HOLD`] |
//! | any | none | the client has no further input |

use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::ReadBuf;
use tokio::task::coop::has_budget_remaining;
use tokio::time::Instant;

use super::Awaited;
use crate::services::memory::{Memory, Permit, PermitOrder, Permits, Reservation, WindowFit};
use crate::transport::{Records, Socket};

/// The claim of a client to a permit. Boxed, because most connections never have one.
#[derive(Debug, Default)]
pub(super) struct PermitClaim(Option<Box<ClaimState>>);

#[derive(Debug)]
enum ClaimState {
    Waiting {
        permit: Permit,
        since: Instant,
    },
    Granted {
        permit: Permit,
        since: Instant,
    },
    /// A slow sender has given its permit up, and finishes its record with a reservation instead.
    Slow {
        _record: Reservation,
    },
    /// The time of the permit is over, and the client finishes its record without one.
    Expired,
}

impl PermitClaim {
    /// If the client waits, its task is woken when this becomes true.
    pub(super) fn has_permit(&mut self, cx: &Context<'_>) -> bool {
        match self.0.as_deref_mut() {
            Some(ClaimState::Waiting { permit, .. }) => permit.poll_granted(cx).is_ready(),
            Some(ClaimState::Granted { .. }) => true,
            Some(ClaimState::Slow { .. } | ClaimState::Expired) | None => false,
        }
    }

    /// Call this between two records while permits are lacking. Returns the length of the next slice.
    #[cold]
    pub(super) fn poll_slice<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        client: &S,
        broker: Option<&S>,
        permits: &Permits,
    ) -> Poll<u16> {
        let mut bytes = [0; SLICE];
        let mut arrived = ReadBuf::new(&mut bytes);
        // After an error or at the end of the stream, nothing has arrived, and the read reports that.
        let _ = ready!(client.poll_peek(cx, &mut arrived));
        let slice = u16::try_from(Records::extent(arrived.filled())).unwrap_or(u16::MAX);
        if slice <= MAX_WITHOUT_PERMIT {
            self.stop_waiting();
            return Poll::Ready(slice.max(1));
        }

        let fit = match broker.and_then(S::window) {
            Some(room) if room < slice.into() => WindowFit::MayBlock,
            _ => WindowFit::Fits,
        };
        let precedence = match (self.0.as_deref(), fit) {
            (Some(ClaimState::Granted { since, .. }), WindowFit::Fits)
                if since.elapsed() < HOLD =>
            {
                return Poll::Ready(slice);
            }
            // If the broker has made room meanwhile, the request is made anew.
            (Some(ClaimState::Waiting { permit, .. }), WindowFit::Fits) => permit.may_block(),
            (Some(ClaimState::Waiting { .. }), WindowFit::MayBlock) => None,
            (Some(_), _) => Some(PermitOrder::Again),
            (None, _) => Some(PermitOrder::First),
        };

        if let Some(precedence) = precedence {
            let permit = permits.request(precedence, fit);
            let since = Instant::now();
            self.set(ClaimState::Waiting { permit, since });
        }

        if self.has_permit(cx)
            && let Some(ClaimState::Waiting { permit, .. }) = self.0.take().map(|state| *state)
        {
            self.hold(permit, Instant::now());
            return Poll::Ready(slice);
        }

        // A client that has left needs no permit, because reading its last bytes frees its connection.
        if client.disconnect_reason().is_some() {
            self.stop_waiting();
            return Poll::Ready(slice);
        }

        Poll::Pending
    }

    /// Prepares for the sleep of the task. Returns when the next turn is due, if the client has or wants a permit.
    pub(super) fn end_turn(
        &mut self,
        records: &Records,
        awaits: Awaited,
        memory: &Memory,
        now: Instant,
    ) -> Option<Instant> {
        let is_large = records.run() > MAX_WITHOUT_PERMIT.into();
        let is_blocked = awaits == Awaited::Sink;
        // At the end of a time slice, a socket is pending although it has input.
        let is_drained = awaits == Awaited::Input && has_budget_remaining();

        match (self.0.as_deref(), awaits) {
            (Some(ClaimState::Waiting { permit, since }), Awaited::Input) => {
                let pause = permit.may_block().map_or(MAX_PAUSE, |_| 2 * (now - *since));
                return Some(now + pause.clamp(MIN_PAUSE, MAX_PAUSE));
            }
            // A rate would keep the permit for long, and concerns only this client.
            (_, Awaited::Gate | Awaited::Rate | Awaited::RateAndMemory)
            | (Some(ClaimState::Waiting { .. }), Awaited::Sink) => self.0 = None,
            _ if is_drained && !is_large => self.0 = None,
            (None, _) | (Some(ClaimState::Slow { .. }), Awaited::Sink)
                if is_large && memory.is_limited() =>
            {
                self.hold(memory.permits().take(), now);
            }
            _ => {}
        }

        let Some(ClaimState::Granted { permit, since }) = self.0.as_deref_mut() else {
            return None;
        };
        permit.set_blocked(is_blocked);

        let expiry = match (is_blocked, is_drained) {
            (true, _) => *since + BLOCKED_HOLD,
            (false, true) if memory.permits().has_room_for_slow_senders() => *since + HOLD,
            (false, true) => *since + TIGHT_HOLD,
            // The next turn follows at once.
            (false, false) => return None,
        };
        if now < expiry {
            return Some(expiry);
        }

        self.set(match is_blocked {
            true => ClaimState::Expired,
            false => ClaimState::Slow {
                _record: memory.permits().reserve(),
            },
        });
        None
    }

    /// Leaves the queue, because the client needs no permit now.
    #[inline]
    pub(super) fn stop_waiting(&mut self) {
        if self.is_waiting() {
            self.0 = None;
        }
    }

    #[inline]
    pub(super) fn is_waiting(&self) -> bool {
        matches!(self.0.as_deref(), Some(ClaimState::Waiting { .. }))
    }

    fn hold(&mut self, permit: Permit, since: Instant) {
        self.set(ClaimState::Granted { permit, since });
    }

    fn set(&mut self, state: ClaimState) {
        self.0 = Some(Box::new(state));
    }
}

/// These bytes pass without a permit. They fit into the buffer that rustls always keeps, and they are fewer than the
/// smallest window holds, so a full window needs a permit.
const MAX_WITHOUT_PERMIT: u16 = 2 << 10;
/// A slice has the records that begin within these bytes.
const SLICE: usize = 4 << 10;
/// A waiting client takes turns, to notice that it has left, that memory is free, or that there is an emergency.
const MAX_PAUSE: Duration = Duration::from_millis(500);
/// The first pause if it waits for room at its broker, because an opening window wakes no task.
const MIN_PAUSE: Duration = Duration::from_millis(2);
/// How long a client keeps its permit while others wait. A fast sender finishes its burst in that time. A slow or
/// distant one would only delay the others, because it needs seconds for a record.
const HOLD: Duration = Duration::from_millis(100);
/// How long a slow sender keeps its permit if too many others are slow already. Clients that have vanished must not lock out all
/// others.
const TIGHT_HOLD: Duration = Duration::from_secs(2);
/// A busy broker may read nothing for many seconds, and further permits would only fill the memory meanwhile. But some
/// brokers always have small windows, and their clients must not wait for ever.
const BLOCKED_HOLD: Duration = Duration::from_mins(1);

#[cfg(test)]
#[test]
fn a_permit_does_not_expire_in_a_turn_that_has_not_waited() {
    let (memory, since) = (Memory::default(), Instant::now());
    let mut claim = PermitClaim::default();
    claim.hold(memory.permits().take(), since);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    runtime.block_on(async {
        while has_budget_remaining() {
            tokio::task::coop::consume_budget().await;
        }
        let due = claim.end_turn(
            &Records::default(),
            Awaited::Input,
            &memory,
            since + BLOCKED_HOLD,
        );
        assert_eq!(due, None);
    });
    assert!(claim.has_permit(&Context::from_waker(std::task::Waker::noop())));
}
