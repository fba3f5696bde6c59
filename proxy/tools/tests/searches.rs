//! A search in `top` shows the figures that it asks for, and says so if it has only others.

use std::time::Duration;

use policy::Direction::ToBroker;
use tokio::time::advance;

use super::site::TestSite;
use crate::services::traffic::MAX_LISTED;
use crate::services::traffic::tests::fields_of;
use crate::tools::report::records::{MAX_FOUND, MAX_NEWEST};
use crate::tools::top::once::everything;
use crate::tools::top::screen::tests::{Desk, expect};
use crate::tools::top::tests::refusal;

fn refuse(site: &TestSite, id: &str, size: u64, limit: u64) {
    let mut fields = fields_of("app");
    fields.identity.vhost = Some("shop");
    let mut refusal = refusal("jobs");
    refusal.ids.message_id = Some(id.to_owned());
    (refusal.size, refusal.limit) = (size, limit);
    site.refuse(&fields, refusal);
}

fn connected(site: &TestSite) -> Desk {
    let mut desk = Desk::new(site.report());
    desk.sizegate = Some(site.node.0.clone());
    desk
}

#[test]
fn an_id_finds_its_own_record_first_however_many_have_followed() {
    let site = TestSite::new("");
    refuse(&site, "order-4711", 2 << 10, 1 << 10);
    for number in 0..2 * MAX_FOUND {
        refuse(&site, &format!("order-4711{number}"), 9 << 10, 4 << 10);
    }
    assert_eq!(site.report().records.unwrap().records.len(), MAX_NEWEST);

    for filter in ["order-4711", "order-4711 shop", "vhost:shop,order-4711"] {
        let found = site.node.0.search(filter);
        assert_eq!((found.matches, found.records.len()), (401, MAX_FOUND));
        let parts = [
            "order-4711 shop jobs 2Ki 1Ki",
            "200 of 401",
            "complete since 20",
        ];
        connected(&site).expect(&format!("/{filter}\n"), &parts);
    }
    connected(&site).expect("/order-471\n", &["No record has exactly"]);
    let fields = ["message_id order-4711 ", "size 2048", "limit 1024"];
    connected(&site).expect("/order-4711\n\n", &fields);
    connected(&site).expect("/order-9\n", &["Nothing matches", "complete since 20"]);
}

#[test]
fn without_an_answer_a_search_covers_the_newest_records_and_says_so() {
    let site = TestSite::new("");
    (0..50).for_each(|number| refuse(&site, &format!("job-{number}"), 2_000, 100));
    let mut desk = Desk::new(site.report());
    desk.expect("/job-49\n", &["job-49 shop", "Only the newest 20 records"]);
    desk.expect("/job-7\n", &["Only the newest 20 records", "!complete"]);
}

#[test]
fn messages_with_different_ids_are_not_the_same_message() {
    for (ids, is_repeated) in [(1, true), (16, false)] {
        let site = TestSite::new("");
        refuse(&site, "earlier", 2_000, 100);
        (0..16).for_each(|number| refuse(&site, &(number % ids).to_string(), 2_000, 100));
        assert_eq!(site.report().oversized[0].message.is_repeated, is_repeated);
    }
}

#[test]
fn the_details_of_a_device_have_only_its_own_refusals() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    site.send("sensor", "meter7", "dump", 2 << 10);
    for size in 0..50 {
        site.send("sensor", "meter12", "dump", (90 << 10) - size);
    }
    connected(&site).expect("5/meter7\n\n⇲", &["1 refused, 2Ki, to dump", "!90Ki"]);
}

#[test]
fn a_topic_never_has_the_figures_of_its_senders() {
    let mut site = TestSite::new("");
    site.pass(["", "plant", "gw"], ToBroker, "line/busy", &[20_000; 50]);
    site.send("plant", "gw", "line/rare", 9_000);
    let mut desk = connected(&site);
    desk.expect(
        "/line/rare\n",
        &["ADDRESSES", "line/rare", "!USERS", "!Total"],
    );
    desk.expect("3", &["Nothing matches", "4 addresses", "!Total"]);

    for number in 0..300 {
        site.send(
            "camera",
            &format!("cam{number}"),
            &format!("cam/{number}/img"),
            10_000,
        );
    }
    let parts = ["table of addresses is full", "!Total", "!camera"];
    connected(&site).expect("/cam/195/img\n", &parts);
}

