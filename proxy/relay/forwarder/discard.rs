//! Refused payloads, which the kernel discards without copying them.
//!
//! The gate reads each frame's head and then drops the rest unseen. Over TLS and WebSocket, and on systems other
//! than Linux, the bytes are read as usual.

use std::io;
use std::task::{Context, Poll, ready};

use gate::Gate;
use tokio::io::Interest;

use super::Forwarder;
use super::budget::{charge_time_slice, sockets};
use crate::memory::options::{CAN_DISCARD, discard, wake_after};
use crate::transport::Duplex;

/// How the last bytes were dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dropping {
    /// They were not.
    No,
    /// They were read first.
    Read,
    /// The kernel discarded them. The next read takes little more than a head.
    Unread,
    /// The same, and the source wakes the task only for [`BATCH`] bytes.
    Batched,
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
        let least = if self.dropping == Dropping::Read {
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
            self.wake_at_once(source);
            return Poll::Ready(None);
        };
        let socket = sockets.source;
        // With a loan, a timer ends the batching of a sender that slows down.
        if left < BATCH as u64 {
            self.wake_at_once(source);
        } else if self.dropping != Dropping::Batched && self.allowance.batch() >= BATCH / 2 {
            wake_after(socket, BATCH);
            self.dropping = Dropping::Batched;
        }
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
                    if self.dropping == Dropping::Read {
                        self.dropping = Dropping::Unread;
                    }
                }
                _ => {}
            }
            return Poll::Ready(Some(result));
        }
    }

    /// Lets any byte from the source wake the task again.
    pub(super) fn wake_at_once<R: Duplex>(&mut self, source: &R) {
        if let (Dropping::Batched, Some(socket)) = (self.dropping, source.plain()) {
            wake_after(socket, 1);
            self.dropping = Dropping::Unread;
        }
    }
}

/// Fewer bytes are cheaper to read together with the next head.
const MIN_UNREAD: u64 = 24 * 1024;
/// The bytes of a fast sender that are waited for, if the frame has as many left.
const BATCH: usize = 1 << 20;
/// How many times cheaper it is to discard a byte than to read it.
const CHEAPER: usize = 4;
