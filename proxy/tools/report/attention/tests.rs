use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use policy::Direction::ToClient;
use policy::{AddressSyntax, Mode};
use serde_json::json;

use crate::services::names::ConnectionFields;
use crate::services::telemetry::{QuotaEvent, Restraint};
use crate::services::traffic::tests::fields_of;
use crate::services::traffic::{MAX_COUNTED, MAX_LINKED, ProblemKind};
use crate::tools::report::Report;
use crate::tools::report::collect::Suggestion;
use crate::tools::shared::text::denied_clients;
use crate::tools::snapshot::Snapshots;
use crate::tools::tests::site::TestSite;
use crate::tools::top::once::everything;
use crate::tools::top::screen::tests::{Desk, expect};

fn rows(site: &TestSite) -> Vec<String> {
    let list = site.report().attention.into_iter();
    list.map(|it| format!("{}: {}: {}", it.name, it.summary, it.detail))
        .collect()
}

/// An accepted client at 10.0.0.`host`. Its user or its id may be empty.
fn device<'a>(user: &'a str, id: &'a str, host: u8) -> ConnectionFields<'a> {
    let mut fields = fields_of(user);
    fields.identity.user = Some(user).filter(|user| !user.is_empty());
    fields.identity.client = Some(id).filter(|id| !id.is_empty());
    fields.peer.set_ip([10, 0, 0, host].into());
    fields
}

/// That client before the broker has accepted it.
fn login(device: ConnectionFields<'_>) -> ConnectionFields<'_> {
    ConnectionFields {
        is_accepted: false,
        ..device
    }
}

/// Reports the event of a rule, and returns the client's backlog.
fn restrain(
    site: &TestSite,
    restraint: Restraint,
    rule: &str,
    fields: ConnectionFields<'_>,
) -> Arc<AtomicUsize> {
    let backlog = Arc::new(AtomicUsize::new(2_048));
    let event = QuotaEvent {
        is_flood: false,
        is_counted: true,
        restraint,
        backlog: Some(Arc::downgrade(&backlog)),
        rule: policy::RuleLabel::of_stored(rule),
        mode: Mode::Enforce,
        is_logged: true,
        debt: None,
    };
    let services = &site.node.0.services;
    event.report(&services.metrics, &services.traffic, &fields);
    backlog
}

/// The ids of the clients that have a problem.
fn with_problems(report: &Report) -> Vec<&str> {
    let rows = report
        .by_client
        .iter()
        .filter(|row| !row.problems.is_empty());
    let mut ids = Vec::from_iter(rows.filter_map(|row| row.client.as_deref()));
    ids.sort_unstable();
    ids
}

/// The report of the running sizegate, and that of its snapshot.
fn both_reports(site: &TestSite) -> [Report; 2] {
    let snapshot = Snapshots::of_answer(&site.node.0.snapshot()).unwrap();
    let stored = snapshot.report(Suggestion::Omitted, None).unwrap();
    [site.report(), stored]
}

#[test]
fn each_sender_and_each_kind_of_problem_is_one_row() {
    let mut site = TestSite::new(
        "--max-message-size 1Mi\n--max-receive-size 20MB\n--limit user:uploader=8Mi\n--limit address:log=20Ki",
    );
    site.send("quiet", "q", "t", 500_000);
    assert_eq!(rows(&site), [""; 0]);
    site.send("quiet", "q", "log", 19 << 10);
    site.send("uploader", "u", "t", 7 << 20);
    site.send("", "pump", "t", 3 << 20);
    site.pass(["", "reader", "r"], ToClient, "t", &[30 << 20]);
    for at in 0..45 {
        site.send(
            "orders",
            &format!("o{}", at % 2),
            &format!("t{at}"),
            2 << 20,
        );
    }
    for user in ["a", "b"] {
        site.add_problem(ProblemKind::Tls, user, "bad record");
    }
    assert_eq!(
        rows(&site),
        [
            "orders: 45 refused: up to 2Mi; the default is 1Mi",
            "pump: 1 refused: 3Mi; the default is 1Mi",
            "reader: 1 delivery refused: 30Mi; the default is 20MB",
            "2 clients: TLS failed: bad record",
            "address:log=20Ki: near its limit: 19Ki of 20Ki",
            "uploader: near its limit: 7Mi; the rule is user:uploader=8Mi",
        ]
    );
}

#[test]
fn a_sender_stays_if_either_its_row_or_its_refusal_is_missing() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    for at in 0..520 {
        site.send(&format!("u{at}"), "c", "t", 900_000 - at);
    }
    site.send("unlisted", "c", "t", 2_000);
    let rows = rows(&site);
    for start in ["u0: 1 refused", "unlisted: 1 refused"] {
        assert_eq!(
            rows.iter().filter(|it| it.starts_with(start)).count(),
            1,
            "{start}"
        );
    }
    let report = site.report();
    assert_eq!(report.full_tables, ["addresses", "refusals"]);
    assert!(report.no_match_notes[0].contains("--debug-for"));
}

