//! Limits for users, groups, topics and networks.

use crate::support::mqtt::{self, Connect, Version, sized_publish};
use crate::support::{Conversation, field};

#[test]
fn a_limit_for_a_network_comes_before_one_for_a_claimed_user() {
    let flags = [
        "--max-message-size=1Ki",
        "--limit=peer:127.0.0.0/8=0",
        "--limit=user:a=64",
    ];
    let conversation = Conversation::start(&flags);
    let mut connect = Connect::new(Version::V5, "c");
    connect.user = Some("a");
    let (mut client, mut broker) = conversation.client_with(&connect);
    let message = sized_publish(Version::V5, 0, "t", 10_000);
    client.send(&message);
    broker.expect(&message, "the message");
}

#[test]
fn names_that_clients_choose_add_no_metrics() {
    let rules = ["--limit=vhost:tenant=1Ki", "--limit=vhost:*=512"];
    let conversation = Conversation::start(&[&["--mqtt-vhost=username"], &rules[..]].concat());
    let series = || conversation.sidecar.get("/metrics").1.lines().count();
    let mut before = None;
    for number in 0..100 {
        let (name, user) = (
            format!("client-{number}"),
            format!("vhost{number}:user{number}"),
        );
        let mut connect = Connect::new(Version::V311, &name);
        connect.user = Some(&user);
        let (mut client, _broker) = conversation.client_with(&connect);
        client.send(sized_publish(Version::V311, 1, &name, 600));
        client.expect([0x40, 2, 0, 7], "PUBACK of a dropped message");
        assert_eq!(series(), *before.get_or_insert_with(series));
    }
    let labels = [("vhost", "*"), ("action", "drop")];
    let sidecar = &conversation.sidecar;
    sidecar.metric_becomes("sizegate_messages_denied_total", &labels, 100.0);
}

#[test]
fn a_subscribe_may_be_as_large_as_a_message_unless_the_control_size_is_given() {
    let filters = [mqtt::text(&"t".repeat(156)), vec![1]]
        .concat()
        .repeat(1_000);
    let subscribe = mqtt::packet(0x82, &[&[0, 1, 0], &filters[..]].concat());
    let conversation = Conversation::start(&["--max-message-size=1Mi"]);
    let (mut client, mut broker) = conversation.greeted("mqtt");
    std::thread::scope(|scope| {
        scope.spawn(|| client.send(&subscribe));
        broker.expect(&subscribe, "a long SUBSCRIBE");
    });

    let conversation = Conversation::start(&["--max-message-size=1Mi", "--max-control-size=128Ki"]);
    let (mut client, _broker) = conversation.greeted("mqtt");
    client.send(&subscribe[..100]);
    let line = conversation.sidecar.nth_line("control packet too large", 1);
    assert_eq!(field(&line, "limit"), "131072");
}
