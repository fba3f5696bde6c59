//! The comments and the added rules in a merged file. `suggest/tests/forecast.rs` checks the merged limits.

use super::{Merged, merge};

/// Merges two files with these lines and a default of 1Ki.
fn merged_lines(lines: [&str; 2]) -> String {
    with_remarks(lines).file
}

fn with_remarks(lines: [&str; 2]) -> Merged {
    let files = lines.map(|text| {
        let file = tempfile::NamedTempFile::new().unwrap();
        let default = if text.contains("--max-message-size") {
            ""
        } else {
            DEFAULT
        };
        std::fs::write(&file, format!("{default}\n{text}")).unwrap();
        file
    });
    let paths = files.each_ref().map(|it| it.path().to_owned());
    merge(&paths).unwrap().unwrap()
}

/// Merges two files with one rule each.
fn merged(rules: [&str; 2]) -> String {
    let [one, other] = rules.map(|rule| format!("--limit '{rule}'"));
    merged_lines([&one, &other])
}

const DEFAULT: &str = "--max-message-size 1Ki";

#[test]
fn a_merged_rule_names_an_address_with_two_readings_that_it_now_refuses() {
    let file = merged(["address:site/+/image=8Mi", "address:site/lab/#=1Ki"]);
    let marked = "# May refuse what one file permits. For example, one file sets 8Mi for address:site/lab.x/image in MQTT.\n\
                  --limit 'address:site/lab/#=1Ki'\n";
    assert!(file.contains(marked), "{file}");
    assert_eq!(file.matches("# May").count(), 1, "{file}");
}

#[test]
fn a_merge_marks_no_rule_for_the_spelling_of_its_own_address() {
    let file = merged(["address:orders.#=1Ki", "address:shop/*=8Mi"]);
    assert!(
        file.contains("address:/exchanges/shop/orders.#=8Mi"),
        "{file}"
    );
    assert!(!file.contains("# May"), "{file}");
}

#[test]
fn a_merge_names_an_address_that_is_left_to_the_default() {
    let file = merged(["address:a=8Mi", "address:amq.topic/a=2Mi"]);
    let is_named = |line: &str| {
        line.contains("2Mi for address:amq.topic/a in MQTT")
            && line.ends_with("The default now applies there.")
    };
    assert!(file.lines().any(is_named), "{file}");
}

#[test]
fn a_merge_names_the_mqtt_clients_that_another_file_takes_out_of_the_default_vhost() {
    for other in [
        "--limit vhost:t=1Ki",
        "--receive-limit vhost:t=1Ki",
        "--group t/g=a",
    ] {
        let file = merged_lines(["--limit vhost:/=8Mi", other]);
        let is_marked = |line: &str| {
            line.starts_with("# May refuse")
                && line.contains("8Mi for vhost:t,address:x/x in MQTT.")
        };
        assert!(file.lines().any(is_marked), "{file}");
    }
}

#[test]
fn a_merge_reads_mqtt_users_as_the_files_say() {
    let marks = |flag: &str, rules: [&str; 2]| {
        let [one, other] = rules.map(|rule| format!("--limit {rule}"));
        let file = merged_lines([&format!("{flag}\n{one}"), &other]);
        file.matches("# May").count()
    };
    for rules in [
        ["vhost:/=8Mi", "vhost:t=1Ki"],
        ["user:shop:backup=8Mi", "address:files=1Ki"],
    ] {
        let counts = ["", "--mqtt-vhost username"].map(|flag| marks(flag, rules));
        assert_eq!(counts, [1, 0], "{rules:?}");
    }
}

#[test]
fn an_encoded_line_break_does_not_end_the_comment_with_an_example() {
    let file = merged([
        "address:/exchanges/amq.topic/a%0Ab.+.i=8Mi",
        "address:/exchanges/amq.topic/a%0Ab.+.c.#=1Ki",
    ]);
    assert!(file.contains("for address:a\u{FFFD}b/x.c/i"), "{file}");
}

#[test]
fn a_merge_adds_no_rule_that_a_decoded_character_would_cut_in_two() {
    for exchange in ["a%0Ab", "a%2Cuser:b"] {
        let smaller = format!("address:/exchanges/{exchange}/#=1Ki");
        let file = merged([&smaller, "address:c.#=8Mi"]);
        assert!(file.contains(&format!("{exchange}/#=8Mi")), "{file}");
        assert_eq!(file.matches("\n--limit").count(), 2, "{file}");
    }
}

#[test]
fn a_merge_says_when_it_has_not_tried_its_rules() {
    let stars =
        String::from_iter(('a'..='z').map(|it| format!("--limit 'client:*{it}*,address:t=1Mi'\n")));
    let file = merged_lines([&stars, "--limit address:u=1Ki"]);
    let again = merged_lines([&file, &file]);
    for file in [file, again] {
        assert_eq!(file.matches("# May differ").count(), 1, "{file}");
    }
}

#[test]
fn a_rule_keeps_one_mark_through_further_merges() {
    let first = merged(["address:cam/+=8Mi", "address:cam/a/#=1Ki"]);
    for other in ["address:cam/a/#=2Ki", "address:cam/+=9Mi"] {
        let file = merged_lines([&first, &format!("--limit '{other}'")]);
        assert_eq!(file.matches("# May refuse").count(), 1, "{file}");
    }
}

#[test]
fn a_merge_counts_its_marks_and_warns_of_a_file_without_a_limit() {
    for (lines, parts) in [
        (["--limit user:a=1Mi", ""], &["marked no rule"][..]),
        (
            ["--limit user:CN=a=1Mi", "--limit user:OU=b=8Mi"],
            &["marked 1 rule."],
        ),
        (
            ["--limit address:a=8Mi", "--limit address:amq.topic/a=2Mi"],
            &["and left 1 comment at the end"],
        ),
        (
            ["--max-message-size 0", ""],
            &["lifts the limits of all other files", "marked no rule"],
        ),
        (
            ["# no --max-message-size", ""],
            &["the other files decide", "marked no rule"],
        ),
    ] {
        let Merged { file, remarks } = with_remarks(lines);
        let are_equal = remarks
            .iter()
            .zip(parts)
            .all(|(it, part)| it.contains(part));
        assert!(
            are_equal && remarks.len() == parts.len(),
            "{remarks:?}\n{file}"
        );
    }
}

#[test]
fn a_merged_file_denies_each_client_of_any_file_once() {
    let file = merged_lines([
        "--deny client:a\n--deny client:b",
        "--deny=client:b\n--deny user:c",
    ]);
    let denied = file.lines().filter(|line| line.starts_with("--deny"));
    assert_eq!(denied.count(), 3, "{file}");
}

#[test]
fn lines_that_differ_only_in_their_spelling_are_merged() {
    let file = merged_lines([
        "--LIMIT User:Bob = 8Mi\n--on_oversize Close\n--rate client:m= 5msg/s",
        "--limit user:Bob=2Mi\n--on-oversize close\n--rate client:m=5msg/s",
    ]);
    assert!(file.contains("8Mi") && !file.contains("2Mi"), "{file}");
    for word in ["Bob", "oversize", "--rate"] {
        assert_eq!(file.matches(word).count(), 1, "{file}");
    }
}
