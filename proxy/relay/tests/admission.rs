//! Logins that wait for a place, a debt or the end of a denial. `simulation/cases/waits` has the laws for all waits.

use support::mqtt::{self, Connect, PINGREQ, Version};
use support::{LINK, amqp10};

use super::harness::script::{SECOND, Script, cases, reload, with_rules};
use super::*;

/// A denied login has returned its large buffer, and sizegate reads only a little behind it.
#[tokio::test(start_paused = true)]
async fn a_long_held_login_passes_with_a_message_far_behind_it_although_its_client_has_left() {
    let token = "t".repeat(10_000);
    let login = Connect {
        user: Some("device"),
        password: Some(&token),
        ..Connect::new(Version::V311, "meter")
    };
    let large = mqtt::publish(Version::V311, 0, 0, "t", &[0; 20_000]);
    for behind in [[&PINGREQ.repeat(2_000), SMALL].concat(), large] {
        let shared = with_rules("--deny client:meter");
        let mut bench = Setting::default().join(Arc::clone(&shared));
        bench.client.write_all(&login.encode()).await.unwrap();
        sleep(SECOND).await;
        bench.client.write_all(&behind).await.unwrap();
        drop(bench.client);

        reload(&shared, "");
        let mut broker = bench.broker.recv().await.unwrap();
        expect(&mut broker, &login.encode()).await;
        broker.write_all(CONNACK_V311).await.unwrap();
        assert_eq!(rest(&mut broker).await, behind);
    }
}

/// The broker does not answer the open here.
#[tokio::test(start_paused = true)]
async fn frames_behind_an_open_wait_only_if_a_rule_could_hold_the_client_in_the_vhost_of_rabbitmq()
{
    for (rules, host, earlier, waits) in [
        ("--deny vhost:/", "rabbit.example", None, true),
        ("--deny vhost:/,client:meter", "", None, true),
        ("--connections vhost:*=9", "rabbit.example", None, true),
        (
            "--deny vhost:/,client:meter",
            "",
            Some(Script::RabbitMq),
            true,
        ),
        (
            "--deny vhost:/,client:meter",
            "",
            Some(Script::Amqp10),
            false,
        ),
        ("--deny vhost:/", "vhost:prod", None, false),
        ("--deny vhost:/,client:other", "", None, false),
        ("--deny vhost:prod\n--connections 9", "", None, false),
        ("--rate vhost:/=1msg/s", "", None, false),
        ("--connections vhost:/=none", "", None, false),
        ("--deny vhost:/\n--dry-run", "", None, true),
    ] {
        let shared = with_rules(rules);
        if let Some(script) = earlier {
            script.burst(&shared, "earlier", 0).await;
        }
        let login = [amqp10::HEADER, &amqp10::open_at("meter", host)].concat();
        let behind = [amqp10::begin(None), amqp10::attach_receiver(LINK)].concat();
        let mut bench = Setting::default().join(shared);
        let sent = [&login[..], &behind].concat();
        bench.client.write_all(&sent).await.unwrap();

        let mut broker = bench.broker.recv().await.unwrap();
        expect(&mut broker, &login).await;
        let passed = tokio::time::timeout(SECOND, expect(&mut broker, &behind)).await;
        assert_eq!(passed.is_err(), waits, "{rules} {host} {earlier:?}");
    }
}

/// A library with a short idle timeout would give up without the broker's open.
#[tokio::test(start_paused = true)]
async fn a_client_that_is_held_in_the_vhost_of_rabbitmq_gets_the_open_and_the_heartbeats() {
    let shared = with_rules("--deny vhost:/");
    let mut login = Script::RabbitMq.begin(&shared, "meter").await;
    let broker = login.broker.as_mut().unwrap();
    expect(broker, &login.names).await;
    for frame in [&amqp10::open_of("RabbitMQ"), amqp10::EMPTY] {
        broker.write_all(frame).await.unwrap();
        expect(&mut login.bench.client, frame).await;
    }
    assert_eq!(count(&shared, "denied"), 1);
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
async fn a_refusal_does_not_wait_after_its_denial_is_lifted() {
    for script in [Script::Amqp091, Script::Amqp10] {
        let shared = with_rules("--deny user:alice");
        let (mut bench, mut broker, refusal) = script.send_password(&shared, "meter").await;
        broker.write_all(&refusal).await.unwrap();
        let start = Instant::now();
        sleep(SECOND).await;
        reload(&shared, "");
        expect(&mut bench.client, &refusal).await;
        assert_eq!(start.elapsed(), SECOND, "{script:?}");
    }
}

/// The warning would explain why these logins wait.
#[tokio::test(start_paused = true)]
async fn logins_that_a_debt_holds_still_show_that_all_clients_share_one_address() {
    let shared = with_rules("--rate 10msg/s");
    shared.services.quotas.hold_logins(60 * SECOND);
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
    assert!(kinds.any(|kind| kind.name() == "clients share one address"));
}

/// The events of this kind under all rules.
fn count(shared: &Relay, event: &str) -> u64 {
    let counts = shared.services.metrics.throttled_by_rule();
    counts.values().filter_map(|it| it.get(event)).sum()
}

#[tokio::test(start_paused = true)]
async fn a_dry_run_denies_even_a_client_of_an_unknown_protocol() {
    let shared = with_rules("--deny peer:127.0.0.1\n--dry-run");
    let mut bench = Setting::default().join(Arc::clone(&shared));
    bench.client.write_all(b"STOMP\n\n\0").await.unwrap();
    assert_eq!(rest(&mut bench.client).await, b"");
    assert!(bench.broker.try_recv().is_err());
    assert_eq!(count(&shared, "denied"), 1);
}
