use std::sync::Arc;

use gate::policy::ByteSize;
use gate::protocols::{PROTOCOLS, Settings};

use super::view::{View, everything};
use crate::telemetry::Metrics;
use crate::tools::shared::collect::Suggestion;
use crate::tools::shared::draft::size_text as limit;
use crate::tools::shared::report::{FullReport, LiveFacts};
use crate::tools::shared::text::bytes;
use crate::traffic::ProblemKind;
use crate::traffic::tests::{fields_of, message, unlimited, watch};

pub(crate) fn facts(listen: &str) -> LiveFacts {
    LiveFacts {
        metrics: Arc::new(Metrics::new(PROTOCOLS, &[], &[]).expect("metrics that have names")),
        settings: Arc::new(Settings::new(unlimited())),
        listen: vec![listen.to_owned()],
    }
}

fn refusal(address: &str) -> gate::Refusal {
    gate::Refusal {
        direction: gate::Direction::ToBroker,
        verdict: gate::VerdictKind::Denied,
        action: gate::policy::Action::Reject,
        address: Some(address.to_owned()),
        size: 5000,
        limit: 100,
        rule: "--max-message-size".into(),
    }
}

#[test]
fn refused_clients_come_first_and_are_not_cut_above_empty_lines() {
    let facts = facts("127.0.0.1:1883");
    let traffic = facts.metrics.traffic();
    let (user, address) = ("billing-worker-eu-west", "invoices/2026/monthly/export");
    let refusal = refusal(address);
    traffic.refused(&fields_of(user), &refusal);
    let problems = traffic.problems();
    problems.add(ProblemKind::ClientRejected, &fields_of("other"), "why");
    let report = facts.full_report(Suggestion::Omitted);
    let screen = View::default().draw(&report, 80, 24).join("\n");
    let (above, _) = screen.split_once("client rejected").unwrap();
    for whole in [user, address, "--max-message-size"] {
        assert!(above.contains(whole), "{screen}");
    }

    // A terminal without room for the whole of a long name still shows most of it, beside the numbers.
    let long = format!("{user}-with-a-name-that-is-far-too-long-for-one-line");
    traffic.refused(&fields_of(&long), &refusal);
    let report = facts.full_report(Suggestion::Omitted);
    let mut lines = (10..30).flat_map(|height| View::default().draw(&report, 80, height));
    assert!(lines.any(|line| line.contains("4.9Ki    100  billing-worker-eu-west-with-a-name")));
}

/// A report with more rows in each table than a terminal has, and with `text` wherever a peer chooses it.
fn crowded_report(text: &str) -> FullReport {
    let facts = facts(text);
    let traffic = facts.metrics.traffic();
    for at in 0..40 {
        let name = format!("n{at:02} {text}");
        watch(traffic, &[message(&name, &name, 90_000 - at)]);
        traffic
            .problems()
            .add(ProblemKind::ClientRejected, &fields_of(&name), text);
    }
    facts.full_report(Suggestion::Omitted)
}

#[test]
fn a_terminal_gets_no_control_characters_and_no_more_than_fits() {
    let report = crowded_report(&"peer\x1b[2J\r\n\u{9b}é".repeat(20));
    let mut view = View::default();
    let overview = view.draw(&report, 80, 24).join("\n");
    for part in ["client rejected", "n02", "ADDRESSES", "--max-message-size"] {
        assert!(overview.contains(part), "{overview}");
    }
    for keys in ["\t", "\x1b[C\x1b[F"].repeat(8) {
        view.press(keys);
        for (width, height) in [(80, 24), (1, 1), (30, 5), (200, 60)] {
            let lines = view.draw(&report, width, height);
            assert_eq!(lines.len(), height);
            for line in lines {
                assert!(line.chars().count() <= width, "{line}");
                assert!(!line.contains(char::is_control), "{line:?}");
            }
        }
    }
}

