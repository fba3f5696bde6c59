//! Topic aliases: a message always reaches its receiver under the topic that its sender meant.

use super::*;
use crate::contract::Outline;

/// A PUBLISH with this topic, which may be empty, and this alias.
fn aliased(topic: &str, alias: u8, payload: &[u8]) -> Vec<u8> {
    packet(
        0x30,
        &[&text(topic)[..], &[3, 0x23, 0, alias], payload].concat(),
    )
}

const LARGE: &[u8] = &[b'b'; 200];

/// A gate whose client accepts aliases.
fn accepting_aliases(terms: Terms) -> TestGate {
    connected_with(terms, V5, &[0x22, 0, 10], false)
}

#[test]
fn the_topic_of_a_refused_message_is_inserted_into_the_next_message_with_its_alias() {
    let mut gate = accepting_aliases(Terms::DEFAULT);
    for from in [Client, Broker] {
        gate.forwards(from, aliased("old", 1, b""));
        gate.drops(from, aliased("new", 1, LARGE));
        gate.converts(from, aliased("", 1, b"one"), aliased("new", 1, b"one"));
        gate.forwards(from, aliased("", 1, b"two"));
        gate.drops(from, aliased("a", 2, LARGE));
        gate.forwards(from, [aliased("b", 2, b"x"), aliased("", 2, b"y")].concat());
        // All bytes but the payload were changed.
        let head = aliased("new", 1, b"").len() as u64;
        assert_eq!(gate.meter.released[from as usize], head);
    }
    // The broker judges alias 0.
    gate.drops(Client, aliased("a", 0, LARGE));
    gate.forwards(Client, aliased("", 0, b"x"));
}

#[test]
fn a_message_has_the_size_and_the_address_that_it_has_with_its_topic() {
    let topic = "t".repeat(60);
    let complete = aliased(&topic, 1, b"exactly");
    for (first, expected) in [
        (&b""[..], aliased("", 1, b"exactly")),
        (LARGE, complete.clone()),
    ] {
        for limit in [complete.len(), complete.len() - 1] {
            let terms = Terms::DEFAULT.limits([limit as u64, 0]);
            let mut gate = connected(terms, V5);
            gate.feed(Client, &aliased(&topic, 1, first));
            gate.sent_to(Broker);
            let passes = limit == complete.len();
            gate.converts(
                Client,
                aliased("", 1, b"exactly"),
                if passes { &expected[..] } else { b"" },
            );
            if let (false, Some(Report::Refused(refusal))) = (passes, gate.log.reports.last()) {
                assert_eq!(refusal.size, complete.len() as u64);
                assert_eq!(refusal.address.as_ref(), Some(&topic));
            }
        }
    }
    // With its topic, a message may be larger than the client accepts.
    let mut gate = connected_with(
        Terms::DEFAULT,
        V5,
        &[&[0x22, 0, 10], &maximum(40)[..]].concat(),
        false,
    );
    gate.drops(Broker, aliased("a/topic/of/20/bytes.", 1, LARGE));
    gate.drops(Broker, aliased("", 1, &[b'x'; 13]));
    let fits = aliased("a/topic/of/20/bytes.", 1, &[b'x'; 12]);
    gate.converts(Broker, aliased("", 1, &[b'x'; 12]), fits);
}

#[test]
fn a_message_is_refused_if_the_topic_of_its_alias_is_needed_and_was_too_long_to_keep() {
    let terms = Terms::DEFAULT
        .receive_rules(&["address:small/#=2100"])
        .limits([100, 0]);
    let mut gate = accepting_aliases(terms);
    let long = "t".repeat(2_000);
    gate.forwards(Client, aliased("old", 1, b""));
    gate.drops(Client, aliased(&long, 1, LARGE));
    gate.drops(Client, aliased("", 1, b"not for old"));
    // Here the receiver knows the topic. Only a message over the limit of a rule needs it.
    gate.forwards(
        Broker,
        [aliased(&long, 1, b""), aliased("", 1, b"x")].concat(),
    );
    gate.drops(Broker, aliased("", 1, &[0; 200]));
    assert_eq!(gate.refused().len(), 3);
    assert_eq!(gate.endings(), [None, None]);
}

/// A PUBLISH of QoS 1 with 2,003 bytes of properties, and an alias among them.
fn with_long_properties(topic: &str, payload: &[u8]) -> Vec<u8> {
    let properties = [user_property(1_000), vec![0x23, 0, 1], user_property(1_000)].concat();
    packet(
        0x32,
        &[&text(topic)[..], &[0, 7], &sized(&properties), payload].concat(),
    )
}