#[test]
fn a_dry_run_is_not_counted_as_refused_after_it_has_ended() {
    let mut site = TestSite::new("--max-message-size 1Ki\n--dry-run");
    site.send("u", "c", "t", 2_048);
    assert_eq!(json!(site.report().enforcement), "dry run");
    site.node.reload("--max-message-size 1Ki");
    site.send("u", "c", "t", 2_048);
    assert_eq!(json!(site.report().enforcement), "enforced");
    assert_eq!(
        rows(&site),
        [
            "u: 1 refused: 2Ki; the default is 1Ki",
            "u: 1 over in dry run: 2Ki; the default is 1Ki"
        ]
    );
    assert_eq!(json!(TestSite::new("").report().enforcement), "no limits");
}

#[tokio::test(start_paused = true)]
async fn a_share_is_over_100_only_over_the_limit_and_an_old_size_needs_no_attention() {
    for (size, expected) in [
        (7_999, json!([79, null])),
        (8_000, json!([80, "near"])),
        (10_000, json!([100, "near"])),
        (10_001, json!([101, "over"])),
    ] {
        let mut site = TestSite::new("--max-message-size 10000");
        site.send("u", "c", "t", size);
        let sent = &json!(site.report())["by_user"][0]["sent"];
        assert_eq!(json!([sent["limit_percent"], sent["standing"]]), expected);
        site.skip(37 * 86_400).await;
        assert_eq!(rows(&site), [""; 0]);
    }
}

#[test]
fn a_client_has_its_own_refusals_and_those_that_it_shares_with_its_user() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    for (id, address, size) in [
        ("a", "shared", 5_000),
        ("b", "shared", 4_000),
        ("a", "own", 3_000),
    ] {
        site.send("u", id, address, size);
    }
    site.syntax = AddressSyntax::Name;
    site.send("u", "c", "shared", 100);
    site.send("v", "d", "shared", 50);
    let problems = site.node.0.services.traffic.problems();
    problems.add(ProblemKind::Tls, &device("v", "d", 1), "why");
    let report = site.report();
    let links = report
        .by_client
        .iter()
        .map(|it| json!([it.client, it.refusals, it.problems, it.may_withhold]));
    let expected = json!([
        ["a", [0, 1], [], false],
        ["b", [1], [], false],
        ["c", [], [], false],
        ["d", [], [0], false]
    ]);
    assert_eq!(json!(Vec::from_iter(links)), expected);
    assert_eq!(report.by_address[0].refusals, [1]);
    assert_eq!(report.full_tables, [""; 0]);
}

#[test]
fn the_problems_of_one_rate_are_one_row() {
    let site = TestSite::new("--rate user:a=1msg/s\n--connections 1");
    for restraint in [
        Restraint::HoldExpired,
        Restraint::Held,
        Restraint::Ended(None),
        Restraint::Delayed,
        Restraint::Delayed,
        Restraint::Overflow(None),
    ] {
        restrain(&site, restraint, "--rate user:a=1msg/s", device("a", "", 1));
    }
    restrain(
        &site,
        Restraint::Held,
        "--connections 1",
        device("b", "", 1),
    );
    assert_eq!(
        rows(&site),
        [
            "a: client delayed: --rate user:a=1msg/s; \
             also read-ahead full, connection ended while delayed, client held, held client closed",
            "b: client held: --connections 1",
        ]
    );
    // Scripts take each entry with a rule for one with a size and a limit.
    assert!(site.report().attention.iter().all(|it| it.rule.is_none()));
    let list = site.report().attention.into_iter();
    assert_eq!(
        json!(Vec::from_iter(
            list.map(|it| (it.summary, it.name, it.count))
        )),
        json!([["client delayed", "a", 2], ["client held", "b", 1],])
    );

    let mut desk = Desk::new(site.report());
    desk.expect("", &["ATTENTION WHO", "a client delayed", "!a client held"]);
    desk.expect("/user:b\n", &["1 hidden by the filter"]);
}

