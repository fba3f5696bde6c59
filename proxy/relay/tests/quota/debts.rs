//! Who pays for a backlog that has passed at once. All clients here share one rate, one user and one address.

use support::amqp091;
use tokio::task::JoinSet;

use crate::relay::tests::harness::script::{Client, SECOND, Script, cases, with_rules};
use crate::relay::tests::*;

const RATE: &str = "--rate 10msg/s";

#[tokio::test(start_paused = true)]
async fn backlogs_under_ever_new_ids_are_one_problem_that_names_the_cure() {
    // Each backlog of 300 messages owes 29 s.
    for (script, (connections, pause, is_evaded)) in
        cases(Script::ALL, [(20, 0, true), (5, 0, false), (20, 30, false)])
    {
        let shared = with_rules(RATE);
        for number in 0..connections {
            script.burst(&shared, &format!("id-{number}"), 300).await;
            sleep(pause * SECOND).await;
        }
        let problems = shared.services.traffic.problems().report().into_iter();
        let problems = problems.filter(|it| it.kind.name() == "rate evaded");
        let hints = Vec::from_iter(problems.map(|it| it.hint.unwrap()));
        assert_eq!(
            hints.len(),
            usize::from(is_evaded),
            "{script:?} {connections}"
        );
        assert!(hints.iter().all(|it| it.contains("--on-excess refuse")));
    }
}

#[tokio::test(start_paused = true)]
async fn a_departure_delays_only_the_client_that_returns() {
    for (script, id) in cases(Script::ALL, ["flooder", ""]) {
        let shared = with_rules(RATE);
        let mut connected = [
            script.log_in(&shared, "neighbour").await,
            script.log_in(&shared, "").await,
        ];
        script.burst(&shared, id, 5_000).await;
        // A reload must not hand the debt to the connected clients either.
        shared.services.lifecycle.notify_connections().wake_all();

        let start = Instant::now();
        let mut newcomer = script.log_in(&shared, "newcomer").await;
        for client in connected.iter_mut().chain([&mut newcomer]) {
            client.publish().await;
        }
        assert!(start.elapsed() < SECOND / 2, "{script:?} {id}");

        // While it waits for its debt, it keeps no other client from the rate.
        sleep(40 * SECOND).await;
        let mut returned = script.log_in(&shared, id).await;
        assert_eq!(start.elapsed().as_secs(), 60, "{script:?} {id}");
        let neighbour = async {
            sleep(SECOND).await;
            for _ in 0..30 {
                newcomer.publish().await;
            }
            assert_eq!(start.elapsed().as_secs(), 63, "{script:?} {id}");
        };
        tokio::join!(returned.publish(), neighbour);
        assert_eq!(start.elapsed().as_secs(), 120, "{script:?} {id}");
    }
}

/// A login can release the backlog of the client's last connection. That debt must not hold the same login.
#[tokio::test(start_paused = true)]
async fn a_debt_holds_no_login_that_the_broker_already_has() {
    for script in [Script::Amqp091, Script::Amqp10] {
        let shared = with_rules(RATE);
        let login = script.begin(&shared, "c").await;
        sleep(SECOND).await;
        script.burst(&shared, "c", 5_000).await;

        let start = Instant::now();
        login.finish().await;
        assert_eq!(start.elapsed(), Duration::ZERO, "{script:?}");
    }
}

