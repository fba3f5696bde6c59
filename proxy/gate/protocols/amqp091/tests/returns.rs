//! Who gets a returned message, its properties, and a client that publishes it again.

use super::*;
use crate::protocols::tests::support::remedies;
use crate::{MissedAnswer, Remedy};

/// A content type, these headers, and a correlation id.
fn properties(headers: &[&[u8]]) -> Vec<u8> {
    [&b"\xA4\0\x04text"[..], &long(&headers.concat()), b"\x02id"].concat()
}

fn header(name: u8, len: usize) -> Vec<u8> {
    [&[1, name, b'S'][..], &long(&vec![b'v'; len])].concat()
}

fn with_properties(size: usize, properties: &[u8]) -> Vec<u8> {
    let message = Message::on(1, size).mandatory();
    [
        message.publish(),
        message.header_with(properties),
        message.body_in(4_000),
    ]
    .concat()
}

#[test]
fn only_a_sender_that_has_asked_for_it_gets_a_return() {
    let chosen = Terms::DEFAULT.actions(&[("user:alice", OnOversize::Reject)]);
    let reply_to = b"\x02\0\x01r";
    for (terms, is_mandatory, properties, action) in [
        (Terms::DEFAULT, false, &b"\0\0"[..], Action::Drop),
        (Terms::DEFAULT, false, reply_to, Action::Drop),
        (Terms::DEFAULT, true, b"\0\0", Action::Reject),
        (chosen, false, b"\0\0", Action::Reject),
    ] {
        let mut gate = opened_with(terms, 0, 0);
        let message = Message {
            is_mandatory,
            ..Message::on(1, 101)
        };
        let frames = [
            message.publish(),
            message.header_with(properties),
            message.body_in(4_000),
        ];
        gate.drops(Client, frames.concat());

        assert_eq!(gate.refused()[0].1, action);
        assert_eq!(gate.sent_to(Client).is_empty(), action == Action::Drop);
        // An operator who has chosen a mode needs no advice.
        let is_chosen = action == Action::Reject && !is_mandatory;
        let advice = (!is_chosen).then_some(MissedAnswer::Unconfirmed);
        assert_eq!(gate.hints()[0].missed_answer, advice);
        gate.forwards(Client, Message::on(1, 100).published());
    }
}

#[test]
fn a_return_has_the_mark_and_the_headers_that_fit() {
    let (first, last) = (header(b'a', 10), header(b'z', 10));
    for (frame_max, middle, is_kept) in [
        (0, header(b'm', 4_030), true),
        (4_096, header(b'm', 4_010), false),
        (0, header(b'm', 9_000), false),
        (0, mark(7), false),
    ] {
        let mut gate = opened_with(Terms::DEFAULT.max_control_size(10_000), frame_max, 0);
        let sent = properties(&[&first, &last, &middle]);
        let size = 101 + sent.len() - 2;
        gate.drops(Client, with_properties(101, &sent));
        let kept = if is_kept { &middle[..] } else { b"" };
        let expected = properties(&[&mark(size), &first, &last, kept]);
        gate.sends(Client, Message::on(1, 0).returned(&reason(size), &expected));
    }
}

#[test]
fn a_return_has_only_the_mark_if_its_properties_cannot_be_read() {
    for sent in [b"\x20\0\xFF".to_vec(), properties(&[&header(b'm', 2_000)])] {
        let mut gate = opened(Terms::DEFAULT.is_control_auto(true).limits([5_000, 0]));
        gate.drops(Client, with_properties(5_001, &sent));
        let size = 5_001 + sent.len() - 2;
        assert!(
            gate.sent_to(Client)
                .ends_with(&Message::on(1, 0).header_with(&only_mark(size)))
        );
    }
}

#[test]
fn a_return_that_is_published_again_is_dropped_and_not_returned_again() {
    let marked = properties(&[&mark(2_000)]);
    let resent = with_properties(0, &marked);
    let mut gate = opened(Terms::DEFAULT);
    gate.drops(Client, &resent);
    resent.iter().for_each(|byte| gate.drops(Client, [*byte]));
    gate.sends_nothing();
    assert_eq!(gate.refused(), [(2_000, Action::Drop); 2]);
    assert_eq!(remedies(&gate), [Some(Remedy::StopResending); 2]);
    // The application has given it a body, or has sent an empty message of its own.
    gate.forwards(Client, with_properties(1, &marked));
    gate.forwards(Client, with_properties(0, &properties(&[&header(b'a', 1)])));

    let mut gate = confirming(Terms::DEFAULT);
    gate.drops(Client, &resent);
    gate.sends(Client, nack(1, 1, false));
    opened(Terms::DEFAULT.mode(Mode::DryRun)).forwards(Client, &resent);
}
