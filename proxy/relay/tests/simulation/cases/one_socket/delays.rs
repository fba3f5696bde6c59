//! The broker learns of a client's end at most a stated time later than over one socket.

use super::*;

#[tokio::test(start_paused = true)]
async fn an_amqp_broker_is_reset_soon_after_its_client_has_died_with_a_backlog() {
    let ends = [End::ClientResets, End::ClientExits];
    for case in amqp_cases(ends).chain(ends.into_iter().flat_map(unknown_cases)) {
        let mut times = Vec::new();
        for way in [Way::Direct, Way::Relayed] {
            let mut play = case.play(way).await;
            play.publish(SMALL_SIZE).await;
            play.end().await;

            let died = Instant::now();
            while !play.line.broker.is_reset() && died.elapsed() < 2 * LINGER {
                play.flood(TICK).await;
            }
            times.push(died.elapsed());
        }
        assert!(times[1] <= times[0] + MAX_DELAY, "{case:?}: {times:?}");
    }
}

/// Like RabbitMQ, the broker reads nothing until it has written its backlog. That takes most of the time.
#[tokio::test(start_paused = true)]
async fn an_mqtt_broker_that_is_behind_soon_reads_the_last_message_and_the_end() {
    let all = [End::ClientResets, End::ClientExits, End::Drain].into_iter();
    for case in all.flat_map(cases).filter(|case| case.protocol == "mqtt") {
        let mut times = Vec::new();
        for way in [Way::Direct, Way::Relayed] {
            let mut play = case.play(way).await;
            play.line.client.reads = false;
            play.line.broker.reads = false;
            for _ in 0..500 {
                play.deliver(4_000);
            }
            let last = play.publish(SMALL_SIZE).await;
            play.end().await;
            play.line.client.reads = true;

            let ended = Instant::now();
            while !play.line.broker.has_seen_the_end() && ended.elapsed() < 2 * LINGER {
                play.line.broker.reads = play.line.broker.may_send();
                play.line.run(TICK).await;
            }
            times.push(ended.elapsed());
            assert!(
                way == Way::Direct || play.line.broker.has_heard(&last),
                "{case:?}"
            );
        }
        assert!(times[1] <= times[0] + MAX_DELAY, "{case:?}: {times:?}");
    }
}

/// Enough for 2 MiB of deliveries on the simulated link.
const MAX_DELAY: Duration = Duration::from_millis(500);