#[tokio::test(start_paused = true)]
async fn what_is_happening_comes_before_what_is_recent_and_what_has_ended() {
    const RATE: &str = "--rate client:meter7=10msg/s";
    let mut site = TestSite::new(&format!("--max-message-size 1Ki\n{RATE}"));
    let order = |site: &TestSite| {
        let list = site.report().attention.into_iter();
        json!(Vec::from_iter(list.map(|it| (
            it.name,
            it.recency,
            it.outdated
        ))))
    };
    site.node.0.services.traffic.problems().add_blocked("disk");
    let backlog = restrain(&site, Restraint::Delayed, RATE, device("", "meter7", 7));
    site.send("solved", "c", "t", 2_000);
    site.add_problem(ProblemKind::Tls, "renewed", "expired");
    site.skip(10).await;
    site.send("recent", "c", "t", 2_000);
    site.send("near", "c", "t", 1_000);
    site.skip(120).await;
    site.add_problem(ProblemKind::Malformed, "new", "why");

    assert_eq!(
        order(&site),
        json!([
            ["", "now", null],
            ["meter7", "now", null],
            ["new", "now", null],
            ["recent", "recent", null],
            ["solved", "ended", "ended"],
            ["renewed", "ended", "ended"],
            ["near", "recent", null],
        ])
    );
    let mut desk = Desk::new(site.report());
    desk.expect("", &["meter7 client delayed", "!solved › c 1 refused"]);
    desk.expect("/solved\n2", &["solved › c 1 refused 2m ended; 2Ki"]);

    // A snapshot lacks the backlog, so it cannot tell what has ended.
    let [_, stored] = both_reports(&site);
    assert!(stored.attention.iter().all(|it| it.outdated.is_none()));

    drop(backlog);
    assert_eq!(order(&site)[4], json!(["meter7", "ended", "ended"]));
}

#[tokio::test(start_paused = true)]
async fn senders_that_the_list_of_refusals_has_lost_end_with_the_others() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    (0..40).for_each(|number| site.send(&format!("u{number}"), "c", "t", 2_000));
    for (seconds, ended) in [(0, 0), (130, 40)] {
        site.skip(seconds).await;
        let list = site.report().attention.into_iter();
        assert_eq!(list.filter(|it| it.outdated.is_some()).count(), ended);
    }
}

#[test]
fn an_entry_whose_rule_is_no_longer_in_force_is_marked_and_comes_last() {
    let rules = [
        "--max-message-size 1Ki",
        "--limit user:deleted=1Ki",
        "--limit user:raised=1Ki",
        "--limit user:kept=1Ki",
        "--deny user:CN=a",
        "--rate user:b=1msg/s",
        "--connections user:c=1",
    ];
    let mut site = TestSite::new(&rules.join("\n"));
    for user in ["default", "deleted", "raised", "kept"] {
        site.send(user, "c", "t", 2_000);
    }
    restrain(&site, Restraint::Denied, rules[4], device("CN=a", "", 1));
    restrain(&site, Restraint::Delayed, rules[5], device("b", "", 2));
    restrain(&site, Restraint::Held, rules[6], device("c", "", 3));
    assert!(
        site.report()
            .attention
            .iter()
            .all(|it| it.outdated.is_none())
    );

    let changed =
        "--max-message-size 1Mi\n--limit user:raised=1Mi\n--deny user:CN=z\n--rate user:b=2msg/s";
    site.node.reload(&[changed, rules[3], rules[6]].join("\n"));
    for report in both_reports(&site) {
        let list = report.attention.iter();
        assert_eq!(
            json!(Vec::from_iter(list.map(|it| (&it.name, it.outdated)))),
            json!([
                ["kept", null],
                ["c", null],
                // The new rate may delay it too.
                ["b", "rule changed"],
                ["default", "rule changed"],
                ["deleted", "rule deleted"],
                ["raised", "rule changed"],
                ["user:CN=a", "rule deleted"],
            ])
        );
        expect(
            &everything(&report, "").join("\n"),
            &[
                "rule deleted; --deny user:CN=a",
                "user:deleted=1Ki refused; rule deleted",
            ],
        );
    }
}

