use std::cmp::Reverse;
use std::collections::BTreeMap;

use policy::Direction;
use policy::Direction::{ToBroker, ToClient};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::*;
use crate::services::names::ClientKey;
use crate::services::traffic::{Load, MAX_LISTED};
use crate::tools::tests::site::{TestSite, on_paused_clock};

/// One entry of the plain list.
struct Message {
    second: u64,
    user: String,
    client: String,
    direction: Direction,
    size: u64,
}

/// The five names with the most bytes and the five with the most messages, each with both figures.
fn busiest(messages: &[&Message], name: fn(&Message) -> String) -> Vec<Value> {
    let mut sums = BTreeMap::<String, (u64, u64)>::new();
    for message in messages.iter().filter(|message| message.size <= 9_000) {
        let (bytes, count) = sums.entry(name(message)).or_default();
        *bytes += message.size;
        *count += 1;
    }
    let mut by_bytes = Vec::from_iter(sums);
    let mut by_messages = by_bytes.clone();
    by_bytes.sort_by_key(|(_, sums)| Reverse(*sums));
    by_messages.sort_by_key(|(_, (bytes, count))| Reverse((*count, *bytes)));
    let leads = |it: &&(String, _)| {
        by_bytes
            .iter()
            .take(5)
            .chain(by_messages.iter().take(5))
            .any(|top| top == *it)
    };
    by_bytes
        .iter()
        .filter(leads)
        .map(|(name, (bytes, count))| json!([name, bytes, count]))
        .collect()
}

fn named(list: &Value) -> Vec<Value> {
    let list = list.as_array().unwrap().iter();
    list.map(|it| json!([it["name"], it["bytes"], it["messages"]]))
        .collect()
}

