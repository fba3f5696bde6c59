//! A publish over the limit on a channel without confirms, and the limits that apply.

use super::*;

#[test]
fn a_message_of_the_limit_passes_and_one_byte_more_is_returned_after_its_last_byte() {
    let mut gate = opened(Terms::DEFAULT);
    gate.forwards(Client, published(100));
    let message = returnable(101);
    let (first, last) = message.split_at(message.len() - 1);
    gate.drops(Client, first);
    gate.sends_nothing();
    gate.drops(Client, last);
    gate.sends(Client, returned(101));
    gate.forwards(Client, published(0));
    assert_eq!(gate.refused(), [(101, Action::Reject)]);
    assert_eq!(gate.meter.messages[0], [2, 1, 0]);
    assert_eq!(gate.meter.sizes[0].sum, 201);
}

#[test]
fn properties_count_towards_the_size_of_a_message() {
    // A header in AMQP 0-9-1 can be part of the message that an MQTT subscriber receives.
    for (body, properties, passes) in [(2, 98, true), (2, 99, false), (0, 101, false)] {
        let message = Message::on(1, body);
        // The two bytes of property flags do not count.
        let content = [
            message.header_with(&padded_properties(2 + properties)),
            message.body_in(100),
        ];
        for (from, method) in [
            (Client, message.publish()),
            // The content header does not follow directly.
            (Client, [message.publish(), heartbeat()].concat()),
            (Broker, message.deliver("c", 1)),
        ] {
            let mut gate = opened(Terms::DEFAULT);
            let bytes = [method, content.concat()].concat();
            gate.feed(from, &bytes);
            assert_eq!(gate.sent_to(from.other()).len() == bytes.len(), passes);
            assert_eq!(
                gate.meter.sizes[from as usize].sum,
                (body + properties) as u64
            );
        }
    }
}

#[test]
fn a_refusal_closes_the_channel_of_a_transaction() {
    let mut gate = confirming(Terms::DEFAULT);
    for channel in [1, 2] {
        // The first mode of a channel stays. The broker refuses another one.
        gate.forwards(Client, tx(channel, 10));
        gate.forwards(Client, confirm_select(channel, true));
    }
    gate.drops(Client, published(101));
    gate.sends(Client, nack(1, 1, false));
    let close = channel_close(2, 406, &closed(101), false);
    gate.converts(Client, Message::on(2, 101).published(), close);
    assert_eq!(
        gate.refused(),
        [(101, Action::Reject), (101, Action::Detach)]
    );
}

#[test]
fn a_content_header_may_be_as_large_as_a_message_unless_its_addresses_matter() {
    let terms = Terms::DEFAULT.limits([9_000, 0]).is_control_auto(true);
    for (terms, passes) in [(terms, true), (terms.rules(&["address:/small=16"]), false)] {
        let mut gate = opened(terms);
        let message = Message::on(1, 0);
        gate.feed(
            Client,
            &[
                message.publish(),
                message.header_with(&padded_properties(2_000)),
            ]
            .concat(),
        );
        assert_eq!(gate.gate.ending().is_none(), passes);
        assert_eq!(gate.sent_to(Broker).len() > 2_000, passes);
    }
}

#[test]
fn a_dry_run_reports_the_action_of_each_refusal() {
    for (on_oversize, action) in [
        (OnOversize::Reject, Action::Reject),
        (OnOversize::Detach, Action::Detach),
        (OnOversize::Close, Action::Close),
    ] {
        let terms = Terms::DEFAULT.on_oversize(on_oversize).mode(Mode::DryRun);
        let mut gate = opened(terms);
        gate.forwards(Client, returnable(101));
        gate.forwards(Broker, delivered(101, "c", 1));
        gate.sends_nothing();
        assert_eq!(gate.refused(), [(101, action); 2]);
        assert_eq!(gate.meter.messages, [[0, 0, 1]; 2]);
    }
}

#[test]
fn a_limit_depends_on_the_exchange_the_routing_key_and_the_names_of_the_client() {
    let terms = Terms {
        limits: [0, 0],
        rules: &[
            "address:/orders=60",
            "client:billing,address:events/*=1000",
            "user:bob=20",
            "vhost:prod=200",
        ],
        receive_rules: &["client:billing,address:events/*=30"],
        ..Terms::DEFAULT
    };
    let mut gate = opened(terms);
    let message = |exchange, routing_key, size| Message {
        exchange,
        routing_key,
        ..Message::on(1, size)
    };
    for (exchange, routing_key, limit, rule) in [
        (
            "events",
            "us",
            1_000,
            "client:billing,address:events/*=1000",
        ),
        ("", "orders", 60, "address:/orders=60"),
        ("", "others", 200, "vhost:prod=200"),
        ("orders", "", 200, "vhost:prod=200"),
    ] {
        gate.forwards(Client, message(exchange, routing_key, limit).published());
        let over = message(exchange, routing_key, limit + 1).mandatory();
        gate.drops(Client, over.published());
        let text = format!(
            "message size {} is larger than configured max size {limit}, set by --limit {rule}",
            limit + 1
        );
        gate.sends(Client, over.returned(&text, &only_mark(limit + 1)));
        let Some(Report::Refused(refusal)) = gate.log.reports.last() else {
            panic!("no refusal");
        };
        assert_eq!(refusal.address, Some(format!("{exchange}/{routing_key}")));
    }
    gate.forwards(Broker, message("events", "us", 30).delivered("c", 1));
    gate.drops(Broker, message("events", "us", 31).delivered("c", 2));
    gate.sends(Broker, reject(1, 2));
    gate.forwards(Broker, message("", "orders", 3_000).delivered("c", 3));
}

#[test]
fn a_long_rule_is_cut_so_that_the_reason_fits_a_short_string() {
    let rule = format!("address:{}=100", "*".repeat(200)).leak();
    let terms = Terms::DEFAULT.rules(vec![&*rule].leak());
    let mut gate = opened(terms);
    gate.drops(Client, returnable(4_000));
    let flag = &format!("--limit {rule}")[..128];
    let text = reason(4_000).replace("--max-message-size", flag);
    gate.sends(
        Client,
        Message::on(1, 4_000).returned(&text, &only_mark(4_000)),
    );
}

#[test]
fn a_publish_waits_for_its_content_header_and_other_channels_do_not_wait() {
    let mut gate = opened(Terms::DEFAULT);
    let (one, two) = (Message::on(1, 100), Message::on(2, 100));
    gate.drops(Client, one.publish());
    gate.forwards(Client, two.published());
    gate.converts(Client, one.content(), one.published());
    // The publish counts as the client's bytes.
    assert_eq!(gate.meter.released[0], one.publish().len() as u64);
}

#[test]
fn returned_messages_are_not_limited() {
    let mut gate = opened(Terms::DEFAULT);
    let message = Message::on(1, 1_000);
    gate.forwards(
        Broker,
        [message.return_with(312, "NO_ROUTE"), message.content()].concat(),
    );
    assert_eq!(gate.meter.messages, [[0; 3]; 2]);
}
