//! sizegate's own frames on a channel, while they cannot be sent.

use crate::contract::{PerSide, Side};

/// The frames that wait. [`ChannelState::must_wait`](super::ChannelState::must_wait) has the reasons.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    parked: PerSide<Vec<u8>>,
    /// The answers to channel.open and confirm.select that the broker has not sent. Until they arrive, sizegate cannot
    /// send the client anything on this channel.
    awaited_answers: u32,
}

impl Outbox {
    pub(crate) fn expect_answer(&mut self) {
        self.awaited_answers = self.awaited_answers.saturating_add(1);
    }

    pub(crate) fn answered(&mut self) {
        self.awaited_answers = self.awaited_answers.saturating_sub(1);
    }

    pub(crate) fn awaits_answer(&self) -> bool {
        self.awaited_answers > 0
    }

    pub(crate) fn park(&mut self, to: Side, frames: &[u8]) {
        self.parked.of_mut(to).extend_from_slice(frames);
    }

    /// The bytes that wait for a side.
    pub(crate) fn len(&self, to: Side) -> usize {
        self.parked.of(to).len()
    }

    /// Moves the frames for a side to the end of `out`.
    pub(crate) fn move_into(&mut self, to: Side, out: &mut Vec<u8>) {
        out.append(self.parked.of_mut(to));
    }

    pub(crate) fn drop_frames(&mut self) {
        self.parked = PerSide::default();
    }
}
