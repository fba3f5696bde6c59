//! An unreachable broker: clients wait, and then their connections end.

use crate::relay::tests::*;

#[tokio::test(start_paused = true)]
async fn a_client_waits_while_its_broker_restarts() {
    let up_after = Duration::from_secs(3);
    let setting = Setting {
        broker_up_after: up_after,
        ..Setting::default()
    };
    let before = Instant::now();
    let (mut bench, mut broker) = setting.connected(CONNECT_V5, CONNACK_V5).await;
    let took = before.elapsed();
    assert!(took >= up_after && took <= up_after + REDIAL, "{took:?}");
    bench.client.write_all(SMALL).await.unwrap();
    expect(&mut broker, SMALL).await;
    assert!(
        bench
            .shared
            .services
            .render()
            .contains("sizegate_upstream_up 1\n")
    );
}

#[tokio::test(start_paused = true)]
async fn a_connection_without_a_broker_ends_after_the_connect_timeout() {
    let setting = Setting {
        broker_up_after: Duration::MAX,
        ..Setting::default()
    };
    for protocol in TestProtocol::all() {
        let mut bench = setting.start();
        let before = Instant::now();
        bench
            .client
            .write_all(&protocol.greeting[0].1)
            .await
            .unwrap();
        assert_eq!(rest(&mut bench.client).await, NOTHING);
        let took = before.elapsed();
        assert!(took <= CONNECT && took >= CONNECT - REDIAL, "{took:?}");
        bench.client.shutdown().await.unwrap();
        let shared = Arc::clone(&bench.shared);
        assert_eq!(bench.ended().await, Duration::ZERO);
        assert!(
            shared
                .services
                .render()
                .contains("sizegate_upstream_up 0\n")
        );
        let (side, reason) = ("broker", "upstream-unreachable");
        assert!(has_closed(&shared, protocol.protocol, side, reason));
    }
}

#[tokio::test(start_paused = true)]
async fn a_drain_does_not_wait_for_an_unreachable_broker() {
    let setting = Setting {
        broker_up_after: Duration::MAX,
        ..Setting::default()
    };
    let mut bench = setting.start();
    bench.client.write_all(CONNECT_V5).await.unwrap();
    sleep(REDIAL * 2).await;
    bench.shared.services.lifecycle.begin_drain(LINGER);
    let before = Instant::now();
    assert_eq!(rest(&mut bench.client).await, NOTHING);
    assert_eq!(before.elapsed(), Duration::ZERO);
    bench.client.shutdown().await.unwrap();
    let shared = Arc::clone(&bench.shared);
    bench.ended().await;
    assert!(has_closed(&shared, "mqtt", "sizegate", "drain"));
}
