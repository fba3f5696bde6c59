//! What only a clock can show about rates.

use policy::{Policy, PolicySpec, Quota, QuotaKind};
use support::mqtt::{Connect, DISCONNECT, PINGREQ, PINGRESP, Version, sized_publish};

use crate::relay::tests::closing::losses::lost_bytes;
use crate::relay::tests::*;
use crate::services::memory::Memory;

/// A sizegate whose clients share this amount in a period.
pub(in crate::relay) fn with_rate(
    kind: QuotaKind,
    amount: u64,
    period: Duration,
    mode: Mode,
) -> Arc<Relay> {
    let quota = Quota {
        kind,
        amount,
        period,
        rule: "--rate".into(),
    };
    let none = || Limit::new(ByteSize(0), "");
    let spec = PolicySpec {
        mode,
        quotas: vec![quota],
        ..PolicySpec::new(none(), none())
    };
    let shared = Setting::default().shared();
    shared
        .settings()
        .replace(Settings::new(Policy::compile(&spec)));
    shared
}

/// A client with a Keep Alive of 60 s, and the end of its broker.
pub(in crate::relay::tests) async fn tenant(shared: &Arc<Relay>) -> (Bench, DuplexStream) {
    let connect = Connect::new(Version::V311, "").with_keep_alive(60);
    let bench = Setting::default().join(Arc::clone(shared));
    bench.connected(&connect, CONNACK_V311).await
}

/// The whole seconds that a new client needs for its login, and for its first message.
async fn waits(shared: &Arc<Relay>) -> [u64; 2] {
    let start = Instant::now();
    let (mut bench, mut broker) = tenant(shared).await;
    let login = start.elapsed().as_secs();
    bench.client.write_all(SMALL).await.unwrap();
    while broker.read_u16().await.unwrap() == 0xC000 {}
    [login, start.elapsed().as_secs() - login]
}

fn events(shared: &Relay, event: &str) -> u64 {
    let counts = shared.services.metrics.throttled_by_rule();
    counts["--rate"].get(event).copied().unwrap_or(0)
}

