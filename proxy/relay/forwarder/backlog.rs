//! The bytes behind a delayed message.
//!
//! sizegate keeps reading while a message waits. Many libraries lose what they have not sent when their ping gets
//! no answer, when their window stays closed, or when they close. The memory comes from the common budget.

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use gate::contract::{FrameRole, Outline, Paced};
use tokio::io::AsyncRead;

use crate::memory::{Loan, Pace};
use crate::relay::buffers::ReceiveBuffer;

/// The state of reading ahead.
#[derive(Debug, Default)]
pub(in crate::relay) struct Backlog {
    /// The rule that delays the client; none once it has caught up, unless it left before that.
    rule: Option<Arc<str>>,
    /// Covers the buffer beyond [`MIN_AHEAD`].
    loan: Loan,
    /// The distance from the first frame that was not looked at to the end of the buffer. Negative while the
    /// frame before it is incomplete.
    unscanned: Option<isize>,
    /// The read that found the end of the source.
    end: Option<io::Result<usize>>,
}

impl Backlog {
    /// The rule by which the client is behind, or was when it left.
    pub(in crate::relay) fn rule(&self) -> Option<&Arc<str>> {
        self.rule.as_ref()
    }

    /// Reads what has arrived, as far as memory allows, and returns the number of bytes.
    pub(super) fn read_ahead(
        &mut self,
        cx: &mut Context<'_>,
        rule: Arc<str>,
        buffer: &mut ReceiveBuffer,
        source: &mut (impl AsyncRead + Unpin),
        gate: &mut dyn Paced,
    ) -> usize {
        self.rule = Some(rule);
        gate.message_waits();
        let before = buffer.bytes().len();
        while self.end.is_none() {
            let held = buffer.bytes().len();
            // Making room moves all bytes, so an eighth must be free.
            let is_full = |room: usize| held > room - room / 8;
            let mut room = buffer.owned();
            if is_full(room) {
                self.loan.raise(
                    (held + held / 2).clamp(MIN_AHEAD, MAX_AHEAD) - MIN_AHEAD,
                    Pace::Slow,
                );
                room = MIN_AHEAD + self.loan.bytes();
                if is_full(room) {
                    gate.client_unheard();
                    break;
                }
                *buffer = buffer.with_capacity(room);
            }
            self.loan.lower(room.saturating_sub(MIN_AHEAD));
            match buffer.poll_read(cx, source, room) {
                Poll::Ready(Ok(1..)) => {}
                Poll::Ready(end) => self.end = Some(end),
                Poll::Pending => break,
            }
        }
        let read = buffer.bytes().len() - before;
        self.unscanned = self.unscanned.map(|it| it + read as isize);
        read
    }

    /// Moves pings and acknowledgements in front of the waiting message; returns whether there were any.
    pub(super) fn let_overtake(&mut self, buffer: &mut ReceiveBuffer, gate: &dyn Paced) -> bool {
        let bytes = buffer.bytes();
        let mut at = self
            .unscanned
            .map_or(0, |it| bytes.len().saturating_add_signed(-it));
        let mut frames = Vec::new();
        while let Some(Outline::Frame(len, role)) = bytes.get(at..).map(|rest| gate.outline(rest)) {
            if role == FrameRole::Overtakes {
                if at + len > bytes.len() || frames.len() == MAX_OVERTAKING {
                    break;
                }
                frames.push(at..at + len);
            }
            at += len;
        }
        self.unscanned = Some(bytes.len() as isize - at as isize);
        buffer.move_to_front(&frames);
        !frames.is_empty()
    }

    /// Records that all bytes are used up. Returns the read that found the end of the source, if there was one.
    #[inline]
    pub(super) fn catch_up(&mut self) -> Option<io::Result<usize>> {
        self.rule.as_ref()?;
        self.loan.lower(0);
        match &mut self.end {
            Some(end) => return Some(std::mem::replace(end, Ok(0))),
            None => *self = Self::default(),
        }
        None
    }
}

/// What is read ahead without a loan.
const MIN_AHEAD: usize = 32 << 10;
/// The largest buffer, of which at least 1 MiB is used.
const MAX_AHEAD: usize = 1_200 << 10;
/// The most frames that are moved at once.
const MAX_OVERTAKING: usize = 4_096;
