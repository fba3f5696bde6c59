//! Rates that refuse, over time.

use crate::relay::tests::harness::script::{SECOND, Script, with_rules};
use crate::relay::tests::*;

#[tokio::test(start_paused = true)]
async fn a_flooder_gets_its_burst_and_its_rate_also_with_changing_ids() {
    let shared = with_rules("--rate 10msg/s\n--on-excess refuse");
    let mut arrived = 0;
    for second in 0..20 {
        let mut client = Script::Mqtt.log_in(&shared, &format!("id-{second}")).await;
        for _ in 0..100 {
            client.send(10).await;
            sleep(SECOND / 100).await;
        }
        drop(client.bench.client);
        arrived += rest(&mut client.broker).await.len();
    }
    assert_eq!(arrived / Script::Mqtt.message(0).len(), 10 + 199);
}

#[tokio::test(start_paused = true)]
async fn a_client_within_its_rate_loses_nothing() {
    for script in Script::PROTOCOLS {
        let shared = with_rules("--rate 3msg/s\n--on-excess refuse");
        let mut client = script.log_in(&shared, "steady").await;
        for _ in 0..30 {
            let burst = client.send(3).await;
            expect(&mut client.broker, &burst).await;
            sleep(SECOND).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_refusing_rate_saves_its_unused_allowance_for_a_minute() {
    // The seconds of a pause, whether the client is away meanwhile, and how many of 2,000 messages then pass.
    for (pause, is_away, expected) in [
        (0, false, 9),
        (25, false, 259),
        (3_600, false, 610),
        (25, true, 259),
        (500, true, 610),
        (3_600, true, 10),
    ] {
        let shared = with_rules("--rate 10msg/s\n--on-excess refuse");
        // The age of the process must not count as a saving.
        sleep(100 * SECOND).await;
        let mut client = Some(Script::Mqtt.log_in(&shared, "meter").await);
        client.as_mut().unwrap().publish().await;
        client.take_if(|_| is_away);
        sleep(pause * SECOND).await;

        let mut client = match client {
            Some(client) => client,
            None => Script::Mqtt.log_in(&shared, "meter").await,
        };
        let mut broker = client.broker;
        let arrived = tokio::spawn(async move { rest(&mut broker).await.len() });
        let batch = Script::Mqtt.message(0).repeat(2_000);
        client.bench.client.write_all(&batch).await.unwrap();
        drop(client.bench.client);
        let arrived = arrived.await.unwrap() / Script::Mqtt.message(0).len();
        assert_eq!(arrived, expected, "{pause} s, {is_away}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_flooder_takes_no_credit_for_which_a_neighbour_waits() {
    let shared = with_rules("--rate 10msg/s\n--on-excess client:flooder=refuse");
    let mut neighbour = Script::Mqtt.log_in(&shared, "neighbour").await;
    let mut flooder = Script::Mqtt.log_in(&shared, "flooder").await;
    tokio::spawn(async move {
        loop {
            flooder.send(2).await;
            sleep(SECOND / 1_000).await;
        }
    });

    sleep(SECOND).await;
    let (start, batch) = (Instant::now(), neighbour.send(50).await);
    expect(&mut neighbour.broker, &batch).await;
    assert!(
        start.elapsed() <= 5 * SECOND + SECOND / 10,
        "{:?}",
        start.elapsed()
    );
}

#[tokio::test(start_paused = true)]
async fn a_delayed_neighbour_costs_a_refusing_client_no_message() {
    let shared = with_rules("--rate 20msg/s\n--on-excess client:sensor=refuse");
    let mut backup = Script::Mqtt.log_in(&shared, "backup").await;
    let mut sensor = Script::Mqtt.log_in(&shared, "sensor").await;
    backup.send(200).await;
    for _ in 0..8 {
        sleep(SECOND).await;
        let arrived = tokio::time::timeout(SECOND, sensor.publish()).await;
        assert!(arrived.is_ok(), "a reading was refused");
    }
}

#[tokio::test(start_paused = true)]
async fn a_turn_reports_only_a_few_hundred_messages_of_a_flood() {
    for (script, mode) in Script::PROTOCOLS
        .into_iter()
        .flat_map(|it| [(it, ""), (it, "--dry-run")])
    {
        let shared = with_rules(&format!("--rate 1msg/s\n--on-excess refuse\n{mode}"));
        let flooder = script.log_in(&shared, "flooder").await;
        let (mut answers, mut client) = tokio::io::split(flooder.bench.client);
        let mut broker = flooder.broker;
        let flood = Vec::from_iter((0..MESSAGES).flat_map(|number| script.message(number)));
        tokio::spawn(async move { client.write_all(&flood).await });
        tokio::spawn(async move { answers.read_to_end(&mut Vec::new()).await });
        tokio::spawn(async move { rest(&mut broker).await });

        let (reported, most) = count_reports(&shared).await;
        assert!(
            reported > 4_000 && most < 600,
            "{script:?} {mode}: {most} of {reported}"
        );
    }
}

/// A broker drops the compliant messages too if their subscriber falls behind.
#[tokio::test(start_paused = true)]
async fn oversized_deliveries_do_not_shorten_the_turns_of_their_subscriber() {
    let shared = with_rules("--max-receive-size 16");
    let mut subscriber = Script::Mqtt.log_in(&shared, "subscriber").await;
    let delivery = support::mqtt::sized_publish(support::mqtt::Version::V311, 0, "t", 40);
    let backlog = delivery.repeat(MESSAGES as usize);
    tokio::spawn(async move {
        subscriber.broker.write_all(&backlog).await.unwrap();
        rest(&mut subscriber.broker).await;
    });

    let (reported, most) = count_reports(&shared).await;
    assert!(
        reported == u64::from(MESSAGES) && most > 1_000,
        "{most} of {reported}"
    );
}

/// Runs the relay. Returns the number of reported messages, and the largest number in one turn.
async fn count_reports(shared: &Relay) -> (u64, u64) {
    let (mut reported, mut most) = (0, 0);
    for _ in 0..MESSAGES {
        // The relay runs once each time this task yields.
        tokio::task::yield_now().await;
        let records = shared.services.refusals.records().list().records;
        let now: u64 = records.iter().map(|record| record.messages).sum();
        most = most.max(now - reported);
        reported = now;
    }
    (reported, most)
}

const MESSAGES: u32 = 5_000;
