//! Logins that wait for a place, a debt or the end of a denial.

use support::mqtt::{self, Connect, DISCONNECT, PINGREQ, Version};

use super::harness::script::{Client, SECOND, Script, cases, reload, with_rules};
use super::*;

#[derive(Clone, Copy, Debug)]
enum Cause {
    Place,
    Debt,
    Denial,
}

/// A sizegate that holds the logins of the client `meter`.
struct Site {
    shared: Arc<Relay>,
    /// The client that has the only place.
    occupant: Option<Client>,
}

impl Site {
    async fn holding(script: Script, cause: Cause) -> Self {
        let shared = with_rules(match cause {
            Cause::Place => "--connections 1",
            Cause::Debt => "--rate 10msg/s",
            Cause::Denial => "--deny client:meter",
        });
        let mut occupant = None;
        match cause {
            Cause::Place => occupant = Some(script.log_in(&shared, "other").await),
            Cause::Debt => script.burst(&shared, "meter", 710).await,
            Cause::Denial => {}
        }
        Self { shared, occupant }
    }

    /// Ends the holds ten seconds after they have begun. A debt does that by itself.
    async fn lift(&mut self, cause: Cause) {
        sleep(10 * SECOND).await;
        match cause {
            Cause::Place => self.occupant.take().unwrap().leave(&[]).await,
            Cause::Debt => {}
            Cause::Denial => reload(&self.shared, ""),
        }
    }
}

const CAUSES: [Cause; 3] = [Cause::Place, Cause::Debt, Cause::Denial];

#[tokio::test(start_paused = true)]
async fn after_a_hold_only_the_login_of_a_client_that_is_still_there_reaches_the_broker() {
    for (script, cause) in cases(Script::ALL, CAUSES) {
        let mut site = Site::holding(script, cause).await;
        let start = Instant::now();
        let mut dead = Vec::new();
        for _ in 0..3 {
            dead.push(script.begin(&site.shared, "meter").await.give_up());
        }
        let living = script.begin(&site.shared, "meter").await;

        let living = async {
            let client = living.finish().await;
            assert_eq!(start.elapsed().as_secs(), 10, "{script:?} {cause:?}");
            client
        };
        let (_client, ()) = tokio::join!(living, site.lift(cause));
        for forwarded in dead {
            assert_eq!(forwarded.await.unwrap(), NOTHING, "{script:?} {cause:?}");
        }
    }
}

/// Some scripts publish, or subscribe for a lasting session, and leave without waiting for the answer to their login.
#[tokio::test(start_paused = true)]
async fn after_a_hold_the_login_of_a_client_that_has_left_passes_only_with_finished_work() {
    let subscription = mqtt::subscribe(Version::V311, "t");
    let large = mqtt::publish(Version::V311, 0, 0, "t", &[0; 20_000]);
    for (behind, passes) in [
        ([PINGREQ, DISCONNECT].concat(), false),
        ([&subscription[..], &PINGREQ].concat(), false),
        ([&subscription[..], &DISCONNECT].concat(), true),
        (SMALL.to_vec(), true),
        ([&subscription[..], SMALL, &DISCONNECT].concat(), true),
        ([subscription.repeat(1_000), SMALL.to_vec()].concat(), true),
        (large, true),
    ] {
        for (cause, token) in CAUSES.into_iter().zip([0, 0, 10_000]) {
            let mut site = Site::holding(Script::Mqtt, cause).await;
            let token = "t".repeat(token);
            let login = Connect {
                user: Some("device").filter(|_| !token.is_empty()),
                password: Some(&*token).filter(|_| !token.is_empty()),
                ..Connect::new(Version::V311, "meter")
            };
            let mut bench = Setting::default().join(Arc::clone(&site.shared));
            bench.client.write_all(&login.encode()).await.unwrap();
            sleep(SECOND).await;
            bench.client.write_all(&behind).await.unwrap();
            drop(bench.client);

            site.lift(cause).await;
            let broker = bench.broker.recv().await;
            assert_eq!(broker.is_some(), passes, "{cause:?}");
            if let Some(mut broker) = broker {
                expect(&mut broker, &login.encode()).await;
                broker.write_all(CONNACK_V311).await.unwrap();
                assert_eq!(rest(&mut broker).await, behind, "{cause:?}");
            }
        }
    }
}

