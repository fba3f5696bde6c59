//! Finds out that the kernel drops what a sender sends into a fixed receive buffer.
//!
//! The kernel rounds a window up to its scale, and never takes one back. So small segments keep the window open until
//! they no longer fit. The kernel would enlarge an ordinary buffer then, but a fixed one drops them. While its receiver
//! stalls, the sender resends them in vain, and doubles its pause each time. It keeps that pause even when the window
//! opens again, so a subscriber that had paused for a minute could wait another minute for its next message.

use crate::transport::TcpStatus;

/// TCP's counts of what has arrived from a sender, at the last look.
#[derive(Debug, Default)]
pub(super) struct Arrivals {
    bytes: u64,
    segments: u32,
}

impl Arrivals {
    /// Records a look. Returns whether the kernel has dropped all segments since the last one.
    ///
    /// Some systems probe a closed window with one byte, which looks the same.
    pub(super) fn overflow(&mut self, status: TcpStatus) -> bool {
        let has_dropped = status.received == self.bytes && status.data_segments != self.segments;
        self.bytes = status.received;
        self.segments = status.data_segments;
        has_dropped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_buffer_overflows_when_segments_arrive_without_bytes() {
        let mut arrivals = Arrivals::default();
        let looks = [(0, 0), (500, 2), (500, 2), (500, 3), (600, 4)];
        let found = looks.map(|(received, data_segments)| {
            arrivals.overflow(TcpStatus {
                received,
                data_segments,
                ..TcpStatus::default()
            })
        });
        assert_eq!(found, [false, false, false, true, false]);
    }
}
