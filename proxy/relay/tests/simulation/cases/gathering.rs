//! When the rest of a frame gathers in its socket, and which senders are read at once.

use std::time::Duration;

use tokio::time::{Instant, advance};

use crate::relay::forwarder::gather::{Coming, Gathering};
use crate::relay::tests::simulation::world::network::SimSocket;
use crate::relay::tests::simulation::world::stream::TestStream;

/// A direction within a long frame, and its socket.
struct Upload {
    gathering: Gathering,
    socket: SimSocket,
    stream: TestStream,
    position: u64,
}

impl Upload {
    fn new() -> Self {
        let [socket, _] = SimSocket::pair([1 << 16; 2]);
        socket.with(|end| end.is_window_fixed = true);
        let stream = TestStream::over(Box::new(tokio::io::empty()), socket.clone(), None);
        Self {
            gathering: Gathering::default(),
            socket,
            stream,
            position: 0,
        }
    }

    /// The mark with which the task sleeps.
    fn sleep(&mut self, coming: Coming) -> usize {
        self.gathering
            .follow(&self.stream, self.position, coming, Instant::now());
        self.socket.with(|it| it.low_mark)
    }

    /// Plays a whole wait, whose last bytes arrive this many milliseconds before its end, and reads them. Returns
    /// whether there was a wait.
    async fn waits_for(&mut self, bytes: usize, silence: u64) -> bool {
        let has_waited = self.sleep(LONG) > 1;
        advance(Duration::from_millis(20 - silence)).await;
        self.socket.with(|it| {
            it.unread.resize(bytes, 0);
            it.last_arrival = Some(Instant::now());
        });
        advance(Duration::from_millis(silence)).await;
        assert_eq!(self.sleep(LONG), 1, "the wait is over");

        self.position += bytes as u64;
        has_waited
    }
}

const LONG: Coming = Coming::Rest(10_000_000);

#[tokio::test(start_paused = true)]
async fn the_mark_never_exceeds_the_rest_of_the_frame() {
    let mut upload = Upload::new();
    for (coming, mark) in [
        (Coming::Rest(2_999), 1),
        (Coming::Rest(100_000), 32 << 10),
        (Coming::Irrelevant, 32 << 10),
        (Coming::Rest(3_000), 3_000),
        (Coming::Unknown, 1),
        (Coming::Irrelevant, 1),
        (Coming::Flood, 1 << 20),
        (Coming::Rest(100), 1),
    ] {
        assert_eq!(upload.sleep(coming), mark, "{coming:?}");
        assert_eq!(upload.gathering.until().is_some(), mark > 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_socket_that_may_not_wake_at_its_mark_gets_none() {
    for coming in [LONG, Coming::Flood] {
        let mut upload = Upload::new();
        upload.stream = TestStream::new(tokio::io::empty());
        upload.sleep(coming);
        assert_eq!(upload.gathering.until(), None, "{coming:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_sender_that_has_stopped_costs_one_wait() {
    let mut upload = Upload::new();
    assert!(upload.waits_for(0, 0).await);
    assert!(!upload.waits_for(1_000, 0).await);
    assert!(upload.waits_for(0, 0).await);
}

#[tokio::test(start_paused = true)]
async fn a_slow_link_costs_three_waits_but_a_distant_sender_keeps_gathering() {
    for (flight, expected) in [(0, 3), (30_000, 20)] {
        let mut upload = Upload::new();
        let mut waits = 0;
        for _ in 0..20 {
            waits += u32::from(upload.waits_for(0, 0).await);
            // The first segment after a pause is read at once.
            upload.position += 1_448;
            if flight > 0 {
                upload.waits_for(flight, 0).await;
            }
        }
        assert_eq!(waits, expected, "flights of {flight} bytes");
    }
}

#[tokio::test(start_paused = true)]
async fn a_device_that_awaits_each_acknowledgement_is_read_at_once_after_two_waits() {
    for (bytes, silence) in [(512, 19), (512, 1), (4_000, 2), (7_300, 8), (30_000, 10)] {
        let mut upload = Upload::new();
        let mut waits = 0;
        while upload.position < 1 << 20 {
            waits += u32::from(upload.waits_for(bytes, silence).await);
        }
        assert_eq!(waits, 2, "{bytes} bytes, and {silence} ms of silence");
    }
}

#[tokio::test(start_paused = true)]
async fn a_steady_link_and_a_growing_window_keep_gathering() {
    let steady = [(10_000, 9); 4];
    let growing = [(3_000, 18), (14_000, 15), (28_000, 10), (30_000, 0)];
    for waits in [steady, growing] {
        let mut upload = Upload::new();
        for (bytes, silence) in waits {
            assert!(upload.waits_for(bytes, silence).await, "{waits:?}");
        }
    }
}

/// Nagle's algorithm holds the last segment of some messages back.
#[tokio::test(start_paused = true)]
async fn two_misses_count_across_good_waits_but_not_across_a_mebibyte() {
    for (good_waits, keeps_gathering) in [(5, false), (40, true)] {
        let mut upload = Upload::new();
        upload.waits_for(10_000, 15).await;
        for _ in 0..good_waits {
            assert!(upload.waits_for(30_000, 0).await);
        }
        upload.waits_for(10_000, 15).await;
        assert_eq!(upload.waits_for(30_000, 0).await, keeps_gathering);
    }
}
