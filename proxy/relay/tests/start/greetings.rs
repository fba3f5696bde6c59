//! Protocols in which the server speaks first, with `--on-unknown forward`.

use support::amqp10;

use crate::relay::tests::harness::protocols::TestProtocol;
use crate::relay::tests::*;

const GREETING: &[u8] = b"220 mail.example ESMTP\r\n";

fn forward() -> Setting {
    Setting {
        on_unknown: OnUnknown::Forward,
        ..Setting::default()
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_client_receives_the_greeting_of_its_broker() {
    let before = Instant::now();
    let mut bench = forward().start();
    let mut broker = bench.broker.recv().await.unwrap();
    broker.write_all(GREETING).await.unwrap();
    expect(&mut bench.client, GREETING).await;
    assert!(before.elapsed() <= Duration::from_secs(1));
    // In a binary protocol the client's answer may look like the beginning of a CONNECT.
    bench.client.write_all(CONNECT_V311).await.unwrap();
    expect(&mut broker, CONNECT_V311).await;
    // The handshake is over, so the client may be silent again.
    sleep(HANDSHAKE * 2).await;
    broker.write_all(GREETING).await.unwrap();
    expect(&mut bench.client, GREETING).await;
}

#[tokio::test(start_paused = true)]
async fn no_broker_is_dialled_for_a_silent_client_by_default() {
    let mut bench = Setting::default().start();
    let client = std::mem::replace(&mut bench.client, duplex(1).0);
    (&mut bench.relay).await.unwrap();
    assert!(bench.broker.try_recv().is_err());
    drop(client);
}

#[tokio::test(start_paused = true)]
async fn limits_apply_to_a_client_that_sends_after_its_broker_was_dialled() {
    for protocol in TestProtocol::all() {
        // The broker is connected, or still being dialled, when the client speaks.
        for dial_takes in [Duration::ZERO, HANDSHAKE] {
            let setting = Setting {
                dial_takes,
                ..forward()
            };
            let mut bench = setting.start();
            sleep(HANDSHAKE / 2).await;
            let (_, first) = &protocol.greeting[0];
            bench.client.write_all(first).await.unwrap();
            let mut broker = bench.broker.recv().await.unwrap();
            expect(&mut broker, first).await;
            let metrics = bench.shared.services.render();
            let active = format!(
                "sizegate_connections_active{{protocol=\"{}\"}} 1\n",
                protocol.protocol
            );
            assert!(metrics.contains(&active), "{metrics}");
            assert!(bench.broker.try_recv().is_err(), "one connection");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_sends_an_amqp_header_first_does_not_disable_the_limits() {
    let mut bench = forward().start();
    let mut broker = bench.broker.recv().await.unwrap();
    broker.write_all(amqp10::HEADER).await.unwrap();
    sleep(HANDSHAKE / 2).await;
    bench.client.write_all(amqp10::HEADER).await.unwrap();
    expect(&mut broker, amqp10::HEADER).await;
    expect(&mut bench.client, amqp10::HEADER).await;
    let metrics = bench.shared.services.render();
    assert!(metrics.contains("sizegate_connections_active{protocol=\"amqp10\"} 1\n"));
}

#[tokio::test(start_paused = true)]
async fn a_silent_client_times_out_without_a_greeting() {
    for (broker_up_after, side, reason, after) in [
        (Duration::ZERO, "client", "handshake-timeout", HANDSHAKE),
        (
            Duration::MAX,
            "broker",
            "upstream-unreachable",
            HANDSHAKE / 2,
        ),
    ] {
        let setting = Setting {
            broker_up_after,
            ..forward()
        };
        let mut shared = setting.shared();
        Arc::get_mut(&mut shared).unwrap().flags.connect_timeout = HANDSHAKE / 2;
        let before = Instant::now();
        let mut bench = setting.join(Arc::clone(&shared));
        assert_eq!(rest(&mut bench.client).await, NOTHING);
        let took = before.elapsed();
        assert!(took <= after + REDIAL * 2, "{took:?}");
        bench.client.shutdown().await.unwrap();
        bench.ended().await;
        assert!(has_closed(&shared, "unknown", side, reason), "{reason}");
    }
}
