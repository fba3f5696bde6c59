//! The views name the right party, or say that they cannot.

use policy::Direction;
use policy::Direction::ToBroker;
use serde_json::json;

use super::site::TestSite;
use crate::services::names::ConnectionFields;
use crate::services::traffic::tests::fields_of;
use crate::services::traffic::{MAX_OF_KIND, ProblemKind};
use crate::tools::report::GroupReport;
use crate::tools::report::collect::Suggestion;
use crate::tools::snapshot::Snapshots;
use crate::tools::top::once::everything;
use crate::tools::top::screen::tests::{Desk, expect};

#[track_caller]
fn prints(site: &TestSite, filter: &str, parts: &[&str]) {
    expect(&everything(&site.report(), filter).join("\n"), parts);
}

/// Checks the running site, and its snapshot.
#[track_caller]
pub(super) fn both_print(site: &TestSite, filter: &str, parts: &[&str]) {
    prints(site, filter, parts);
    let snapshot = Snapshots::of_answer(&site.node.0.snapshot()).unwrap();
    let report = snapshot.report(Suggestion::Omitted, None).unwrap();
    expect(&everything(&report, filter).join("\n"), parts);
}

fn row<'a>(rows: &'a [GroupReport], name: &str) -> &'a GroupReport {
    rows.iter().find(|row| row.name == name).expect(name)
}

fn add_fleet(site: &mut TestSite, user: &str, clients: usize, size: u64) {
    for number in 0..clients {
        site.send(user, &format!("device-{number}"), "t", size);
    }
}

fn send_and_leave(site: &mut TestSite, user: &str, id: &str, sizes: &[u64]) {
    site.pass(["", user, id], ToBroker, "t", sizes);
    site.disconnect(["", user, id]);
}

#[test]
fn departed_clients_give_way_first_unless_they_are_heavy() {
    for fleet_comes_at in [0, 1_099] {
        let mut site = TestSite::new("");
        send_and_leave(&mut site, "backup", "nightly", &[20_000]);
        for number in 0..1_100 {
            if number == fleet_comes_at {
                add_fleet(&mut site, "sensor", 100, 20);
            }
            send_and_leave(&mut site, "script", &number.to_string(), &[5_000]);
        }

        let report = site.report();
        assert_eq!(row(&report.by_user, "sensor").from, "100 clients");
        assert_eq!(row(&report.by_user, "script").from, "at least 588 clients");
        assert_eq!(row(&report.by_user, "script").logins, Some(1_100));
        assert_eq!(
            row(&report.by_client, "backup nightly").connections,
            Some(0)
        );
    }
}

#[test]
fn a_departed_sender_of_a_large_message_outlasts_small_newcomers() {
    let mut site = TestSite::new("");
    add_fleet(&mut site, "camera", 70, 60_000);
    send_and_leave(&mut site, "backup", "nightly", &[50_000]);
    add_fleet(&mut site, "sensor", 450, 10);

    let report = site.report();
    assert_eq!(
        row(&report.by_client, "backup nightly").connections,
        Some(0)
    );
}

#[tokio::test(start_paused = true)]
async fn sorting_finds_a_reconnect_loop_without_messages_in_a_fleet() {
    let mut site = TestSite::new("");
    add_fleet(&mut site, "sensor", 520, 100);
    for _ in 0..40 {
        send_and_leave(&mut site, "app", "loop", &[]);
    }

    let mut desk = Desk::new(site.report());
    desk.expect("5i", &["LOGINS▾", "> app › loop"]);
    desk.expect("\n", &["mqtt, 0 connections, 40 logins since 00:00 UTC"]);
    let found = site.node.0.report_for(&["loop"]);
    expect(
        &everything(&found, "loop").join("\n"),
        &["mqtt 0 40 Total of these rows: 0 sent"],
    );
    desk.expect("3e", &["CONNS▾", "> sensor", " 520 "]);

    for _ in 0..4 {
        site.skip(1_200).await;
    }
    assert_eq!(site.node.0.all_matches("loop").by_client[0].logins, Some(0));
}

#[test]
fn anonymous_clients_lead_a_slot_together() {
    let mut site = TestSite::new("");
    add_fleet(&mut site, "", 50, 10_000);
    site.send("named", "c", "t", 100_000);
    prints(&site, "", &["51 0 (no user) (no user)"]);
}

