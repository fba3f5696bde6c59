//! No field hides a payload or an address, although all sizes are right.

use super::limits::under;
use super::*;
use crate::contract::Side::{Broker, Client};

/// The first frame of a delivery, with these fields behind `more`.
fn transfer_with(more: &[u8], last_fields: &[&[u8]], payload_len: usize) -> Vec<u8> {
    let first_fields: [&[u8]; 6] = [b"\x52\x01", b"\x43", b"\xA0\x01t", b"\x43", b"\x42", more];
    let performative = described(0x14, &[&first_fields[..], last_fields].concat());
    framed(CLIENT, &[performative, vec![b'p'; payload_len]].concat())
}

fn is_malformed(raw: &Raw) -> bool {
    let mut reports = raw.gate.log.reports.iter();
    reports.any(|it| matches!(it, Report::Malformed { side: Client, .. }))
}

#[test]
fn all_but_the_plain_fields_of_a_transfer_count_towards_its_message() {
    let [accepted, txn_id] = [described(0x24, &[]), b"\xA0\x02id".to_vec()];
    let filled = described(0x24, &[&data(30)]);
    let in_transaction = |outcome: &[&[u8]]| described(0x34, &[&[&txn_id[..]], outcome].concat());
    for (state, is_plain) in [
        (NULL.to_vec(), true),
        (accepted.clone(), true),
        (in_transaction(&[]), true),
        (in_transaction(&[NULL]), true),
        (in_transaction(&[&accepted]), true),
        (in_transaction(&[&filled]), false),
        (in_transaction(&[&accepted, &data(30)]), false),
        (filled.clone(), false),
        (described(0x23, &[b"\x43", b"\x44"]), false),
        (compound(0xC0, &[BARE_ARRAY, &data(30)]), false),
    ] {
        // The field behind the state counts with it.
        let fitting = LIMIT as usize - if is_plain { 0 } else { state.len() + 1 };
        let fields = [NULL, &state, b"\x42"];
        Raw::start(Terms::USUAL).passes(Client, &transfer_with(b"\x42", &fields, fitting));

        let mut raw = Raw::start(Terms::USUAL);
        raw.is_kept(Client, &transfer_with(b"\x42", &fields, fitting + 1));
        assert_eq!(raw.refused(), [LIMIT + 1], "{}", state.escape_ascii());
    }
}

#[test]
fn further_fields_and_an_extended_header_count_too() {
    let further = [NULL, NULL, NULL, NULL, NULL, &data(101)];
    let mut extended = message(0, 97);
    extended.splice(8..8, [0; 4]);
    extended[3] += 4;
    extended[4] = 3;
    for frame in [transfer_with(b"\x42", &further, 0), extended] {
        let mut raw = Raw::start(Terms::USUAL);
        raw.is_kept(Client, &frame);
        assert_eq!(raw.refused(), [101]);
    }
}

#[test]
fn the_odd_fields_of_all_frames_add_up() {
    let mut raw = Raw::start(Terms::USUAL);
    let state = described(0x24, &[&data(60)]);
    raw.passes(Client, &transfer_with(b"\x41", &[NULL, &state], 1));
    raw.sends(Client, &transfer_with(b"\x42", &[NULL, &state], 0));
    assert!(matches!(raw.refused()[..], [size] if size > 100));
}

/// The attach of a sender with this default outcome in its source, and with further fields in its target.
pub(super) fn attach_with(outcome: &[u8], address: &str, further_fields: usize) -> Vec<u8> {
    let source = described(0x28, &[&[NULL; 8][..], &[outcome]].concat());
    let address = text(address);
    let target = described(
        0x29,
        &[vec![&address[..]], vec![NULL; further_fields]].concat(),
    );
    let first_fields: [&[u8]; 5] = [b"\xA1\x01l", b"\x52\x01", b"\x42", NULL, NULL];
    let fields = [&first_fields[..], &[&source, &target]].concat();
    framed(CLIENT, &described(0x12, &fields))
}

#[test]
fn an_ambiguous_target_passes_only_where_it_cannot_raise_a_limit() {
    let other_target = described(0x24, &[&described(0x29, &[&text("small")])]);
    for (outcome, further_fields, is_ambiguous) in [
        (&described(0x24, &[])[..], 6, false),
        (b"\xE0\x02\0\xA3", 0, false),
        (b"\xE0\x05\x01\0\x53\x24\x45", 0, false),
        (&other_target, 0, true),
        (&compound(0xC1, &[NULL, &other_target]), 0, true),
        (b"\0\xA3\x12amqp:accepted:list\xC0\x02\x01\x40", 0, true),
        (BARE_ARRAY, 0, true),
        (b"\xE0\x08\x01\0\x53\x01\0\x53\x77\x45", 0, true),
        (NULL, 7, true),
    ] {
        for (product, address, may_raise) in [
            ("ActiveMQ", "big", true),
            ("ActiveMQ", "small", false),
            ("RabbitMQ", "big", false),
            ("qpid", "big", false),
        ] {
            let start = Start {
                property: Some((Broker, "product", product)),
                ..Start::USUAL
            };
            let mut raw = Raw::begun(under(&["address:big=200"]), start, None);
            let frame = attach_with(outcome, address, further_fields);
            raw.sends(Client, &frame);

            let passes = !(is_ambiguous && may_raise);
            let case = format!("{product}, {address}, {}", outcome.escape_ascii());
            assert_eq!(raw.received(Broker) == frame, passes, "{case}");
            assert_eq!(is_malformed(&raw), !passes, "{case}");
        }
    }
}

#[test]
fn an_ambiguous_target_waits_for_the_brokers_product() {
    let mut raw = Raw {
        gate: under(&["address:big=200"]),
    };
    raw.passes(
        Client,
        &[hello(None, None), begin(CLIENT, None, 100)].concat(),
    );
    let frame = attach_with(BARE_ARRAY, "big", 0);
    raw.is_kept(Client, &frame);
    raw.passes(Broker, &hello_of_rabbitmq("4.2.5"));
    assert_eq!(raw.received(Broker), frame);
}
