use gate::Direction::ToClient;
use gate::policy::AddressSyntax;
use serde_json::json;

use crate::tools::test_site::TestSite;
use crate::tools::top::screen::tests::Desk;
use crate::traffic::ProblemKind;

fn rows(site: &TestSite) -> Vec<String> {
    let list = site.report().attention.into_iter();
    list.filter(|it| !it.is_duplicate)
        .map(|it| format!("{}: {}: {}", it.name, it.summary, it.detail))
        .collect()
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
    assert_eq!(
        report.full_tables,
        ["users", "clients", "addresses", "refusals"]
    );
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
    site.add_problem(ProblemKind::Tls, "v", "why");
    let report = site.report();
    let links = report
        .by_client
        .iter()
        .map(|it| json!([it.client, it.refusals, it.problems, it.may_withhold]));
    let expected = json!([
        ["a", [0, 1], [], true],
        ["b", [1], [], true],
        ["c", [], [], false],
        ["d", [], [0], false]
    ]);
    assert_eq!(json!(Vec::from_iter(links)), expected);
    assert_eq!(report.by_address[0].refusals, [1]);
    assert_eq!(report.full_tables, [""; 0]);
}

#[test]
fn the_problems_of_one_rate_are_one_row() {
    let site = TestSite::new("");
    for (kind, text) in [
        ("held client closed", "--rate user:a=1msg/s; a debt"),
        ("client held", "--rate user:a=1msg/s; a debt"),
        ("connection ended while delayed", "--rate user:a=1msg/s"),
        ("client delayed", "--rate user:a=1msg/s"),
        ("client delayed", "--rate user:a=1msg/s"),
        ("read-ahead full", "--rate user:a=1msg/s"),
    ] {
        site.add_problem(ProblemKind::Quota(kind), "a", text);
    }
    site.add_problem(ProblemKind::Quota("client held"), "b", "--connections 1");
    assert_eq!(
        rows(&site),
        [
            "a: client delayed: --rate user:a=1msg/s; \
             also read-ahead full, connection ended while delayed, client held, held client closed",
            "b: client held: --connections 1",
        ]
    );
    let list = site.report().attention.into_iter();
    assert_eq!(
        json!(Vec::from_iter(
            list.map(|it| (it.summary, it.name, it.count))
        )),
        json!([
            ["client delayed", "a", 2],
            ["client held", "b", 1],
            // The kinds that the first row hides.
            ["client held", "a", 1],
            ["connection ended while delayed", "a", 1],
            ["held client closed", "a", 1],
            ["read-ahead full", "a", 1],
        ])
    );

    let mut desk = Desk::new(site.report());
    desk.expect("", &["ATTENTION WHO", "a client delayed", "!a client held"]);
    desk.expect("/user:b\n", &["1 hidden by the filter"]);
}

#[test]
fn a_problem_of_an_older_sizegate_gets_its_rule_and_its_hint() {
    const DEBT: &str = "this client is in debt, because its backlog has passed";
    const BURST: &str = "9msg/9s would hold the backlog";
    let site = TestSite::new("");
    for (kind, text) in [
        ("client held", format!("--rate 1msg/s; {DEBT}")),
        (
            "read-ahead would be full",
            format!("--rate 2msg/s; {BURST}"),
        ),
        ("TLS failed", "no rule; no hint".to_owned()),
    ] {
        site.add_problem(ProblemKind::Quota(kind), "a", &text);
    }

    let problems = site.report().problems.into_iter().rev();
    assert_eq!(
        json!(Vec::from_iter(
            problems.map(|it| (it.text, it.rule, it.hint))
        )),
        json!([
            ["--rate 1msg/s", "--rate 1msg/s", DEBT],
            [format!("--rate 2msg/s; {BURST}"), "--rate 2msg/s", BURST],
            ["no rule; no hint", null, null],
        ])
    );
    assert_eq!(
        rows(&site)[..2],
        [
            format!("a: client held: --rate 1msg/s; {DEBT}"),
            format!("a: read-ahead would be full: --rate 2msg/s; {BURST}"),
        ]
    );
}
