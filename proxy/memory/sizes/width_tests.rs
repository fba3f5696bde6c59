//! When a direction widens, and how far. The clock stands still unless a test advances it.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::time::advance;

use super::growth::HALF_LIFE;
use super::width::{Width, keeps_up};
use super::*;
use crate::memory::tests::{TestGauge, percent};
use crate::transport::{SocketStream, TcpStatus};

#[tokio::test(start_paused = true)]
async fn a_direction_widens_as_far_as_its_message_needs() {
    for (size, kib) in [
        (3_000, [4, 16]),
        (10_000, [12, 48]),
        (30_000, [32, 128]),
        (100_000, [100, 128]),
    ] {
        let (memory, mut paced) = (Memory::default(), Paced::delivery().await);
        paced.repeat(size, &memory).await;
        assert_eq!(paced.kib(), kib, "{size}");
        assert_eq!(
            paced.message(size, &memory).await,
            1,
            "the reads for {size} bytes"
        );
        assert!(!paced.sizes.has_loan());
        assert_eq!(memory.budget().used(), 0);
        drop(paced);
        assert_eq!(memory.width_budget().used(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_keeps_its_first_window() {
    let (memory, mut paced) = (Memory::default(), Paced::delivery().await);
    paced.sizes.is_to_broker = true;
    paced.repeat(30_000, &memory).await;
    assert_eq!(paced.kib(), [32, 8]);
}

#[tokio::test(start_paused = true)]
async fn a_long_download_widens_only_a_fast_device() {
    for (pause, width) in [(Duration::ZERO, 128 << 10), (HALF_LIFE / 3, 0)] {
        let (memory, mut paced) = (Memory::default(), Paced::delivery().await);
        paced.pause = pause;
        paced.repeat(300_000, &memory).await;
        assert_eq!(paced.sizes.width(), width);
    }
}

#[tokio::test(start_paused = true)]
async fn only_frequent_messages_widen() {
    for (seconds, kib) in [(3, NARROW), (1, [32, 128])] {
        let (memory, mut paced) = (Memory::default(), Paced::delivery().await);
        for _ in 0..3 {
            paced.message(30_000, &memory).await;
            advance(Duration::from_secs(seconds)).await;
        }
        assert_eq!(paced.kib(), kib);
    }
}

#[tokio::test(start_paused = true)]
async fn the_start_of_a_backlog_asks_for_no_width() {
    let mut width = Width::default();
    for _ in 0..2 {
        let requests = [30_000; 4].map(|size| {
            width.request(size, size);
            width.take_request().is_some()
        });
        assert_eq!(requests, [false, false, false, true]);
        advance(Duration::from_secs(3)).await;
    }
}

#[test]
fn a_slow_link_does_not_keep_up_although_its_socket_has_accepted_the_message() {
    for (segments_in_flight, busy, expected) in [(0, 200, true), (0, 201, false), (1, 0, false)] {
        let sink = TcpStatus {
            acknowledged: 10_000,
            segments_in_flight,
            ..TcpStatus::default()
        };
        assert_eq!(keeps_up(sink, Some(Duration::from_millis(busy))), expected);
    }
}

#[cfg(all(target_os = "linux", not(portable)))]
#[tokio::test(start_paused = true)]
async fn a_receiver_that_has_not_taken_its_message_stays_narrow() {
    let (memory, mut paced) = (Memory::default(), Paced::delivery().await);
    paced.socket.set(SocketOption::MaxUnsent(usize::MAX));
    while paced.socket.socket().try_write(&[0; 64 << 10]).is_ok() {}
    paced.repeat(30_000, &memory).await;
    assert_eq!(paced.kib(), NARROW);
}

#[tokio::test(start_paused = true)]
async fn widening_stops_at_half_of_the_budget() {
    let memory = Memory::unlimited(Some(4 << 20));
    let mut fleet = Vec::new();
    for _ in 0..15 {
        let mut paced = Paced::delivery().await;
        paced.repeat(30_000, &memory).await;
        fleet.push(paced);
    }
    assert_eq!(fleet.iter().filter(|it| it.kib() != NARROW).count(), 11);
    assert_eq!(memory.width_budget().used(), 11 * (168 << 10));
}

#[tokio::test(start_paused = true)]
async fn a_large_fleet_or_a_shortage_ends_wide_reads_but_takes_no_window_back() {
    for (clients, used) in [(200, 0), (0, 70)] {
        let (memory, gauge) = TestGauge::memory();
        let (mut early, mut late) = (Paced::delivery().await, Paced::delivery().await);
        early.repeat(30_000, &memory).await;
        memory.clients().store(clients, Relaxed);
        gauge.set_and_wait(percent(used)).await;
        assert_eq!(memory.used(), percent(used));
        early.repeat(30_000, &memory).await;
        late.repeat(30_000, &memory).await;
        assert_eq!([early.kib(), late.kib()], [[0, 128], NARROW]);
        assert_eq!(memory.width_budget().used(), 120 << 10);
    }
}

/// A direction with two messages a second.
struct Paced {
    sizes: BufferSizes,
    /// Stands for both sockets.
    socket: SocketStream,
    _peer: TcpListener,
    /// The time that the receiver takes for each read.
    pause: Duration,
}

impl Paced {
    async fn delivery() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await;
        let socket = SocketStream::Plain(socket.unwrap());
        let mut sizes = BufferSizes::default();
        sizes.limit(&socket, &socket);
        // These two would depend on the kernel.
        let growth = sizes.growth.as_mut().unwrap();
        growth.assume_source(8 << 10, None);
        Self {
            sizes,
            socket,
            _peer: listener,
            pause: Duration::ZERO,
        }
    }

    /// Moves a message as a source does, and returns the number of reads.
    async fn message(&mut self, size: usize, memory: &Memory) -> usize {
        let Self { sizes, socket, .. } = self;
        let (mut rest, mut reads) = (size, 0);
        sizes.repay(socket, socket);
        while rest > 0 {
            sizes.adjust_width(socket, socket, memory);
            if sizes.left() == 0 {
                sizes.next_batch(socket, Some(socket), memory.budget());
            }
            let read = rest.min(sizes.left());
            sizes.count(read);
            rest -= read;
            reads += 1;
            advance(self.pause).await;
        }
        sizes.message_forwarded(size);
        advance(Duration::from_millis(500)).await;
        reads
    }

    async fn repeat(&mut self, size: usize, memory: &Memory) {
        for _ in 0..4 {
            self.message(size, memory).await;
        }
    }

    /// The width and the receive buffer.
    fn kib(&self) -> [usize; 2] {
        let receive = self.sizes.growth.as_ref().unwrap().receive_size();
        [self.sizes.width() >> 10, receive >> 10]
    }
}

const NARROW: [usize; 2] = [0, 8];