/// Its broker publishes its Will, as it would without sizegate.
#[tokio::test(start_paused = true)]
async fn a_login_that_was_not_held_passes_although_its_client_has_left() {
    for script in Script::PROTOCOLS {
        let shared = with_rules("--connections 1\n--rate 10msg/s\n--deny client:other");
        let login = script.begin(&shared, "meter").await;
        let names = login.names.clone();
        let forwarded = login.give_up().await.unwrap();
        assert!(forwarded.starts_with(&names), "{script:?}");
    }
}

/// RabbitMQ refuses a password with words or without, and then leaves.
#[tokio::test(start_paused = true)]
async fn a_denied_client_with_a_wrong_password_waits_for_its_refusal_and_counts_for_the_rule() {
    let rules = [
        "peer:127.0.0.1",
        "user:alice",
        "client:meter",
        "vhost:prod",
        "user:bob",
    ];
    for (script, rule) in cases([Script::Amqp091, Script::Amqp10], rules) {
        // The vhost follows the password, and so does the container-id of AMQP 1.0.
        let is_denied = match rule {
            "client:meter" => script == Script::Amqp091,
            _ => !["vhost:prod", "user:bob"].contains(&rule),
        };
        for has_words in [true, false] {
            let shared = with_rules(&format!("--deny {rule}"));
            let (mut bench, mut broker, mut refusal) = script.send_password(&shared, "meter").await;
            refusal.retain(|_| has_words);
            broker.write_all(&refusal).await.unwrap();
            drop(broker);

            let start = Instant::now();
            let first = bench.client.read_u8().await.ok();
            let case = format!("{script:?} {rule} {has_words}");
            assert_eq!(start.elapsed(), CONNECT * u32::from(is_denied), "{case}");
            let answer = Vec::from_iter(first.into_iter().chain(rest(&mut bench.client).await));
            assert_eq!(answer, refusal, "{case}");
            assert_eq!(count(&shared, "denied"), u64::from(is_denied), "{case}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_refusal_does_not_wait_in_a_dry_run_or_after_its_denial_is_lifted() {
    for script in [Script::Amqp091, Script::Amqp10] {
        let shared = with_rules("--deny user:alice");
        let (mut bench, mut broker, refusal) = script.send_password(&shared, "meter").await;
        broker.write_all(&refusal).await.unwrap();
        let start = Instant::now();
        sleep(SECOND).await;
        reload(&shared, "");
        expect(&mut bench.client, &refusal).await;
        assert_eq!(start.elapsed(), SECOND, "{script:?}");

        let shared = with_rules("--deny user:alice\n--dry-run");
        let (mut bench, mut broker, refusal) = script.send_password(&shared, "meter").await;
        broker.write_all(&refusal).await.unwrap();
        drop(broker);
        assert_eq!(rest(&mut bench.client).await, refusal);
        assert_eq!(start.elapsed(), SECOND, "{script:?}");
        assert_eq!(count(&shared, "would-deny"), 1, "{script:?}");
    }
}

/// The warning would explain why these logins wait.
#[tokio::test(start_paused = true)]
async fn logins_that_a_debt_holds_still_show_that_all_clients_share_one_address() {
    let shared = with_rules("--rate 10msg/s");
    for name in ["first", "second"] {
        Script::Mqtt.burst(&shared, name, 2_000).await;
    }
    let mut held = Vec::new();
    for number in 0..12 {
        held.push(
            Script::Mqtt
                .begin(&shared, &format!("device-{number}"))
                .await,
        );
    }
    sleep(SECOND).await;
    assert_eq!(count(&shared, "held"), 12);

    let problems = shared.services.traffic.problems().report();
    let mut kinds = problems.iter().map(|problem| &problem.kind);
    assert!(kinds.any(|kind| kind == "clients share one address"));
}

/// The events of this kind under all rules.
fn count(shared: &Relay, event: &str) -> u64 {
    let counts = shared.services.metrics.throttled_by_rule();
    counts.values().filter_map(|it| it.get(event)).sum()
}

#[tokio::test(start_paused = true)]
async fn a_dry_run_reports_a_denied_client_of_an_unknown_protocol() {
    let shared = with_rules("--deny peer:127.0.0.1\n--dry-run");
    let mut bench = Setting::default().join(Arc::clone(&shared));
    bench.client.write_all(b"STOMP\n\n\0").await.unwrap();
    expect(&mut bench.broker.recv().await.unwrap(), b"STOMP\n\n\0").await;
    assert_eq!(count(&shared, "would-deny"), 1);
}
