//! Frames, fields and orders of frames that ordinary peers do not send.

use super::*;
use crate::contract::Side::{Broker, Client};
use crate::contract::{Ending, Reason};

/// A frame that aborts its delivery, and yet announces further frames.
fn aborts(payload_len: usize) -> Vec<u8> {
    transfer(
        Transfer {
            aborted: true,
            ..more(next())
        },
        payload_len,
    )
}

#[test]
fn a_channel_or_a_handle_that_is_in_use_cannot_be_taken_again() {
    for input in [
        begin(CLIENT, None, 100),
        attach(CLIENT, &link("other", OUT, Role::Sender)),
    ] {
        let mut raw = Raw::start(Start::USUAL);
        raw.becomes(Client, &input, &close());
        assert_eq!(
            raw.gate.gate.ending(),
            Some(Ending::by(Client, Reason::Malformed))
        );
    }
}

#[test]
fn a_dry_run_reads_nothing_after_an_open_that_is_too_long() {
    let mut raw = Raw::new(Terms {
        max_control_size: 512,
        ..Terms::DRY_RUN
    });
    raw.passes(Client, &hello(Some(&"h".repeat(600)), None));
    raw.passes(Client, &begin(CLIENT, None, 100));
    let reports = &raw.gate.log.reports[..];
    assert!(
        matches!(reports, [Report::ControlOversize(_)]),
        "{reports:?}"
    );
}

#[test]
fn the_search_for_the_size_of_a_message_ends_at_a_malformed_frame() {
    let head = carries(more(first(0)), &data(50)[..2]);
    for malformed in [
        // A frame that is shorter than its header, one without a descriptor, and a transfer without a handle.
        b"\0\0\0\x01\x02\0\0\x03".to_vec(),
        framed(CLIENT, b"\xFF\xFF\xFF\xFF"),
        framed(CLIENT, &described(0x14, &[NULL])),
    ] {
        let mut raw = Raw::start(Start::USUAL);
        raw.is_kept(Client, &head);
        raw.becomes(Client, &malformed, &[head.clone(), close()].concat());
    }
}

#[test]
fn the_search_for_the_size_of_a_message_waits_for_no_frame_beyond_the_control_size() {
    let mut raw = Raw::start(Terms {
        max_control_size: 512,
        ..Terms::USUAL
    });
    let head = carries(more(first(0)), &data(490)[..2]);
    raw.is_kept(Client, &head);
    raw.becomes(Client, &transfer(next(), 488)[..8], &head);
}

#[test]
fn a_state_without_a_transaction_does_not_change_the_refusal() {
    let mut raw = Raw::start(Start::USUAL);
    let received = described(0x23, &[&[0x43], &[0x44]]);
    raw.is_kept(
        Client,
        &transfer(
            Transfer {
                state: Some(&received),
                ..first(0)
            },
            101 - received.len(),
        ),
    );
    raw.assert_rejected(0, 101);
}

#[test]
fn a_flow_gains_no_field_that_its_sender_has_left_out() {
    let mut raw = Raw::start(Start::USUAL);
    raw.is_kept(Client, &message(0, 101));
    raw.assert_rejected(0, 101);
    let bare = |channel, handle, window| {
        flow(
            channel,
            Flow {
                handle: Some(handle),
                ..window
            },
        )
    };
    let [sent, received] = [1, 0].map(|next| bare(CLIENT, OUT, window(0, 100, next)));
    raw.becomes(Client, &sent, &received);
    let [sent, received] = [0, 1].map(|next| bare(BROKER, OUT_AT_BROKER, window(next, 100, 0)));
    raw.becomes(Broker, &sent, &received);
}

#[test]
fn a_refused_delivery_is_subtracted_from_a_count_without_an_initial_value() {
    let (mut raw, handle) = (Raw::start(Start::USUAL), Handle(3));
    raw.attach(&Attach {
        initial_delivery_count: None,
        ..link("other", handle, Role::Sender)
    });
    raw.is_kept(Client, &transfer(on(handle, first(0)), 101));
    let after = |count| flow(CLIENT, credit(handle, 7 + count, 5, window(0, 100, count)));
    raw.becomes(Client, &after(1), &after(0));
}

#[test]
fn a_refusal_is_not_answered_after_the_broker_has_ended_the_session() {
    let mut raw = Raw::start(Start::USUAL);
    raw.passes(Broker, &end(BROKER));
    raw.is_kept(Client, &message(0, 101));
    assert_eq!(raw.received(Client), NOTHING);
    assert_eq!(raw.refused(), [101]);
}

#[test]
fn no_message_follows_an_incomplete_one_while_the_close_waits() {
    let mut raw = Raw::start(OnOversize::Close);
    raw.passes(
        Client,
        &[message(0, 10), transfer(more(first(1)), 60)].concat(),
    );
    raw.is_kept(Client, &[transfer(next(), 60), message(2, 10)].concat());
    raw.sends(Broker, &accepted(0, None));
    assert_eq!(raw.received(Broker), close());
    assert_eq!(
        raw.gate.gate.ending(),
        Some(Ending::by(Client, Reason::Oversize))
    );
}

#[test]
fn the_bytes_of_an_aborted_delivery_do_not_count_for_the_next_one() {
    let mut raw = Raw::start(Start::USUAL);
    raw.passes(
        Client,
        &[transfer(more(first(0)), 60), aborts(0), message(1, 100)].concat(),
    );
    assert_eq!(raw.received(Client), NOTHING);
    assert_eq!(raw.gate.meter.messages[Client as usize], [1, 0, 0]);
}

#[test]
fn the_next_delivery_detaches_a_link_whose_receiver_has_missed_an_abort() {
    let mut raw = Raw::start(Start::USUAL);
    raw.passes(Client, &transfer(more(first(0)), 60));
    raw.is_kept(Client, &aborts(60));
    raw.sends(Client, &message(1, 10));
    raw.assert_detached(OUT);
}

#[test]
fn a_delivery_of_the_broker_on_an_unknown_link_is_remembered_unless_it_is_settled() {
    let answer = outcome(CLIENT, &Fate::Accepted, true, 1, None);
    for (flags, expected) in [(first(1), &answer[..]), (settled(first(1)), &[])] {
        let mut raw = Raw::start(Start::USUAL);
        raw.is_kept(Broker, &brings(first(0), &data(101)));
        raw.received(Broker);
        let unknown = on(Handle(99), flags);
        raw.passes(
            Broker,
            &written(|out| encode::transfer(out, BROKER, &unknown, b"x")),
        );
        raw.becomes(Client, &answer, expected);
    }
}

#[test]
fn the_close_is_awaited_for_a_client_that_leaves_within_a_frame_header() {
    let mut raw = Raw::start(Start::USUAL);
    raw.is_kept(Client, &message(0, 10)[..3]);
    assert!(raw.gate.gate.client_left());
    raw.becomes(Client, &NOTHING, &close());
    assert_eq!(raw.gate.ending(Client), None);
    raw.sends(Broker, &close());
    assert_eq!(
        raw.gate.ending(Client),
        Some(Ending::by(Client, Reason::Closed))
    );
}
