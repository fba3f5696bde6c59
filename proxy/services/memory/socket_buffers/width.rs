//! How far a direction has widened for the size of its messages.
//!
//! A few pictures each second earn no larger buffers by speed, and moving them in batches of 4 KiB costs several times
//! the CPU. So once a receiver has taken two such messages in short succession, the next one may pass in one read.
//!
//! A window cannot be taken back, so this memory stays lent. It has a budget of its own, because fast and distant
//! clients would otherwise find theirs used up.
//!
//! That budget is half of `--buffer-memory`. By default it has 64Mi, which cover about 900 remote subscribers with
//! messages of 30 kB.

use std::time::Duration;

use tokio::time::Instant;

use super::{MIN_BATCH, ReceiverKind, SinkFacts, USUAL_RECEIVE_SIZE};
use crate::services::memory::budget::{Budget, Loan, Priority};

/// The width of one direction.
#[derive(Debug, Default)]
pub(super) struct Width {
    /// What one read may take; at most [`MAX_WIDTH`], and 0 while the direction is narrow.
    bytes: usize,
    /// What widening has added to the receive buffer.
    window: usize,
    /// `window + held(bytes)`.
    loan: Loan,
    request: Option<WidthRequest>,
    /// The end of the last message that did not fit.
    requested_at: Option<Instant>,
    /// The bytes of such messages that have followed each other within [`MAX_PAUSE`].
    series: usize,
}

/// The width for a message that did not fit. It waits until the receiver has taken that message.
#[derive(Clone, Copy, Debug)]
pub(super) struct WidthRequest {
    bytes: usize,
}

impl Width {
    #[inline]
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The most that waits for a stalled receiver because of the width, without the receive buffer.
    pub(super) fn held(&self) -> usize {
        held(self.bytes)
    }

    /// Asks for the width that a message of this size needs. `taken` is what its receiver has recently taken.
    pub(super) fn request(&mut self, size: usize, taken: usize, now: Instant) {
        let part = size.min(MAX_WIDTH);
        // The size of an AMQP message leaves out its address and the headers of its frames.
        let on_the_wire = part + part / 64 + USUAL_HEAD;
        let bytes = on_the_wire.next_multiple_of(MIN_BATCH).min(MAX_WIDTH);
        if bytes <= self.bytes {
            return;
        }

        let pause = self.requested_at.replace(now).map(|earlier| now - earlier);
        let Some(pause) = pause.filter(|pause| *pause <= MAX_PAUSE) else {
            self.series = 0;
            return;
        };

        self.series = self.series.saturating_add(size);
        let may_be_a_burst = pause < MIN_PAUSE && self.series < SHAPER_BURST;
        // A slow device would only fill a wider window in a long download.
        let is_slow_download = size > MAX_WIDTH && taken < MAX_WIDTH;
        if !may_be_a_burst && !is_slow_download {
            self.request = Some(WidthRequest { bytes });
        }
    }

    #[inline]
    pub(super) fn has_request(&self) -> bool {
        self.request.is_some()
    }

    pub(super) fn take_request(&mut self) -> Option<WidthRequest> {
        self.request.take()
    }

    /// Widens, and adds `more_window` to the receive buffer's share, if the budget covers both. Returns whether it does.
    pub(super) fn grant(
        &mut self,
        request: WidthRequest,
        more_window: usize,
        budget: &Budget,
    ) -> bool {
        let needed = self.window + more_window + held(request.bytes);
        self.loan.raise(budget, needed, Priority::High);
        let is_covered = self.loan.bytes() == needed;
        if is_covered {
            self.bytes = request.bytes;
            self.window += more_window;
        }
        self.loan.lower(self.window + self.held());
        is_covered
    }

    /// Returns all but the window.
    pub(super) fn narrow(&mut self) {
        self.bytes = 0;
        self.request = None;
        self.loan.lower(self.window);
    }
}

impl WidthRequest {
    /// The size to which the source's receive buffer widens.
    pub(super) fn receive_size(self, receiver: ReceiverKind) -> usize {
        let most = match receiver {
            // A client's first buffer is large enough, and the sizing rule counts on its size.
            ReceiverKind::Broker => 0,
            // For a local client, the broker's send buffer is large from the start.
            ReceiverKind::LocalClient => USUAL_RECEIVE_SIZE,
            ReceiverKind::RemoteClient => MAX_REMOTE_RECEIVE_SIZE,
        };

        // Half of a buffer may be the kernel's overhead, and a sender fills at most half of a window with one segment.
        (4 * self.bytes).min(most)
    }
}

/// Whether a receiver has taken all bytes, and its link is not slow. The socket of a slow link accepts a short message
/// at once too, so only the acknowledgements show its speed.
pub(super) fn keeps_up(SinkFacts { status, busy_time }: SinkFacts) -> bool {
    let is_fast = |busy: Duration| {
        u128::from(status.acknowledged) >= busy.as_millis() * MIN_BYTES_A_MILLISECOND
    };
    status.unsent == 0 && status.segments_in_flight == 0 && busy_time.is_none_or(is_fast)
}

/// A batch begins when less than half of the width is unsent, and its last read may take the whole width.
fn held(width: usize) -> usize {
    width + width / 2
}

/// Larger messages earn their buffers by speed.
const MAX_WIDTH: usize = 128 << 10;
/// A wide window enlarges the broker's send buffer for good, and its next write waits until a third of that is free.
/// RabbitMQ disconnects a consumer if that takes 30 seconds, or 15 with MQTT, and any link can become so slow. With
/// this size, that happens about as often as directly, and with 64 KiB twice as often.
const MAX_REMOTE_RECEIVE_SIZE: usize = 32 << 10;
/// On a link that is slow from the start, even that size makes the broker's writes wait longer than directly.
const MIN_BYTES_A_MILLISECOND: u128 = 50;
const USUAL_HEAD: usize = 512;
/// Rarer messages cost little CPU even in small batches, and show nothing about the link: a traffic shaper lets each
/// of them pass at full speed.
const MAX_PAUSE: Duration = Duration::from_millis(2_500);
/// Messages with shorter pauses may be the start of a backlog, of which a shaper lets up to [`SHAPER_BURST`] pass.
const MIN_PAUSE: Duration = Duration::from_millis(100);
const SHAPER_BURST: usize = 64 << 10;