const SECOND: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn ten_connections_share_one_rate_evenly() {
    let shared = with_rate(QuotaKind::Messages, 10, SECOND / 10, Mode::Enforce);
    let mut all = Vec::new();
    for _ in 0..10 {
        all.push(tenant(&shared).await);
    }
    for (bench, _) in &mut all {
        bench.client.write_all(&SMALL.repeat(1_000)).await.unwrap();
    }
    sleep(Duration::from_millis(10_005)).await;
    let mut counts = Vec::new();
    for (_, broker) in &mut all {
        counts.push(broker.read(&mut [0; 9_000]).await.unwrap() / SMALL.len());
    }
    assert_eq!(counts.iter().sum::<usize>(), 1_010, "{counts:?}");
    assert!(
        counts.iter().all(|it| (99..=111).contains(it)),
        "{counts:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn both_sides_get_signs_of_life_when_the_read_ahead_is_full() {
    let shared = with_rate(QuotaKind::Messages, 1, 600 * SECOND, Mode::Enforce);
    let shared = with_memory(shared, Memory::unlimited(Some(2 << 20)));
    let (bench, mut broker) = tenant(&shared).await;
    let (mut from_relay, mut to_relay) = tokio::io::split(bench.client);
    tokio::spawn(async move { to_relay.write_all(&large().repeat(4_000)).await });
    expect(&mut broker, &large()).await;
    for _ in 0..3 {
        let start = Instant::now();
        expect(&mut broker, &PINGREQ).await;
        expect(&mut from_relay, &PINGRESP).await;
        assert!(start.elapsed() < 60 * SECOND);
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_pauses_before_its_connect_is_answered_like_paho_java() {
    for (pause, expected) in [(0, 15), (300, 117)] {
        let shared = with_rate(QuotaKind::Messages, 1, 600 * SECOND, Mode::Enforce);
        let bench = Setting::default().join(with_memory(shared, Memory::unlimited(Some(2 << 20))));
        sleep(Duration::from_millis(pause)).await;
        let connect = Connect::new(Version::V311, "c").with_keep_alive(60);
        let (bench, _broker) = bench.connected(&connect, CONNACK_V311).await;
        let (mut from_relay, mut to_relay) = tokio::io::split(bench.client);
        tokio::spawn(async move { to_relay.write_all(&large().repeat(4_000)).await });
        let start = Instant::now();
        expect(&mut from_relay, &PINGRESP).await;
        assert_eq!(start.elapsed().as_secs(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_is_debt_which_holds_logins_beyond_a_minute_and_ends_at_two() {
    for (messages, expected) in [(41, [0, 40]), (81, [20, 60])] {
        let shared = with_rate(QuotaKind::Messages, 1, SECOND, Mode::Enforce);
        let (mut bench, mut broker) = tenant(&shared).await;
        bench
            .client
            .write_all(&SMALL.repeat(messages))
            .await
            .unwrap();
        drop(bench.client);
        let start = Instant::now();
        assert_eq!(rest(&mut broker).await, SMALL.repeat(messages));
        assert_eq!(start.elapsed(), Duration::ZERO);
        assert_eq!(waits(&shared).await, [expected[0], expected[1] + 1]);
        assert_eq!(events(&shared, "ended-delayed"), 0);
    }
    let shared = with_rate(QuotaKind::Messages, 1, SECOND, Mode::Enforce);
    let (mut bench, mut broker) = tenant(&shared).await;
    // A DISCONNECT shows that the client has left, although its socket is open.
    let backlog = [&SMALL.repeat(1_000)[..], &DISCONNECT].concat();
    bench.client.write_all(&backlog).await.unwrap();
    expect(&mut broker, &backlog).await;
    sleep(50 * SECOND).await;
    assert_eq!(waits(&shared).await, [10, 61]);
}

#[tokio::test(start_paused = true)]
async fn only_the_bytes_of_messages_that_have_passed_are_charged() {
    let shared = with_rate(QuotaKind::Bytes, 2_000, SECOND, Mode::Enforce);
    let (mut bench, mut broker) = tenant(&shared).await;
    let abandoned = [b"\x30\x80\x80\x7F\0\x01t", &[0; 1_000][..]].concat();
    let input = [PINGREQ.repeat(10_000), abandoned].concat();
    bench.client.write_all(&input).await.unwrap();
    drop(bench.client);
    assert_eq!(rest(&mut broker).await, input);
    assert_eq!(waits(&shared).await, [0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_backlog_is_lost_when_its_broker_has_closed() {
    let shared = with_rate(QuotaKind::Messages, 1, SECOND, Mode::Enforce);
    let (mut bench, mut broker) = tenant(&shared).await;
    bench.client.write_all(&SMALL.repeat(10)).await.unwrap();
    sleep(SECOND / 10).await;
    broker.shutdown().await.unwrap();
    let arrived = rest(&mut broker).await.len();
    bench.relay.await.unwrap();
    assert!(arrived <= 2 * SMALL.len(), "{arrived} bytes");
    assert_eq!(lost_bytes(&shared, "send"), 10 * SMALL.len() - arrived);
}

/// The broker reads on until the client has answered its close, but discards the messages.
#[tokio::test(start_paused = true)]
async fn a_backlog_behind_the_close_of_a_broker_is_reported() {
    let shared = with_rate(QuotaKind::Messages, 1, SECOND, Mode::Enforce);
    let amqp = TestProtocol::amqp091();
    let bench = Setting::default().join(Arc::clone(&shared));
    let (mut bench, mut broker) = amqp.greet(bench).await;
    let ([close, close_ok], message) = (&amqp.close, &amqp.refused);
    bench.client.write_all(&message.repeat(10)).await.unwrap();
    expect(&mut broker, message).await;

    broker.write_all(close).await.unwrap();
    expect(&mut bench.client, close).await;
    bench.client.write_all(close_ok).await.unwrap();
    drop(bench.client);
    rest(&mut broker).await;
    drop(broker);
    bench.relay.await.unwrap();

    assert_eq!(events(&shared, "ended-delayed"), 1);
}

#[tokio::test(start_paused = true)]
async fn a_full_read_ahead_keeps_reading_and_reports_what_may_be_lost() {
    let shared = with_rate(QuotaKind::Messages, 20, SECOND, Mode::Enforce);
    let shared = with_memory(shared, Memory::unlimited(Some(1 << 20)));
    let (mut bench, mut broker) = tenant(&shared).await;
    tokio::spawn(async move { rest(&mut broker).await });
    let message = sized_publish(Version::V311, 0, "t", LARGE_LEN);
    let stream = message.repeat(4_000);
    let mut taken = fill(&mut bench.client, &stream, stream.len()).await;
    assert_eq!(events(&shared, "full"), 1);
    for _ in 0..30 {
        sleep(SECOND * 3 / 4).await;
        let more = fill(&mut bench.client, &stream[taken..], stream.len()).await;
        assert!(more >= 10_000, "{more} bytes");
        taken += more;
    }
    drop(bench.client);
    bench.relay.await.unwrap();
    assert_eq!(events(&shared, "ended-delayed"), 1);
}

/// The message of 80 kB would take 80 s.
#[tokio::test(start_paused = true)]
async fn a_message_that_a_full_read_ahead_cuts_off_only_holds_logins() {
    let shared = with_rate(QuotaKind::Bytes, 1_000, SECOND, Mode::Enforce);
    let shared = with_memory(shared, Memory::unlimited(Some(0)));
    let (mut bench, mut broker) = tenant(&shared).await;
    let input = [&large()[..], b"\x30\x80\x80\x7F\0\x01t", &[0; 80_000]].concat();
    tokio::spawn(async move { bench.client.write_all(&input).await });
    assert!(rest(&mut broker).await.len() > 80_000);
    assert_eq!(waits(&shared).await, [20, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_client_may_wait_for_its_delayed_message_in_silence() {
    let shared = with_rate(QuotaKind::Messages, 1, 600 * SECOND, Mode::Enforce);
    assert_eq!(
        [waits(&shared).await, waits(&shared).await],
        [[0, 0], [0, 600]]
    );
}

#[tokio::test(start_paused = true)]
async fn a_reload_without_the_limit_lets_all_held_clients_in() {
    let shared = with_rate(QuotaKind::Connections, 1, SECOND, Mode::Enforce);
    let _first = tenant(&shared).await;
    let reload = async {
        sleep(2 * SECOND).await;
        shared.settings().replace(Setting::default().settings());
        shared.services.lifecycle.notify_connections().wake_all();
    };
    // The first client gives up its place at the reload, so one more would fit even under the old limit.
    let start = Instant::now();
    let _both = tokio::join!(tenant(&shared), tenant(&shared), reload);
    assert_eq!(start.elapsed().as_secs(), 2);
}