#[test]
fn a_rule_stays_in_force_if_only_the_order_of_its_selectors_changes() {
    const DENIAL: &str = "--deny user:CN=a,client:c";
    let mut site = TestSite::new(&format!("--limit user:u,client:c=1Ki\n{DENIAL}"));
    site.send("u", "c", "t", 2_000);
    restrain(&site, Restraint::Denied, DENIAL, device("CN=a", "c", 1));

    site.node
        .reload("--limit client:c,user:u=1Ki\n--deny client:c,user:CN=a");
    let list = site.report().attention.into_iter();
    assert_eq!(Vec::from_iter(list.map(|it| it.outdated)), [None, None]);
}

#[test]
fn an_entry_names_the_rule_of_its_latest_refusal() {
    let mut site = TestSite::new("--max-message-size 1Mi\n--limit address:image=16");
    site.send("camera", "c", "video", 3 << 20);
    (0..4).for_each(|_| site.send("camera", "c", "image", 500));
    for report in both_reports(&site) {
        let entry = &json!(report)["attention"][0];
        assert_eq!(
            json!([
                entry["summary"],
                entry["size"],
                entry["limit"],
                entry["rule"]
            ]),
            json!(["5 refused", 3 << 20, 1 << 20, "--max-message-size"])
        );
        assert_eq!(
            entry["detail"],
            "up to 3Mi; the latest exceeded address:image=16"
        );
    }

    // The default is still in force.
    site.node.reload("--max-message-size 1Mi");
    assert_eq!(site.report().attention[0].outdated, None);

    site.send("camera", "c", "video", 2 << 20);
    assert_eq!(
        rows(&site)[0],
        "camera: 6 refused: up to 3Mi; the default is 1Mi"
    );
}

#[test]
fn a_narrow_screen_has_the_client_id_of_a_refused_login() {
    const ID: &str = "building-7-gateway-hall";
    let site = TestSite::new("");
    let problems = site.node.0.services.traffic.problems();
    problems.add_refused_login(&login(device("sensor", ID, 1)), "not authorized");
    let mut desk = Desk::new(site.report());
    desk.expect("", &[&format!("{ID} broker refused login")]);
    desk.expect(
        "2",
        &[&format!("{ID} broker refused login 1 0s as sensor: not")],
    );
    desk.expect("↓\n", &[&format!("{ID} 10.0.0.1")]);

    for (host, who) in [(1, "roof and others"), (2, "roof (2 clients)")] {
        problems.add_refused_login(&login(device("sensor", "roof", host)), "not authorized");
        Desk::new(site.report()).expect("", &[who]);
    }
}

#[test]
fn a_denial_counts_its_ids_and_addresses_but_not_their_retries() {
    const RULE: &str = "--deny user:sensor";
    let site = TestSite::new(RULE);
    let deny = |fields: ConnectionFields<'_>| restrain(&site, Restraint::Denied, RULE, fields);
    deny(device("sensor", "d0", 0));
    let lines = everything(&site.report(), "").join("\n");
    expect(&lines, &["client denied sensor d0 10.0.0.0"]);

    // One device may have a new id at each login.
    deny(device("sensor", "d1", 0));
    Desk::new(site.report()).expect("2", &["10.0.0.0, 2 ids client denied"]);

    for number in 0..12 {
        let id = format!("d{number}");
        let fields = device("sensor", &id, number / 2);
        deny(fields);
        deny(login(fields));
    }
    for report in both_reports(&site) {
        let lines = everything(&report, "client:d3").join("\n");
        expect(
            &lines,
            &[
                "0s 26",
                "client denied 6 addresses, 12 ids --deny user:sensor; latest from 10.0.0.5",
            ],
        );
        Desk::new(report).expect("", &["user:sensor (6 addresses, 12 ids) client denied"]);
    }

    for number in 0..2 * MAX_COUNTED {
        deny(device("sensor", &number.to_string(), 1));
    }
    assert_eq!(site.report().problems[0].id_count, Some(MAX_COUNTED));
    Desk::new(site.report()).expect("2", &["≥1000 ids client denied"]);
}

