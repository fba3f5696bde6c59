//! Sites with several protocols, and sites that have only just started.

use AddressSyntax::{Name, Node, Topic};

use super::cases::has;
use super::*;

/// What `suggest` prints to standard error.
fn remarks(site: &Site) -> String {
    let report = site.snapshot().report(Suggestion::Included, None).unwrap();
    [report.suggestion_summary, report.suggestion_warnings]
        .concat()
        .join("\n")
}

#[test]
fn a_limit_for_mqtt_does_not_lower_that_of_an_amqp_worker() {
    for syntax in [Name, Node] {
        let mut site = Site::new("");
        site.broker_limit = Some(256 << 10);
        site.send("device", "image", 200_000);
        assert_eq!(flags(&site.suggest(None)), ["--max-message-size 256Ki"]);
        (site.syntax, site.broker_limit) = (syntax, None);
        site.deliver("worker", "amq.topic/image", 200_000);
        let file = site.suggest(None);
        assert_eq!(flags(&file), ["--max-message-size 1Mi"]);
        has(&site.plan(&file, None), &[PASSES, "!permits more"]);
    }
}

#[test]
fn a_consumer_in_an_older_snapshot_has_the_limit_of_its_user_s_senders() {
    let mut site = Site::new("");
    (site.syntax, site.broker_limit) = (Node, Some(256 << 10));
    site.send("worker", "jobs", 200_000);
    site.broker_limit = None;
    site.deliver("worker", "jobs", 200_000);
    assert_eq!(flags(&site.suggest(None)), ["--max-message-size 256Ki"]);
}

#[test]
fn a_message_over_the_named_limit_raises_no_rule_and_hides_no_accepted_one() {
    for (sizes, rules, at_1_mi) in [
        (&[9_000_000][..], &[][..], PASSES),
        (&[2_500_000, 2_600_000], &[], PASSES),
        (
            &[1_900_000, 2_500_000],
            &["--limit user:cam=2000000"],
            "NEWLY REFUSED",
        ),
    ] {
        let mut site = Site::new("");
        site.broker_limit = Some(2_000_000);
        sizes
            .iter()
            .for_each(|size| site.send("cam", "image", *size));
        let (file, default) = (site.suggest(None), "--max-message-size 1Mi");
        assert_eq!(flags(&file), [&[default], rules].concat());
        has(&file, &["are over the broker's own limit"]);
        has(
            &site.plan(&file, None),
            &[PASSES, "do not pass today either"],
        );
        has(&site.plan(default, None), &[at_1_mi]);
    }
}

#[test]
fn a_publish_in_any_protocol_explains_its_delivery() {
    for (syntax, address, size, expected) in [
        (Name, "amq.topic/fw.img", 2_000_000, PASSES),
        (Node, "/exchanges/amq.topic/fw%2Eimg", 2_000_000, PASSES),
        (Node, "/topic/fw.img", 2_000_000, PASSES),
        (Node, "fw.img", 2_000_000, PASSES),
        (Topic, "fw.img", 2_000_000, PASSES),
        (Name, "amq.topic/fw.img", 20_000, "Cannot tell"),
        (Name, "amq.topic/fw.other", 2_000_000, "Cannot tell"),
        (Name, "/fw.img", 2_000_000, "Cannot tell"),
    ] {
        let mut site = Site::new("");
        site.deliver("device", "fw/img", 2_000_000);
        site.syntax = syntax;
        site.send("updater", address, size);
        has(&site.plan(&site.suggest(None), None), &[expected]);
    }
}

#[test]
fn routing_keys_that_a_full_table_has_merged_explain_their_deliveries() {
    let mut site = Site::new("");
    site.deliver("device", "fw/299/img", 2_000_000);
    site.syntax = Name;
    (0..300).for_each(|it| site.send("updater", &format!("amq.topic/fw.{it}.img"), 2_000_000));
    has(&site.plan(&site.suggest(None), None), &[PASSES]);
}

#[tokio::test(start_paused = true)]
async fn a_publish_that_since_leaves_out_still_explains_its_delivery() {
    let mut site = Site::new("");
    site.send("updater", "fw/img", 2_000_000);
    site.wait(DAY * 40).await;
    site.send("device", "state", 100);
    site.deliver("device", "fw/img", 2_000_000);
    let file = site.suggest(MONTH);
    has(&file, &["!--limit"]);
    has(&site.plan(&file, MONTH), &[PASSES]);
}

#[tokio::test(start_paused = true)]
async fn each_lowered_limit_is_named_and_is_a_warning_for_seven_days() {
    let rules = (0..12).map(|it| format!("--limit user:u{it}=20MB\n"));
    let mut site = Site::new(&String::from_iter(rules));
    (0..12).for_each(|it| site.send(&format!("u{it}"), "report", 100_000));
    assert_eq!(
        remarks(&site)
            .matches("=1Mi: lowered from 20000000")
            .count(),
        12
    );
    for (time, expected) in [
        (Duration::from_secs(20), "watched for only 20 seconds"),
        (DAY * 6, "watched for only 6 days"),
        (DAY, "!WARNING"),
    ] {
        site.wait(time).await;
        for text in [remarks(&site), site.plan(&site.suggest(None), None)] {
            has(text.lines().last().unwrap(), &[expected]);
        }
    }
}

