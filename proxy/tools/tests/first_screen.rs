//! What the overview says about the present.

use std::time::Duration;

use policy::Direction::{ToBroker, ToClient};
use serde_json::json;

use super::site::TestSite;
use crate::services::traffic::MAX_LISTED;
use crate::tools::top::once::everything;
use crate::tools::top::screen::tests::{Desk, expect};

/// A meter floods a site whose camera sends most of the bytes.
fn flood() -> TestSite {
    let mut site = TestSite::new("");
    site.pass(["", "sensor", "meter7"], ToBroker, "t", &[10; 560]);
    site.pass(["", "sensor", "meter8"], ToBroker, "t", &[10; 7]);
    site.send("camera", "cam1", "image", 400_000);
    site.pass(["", "archive", "a"], ToClient, "t", &[10; 3]);
    site
}

#[test]
fn the_current_rate_names_the_clients_with_the_most_messages_and_bytes() {
    const BOTH: &str = "Now: sensor › meter7 98% of messages camera › cam1 98% of bytes";
    let mut desk = Desk::new(flood().report());
    desk.expect("", &[BOTH]);
    desk.expect("/camera › cam1\n", &["Now: camera › cam1 98%", "!meter7"]);
    desk.expect("\x1br", &["Now: archive › a 100% of messages", "!of bytes"]);
    desk.size = (40, 24);
    desk.expect("s", &["sensor › meter7 98% of messages"]);
}

#[test]
fn connections_without_an_id_are_not_taken_for_one_client() {
    let mut site = TestSite::new("");
    site.pass(["", "fleet", ""], ToBroker, "t", &[10; 9]);
    Desk::new(site.report()).expect("", &["Now: fleet 100% of messages"]);

    let mut report = site.report();
    report.by_client[0].connections = Some(20);
    Desk::new(report).expect("", &["Now: fleet (20 connections) 100% of messages"]);
}

#[test]
fn the_printed_text_finds_a_name_with_the_separator_of_the_screen() {
    let mut site = TestSite::new("");
    site.send("u", "a › b", "t", 100);
    let printed = everything(&site.report(), "client:a › b").join("\n");
    expect(&printed, &["u a › b", "!Nothing matches"]);
}

#[test]
fn long_names_leave_room_for_their_shares() {
    let mut site = TestSite::new("");
    site.pass(["", "u", &("x".repeat(200) + "1")], ToBroker, "t", &[1; 9]);
    site.send("u", &("場".repeat(80) + "2"), "t", 991);
    Desk::new(site.report()).expect("", &["x1 90% of messages", "場2 99% of bytes"]);
}

#[tokio::test(start_paused = true)]
async fn the_busiest_client_is_named_while_there_is_traffic_and_with_its_equals() {
    let site = flood();
    for _ in 0..11 {
        site.skip(1).await;
    }
    Desk::new(site.report()).expect("", &["!Now:", "!% of"]);

    let mut site = TestSite::new("");
    site.pass(["", "fleet", "early"], ToBroker, "t", &[100; 50]);
    for number in 0..2 * MAX_LISTED {
        site.send("fleet", &number.to_string(), "t", 100);
    }
    Desk::new(site.report()).expect("", &["Now: fleet › early 4% of messages", "!as busy"]);
    for number in 0..39 {
        site.pass(
            ["", "fleet", &number.to_string()],
            ToBroker,
            "t",
            &[100; 40],
        );
    }
    Desk::new(site.report()).expect("", &["early (at least 39 others about as busy) 1% of"]);

    site.pass(["", "fleet", "flood"], ToBroker, "t", &[100; 10_000]);
    Desk::new(site.report()).expect("", &["Now: fleet › flood 79% of messages"]);
}

