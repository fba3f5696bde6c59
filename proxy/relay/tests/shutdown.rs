//! Several workers in one shutdown: no close returns jobs while another connection can get them.

use support::amqp091::*;
use tokio::time::timeout;

use super::*;

#[tokio::test(start_paused = true)]
async fn the_closes_wait_for_the_last_stop_or_for_their_time() {
    for (last_word, expected) in [
        (Some(cancel_ok(1, "c")), 1),
        (None, 1),
        (Some(heartbeat()), 2),
    ] {
        let shared = Setting::default().shared();
        let mut quick = connect(&shared, consume(1, "c", false, true), delivered(10, "c", 1)).await;
        let mut slow = connect(&shared, consume(1, "c", false, true), heartbeat()).await;
        let polling = connect(&shared, get(1, false), Message::on(1, 10).got(1)).await;
        let _sender = connect(&shared, published(10), heartbeat()).await;
        let begin = Instant::now();
        shared.services.lifecycle.begin_drain(10 * LINGER);
        for (bench, broker) in [&mut quick, &mut slow] {
            expect(broker, &cancel(1, "c", false)).await;
            assert_eq!(rest(&mut bench.client).await, NOTHING);
            bench.client.shutdown().await.unwrap();
        }
        assert_eq!(begin.elapsed(), Duration::ZERO, "no client waits");
        quick.1.write_all(&cancel_ok(1, "c")).await.unwrap();
        let mut holders = [quick, polling];
        for (_, broker) in &mut holders {
            let early = timeout(Duration::from_millis(500), broker.read_u8()).await;
            assert!(early.is_err(), "{early:?}");
        }
        match last_word {
            Some(frame) => slow.1.write_all(&frame).await.unwrap(),
            None => drop(slow),
        }
        for (mut bench, mut broker) in holders {
            expect(&mut broker, &close(200, "sizegate is shutting down")).await;
            assert_eq!(begin.elapsed().as_secs(), expected);
            broker.write_all(&close_ok()).await.unwrap();
            broker.shutdown().await.unwrap();
            bench.client.shutdown().await.unwrap();
            assert_eq!(bench.ended().await, Duration::ZERO);
        }
        assert!(!shared.services.lifecycle.was_cut());
    }
}

#[tokio::test(start_paused = true)]
async fn a_close_waits_briefly_for_that_of_a_sole_consumer_but_not_for_its_upload() {
    for (last_words, expected) in [(heartbeat(), 300), (Message::on(1, 10).publish_head(), 0)] {
        let shared = Setting::default().shared();
        let (mut sole, mut its_broker) =
            connect(&shared, consume(1, "c", false, true), delivered(10, "c", 1)).await;
        sole.client.write_all(&last_words).await.unwrap();
        expect(&mut its_broker, &last_words).await;
        let (_other, mut broker) =
            connect(&shared, consume(1, "c", false, true), heartbeat()).await;
        let begin = Instant::now();
        shared.services.lifecycle.begin_drain(10 * LINGER);
        expect(&mut broker, &cancel(1, "c", false)).await;
        let crossing = [delivered(10, "c", 1), cancel_ok(1, "c")].concat();
        broker.write_all(&crossing).await.unwrap();
        expect(&mut broker, &close(200, "sizegate is shutting down")).await;
        assert_eq!(begin.elapsed().as_millis(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_only_consumer_of_a_queue_waits_only_a_moment_for_a_worker_that_does_not_stop() {
    let of_another_queue = method(1, (60, 20), &[b"\0\0\x05other\x01c\x08\0\0\0\0"]);
    for (request, expected) in [
        (of_another_queue, 50),
        (consume(1, "c", false, true), 2_000),
    ] {
        let shared = Setting::default().shared();
        let (_sole, mut its_broker) =
            connect(&shared, consume(1, "c", false, true), delivered(10, "c", 1)).await;
        let (_busy, mut broker) = connect(&shared, request, heartbeat()).await;
        let begin = Instant::now();
        shared.services.lifecycle.begin_drain(10 * LINGER);
        expect(&mut broker, &cancel(1, "c", false)).await;
        expect(&mut its_broker, &close(200, "sizegate is shutting down")).await;
        // A timer is rounded up to the next millisecond.
        assert!((expected..=expected + 1).contains(&begin.elapsed().as_millis()));
    }
}

#[tokio::test(start_paused = true)]
async fn the_subscriber_of_an_exclusive_queue_gets_events_after_its_last_acknowledgement() {
    let shared = Setting::default().shared();
    let exclusive = method(1, (50, 10), &[b"\0\0\x03own\x14\0\0\0\0"]);
    let subscribe = method(1, (60, 20), &[b"\0\0\x03own\x01c\x08\0\0\0\0"]);
    let (mut bench, mut broker) = connect(
        &shared,
        [exclusive, subscribe].concat(),
        delivered(10, "c", 1),
    )
    .await;
    shared.services.lifecycle.begin_drain(10 * LINGER);
    assert!(timeout(LINGER, bench.client.read_u8()).await.is_err());
    for tag in 1..39 {
        let (done, event) = (ack(tag, false), delivered(10, "c", tag + 1));
        log_in(&mut bench.client, async { &mut broker }, &done, &event).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_sole_consumer_that_also_shares_a_queue_waits_for_the_other_workers() {
    let shared = Setting::default().shared();
    let private = method(1, (60, 20), &[b"\0\0\x03own\x01p\x08\0\0\0\0"]);
    let consumers = [consume(1, "c", false, true), private].concat();
    let jobs = [delivered(10, "c", 1), delivered(10, "p", 2)].concat();
    let (_both, mut broker) = connect(&shared, consumers, jobs).await;
    let _busy = connect(&shared, consume(1, "c", false, true), delivered(10, "c", 1)).await;
    let begin = Instant::now();
    shared.services.lifecycle.begin_drain(10 * LINGER);
    expect(&mut broker, &cancel(1, "c", false)).await;
    broker.write_all(&cancel_ok(1, "c")).await.unwrap();
    expect(&mut broker, &close(200, "sizegate is shutting down")).await;
    assert_eq!(begin.elapsed().as_secs(), 2);
}

/// A client with an open channel that has made this request and got this answer, and the broker's end.
async fn connect(shared: &Arc<Relay>, request: Vec<u8>, answer: Vec<u8>) -> (Bench, DuplexStream) {
    let bench = Setting::default().join(Arc::clone(shared));
    let (mut bench, mut broker) = bench.connected(HEADER, &bare_start()).await;
    for (request, answer) in [
        (start_ok("alice", "secret", "billing"), tune_with(0, 0)),
        ([tune_ok_with(0, 0), open("prod")].concat(), open_ok()),
        (channel_open(1), channel_open_ok(1)),
        (request, answer),
    ] {
        log_in(&mut bench.client, async { &mut broker }, &request, &answer).await;
    }
    (bench, broker)
}
