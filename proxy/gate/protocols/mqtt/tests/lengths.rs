//! A broker gets only packets whose fields end where their Remaining Length says.

use super::*;
use crate::contract::Notice;

/// Long packets are forwarded as they arrive.
const TERMS: Terms = Terms::DEFAULT.limits([9_000, 0]).is_control_auto(true);
/// The head of a PUBLISH of 450,000 bytes.
const HIDDEN: &[u8] = b"\x30\xD0\xBB\x1B\0\x01t";

/// Checks that a packet passes only if its fields fit, however it is cut, and that a dry run forwards it.
#[track_caller]
fn assert_judged(open: impl Fn(Terms) -> TestGate, packet: &[u8], fits: bool) {
    for piece in [1, packet.len()] {
        for mode in [Mode::Enforce, Mode::DryRun] {
            let mut gate = open(TERMS.mode(mode));
            packet.chunks(piece).for_each(|it| gate.feed(Client, it));
            let is_malformed = |it: &Report| matches!(it, Report::Malformed { side: Client, .. });
            let is_reported = gate.log.reports.iter().any(is_malformed);
            assert_eq!(is_reported, !fits, "{}", packet.escape_ascii());

            let sent = gate.sent_to(Broker);
            assert!(packet.starts_with(&sent));
            assert_eq!(sent == packet, fits || mode == Mode::DryRun);
            if !fits && mode == Mode::Enforce {
                gate.sent_to(Client);
                gate.has_ended(Ending::by(Client, Reason::Malformed));
            }
        }
    }
}

/// Checks that the broker gets only the fields, however they are cut, and that a dry run forwards all bytes and keeps reading.
#[track_caller]
fn assert_trimmed(open: impl Fn(Terms) -> TestGate, sent: &[u8], fields: &[u8]) {
    for piece in [1, sent.len()] {
        for (mode, expected) in [(Mode::Enforce, fields), (Mode::DryRun, sent)] {
            let mut gate = open(TERMS.mode(mode));
            sent.chunks(piece).for_each(|it| gate.feed(Client, it));
            gate.sends(Broker, expected);
            assert_eq!(gate.endings(), [None, None]);
            assert_eq!(gate.log.reports, []);

            let Some(Notice::Surplus { is_dropped, .. }) = gate.take_notice() else {
                panic!("no notice for {}", sent.escape_ascii());
            };
            assert_eq!(is_dropped, mode == Mode::Enforce);
            assert_eq!(gate.take_notice(), None, "only the first is reported");
        }
    }
}

/// Checks a packet with these fields, with surplus bytes, and without its last byte.
#[track_caller]
fn assert_exact(open: impl Fn(Terms) -> TestGate + Copy, first: u8, fields: &[u8]) {
    assert_judged(open, &packet(first, fields), true);
    for surplus in [&[0][..], HIDDEN] {
        let longer = packet(first, &[fields, surplus].concat());
        // The length of a long packet is forwarded before its surplus shows. Behind a filter, two bytes begin another one.
        if longer.len() > 1_000 || matches!(first, 0x82 | 0xA2) && surplus.len() > 1 {
            assert_judged(open, &longer, false);
        } else {
            assert_trimmed(open, &longer, &packet(first, fields));
        }
    }
    if let Some((_, less)) = fields.split_last() {
        assert_judged(open, &packet(first, less), false);
    }
}

#[test]
fn only_the_fields_of_a_control_packet_pass() {
    for level in LEVELS {
        let open = |terms| connected(terms, level);
        for len in [10, 5_000] {
            let (reason, properties) = match level {
                V5 => (vec![0], sized(&user_property(len))),
                _ => (vec![], vec![]),
            };
            let id = [0, 1];
            let filters = [text("a"), text(&"b".repeat(len / 2))];
            let subscriptions = filters.clone().map(|filter| [filter, vec![1]].concat());
            for first in [0x40, 0x50, 0x62, 0x70] {
                assert_exact(open, first, &[&id[..], &reason, &properties].concat());
            }
            for first in [0xE0, 0xF0] {
                assert_exact(open, first, &[&reason[..], &properties].concat());
            }
            assert_exact(
                open,
                0x82,
                &[&id[..], &properties, &subscriptions.concat()].concat(),
            );
            assert_exact(
                open,
                0xA2,
                &[&id[..], &properties, &filters.concat()].concat(),
            );
        }
        assert_exact(
            open,
            0xA2,
            &[
                vec![0, 1],
                sized(&[]).repeat((level == V5).into()),
                text("abc").repeat(1_000),
            ]
            .concat(),
        );
        for first in [0x01, 0xC0, 0xD0] {
            assert_exact(open, first, &[]);
        }
        for first in [0x20, 0x90, 0xB0] {
            assert_judged(open, &packet(first, &[0, 1, 0]), false);
        }
    }
}

