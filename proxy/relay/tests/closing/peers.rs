//! The end of a connection: half closes, disconnects, drains and cuts.

use tokio::time::timeout;

use crate::relay::tests::harness::protocols::TestProtocol;
use crate::relay::tests::*;

#[tokio::test(start_paused = true)]
async fn a_disconnect_reaches_a_client_that_writes_before_it_reads() {
    let setting = Setting {
        on_oversize: OnOversize::Close,
        ..Setting::default()
    };
    let (mut bench, mut broker) = setting.connected(CONNECT_V5, CONNACK_V5).await;
    let piece = large();
    for _ in 0..5_000 {
        bench.client.write_all(&piece).await.unwrap();
    }
    bench.client.shutdown().await.unwrap();
    let said = rest(&mut bench.client).await;
    assert_eq!((said[0], said[2]), (0xE0, 0x95));
    assert_eq!(
        rest(&mut broker).await,
        NOTHING,
        "no DISCONNECT: the Will is to fire"
    );
    drop(broker);
    assert!(bench.ended().await < LINGER, "nothing is left to wait for");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_ignores_its_disconnect_is_cut_after_linger() {
    let setting = Setting {
        on_oversize: OnOversize::Close,
        ..Setting::default()
    };
    let (mut bench, broker) = setting.connected(CONNECT_V5, CONNACK_V5).await;
    bench.client.write_all(&large()).await.unwrap();
    drop(broker);
    let shared = Arc::clone(&bench.shared);
    let client = std::mem::replace(&mut bench.client, duplex(1).0);
    let Bench { relay, .. } = bench;
    let before = Instant::now();
    relay.await.unwrap();
    assert_eq!(before.elapsed(), LINGER);
    let metrics = shared.services.render();
    assert!(
        metrics.contains("reason=\"oversize\",side=\"client\"} 1\n"),
        "{metrics}"
    );
    drop(client);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_keeps_sending_after_its_disconnect_is_cut_after_64_mib() {
    let setting = Setting {
        on_oversize: OnOversize::Close,
        pipe: 1 << 20,
        ..Setting::default()
    };
    let (mut bench, _broker) = setting.connected(CONNECT_V5, CONNACK_V5).await;
    bench.client.write_all(&large()).await.unwrap();
    let piece = vec![0; 1 << 20];
    let mut sent = 0;
    while bench.client.write_all(&piece).await.is_ok() {
        sent += 1;
        assert!(sent < 80, "still reading after {sent} MiB");
    }
    assert!(sent >= 64, "cut after {sent} MiB");
    assert_eq!(bench.ended().await, Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_drain_ends_a_connection_between_two_packets() {
    let (mut bench, mut broker) = Setting::default().connected(CONNECT_V5, CONNACK_V5).await;
    let (first, second) = SMALL.split_at(7);
    broker.write_all(first).await.unwrap();
    expect(&mut bench.client, first).await;
    bench.shared.services.lifecycle.begin_drain(Duration::ZERO);
    sleep(LINGER / 2).await;
    broker.write_all(second).await.unwrap();
    assert_eq!(rest(&mut bench.client).await, second);
    assert_eq!(rest(&mut broker).await, NOTHING);
    drop(bench.client);
    drop(broker);
    bench.relay.await.unwrap();
    assert!(!bench.shared.services.lifecycle.was_cut());
}

#[tokio::test(start_paused = true)]
async fn a_packet_in_flight_may_take_until_drain_and_linger_are_over() {
    let (mut bench, mut broker) = Setting::default().connected(CONNECT_V5, CONNACK_V5).await;
    broker.write_all(&SMALL[..7]).await.unwrap();
    expect(&mut bench.client, &SMALL[..7]).await;
    let spread = LINGER * 4;
    bench.shared.services.lifecycle.begin_drain(spread);
    let before = Instant::now();
    bench.relay.await.unwrap();
    assert_eq!(before.elapsed(), spread + LINGER);
    assert!(bench.shared.services.lifecycle.was_cut());
}

#[tokio::test(start_paused = true)]
async fn a_drained_client_that_stays_is_cut_after_linger() {
    let (bench, broker) = Setting::default().connected(CONNECT_V5, CONNACK_V5).await;
    drop(broker);
    bench.shared.services.lifecycle.begin_drain(LINGER * 4);
    let before = Instant::now();
    bench.relay.await.unwrap();
    assert_eq!(before.elapsed(), LINGER);
    // The client has received everything.
    assert!(!bench.shared.services.lifecycle.was_cut());
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_does_not_wait_for_the_end_of_the_drain() {
    let (bench, _broker) = Setting::default().connected(CONNECT_V5, CONNACK_V5).await;
    bench.shared.services.lifecycle.begin_drain(LINGER * 4);
    assert_eq!(bench.ended().await, LINGER);
}

#[tokio::test(start_paused = true)]
async fn a_drain_closes_unidentified_clients_at_once() {
    for said in [&b""[..], &CONNECT_V311[..1], &CONNECT_V311[..13]] {
        let mut bench = Setting::default().start();
        bench.client.write_all(said).await.unwrap();
        tokio::task::yield_now().await;
        bench.shared.services.lifecycle.begin_drain(Duration::ZERO);
        assert_eq!(rest(&mut bench.client).await, NOTHING);
        assert_eq!(bench.ended().await, Duration::ZERO, "after {said:02X?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_is_cut_ends_at_once() {
    let (mut bench, _broker) = Setting::default().connected(CONNECT_V5, CONNACK_V5).await;
    bench.shared.services.lifecycle.cut_all();
    assert_eq!(rest(&mut bench.client).await, NOTHING);
    assert!(bench.has_closed("sizegate", "drain"));
    assert_eq!(bench.ended().await, Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_drain_lets_a_client_complete_its_frame() {
    let [_, amqp] = TestProtocol::with_refusals();
    let setting = Setting {
        mode: Mode::DryRun,
        ..Setting::default()
    };
    let (mut bench, mut broker) = amqp.greeted(setting).await;
    let (first, second) = amqp.refused.split_at(amqp.refused.len() - 100);
    bench.client.write_all(first).await.unwrap();
    expect(&mut broker, first).await;
    bench.shared.services.lifecycle.begin_drain(Duration::ZERO);
    let end = timeout(LINGER / 2, bench.client.read_u8()).await;
    assert!(end.is_err(), "{end:?}");
    bench.client.write_all(second).await.unwrap();
    assert_eq!(rest(&mut bench.client).await, NOTHING);
    expect(&mut broker, second).await;
}

#[tokio::test(start_paused = true)]
async fn a_panic_is_counted_and_ends_only_its_connection() {
    let (mut bench, mut broker) = Setting::default()
        .connected(CONNECT_V311, CONNACK_V311)
        .await;
    let (mut client, near_client) = duplex(100);
    let faulty = spawn_relay(&bench.shared, TestStream::new(near_client), || async {
        panic!("a defect")
    });
    client.write_all(CONNECT_V311).await.unwrap();
    assert!(faulty.await.unwrap_err().is_panic());
    assert!(bench.has_closed("sizegate", "panic"));
    bench.client.write_all(SMALL).await.unwrap();
    expect(&mut broker, SMALL).await;
}