#[tokio::test(start_paused = true)]
async fn the_overview_only_counts_the_entries_that_have_ended() {
    let mut site = TestSite::new("--max-message-size 1Ki\n--limit user:gone=2Ki");
    for user in ["a", "b", "c"] {
        site.send(user, "c", "t", 4_000);
    }
    site.skip(130).await;
    site.send("gone", "c", "t", 4_000);
    site.node.reload("--max-message-size 4Ki");
    let calm = "Nothing needs attention now (4 earlier; press 2 for all)";
    Desk::new(site.report()).expect("", &[calm, "!refused"]);

    site.send("new", "c", "t", 5_000);
    let mut desk = Desk::new(site.report());
    let current = "NEEDS ATTENTION (4 earlier; press 2 for all)";
    desk.expect("", &[current, "new › c 1 refused", "!ended", "!deleted"]);
    desk.expect("2", &["a › c 1 refused 2m rule changed", "rule deleted"]);
    assert_eq!(
        json!(site.report())["attention"].as_array().unwrap().len(),
        5
    );
}

#[tokio::test(start_paused = true)]
async fn a_reload_ends_a_refusal_only_if_the_message_would_pass() {
    const CALM: &str = "Nothing needs attention now";
    for (before, after, expected) in [
        (
            "--max-message-size 10Ki",
            "--max-message-size 12Ki",
            "cam › c 1 refused",
        ),
        ("--max-message-size 10Ki", "--max-message-size 1Mi", CALM),
        (
            "--limit user:cam=10Ki",
            "--limit user:cam=1Ki",
            "cam › c 1 refused",
        ),
        (
            "--limit user:cam=10Ki",
            "--max-message-size 1Ki",
            "cam › c 1 refused",
        ),
        ("--limit user:cam=10Ki", "", CALM),
    ] {
        let mut site = TestSite::new(before);
        site.send("cam", "c", "t", 20_000);
        site.node.reload(after);
        Desk::new(site.report()).expect("", &[expected]);

        site.skip(130).await;
        Desk::new(site.report()).expect("", &[CALM]);
    }
}

#[test]
fn the_first_line_names_the_listener_beside_the_state() {
    let state = "sizegate on 127.0.0.1:1883 broker not checked no limits 4 clients";
    Desk::new(flood().report()).expect("", &[state]);
}

#[tokio::test(start_paused = true)]
async fn the_chart_of_nine_minutes_has_its_top_value_and_fills_most_of_the_width() {
    let mut site = TestSite::new("");
    for _ in 0..9 {
        site.send("u", "c", "t", 60 << 10);
        site.skip(60).await;
    }
    let mut desk = Desk::new(site.report());
    for size in [(40, 24), (80, 24), (160, 50)] {
        desk.size = size;
        let screen = desk.press("");
        expect(&screen, &["15m ago"]);
        let top = screen.lines().find(|line| line.contains('█')).unwrap();
        assert!(top.trim_start().starts_with("1Ki/s "), "{screen}");
        let filled = top.matches('█').count();
        assert!(filled * 5 >= usize::from(size.0) * 2, "{screen}");
    }
    desk.expect("", &["peak 1Ki/s (1m average)"]);
    desk.expect("d", &["(20m average)"]);
}

#[test]
fn each_view_shows_where_the_user_ends_but_the_printed_text_does_not() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    site.send("camera", "cam1", "t", 100);
    site.send("camera", "cam1", "t", 4_000);
    let mut desk = Desk::new(site.report());
    desk.size = (160, 50);
    for keys in ["1", "2", "3\n", "5", "7", "8", "\n"] {
        desk.expect(keys, &["camera › cam1", "!camera cam1"]);
    }
    let printed = everything(&site.report(), "").join("\n");
    expect(&printed, &["camera cam1", "!›"]);
}

#[test]
fn the_footer_does_not_offer_the_present_order() {
    for (keys, offer) in [
        ("3n5", "n by messages"),
        ("4m", "n by messages"),
        ("3%", "% by limit"),
        ("5i", "i by logins"),
        ("4l", "l largest"),
        ("4x", "x over"),
    ] {
        let mut desk = Desk::new(flood().report());
        desk.size = (160, 50);
        desk.expect(keys, &[&format!("!{offer}")]);
        desk.expect("s", &[offer]);
    }
}

