//! Login loops need attention, and the ordinary comings and goings of a fleet do not.

use std::collections::BTreeMap;
use std::time::Duration;

use policy::AddressSyntax;

use super::blame::both_print;
use super::random_sites::Dice;
use super::site::TestSite;
use crate::tools::top::screen::tests::Desk;

const BRIEF: Duration = Duration::from_secs(1);
const LONG: Duration = Duration::from_hours(1);

/// The connections that end in one second, each with its id, its host and its length.
type Script = fn(u64) -> Vec<(String, u8, Duration)>;

fn each(period: u64, second: u64, id: &str, host: u64) -> Vec<(String, u8, Duration)> {
    let end = (id.to_owned(), host as u8, Duration::from_secs(period));
    Vec::from_iter(second.is_multiple_of(period).then_some(end))
}

fn many(
    ids: std::ops::Range<u64>,
    prefix: &str,
    host: u8,
    lasted: Duration,
) -> Vec<(String, u8, Duration)> {
    ids.map(|id| (format!("{prefix}-{id}"), host, lasted))
        .collect()
}

/// Each loop with its problem.
const LOOPS: [(Script, &str); 5] = [
    (
        |second| each(1, second, "twin", 1 + second % 2),
        "client id shared: 10.0.0.1 and 10.0.0.2 take turns as twin",
    ),
    (
        |second| each(10, second, "slow", 3 + second / 10 % 2),
        "client id shared: 10.0.0.3 and 10.0.0.4 take turns as slow",
    ),
    (
        |second| each(2, second, "trio", 5 + second / 2 % 3),
        "client id shared: 10.0.0.5 and 10.0.0.6 and 10.0.0.7 take turns as trio",
    ),
    (
        |second| each(1, second, "alone", 8),
        "reconnect loop: alone keeps logging in; devices at one address may share this id",
    ),
    (
        |second| many(second * 180..(second + 1) * 180, "random", 9, BRIEF),
        "login flood: 20 or more brief connections a second as fleet",
    ),
];

const HARMLESS: [Script; 7] = [
    // A fleet behind one address returns, and each login ends the device's old connection.
    |second| many(second * 50..(second + 1) * 50, "fleet", 20, LONG),
    // An outage ends many new connections at once.
    |second| many(0..u64::from(second == 40) * 2_000, "new", 21, BRIEF),
    // Known devices wake, publish and sleep, behind one address.
    |second| {
        many(
            second % 10 * 30..(second % 10 + 1) * 30,
            "sleeper",
            22,
            BRIEF,
        )
    },
    // Scripts connect for each message.
    |second| each(5, second, "cron", 23),
    |second| each(2, second, "script", 25),
    // A device gets another address each time.
    |second| each(10, second, "roamer", 100 + second / 10),
    // A shell loop publishes for ten seconds.
    |second| vec![("shell".to_owned(), 24, BRIEF); if second < 10 { 50 } else { 0 }],
];

/// Returns the number of connections of each script.
async fn play(site: &TestSite, scripts: &[Script], seconds: u64) -> Vec<u64> {
    let mut connections = vec![0; scripts.len()];
    for second in 0..seconds {
        for (script, count) in scripts.iter().zip(&mut connections) {
            for (id, host, lasted) in script(second) {
                site.log_out(&id, host, lasted);
                *count += 1;
            }
        }
        site.skip(1).await;
    }
    connections
}

#[tokio::test(start_paused = true)]
async fn seeded_sites_list_exactly_their_loops_since_the_last_restart() {
    for seed in 0..8 {
        let mut dice = Dice(seed);
        let mut site = TestSite::new("");
        for _ in 0..2 {
            site.restart("", dice.below(86_400));
            site.skip(dice.below(60)).await;
            let loops = Vec::from_iter(LOOPS.into_iter().filter(|_| dice.below(2) == 0));
            let scripts = Vec::from_iter(loops.iter().map(|(script, _)| *script).chain(HARMLESS));
            let connections = play(&site, &scripts, 150).await;

            let problems = site.report().problems.into_iter();
            let mut listed = BTreeMap::from_iter(
                problems
                    .map(|problem| (format!("{}: {}", problem.kind, problem.text), problem.count)),
            );
            for ((_, problem), real) in loops.iter().zip(connections) {
                // The first connections may come before a streak.
                let count = listed.remove(*problem).expect(problem);
                assert!(
                    (real / 2..=real).contains(&count),
                    "seed {seed}: {count} of {real}: {problem}"
                );
            }
            assert!(listed.is_empty(), "seed {seed}: {listed:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_loop_needs_attention_and_blames_no_other_device_of_its_user() {
    let mut site = TestSite::new("");
    for id in ["twin", "bystander"] {
        site.send("fleet", id, "t", 100);
    }
    play(&site, &[LOOPS[0].0, LOOPS[4].0], 30).await;

    Desk::new(site.report()).expect(
        "",
        &[
            "10.0.0.9 login flood",
            "twin client id shared",
            "10.0.0.1 and 10.0.0.2",
        ],
    );
    for filter in ["peer:10.0.0.1", "peer:10.0.0.2", "client:twin"] {
        both_print(&site, filter, &["take turns as twin", "!login flood"]);
    }
    both_print(&site, "peer:10.0.0.9", &["login flood 10.0.0.9", "!twin"]);
    both_print(&site, "client:bystander", &["none for this filter"]);
}

#[tokio::test(start_paused = true)]
async fn amqp_clients_may_share_a_name() {
    let mut site = TestSite::new("");
    site.syntax = AddressSyntax::Name;
    play(&site, &[LOOPS[0].0, LOOPS[4].0], 90).await;
    let kinds = Vec::from_iter(
        site.report()
            .problems
            .into_iter()
            .map(|problem| problem.kind.to_string()),
    );
    assert_eq!(kinds, ["login flood"]);
}