#[test]
fn keys_scroll_to_each_row_and_to_the_end_of_a_long_name() {
    let (report, mut view) = (
        crowded_report(&format!("{}end", "x".repeat(50))),
        View::default(),
    );
    for (keys, first_row) in [
        ("u", "n00"),
        ("\x1b[B\x1bOB", "n02"),
        ("\x1b[6~\x1b[6~", "n21"),
        ("k", "n20"),
        ("\x1b[C\x1b[C", "xend"),
        ("4", "n00"),
    ] {
        view.press(keys);
        let lines = view.draw(&report, 80, 24);
        assert!(lines[4].contains(first_row), "{keys:?} {lines:#?}");
    }
}

#[test]
fn the_legend_fits_one_screen_and_explains_each_column_of_numbers() {
    let (report, mut view) = (crowded_report("x"), View::default());
    view.press("?");
    let legend = view.draw(&report, 80, 24);
    assert!(
        legend.iter().all(|line| !line.ends_with('…')),
        "{legend:#?}"
    );
    assert!(legend[23].ends_with("q quit") && !legend.concat().contains("(1-"));
    let terms = String::from_iter(legend.iter().filter_map(|line| line.split("  ").next()));
    let all = everything(&report);
    let headings = all.iter().filter(|line| !line.contains(char::is_lowercase));
    let names = "PROBLEM CLIENT DETAIL USERS ADDRESS RULES SIZE DIRECTION LEGEND TERM MEANING";
    for heading in headings.flat_map(|line| line.split_whitespace()) {
        assert!(
            terms.contains(heading) || names.contains(heading),
            "{heading}"
        );
    }
}

#[test]
fn a_client_is_named_once_and_counted_in_the_singular() {
    let facts = facts("127.0.0.1:1883");
    let (mut named, mut nameless) = (fields_of("sensor-13"), fields_of(""));
    (named.identity.client, nameless.identity.user) = (Some("sensor-13"), None);
    for fields in [named, nameless] {
        facts.metrics.traffic().refused(&fields, &refusal("t"));
    }
    let mut report = facts.full_report(Suggestion::Omitted);
    report.report.connections = 1;
    let text = everything(&report).join("\n");
    for part in [", 1 client\n", "  sensor-13 10.0.0.1  ", "100  10.0.0.1  "] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
fn a_printed_size_is_never_below_the_truth_and_a_limit_is_exact() {
    assert_eq!(
        [1024, 1025, (1 << 20) - 1].map(bytes),
        ["1Ki", "1.1Ki", "1Mi"]
    );
    for size in (4..40).flat_map(|bits| [-1, 0, 1, 999].map(|it| ((1_i64 << bits) + it) as u64)) {
        assert!(bytes(size).parse::<ByteSize>().unwrap().0 >= size, "{size}");
        assert_eq!(limit(size).parse(), Ok(ByteSize(size)));
    }
}

#[test]
fn styles_set_off_titles_and_a_rule_near_its_limit_and_change_no_text() {
    let mut report = crowded_report("peer");
    (report.rules[0].limit, report.rules[0].largest) = (1_000, 800);
    let mut report = crate::tools::shared::marks::with_marks(report);
    report.advertises_limits = true;
    let styled = View::with_styles().draw(&report, 80, 24);
    for start in [
        "\x1b[1;31mPROBLEMS",
        "\x1b[7m[1 overview]",
        "\x1b[7mLARGEST",
        "\x1b[33m    800",
        "\x1b[2mA client may",
    ] {
        assert!(
            styled.iter().any(|line| line.starts_with(start)),
            "{start:?} in {styled:#?}"
        );
    }
    let plain = View::default().draw(&report, 80, 24);
    for (styled, plain) in styled.iter().zip(&plain) {
        let parts = styled.split("\x1b[").enumerate();
        let text: String = parts
            .map(|(at, part)| {
                if at == 0 {
                    part
                } else {
                    part.split_once('m').unwrap().1
                }
            })
            .collect();
        assert_eq!(text.trim_end(), plain.trim_end());
    }
    assert!(plain.concat().contains("0, but near") && plain.concat().contains("--no-advertise"));
}