fn assert_slot_holds(slot: &Value, messages: &[&Message]) {
    for (direction, totals, names) in [
        (ToBroker, "sent", "senders"),
        (ToClient, "received", "receivers"),
    ] {
        let own = Vec::from_iter(
            messages
                .iter()
                .copied()
                .filter(|it| it.direction == direction),
        );
        let sizes = own.iter().map(|it| it.size);
        let refused = sizes.clone().filter(|size| *size > 9_000).count();
        assert_eq!(
            slot[totals],
            json!({"messages": own.len(), "bytes": sizes.sum::<u64>(), "refused": refused})
        );
        assert_eq!(
            named(&slot[names]["users"]),
            busiest(&own, |it| it.user.clone())
        );
        assert_eq!(
            named(&slot[names]["clients"]),
            busiest(&own, |it| format!("{} {}", it.user, it.client))
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(32) })]

    #[test]
    fn the_timeline_agrees_with_a_plain_list_of_messages(
        events in prop::collection::vec((
            prop_oneof![200 => 0..3_u64, 10 => 50..70_u64, 3 => 1_000..4_000_u64, 1 => 40_000..90_000_u64],
            0..20_u8,
            prop::sample::select(&Direction::ALL[..]),
            1..10_000_u64,
        ), 1..300),
        first_start in 1_800_000_000..1_800_086_400_u64,
        restart_before in 0..300_usize,
    ) {
        let limits = "--max-message-size 9000\n--max-receive-size 9000";
        let (mut list, mut start, mut second) = (Vec::new(), first_start, first_start);
        let report = on_paused_clock(async {
            let mut site = TestSite::new(limits);
            site.set_time(start);
            for (number, (pause, client, direction, size)) in events.into_iter().enumerate() {
                if number == restart_before {
                    start = second;
                    site.restart(limits, start);
                    list.clear();
                }
                site.skip(pause).await;
                second += pause;
                let (user, client) = (format!("u{}", client % 9), format!("c{client}"));
                site.pass(["", &user, &client], direction, "t", &[size]);
                list.push(Message { second, user, client, direction, size });
            }
            json!(site.report())
        });
        prop_assert_eq!(&report["started_at"], start);
        for (span, length, most) in [("hour", 60, 60), ("day", 1_200, 72)] {
            let slots = report["timeline"][span].as_array().unwrap();
            prop_assert_eq!(slots.len() as u64, (second / length - start / length + 1).min(most));
            for (slot, number) in slots.iter().rev().zip((0..=second / length).rev()) {
                let began = start.max(number * length);
                let seconds = second.min((number + 1) * length) - began;
                prop_assert_eq!(json!([slot["began_at"], slot["age_seconds"], slot["seconds"]]), json!([began, second - began, seconds.max(1)]));
                assert_slot_holds(slot, &Vec::from_iter(list.iter().filter(|it| it.second / length == number)));
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn seconds_and_slots_follow_a_clock_that_is_set() {
    let mut site = TestSite::new("");
    site.skip(10).await;
    site.set_time(6_050);
    site.skip(10).await;
    site.send("u", "c", "t", 100);
    tokio::time::advance(Duration::from_millis(300)).await;

    let rest = site.node.0.services.traffic.rest_of_second();
    assert_eq!(rest, Duration::from_millis(700));
    let slots = site.report().timeline.unwrap().hour;
    let slots = Vec::from_iter(slots.iter().map(|slot| (slot.began_at, slot.sent.messages)));
    assert_eq!(slots, [(6_040, 0), (6_060, 1)]);
}

#[tokio::test(start_paused = true)]
async fn setting_the_clock_changes_the_rate_of_no_slot() {
    for step in [-3_601, -45, -2, 2, 30, 86_401] {
        let mut site = TestSite::new("");
        site.set_time(1_800_000_000);
        for second in 0..160 {
            if second == 99 {
                site.set_time(1_800_000_099_u64.saturating_add_signed(step));
            }
            site.send("u", "c", "t", 100);
            site.skip(1).await;
        }

        let Latest { hour, day } = site.report().timeline.unwrap();
        for slot in hour.iter().chain(&day) {
            assert_eq!(slot.sent.messages, slot.seconds, "{step}: {slot:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn rates_cover_the_last_ten_seconds() {
    let mut site = TestSite::new("");
    for (count, seconds) in [(3, 2), (50, 10), (0, 10)] {
        for _ in 0..seconds {
            site.pass(["", "u", "c"], ToBroker, "t", &vec![100; count]);
            site.pass(["", "u", "c"], ToClient, "t", &[7]);
            site.skip(1).await;
        }
        let report = json!(site.report());
        for row in [
            &report["now"],
            &report["by_user"][0],
            &report["by_client"][0],
        ] {
            assert_eq!(row["sent"]["messages_per_second"], count as f64);
            assert_eq!(row["sent"]["bytes_per_second"], count as f64 * 100.0);
            assert_eq!(row["received"]["bytes_per_second"], 7.0);
        }
    }
}

fn add_cameras(site: &mut TestSite, numbers: std::ops::Range<usize>, size: u64) {
    for name in numbers.map(|it| format!("camera-{it}")) {
        site.send(&name, &name, "image", size);
    }
}

#[test]
fn the_heaviest_sender_keeps_its_rows_among_chatty_clients() {
    let mut site = TestSite::new("");
    for at in 0..520 {
        add_cameras(&mut site, at..at + 1, 40_000 + at as u64);
    }
    for at in 0..300 {
        let name = format!("chatty-{at}");
        site.pass(["", &name, &name], ToBroker, "t", &[10; 300]);
        if at >= 100 {
            site.send("slow", "slow", "t", 5_000);
        }
        site.disconnect_all();
    }
    let report = site.report();
    let bytes = [&report.by_user, &report.by_client].map(|rows| {
        let row = rows.iter().find(|it| it.name == "slow");
        row.map_or(0, |it| it.sent.traffic.latest.hour.bytes)
    });
    assert!(bytes.iter().all(|&it| it > 800_000), "{bytes:?}");
}

#[tokio::test(start_paused = true)]
async fn a_young_slot_counts_the_second_that_has_begun() {
    let site = TestSite::new("");
    tokio::time::advance(Duration::from_millis(1_900)).await;
    let slot = &json!(site.report())["timeline"]["hour"][0];
    assert_eq!(slot["age_seconds"], 1);
    assert_eq!(slot["seconds"], 2);
}

#[test]
fn a_chatty_client_gets_and_keeps_its_rows_among_cameras() {
    for (image, direction, size) in [
        (2_000_000, ToBroker, 10),
        (900_000_000, ToBroker, 0),
        (2_000_000, ToClient, 10),
    ] {
        let mut site = TestSite::new("");
        add_cameras(&mut site, 0..560, image);
        for _ in 0..400 {
            site.pass(["", "chatty", "chatty"], direction, "t", &[size; 100]);
        }
        add_cameras(&mut site, 560..700, image * 2);
        let report = site.report();
        for rows in [&report.by_user, &report.by_client] {
            let row = rows.iter().find(|it| it.name == "chatty").unwrap();
            assert!(
                row.way(direction).traffic.latest.hour.messages > 39_000,
                "{row:?}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_sender_that_loses_its_row_keeps_its_place_in_that_slot() {
    let mut site = TestSite::new("");
    site.pass(["", "early", "early"], ToBroker, "t", &[10; 20]);
    site.disconnect_all();
    for at in 0..3 * MAX_LISTED {
        site.pass(["", &at.to_string(), "c"], ToClient, "t", &[50_000; 21]);
        site.send(&at.to_string(), "c", "t", 50_000);
        site.disconnect_all();
    }
    site.skip(60).await;
    let report = site.report();
    assert!(
        report
            .by_user
            .iter()
            .chain(&report.by_client)
            .all(|it| it.name != "early")
    );
    let slots = &json!(report)["timeline"]["hour"];
    for list in ["users", "clients"] {
        assert!(named(&slots[0]["senders"][list]).contains(&json!(["early", 200, 20])));
        assert_eq!(slots[1]["senders"][list], json!([]));
    }
}

#[test]
fn a_full_timeline_stays_in_its_memory_and_cuts_only_long_names() {
    for (name, is_whole) in [
        ("search-reindex-end".to_owned(), true),
        ("é".repeat(126) + "-end", false),
    ] {
        let peer = [10, 0, 0, 1].into();
        let key = ClientKey::of([&*name; 3].map(|it| Some(it.into())), peer);
        let ranking = |party: Party| {
            let (load, is_partial) = (Load::default(), false);
            let busy = Busy {
                party,
                load,
                is_partial,
            };
            Ranking::new(|_| vec![busy.clone(); 10].into())
        };
        let mut timeline = Timeline::default();
        let minutes = (0..1_500).step_by(20).chain(1_500..1_570);
        let allocated = allocation_counter::measure(|| {
            for minute in minutes {
                timeline.end_second(
                    Duration::from_secs(minute * 60),
                    WallClock::default(),
                    Default::default(),
                    |_| Rankings {
                        users: ranking(Party::User(name.clone())),
                        clients: ranking(Party::Client(Box::new((key.clone(), peer)))),
                    },
                );
            }
        });
        assert!(allocated.bytes_current < 960 << 10, "{allocated:?}");
        assert_eq!(timeline.parties().count(), (59 + 71) * 40);
        let Some(Party::User(kept)) = timeline.parties().next() else {
            panic!("users come first")
        };
        assert!(
            kept.ends_with("-end") && (*kept == name) == is_whole,
            "{kept}"
        );
    }
}
