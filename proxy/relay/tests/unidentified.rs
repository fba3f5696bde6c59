//! The shared limits of clients that the broker has not accepted.

use gate::contract::Ceiling;
use gate::protocols::Opaque;

use super::*;
use crate::relay::handshake::MOST_UNIDENTIFIED;
use crate::relay::handshake::SMALL;

/// The first part of a CONNECT of 100,000 bytes, which is more than a small buffer holds.
fn unfinished_connect() -> Vec<u8> {
    let mut connect = b"\x10\x9D\x8D\x06\0\x04MQTT\x04\x02\0\0\0\0".to_vec();
    connect.resize(50_000, b'c');
    connect
}

/// Smaller than the part of a CONNECT that exceeds a small buffer.
const PIPE: usize = 256;

#[tokio::test(start_paused = true)]
async fn unfinished_handshakes_share_a_memory_budget() {
    let setting = Setting {
        max_control_size: 128 << 10,
        pipe: PIPE,
        ..Setting::default()
    };
    let shared = setting.shared();
    let mut held = Vec::new();
    for _ in 0..LARGE_BUFFERS + 3 {
        let mut bench = setting.join(Arc::clone(&shared));
        let connect = unfinished_connect();
        let taken = fill(&mut bench.client, &connect, connect.len()).await;
        held.push((taken, bench));
    }
    let waiting = held.split_off(LARGE_BUFFERS);
    assert!(held.iter().all(|(taken, _)| *taken == 50_000));
    for (taken, _) in &waiting {
        assert!(*taken <= SMALL + PIPE, "{taken} bytes were taken");
    }

    let mut healthy = setting.join(Arc::clone(&shared));
    healthy.client.write_all(CONNECT_V311).await.unwrap();
    let mut broker = healthy.broker.recv().await.unwrap();
    expect(&mut broker, CONNECT_V311).await;

    // A client that leaves frees its buffer for a waiting one.
    held.pop();
    let (taken, mut next) = waiting.into_iter().next().unwrap();
    let rest = &unfinished_connect()[taken..];
    next.client.write_all(rest).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn an_accepted_client_does_not_use_the_budget() {
    let setting = Setting {
        max_control_size: 128 << 10,
        ..Setting::default()
    };
    let shared = setting.shared();
    let budget = Arc::clone(&shared.client_counts.large_buffers);
    let _all = budget.try_acquire_many(LARGE_BUFFERS as u32).unwrap();
    let mut bench = setting.join(Arc::clone(&shared));
    let mut subscribe = b"\x82\xA0\x9C\x01".to_vec();
    subscribe.resize(4 + 20_000, 0);
    bench.client.write_all(CONNECT_V311).await.unwrap();
    bench.client.write_all(&subscribe).await.unwrap();
    let mut broker = bench.broker.recv().await.unwrap();
    expect(&mut broker, CONNECT_V311).await;
    broker.write_all(CONNACK_V311).await.unwrap();
    expect(&mut broker, &subscribe).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_client_replaces_the_oldest_unidentified_one() {
    let clients = Arc::new(UnidentifiedClients::default());
    let enter = |number| {
        let slot = UnidentifiedSlot::new(&clients, number);
        Handshake::until(Instant::now() + HANDSHAKE, Some(slot))
    };
    let [mut oldest, leaving, mut newest] = [0, 1, 2].map(enter);
    let mut cx = Context::from_waker(std::task::Waker::noop());
    assert!(clients.evict_oldest(FULL));
    let ending = Ending::ours(Reason::TooManyConnections);
    assert_eq!(oldest.poll(&mut cx), Poll::Ready(ending));
    assert!(newest.poll(&mut cx).is_pending());
    drop(leaving);
    assert!(clients.evict_oldest(FULL));
    assert!(newest.poll(&mut cx).is_ready());
    assert!(!clients.evict_oldest(FULL), "no other client is left");
}

#[tokio::test(start_paused = true)]
async fn the_number_of_unidentified_clients_is_limited() {
    let clients = Arc::new(UnidentifiedClients::default());
    let mut cx = Context::from_waker(std::task::Waker::noop());
    let mut enter = |number| {
        let slot = UnidentifiedSlot::new(&clients, number);
        let mut client = Handshake::until(Instant::now() + HANDSHAKE, Some(slot));
        assert!(client.poll(&mut cx).is_pending());
        client
    };
    let mut waiting = enter(0);
    waiting.pause();
    let mut silent: Vec<_> = (1..=MOST_UNIDENTIFIED as u64).map(&mut enter).collect();
    let _newcomer = enter(u64::MAX);
    let mut is_over = |client: &mut Handshake| client.poll(&mut cx).is_ready();
    assert!(is_over(&mut silent[0]));
    assert!(!is_over(&mut silent[1]));
    assert!(!is_over(&mut waiting));
    // The connection is ending, so its slot counts again.
    waiting.update(&Opaque::default(), false, true);
    assert!(is_over(&mut silent[1]));
    assert!(!is_over(&mut waiting));
}

const FULL: Ceiling = Ceiling::new("--max-connections", 2);
