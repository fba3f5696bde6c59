//! Compares the estimated load of addresses with the plain list of all messages, on seeded sites.

use std::collections::BTreeMap;

use policy::Direction::ToBroker;

use super::random_sites::Dice;
use super::site::TestSite;
use crate::services::traffic::Load;
use crate::tools::top::once::everything;
use crate::tools::top::screen::tests::{Desk, expect};

/// A cycle of 1,000 messages. `chatty` has a tenth of them, in one block, and `heavy` a tenth of the bytes.
fn cycle(dice: &mut Dice, number: u64, shape: &Shape) -> Vec<(String, u64)> {
    let other = |at| match shape.others {
        Some(topics) => format!("plant/{}", at % topics),
        None => format!("reply/{number}/{at}"),
    };
    let mut messages =
        Vec::from_iter((0..1_000).map(|at| (other(at), shape.usual + dice.below(20))));
    messages[shape.place..][..100].fill(("chatty".to_owned(), shape.chatty));
    let heavy = (shape.usual + 10) * 900 + shape.chatty * 100;
    messages[(shape.place + 500) % 1_000] = ("heavy".to_owned(), heavy / 8);
    messages
}

#[derive(Debug)]
struct Shape {
    /// The number of other addresses; none if each message has its own.
    others: Option<u64>,
    usual: u64,
    chatty: u64,
    place: usize,
    turn: usize,
    clients: usize,
    cycles_a_second: u64,
}

/// Sends some cycles, and returns the true load of each address.
async fn play(site: &mut TestSite, dice: &mut Dice, shape: &Shape) -> BTreeMap<String, Load> {
    let mut truth = BTreeMap::<_, Load>::new();
    for number in 0..20 {
        let messages = cycle(dice, number, shape);
        for (at, turn) in messages.chunks(shape.turn).enumerate() {
            let id = (at % shape.clients).to_string();
            site.turn(
                ["", "gateway", &id],
                ToBroker,
                turn.iter().map(|(address, size)| (address.as_str(), *size)),
            );
        }
        for (address, bytes) in messages {
            let load = truth.entry(address).or_default();
            *load = load.plus(Load { messages: 1, bytes });
        }
        if number % shape.cycles_a_second == 0 {
            site.skip(1).await;
        }
    }
    truth
}

#[tokio::test(start_paused = true)]
async fn an_address_with_a_tenth_of_the_traffic_has_a_row_and_is_right_within_a_third() {
    let sites = std::env::var("SITES").map_or(12, |count| count.parse().unwrap());
    for seed in 0..sites {
        let mut dice = Dice(seed);
        let mut site = TestSite::new("");
        for _ in 0..2 {
            let shape = Shape {
                others: dice.pick(&[Some(145), Some(900), None]),
                usual: dice.pick(&[20, 50, 3_000]),
                chatty: dice.pick(&[0, 10, 400]),
                place: dice.below(900) as usize,
                turn: dice.pick(&[1, 1, 7, 145, 1_000]),
                clients: dice.pick(&[1, 40]),
                cycles_a_second: dice.pick(&[1, 10]),
            };
            site.restart("", 0);
            let truth = play(&mut site, &mut dice, &shape).await;

            let rows = site.report().by_address;
            let load = |address| {
                rows.iter()
                    .find(|row| row.address == address)
                    .and_then(|row| row.load)
                    .expect(address)
            };
            for (estimate, real) in [
                (load("chatty").messages, truth["chatty"].messages),
                (load("heavy").bytes, truth["heavy"].bytes),
            ] {
                assert!(
                    estimate.abs_diff(real) <= real / 3,
                    "seed {seed}: {estimate} for {real}: {shape:?}"
                );
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_terminal_sorts_by_the_estimates_of_the_last_hour() {
    let mut site = TestSite::new("");
    site.pass(["", "u", "c"], ToBroker, "loop", &[10; 12]);
    site.pass(["", "u", "c"], ToBroker, "images", &[1_024; 3]);
    site.pass(["", "u", "c"], ToBroker, "backup", &[2_048]);
    for (keys, first) in [
        (
            "4",
            "EST. BYTES▾ LARGEST LIMIT OF LIMIT OVER > images u 3 3Ki",
        ),
        ("4n", "> loop u 12 120"),
        ("4l", "> backup"),
    ] {
        Desk::new(site.report()).expect(keys, &[first]);
    }

    for _ in 0..4 {
        site.skip(1_200).await;
    }
    Desk::new(site.report()).expect("4", &["loop u 0 0", "last hour"]);
}

#[tokio::test(start_paused = true)]
async fn once_names_the_busiest_of_the_145_topics_of_a_gateway() {
    let mut site = TestSite::new("");
    site.send("gateway", "c", "firmware", 1 << 20);
    for number in 0..143 {
        site.pass(["", "gateway", "c"], ToBroker, "loop", &[10; 19]);
        site.send("gateway", "c", &format!("plant/{number}"), 50);
        site.skip(1).await;
    }

    let report = site.report();
    assert_eq!(report.by_address.len(), 145);
    let lines = everything(&report, "");
    for (measure, address) in [("messages", "loop"), ("bytes", "firmware")] {
        let title = format!("BUSIEST ADDRESSES by estimated {measure}");
        let at = lines
            .iter()
            .position(|line| line.starts_with(&title))
            .expect(&title);
        expect(&lines[at], &["(1-5 of 145)"]);
        expect(&lines[at + 2], &[address]);
    }
    expect(
        &everything(&report, "loop").join("\n"),
        &["!BUSIEST ADDRESSES"],
    );
}

#[test]
fn a_filter_shows_the_estimate_of_its_vhost() {
    let mut site = TestSite::new("");
    site.pass(["shop", "app", ""], ToBroker, "events", &[10; 3]);
    site.pass(["media", "app", ""], ToBroker, "events", &[10; 5]);
    for (filter, row) in [
        ("", "events app 8 80"),
        ("vhost:shop", "shop events app 3 30"),
    ] {
        expect(&everything(&site.report(), filter).join("\n"), &[row]);
    }
}

#[test]
fn a_busy_address_beside_a_full_table_has_a_marked_row() {
    let mut site = TestSite::new("");
    for number in 0..200 {
        site.send("u", &number.to_string(), &format!("plant/{number}"), 500);
    }
    site.pass(["", "u", "c"], ToBroker, "plant/777", &[10; 15]);

    let text = everything(&site.report(), "plant").join("\n");
    expect(
        &text,
        &[
            "10 none 0 plant/777 u 15 150 at least",
            "plant/… u - -",
            "The table of addresses is full",
        ],
    );
}
