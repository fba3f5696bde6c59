//! The first screen names the one device of a fleet that has caused an entry.

use policy::Direction::{ToBroker, ToClient};
use policy::Mode;
use serde_json::json;

use super::site::TestSite;
use crate::services::names::ConnectionFields;
use crate::services::telemetry::{QuotaEvent, Restraint};
use crate::services::traffic::tests::fields_of;
use crate::services::traffic::{MAX_LISTED, MOST_MESSAGES, ProblemKind};
use crate::tools::report::collect::Suggestion;
use crate::tools::snapshot::Snapshots;
use crate::tools::top::once::everything;
use crate::tools::top::screen::tests::{Desk, expect};

const SELECTOR: &str = "Selector user:sensor,client:meter3";

fn fleet(limits: &str) -> TestSite {
    let mut site = TestSite::new(limits);
    for id in ["meter1", "meter3", "meter7"] {
        site.send("sensor", id, "t", 100);
    }
    site
}

fn device<'a>(user: Option<&'a str>, id: &'a str) -> ConnectionFields<'a> {
    let mut fields = fields_of("");
    (fields.identity.user, fields.identity.client) = (user, Some(id));
    fields
}

fn who(site: &TestSite, name: &str) -> Option<String> {
    let mut list = site.report().attention.into_iter();
    list.find(|it| it.name == name).unwrap().who
}

#[test]
fn each_entry_about_a_size_names_its_only_client_and_leads_to_its_selector() {
    const LIMITS: &str = "--max-message-size 1Mi\n--max-receive-size 1Mi";
    let dry_run = &*format!("{LIMITS}\n--dry-run");
    for (before, direction, size, after, line) in [
        (
            LIMITS,
            ToBroker,
            3_000_000,
            LIMITS,
            "2 refused 0s 2.9Mi > 1Mi (default)",
        ),
        (
            LIMITS,
            ToClient,
            3_000_000,
            LIMITS,
            "2 deliveries refused 0s 2.9Mi > 1Mi",
        ),
        (
            dry_run,
            ToBroker,
            3_000_000,
            dry_run,
            "2 over in dry run 0s 2.9Mi > 1Mi",
        ),
        (
            LIMITS,
            ToBroker,
            900 << 10,
            LIMITS,
            "near its limit 0s 900Ki of 1Mi",
        ),
        (
            "",
            ToBroker,
            3_000_000,
            LIMITS,
            "limit too low 0s 2.9Mi > 1Mi",
        ),
    ] {
        let mut site = fleet(before);
        for address in ["a", "b"] {
            site.pass(["", "sensor", "meter3"], direction, address, &[size]);
        }
        if before != after {
            site.node.reload(after);
        }

        let snapshot = Snapshots::of_answer(&site.node.0.snapshot()).unwrap();
        for report in [
            site.report(),
            snapshot.report(Suggestion::Omitted, None).unwrap(),
        ] {
            let entry = &json!(report)["attention"][0];
            assert_eq!(
                [&entry["name"], &entry["row"]["table"]],
                ["sensor", "by_user"]
            );
            assert_eq!(entry["who"], "sensor › meter3");
            Desk::new(report).expect("\n", &[SELECTOR]);
        }
        Desk::new(site.report()).expect("", &[&format!("sensor › meter3 {line}")]);

        site.pass(["", "sensor", "meter1"], direction, "c", &[size]);
        assert_eq!(who(&site, "sensor").is_some(), before != after, "{line}");
    }
}

#[test]
fn a_client_is_named_without_its_listed_refusal_but_not_for_a_part_of_the_refusals() {
    let mut site = fleet("--max-message-size 1Ki");
    site.send("sensor", "meter3", "t", 9_000);
    for number in 0..MOST_MESSAGES {
        site.send(&format!("u{number}"), "c", "t", 2_000);
    }
    assert_eq!(who(&site, "sensor").unwrap(), "sensor › meter3");

    site.send("sensor", "meter1", "t", 2_000);
    assert_eq!(who(&site, "sensor"), None);
}

