//! Which transfers are a loss when the connection ends. The tests of all protocols cover the common cases.

use super::*;
use crate::contract::{Ending, Reason};

/// Ends the stream of a side, and returns the loss among its undecided bytes and these further ones.
fn lost_after_cut(raw: &mut Raw, from: Side, input: &[u8]) -> usize {
    raw.gate.cut(from, Ending::ours(Reason::Reset));
    raw.sends(from, input);
    raw.gate.lost(from) as usize
}

#[test]
fn the_next_delivery_ends_a_refused_one_also_on_a_detached_link() {
    for action in [OnOversize::Reject, OnOversize::Detach] {
        let mut raw = Raw::start(action);
        raw.sends(Side::Client, &transfer(more(first(0)), 120));
        if action == OnOversize::Detach {
            raw.sends(Side::Client, &detach(CLIENT, OUT));
        }
        let refused = transfer(more(next()), 30);
        assert_eq!(lost_after_cut(&mut raw, Side::Client, &refused), 0);
        let later = [transfer(more(first(1)), 10), transfer(next(), 10)].concat();
        assert_eq!(lost_after_cut(&mut raw, Side::Client, &later), later.len());
    }
}

#[test]
fn a_transfer_in_an_unknown_session_is_lost() {
    let mut raw = Raw::start(Start::USUAL);
    let unknown = written(|out| encode::transfer(out, Channel(9), &first(0), b"payload"));
    let lost = lost_after_cut(&mut raw, Side::Client, &unknown);
    assert_eq!(lost, unknown.len());
}

#[test]
fn the_second_half_of_a_frame_is_lost_while_it_waits_for_the_window() {
    let (mut raw, full) = Raw::with_divided_frame();
    let received = raw.received(Side::Client);
    let arrived = received.len() - frame(&received).transfer().expect("a half").payload_at;
    assert!(arrived < full.len());
    let lost = lost_after_cut(&mut raw, Side::Broker, &[]);
    assert_eq!(lost, full.len() - arrived);
}

#[test]
fn a_head_that_is_too_long_to_keep_makes_all_further_bytes_a_loss() {
    let mut raw = Raw::start(Start::USUAL);
    let long = attach(CLIENT, &link(&"n".repeat(2_000), Handle(3), Role::Sender));
    assert_eq!(lost_after_cut(&mut raw, Side::Client, &long[..600]), 0);
    assert_eq!(
        lost_after_cut(&mut raw, Side::Client, &long[600..1_200]),
        1_200
    );
}
