//! What operators of large and old sites have to be told.

use super::*;

#[track_caller]
pub(super) fn has(text: &str, parts: &[&str]) {
    let words = Vec::from_iter(text.split(' ').filter(|it| !it.is_empty())).join(" ");
    for part in parts {
        match part.strip_prefix('!') {
            Some(part) => assert!(!words.contains(part), "{part:?} is in\n{text}"),
            None => assert!(words.contains(part), "{part:?} is not in\n{text}"),
        }
    }
}

#[test]
fn the_heaviest_user_has_a_row_among_users_with_larger_messages() {
    let mut site = Site::new("");
    (0..900).for_each(|it| site.send(&format!("cam{it}"), "image", 60_000));
    (0..2_000).for_each(|_| site.send("shop", "orders", 40_000));
    let top = site.top();
    has(
        top.split_once("USERS by")
            .unwrap()
            .1
            .lines()
            .nth(2)
            .unwrap(),
        &["76.3Mi 0 shop"],
    );
}

#[test]
fn a_refusal_hides_no_permitted_message() {
    let mut site = Site::new("--max-message-size 1Mi");
    for (names, size) in [
        ("cam cam1", 500_000),
        ("cam cam2", 450_000),
        ("cam cam2", 2_000_000),
    ] {
        site.send(names, "image", size);
    }
    has(
        &site.plan("--limit client:cam2=100Ki", None),
        &["439.5Ki 1Mi 100Ki cam cam2"],
    );
    has(&site.plan("--limit client:cam2=460000", None), &[PASSES]);
}

#[tokio::test(start_paused = true)]
async fn an_old_size_shows_its_age_and_can_be_left_out() {
    let file =
        |size| format!("--max-message-size 1Mi\n--limit user:cam={size}\n--limit user:yearly=9Mi");
    let mut site = Site::new(&file("32Mi"));
    site.send("cam", "image", 30_000_000);
    site.send("cam", "image", 450_000);
    site.send("yearly", "dump", 2_000_000);
    for (days, mark) in [
        (34, "32Mi 0, but near"),
        (2, "!32Mi 0, but"),
        (54, "28.7Mi (90d) yes"),
    ] {
        site.wait(DAY * days).await;
        site.send("cam", "image", 400_000);
        has(&site.top(), &[mark]);
    }
    has(&site.top(), &["28.7Mi (90d) 32Mi 0 image"]);
    has(
        &site.suggest(None),
        &["30000000 bytes, last seen 90d ago", "user:cam=64Mi"],
    );
    assert_eq!(flags(&site.suggest(MONTH)), flags(&file("1Mi")));
    has(&site.plan(&file("1Mi"), None), &["user:cam=1Mi 90d"]);
    has(&site.plan(&file("1Mi"), MONTH), &[PASSES]);
    has(
        &site.plan(&file("300Ki"), MONTH),
        &["NEWLY REFUSED", "439.5Ki", "!28.7Mi"],
    );
    site.node.reload(&file("1Mi"));
    has(&site.top(), &["!1Mi 0, but too low"]);
}

#[test]
fn a_message_that_has_passed_only_in_a_dry_run_marks_its_rule() {
    let mut site = Site::new("--limit user:cam=100Ki\n--dry-run");
    site.send("cam", "image", 500_000);
    site.node.reload("--limit user:cam=100Ki");
    has(&site.top(), &["in total), too low"]);
}

#[test]
fn a_limit_for_one_of_thousands_of_devices_gets_no_all_clear() {
    let mut site = Site::new("--max-message-size 1Mi");
    (0..3_000).for_each(|it| site.send(&format!("meter-{it:04}"), &format!("meters/{it}"), 256));
    let processes = site.snapshot().processes(None);
    let outputs = Vec::from_iter((0..40).map(|it| {
        planned(
            &processes,
            &format!("--limit user:meter-{:04}=128", it * 75),
        )
    }));
    outputs
        .iter()
        .for_each(|it| has(it, &["!still pass", "!MATCH NOTHING"]));
    let doubted = outputs
        .iter()
        .find(|it| it.contains("Cannot tell: user:meter-"))
        .unwrap();
    assert!(
        doubted.starts_with("CHANGES\n--max-message-size       1Mi -> none\n--limit user:meter-"),
        "{doubted}"
    );
    assert!(
        doubted.contains("that a full table has merged.\nThis file removes the default limit.\nWARNING: this file lowers"),
        "{doubted}"
    );
    has(
        &planned(&processes, "--limit user:meter-0550=256"),
        &[PASSES],
    );
    let all = planned(&processes, "--limit user:meter-*=128B");
    assert!(
        all.lines().count() < 20 && all.contains("clients in all"),
        "{all}"
    );
}