#[test]
fn a_client_without_a_row_is_not_taken_for_those_with_a_longer_name() {
    let mut site = TestSite::new("");
    for number in 1_900..1_900 + MAX_LISTED {
        site.send("fleet", &format!("dev-{number}"), "t", 100);
    }
    let missing = "\"dev-190\" has no row among the clients.";
    connected(&site).expect("/dev-190\n", &[missing, "dev-1902", "!Total"]);
    let printed = everything(&site.report(), "dev-190").join("\n");
    expect(&printed, &[missing, "!Total"]);
    connected(&site).expect("/dev-1902\n", &["Total of these rows: 100 sent", "!no row"]);
    connected(&site).expect("/dev-1902\n3", &["no row among the users", "!Total"]);
}

#[test]
fn a_level_of_a_topic_is_an_exact_match() {
    let mut site = TestSite::new("");
    site.send("fleet", "cam-3", "cameras/cam-3/image", 100);
    let printed = everything(&site.report(), "cam-3").join("\n");
    expect(&printed, &["cameras/cam-3/image", "!among the addresses"]);
}

#[tokio::test(start_paused = true)]
async fn a_size_from_before_a_restart_has_its_age() {
    let mut site = TestSite::new("");
    site.send("fleet", "cam-3", "t", 150_000);
    site.skip(120).await;
    site.restart("", 0);
    site.send("fleet", "cam-3", "t", 200);
    connected(&site).expect("5", &["146.5Ki (2m)"]);
}

#[test]
fn an_exact_name_comes_before_a_busier_one_that_contains_it() {
    let mut site = TestSite::new("");
    site.send("fleet", "dev-1", "t", 100);
    site.send("fleet", "dev-12", "t", 900);
    connected(&site).expect("5s/dev-1\n", &["> fleet › dev-1 ", "!no row", "!Total"]);
}

#[tokio::test(start_paused = true)]
async fn each_view_has_an_outage_with_its_age_and_the_problems_keep_its_trace() {
    let site = TestSite::new("");
    let brokers = &site.node.0.services.brokers;
    brokers.configure("mq:1883".to_owned());
    // A broker that starts after sizegate has had no outage.
    brokers.probed("mq:1883", &Err::<(), _>(()));
    brokers.probed("mq:1883", &Ok::<_, ()>(()));
    assert!(site.report().problems.is_empty());

    for _ in 0..2 {
        brokers.probed("mq:1883", &Err::<(), _>(()));
        advance(Duration::from_secs(6)).await;
    }
    for view in ["1", "3", "6"] {
        connected(&site).expect(view, &["broker unreachable for 12s"]);
    }

    brokers.probed("mq:1883", &Ok::<_, ()>(()));
    connected(&site).expect("", &["Nothing needs attention now", "1 earlier"]);
    connected(&site).expect("2", &["broker was unreachable", "for 12s"]);
    advance(Duration::from_hours(1)).await;
    assert!(site.report().problems.is_empty());
}

#[tokio::test(start_paused = true)]
async fn logins_without_an_answer_need_attention_within_ten_seconds() {
    let site = TestSite::new("");
    let brokers = &site.node.0.services.brokers;
    for _ in 0..2 {
        brokers.dialled("mq:1883", &Ok::<_, ()>(()));
        advance(Duration::from_secs(3)).await;
    }
    connected(&site).expect("", &["logins get no answer for 6s", "!Nothing needs"]);
    brokers.accepted("mq:1883", "mqtt");
    connected(&site).expect("", &["Nothing needs attention"]);
}

#[test]
fn a_denial_alone_is_enforced() {
    let site = TestSite::new("--deny client:meter7");
    connected(&site).expect("", &["limits enforced"]);
}

#[test]
fn a_name_that_a_denial_would_reject_has_a_hint_instead_of_a_selector() {
    for id in ["node=1h", "pump (north)"] {
        let mut site = TestSite::new("");
        site.send("u", id, "t", 100);
        connected(&site).expect("5\n", &["Selector None.", "check the rule with"]);
    }
}

#[test]
fn a_quiet_address_has_no_estimate_on_the_screen() {
    let mut site = TestSite::new("");
    site.send("u", "door", "quiet", 100);
    for _ in 0..100 {
        site.pass(["", "u", "gw"], ToBroker, "busy", &[100; 100]);
    }
    connected(&site).expect("4", &["quiet u <1% <1%", "!busy u <1%"]);
}