#[test]
fn only_stricter_limits_are_a_warning_after_a_short_time() {
    for (now, then, expected) in [
        ("", "--max-message-size 1Mi", "sets a first limit, but"),
        ("", "--max-receive-size 1Mi", "sets a first limit, but"),
        ("", "--limit user:idle=1Mi", "sets a first limit, but"),
        (
            "--max-message-size 1Mi\n--dry-run",
            "--max-message-size 2Mi",
            "ends a dry run, but",
        ),
        (
            "--max-message-size 1Mi\n--dry-run",
            "--max-message-size 1Mi\n--dry-run",
            "!WARNING",
        ),
        ("--dry-run", "--no-advertise", "!WARNING"),
        ("--limit user:a=2Mi", "--limit user:a=4Mi", "!WARNING"),
        ("--limit user:a=2Mi", "--limit user:a=0", "!WARNING"),
        ("--limit user:idle=0", "--limit user:idle=4Mi", "WARNING"),
        ("--limit user:idle=4Mi", "--max-message-size 1Mi", "WARNING"),
        (
            "--limit user:a=8Mi",
            "--limit user:a=8Mi\n--limit address:t=2Mi",
            "WARNING",
        ),
    ] {
        let mut site = Site::new(now);
        site.send("a", "t", 100);
        has(&site.plan(then, None), &[expected]);
        let of_suggestion = match now.contains("--max-message-size") {
            true => "!WARNING",
            false => "sets a first limit, but",
        };
        has(&remarks(&site), &[of_suggestion]);
    }
}

#[test]
fn each_rule_that_outranks_a_changed_one_for_a_sender_is_named() {
    let rules = "--limit user:billing=4Mi\n--limit address:log=2Mi\n--limit user:hr=3Mi\n";
    let changed = format!("{rules}--limit vhost:shop=20MB");
    for (syntax, billing) in [(Name, "billing c shop"), (Topic, "shop:billing")] {
        for earlier in ["", "--limit vhost:shop=8Mi"] {
            let mut site = Site::new(&format!("{rules}{earlier}"));
            site.syntax = syntax;
            site.send(billing, "bills", 100_000);
            site.syntax = Topic;
            site.send("web c shop", "orders", 100_000);
            site.send("web c shop", "log", 100_000);
            site.send("hr c office", "staff", 100_000);
            has(
                &site.plan(&changed, None),
                &[
                    "vhost:shop=20MB outranked by --limit user:billing=4Mi for",
                    "vhost:shop=20MB outranked by --limit address:log=2Mi for web",
                    "!user:hr",
                ],
            );
            site.node.reload(&changed);
            has(&site.plan(&changed, None), &["!outranked"]);
        }
    }
}

#[test]
fn an_outranked_rule_is_found_behind_thousands_of_changes_and_in_another_spelling() {
    let rules = |size| {
        let others = (0..2_000).map(|it| format!("--limit address:other{it}/*={size}\n"));
        let others = String::from_iter(others);
        format!("{others}--limit address:orders/*=1Mi\n--limit address:orders={size}")
    };
    let mut site = Site::new(&rules("2Mi"));
    site.syntax = Name;
    site.send("web c shop", "orders/new", 100_000);
    has(
        &site.plan(&rules("3Mi"), None),
        &["address:orders=3Mi outranked by --limit address:orders/*=1Mi for web"],
    );
}

#[test]
fn almost_equal_messages_on_both_sides_of_a_boundary_are_no_single_one() {
    // These sizes are just above the boundary of a class or of a bucket.
    for largest in [699_060, 1_048_580, 1_398_110] {
        for clients in [1, 12] {
            let mut site = Site::new("");
            site.send("cam c0", "image", largest);
            site.send("cam c0", "image", 200_000);
            has(&remarks(&site), &["a single message", "!burst"]);
            for number in 1..12 {
                site.send(
                    &format!("cam c{}", number % clients),
                    "image",
                    largest - 100 * number,
                );
            }
            has(&remarks(&site), &["for messages of up to", "!single"]);
        }
    }
}

#[test]
fn the_comment_above_an_unchanged_rule_follows_a_larger_message() {
    for (size, expected) in [(10_000, 20_000), (60_000, 60_000), (900_000, 20_000)] {
        let mut site = Site::new("# Largest: 20000 bytes.\n--limit user:cam=512Ki");
        site.send("cam", "image", size);
        let file = site.suggest(None);
        has(&file, &[&format!("# Largest: {expected} bytes.")]);
        assert_eq!(file.matches("# Largest").count(), 1, "{file}");
    }
}
