//! Above its memory limit, the kernel kills a process at the first touch of a page. This uses real sockets, because
//! tokio allocates for them.

use std::io::ErrorKind;
use std::task::{Context, Waker};

use support::mqtt::{Connect, Version::V311};
use tokio::net::{TcpListener, TcpStream};

use crate::relay::tests::harness::runner::{dial_once, relay};
use crate::relay::tests::*;
use crate::services::memory::tests::{TestGauge, percent};
use crate::transport::SocketStream;

#[tokio::test]
async fn connections_are_reset_without_an_allocation_while_the_use_is_over_the_limit() {
    let (memory, gauge) = TestGauge::memory();
    let shared = with_memory(Setting::default().shared(), memory);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let pair = async || {
        let far = TcpStream::connect(listener.local_addr().unwrap())
            .await
            .unwrap();
        (SocketStream::Plain(listener.accept().await.unwrap().0), far)
    };
    let (mut relays, mut peers) = (Vec::new(), Vec::new());
    let connect = Connect::new(V311, "").encode();
    for _ in 0..40 {
        let ((near_client, mut client), (near_broker, broker)) = (pair().await, pair().await);
        let mut task = Box::pin(relay(&shared, near_client, dial_once(near_broker)));
        let broker = tokio::select! {
            () = &mut task => panic!("the relay has ended"),
            broker = log_in(&mut client, async { broker }, &connect, V311.connack()) => broker,
        };
        // The relay takes no turn, so this stays in its socket.
        client.write_all(&[0; 30_000]).await.unwrap();
        relays.push(task);
        peers.extend([client, broker]);
    }
    tokio::time::pause();
    gauge.set_and_wait(percent(103)).await;
    let allocations = allocation_counter::measure(|| {
        for task in &mut relays {
            assert!(
                task.as_mut()
                    .poll(&mut Context::from_waker(Waker::noop()))
                    .is_pending()
            );
        }
    });
    assert_eq!(allocations.count_total, 0);
    gauge.set_and_wait(0).await;
    tokio::time::resume();
    for mut peer in peers {
        let read = tokio::time::timeout(Duration::from_secs(30), peer.read_u8()).await;
        assert_eq!(
            read.expect("a reset").unwrap_err().kind(),
            ErrorKind::ConnectionReset
        );
    }
    for task in relays {
        task.await;
    }
}

#[tokio::test(start_paused = true)]
async fn sockets_are_closed_well_before_smaller_connections_are_reset() {
    let (memory, gauge) = TestGauge::memory();
    gauge.set_and_wait(percent(103)).await;
    let first_stage = memory.emergency();
    assert!(!memory.may_close_sockets());
    tokio::time::advance(Duration::from_millis(200)).await;
    assert!(memory.may_close_sockets());
    tokio::time::advance(Duration::from_millis(300)).await;
    assert_eq!(memory.emergency(), first_stage);
}

#[tokio::test(start_paused = true)]
async fn a_starting_connection_is_closed_in_an_emergency_and_reported_after_it() {
    let (memory, gauge) = TestGauge::memory();
    let shared = with_memory(Setting::default().shared(), memory);
    let (mut client, mut near_client) = duplex(1);
    let start = async move { near_client.read_u8().await.ok() };
    let peer = ([10, 0, 0, 1], 1).into();
    let mut task = Box::pin(within_memory(&shared, (1, peer), Box::pin(start)));
    let mut turn = || task.as_mut().poll(&mut Context::from_waker(Waker::noop()));
    assert!(turn().is_pending());
    gauge.set_and_wait(percent(103)).await;
    assert!(turn().is_pending() && turn().is_pending());
    assert!(client.write_u8(0).await.is_err());
    gauge.set_and_wait(0).await;
    assert_eq!(turn(), Poll::Ready(None));
    assert!(has_closed(
        &shared,
        "unknown",
        "sizegate",
        "too-many-connections"
    ));
}
