//! How the sizes follow the bytes. The clock stands still unless a test advances it.

use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};

use super::growth::{HALF_LIFE, VERY_FAST};
use super::*;
use crate::transport::SocketStream;

#[tokio::test(start_paused = true)]
async fn an_advance_takes_a_large_payload_without_its_end() {
    let mut upload = Upload::begin(None).await;
    upload.next_batch(500_000);
    assert_eq!(upload.sizes.left(), 500_000 - MIN_BATCH);
    assert_eq!(upload.sizes.batch(), MIN_BATCH);
}

#[tokio::test(start_paused = true)]
async fn only_a_fast_advance_earns_larger_batches() {
    for (took, batch) in [(Duration::ZERO, MAX_BATCH / 4), (10 * HALF_LIFE, MIN_BATCH)] {
        let mut upload = Upload::begin(None).await;
        upload.next_batch(4 << 20);
        tokio::time::advance(took).await;
        upload.next_batch(0);
        assert_eq!(upload.sizes.left(), batch);
    }
}

#[tokio::test(start_paused = true)]
async fn a_sender_that_stops_within_a_payload_returns_its_advance() {
    let mut upload = Upload::begin(None).await;
    upload.next_batch(4 << 20);
    assert!(upload.sizes.has_loan());
    upload.sizes.repay(&upload.socket, &upload.socket);
    assert_eq!(upload.budget.used(), 0);
}

#[tokio::test(start_paused = true)]
async fn the_window_of_a_distant_upload_grows_before_it_is_used_up() {
    let mut upload = Upload::begin(Some(Duration::from_millis(200))).await;
    let mut read = 0;
    while read < 1 << 20 {
        read += upload.next_batch(4 << 20);
        let next = read + upload.sizes.left();
        assert!(2 * next <= upload.receive_size(), "after {read} bytes");
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_very_fast_sender_gets_a_window_of_four_batches() {
    let mut upload = Upload::begin(None).await;
    let mut read = 0;
    while read < VERY_FAST {
        assert!(upload.receive_size() <= 2 * MAX_BATCH, "after {read} bytes");
        read += upload.next_batch(0);
    }
    assert_eq!(upload.receive_size(), 4 * MAX_BATCH);
}

#[cfg(all(target_os = "linux", not(portable)))]
#[tokio::test]
async fn a_segment_that_a_local_receiver_drops_is_resent_without_a_growing_pause() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let sink = TcpStream::connect(listener.local_addr().unwrap()).await;
    let sink = SocketStream::Plain(sink.unwrap());
    BufferSizes::default().limit(&sink, &sink);
    let options = socket2::SockRef::from(sink.socket());
    assert!(options.tcp_thin_linear_timeouts().unwrap());
    assert!(!options.tcp_congestion().unwrap().starts_with(b"bbr"));
}

#[cfg(all(target_os = "linux", not(portable)))]
#[tokio::test]
async fn the_socket_to_a_broker_keeps_the_congestion_control_of_the_system() {
    let upload = Upload::begin(None).await;
    let options = socket2::SockRef::from(upload.socket.socket());
    let untouched = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let usual = socket2::SockRef::from(&untouched).tcp_congestion();
    assert_eq!(options.tcp_congestion().unwrap(), usual.unwrap());
    assert!(!options.tcp_thin_linear_timeouts().unwrap());
}

/// The direction from a client to its broker.
struct Upload {
    sizes: BufferSizes,
    /// Stands for both sockets, which only get their options set.
    socket: SocketStream,
    budget: Budget,
}

impl Upload {
    /// `distance` is the round trip to a distant client.
    async fn begin(distance: Option<Duration>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await;
        let socket = SocketStream::Plain(socket.unwrap());
        let mut sizes = BufferSizes::to_broker();
        sizes.limit(&socket, &socket);
        // These two would depend on the kernel.
        let growth = sizes.growth.as_mut().unwrap();
        growth.assume_source(USUAL_RECEIVE_SIZE, distance);
        Self {
            sizes,
            socket,
            budget: Budget::default(),
        }
    }

    /// Reads a batch, and begins the next one before this rest of a payload. Returns the bytes read.
    fn next_batch(&mut self, rest: usize) -> usize {
        let (socket, budget, read) = (&self.socket, &self.budget, self.sizes.left());
        self.sizes.count(read);
        self.sizes.next_batch(socket, Some(socket), budget);
        self.sizes.prepare_for(rest, budget);
        read
    }

    fn receive_size(&self) -> usize {
        let growth = self.sizes.growth.as_ref().unwrap();
        growth.receive_size()
    }
}
