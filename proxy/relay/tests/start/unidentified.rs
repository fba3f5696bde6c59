//! The shared limits of clients that the broker has not accepted.

use gate::Ceiling;
use support::mqtt::packet;

use crate::relay::start::handshake::SMALL_BUFFER;
use crate::relay::tests::*;
use crate::services::logins::{LARGE_BUFFERS, Silence, UnidentifiedClients};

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
        assert!(*taken <= SMALL_BUFFER + PIPE, "{taken} bytes were taken");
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
    let budget = Arc::clone(&shared.services.pending_clients.large_buffers);
    let _all = budget.try_acquire_many(LARGE_BUFFERS as u32).unwrap();
    let mut bench = setting.join(Arc::clone(&shared));
    let subscribe = packet(0x82, &[0; 20_000]);
    bench.client.write_all(CONNECT_V311).await.unwrap();
    bench.client.write_all(&subscribe).await.unwrap();
    let mut broker = bench.broker.recv().await.unwrap();
    expect(&mut broker, CONNECT_V311).await;
    broker.write_all(CONNACK_V311).await.unwrap();
    expect(&mut broker, &subscribe).await;
}

#[tokio::test(start_paused = true)]
async fn only_a_long_silence_makes_room_and_the_longest_first() {
    let clients = Arc::new(UnidentifiedClients::default());
    let [mut talking, mut oldest, leaving, mut newest] = [0, 1, 2, 3].map(|it| enter(&clients, it));
    let silence = Silence {
        from_the_start: Duration::from_secs(3),
        after_input: Duration::from_secs(15),
    };
    sleep(Duration::from_secs(2)).await;
    // A second run of the task means that bytes have arrived.
    assert!(!is_closed(&mut talking));
    assert!(!clients.close_silent(silence, FULL));
    sleep(Duration::from_secs(1)).await;
    assert!(clients.close_silent(silence, FULL));
    assert!(is_closed(&mut oldest));
    drop(leaving);
    assert!(clients.close_silent(silence, FULL));
    assert!(is_closed(&mut newest));
    sleep(Duration::from_secs(13)).await;
    assert!(!clients.close_silent(silence, FULL));
    sleep(Duration::from_secs(1)).await;
    assert!(clients.close_silent(silence, FULL));
    assert!(is_closed(&mut talking));
}

#[tokio::test(start_paused = true)]
async fn a_stale_handshake_is_closed_before_a_client_that_has_just_connected() {
    let clients = Arc::new(UnidentifiedClients::default());
    let mut stale = enter(&clients, 0);
    assert!(!is_closed(&mut stale));
    sleep(Duration::from_secs(1)).await;
    let _new = enter(&clients, 1);
    assert!(clients.close_silent(Silence::default(), FULL));
    assert!(is_closed(&mut stale));
}

#[tokio::test(start_paused = true)]
async fn a_client_that_waits_for_its_broker_is_not_closed_until_it_ends() {
    let clients = Arc::new(UnidentifiedClients::default());
    let mut waiting = enter(&clients, 0);
    waiting.pause();
    assert!(!clients.close_silent(Silence::default(), FULL));
    waiting.update(gate::Phase::Accepted, false, true);
    assert!(clients.close_silent(Silence::default(), FULL));
    assert!(is_closed(&mut waiting));
}

/// A new client whose task has run once.
fn enter(clients: &Arc<UnidentifiedClients>, number: u64) -> Handshake {
    let slot = UnidentifiedSlot::new(clients, number);
    let mut client = Handshake::until(Instant::now() + Duration::from_mins(1), Some(slot));
    assert!(!is_closed(&mut client));
    client
}

fn is_closed(client: &mut Handshake) -> bool {
    let polled = client.poll(&mut Context::from_waker(std::task::Waker::noop()));
    polled == Poll::Ready(Ending::ours(Reason::TooManyConnections))
}

const FULL: Ceiling = Ceiling::new("--max-connections", 2);