#[test]
fn a_debtor_that_is_delayed_and_then_held_is_one_client() {
    const RULE: &str = "--rate 1msg/s";
    let long = "x".repeat(100);
    for (delayed, held, name) in [
        (device("u", "c", 1), device("u", "c", 1), "u"),
        (device("u", "c", 1), device("u", "c", 2), "u"),
        (device("", "c", 1), device("", "c", 1), "c"),
        (device("", "", 1), device("", "", 1), "10.0.0.1"),
        (device(&long, "", 1), device(&long, "", 1), &long),
        (device("", "c", 1), device("", "other", 1), "2 clients"),
    ] {
        let site = TestSite::new(RULE);
        restrain(&site, Restraint::Delayed, RULE, delayed);
        restrain(&site, Restraint::Held, RULE, login(held));
        restrain(&site, Restraint::HoldExpired, RULE, login(held));
        assert_eq!(site.report().attention[0].name, name);
    }
}

#[test]
fn the_denials_of_several_nodes_do_not_add_up() {
    const RULE: &str = "--deny user:sensor";
    let [one, same, other] = [1, 1, 2].map(|host| {
        let site = TestSite::new(RULE);
        restrain(&site, Restraint::Denied, RULE, device("sensor", "d", host));
        site.report().problems.remove(0)
    });
    assert_eq!(denied_clients(&[&one, &same]), None);
    assert_eq!(denied_clients(&[&one, &other]).unwrap(), "≥2 addresses");
}

#[tokio::test(start_paused = true)]
async fn a_problem_that_is_not_repeated_while_it_lasts_does_not_end_by_its_age() {
    const RATE: &str = "--rate 1msg/s";
    let site = TestSite::new(&format!("{RATE}\n--connections 1\n--deny user:u"));
    let services = &site.node.0.services;
    for (restraint, rule) in [
        (Restraint::Denied, "--deny user:u"),
        (Restraint::Held, "--connections 1"),
    ] {
        let event = QuotaEvent::new(restraint, rule.into(), Mode::DryRun);
        event.report(&services.metrics, &services.traffic, &device("u", "", 1));
    }
    site.add_problem(ProblemKind::OtherAddress, "u", "broker2:5672");
    let backlog = restrain(&site, Restraint::Delayed, RATE, device("u", "", 1));
    restrain(&site, Restraint::Overflow(None), RATE, device("u", "", 1));
    site.skip(200).await;

    let ended = || {
        let problems = site.report().problems.into_iter();
        Vec::from_iter(problems.filter_map(|it| it.outdated.and(Some(it.kind.to_string()))))
    };
    assert_eq!(ended(), [""; 0]);
    drop(backlog);
    assert_eq!(ended(), ["read-ahead full", "client delayed"]);
}

#[test]
fn a_delay_under_a_tightened_default_rate_has_not_ended() {
    let site = TestSite::new("--rate 3msg/s");
    restrain(
        &site,
        Restraint::Delayed,
        "--rate 3msg/s",
        device("u", "", 1),
    );
    for (limits, expected) in [
        ("--rate 2msg/s", ["recent", "rule changed"]),
        ("--rate user:v=2msg/s", ["ended", "rule deleted"]),
    ] {
        site.node.reload(limits);
        let entry = &site.report().attention[0];
        assert_eq!(json!((entry.recency, entry.outdated)), json!(expected));
    }
}

