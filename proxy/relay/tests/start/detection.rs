//! The first bytes of a client decide whether it reaches the broker.

use crate::relay::tests::*;

#[tokio::test(start_paused = true)]
async fn the_broker_is_dialled_after_the_client_has_identified_itself() {
    let mut bench = Setting::default().start();
    bench.client.write_all(&CONNECT_V311[..13]).await.unwrap();
    tokio::task::yield_now().await;
    assert!(bench.broker.try_recv().is_err());
    bench.client.write_all(&CONNECT_V311[13..]).await.unwrap();
    let mut broker = bench.broker.recv().await.unwrap();
    expect(&mut broker, CONNECT_V311).await;
}

#[tokio::test(start_paused = true)]
async fn an_unknown_protocol_does_not_reach_the_broker() {
    let mut bench = Setting::default().start();
    bench
        .client
        .write_all(&[0x16, 0x03, 0x01, 0x02])
        .await
        .unwrap();
    assert_eq!(rest(&mut bench.client).await, NOTHING);
    assert!(bench.broker.try_recv().is_err());
    let metrics = bench.shared.services.render();
    assert!(
        metrics.contains("reason=\"unknown-protocol\",side=\"client\"} 1\n"),
        "{metrics}"
    );
}

#[tokio::test(start_paused = true)]
async fn an_unknown_protocol_is_forwarded_if_configured() {
    let setting = Setting {
        on_unknown: OnUnknown::Forward,
        ..Setting::default()
    };
    let mut bench = setting.start();
    bench
        .client
        .write_all(b"GET / HTTP/1.0\r\n\r\n")
        .await
        .unwrap();
    let mut broker = bench.broker.recv().await.unwrap();
    expect(&mut broker, b"GET / HTTP/1.0\r\n\r\n").await;
    broker.write_all(b"HTTP/1.0 200 OK\r\n\r\n").await.unwrap();
    drop(broker);
    assert_eq!(rest(&mut bench.client).await, b"HTTP/1.0 200 OK\r\n\r\n");
}

#[tokio::test(start_paused = true)]
async fn unreadable_mqtt_and_amqp_are_forwarded_only_in_a_dry_run() {
    // TLS, AMQP's header for TLS, and CONNECTs that some brokers may accept.
    for first_bytes in [
        &b"\x16\x03\x01\x02\x00\x01"[..],
        b"AMQP\x02\x01\0\0",
        b"\x10\x8c\x80\x80\x80\0\0\x04MQTT\x04",
        b"\x10\x0c\0\x04mqtt\x04",
    ] {
        for (mode, on_unknown) in [
            (Mode::Enforce, OnUnknown::Forward),
            (Mode::DryRun, OnUnknown::Forward),
            (Mode::DryRun, OnUnknown::Close),
        ] {
            let setting = Setting {
                on_unknown,
                mode,
                ..Setting::default()
            };
            let mut bench = setting.start();
            bench.client.write_all(first_bytes).await.unwrap();
            if mode == Mode::DryRun {
                let mut broker = bench.broker.recv().await.unwrap();
                expect(&mut broker, first_bytes).await;
                // The connection ends with the dry run.
                let settings = Setting::default().settings();
                bench.shared.settings().replace(settings);
                bench.client.write_all(b"unread").await.unwrap();
                assert_eq!(rest(&mut bench.client).await, NOTHING);
                assert_eq!(rest(&mut broker).await, NOTHING);
            } else {
                assert_eq!(rest(&mut bench.client).await, NOTHING);
                assert!(bench.broker.try_recv().is_err());
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_unexpected_proxy_header_is_never_forwarded() {
    for header in [&b"PROXY "[..], b"\r\n\r\n\0\r\nQUIT\n"] {
        for on_unknown in [OnUnknown::Close, OnUnknown::Forward] {
            let setting = Setting {
                on_unknown,
                ..Setting::default()
            };
            let mut bench = setting.start();
            for byte in header {
                bench.client.write_all(&[*byte]).await.unwrap();
                tokio::task::yield_now().await;
            }
            assert_eq!(rest(&mut bench.client).await, NOTHING);
            assert!(bench.broker.try_recv().is_err());
            let metrics = bench.shared.services.render();
            assert!(metrics.contains("reason=\"proxy-protocol\",side=\"client\"} 1\n"));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn bytes_that_only_begin_like_a_proxy_header_are_forwarded() {
    let setting = Setting {
        on_unknown: OnUnknown::Forward,
        ..Setting::default()
    };
    let mut bench = setting.start();
    bench.client.write_all(b"PROX").await.unwrap();
    tokio::task::yield_now().await;
    assert!(bench.broker.try_recv().is_err());
    bench.client.write_all(b"IMITY").await.unwrap();
    let mut broker = bench.broker.recv().await.unwrap();
    expect(&mut broker, b"PROXIMITY").await;
}