#[test]
fn zeros_between_packets_are_skipped() {
    for level in LEVELS {
        let (ack, message) = (ack_code(level, 0x40, 1, 0), publish_of(level, 0, 0, 20));
        let sent = [&ack[..], &[0], &message, &[0; 3], &ack, &[0]].concat();
        let fields = [&ack[..], &message, &ack].concat();
        assert_trimmed(|terms| connected(terms, level), &sent, &fields);
    }
}

#[test]
fn more_zeros_in_a_row_than_a_library_writes_are_malformed() {
    let message = publish_of(V311, 0, 0, 20);
    for piece in [1, 100, 10_000] {
        for (zeros, is_skipped) in [(1_024, true), (1_025, false)] {
            let sent = [vec![0; zeros], message.clone()].concat().repeat(3);
            let mut gate = connected(TERMS, V311);
            sent.chunks(piece).for_each(|it| gate.feed(Client, it));
            gate.sends(Broker, message.repeat(if is_skipped { 3 } else { 0 }));
            let malformed = Ending::by(Client, Reason::Malformed);
            assert_eq!(gate.endings(), [(!is_skipped).then_some(malformed); 2]);

            let mut gate = connected(TERMS.mode(Mode::DryRun), V311);
            sent.chunks(piece).for_each(|it| gate.feed(Client, it));
            gate.sends(Broker, &sent);
        }
    }
}

#[test]
fn a_login_without_its_flags_names_no_user() {
    let unflagged = connect(V311, &[], 0x02, &[text("alice"), text("secret")].concat());
    let mut gate = new(TERMS);
    gate.converts(Client, unflagged, connect(V311, &[], 0x02, &[]));
    assert_eq!(gate.gate.identity().user, None);
}

#[test]
fn a_connection_whose_surplus_was_forwarded_ends_when_a_limit_is_enforced() {
    let mut gate = connected(TERMS.mode(Mode::DryRun).may_change(true), V311);
    gate.forwards(Client, packet(0xC0, HIDDEN));
    gate.replace_settings(TERMS);
    gate.drops(Client, publish_of(V311, 0, 0, 20));
    gate.has_ended(Ending::ours(Reason::Malformed));
}

#[test]
fn mqtt_5_may_omit_the_reason_code_and_the_properties() {
    for short in [
        &[0x40, 2, 0, 1][..],
        &[0x40, 3, 0, 1, 0],
        &[0xE0, 0],
        &[0xE0, 1, 0],
    ] {
        assert_judged(|terms| connected(terms, V5), short, true);
    }
}

#[test]
fn only_the_fields_of_a_connect_pass() {
    for level in LEVELS {
        let will_properties = sized(&user_property(9)).repeat((level == V5).into());
        let will = [will_properties, text("topic"), text("bye")].concat();
        let login = [text("alice"), text("secret")].concat();
        for (flags, payload) in [
            (0x02, vec![]),
            (0xC2, login.clone()),
            (0xC6, [will, login].concat()),
        ] {
            assert_exact(
                new,
                0x10,
                &connect(level, &maximum(500), flags, &payload)[2..],
            );
        }
    }
    // NATS would read these from the next packet.
    assert_judged(new, &connect(V311, &[], 0x82, &[]), false);
    assert_judged(new, &connect(V311, &[], 0xC2, &text("alice")), false);
}

#[test]
fn a_property_has_to_be_known_and_to_end_within_its_property_length() {
    let overrun = user_property(9)[..8].to_vec();
    for last in [&[0x7E, 0][..], &overrun, &[0x23, 0]] {
        assert_judged(new, &connect(V5, last, 2, &[]), false);
        let will = [sized(last), text("topic"), text("bye")].concat();
        assert_judged(new, &connect(V5, &[], 6, &will), false);

        for len in [10, 5_000] {
            let properties = sized(&[&user_property(len), last].concat());
            let publish = [&text("t")[..], &properties, b"payload"].concat();
            let subscribe = [&[0, 1][..], &properties, &text("t"), &[0]].concat();
            for packet in [packet(0x30, &publish), packet(0x82, &subscribe)] {
                assert_judged(|terms| connected(terms, V5), &packet, false);
            }
        }
    }
}

#[test]
fn a_long_subscribe_is_forwarded_before_its_end_has_arrived() {
    let subscribe = packet(
        0x82,
        &[vec![0, 1], text(&"t".repeat(5_000)), vec![0]].concat(),
    );
    connected(TERMS, V311).forwards(Client, &subscribe[..100]);
}
