use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;

use super::*;
use crate::tools::report::collect::Suggestion;
use crate::tools::snapshot::tests::Node;
use crate::tools::snapshot::{Process, Snapshots};
use crate::tools::tests::site::TestSite;

/// Lets so many scripts come and go that the table drops some.
pub(super) fn add_scripts(site: &mut TestSite) {
    for id in (0..1_100).map(|it| it.to_string()) {
        site.send("script", &id, "t", 1);
        site.disconnect(["", "script", &id]);
    }
}

pub(super) fn with_forecast<T>(
    node: &Node,
    file: &str,
    read: impl FnOnce(&Forecast<'_>) -> T,
) -> T {
    let processes = Snapshots::of_answer(&node.0.snapshot())
        .unwrap()
        .processes(None);
    let file = NewFile {
        path: Path::new("new"),
        text: Ok(file.into()),
    };
    read(&Forecast::new(&file, &processes).unwrap())
}

/// The output of `plan` as text, or its errors.
pub(crate) fn planned(processes: &[Process], file: &str) -> String {
    let file = NewFile {
        path: Path::new("new"),
        text: Ok(file.into()),
    };
    Forecast::new(&file, processes).map_or_else(|exit| exit.text, |it| output::text(&it))
}

/// The user and the address of the messages that a node has found over their limit, each with its rule and its size.
fn over_limit(node: &Node) -> BTreeMap<(String, String), (String, u64)> {
    let refused = node
        .0
        .report(Suggestion::Omitted)
        .oversized
        .into_iter()
        .map(|entry| entry.message);
    refused
        .map(|it| {
            (
                (it.client.user.unwrap(), it.address),
                (it.rule.to_string(), it.size),
            )
        })
        .collect()
}

/// The largest size of each send rule that has applied, as `top` shows it.
fn figures(node: &Node) -> BTreeMap<String, u64> {
    let rules = node.0.report(Suggestion::Omitted).rules.into_iter();
    rules
        .filter(|it| it.has_applied)
        .map(|it| (it.rule.to_string(), it.largest))
        .collect()
}

fn metric(node: &Node, rule: &str) -> u64 {
    let label = rule.split([' ', '=']).nth(1).unwrap_or("default");
    let series = format!("sizegate_rule_largest_bytes{{direction=\"send\",rule=\"{label}\"}} ");
    let metrics = node.0.services.render();
    metrics
        .lines()
        .find_map(|line| line.strip_prefix(&series))
        .unwrap()
        .parse()
        .unwrap()
}

fn file() -> impl Strategy<Value = String> {
    let flags = [
        "--max-message-size",
        "--limit user:u0",
        "--limit user:u*",
        "--limit client:c1",
        "--limit address:a/#",
        "--limit address:a/0",
        "--limit user:u2,address:b/1",
        "--limit user:absent",
    ];
    let sizes = prop::collection::vec(prop::option::of(0..12_u64), flags.len());
    sizes.prop_map(move |sizes| {
        let lines = flags.iter().zip(sizes);
        lines
            .filter_map(|(flag, size)| Some(format!("{flag}={}00Ki\n", size?)))
            .collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn a_plan_and_a_reload_agree_with_a_sizegate_that_began_with_the_new_file(
        traffic in prop::collection::btree_map((0..4_u8, "[ab]/[01]"), 100..1_200_000_u64, 1..12),
        files in prop::collection::vec((file(), prop::bool::weighted(0.2)), 1..4),
    ) {
        let play = |file: &str| {
            let node = Node::new(file);
            for ((user, address), size) in &traffic {
                for size in [50, *size] {
                    node.send(&format!("u{user}"), &format!("c{user}"), address, size);
                }
            }
            node
        };
        let (reloaded, mut fresh, mut refused_today) = (play(""), play(""), BTreeSet::new());
        for (file, is_dry_run) in files {
            let file = if is_dry_run { file + "--dry-run" } else { file };
            let before = std::mem::replace(&mut fresh, play(&file));
            let refused = BTreeSet::from_iter(over_limit(&fresh).into_keys());
            for node in [&reloaded, &before] {
                let planned = with_forecast(node, &file, |it| {
                    [&it.newly_refused, &it.newly_permitted].map(|rows| {
                        BTreeSet::from_iter(rows.iter().map(|row| (row.user.unwrap().to_owned(), row.address.to_owned())))
                    })
                });
                prop_assert_eq!(planned, [&refused - &refused_today, &refused_today - &refused]);
            }
            refused_today = if is_dry_run { BTreeSet::new() } else { refused };

            // The reloaded sizegate has permitted the messages that the fresh one has refused, so they count for it.
            let mut expected = figures(&fresh);
            for (rule, size) in over_limit(&fresh).into_values() {
                expected.entry(rule).and_modify(|largest| *largest = size.max(*largest));
            }
            reloaded.reload(&file);
            prop_assert_eq!(&figures(&reloaded), &expected);
            expected.entry("--max-message-size".to_owned()).or_default();
            for (rule, size) in expected {
                prop_assert_eq!(metric(&reloaded, &rule), size, "{}", rule);
            }
            let [limits, expected] = [&reloaded, &fresh].map(|node| {
                let users = node.0.report(Suggestion::Omitted).by_user.into_iter();
                Vec::from_iter(users.map(|it| (it.name, it.sent.traffic.limit)))
            });
            prop_assert_eq!(limits, expected);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_reload_gives_the_metrics_only_the_sizes_of_the_last_hour() {
    let node = Node::new("");
    node.send("cam", "c", "image", 500_000);
    for (hours, later) in [(2, Some(450_000)), (2, None)] {
        node.0.services.render();
        tokio::time::advance(Duration::from_secs(hours * 3_600)).await;
        node.0.services.render();
        later
            .into_iter()
            .for_each(|size| node.send("cam", "c", "image", size));
        node.reload("--limit user:cam=1Mi");
        assert_eq!(metric(&node, "--limit user:cam=1Mi"), later.unwrap_or(0));
        node.reload("");
    }
}

#[test]
fn each_gap_in_the_observations_has_its_note() {
    let node = Node::new("");
    for number in 0..200 {
        node.send(
            "cam",
            &format!("c{number}"),
            &format!("cam/{number}"),
            200_000,
        );
    }
    for (file, expected) in [
        ("--max-message-size 1Mi", ""),
        ("", "The file is empty"),
        ("--dry-run", "as if they were enforced"),
        ("--rate 5msg/s", "199 other clients (200 messages in 0s)"),
        ("--mqtt-size payload", "the file changes --mqtt-size"),
        ("--max-control-size 1Ki", "Not judged: packets"),
        ("--max-receive-size 1Mi", "auto-ack"),
        (
            "--limit address:cam/new=100Ki",
            "addresses that a full table has merged",
        ),
        ("--limit address:alarm=1Ki", ""),
    ] {
        let notes = with_forecast(&node, file, |forecast| {
            let mut notes = &forecast.notes | &forecast.doubts;
            notes.retain(|note| forecast.short_watch.as_ref() != Some(note));
            String::from_iter(notes)
        });
        assert!(
            notes.contains(expected) && notes.is_empty() == expected.is_empty(),
            "{file}: {notes}"
        );
    }
}

#[test]
fn a_suggestion_after_a_lowered_default_names_that_cause() {
    let node = Node::new("--max-message-size 8Mi");
    (0..20).for_each(|number| node.send("cam", &format!("c{number}"), "image", 2_000_000));
    node.reload("--max-message-size 1Mi");
    let suggestion = node.0.report(Suggestion::Included).suggestion;
    assert!(
        suggestion.contains("2000000 bytes have passed, but are over their limit now"),
        "{suggestion}"
    );
}

#[test]
fn a_message_from_before_a_lowered_default_hides_no_later_one() {
    let node = Node::new("--max-message-size 1Mi");
    node.send("cam", "c", "image", 600_000);
    node.reload("--max-message-size 500Ki");
    let refused = || {
        with_forecast(&node, "--max-message-size 300Ki", |it| {
            assert_ne!(it.verdict, Outlook::Pass);
            Vec::from_iter(it.newly_refused.iter().map(|row| row.largest))
        })
    };
    assert!(refused().is_empty());
    node.send("cam", "c", "image", 450_000);
    node.send("cam", "c", "video", 480_000);
    node.send("cam", "c", "image", 600_000);
    assert_eq!(refused(), [480_000, 450_000]);
}

#[test]
fn a_very_long_address_keeps_the_rule_that_has_matched_its_end() {
    let file = |size| format!("--max-message-size 100Ki\n--limit address:+/image={size}");
    let node = Node::new(&file("1Mi"));
    node.send("cam", "c", &format!("{}/image", "x".repeat(300)), 500_000);
    for (size, refused) in [("2Mi", 0), ("200Ki", 1)] {
        with_forecast(&node, &file(size), |it| {
            assert_eq!(it.newly_refused.len(), refused, "{it:?}");
        });
    }
}

/// Sends a message of the user `fleet` on a new connection from each of these hosts.
fn send_from(site: &mut TestSite, id: &str, hosts: impl IntoIterator<Item = u8>) {
    for host in hosts {
        site.host = host;
        site.send("fleet", id, "t", 1);
        site.disconnect_all();
    }
}

/// The IP addresses that a rule would deny, or else the list that has the rule.
fn denied_by(site: &TestSite, rule: &str) -> String {
    with_forecast(&site.node, rule, |forecast| {
        let peers = forecast.newly_denied.iter().map(|it| it.peer.to_string());
        let unknown = forecast.unknown_rules.iter().map(|_| "unknown".into());
        let unmatched = forecast.unmatched_rules.iter().map(|_| "unmatched".into());
        Vec::from_iter(peers.chain(unknown).chain(unmatched)).join(" ")
    })
}

#[test]
fn a_denial_names_each_device_that_has_had_the_same_names() {
    // AMQP clients often have no id.
    for (id, selector) in [("twin", "client:twin"), ("", "user:fleet")] {
        let mut site = TestSite::new("");
        send_from(&mut site, id, [1, 2, 1]);
        for (peer, expected) in [("10.0.0.2", "10.0.0.2"), ("10.0.0.3", "unmatched")] {
            let rule = format!("--deny {selector},peer:{peer}");
            assert_eq!(denied_by(&site, &rule), expected);
        }
    }
}

#[test]
fn a_denial_is_unknown_if_it_may_match_the_hidden_part_of_a_masked_name() {
    const CAMERA: &str = "camera-00a1b2c3d4e5f607";
    let masked = policy::masked_name(CAMERA).unwrap();
    let mut site = TestSite::new("");
    site.send(&masked, &masked, "t", 1);
    site.disconnect_all();
    for (rule, expected) in [
        (&*format!("--deny user:{CAMERA}"), "10.0.0.1"),
        ("--deny user:camera-*", "10.0.0.1"),
        ("--deny user:camera-00a1*", "unknown"),
        ("--deny client:*f607", "unknown"),
        ("--group */lost=*f607\n--deny group:*/lost", "unknown"),
        ("--deny user:camera-00a1b2c3d4e5f608", "unmatched"),
        ("--deny user:sensor-*", "unmatched"),
        ("--deny user:*f607,peer:192.0.2.0/24", "unmatched"),
        ("--deny user:*f607,client:other", "unmatched"),
    ] {
        assert_eq!(denied_by(&site, rule), expected, "{rule}");
    }
}

#[test]
fn a_new_member_of_a_denied_group_raises_the_doubts_of_a_new_denial() {
    let file = |members| format!("--group */lost={members}\n--deny group:*/lost");
    let mut site = TestSite::new(&file("a,*beef"));
    let masked = policy::masked_name("camera-00a1b2c3d4e5f607").unwrap();
    site.send(&masked, "c", "t", 1);
    site.disconnect_all();
    add_scripts(&mut site);
    let doubts = |members| {
        let all = with_forecast(&site.node, &file(members), |it| it.doubts.clone());
        ["left a full table", "masked name"].map(|text| all.iter().any(|it| it.contains(text)))
    };
    assert_eq!(doubts("*beef"), [false, false]);
    assert_eq!(doubts("a,b"), [true, false]);
    assert_eq!(doubts("a,camera-00a1*"), [true, true]);
}

#[test]
fn each_kind_of_flag_shows_its_change() {
    let node = Node::new("--limit user:a=1Mi\n--group */g=a,b\n--rate 5msg/s\n--deny user:gone");
    let file = "--limit user:a=0\n--group '*/g=a, b'\n--group */h=c\n--rate 0\n--dry-run\n\
                --rate user:CN=x=0msg/s\n--rate user:y=0\n--rate user:z=0msg/s\n--rate user:z=1Ki/s\n\
                --deny user:CN=x\n--debug-for user:CN=x\n--on-oversize-for user:a=close";
    let changes = with_forecast(&node, file, |forecast| {
        let changes = forecast.changes.iter();
        Vec::from_iter(changes.map(|it| format!("{} | {}", it.setting.text, it.text())))
    });
    assert_eq!(
        changes,
        [
            "--debug-for | new: user:CN=x",
            "--dry-run | new: on",
            "--rate | 5msg/s -> no limit",
            "--deny user:CN=x | new: denied",
            "--deny user:gone | removed: denied",
            "--group */h | new: c",
            "--limit user:a | 1Mi -> no limit",
            "--on-oversize-for user:a | new: close",
            "--rate user:CN=x | new: no limit (0msg/s)",
            "--rate user:y | new: no limit",
            "--rate user:z | new: 0msg/s, 1Ki/s",
        ]
    );
}

#[test]
fn an_earlier_address_is_in_doubt_under_since_and_forgotten_at_a_restart() {
    const RULE: &str = "--deny peer:10.0.0.2";
    let mut site = TestSite::new("");
    send_from(&mut site, "camera", [1, 2, 1]);
    let snapshots = Snapshots::of_answer(&site.node.0.snapshot()).unwrap();
    let text = planned(&snapshots.processes(Some(Duration::from_mins(1))), RULE);
    assert!(!text.contains("NEWLY DENIED"), "{text}");
    assert!(text.contains("may match an earlier IP address"), "{text}");

    // The doubt remains beside another client that the rule certainly denies.
    send_from(&mut site, "other", [2]);
    let snapshots = Snapshots::of_answer(&site.node.0.snapshot()).unwrap();
    let processes = snapshots.processes(Some(Duration::from_mins(1)));
    for (rule, has_doubt) in [(RULE, true), ("--deny client:camera", false)] {
        let text = planned(&processes, rule);
        assert!(text.contains("NEWLY DENIED"), "{text}");
        assert_eq!(text.contains("an earlier IP address"), has_doubt, "{text}");
    }

    site.restart("", 60);
    send_from(&mut site, "camera", [1]);
    assert_eq!(
        denied_by(&site, "--deny client:camera,peer:10.0.0.2"),
        "unmatched"
    );
}

#[tokio::test(start_paused = true)]
async fn only_a_client_within_the_period_casts_doubt_on_a_denial() {
    const DAY: u64 = 86_400;
    let has_doubt = |site: &TestSite, days: u64| {
        let snapshots = Snapshots::of_answer(&site.node.0.snapshot()).unwrap();
        let processes = snapshots.processes(Some(Duration::from_secs(days * DAY)));
        let text = planned(&processes, "--deny peer:10.9.9.9");
        let has_doubt = text.contains("may match an earlier IP address");
        assert_eq!(text.contains("NOTHING SEEN"), !has_doubt, "{text}");
        has_doubt
    };

    // A row lacks IP addresses if its client has had more than eight, or if it comes from the state.
    let mut site = TestSite::new("");
    site.send("fleet", "retired", "t", 100_000);
    send_from(&mut site, "retired", 1..=9);
    for _ in 0..40 * 6 {
        site.skip(DAY / 6).await;
    }
    site.send("fleet", "current", "t", 100_000);
    assert_eq!([30, 50].map(|days| has_doubt(&site, days)), [false, true]);

    // A small message does not renew the date of the largest one.
    let state = site.node.0.snapshot();
    send_from(&mut site, "retired", [9]);
    assert!(has_doubt(&site, 30));

    // After a day, the counts have forgotten that message, but its class has not.
    for _ in 0..3 * 6 {
        site.skip(DAY / 6).await;
    }
    site.send("fleet", "current", "t", 100_000);
    assert_eq!([2, 30].map(|days| has_doubt(&site, days)), [false, true]);

    let mut site = TestSite::new("");
    site.node.0.services.traffic.expect_earlier_sizes();
    crate::tools::snapshot::restore(state.as_bytes(), &site.node.0.services).unwrap();
    site.send("fleet", "current", "t", 100_000);
    assert_eq!([30, 50].map(|days| has_doubt(&site, days)), [false, true]);
}

#[test]
fn a_denial_is_unknown_if_its_client_has_had_too_many_addresses() {
    let mut site = TestSite::new("");
    send_from(&mut site, "twin", 1..=100);
    let rows = site.node.0.services.traffic.clients_with_largest();
    assert_eq!(rows[0].peers.iter().count(), 8);

    for (rule, expected) in [
        ("--deny client:twin,peer:10.0.0.99", "10.0.0.99"),
        ("--deny client:twin,peer:10.0.0.50", "unknown"),
        ("--deny peer:10.0.0.48/30", "unknown"),
        ("--deny client:typo,peer:10.0.0.50", "unmatched"),
    ] {
        assert_eq!(denied_by(&site, rule), expected, "{rule}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_denial_names_a_device_that_only_shares_an_id() {
    let site = TestSite::new("");
    for second in 0..40 {
        site.log_out("twin", 1 + second % 2, Duration::from_secs(1));
        site.skip(1).await;
    }
    let rule = "--deny user:fleet,client:twin,peer:10.0.0.1";
    assert_eq!(denied_by(&site, rule), "10.0.0.1");
}

#[test]
fn the_verdict_says_that_a_dry_run_stops_nobody() {
    const NOBODY: &str = "Rates and connection limits would stop nobody";
    let last_line = |now: &str, file: &str| {
        let node = Node::new(now);
        node.send("sensor", "meter7", "t", 2_000);
        let text = with_forecast(&node, file, output::text);
        assert!(text.matches(NOBODY).count() <= 1, "{text}");
        text.lines().last().unwrap().to_owned()
    };
    for rule in ["--rate client:meter7=5msg/s", "--connections 1"] {
        let dry_run = format!("--dry-run\n{rule}");
        assert!(
            last_line("--dry-run", &dry_run).starts_with(NOBODY),
            "{rule}"
        );
        assert!(last_line(rule, &dry_run).starts_with(NOBODY), "{rule}");
        assert!(
            !last_line(&dry_run, "--dry-run").contains("nobody"),
            "{rule}"
        );
        assert!(!last_line("--dry-run", rule).contains("nobody"), "{rule}");
    }
    assert!(
        last_line("--dry-run", "--dry-run\n--max-message-size 1Ki").contains("refuses no message")
    );
    assert!(last_line("--dry-run", "--dry-run\n--deny client:meter7").contains("would be denied"));
}

#[test]
fn a_rate_or_a_connection_limit_causes_doubt_unless_it_permits_as_much_as_today() {
    const TODAY: &str = "--rate 10msg/s\n--rate user:a*=5msg/s\n--rate user:*b=0msg/s\n\
        --connections group:*/g=2\n--group */g=a\n--max-message-size 1Mi";
    // These clients exceed each new rule, so only the comparison of the rules can rule out a doubt.
    let mut site = TestSite::new(TODAY);
    for (user, id) in [
        ("a", "1"),
        ("a", "2"),
        ("b", "1"),
        ("b", "2"),
        ("b", "3"),
        ("c", "1"),
    ] {
        site.pass(
            ["", user, id],
            policy::Direction::ToBroker,
            "image",
            &[200_000; 1_000],
        );
    }
    let node = site.node;
    for (old, new, is_doubtful) in [
        ("", "", false),
        ("10msg/s", "11msg/s", false),
        ("10msg/s", "600msg/1m", false),
        ("--connections group:*/g=2", "", false),
        ("--rate user:a*=5msg/s", "", true),
        ("10msg/s", "9msg/s", true),
        ("10msg/s", "599msg/1m", true),
        ("10msg/s", "10msg/s\n--rate 1Mi/s", true),
        ("=0msg/s", "=900msg/s", true),
        ("--rate user:*b=0msg/s", "", true),
        ("g=a", "g=a,b", true),
        ("g=2", "g=1", true),
    ] {
        let file = TODAY.replacen(old, new, 1);
        let has_doubt = with_forecast(&node, &file, |it| !it.doubts.is_empty());
        assert_eq!(has_doubt, is_doubtful, "{file}");
    }
}

#[test]
fn a_size_rule_that_moves_a_client_into_another_vhost_causes_doubt_about_its_rate() {
    const RATE: &str = "--rate vhost:/=1msg/s\n--max-message-size 1Mi\n";
    let mut site = TestSite::new(&format!("{RATE}--limit vhost:eu.example.com=1Mi"));
    let names = ["eu.example.com", "cam", "c"];
    site.pass(names, policy::Direction::ToBroker, "t", &[200_000; 2]);
    let doubts = with_forecast(&site.node, RATE, |it| it.doubts.clone());
    let doubt = doubts.first().unwrap();
    assert!(
        doubt.starts_with("--rate vhost:/=1msg/s is exceeded by cam c"),
        "{doubt}"
    );
}

#[test]
fn sizes_of_an_older_version_cause_doubt_only_for_a_client_that_may_have_had_a_token() {
    const FILE: &str = "--limit user:bob=1Ki";
    for (user, is_doubtful) in [("alice", false), ("", true), ("CN=cam", true)] {
        let mut site = TestSite::new("");
        site.send(user, "c", "t", 200_000);
        let older = site.node.0.snapshot().replace(r#""aliases":[],"#, "");

        let mut site = TestSite::new("");
        crate::tools::snapshot::restore(older.as_bytes(), &site.node.0.services).unwrap();
        let has_doubt =
            |site: &TestSite| with_forecast(&site.node, FILE, |it| !it.doubts.is_empty());
        assert_eq!(has_doubt(&site), is_doubtful, "{user}");

        site.send(user, "c", "t", 200_001);
        assert!(!has_doubt(&site), "{user}");
    }
}

#[tokio::test]
async fn a_server_name_that_counts_as_the_default_vhost_is_explained() {
    let mut site = TestSite::new("--max-message-size 1Mi");
    site.pass(
        ["mqtt.example", "a", "c"],
        policy::Direction::ToBroker,
        "t",
        &[5000],
    );
    for (rule, is_explained) in [
        ("vhost:/", true),
        ("vhost:mqtt.example", false),
        ("user:a", false),
    ] {
        let file = format!("--max-message-size 1Mi\n--limit {rule}=1Ki");
        let text = with_forecast(&site.node, &file, output::text);
        let sentence = "server name mqtt.example count as vhost:/";
        assert_eq!(text.contains(sentence), is_explained, "{text}");
    }
}
