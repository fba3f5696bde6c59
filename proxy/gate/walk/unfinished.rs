//! Counts an allowed message only when its last byte has been forwarded.
//!
//! A message is judged by its head, long before its last byte may arrive. Its sender may still give it up: by an
//! abort, a close or a broken connection. No receiver gets such a message, so it does not count as allowed.
//!
//! A refused message counts at its head instead, because sizegate has acted on it.

use crate::contract::{Direction, Meter, VerdictKind};

/// The allowed messages of one side that are not counted yet.
#[derive(Debug, Default)]
pub(crate) struct Unfinished {
    /// Their number. It includes the messages that were given up, so it only falls when a message is counted.
    messages: u64,
    /// The size of the one among them whose last byte is covered by the latest decision.
    ending: Option<u64>,
}

/// How much of a message's last frame has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LastFrame {
    Whole,
    Partial,
}

impl LastFrame {
    /// The state of a frame of `len` bytes at the front of `input`.
    #[inline]
    pub(crate) fn of(len: usize, input: &[u8]) -> Self {
        if len <= input.len() {
            Self::Whole
        } else {
            Self::Partial
        }
    }
}

impl Unfinished {
    /// Records that a message is allowed.
    #[inline]
    pub(crate) fn begin(&mut self) {
        self.messages += 1;
    }

    /// Records that the last frame of such a message is forwarded. After a partial frame, the message waits for
    /// [`Unfinished::decision_done`].
    #[inline]
    pub(crate) fn end(
        &mut self,
        direction: Direction,
        size: u64,
        frame: LastFrame,
        meter: &mut Meter,
    ) {
        debug_assert!(self.messages > 0, "a message ends after it has begun");
        debug_assert!(self.ending.is_none(), "no frame follows a partial one");
        match frame {
            LastFrame::Whole => {
                self.messages -= 1;
                meter.message(direction, VerdictKind::Allowed, size);
            }
            LastFrame::Partial => self.ending = Some(size),
        }
    }

    /// Whether a message waits for [`Unfinished::decision_done`].
    #[inline]
    pub(super) fn awaits_decision(&self) -> bool {
        self.ending.is_some()
    }

    /// Records that the relay has carried out the latest decision, so all its bytes have arrived.
    #[inline(never)]
    pub(super) fn decision_done(&mut self, direction: Direction, meter: &mut Meter) {
        if let Some(size) = self.ending.take() {
            self.end(direction, size, LastFrame::Whole, meter);
        }
    }

    /// Records that the rest of the latest decision's bytes will not arrive, or that their message is refused after all.
    pub(crate) fn abandon(&mut self) {
        self.ending = None;
    }

    /// See [`Gate::uncounted`](crate::contract::Gate::uncounted).
    pub(super) fn len(&self) -> u64 {
        self.messages
    }
}