#[test]
fn a_rate_that_delays_one_client_of_a_fleet_names_that_client() {
    const RULE: &str = "--rate client:meter*=1msg/s";
    let mut site = TestSite::new(RULE);
    for id in ["meter7", "meter8"] {
        site.send("sensor", id, "t", 100);
    }
    let _backlog = restrain(
        &site,
        Restraint::Delayed,
        RULE,
        device("sensor", "meter7", 1),
    );
    restrain(
        &site,
        Restraint::Delayed,
        RULE,
        device("sensor", "meter7", 1),
    );
    for report in both_reports(&site) {
        assert_eq!(report.attention[0].name, "sensor");
        let printed = everything(&report, "").join("\n");
        expect(&printed, &["client delayed sensor 10.0.0.1"]);
        assert_eq!(with_problems(&report), ["meter7"]);

        let mut desk = Desk::new(report);
        desk.size = (160, 50);
        desk.expect("", &["sensor › meter7 client delayed"]);
        desk.expect("2", &["sensor › meter7 10.0.0.1 client delayed"]);
        desk.expect("5/meter8\n\n", &["PROBLEMS: none"]);
    }

    for id in ["meter8", "meter7"] {
        restrain(&site, Restraint::Delayed, RULE, device("sensor", id, 1));
        Desk::new(site.report()).expect("", &["> sensor client delayed"]);
    }
}

#[test]
fn a_delay_belongs_to_the_clients_that_have_had_it() {
    const RULE: &str = "--rate client:meter2*=10msg/s";
    let mut site = TestSite::new(RULE);
    for id in ["meter8", "meter20", "meter24", "meter25"] {
        site.send("sensor", id, "t", 100);
    }
    let delay = |id: &str| restrain(&site, Restraint::Delayed, RULE, device("sensor", id, 1));
    delay("meter24");
    delay("meter25");
    for report in both_reports(&site) {
        assert_eq!(with_problems(&report), ["meter24", "meter25"]);
        let mut desk = Desk::new(report);
        desk.size = (120, 50);
        desk.expect("/meter8\n", &["!client delayed", "1 hidden by the filter"]);
        desk.expect("5\n", &["Client id meter8", "PROBLEMS: none"]);
        desk.expect(
            "\x1b/meter24\n5\n",
            &["Client id meter24", "client delayed"],
        );
    }

    // Of too many clients, only the rule is known.
    (0..MAX_LINKED).for_each(|number| _ = delay(&format!("meter2-{number}")));
    for report in both_reports(&site) {
        assert_eq!(report.problems[0].clients, None);
        assert_eq!(with_problems(&report), ["meter20", "meter24", "meter25"]);
    }
}

#[test]
fn a_client_has_its_denial_and_its_hold_but_no_refused_login() {
    const DENIAL: &str = "--deny client:meter7*";
    let mut site = TestSite::new("--connections user:sensor=1");
    for id in ["meter7", "meter70", "meter8", "meter9"] {
        site.send("sensor", id, "t", 100);
    }
    site.node
        .reload(&format!("--connections user:sensor=1\n{DENIAL}"));
    let mut desk = Desk::new(site.report());
    desk.expect("5/meter70\n\n", &["Denied by --deny client:meter7*"]);

    let named = |id| login(device("sensor", id, 1));
    restrain(&site, Restraint::Denied, DENIAL, named("meter7"));
    restrain(
        &site,
        Restraint::Held,
        "--connections user:sensor=1",
        named("meter8"),
    );
    let problems = site.node.0.services.traffic.problems();
    problems.add_refused_login(&named("meter9"), "not authorized");
    for report in both_reports(&site) {
        assert_eq!(with_problems(&report), ["meter7", "meter70", "meter8"]);
        let mut desk = Desk::new(report);
        desk.size = (120, 50);
        desk.expect(
            "5/client:meter7\n\n",
            &["Denied by", "client denied", "!client held"],
        );
        desk.expect(
            "\x1b/meter8\n5\n",
            &["!Denied by", "!client denied", "client held"],
        );
        desk.expect(
            "\x1b3\n",
            &["client denied", "client held", "!refused login"],
        );
    }
}

#[test]
fn refusals_of_two_devices_on_different_topics_are_those_of_several_clients() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    site.send("sensor", "meter1", "one", 2_000);
    site.send("sensor", "meter1", "two", 2_000);
    Desk::new(site.report()).expect("", &["sensor › meter1 2 refused", "!several"]);
    site.send("sensor", "meter2", "three", 2_000);
    Desk::new(site.report()).expect("", &["sensor (several clients) 3 refused"]);
}
