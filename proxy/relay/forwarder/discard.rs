//! Refused payloads, which the kernel discards without copying them.
//!
//! The gate reads each frame's head and then drops the rest unseen. Over TLS and WebSocket, and on systems other
//! than Linux, the bytes are read as usual.
//!
//! Waking for each segment costs more than discarding it. So the bytes of a fast sender are collected in its
//! socket, but only while nothing else than the refused message can arrive.

use std::io;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use gate::Gate;
use tokio::io::Interest;

use super::Forwarder;
use super::budget::{charge_time_slice, sockets};
use crate::memory::options::{CAN_DISCARD, discard, wake_after};
use crate::transport::Duplex;

/// Whether the last bytes were dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dropping {
    /// They were not.
    No,
    /// There were only a few.
    Few,
    /// There were so many that the frames may be large. The next read takes little more than a head.
    Many,
}

impl Dropping {
    /// The state after a step that drops received bytes.
    pub(super) fn after(self, bytes: u64) -> Self {
        match (self, bytes) {
            (_, MIN_UNREAD..) => Self::Many,
            (Self::No, _) => Self::Few,
            _ => self,
        }
    }
}

impl Forwarder {
    /// Discards bytes that the gate drops unseen; 0 is the end of the stream. None if the next bytes are to be read.
    #[cold]
    pub(super) fn poll_discard<R: Duplex, W: Duplex>(
        &mut self,
        cx: &mut Context<'_>,
        source: &R,
        sink: Option<&W>,
        gate: &mut dyn Gate,
    ) -> Poll<Option<io::Result<usize>>> {
        let left = gate.drop_unseen(self.from, 0);
        let least = if self.dropping == Dropping::Few {
            MIN_UNREAD
        } else {
            1
        };
        let is_possible = CAN_DISCARD
            && left >= least
            && source.plain().is_some()
            && !self.has_pending_data()
            && !self.has_ended();
        let Some(sockets) = sockets(Some(source), sink).filter(|_| is_possible) else {
            return Poll::Ready(None);
        };
        let socket = sockets.source;
        loop {
            if let Err(error) = ready!(socket.poll_read_ready(cx)) {
                return Poll::Ready(Some(Err(error)));
            }
            let most = ready!(self.allowance.poll_left(cx, sockets));
            let most = left.min(most as u64) as usize;
            let mut result = Ok(0);
            let _ = socket.try_io(Interest::READABLE, || {
                result = discard(socket, most);
                // After a short count the socket is empty, which saves a call that would only find this out.
                match result {
                    Ok(len) if len == most => Ok(()),
                    _ => Err(io::ErrorKind::WouldBlock.into()),
                }
            });
            match result {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => continue,
                Ok(len @ 1..) => {
                    gate.drop_unseen(self.from, len as u64);
                    self.record_read(len);
                    charge_time_slice(cx, len / CHEAPER);
                    self.dropping = Dropping::Many;
                }
                _ => {}
            }
            return Poll::Ready(Some(result));
        }
    }

    /// Chooses what wakes the task for this source; returns whether only a whole batch does.
    #[inline(always)]
    pub(in crate::relay) fn choose_wake(
        &mut self,
        source: Option<&impl Duplex>,
        gate: &mut dyn Gate,
    ) -> bool {
        if self.awaits_batch || self.dropping != Dropping::No && self.made_progress {
            self.await_batch_if_due(source, gate);
        }
        self.awaits_batch
    }

    #[cold]
    fn await_batch_if_due(&mut self, source: Option<&impl Duplex>, gate: &mut dyn Gate) {
        let in_frame = gate.drop_unseen(self.from, 0);
        let ahead = in_frame.saturating_add(gate.refused_ahead(self.from));
        let is_due = ahead >= (BATCH + self.undecided().len()) as u64
            && self.allowance.batch() >= BATCH / 2
            && !self.has_ended();
        match source.and_then(Duplex::plain).filter(|_| is_due) {
            Some(_) if self.awaits_batch => {}
            Some(socket) => {
                wake_after(socket, BATCH);
                self.awaits_batch = true;
            }
            None => self.wake_at_once(source),
        }
    }

    /// Lets any byte from the source wake the task again.
    pub(in crate::relay) fn wake_at_once(&mut self, source: Option<&impl Duplex>) {
        if std::mem::take(&mut self.awaits_batch)
            && let Some(socket) = source.and_then(Duplex::plain)
        {
            wake_after(socket, 1);
        }
    }
}

/// Fewer bytes are cheaper to read together with the next head.
const MIN_UNREAD: u64 = 24 * 1024;
/// The bytes of a fast sender that are waited for, if the message has as many left.
const BATCH: usize = 1 << 20;
/// The longest wait for a batch. A sender may slow down, or give up its message.
pub(in crate::relay) const BATCH_WAIT: Duration = Duration::from_millis(10);
/// How many times cheaper it is to discard a byte than to read it.
const CHEAPER: usize = 4;
