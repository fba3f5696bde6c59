//! Who pays for a backlog that has passed at once. All clients here share one rate, one user and one address.

use gate::policy::QuotaKind;
use peers::amqp091::words;
use support::mqtt::{Connect, Version};
use tokio::task::JoinSet;

use super::*;

#[tokio::test(start_paused = true)]
async fn a_departure_delays_only_the_client_that_returns() {
    for id in ["flooder", ""] {
        let shared = with_rate(QuotaKind::Messages, 10, SECOND, Mode::Enforce);
        let mut connected = [
            log_in_as(&shared, "neighbour").await,
            log_in_as(&shared, "").await,
        ];
        burst(&shared, id, 5_000).await;
        // A reload must not hand the debt to the connected clients either.
        shared.services.lifecycle.notify_connections().wake_all();

        let start = Instant::now();
        let mut newcomer = log_in_as(&shared, "newcomer").await;
        for client in connected.iter_mut().chain([&mut newcomer]) {
            publish(client).await;
        }
        assert!(start.elapsed() < SECOND / 2, "{id}: {:?}", start.elapsed());

        // While it waits for its debt, it keeps no other client from the rate.
        sleep(40 * SECOND).await;
        let mut returned = log_in_as(&shared, id).await;
        assert_eq!(start.elapsed().as_secs(), 60, "{id}");
        let neighbour = async {
            sleep(SECOND).await;
            for _ in 0..30 {
                publish(&mut newcomer).await;
            }
            assert_eq!(start.elapsed().as_secs(), 63, "{id}");
        };
        tokio::join!(publish(&mut returned), neighbour);
        assert_eq!(start.elapsed().as_secs(), 120, "{id}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_messages_of_delayed_neighbours_make_no_loop_of_one_departure() {
    let shared = with_rate(QuotaKind::Messages, 10, SECOND, Mode::Enforce);
    let (mut flooder, mut its_broker) = log_in_as(&shared, "flooder").await;
    let flood = SMALL.repeat(5_000);
    flooder.client.write_all(&flood).await.unwrap();
    for number in 0..100 {
        burst(&shared, &format!("neighbour-{number}"), 2).await;
        sleep(SECOND / 2).await;
    }
    drop(flooder.client);
    rest(&mut its_broker).await;

    let start = Instant::now();
    publish(&mut log_in_as(&shared, "newcomer").await).await;
    assert!(start.elapsed() < SECOND / 2);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_keeps_the_rate_adds_nothing_to_a_loop_when_it_leaves() {
    let shared = with_rate(QuotaKind::Messages, 10, SECOND, Mode::Enforce);
    let wave = async || {
        for number in 0..12 {
            burst(&shared, &format!("device-{number}"), 25).await;
        }
    };
    wave().await;
    let mut steady = log_in_as(&shared, "steady").await;
    for _ in 0..600 {
        publish(&mut steady).await;
        sleep(SECOND / 4).await;
    }

    wave().await;
    let (bench, broker) = steady;
    drop((bench.client, broker));
    bench.relay.await.unwrap();

    let start = Instant::now();
    log_in_as(&shared, "newcomer").await;
    assert!(start.elapsed() < SECOND / 2, "{:?}", start.elapsed());
}

/// Its address has a loop's debt, but too little to hold logins.
#[tokio::test(start_paused = true)]
async fn brief_clients_without_a_backlog_do_not_keep_the_debt_of_their_address_alive() {
    let shared = with_rate(QuotaKind::Messages, 10, SECOND, Mode::Enforce);
    for minute in 0..5 {
        burst(&shared, "first-job", 300).await;
        burst(&shared, "second-job", 200).await;

        let start = Instant::now();
        for number in 0..60 {
            sleep(SECOND).await;
            let mut request = log_in_as(&shared, &format!("web-{number}")).await;
            for _ in 0..9 {
                publish(&mut request).await;
            }
            let (bench, broker) = request;
            drop((bench.client, broker));
            bench.relay.await.unwrap();
        }
        assert_eq!(start.elapsed().as_secs(), 60, "in minute {minute}");
    }
}

/// Each worker is slower than the rate, so its own debt stays small.
#[tokio::test(start_paused = true)]
async fn a_pool_that_cancels_after_each_job_gets_at_most_twice_its_rate_and_holds_no_login() {
    const TIME: u32 = 300;
    for connects_for_each_job in [false, true] {
        let shared = with_rate(QuotaKind::Messages, 5, SECOND, Mode::Enforce);
        let start = Instant::now();
        let mut pool = JoinSet::new();
        for _ in 0..12 {
            let shared = Arc::clone(&shared);
            pool.spawn(async move {
                let (mut worker, mut messages) = (amqp_worker(&shared).await, 0);
                while start.elapsed() < TIME * SECOND {
                    sleep(SECOND).await;
                    publish_and_cancel(&mut worker, 3).await;
                    messages += 3;
                    if connects_for_each_job {
                        worker = amqp_worker(&shared).await;
                    }
                }
                messages
            });
        }

        while start.elapsed() < TIME * SECOND {
            sleep(SECOND).await;
            let login = Instant::now();
            amqp_worker(&shared).await;
            assert_eq!(login.elapsed(), Duration::ZERO, "{:?}", start.elapsed());
        }

        // The pool may be 50 s ahead, and each worker finishes its last job.
        let messages: u32 = pool.join_all().await.into_iter().sum();
        let expected = 5 * TIME..=5 * (2 * TIME + 60);
        assert!(expected.contains(&messages), "{messages}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_cancel_of_a_worker_does_not_wait_for_the_cancels_of_others() {
    let shared = with_rate(QuotaKind::Messages, 5, SECOND, Mode::Enforce);
    let mut workers = Vec::new();
    for _ in 0..12 {
        workers.push(amqp_worker(&shared).await);
    }

    let start = Instant::now();
    for worker in &mut workers {
        publish_and_cancel(worker, 50).await;
    }
    assert_eq!(start.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_flooder_makes_no_cancel_of_a_slower_neighbour_wait() {
    let shared = with_rate(QuotaKind::Messages, 5, SECOND, Mode::Enforce);
    let mut neighbour = amqp_worker(&shared).await;
    let (mut flooder, mut its_broker) = log_in_as(&shared, "flooder").await;
    let flood = SMALL.repeat(5_000);
    flooder.client.write_all(&flood).await.unwrap();
    tokio::spawn(async move { rest(&mut its_broker).await });

    for _ in 0..20 {
        sleep(20 * SECOND).await;
        let start = Instant::now();
        publish_and_cancel(&mut neighbour, 60).await;
        assert_eq!(start.elapsed(), Duration::ZERO);
    }
}

/// One client may be ahead of its rate by a minute and a burst. A burst of any size counts for at most two minutes.
#[tokio::test(start_paused = true)]
async fn a_loop_of_bursts_gains_nothing_by_new_ids() {
    const TIME: usize = 290;
    for messages in [15, 100, 700, 5_000] {
        for changes_id in [false, true] {
            let mut shared = with_rate(QuotaKind::Messages, 10, SECOND, Mode::Enforce);
            Arc::get_mut(&mut shared).unwrap().flags.connect_timeout = 600 * SECOND;
            let (start, mut bursts) = (Instant::now(), 0);
            loop {
                let id = format!("id-{}", bursts * usize::from(changes_id));
                burst(&shared, &id, messages).await;
                if start.elapsed() > TIME as u32 * SECOND {
                    break;
                }
                bursts += 1;
                sleep(SECOND / 200).await;
            }

            let most = match messages {
                ..1_200 => (TIME + 62) * 10 / messages + 1,
                _ => TIME / 60 + 1,
            };
            assert!(
                (most / 2..=most).contains(&bursts),
                "{bursts} bursts of {messages}, {changes_id}"
            );
        }
    }
}

/// Its address pays its debt off while it stays, so that time must not count twice.
#[tokio::test(start_paused = true)]
async fn a_loop_gains_little_by_staying_a_moment() {
    let mut shared = with_rate(QuotaKind::Messages, 10, SECOND, Mode::Enforce);
    Arc::get_mut(&mut shared).unwrap().flags.connect_timeout = 600 * SECOND;
    let (start, mut bursts) = (Instant::now(), 0);
    while start.elapsed() < 300 * SECOND {
        let (mut bench, mut broker) = log_in_as(&shared, &format!("id-{bursts}")).await;
        bench.client.write_all(&SMALL.repeat(100)).await.unwrap();
        sleep(4 * SECOND).await;
        drop(bench.client);
        rest(&mut broker).await;
        drop(broker);
        bench.relay.await.unwrap();
        bursts += 1;
    }

    // The rate allows 30, and a minute of debt six more. The loop shows only after its first bursts.
    assert!((30..=42).contains(&bursts), "{bursts}");
}

/// A client whose broker has accepted it, and the broker's end.
async fn log_in_as(shared: &Arc<Relay>, id: &str) -> (Bench, DuplexStream) {
    let connect = Connect::new(Version::V311, id).encode();
    let bench = Setting::default().join(Arc::clone(shared));
    bench.connected(&connect, CONNACK_V311).await
}

/// An AMQP 0-9-1 client without a connection name, and the broker's end.
async fn amqp_worker(shared: &Arc<Relay>) -> (Bench, DuplexStream) {
    let bench = Setting::default().join(Arc::clone(shared));
    protocols::TestProtocol::amqp091().greet(bench).await
}

/// Waits until the messages and the cancel behind them have reached the broker.
async fn publish_and_cancel((bench, broker): &mut (Bench, DuplexStream), messages: usize) {
    let frames = [
        words::publish(10).repeat(messages),
        words::cancel(1, "c", false),
    ];
    let frames = frames.concat();
    bench.client.write_all(&frames).await.unwrap();
    expect(broker, &frames).await;
}

/// Waits until one message has reached the broker.
async fn publish((bench, broker): &mut (Bench, DuplexStream)) {
    bench.client.write_all(SMALL).await.unwrap();
    // A delayed client's broker gets pings.
    while broker.read_u16().await.unwrap() == 0xC000 {}
    expect(broker, &SMALL[2..]).await;
}

/// A client logs in, sends messages and leaves. All of them arrive.
async fn burst(shared: &Arc<Relay>, id: &str, messages: usize) {
    let (mut bench, mut broker) = log_in_as(shared, id).await;
    let bytes = SMALL.repeat(messages);
    bench.client.write_all(&bytes).await.unwrap();
    drop(bench.client);
    assert_eq!(rest(&mut broker).await, bytes);
    drop(broker);
    bench.relay.await.unwrap();
}

const SECOND: Duration = Duration::from_secs(1);