/// Once the broker has the client's open, it grants credit, and the messages for that credit would be lost.
#[tokio::test(start_paused = true)]
async fn a_debt_in_the_default_vhost_of_rabbitmq_holds_the_open_of_a_client_with_a_host_name() {
    let rules = ["vhost:/", "vhost:*", "client:c"];
    for (script, rule) in cases([Script::RabbitMq, Script::EagerRabbitMq], rules) {
        let shared = with_rules(&format!("--rate {rule}=10msg/s"));
        script.burst(&shared, "c", 5_000).await;

        let start = Instant::now();
        sleep(40 * SECOND).await;
        let mut login = script.begin(&shared, "c").await;
        expect(login.broker.as_mut().unwrap(), &login.names).await;
        assert_eq!(start.elapsed().as_secs(), 60, "{script:?} {rule}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_debts_of_many_ids_hold_no_neighbour_at_their_address() {
    for script in Script::ALL {
        let shared = with_rules(RATE);
        for number in 0..5 {
            script.burst(&shared, &format!("id-{number}"), 2_000).await;
        }

        let start = Instant::now();
        script.log_in(&shared, "neighbour").await.publish().await;
        assert!(start.elapsed() < SECOND / 2, "{script:?}");
    }
}

/// Each worker is slower than the rate, so its own debt stays small.
#[tokio::test(start_paused = true)]
async fn a_pool_that_cancels_after_each_small_job_gets_at_most_twice_its_rate_and_holds_no_login() {
    const TIME: u32 = 300;
    for connects_for_each_job in [false, true] {
        let shared = with_rules("--rate 5msg/s");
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
    let shared = with_rules("--rate 5msg/s");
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

/// The neighbour has the worker's names and address, so the worker's debt would hold its logins.
#[tokio::test(start_paused = true)]
async fn a_worker_that_cancels_behind_its_results_waits_itself_and_holds_no_neighbour() {
    let per_second = amqp091::published(10).len() * 10;
    let rules = [RATE, &format!("--rate {per_second}B/s")];
    let batches = [1, 50, 100, 300].into_iter();
    for (rules, results) in batches.flat_map(|results| rules.map(|rules| (rules, results))) {
        let shared = with_rules(rules);
        let mut worker = amqp_worker(&shared).await;
        let jobs = tokio::spawn(async move {
            for _ in 0..3_600 / results.max(30) {
                let start = Instant::now();
                publish_and_cancel(&mut worker, results).await;
                // Its own 30 s, and at most two minutes of debt.
                assert!(start.elapsed() <= 150 * SECOND);
            }
        });

        while !jobs.is_finished() {
            sleep(5 * SECOND).await;
            let login = Instant::now();
            amqp_worker(&shared).await;
            assert_eq!(login.elapsed(), Duration::ZERO, "{rules} {results}");
        }
        jobs.await.unwrap();
    }
}

/// The neighbour has the worker's names and address, so it logs in with 55 s of debt. Cancels are permitted at 50 s.
#[tokio::test(start_paused = true)]
async fn a_cancel_behind_one_result_does_not_wait_for_all_the_debt_of_a_neighbour() {
    let per_second = amqp091::published(10).len() * 10;
    for rules in [RATE, &format!("--rate {per_second}B/s")] {
        let shared = with_rules(rules);
        let mut worker = amqp_worker(&shared).await;
        publish_and_cancel(&mut worker, 560).await;

        let mut neighbour = amqp_worker(&shared).await;
        let start = Instant::now();
        publish_and_cancel(&mut neighbour, 1).await;
        assert_eq!(start.elapsed().as_secs(), 5, "{rules}");
    }
}

/// The cancels of another worker leave 55 s of debt, so no cancel is permitted in the first 5 s.
#[tokio::test(start_paused = true)]
async fn a_cancel_that_has_passed_at_the_rate_releases_no_later_messages() {
    let shared = with_rules(RATE);
    let (mut worker, mut other) = (amqp_worker(&shared).await, amqp_worker(&shared).await);
    publish_and_cancel(&mut worker, 11).await;
    publish_and_cancel(&mut other, 550).await;

    // The heartbeats overtake, which moves the cancel forward.
    let (message, heartbeats) = (amqp091::published(10), amqp091::heartbeat().repeat(500));
    let (cancel, later) = (amqp091::cancel(1, "c", false), message.repeat(80));
    let sent = [&message[..], &heartbeats, &cancel, &later].concat();
    let start = Instant::now();
    worker.bench.client.write_all(&sent).await.unwrap();
    let arrived = [heartbeats, message, cancel, later].concat();
    expect(&mut worker.broker, &arrived).await;
    assert_eq!(start.elapsed().as_secs(), 8);
}

#[tokio::test(start_paused = true)]
async fn a_flooder_makes_no_cancel_of_a_slower_neighbour_wait() {
    let shared = with_rules("--rate 5msg/s");
    let mut neighbour = amqp_worker(&shared).await;
    let mut flooder = Script::Mqtt.log_in(&shared, "flooder").await;
    flooder.send(5_000).await;
    tokio::spawn(async move { rest(&mut flooder.broker).await });

    for _ in 0..20 {
        sleep(20 * SECOND).await;
        let start = Instant::now();
        publish_and_cancel(&mut neighbour, 60).await;
        assert_eq!(start.elapsed(), Duration::ZERO);
    }
}

/// One client may be ahead of its rate by a minute and a burst. A burst of any size counts for at most two minutes.
#[tokio::test(start_paused = true)]
async fn a_loop_of_bursts_is_ahead_of_its_rate_by_at_most_a_minute() {
    const TIME: usize = 290;
    for (script, messages) in cases(Script::PROTOCOLS, [15, 100, 700, 5_000]) {
        let mut shared = with_rules(RATE);
        Arc::get_mut(&mut shared).unwrap().flags.connect_timeout = 600 * SECOND;
        let (start, mut bursts) = (Instant::now(), 0);
        loop {
            script.burst(&shared, "id", messages).await;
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
            "{script:?}: {bursts} bursts of {messages}"
        );
    }
}

/// A client without a connection name. Only AMQP 0-9-1 has a cancel.
async fn amqp_worker(shared: &Arc<Relay>) -> Client {
    Script::Amqp091.log_in(shared, "").await
}

/// Waits until the messages and the cancel behind them have reached the broker.
async fn publish_and_cancel(worker: &mut Client, messages: usize) {
    let frames = [
        amqp091::published(10).repeat(messages),
        amqp091::cancel(1, "c", false),
    ];
    let frames = frames.concat();
    let writing = async { worker.bench.client.write_all(&frames).await.unwrap() };
    tokio::join!(writing, expect(&mut worker.broker, &frames));
}