#[test]
fn the_first_line_says_only_what_is_known_of_the_broker_and_the_clients() {
    let site = flood();
    let brokers = &site.node.0.services.brokers;
    brokers.configure("broker:1883".to_owned());
    Desk::new(site.report()).expect("", &["broker not checked", "4 clients"]);
    brokers.probed("broker:1883", &Ok::<_, ()>(()));
    Desk::new(site.report()).expect("", &["broker's port open", "!answers"]);

    let mut report = site.report();
    report.waiting_logins = 30;
    let clients = "4 clients and 30 not logged in";
    expect(&everything(&report, "").join("\n"), &[clients]);
    let mut desk = Desk::new(report);
    desk.size = (120, 24);
    desk.expect("", &[clients]);
}

#[tokio::test]
async fn a_shutdown_comes_first_but_is_not_stored() {
    let site = TestSite::new("--max-message-size 1Mi");
    let lifecycle = &site.node.0.services.lifecycle;
    lifecycle
        .announce_drain(Duration::from_secs(25))
        .wake_in_turn()
        .await;

    let parts = [
        "shutting down",
        "shutdown requested",
        "!enforced",
        "!Nothing needs",
    ];
    expect(&everything(&site.report(), "").join("\n"), &parts);
    Desk::new(site.report()).expect("", &parts);
    assert!(!site.node.0.snapshot().contains("shutdown"));
}

#[test]
fn a_search_for_an_address_shows_its_row_and_its_senders() {
    let mut site = TestSite::new("");
    for (id, address) in [
        ("m1", "site/power"),
        ("m2", "site/door"),
        ("m3", "site/door"),
    ] {
        site.send("sensor", id, address, 9_000);
        site.send("sensor", id, "site/log", 20_000);
    }
    let mut desk = Desk::new(site.report());
    for filter in ["site/door", "'address:+/door'"] {
        let parts = [
            "> site/door sensor › m2, sensor › m3",
            "!USERS by",
            "!site/log",
        ];
        desk.expect(&format!("/{filter}\n"), &parts);
    }
    desk.expect(
        "/site/lock\n",
        &["only sampled, so a rare address may have no row"],
    );
}

#[test]
fn a_long_topic_neither_hides_a_limit_nor_fills_the_table() {
    let mut site = TestSite::new("--max-message-size 1Mi");
    site.send("sensor", "meter7", &"plant/hall/".repeat(30), 2 << 20);
    assert_eq!(site.report().full_tables, [""; 0]);
    Desk::new(site.report()).expect("2", &["2Mi > 1Mi", "2Mi 1Mi"]);
}

#[tokio::test(start_paused = true)]
async fn a_rare_address_beside_a_busy_one_has_no_figure_that_looks_exact() {
    let mut site = TestSite::new("--limit address:gw/door=1Mi\n--rate client:gw=100B/s");
    let gateway = ["", "", "gw"];
    for size in [800, 400, 1_200, 600, 1_000] {
        site.send("", "gw", "gw/door", size);
        site.pass(gateway, ToBroker, "gw/busy", &[9_000; 20_000]);
        site.skip(1).await;
    }
    let bells = Vec::from_iter((0..20).map(|number| format!("bell/{number}")));
    site.turn(
        gateway,
        ToBroker,
        bells.iter().map(|address| (&**address, 100)),
    );

    let report = site.report();
    assert!(report.by_address.len() > bells.len());
    for row in &report.by_address {
        let load = row.load.unwrap();
        assert!(load.messages > 0 && load.bytes > 0, "{row:?}");
        assert_eq!(row.largest_is_lower_bound, row.address != "gw/busy");
    }
    let mut desk = Desk::new(report);
    desk.expect("4/door\n", &["gw/door", " ≥"]);
    desk.expect("6", &["1Mi ≥"]);
    desk.expect("\x1b", &["--rate client:gw=100B/s 100B/s"]);
}
