//! Counts the transfer frames of one direction of a session: the window that the receiver grants, and
//! the window that its sender is sent.
//!
//! Both sides have the same counts until a frame is dropped or cut in two. Then the ids in flows have to
//! be translated (AMQP 1.0 §2.5.6):
//!
//! ```text
//! The receiver takes 3 frames from id 0. The sender sends 0, 1 and 2, of which 1 is dropped.
//!     received 3, forwarded 2, so the receiver is 1 behind and takes 1 more: its ids end at 2
//!     the sender is sent 3 frames from id 1, so its ids end at 3
//! ```

/// Counts the transfer frames of one direction. Ids and counts wrap.
#[derive(Debug, Default)]
pub(super) struct Window {
    /// The sender's last values; none before its begin.
    sender: Option<Sender>,
    /// The receiver's last values; none before its begin.
    receiver: Option<Receiver>,
    /// Frames received from the sender.
    received: u32,
    /// Frames forwarded to the receiver.
    forwarded: u32,
    /// Frames that the sender may still send by the last window it was sent; 0 before both begins.
    left: i64,
    /// Whether that may be more than the receiver's window, because frames were cut in two. If not, `left <= room`.
    is_paced: bool,
}

#[derive(Clone, Copy, Debug)]
struct Sender {
    /// The id of its first frame.
    first_id: u32,
    outgoing_window: u32,
}

#[derive(Clone, Copy, Debug)]
struct Receiver {
    /// Its next-incoming-id; none if it has not sent one.
    next_incoming_id: Option<u32>,
    /// Frames that it accepts from that id on.
    incoming_window: u32,
}

impl Window {
    /// Records the begin of the sender.
    pub(super) fn begin_sending(&mut self, first_id: u32, outgoing_window: u32) {
        self.sender = Some(Sender {
            first_id,
            outgoing_window,
        });
        self.renew();
    }

    /// Records the begin of the receiver.
    pub(super) fn begin_receiving(&mut self, incoming_window: u32) {
        self.receiver = Some(Receiver {
            next_incoming_id: None,
            incoming_window,
        });
        self.renew();
    }

    /// Records a flow of the sender.
    pub(super) fn set_outgoing(&mut self, outgoing_window: u32) {
        if let Some(sender) = &mut self.sender {
            sender.outgoing_window = outgoing_window;
        }
    }

    /// Records a flow of the receiver, which is forwarded to the sender.
    pub(super) fn set_incoming(&mut self, next_incoming_id: Option<u32>, incoming_window: u32) {
        if let Some(receiver) = &mut self.receiver {
            receiver.next_incoming_id = next_incoming_id;
            receiver.incoming_window = incoming_window;
        }
        self.renew();
    }

    /// Whether the sender has begun the session.
    pub(super) fn has_sender(&self) -> bool {
        self.sender.is_some()
    }

    /// Frames that the receiver accepts now; none before both begins.
    pub(super) fn room(&self) -> Option<i64> {
        let (sender, receiver) = (self.sender?, self.receiver?);
        let next = sender.first_id.wrapping_add(self.forwarded);
        // Frames that its last flow did not count are still on their way.
        let known = receiver.next_incoming_id.unwrap_or(sender.first_id);
        let under_way = next.wrapping_sub(known) as i32;
        Some(i64::from(receiver.incoming_window) - i64::from(under_way))
    }

    /// Records that the sender is sent the receiver's current window.
    fn renew(&mut self) {
        if let (Some(left), Some(room)) = (self.may_send(), self.room()) {
            self.left = left;
            self.is_paced = left > room;
            debug_assert!(left >= room, "the sender is sent all room of the receiver");
        }
    }

    /// The window that the sender can be sent. A window that it was sent is never reduced.
    fn may_send(&self) -> Option<i64> {
        let room = self.room()?;
        Some(if self.is_paced {
            room.max(self.left)
        } else {
            room
        })
    }

    /// Whether the sender has used up half of its window although the receiver accepts more. The
    /// receiver does not see dropped frames, and would not renew the window.
    pub(super) fn needs_renewal(&self) -> bool {
        let may_send = self.may_send();
        may_send.is_some_and(|may_send| self.left < may_send && self.left <= may_send / 2)
    }

    /// The next-incoming-id and incoming-window for flows to the sender.
    pub(super) fn advertised(&self) -> Option<(u32, u32)> {
        let (first, receiver) = (self.sender?.first_id, self.receiver?);
        let known = receiver.next_incoming_id.unwrap_or(first);
        let mut expected = known.wrapping_add(self.behind());
        let is_before = (expected.wrapping_sub(first) as i32) < 0;
        if self.behind() != 0 && is_before && self.received < i32::MAX as u32 {
            // Half of a frame does not count before the first id.
            expected = first;
        }
        let sent = first.wrapping_add(self.received);
        let window = self.left + i64::from(sent.wrapping_sub(expected) as i32);
        let window = window.clamp(0, i64::from(u32::MAX));
        Some((expected, u32::try_from(window).unwrap_or(u32::MAX)))
    }

    /// Renews the window, and returns the same values.
    pub(super) fn advertise(&mut self) -> Option<(u32, u32)> {
        self.renew();
        self.advertised()
    }

    /// The sender's next-outgoing-id and outgoing-window for flows to the receiver.
    pub(super) fn outgoing(&self) -> Option<(u32, u32)> {
        let sender = self.sender?;
        let next = sender.first_id.wrapping_add(self.forwarded);
        Some((next, sender.outgoing_window))
    }

    /// By how many frames the receiver's count is lower: dropped frames, minus second halves of frames
    /// that were cut in two.
    pub(super) fn behind(&self) -> u32 {
        self.received.wrapping_sub(self.forwarded)
    }

    /// Whether both sides have the same counts.
    pub(super) fn is_even(&self) -> bool {
        self.received == self.forwarded && !self.is_paced
    }

    /// Counts a received frame.
    pub(super) fn receive(&mut self) {
        self.received = self.received.wrapping_add(1);
        self.left -= 1;
        self.debug_check();
    }

    /// Counts a forwarded frame.
    pub(super) fn forward(&mut self) {
        self.forwarded = self.forwarded.wrapping_add(1);
        self.debug_check();
    }

    /// Counts the second half of a frame that was cut in two.
    pub(super) fn forward_second_half(&mut self) {
        self.is_paced = true;
        self.forward();
    }

    /// Counts frames that are forwarded unchanged.
    pub(super) fn pass(&mut self, frames: u32) {
        self.received = self.received.wrapping_add(frames);
        self.forwarded = self.forwarded.wrapping_add(frames);
        self.left -= i64::from(frames);
        self.debug_check();
    }

    /// Frames that the sender may send by the last window it was sent; unlimited before the first.
    pub(super) fn left(&self) -> i64 {
        match self.room() {
            Some(_) => self.left,
            None => i64::MAX,
        }
    }

    /// Whether the receiver's window is full although the sender may still send.
    pub(super) fn is_full(&self) -> bool {
        self.is_paced && self.room().is_some_and(|room| room <= 0)
    }

    /// Both numbers may be negative, because a faulty sender may exceed its window.
    #[inline]
    fn debug_check(&self) {
        debug_assert!(
            self.is_paced || self.room().is_none_or(|room| self.left <= room),
            "frames that may not fit the receiver's window are paced: {self:?}"
        );
    }
}
