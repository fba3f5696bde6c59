//! What only a clock can show about rates.

use gate::policy::{Quota, QuotaKind, Quotas};

use super::*;

/// Clients with a Keep Alive of 4 s that share a number of messages in a period, and the ends of their broker.
async fn tenants(count: usize, amount: u64, period: Duration) -> Vec<(Bench, DuplexStream)> {
    let quota = Quota {
        kind: QuotaKind::Messages,
        selectors: Vec::new(),
        amount,
        period,
        rule: "--rate".into(),
    };
    let none = || Limit::new(ByteSize(0), "");
    let policy = Policy::new(none(), none(), OnOversize::Reject, Mode::Enforce);
    let shared = Setting::default().shared();
    shared.settings.replace(Settings::new(
        policy.with_quotas(Quotas::new(vec![quota], &[])),
    ));
    let connect = b"\x10\x0C\0\x04MQTT\x04\x02\0\x04\0\0";
    let mut all = Vec::new();
    for _ in 0..count {
        let mut bench = Setting::default().join(Arc::clone(&shared));
        bench.client.write_all(connect).await.unwrap();
        let mut broker = bench.broker.recv().await.unwrap();
        expect(&mut broker, connect).await;
        broker.write_all(CONNACK_V311).await.unwrap();
        expect(&mut bench.client, CONNACK_V311).await;
        all.push((bench, broker));
    }
    all
}

#[tokio::test(start_paused = true)]
async fn ten_connections_share_one_rate_evenly() {
    let mut all = tenants(10, 10, Duration::from_millis(100)).await;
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
    let (mut bench, mut broker) = tenants(1, 1, Duration::from_secs(60)).await.remove(0);
    let taken = fill(&mut bench.client, &large(), 4 << 20).await;
    assert!(taken < 2 << 20, "{taken} bytes were read");
    expect(&mut broker, &large()).await;
    for _ in 0..3 {
        let start = Instant::now();
        expect(&mut broker, &[0xC0, 0]).await;
        expect(&mut bench.client, &[0xD0, 0]).await;
        assert!(start.elapsed() < Duration::from_secs(4));
    }
}
