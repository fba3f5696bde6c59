//! A client's frame passes only if each value ends where its size says.

use super::*;
use crate::contract::Side::{Broker, Client};

/// Checks that a frame passes only if its values fit, and that a dry run forwards it.
#[track_caller]
fn assert_judged(open: impl Fn(Terms) -> Raw, frame: &[u8], fits: bool) {
    for terms in [Terms::USUAL, Terms::DRY_RUN] {
        let mut raw = open(terms);
        raw.sends(Client, frame);
        let is_malformed = |it: &Report| matches!(it, Report::Malformed { side: Client, .. });
        let is_reported = raw.gate.log.reports.iter().any(is_malformed);
        assert_eq!(is_reported, !fits, "{}", frame.escape_ascii());
        assert_eq!(
            raw.received(Broker) == frame,
            fits || terms.mode == Terms::DRY_RUN.mode
        );
    }
}

fn with_surplus(frame: &[u8]) -> Vec<u8> {
    let len = frame.len() as u32 + 1;
    [&len.to_be_bytes()[..], &frame[4..], &[0x40]].concat()
}

#[test]
fn only_a_transfer_has_bytes_behind_its_performative() {
    for frame in [
        begin(Channel(9), None, 100),
        attach(CLIENT, &link("third", Handle(3), Role::Sender)),
        flow(CLIENT, window(0, 100, 0)),
        detach(CLIENT, OUT),
        end(CLIENT),
        close(),
    ] {
        assert_judged(Raw::start, &frame, true);
        assert_judged(Raw::start, &with_surplus(&frame), false);
    }

    let init = written(|out| encode::sasl_init(out, "PLAIN", Some(b"\0a\0b"), None));
    let open = hello(None, None).split_off(8);
    for (header, frame) in [(ProtocolHeader::SASL, init), (ProtocolHeader::AMQP, open)] {
        let greeted = |terms| {
            let mut raw = Raw::new(terms);
            raw.passes(Client, &header.octets());
            raw
        };
        assert_judged(greeted, &frame, true);
        assert_judged(greeted, &with_surplus(&frame), false);
    }
}

#[test]
fn a_nested_value_passes_only_if_its_elements_fill_it() {
    let deep = |levels| (0..levels).fold(vec![0x45], |inner, _| compound(0xC0, &[&inner]));
    for (value, fits) in [
        (&b"\xC0\x02\x01\x40"[..], true),
        (b"\xC0\x03\x01\x40\x40", false),
        (b"\xC0\x02\x02\x40", false),
        (b"\xD0\0\0\0\x06\0\0\0\0\x42\x42", false),
        (b"\xC0\x04\x01\xA1\x02x", false),
        (b"\xC0\x05\x01\xC0\x02\0\x40", false),
        (b"\xC1\x03\x02\x40\x40", true),
        (b"\xC1\x02\x01\x40", false),
        (b"\xE0\x06\x02\xA3\x01a\x01b", true),
        (b"\xE0\x06\x01\xA3\x01a\x01b", false),
        (b"\xE0\x06\x03\xA3\x01a\x01b", false),
        (b"\xE0\x07\x02\0\x53\x01\x50\x01\x02", true),
        (b"\xF0\0\0\0\x05\xFF\xFF\xFF\xFF\x41", true),
        (b"\xE0\x01\0", true),
        (b"\xE0\x02\0\xA3", true),
        (&deep(60), true),
        (&deep(70), false),
    ] {
        // proton-j would take the rest of this state for a payload.
        let state = [&[0, 0x53, 0x24], value].concat();
        let head = Transfer {
            state: Some(&state),
            ..first(0)
        };
        let roomy = |terms| {
            Raw::start(Terms {
                limit: 400,
                ..terms
            })
        };
        assert_judged(roomy, &transfer(head, 10), fits);
    }
}