#[test]
fn a_full_table_of_clients_does_not_hide_the_refused_one() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    for number in 0..2 * MAX_LISTED {
        site.pass(
            ["", "sensor", &number.to_string()],
            ToBroker,
            "t",
            &[1_000; 9],
        );
    }
    site.send("sensor", "meter3", "t", 2_000);
    let mut desk = Desk::new(site.report());
    desk.expect("", &["sensor › meter3 1 refused"]);
    desk.expect("\n", &["meter3", "!all clients of this user"]);
}

#[test]
fn one_id_in_two_vhosts_is_two_clients() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    for vhost in ["east", "west"] {
        site.pass([vhost, "sensor", "meter3"], ToBroker, "t", &[2_000]);
    }
    assert_eq!(who(&site, "sensor"), None);

    let mut desk = Desk::new(site.report());
    desk.expect("/vhost:west\n", &["sensor › meter3 1 refused"]);
    desk.expect("\n", &["Client id meter3 Vhost west"]);
}

#[test]
fn long_names_leave_room_for_the_size_and_the_limit() {
    let mut site = TestSite::new("--limit user:building-7-sensors,address:site/#=1000001");
    site.send("building-7-sensors", &"m".repeat(60), "site/a", 1_048_000);
    site.add_problem(ProblemKind::DroppedAfterDetach, "other", "queue");
    Desk::new(site.report()).expect("", &["1023.5Ki > 1000001"]);
}

#[test]
fn a_problem_names_its_only_client_and_leads_to_its_selector() {
    let site = fleet("");
    let problems = site.node.0.services.traffic.problems();
    let add = |id, text| problems.add(ProblemKind::Malformed, &device(Some("sensor"), id), text);
    add("meter3", "one");
    add("meter3", "other");
    let mut desk = Desk::new(site.report());
    desk.expect("", &["sensor › meter3 malformed data received"]);
    desk.expect("\n", &["PROBLEMS", SELECTOR]);
    expect(
        &everything(&site.report(), "").join("\n"),
        &["received sensor 10.0.0.1 one"],
    );

    add("meter1", "one");
    assert_eq!(who(&site, "sensor"), None);
    Desk::new(site.report()).expect("\n", &["!Selector"]);
}

#[test]
fn a_problem_of_a_client_without_a_user_leads_to_its_selector() {
    let mut site = TestSite::new("");
    site.send("", "pump", "t", 100);
    let problems = site.node.0.services.traffic.problems();
    problems.add(ProblemKind::Malformed, &device(None, "pump"), "why");
    Desk::new(site.report()).expect("\n", &["Selector client:pump"]);
}

#[test]
fn a_held_or_denied_login_has_its_names_instead_of_its_address() {
    for (restraint, rule, user, named, unnamed) in [
        (
            Restraint::Held,
            "--rate 1msg/s",
            Some("sensor"),
            "sensor › meter3",
            "10.0.0.1",
        ),
        (Restraint::Held, "--rate 1msg/s", None, "meter3", "10.0.0.1"),
        (
            Restraint::Denied,
            "--deny user:sensor",
            Some("sensor"),
            "sensor › meter3",
            "user:sensor",
        ),
    ] {
        let site = fleet(rule);
        let services = &site.node.0.services;
        let restrain = |id| {
            let mut login = device(user, id);
            login.is_accepted = false;
            let event = QuotaEvent::new(
                restraint.clone(),
                policy::RuleLabel::of_stored(rule),
                Mode::Enforce,
            );
            event.report(&services.metrics, &services.traffic, &login);
        };
        restrain("meter3");
        assert_eq!(who(&site, unnamed).unwrap(), named);
        Desk::new(site.report()).expect("2", &["!meter3 › meter3"]);

        restrain("meter1");
        assert!(who(&site, unnamed).is_none_or(|who| !who.contains("meter")));
    }
}