#[test]
fn an_alias_among_properties_that_are_too_long_to_keep_is_read_as_they_arrive() {
    let (old, long, next) = (
        aliased("old", 1, b""),
        with_long_properties("new", b"y"),
        aliased("", 1, b"x"),
    );
    for (limit, expected) in [
        (3_000, [&old[..], &long, &next].concat()),
        (2_000, [&old[..], &aliased("new", 1, b"x")].concat()),
    ] {
        for from in [Client, Broker] {
            for piece in [1, 700, 10_000] {
                let terms = Terms::DEFAULT.limits([limit; 2]);
                let mut gate = accepting_aliases(terms);
                for bytes in [&old[..], &long, &next].concat().chunks(piece) {
                    gate.feed(from, bytes);
                    assert!(gate.undecided(from) < 1_100, "no more than is needed");
                }
                gate.sends(from.other(), &expected);
                assert_eq!(gate.sent_to(from).is_empty(), limit == 3_000);
            }
        }
    }
}

#[test]
fn a_message_with_properties_is_allowed_with_its_last_byte() {
    for message in [aliased("t", 1, b"xy"), with_long_properties("t", b"xy")] {
        let mut gate = accepting_aliases(Terms::DEFAULT.limits([3_000; 2]));
        let (first, last) = message.split_at(message.len() - 1);
        gate.forwards(Client, first);
        assert_eq!(gate.meter.messages[Client as usize], [0; 3]);
        gate.forwards(Client, last);
        assert_eq!(gate.meter.messages[Client as usize], [1, 0, 0]);
    }
}

#[test]
fn the_rest_of_long_properties_is_lost_unless_their_message_is_refused() {
    let long = with_long_properties("t", b"xy");
    for (limit, is_allowed) in [(3_000, true), (2_000, false)] {
        let mut gate = accepting_aliases(Terms::DEFAULT.limits([limit; 2]));
        gate.feed(Client, &long[..1_500]);
        gate.cut(Client, Ending::ours(Reason::Reset));
        gate.feed(Client, &long[1_500..]);
        let missing = long.len() - gate.sent_to(Broker).len();
        let lost = if is_allowed { missing } else { 0 };
        assert_eq!(gate.lost(Client), lost as u64);
    }
}

#[test]
fn an_answer_is_not_sent_within_long_properties() {
    let terms = Terms::DEFAULT.limits([100, 3_000]);
    let mut gate = accepting_aliases(terms);
    let long = with_long_properties("new", b"y");
    gate.feed(Broker, &long[..1_500]);
    gate.drops(Client, publish_of(V5, 1, 10, 101));
    gate.feed(Broker, &long[1_500..]);
    gate.sends(Client, [long, refusal(0x40, 10, 101)].concat());
}

#[test]
fn a_message_without_a_topic_is_refused_if_its_properties_are_too_long_to_keep() {
    for from in [Client, Broker] {
        let terms = Terms::DEFAULT.limits([3_000; 2]);
        let mut gate = accepting_aliases(terms);
        gate.forwards(from, aliased("t", 1, b""));
        gate.drops(from, with_long_properties("", b""));
        assert_eq!(gate.refused(), [(2_003, Action::Reject)]);
        assert_eq!(gate.endings(), [None, None]);
    }
}

#[test]
fn an_inserted_topic_counts_towards_the_input_before_the_connack() {
    let connect = connect(V5, &[], 2, &[]);
    for room in 100..200 {
        let terms = Terms::DEFAULT.max_control_size(512).limits([400, 0]);
        let mut gate = new(terms);
        let filler = publish_of(V5, 0, 0, 512 - connect.len() - room);
        gate.feed(
            Client,
            &[&connect[..], &aliased("a/topic", 1, &[0; 500]), &filler].concat(),
        );
        // This message has 127 bytes, and 8 more with its topic.
        gate.feed(Client, &aliased("", 1, &[0; 119]));
        gate.feed(Client, &publish_of(V5, 0, 0, 20));
        assert!(gate.sent_to(Broker).len() <= 512);
    }
}

#[test]
fn a_later_rule_applies_to_topics_of_earlier_aliases() {
    let without_limits = Terms::DEFAULT.limits([0, 0]).may_change(true);
    let mut gate = accepting_aliases(without_limits);
    for from in [Client, Broker] {
        gate.forwards(from, aliased("t", 1, b""));
        gate.forwards(from, aliased("", 1, LARGE));
    }
    gate.replace_settings(
        without_limits
            .rules(&["address:t=100"])
            .receive_rules(&["address:t=100"]),
    );
    for from in [Client, Broker] {
        gate.drops(from, aliased("", 1, LARGE));
    }
}

#[test]
fn an_alias_needs_no_repair_after_its_topic_has_been_repeated() {
    let mut gate = accepting_aliases(Terms::DEFAULT);
    gate.drops(Client, aliased("t", 1, LARGE));
    gate.forwards(
        Client,
        [aliased("t", 1, b"x"), aliased("", 1, b"y")].concat(),
    );
}

