//! The end of a TLS connection: with and without close_notify, and after an error.

use gate::Side;

use super::*;
use crate::relay::forwarder::{Forwarder, Source};

#[tokio::test(start_paused = true)]
async fn half_close_works_through_tls() {
    let (mut bench, mut broker) = TlsBench::connected(Setting::default()).await;
    write_all_flushed(&mut bench.client, SMALL).await;
    bench.client.shutdown().await.unwrap();
    assert_eq!(to_the_end(&mut broker).await.unwrap(), SMALL);
    sleep(LINGER * 100).await;
    write_all_flushed(&mut broker, SMALL).await;
    expect_bytes(&mut bench.client, SMALL).await;
    broker.shutdown().await.unwrap();
    // An end without close_notify would be an error.
    assert_eq!(to_the_end(&mut bench.client).await.unwrap(), NOTHING);
    bench.relay.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_close_notify_is_sent_even_at_the_end_of_a_time_slice() {
    let (client, near_client) = duplex(Setting::default().pipe);
    let acceptor = TlsAcceptor::from(Arc::clone(&CONFIGS.server));
    let (mut client, near_client) = tokio::join!(connect(client), acceptor.accept(near_client));
    let mut socket = TestStream::new(TlsSocket::server(near_client.unwrap()));

    let mut to_client = Forwarder::new(Side::Broker, Source::default());
    poll_fn(|cx| {
        while let Poll::Ready(call) = tokio::task::coop::poll_proceed(cx) {
            call.made_progress();
        }
        Poll::Ready(to_client.shut(cx, Some(&mut socket)))
    })
    .await;
    drop(socket);
    assert_eq!(to_the_end(&mut client).await.unwrap(), NOTHING);
}

#[tokio::test(start_paused = true)]
async fn an_end_without_close_notify_is_a_normal_close() {
    let (bench, mut broker) = TlsBench::connected(Setting::default()).await;
    let TlsBench { client, relay, .. } = bench;
    drop(client);
    assert_eq!(to_the_end(&mut broker).await.unwrap(), NOTHING);
    drop(broker);
    relay.await.unwrap();
    let metrics = bench.shared.services.render();
    assert!(
        metrics.contains("reason=\"closed\",side=\"client\"} 1\n"),
        "{metrics}"
    );
}

#[tokio::test(start_paused = true)]
async fn the_last_bytes_before_an_end_without_close_notify_arrive() {
    let (mut bench, mut broker) = TlsBench::connected(Setting::default()).await;
    write_all_flushed(&mut broker, SMALL).await;
    drop(broker);
    assert_eq!(to_the_end(&mut bench.client).await.unwrap(), SMALL);
}

#[tokio::test(start_paused = true)]
async fn invalid_tls_records_end_the_connection_with_an_alert() {
    let (mut bench, mut broker) = TlsBench::connected(Setting::default()).await;
    bench.client.get_mut().0.write_all(&[0; 64]).await.unwrap();
    assert_eq!(to_the_end(&mut broker).await.unwrap(), NOTHING);
    let error = to_the_end(&mut bench.client).await.unwrap_err();
    assert!(error.to_string().contains("fatal alert"), "{error}");
    drop((bench.client, broker));
    bench.relay.await.unwrap();
    let metrics = bench.shared.services.render();
    assert!(
        metrics.contains("reason=\"tls\",side=\"client\"} 1\n"),
        "{metrics}"
    );
}

#[tokio::test(start_paused = true)]
async fn an_invalid_tls_record_before_the_first_bytes_is_a_reset() {
    let mut bench = TlsBench::start(Setting::default()).await;
    // The time is simulated: sizegate completes the handshake first.
    sleep(Duration::from_millis(1)).await;
    bench.client.get_mut().0.write_all(&[0; 64]).await.unwrap();
    to_the_end(&mut bench.client).await.unwrap_err();
    drop(bench.client);
    bench.relay.await.unwrap();
    let metrics = bench.shared.services.render();
    assert!(
        metrics.contains("reason=\"reset\",side=\"client\"} 1\n"),
        "{metrics}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_rejects_the_client_certificate_counts_as_unreachable() {
    let mut bench = TlsBench::start(Setting::default()).await;
    write_all_flushed(&mut bench.client, CONNECT_V5).await;
    let broker = bench.brokers.recv().await.unwrap();
    // With TLS 1.3, the client finishes its handshake before the server has checked the client
    // certificate.
    let acceptor = TlsAcceptor::from(Arc::clone(&CONFIGS.demanding));
    acceptor.accept(broker).await.unwrap_err();
    assert_eq!(to_the_end(&mut bench.client).await.unwrap(), NOTHING);
    assert!(bench.counts("sizegate_upstream_up 0\n"));
    assert!(bench.counts("sizegate_upstream_connect_errors_total{reason=\"tls\"} 1\n"));
    bench.client.shutdown().await.unwrap();
    bench.relay.await.unwrap();
    let metrics = bench.shared.services.render();
    assert!(metrics.contains("reason=\"upstream-unreachable\",side=\"broker\"} 1\n"));
}

#[tokio::test(start_paused = true)]
async fn cut_peers_receive_close_notify() {
    let (mut bench, mut broker) = TlsBench::connected(Setting::default()).await;
    bench.shared.services.lifecycle.cut_all();
    assert_eq!(to_the_end(&mut bench.client).await.unwrap(), NOTHING);
    assert_eq!(to_the_end(&mut broker).await.unwrap(), NOTHING);
}

#[tokio::test(start_paused = true)]
async fn a_client_with_an_unknown_protocol_receives_close_notify() {
    let mut bench = TlsBench::start(Setting::default()).await;
    write_all_flushed(&mut bench.client, b"GET / HTTP/1.0\r\n\r\n").await;
    assert_eq!(to_the_end(&mut bench.client).await.unwrap(), NOTHING);
}
