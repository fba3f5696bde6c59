//! Peers that are slow, stop sending, or do not read, for each protocol.

use tokio::sync::mpsc::UnboundedReceiver;

use crate::relay::tests::harness::protocols::TestProtocol;
use tokio::time::timeout;

use crate::relay::tests::*;

/// The bytes between two peers if one does not read: two pipes and one buffer.
const BETWEEN: usize = 2 * PIPE + LARGE;
const PIPE: usize = 64 * 1024;

/// Completes a handshake in which the client sends one byte a second.
async fn greet_slowly(
    protocol: &TestProtocol,
    client: &mut DuplexStream,
    brokers: &mut UnboundedReceiver<DuplexStream>,
) {
    let mut broker = None;
    for (side, bytes) in &protocol.greeting {
        if *side == Side::Client {
            for byte in bytes {
                sleep(Duration::from_secs(1)).await;
                client.write_all(&[*byte]).await.unwrap();
            }
            if broker.is_none() {
                broker = brokers.recv().await;
            }
            expect(broker.as_mut().unwrap(), bytes).await;
        } else {
            broker.as_mut().unwrap().write_all(bytes).await.unwrap();
            expect(client, bytes).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_sends_a_byte_a_second_times_out() {
    for protocol in TestProtocol::all() {
        let before = Instant::now();
        let mut bench = Setting::default().start();
        tokio::select! {
            () = greet_slowly(&protocol, &mut bench.client, &mut bench.broker) => {
                panic!("{}: the relay did not time out", protocol.protocol);
            }
            ended = &mut bench.relay => ended.unwrap(),
        }
        assert_eq!(before.elapsed(), HANDSHAKE, "{}", protocol.protocol);
        assert!(has_closed(
            &bench.shared,
            protocol.protocol,
            "client",
            "handshake-timeout"
        ));
    }
}

#[tokio::test(start_paused = true)]
async fn an_unidentified_client_that_stops_sending_times_out() {
    for protocol in TestProtocol::all() {
        let (_, first) = &protocol.greeting[0];
        for said in 0..=first.len() {
            let is_whole = said == first.len();
            if is_whole && protocol.protocol == "mqtt" {
                continue;
            }
            let before = Instant::now();
            let mut bench = Setting::default().start();
            bench.client.write_all(&first[..said]).await.unwrap();
            let mut broker = None;
            if is_whole {
                broker = bench.broker.recv().await;
                let (_, answer) = &protocol.greeting[1];
                broker.as_mut().unwrap().write_all(answer).await.unwrap();
                expect(&mut bench.client, answer).await;
            }
            bench.relay.await.unwrap();
            assert_eq!(before.elapsed(), HANDSHAKE, "{}", protocol.protocol);
            drop(broker);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn connecting_to_the_broker_does_not_count_as_handshake_time() {
    let setting = Setting {
        dial_takes: HANDSHAKE * 2,
        ..Setting::default()
    };
    for protocol in TestProtocol::all() {
        let (mut bench, mut broker) = protocol.greeted(setting).await;
        passes(&mut bench.client, &mut broker, &protocol.traffic).await;
    }
    expect_timeout_with_a_slow_broker(setting, Duration::ZERO).await;
}

#[tokio::test(start_paused = true)]
async fn waiting_for_the_broker_does_not_count_as_handshake_time() {
    expect_timeout_with_a_slow_broker(Setting::default(), HANDSHAKE * 2).await;
    // Both delays together.
    let setting = Setting {
        dial_takes: HANDSHAKE,
        ..Setting::default()
    };
    expect_timeout_with_a_slow_broker(setting, HANDSHAKE).await;
}

/// Connects a client to a slow broker and lets it stop after its first bytes. Its timeout must be as
/// long as with a fast broker.
async fn expect_timeout_with_a_slow_broker(setting: Setting, answer_takes: Duration) {
    for protocol in TestProtocol::all() {
        if protocol.protocol == "mqtt" {
            continue;
        }
        let before = Instant::now();
        let mut bench = setting.start();
        let own = HANDSHAKE / 4;
        sleep(own).await;
        let [(_, first), (_, answer), ..] = &protocol.greeting[..] else {
            panic!("a greeting has two words");
        };
        bench.client.write_all(first).await.unwrap();
        let mut broker = bench.broker.recv().await.unwrap();
        expect(&mut broker, first).await;
        sleep(answer_takes).await;
        broker.write_all(answer).await.unwrap();
        expect(&mut bench.client, answer).await;
        assert_eq!(before.elapsed(), own + HANDSHAKE * 2);
        bench.relay.await.unwrap();
        assert_eq!(before.elapsed(), HANDSHAKE * 3, "{}", protocol.protocol);
        assert!(has_closed(
            &bench.shared,
            protocol.protocol,
            "client",
            "handshake-timeout"
        ));
    }
}

#[tokio::test(start_paused = true)]
async fn accepted_clients_may_be_silent_forever() {
    for protocol in TestProtocol::all() {
        let (mut bench, mut broker) = protocol.greeted(Setting::default()).await;
        sleep(HANDSHAKE * 1_000).await;
        passes(&mut broker, &mut bench.client, &protocol.traffic).await;
        passes(&mut bench.client, &mut broker, &protocol.traffic).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_slows_the_writer_and_nothing_is_lost() {
    for protocol in TestProtocol::all() {
        for from in [Side::Client, Side::Broker] {
            let (bench, broker) = protocol.greeted(Setting::default()).await;
            let (mut writer, mut reader) = match from {
                Side::Client => (bench.client, broker),
                Side::Broker => (broker, bench.client),
            };
            let traffic = &protocol.traffic;
            let written = fill(&mut writer, traffic, 64 << 20).await;
            assert!(
                written <= BETWEEN,
                "{}: {written} bytes were taken from the {from:?}",
                protocol.protocol
            );
            let mut read = vec![0; written];
            reader.read_exact(&mut read).await.unwrap();
            assert!(
                read.chunks(traffic.len())
                    .all(|piece| traffic.starts_with(piece))
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn half_close_is_forwarded_in_both_directions() {
    for protocol in TestProtocol::all() {
        let (mut bench, mut broker) = protocol.greeted(Setting::default()).await;
        bench.client.shutdown().await.unwrap();
        let [close, answer] = &protocol.close;
        if !close.is_empty() {
            // Without a close, RabbitMQ drops unprocessed messages.
            expect(&mut broker, close).await;
            let early = timeout(LINGER / 2, broker.read(&mut [0])).await;
            assert!(
                early.is_err(),
                "{}: {early:?} before the answer",
                protocol.protocol
            );
            broker.write_all(answer).await.unwrap();
            assert_eq!(rest(&mut broker).await, NOTHING, "{}", protocol.protocol);
        } else {
            assert_eq!(rest(&mut broker).await, NOTHING);
            tokio::time::advance(LINGER * 100).await;
            passes(&mut broker, &mut bench.client, &protocol.traffic).await;
        }
        drop(broker);
        rest(&mut bench.client).await;
        bench.relay.await.unwrap();
        assert!(has_closed(
            &bench.shared,
            protocol.protocol,
            "client",
            "closed"
        ));

        let (mut bench, mut broker) = protocol.greeted(Setting::default()).await;
        broker.shutdown().await.unwrap();
        let before = Instant::now();
        assert_eq!(rest(&mut bench.client).await, NOTHING);
        passes(&mut bench.client, &mut broker, &protocol.traffic).await;
        bench.relay.await.unwrap();
        assert_eq!(before.elapsed(), LINGER, "a broker that left is gone");
        assert!(has_closed(
            &bench.shared,
            protocol.protocol,
            "broker",
            "closed"
        ));
    }
}

#[tokio::test(start_paused = true)]
async fn a_drain_waits_for_a_slow_reader_until_linger_is_over() {
    for protocol in TestProtocol::all() {
        for from in [Side::Client, Side::Broker] {
            let (mut bench, mut broker) = protocol.greeted(Setting::default()).await;
            let writer = match from {
                Side::Client => &mut bench.client,
                Side::Broker => &mut broker,
            };
            fill(writer, &protocol.traffic, 64 << 20).await;
            let before = Instant::now();
            bench.shared.services.lifecycle.begin_drain(Duration::ZERO);
            bench.relay.await.unwrap();
            assert_eq!(before.elapsed(), LINGER, "{} {from:?}", protocol.protocol);
            assert!(bench.shared.services.lifecycle.was_cut());
            assert!(has_closed(
                &bench.shared,
                protocol.protocol,
                "sizegate",
                "drain"
            ));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_never_reads_its_refusals_is_cut() {
    for protocol in TestProtocol::with_refusals() {
        let setting = Setting {
            pipe: 1_024,
            ..Setting::default()
        };
        let (mut bench, _broker) = protocol.greeted(setting).await;
        let written = fill(&mut bench.client, &protocol.refused, 64 << 20).await;
        assert!(
            written < 1 << 20,
            "{}: {written} bytes were taken",
            protocol.protocol
        );
        let before = Instant::now();
        bench.shared.services.lifecycle.begin_drain(Duration::ZERO);
        bench.relay.await.unwrap();
        assert_eq!(before.elapsed(), LINGER, "{}", protocol.protocol);
        assert!(bench.shared.services.lifecycle.was_cut());
    }
}

#[tokio::test(start_paused = true)]
async fn returns_are_omitted_only_while_their_client_does_not_read() {
    let [_, amqp] = TestProtocol::with_refusals();
    let input = [amqp.refused.repeat(2_000), amqp.traffic.clone()].concat();
    for reads in [false, true] {
        let (bench, mut broker) = amqp.greeted(Setting::default()).await;
        let (mut from_relay, mut to_relay) = tokio::io::split(bench.client);
        let reader = reads.then(|| {
            tokio::spawn(async move {
                let mut bytes = Vec::new();
                let _ = timeout(LINGER, from_relay.read_to_end(&mut bytes)).await;
                bytes.windows(4).filter(|it| it == &[0, 60, 0, 50]).count()
            })
        });
        timeout(LINGER, to_relay.write_all(&input))
            .await
            .expect("the input waits")
            .unwrap();
        expect(&mut broker, &amqp.traffic).await;
        if let Some(reader) = reader {
            assert_eq!(reader.await.unwrap(), 2_000);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_never_reads_its_close_is_cut_after_linger() {
    for protocol in TestProtocol::with_refusals() {
        let setting = Setting {
            on_oversize: OnOversize::Close,
            ..Setting::default()
        };
        let (mut bench, mut broker) = protocol.greeted(setting).await;
        // The broker's bytes fill the pipe to the client.
        fill(&mut broker, &protocol.traffic, 64 << 20).await;
        let before = Instant::now();
        bench.client.write_all(&protocol.refused).await.unwrap();
        bench.relay.await.unwrap();
        // An AMQP 0-9-1 broker has a second for its close-ok first.
        let most = LINGER + Duration::from_secs(1);
        assert!(before.elapsed() <= most, "{}", protocol.protocol);
        assert!(has_closed(
            &bench.shared,
            protocol.protocol,
            "client",
            "oversize"
        ));
    }
}

async fn passes(from: &mut DuplexStream, to: &mut DuplexStream, bytes: &[u8]) {
    from.write_all(bytes).await.unwrap();
    expect(to, bytes).await;
}