#[tokio::test(start_paused = true)]
async fn a_slot_names_a_newcomer_among_heavier_clients() {
    for (direction, messages, others) in [
        (ToBroker, 1, 0),
        (Direction::ToClient, 400, 0),
        (ToBroker, 400, 100),
    ] {
        let mut site = TestSite::new("");
        for name in (0..520).map(|number| format!("old-{number}")) {
            site.send(&name, &name, "t", 50_000_000);
        }
        site.skip(60).await;
        add_fleet(&mut site, "small", others, 1_000);
        site.pass(["", "old-519", "old-519"], direction, "t", &[1_000]);
        for _ in 0..messages {
            site.pass(["", "new", "new"], direction, "t", &[400_000 / messages]);
        }
        site.skip(60).await;

        let timeline = site.report().timeline.unwrap();
        let (_, lists) = timeline.hour[1].way(direction);
        for busiest in [&lists.users[0], &lists.clients[0]] {
            assert_eq!((&*busiest.name, busiest.bytes), ("new", 400_000));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_forwarded_messages_make_a_sender_busy() {
    let mut site = TestSite::new("--max-message-size 1Mi");
    site.send("refused", "refused", "t", 5_000_000);
    site.send("honest", "honest", "t", 900 << 10);
    Desk::new(site.report()).expect(
        "",
        &[
            "All sent 900Ki/s",
            "peak 900Ki/s",
            "by honest",
            "OVER honest",
        ],
    );

    for _ in 0..12 {
        site.skip(1).await;
    }
    Desk::new(site.report()).expect("3", &["> honest"]);
}

#[test]
fn only_real_refusals_are_denied() {
    let mut site = TestSite::new("--max-message-size 1Ki\n--dry-run");
    site.pass(["", "u", "c"], ToBroker, "t", &[2_000; 4]);
    site.node.reload("--max-message-size 1Ki");
    site.send("u", "c", "t", 3_000);

    let report = json!(site.report());
    assert_eq!(report["sent"]["hour"]["refused"], 5);
    for path in [
        "/denied/sent/hour",
        "/by_user/0/sent/denied/hour",
        "/by_client/0/sent/denied/day",
    ] {
        assert_eq!(
            report.pointer(path),
            Some(&json!({"messages": 1, "bytes": 3_000}))
        );
    }
}

#[test]
fn a_filter_shows_only_the_figures_of_its_vhost() {
    let mut site = TestSite::new("--limit vhost:shop=8Ki\n--limit vhost:media=60Ki");
    site.pass(["shop", "app", ""], ToBroker, "events", &[1 << 10]);
    site.pass(["media", "app", ""], ToBroker, "events", &[50 << 10]);

    for filter in ["shop", "vhost:shop", "user:app,vhost:sh*"] {
        prints(
            &site,
            filter,
            &[
                "FROM 1Ki 8Ki 0 1 1 1Ki 0 shop app",
                "1Ki 8Ki 0 shop events",
                "Total of these rows: 1Ki sent in 1 message",
                "!50Ki",
                "!60Ki",
            ],
        );
    }
    Desk::new(site.report()).expect("/shop\n", &["Total of these rows: 1Ki", "!near its limit"]);
    prints(&site, "app", &["51Ki 0 media, shop app"]);

    for vhost in ["shop", "media"] {
        site.pass([vhost, "app", ""], ToBroker, "events", &[1 << 20]);
    }
    let mut desk = Desk::new(site.report());
    desk.expect("", &["app (several clients) 2 refused"]);
    desk.expect("/shop\n", &["app 1 refused", "!media"]);
}

#[test]
fn another_default_refuses_at_least_the_messages_that_it_names() {
    let mut site = TestSite::new("--limit user:other=1Mi");
    site.send("large", "large", "t", 900_000);
    add_fleet(&mut site, "sensor", 520, 100);
    site.node
        .reload("--limit user:other=1Mi\n--max-message-size 64Ki");
    prints(
        &site,
        "",
        &["512Ki at least 1 at least 1 large (1)", "at most 521"],
    );
}

#[test]
fn only_a_client_that_is_told_its_limit_may_withhold() {
    let mut site =
        TestSite::new("--max-message-size 1Ki\n--advertise-mqtt\n--no-advertise-to user:exempt");
    site.send("told", "c", "t", 300);
    site.send("exempt", "c", "t", 200);
    site.advertised = None;
    site.send("mqtt-3", "c", "t", 100);

    let report = site.report();
    for rows in [report.by_user, report.by_client] {
        assert_eq!(
            Vec::from_iter(rows.iter().map(|row| row.may_withhold)),
            [true, false, false]
        );
    }
}

#[test]
fn a_flood_of_refused_logins_displaces_no_problem_and_blames_no_user() {
    let mut site = TestSite::new("");
    site.send("u99", "c", "t", 100);
    site.add_problem(ProblemKind::Tls, "other", "why");
    for name in (0..100).map(|number| format!("u{number}")) {
        let fields = ConnectionFields {
            is_accepted: false,
            ..fields_of(&name)
        };
        site.node
            .0
            .services
            .traffic
            .problems()
            .add_refused_login(&fields, "no");
    }

    assert_eq!(site.report().problems.len(), MAX_OF_KIND + 1);
    assert!(site.report().by_user[0].problems.is_empty());
    prints(
        &site,
        "",
        &["TLS failed", "broker refused login 10.0.0.1 as u99: no"],
    );
}

#[tokio::test(start_paused = true)]
async fn a_block_is_in_the_first_line_until_its_last_connection_is_free() {
    let site = TestSite::new("");
    let problems = site.node.0.services.traffic.problems();
    let texts = Vec::from_iter((0..40).map(|number| {
        problems
            .add_blocked(&format!("disk\x1b{}", number / 2))
            .text
    }));
    assert_eq!(site.report().problems.len(), MAX_OF_KIND);

    texts[1..]
        .iter()
        .for_each(|text| problems.remove_blocked(text));
    site.skip(7_200).await;
    assert!(
        Desk::new(site.report())
            .press("")
            .starts_with("broker blocks publishers: disk\u{FFFD}0 ")
    );

    problems.remove_blocked(&texts[0]);
    Desk::new(site.report()).expect("", &["broker not checked", "!blocks"]);
}

#[test]
fn a_filter_finds_a_refused_login_by_its_claimed_client_id() {
    let site = TestSite::new("");
    let refuse = |user, id: &str| {
        let mut fields = fields_of(user);
        fields.identity.client = Some(id);
        fields.is_accepted = false;
        let problems = site.node.0.services.traffic.problems();
        problems.add_refused_login(&fields, "no");
    };
    refuse("alice", "laptop");
    (0..40).for_each(|number| refuse("fleet", &format!("pump-{number}")));

    let counts = site.report().problems.into_iter().map(|it| it.count);
    assert_eq!(counts.sum::<u64>(), 41, "a fleet pushes no problem out");
    for filter in ["pump-39", "client:pump-37", "user:fleet,client:*37"] {
        both_print(&site, filter, &["as fleet: no", "!as alice"]);
    }
}

#[test]
fn a_filter_lists_no_problem_and_no_size_of_another_vhost() {
    let mut site = TestSite::new("");
    for (vhost, size, times) in [("shop", 1 << 10, 2), ("media", 50 << 10, 5)] {
        for _ in 0..times {
            site.pass([vhost, "app", ""], ToBroker, "events", &[size]);
            let mut fields = fields_of("app");
            fields.identity.vhost = Some(vhost);
            let problems = site.node.0.services.traffic.problems();
            problems.add(ProblemKind::Malformed, &fields, "same");
            problems.add(ProblemKind::Tls, &fields, &format!("in-{vhost}"));
        }
    }

    for filter in ["vhost:shop", "user:app,vhost:shop"] {
        both_print(
            &site,
            filter,
            &[
                "in-shop",
                "same shop",
                "app (2)",
                "REFUSE of all clients",
                "!media",
                "!32Ki",
                "!app (7)",
            ],
        );
        Desk::new(site.report()).expect(&format!("/{filter}\n"), &["in-shop", "!media"]);
    }
    both_print(
        &site,
        "user:app",
        &["in-shop", "in-media", "app (5)", "app (7)"],
    );
    let screen = Desk::new(site.report()).press("/user:app\n");
    assert_eq!(screen.matches("TLS failed").count(), 1, "{screen}");
}