#[test]
fn an_alias_that_was_never_set_is_left_to_the_receiver_within_the_limit() {
    let mut gate = accepting_aliases(Terms::DEFAULT);
    gate.forwards(Client, aliased("", 1, &[0; 92]));
    gate.drops(Client, aliased("", 1, &[0; 93]));
    assert_eq!(gate.refused(), [(101, Action::Drop)]);
}

#[test]
fn long_properties_are_not_searched_for_a_client_that_accepts_no_aliases() {
    let mut gate = connected(Terms::DEFAULT, V5);
    gate.drops(Broker, &with_long_properties("t", b"")[..500]);
    assert_eq!(gate.undecided(Broker), 0);
    assert_eq!(gate.refused(), [(2_013, Action::Reject)]);
}

#[test]
fn a_rate_takes_the_rest_of_long_properties_for_no_new_packet() {
    let mut gate = accepting_aliases(Terms::DEFAULT.limits([3_000; 2]));
    let long = with_long_properties("t", b"");
    let (front, rest) = long.split_at(long.len() - 1_003);
    gate.forwards(Client, front);
    assert_eq!(gate.gate.outline(rest), Outline::Part(1_003));
}

#[test]
fn a_packet_without_room_for_its_topic_closes_the_connection() {
    let terms = Terms::DEFAULT.may_change(true);
    let mut gate = accepting_aliases(terms);
    gate.drops(Client, aliased("t", 1, LARGE));
    gate.replace_settings(terms.limits([0, 100]));
    // The head of the longest PUBLISH, with the alias 1.
    gate.drops(Client, b"\x30\xFF\xFF\xFF\x7F\0\0\x03\x23\0\x01");
    gate.sends(
        Client,
        with_reason(0xE0, &[0x95], "No packet is long enough for its topic"),
    );
    let exceeded = gate.gate.info().exceeded;
    assert_eq!(exceeded.map(|it| it.name), Some("bytes of an MQTT packet"));
}

/// Most topics have a limit of 100 bytes, `roomy` of 1,000, and `small` of 50.
const BY_TOPIC: Terms = Terms::DEFAULT.rules(&["address:roomy=1000", "address:small=50"]);

#[test]
fn a_message_without_a_known_topic_has_the_smallest_limit() {
    for level in LEVELS {
        let head: &[u8] = if level == V5 { &[0, 0, 0] } else { &[0, 0] };
        let without_topic =
            |len: usize| packet(0x30, &[head, &LARGE[..len - 2 - head.len()]].concat());
        let mut gate = connected(BY_TOPIC, level);
        gate.forwards(Client, without_topic(50));
        gate.drops(Client, without_topic(51));
    }
    for alias in [0, 1] {
        let mut gate = connected(BY_TOPIC, V5);
        gate.forwards(Client, aliased("", alias, &LARGE[..42]));
        gate.drops(Client, aliased("", alias, &LARGE[..43]));
    }
}

#[test]
fn a_message_with_two_aliases_is_malformed() {
    let (first, second) = ([0x23, 0, 1], [0x23, 0, 2]);
    for (topic, between) in [("", 0), ("small", 0), ("small", 2_000)] {
        let properties = [&first[..], &user_property(between.max(10)), &second].concat();
        // A Property Length is written like a Remaining Length.
        let message = packet(0x30, &[&text(topic), &packet(0, &properties)[1..]].concat());
        for piece in [1, message.len()] {
            let mut gate = connected(
                Terms::DEFAULT.limits([5_000, 0]).max_control_size(1_000),
                V5,
            );
            message.chunks(piece).for_each(|it| gate.feed(Client, it));
            assert!(gate.sent_to(Broker).len() < message.len());
            assert!(
                matches!(&gate.log.reports[..], [Report::Malformed { what, .. }] if what == "second Topic Alias")
            );
        }
    }
}

#[test]
fn a_message_carries_its_topic_if_it_exceeds_the_limit_of_an_earlier_topic_of_its_alias() {
    let mut gate = connected(BY_TOPIC, V5);
    gate.forwards(
        Client,
        [aliased("roomy", 1, b""), aliased("", 1, LARGE)].concat(),
    );
    gate.forwards(
        Client,
        [aliased("small", 1, b""), aliased("roomy", 1, b"")].concat(),
    );
    gate.forwards(Client, aliased("", 1, b"fits both"));
    for _ in 0..2 {
        gate.converts(Client, aliased("", 1, LARGE), aliased("roomy", 1, LARGE));
    }

    let mut gate = connected(BY_TOPIC.mode(Mode::DryRun), V5);
    gate.forwards(
        Client,
        [aliased("small", 1, b""), aliased("roomy", 1, b"")].concat(),
    );
    gate.forwards(Client, aliased("", 1, LARGE));
}
