//! A relay between real sockets, where the kernel moves large payloads.

use std::net::Ipv4Addr;

use support::mqtt::{self, DISCONNECT, Version};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::yield_now;

use crate::relay::tests::*;
use crate::transport::SocketStream;
use crate::transport::pipes::{SplicePipe, lent, moved};

/// A relay with the remote ends of its connections, after the handshake.
struct RelaySockets {
    client: TcpStream,
    broker: TcpStream,
}

impl RelaySockets {
    async fn connected() -> Self {
        Self::within(Memory::default()).await
    }

    async fn within(memory: Memory) -> Self {
        let (mut client, near_client) = pair().await;
        let (broker, near_broker) = pair().await;
        let shared = with_memory(Setting::default().shared(), memory);
        let dial = dial_once(SocketStream::Plain(near_broker));
        spawn_relay(&shared, SocketStream::Plain(near_client), dial);
        let broker = log_in(&mut client, async { broker }, CONNECT_V311, CONNACK_V311).await;
        Self { client, broker }
    }
}

/// Both ends of a TCP connection.
async fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let far = TcpStream::connect(listener.local_addr().unwrap()).await;
    let (near, _) = listener.accept().await.unwrap();
    near.set_nodelay(true).unwrap();
    (far.unwrap(), near)
}

/// A PUBLISH of QoS 0 to "t". Each byte of its payload differs from the next one.
fn message(len: usize) -> Vec<u8> {
    let payload = Vec::from_iter((0..len).map(|at| (at ^ (at >> 8) ^ len) as u8));
    mqtt::publish(Version::V311, 0, 0, "t", &payload)
}

/// Large messages with small ones in between.
fn traffic() -> Vec<u8> {
    let large = [
        40_000,
        1 << 20,
        100,
        3,
        300_000,
        32 * 1024,
        70_000,
        0,
        65_536,
    ];
    let rounds = (0..6).flat_map(|round| large.map(|len| len + round * 7));
    let small = std::iter::repeat_n(20, 500);
    rounds
        .chain(small)
        .chain([2 << 20])
        .flat_map(message)
        .collect()
}

/// Writes in pieces of this size and reads at the other end.
async fn cross(sockets: &mut RelaySockets, bytes: &[u8], piece: usize) {
    let RelaySockets { client, broker, .. } = sockets;
    let sent = async {
        for piece in bytes.chunks(piece) {
            broker.write_all(piece).await.unwrap();
            // The reader may run before the next piece is sent.
            yield_now().await;
        }
    };
    let mut seen = vec![0; bytes.len()];
    let read = async { client.read_exact(&mut seen).await.map(drop) };
    let (read, ()) = tokio::join!(read, sent);
    read.unwrap();
    assert!(seen == bytes, "the bytes changed on the way");
}

#[cfg(all(target_os = "linux", not(portable)))]
#[tokio::test]
async fn large_payloads_arrive_unchanged_and_are_mostly_spliced() {
    let bytes = traffic();
    for piece in [bytes.len(), 1 << 20, 100_000, 50_000, 9_999] {
        let mut sockets = RelaySockets::connected().await;
        let before = moved();
        cross(&mut sockets, &bytes, piece).await;
        let share = (moved() - before) as f64 / bytes.len() as f64;
        assert!(share > 0.5, "{share} of all, in pieces of {piece}");
        sockets.client.write_all(&DISCONNECT).await.unwrap();
        expect(&mut sockets.broker, &DISCONNECT).await;
        assert_eq!(lent(), 0, "no pipe is held while nothing is under way");
    }
}

#[cfg(all(target_os = "linux", not(portable)))]
#[tokio::test]
async fn a_widened_connection_splices_again_after_small_messages() {
    let mut sockets = RelaySockets::connected().await;
    let mut before = 0;
    for size in [[30_000; 6], [10; 6], [30_000; 6]].concat() {
        before = moved();
        cross(&mut sockets, &message(size), usize::MAX).await;
    }
    assert!(moved() - before > 20_000);
}

#[cfg(all(target_os = "linux", not(portable)))]
#[tokio::test]
async fn a_fleet_beyond_the_sizing_rule_copies_30_kb_even_after_a_spliced_download() {
    for (fleet, is_spliced) in [(1, true), (1_000, false)] {
        let (memory, _) = crate::services::memory::tests::TestGauge::memory();
        let clients = Arc::clone(memory.clients());
        let mut sockets = RelaySockets::within(memory).await;
        cross(&mut sockets, &message(300_000), usize::MAX).await;
        clients.store(fleet, Relaxed);
        let mut before = 0;
        for _ in 0..6 {
            before = moved();
            cross(&mut sockets, &message(30_000), usize::MAX).await;
        }
        assert_eq!(moved() > before, is_spliced, "{fleet} clients");
    }
}

#[tokio::test]
async fn small_messages_are_not_spliced() {
    let mut sockets = RelaySockets::connected().await;
    let bytes: Vec<u8> = (0..5_000).flat_map(|_| message(200)).collect();
    cross(&mut sockets, &bytes, bytes.len()).await;
    assert_eq!(moved(), 0);
}

#[tokio::test]
async fn without_a_free_pipe_payloads_are_copied() {
    let taken: Vec<SplicePipe> = (0..=64).map_while(|_| SplicePipe::borrow()).collect();
    assert!(taken.len() <= 64);
    let mut sockets = RelaySockets::connected().await;
    cross(&mut sockets, &traffic(), 1 << 20).await;
    assert_eq!(moved(), 0);
}

#[cfg(all(target_os = "linux", not(portable)))]
#[tokio::test]
async fn a_pipe_with_unread_bytes_is_closed() {
    let (mut sender, source) = pair().await;
    let (mut receiver, sink) = pair().await;
    for (byte, is_emptied) in [(b"a", false), (b"b", true)] {
        sender.write_all(byte).await.unwrap();
        let mut pipe = SplicePipe::borrow().unwrap();
        poll_fn(|cx| pipe.poll_fill(cx, &source, 1)).await.unwrap();
        if is_emptied {
            poll_fn(|cx| pipe.poll_empty(cx, &sink)).await.unwrap();
        }
    }
    expect(&mut receiver, b"b").await;
    assert_eq!(lent(), 0);
}

/// At the end of a time slice, tokio's socket keeps no waker. The simulation has no time slices.
#[tokio::test]
async fn input_wakes_the_relay_wherever_its_time_slice_has_ended() {
    const CALLS_IN_A_SLICE: usize = 128;
    for calls_left in 2..12 {
        let (mut client, near_client) = pair().await;
        let (broker, near_broker) = pair().await;
        let mut relay = Box::pin(async move {
            let shared = Setting::default().shared();
            let dial = dial_once(SocketStream::Plain(near_broker));
            relay(&shared, SocketStream::Plain(near_client), dial).await;
        });
        tokio::spawn(poll_fn(move |cx| {
            for _ in calls_left..CALLS_IN_A_SLICE {
                std::task::ready!(tokio::task::coop::poll_proceed(cx)).made_progress();
            }
            relay.as_mut().poll(cx)
        }));
        let exchange = async {
            let mut broker =
                log_in(&mut client, async { broker }, CONNECT_V311, CONNACK_V311).await;
            for _ in 0..10 {
                client.write_all(SMALL).await.unwrap();
                expect(&mut broker, SMALL).await;
                broker.write_all(SMALL).await.unwrap();
                expect(&mut client, SMALL).await;
            }
        };
        let result = tokio::time::timeout(CONNECT, exchange).await;
        assert!(result.is_ok(), "it hangs with {calls_left} calls left");
    }
}
