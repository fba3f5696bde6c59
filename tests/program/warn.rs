//! One team at a time: the mode `warn`, and the vhost of a message near its limit.

use std::fs;
use std::path::Path;

use crate::quotas::{counts, with_file};
use crate::snapshot::{printed, run};
use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{
    Conversation, FakeBroker, PROTOCOLS, Sidecar, expect_quiet, field, message, pass,
};

fn mqtt_user(user: &str) -> Connect<'_> {
    Connect {
        user: Some(user),
        ..Connect::new(Version::V5, user)
    }
}

#[test]
fn oversized_messages_pass_until_the_rule_is_removed() {
    for protocol in PROTOCOLS {
        let rule = "--on-oversize-for peer:127.0.0.1=warn";
        let (node, reload) = with_file(rule, &["--max-message-size=1Ki"]);
        let (mut client, mut broker) = node.greeted(protocol);
        pass(
            &mut client,
            &mut broker,
            &message(protocol, 0, 40_000),
            protocol,
        );
        let line = node.sidecar.nth_line("message would be refused", 1);
        assert_eq!(field(&line, "verdict"), "would-deny");

        reload(&node, "");
        client.send(message(protocol, 1, 40_000));
        node.sidecar.nth_line("message refused", 1);
    }
}

#[test]
fn a_rule_lifts_only_the_limits_of_the_names_that_it_matches() {
    let large = sized_publish(Version::V5, 0, "t", 5_000);
    for (rule, user, passes) in [
        ("vhost:shop", "shop:alice", true),
        ("vhost:shop", "bank:alice", false),
        ("vhost:shop", "alice", false),
        ("user:lab:*", "lab:alice", true),
        // The broker may not split this name, and only a rule with the vhost says that it does.
        ("user:alice", "lab:alice", false),
        // The broker may split this one, and its vhost has a limit.
        ("vhost:/", "shop:alice", false),
        ("user:shop:*", "shop:alice", false),
    ] {
        let rule = format!("--on-oversize-for={rule}=warn");
        let node =
            Conversation::start(&["--max-message-size=1Ki", "--limit=vhost:shop=2Ki", &rule]);
        let (mut client, mut broker) = node.client_with(&mqtt_user(user));
        client.send(&large);
        if passes {
            broker.expect(&large, &rule);
        }
        expect_quiet(&mut client, &mut broker);
    }
}

#[test]
fn rates_still_apply() {
    for (mode, event) in [("delay", "delayed"), ("refuse", "refused")] {
        let warn = "--on-oversize-for=client:c=warn";
        let flags = [
            "--max-message-size=1Ki",
            warn,
            "--rate=1msg/1h",
            "--on-excess",
            mode,
        ];
        let node = Conversation::start(&flags);
        let (mut client, mut broker) = node.greeted("mqtt");
        pass(
            &mut client,
            &mut broker,
            &message("mqtt", 0, 2_000),
            "the burst",
        );
        client.send(message("mqtt", 1, 2_000));
        counts(&node, event, 1);
    }
}

#[test]
fn the_limit_is_advertised_only_to_the_other_clients() {
    let broker = FakeBroker::start();
    let flags = [
        "--max-message-size=1Ki",
        "--advertise-mqtt",
        "--on-oversize-for=user:a=warn",
    ];
    let sidecar = Sidecar::start(broker.address, &flags);
    let node = Conversation { sidecar, broker };
    for (user, is_told) in [("a", false), ("b", true)] {
        let (mut client, mut broker) = node.client_waiting(&mqtt_user(user));
        broker.send(Version::V5.connack());
        assert_eq!(client.read_packet() != Version::V5.connack(), is_told);
    }
}

#[test]
fn the_tools_name_the_rule_and_plan_lists_what_its_removal_refuses() {
    let (folder, rule) = (
        tempfile::tempdir().unwrap(),
        "--on-oversize-for vhost:prod=warn",
    );
    let (node, reload) = with_file(rule, &["--max-message-size=1Ki"]);
    let listen = node.sidecar.listen().to_string();
    let (mut client, mut broker) = node.greeted("amqp091");
    pass(
        &mut client,
        &mut broker,
        &message("amqp091", 0, 40_000),
        "the message",
    );
    node.sidecar.nth_line("message would be refused", 1);

    let explained = printed(
        Path::new("."),
        &["explain", "--running", "vhost:prod", &listen],
    );
    assert!(
        explained.contains(&format!("warn, set by {rule}")),
        "{explained}"
    );
    for (limits, code, expected) in [(rule, 0, rule), ("--limit user:x=2Ki", 2, "NEWLY REFUSED")] {
        fs::write(folder.path().join("new"), limits).unwrap();
        let output = run(folder.path(), &["plan", "new", &listen]);
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.status.code() == Some(code) && text.contains(expected),
            "{text}"
        );
    }

    for (rule, expected) in [
        (rule, "vhost:prod=warn forwards messages over their limit"),
        (
            "--on-oversize-for user:*=warn",
            "user:*=warn lifts the limit for everybody",
        ),
    ] {
        reload(&node, &format!("{rule}\n--limit user:x=2Ki"));
        let output = run(folder.path(), &["verify", &listen]);
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn a_message_near_the_default_limit_is_counted_under_its_vhost() {
    let near = "sizegate_rule_near_limit_bytes";
    let node = Conversation::start(&["--max-message-size=1000", "--mqtt-vhost=username"]);
    let (mut client, mut broker) = node.greeted("amqp091");
    for size in [100, 850, 900, 700] {
        pass(
            &mut client,
            &mut broker,
            &message("amqp091", 0, size),
            "a message",
        );
    }
    node.sidecar
        .metric_becomes(near, &[("rule", "default"), ("vhost", "prod")], 900.0);

    // A message before the broker's answer counts once the vhost is known to exist.
    for (user, size) in [("calm:a", 790), ("shop:a", 820)] {
        let (mut client, mut broker) = node.client_waiting(&mqtt_user(user));
        pass(
            &mut client,
            &mut broker,
            &sized_publish(Version::V5, 0, "t", size),
            user,
        );
        pass(&mut broker, &mut client, Version::V5.connack(), "CONNACK");
    }
    node.sidecar
        .metric_becomes(near, &[("vhost", "shop")], 820.0);
    assert_eq!(node.sidecar.metrics().sum(near, &[("vhost", "calm")]), None);
}
