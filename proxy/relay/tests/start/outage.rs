//! An unreachable broker: clients wait, and then their connections end.

use crate::relay::tests::harness::script::with_rules;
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

/// Each login waits for the one before it, so the last dead ones have no failed attempt of their own.
#[tokio::test(start_paused = true)]
async fn after_an_outage_the_broker_gets_only_the_living_login_of_a_device_that_keeps_trying() {
    const PATIENCE: Duration = Duration::from_millis(600);
    let shared = with_rules("");
    let broker_is_up = Instant::now() + Duration::from_millis(2_900);
    let mut dead = Vec::new();
    let log_in = async || {
        let setting = Setting {
            broker_up_after: broker_is_up.saturating_duration_since(Instant::now()),
            ..Setting::default()
        };
        let mut bench = setting.join(Arc::clone(&shared));
        bench.client.write_all(CONNECT_AS_PUMP).await.unwrap();
        bench
    };
    for _ in 0..4 {
        let Bench { client, broker, .. } = log_in().await;
        sleep(PATIENCE).await;
        drop(client);
        dead.push(broker);
    }

    let mut living = log_in().await;
    expect(&mut living.broker.recv().await.unwrap(), CONNECT_AS_PUMP).await;
    for mut dials in dead {
        assert_eq!(rest(&mut dials.recv().await.unwrap()).await, NOTHING);
    }
    assert_eq!(lost_bytes(&shared), 0);
}

fn lost_bytes(shared: &Relay) -> u64 {
    let metrics = shared.services.render();
    let series = "sizegate_lost_bytes_total{direction=\"send\"} ";
    let value = metrics.lines().find_map(|line| line.strip_prefix(series));
    value.unwrap().parse().unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_login_without_a_broker_is_a_loss_only_if_a_message_follows_it() {
    for (behind, is_loss) in [(&[0xC0, 0][..], false), (SMALL, true)] {
        let setting = Setting {
            broker_up_after: Duration::MAX,
            ..Setting::default()
        };
        let mut bench = setting.start();
        let bytes = [CONNECT_V5, behind].concat();
        bench.client.write_all(&bytes).await.unwrap();
        bench.client.shutdown().await.unwrap();
        let shared = Arc::clone(&bench.shared);
        bench.ended().await;
        assert_eq!(lost_bytes(&shared) > 0, is_loss);
    }
}

/// A host that is down leaves an attempt unanswered. A distant broker is only slow, and would get that login directly.
#[tokio::test(start_paused = true)]
async fn a_dial_that_succeeds_drops_a_dead_login_only_if_it_was_unanswered_for_a_second() {
    for (millis, arrives) in [(0, CONNECT_AS_PUMP), (900, CONNECT_AS_PUMP), (1_000, &[])] {
        let setting = Setting {
            dial_takes: Duration::from_millis(millis),
            ..Setting::default()
        };
        let mut bench = setting.start();
        bench.client.write_all(CONNECT_AS_PUMP).await.unwrap();
        drop(bench.client);
        let mut broker = bench.broker.recv().await.unwrap();
        assert_eq!(rest(&mut broker).await, arrives, "{millis}");
    }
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
        assert_eq!(lost_bytes(&shared), 0, "{}", protocol.protocol);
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
