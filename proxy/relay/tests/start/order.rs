//! The logins of one device reach the broker in their order, whatever they have waited for.

use support::mqtt::DISCONNECT;

use crate::relay::tests::harness::script::{SECOND, Script, reload, with_rules};
use crate::relay::tests::*;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Cause {
    Outage,
    Place,
    Denial,
}

/// A login with a DISCONNECT behind it is not dropped, so it must not follow the living one and replace it.
#[tokio::test(start_paused = true)]
async fn the_living_login_comes_after_those_that_its_device_has_given_up_with_a_disconnect() {
    for cause in [Cause::Outage, Cause::Place, Cause::Denial] {
        let shared = with_rules(match cause {
            Cause::Outage => "",
            Cause::Place => "--connections 1",
            Cause::Denial => "--deny client:pump",
        });
        let occupant = Script::Mqtt.log_in(&shared, "other").await;
        // In an outage, a login waits only 2 s for the one before it.
        let seconds = if cause == Cause::Outage { 2 } else { 3 };
        let end_of_wait = Instant::now() + seconds * SECOND;

        // At these times, each later login would try again a little sooner than the one before.
        let mut arrivals = Vec::new();
        for is_living in [false, false, true] {
            let outage = end_of_wait.duration_since(Instant::now());
            let setting = Setting {
                broker_up_after: outage * u32::from(cause == Cause::Outage),
                ..Setting::default()
            };
            let mut bench = setting.join(Arc::clone(&shared));
            arrivals.push(tokio::spawn(async move {
                bench.client.write_all(CONNECT_AS_PUMP).await.unwrap();
                if !is_living {
                    bench.client.write_all(&DISCONNECT).await.unwrap();
                    bench.client.shutdown().await.unwrap();
                }
                let mut broker = bench.broker.recv().await.unwrap();
                expect(&mut broker, CONNECT_AS_PUMP).await;
                let arrival = Instant::now();
                // The broker takes a moment for each login.
                sleep(Duration::from_millis(5)).await;
                arrival
            }));
            sleep(Duration::from_millis(240)).await;
        }

        tokio::time::sleep_until(end_of_wait + Duration::from_millis(5)).await;
        match cause {
            Cause::Denial => reload(&shared, ""),
            _ => occupant.leave(&[]).await,
        }
        let mut times = Vec::new();
        for arrival in arrivals {
            times.push(arrival.await.unwrap());
        }
        assert!(times.is_sorted_by(|a, b| a < b), "{cause:?}");
        assert!(times[2] < end_of_wait + SECOND / 2, "{cause:?}");
    }
}

/// Each login cuts off the one before it, so a script that does not wait for answers depends on its pauses.
#[tokio::test(start_paused = true)]
async fn logins_that_stop_waiting_for_each_other_after_an_outage_keep_their_distance() {
    const PAUSE: Duration = Duration::from_millis(10);
    let shared = with_rules("");
    let broker_is_up = Instant::now() + SECOND;
    let mut arrivals = Vec::new();
    for _ in 0..100 {
        let setting = Setting {
            broker_up_after: broker_is_up.saturating_duration_since(Instant::now()),
            ..Setting::default()
        };
        let mut bench = setting.join(Arc::clone(&shared));
        arrivals.push(tokio::spawn(async move {
            let sent = [CONNECT_AS_PUMP, SMALL, &DISCONNECT].concat();
            bench.client.write_all(&sent).await.unwrap();
            bench.client.shutdown().await.unwrap();
            let mut broker = bench.broker.recv().await.unwrap();
            expect(&mut broker, &sent).await;
            let arrival = Instant::now();
            // The broker is too slow to take all logins in turn.
            sleep(10 * PAUSE).await;
            arrival
        }));
        sleep(PAUSE).await;
    }

    let mut times = Vec::new();
    for arrival in arrivals {
        times.push(arrival.await.unwrap());
    }
    times.sort();
    let close = times.windows(2).filter(|it| it[1] - it[0] < PAUSE / 2);
    // The few that the broker has taken in turn arrive between the others.
    assert!(close.clone().count() <= 5, "{}", close.count());
}