#[test]
fn a_rule_matches_nothing_only_if_that_is_known() {
    let mut site = Site::new("");
    site.send("camera", "site/1/image", 500_000);
    site.deliver("viewer", "site/1/image", 500_000);
    site.deliver("viewer", "site/1/state", 5_000);
    for (file, expected) in [
        (
            "--limit user:camera=100Ki\n--limit address:site/+/image=2Mi",
            ["outranked by --limit address:site/+/image=2Mi", PASSES],
        ),
        ("--limit user:kamera=100Ki", ["MATCH NOTHING", PASSES]),
        (
            "--receive-limit address:site/2/state=1Ki",
            ["ARE UNKNOWN", "Cannot tell"],
        ),
    ] {
        has(&site.plan(file, None), &expected);
    }
}

#[test]
fn rows_tell_an_anonymous_client_from_a_user_and_name_the_vhost() {
    let mut site = Site::new("");
    site.send("cam7 cam7 east", "image", 500_000);
    has(&site.top(), &["!VHOST"]);
    site.send(" cam7 west", "image", 500_000);
    for text in [site.top(), site.plan("--max-message-size 1Ki", None)] {
        has(&text, &["east cam7", "west (no user) cam7"]);
    }
}

#[test]
fn a_suggestion_stays_within_the_limit_that_the_broker_has_named() {
    for (broker_limit, size, expected) in [
        (
            Some(2_000_000),
            900_000,
            ["user:app=2000000", "broker's own limit keeps"],
        ),
        (
            Some(65_536),
            30_000,
            ["--max-message-size 64Ki", "!many brokers"],
        ),
        (
            Some(2_000_000),
            2_000_004,
            ["user:app=2000004", "named a limit of 2000000"],
        ),
        (None, 900_000, ["user:app=2Mi", "many brokers"]),
    ] {
        let mut site = Site {
            broker_limit,
            ..Site::new("")
        };
        site.send("app", "data", size);
        has(&site.suggest(None), &expected);
        let note = if broker_limit.is_some() {
            "user:app=2Mi permits more than the broker's"
        } else {
            "many brokers"
        };
        has(&site.plan("--limit user:app=2Mi", None), &[note]);
    }
}

#[test]
fn a_message_that_was_only_delivered_is_named_and_gets_a_proposal() {
    let mut site = Site::new("");
    site.send("bridge", "zigbee2mqtt/lamp", 200);
    site.deliver("home", "zigbee2mqtt/bridge/devices", 1_300_000);
    let file = site.suggest(None);
    has(&file, &["# --limit address:zigbee2mqtt/bridge/devices=2Mi"]);
    has(
        &site.plan(&file, None),
        &["Cannot tell: 1.3Mi were delivered on zigbee2mqtt/bridge/devices"],
    );
    has(
        &site.plan(&file.replace("# --limit", "--limit"), None),
        &[PASSES, "!were delivered", "!MATCH NOTHING"],
    );
    site.send("bridge", "zigbee2mqtt/bridge/devices", 1_300_000);
    has(&site.suggest(None), &["!were delivered"]);
}

#[test]
fn a_worker_that_may_newly_send_less_than_its_jobs_is_named() {
    let mut site = Site {
        syntax: AddressSyntax::Name,
        ..Site::new("")
    };
    site.deliver("rascal", "jobs", 1_500_000);
    has(
        &site.plan("--max-message-size 1Mi", None),
        &["The worker rascal has received 1.5Mi"],
    );
    has(&site.plan(&site.suggest(None), None), &["!The worker"]);
}

#[test]
fn a_new_rule_in_a_dry_run_is_tried_on_hidden_messages_over_their_limit() {
    let mut site = Site::new("--max-message-size 10k\n--dry-run");
    (0..250).for_each(|it| site.send("cam", &format!("cam/{it}"), 60_000 - it));
    let raised = "--max-message-size 1Mi\n--dry-run\n";
    has(&site.plan(raised, None), &[PASSES]);
    has(
        &site.plan(&format!("{raised}--limit address:cam/249=20k"), None),
        &["Cannot tell"],
    );
}
