//! What a connection does in one turn, and what it leaves to others.

use support::mqtt::{Version, sized_publish};
use tokio::task::yield_now;

use crate::relay::tests::harness::protocols::TestProtocol;
use crate::relay::tests::*;

/// The number of bytes that wait before the relay starts.
const FLOOD: usize = 16 << 20;

#[tokio::test(start_paused = true)]
async fn many_tiny_frames_do_not_block_other_clients() {
    let setting = Setting {
        pipe: FLOOD,
        ..Setting::default()
    };
    for protocol in TestProtocol::all() {
        let (mut bench, mut broker) = protocol.greeted(setting).await;
        let flood = protocol.traffic.repeat(FLOOD / protocol.traffic.len());
        bench.client.write_all(&flood).await.unwrap();
        let mut room = vec![0; FLOOD];
        let (mut arrived, mut turns) = (0, 0);
        while arrived < flood.len() {
            // The relay runs once each time this task yields.
            yield_now().await;
            turns += 1;
            let mut cx = Context::from_waker(std::task::Waker::noop());
            let mut read = tokio::io::ReadBuf::new(&mut room);
            if Pin::new(&mut broker)
                .poll_read(&mut cx, &mut read)
                .is_ready()
            {
                arrived += read.filled().len();
            }
        }
        assert!(turns >= FLOOD >> 20, "{}: {turns} turns", protocol.protocol);
    }
}

#[tokio::test(start_paused = true)]
async fn frames_that_were_read_together_are_written_together() {
    let (mut bench, mut broker) = Setting::default().connected(CONNECT_V5, CONNACK_V5).await;
    let refused = sized_publish(Version::V311, 0, "t", LARGE_LEN);
    simulation::WRITES.set(0);
    bench
        .client
        .write_all(&[SMALL, &refused, SMALL].concat())
        .await
        .unwrap();
    expect(&mut broker, &SMALL.repeat(2)).await;
    assert_eq!(simulation::WRITES.get(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_does_not_keep_old_rules_in_memory() {
    for protocol in TestProtocol::all() {
        let (bench, _broker) = protocol.greeted(Setting::default()).await;
        let mut policies = Vec::new();
        for _ in 0..3 {
            let next = Setting::default().settings();
            policies.push(Arc::downgrade(&next.policy));
            bench.shared.settings().replace(next);
            bench
                .shared
                .services
                .lifecycle
                .notify_connections()
                .wake_all();
            yield_now().await;
        }
        let holders: Vec<_> = policies.iter().map(|it| it.strong_count()).collect();
        assert!(
            matches!(holders[..], [0, 0, (2..)]),
            "{}: {holders:?}",
            protocol.protocol
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_drain_loses_nothing_that_a_client_sends_between_two_turns() {
    let (bench, mut broker) = Setting::default().connected(CONNECT_V5, CONNACK_V5).await;
    bench.shared.services.lifecycle.begin_drain(Duration::ZERO);
    let (mut client, mut sent) = (bench.client, 0);
    // This task wakes itself, so it runs after each turn of the relay. It sends until it sees the end of the stream.
    let sender = tokio::spawn(poll_fn(move |cx| {
        let mut client = Pin::new(&mut client);
        let mut room = [0];
        let mut read = tokio::io::ReadBuf::new(&mut room);
        if client.as_mut().poll_read(cx, &mut read).is_ready() {
            return Poll::Ready(sent);
        }
        if let Poll::Ready(written) = client.poll_write(cx, SMALL) {
            sent += written.unwrap();
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }));
    let arrived = rest(&mut broker).await;
    assert_eq!(arrived.len(), sender.await.unwrap());
    assert!(arrived.starts_with(SMALL));
}
