use policy::Direction::ToBroker;

use super::forecast::Outlook;
use super::tests::{add_scripts, with_forecast};
use crate::tools::tests::site::TestSite;

/// `pass`, or the names of the newly denied clients and the doubts.
fn outcome(site: &TestSite, rule: &str) -> String {
    with_forecast(&site.node, rule, |it| match it.verdict {
        Outlook::Pass => "pass".to_owned(),
        _ => format!(
            "{:?} {:?}",
            Vec::from_iter(it.newly_denied.iter().map(|it| it.client)),
            it.doubts
        ),
    })
}

/// For 20 seconds, one of ten tills sends 4 messages of 100 bytes, and a camera sends 30. A screen only listens.
async fn shop() -> TestSite {
    let mut site = TestSite::new("");
    site.syntax = policy::AddressSyntax::Name;
    site.pass(["shop", "viewer", "screen"], ToBroker, "t", &[]);
    for second in 0..20 {
        site.pass(
            ["shop", "till", &(second % 10).to_string()],
            ToBroker,
            "t",
            &[100; 4],
        );
        site.pass(["lab", "camera", "roof"], ToBroker, "t", &[100; 30]);
        site.skip(1).await;
    }
    site
}

#[tokio::test(start_paused = true)]
async fn a_rule_for_clients_passes_if_it_affects_nobody_and_otherwise_names_them() {
    let site = shop().await;
    for (rule, expected) in [
        ("--rate vhost:shop=5000msg/s", "pass"),
        ("--rate vhost:shop=80msg/1h", "pass"),
        ("--rate vhost:shop=8msg/s", "pass"),
        ("--rate vhost:shop=7msg/s", "may be exceeded by till"),
        (
            "--rate vhost:shop=3msg/s",
            "is exceeded by till 0 (4 messages in a second), till 1",
        ),
        (
            "--rate vhost:shop=60msg/1h",
            "together with 10 other clients (80 messages in 20s)",
        ),
        (
            "--rate client:*=10msg/s",
            r#"is exceeded by camera roof (30 messages in a second)."}"#,
        ),
        ("--rate client:roof=60msg/s", "pass"),
        ("--rate client:roof=6200B/s", "pass"),
        (
            "--rate client:roof=6199B/s",
            "may be exceeded by camera roof (up to 3.1Ki in a second)",
        ),
        ("--rate client:roof=1000B/s", "is exceeded by camera roof"),
        ("--connections user:*=10", "pass"),
        (
            "--connections user:*=9",
            "together with 9 other clients (up to 10 connections)",
        ),
        ("--connections vhost:shop=10", "(up to 11 connections)"),
        ("--deny user:nobody", "pass"),
        ("--deny user:viewer", r#"[Some("screen")] {}"#),
    ] {
        let outcome = outcome(&site, rule);
        assert!(outcome.contains(expected), "{rule}: {outcome}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rule_for_clients_causes_doubt_only_while_some_are_unknown() {
    const RULES: [&str; 3] = [
        "--rate vhost:shop=5000msg/s",
        "--connections vhost:shop=99",
        "--deny user:nobody",
    ];
    let mut site = shop().await;
    site.restart("", 0);
    for rule in &RULES[..2] {
        assert!(
            outcome(&site, rule).contains("seen only before the counts began"),
            "{rule}"
        );
    }
    assert!(outcome(&site, "--deny user:viewer").contains("screen"));

    let mut site = shop().await;
    add_scripts(&mut site);
    site.restart("", 0);
    site.restart("", 0);
    for rule in RULES {
        assert!(
            outcome(&site, rule).contains("clients that have left a full table"),
            "{rule}"
        );
    }

    let mut site = shop().await;
    (0..600).for_each(|id| site.send("fleet", &id.to_string(), "t", 1));
    for rule in RULES {
        assert!(
            outcome(&site, rule).contains("clients that a snapshot lacks"),
            "{rule}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_rate_has_to_allow_the_headers_and_the_burst_before_a_pause() {
    let mut site = TestSite::new("");
    site.header_len = 700;
    for seconds in [1, 4] {
        site.pass(["", "app", "c"], ToBroker, "t", &[79; 50]);
        site.skip(seconds).await;
    }
    assert!(outcome(&site, "--rate user:app=10Ki/s").contains("may be exceeded by app c"));
    assert_eq!(outcome(&site, "--rate user:app=100Ki/s"), "pass");

    site.pass(["", "app", "c"], ToBroker, "t", &[79; 300]);
    site.skip(4).await;
    assert!(outcome(&site, "--rate user:app=200msg/s").contains("up to 300 messages"));
}
