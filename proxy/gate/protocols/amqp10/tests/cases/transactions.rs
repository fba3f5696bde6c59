//! Transactions with a refused message, and the link to the coordinator.

use super::*;
use crate::contract::ControlExcess;
use crate::contract::Escalation;
use crate::protocols::amqp10::transactions::MAX_FAILED;
use crate::protocols::tests::support::escalations;

const CONTROL: Handle = Handle(3);
const COMMIT: &[u8] = &[0x42];
const ROLLBACK: &[u8] = &[0x41];

fn with_coordinator(start: impl Into<Start>) -> Raw {
    let mut raw = Raw::start(start);
    raw.attach(&Attach {
        target: Terminus::Coordinator,
        ..link("control", CONTROL, Role::Sender)
    });
    raw
}

/// A transfer in a transaction.
fn within(txn_id: &[u8], flags: Transfer<'_>, size: usize) -> Vec<u8> {
    let state = Fate::Transactional {
        txn_id: txn_id.to_vec(),
        outcome: None,
    }
    .octets();
    transfer(
        Transfer {
            state: state.as_deref(),
            ..flags
        },
        size,
    )
}

/// A discharge with this encoded field `fail`, after a header section.
fn discharge(flags: Transfer<'_>, txn_id: u8, fail: &[u8]) -> Vec<u8> {
    let list = [
        0xC0,
        4 + fail.len() as u8,
        1 + u8::from(!fail.is_empty()),
        0xA0,
        1,
        txn_id,
    ];
    carries(
        on(CONTROL, flags),
        &[b"\0\x53\x70\x45\0\x53\x77\0\x53\x32", &list[..], fail].concat(),
    )
}

/// A gate that has forwarded delivery 0 and refused delivery 1 of transaction `t`.
fn failed(on_oversize: OnOversize, flags: Transfer<'_>) -> Raw {
    let mut raw = with_coordinator(on_oversize);
    raw.passes(Side::Client, &within(b"t", first(0), 10));
    raw.sends(Side::Client, &within(b"t", flags, 101));
    for side in SIDES {
        raw.received(side);
    }
    raw
}

#[test]
fn a_commit_after_a_refusal_rolls_back_and_fails_with_the_reason() {
    let text = "Message size exceeded: 101 bytes, limit 100, set by --max-message-size";
    let fate = Fate::rejected("amqp:transaction:rollback", text);
    for on_oversize in [OnOversize::Reject, OnOversize::Detach, OnOversize::Close] {
        for flags in [first(1), settled(first(1))] {
            for fail in [COMMIT, &[], &[0x40], &[0x56, 0]] {
                let mut raw = failed(on_oversize, flags);
                for byte in discharge(first(2), b't', fail) {
                    raw.sends(Side::Client, &[byte]);
                }
                assert_eq!(
                    raw.received(Side::Broker),
                    discharge(first(1), b't', ROLLBACK)
                );
                raw.becomes(
                    Side::Broker,
                    &accepted(1, None),
                    &outcome(BROKER, &fate, true, 2, None),
                );
            }
        }
    }
}

#[test]
fn the_other_messages_of_a_failed_transaction_are_reported_once() {
    let mut raw = with_coordinator(OnOversize::Reject);
    let messages = [
        (b"t", 10),
        (b"u", 10),
        (b"t", 10),
        (b"t", 101),
        (b"t", 101),
        (b"u", 10),
        (b"t", 10),
    ];
    let reported = (0..).zip(messages).map(|(id, (txn_id, size))| {
        raw.sends(Side::Client, &within(txn_id, first(id), size));
        raw.gate.log.rolled_back
    });
    assert_eq!(Vec::from_iter(reported), [0, 0, 0, 2, 2, 2, 3]);
}

#[test]
fn a_commit_rolls_back_if_one_of_its_messages_has_followed_the_detach() {
    let mut raw = with_coordinator(OnOversize::Reject);
    raw.passes(Side::Client, &detach(CLIENT, OUT));
    raw.is_kept(Side::Client, &within(b"t", first(0), 10));
    let [commit, rollback] =
        [(1, COMMIT), (0, ROLLBACK)].map(|(id, fail)| discharge(first(id), b't', fail));
    raw.becomes(Side::Client, &commit, &rollback);
}

#[test]
fn failed_transactions_without_a_session_have_the_same_ceiling() {
    let mut raw = with_coordinator(OnOversize::Reject);
    raw.passes(Side::Client, &end(CLIENT));
    for id in 0..=MAX_FAILED as u32 {
        raw.is_kept(Side::Client, &within(&id.to_be_bytes(), first(id), 10));
    }
    raw.becomes(Side::Client, &message(2_000, 10), &close());
}

#[test]
fn rollbacks_and_other_transactions_are_not_changed() {
    let mut raw = failed(OnOversize::Reject, first(1));
    for (id, txn_id, fail) in [(2, b'u', COMMIT), (3, b't', ROLLBACK), (4, b't', COMMIT)] {
        raw.becomes(
            Side::Client,
            &discharge(first(id), txn_id, fail),
            &discharge(first(id - 1), txn_id, fail),
        );
        raw.becomes(
            Side::Broker,
            &accepted(id - 1, None),
            &accepted(id, Some(id)),
        );
    }
}

#[test]
fn a_message_that_is_dropped_after_a_detach_fails_its_transaction() {
    let mut raw = failed(OnOversize::Detach, first(1));
    raw.is_kept(Side::Client, &within(b"u", first(2), 10));
    raw.becomes(
        Side::Client,
        &discharge(first(3), b'u', COMMIT),
        &discharge(first(1), b'u', ROLLBACK),
    );
}

#[test]
fn a_commit_that_cannot_be_read_or_answered_closes_the_link_to_the_coordinator() {
    for request in [
        discharge(more(first(2)), b't', COMMIT),
        discharge(settled(first(2)), b't', COMMIT),
        transfer(on(CONTROL, first(2)), 10),
    ] {
        let mut raw = failed(OnOversize::Reject, first(1));
        raw.sends(Side::Client, &request);
        for side in SIDES {
            let received = raw.received(side);
            let error = frame(&received).detach().expect("a detach").error;
            assert_eq!(
                error.expect("a reason").condition,
                "amqp:transaction:rollback"
            );
        }
    }
}

#[test]
fn too_many_failed_transactions_close_the_connection() {
    let mut raw = with_coordinator(Start::USUAL);
    for id in 0..=MAX_FAILED as u32 {
        raw.is_kept(Side::Client, &within(&id.to_be_bytes(), first(id), 101));
    }
    raw.becomes(Side::Client, &message(2_000, 10), &close());
    assert_eq!(
        raw.gate.gate.info().exceeded.map(|it| it.name),
        Some("failed transactions")
    );
}

#[test]
fn a_new_transaction_with_the_id_of_a_failed_one_commits() {
    let mut raw = failed(OnOversize::Reject, first(1));
    let [sent, received] =
        [2, 1].map(|id| carries(on(CONTROL, first(id)), b"\0\x53\x77\0\x53\x31\x45"));
    raw.becomes(Side::Client, &sent, &received);
    let answer = accepted(1, None);
    let mut declared = frame(&answer).disposition().expect("a disposition");
    declared.state = Some(b"\0\x53\x33\xC0\x04\x01\xA0\x01t");
    raw.sends(
        Side::Broker,
        &written(|out| encode::disposition(out, BROKER, &declared)),
    );
    raw.becomes(
        Side::Client,
        &discharge(first(3), b't', COMMIT),
        &discharge(first(2), b't', COMMIT),
    );
}

#[test]
fn a_message_to_the_coordinator_is_control_data() {
    let last = transfer(on(CONTROL, next()), 113);
    for (terms, expected) in [(Terms::USUAL, &close()), (Terms::DRY_RUN, &last)] {
        let mut raw = with_coordinator(Terms {
            max_control_size: 512,
            ..terms
        });
        raw.passes(Side::Client, &transfer(on(CONTROL, more(first(0))), 400));
        raw.becomes(Side::Client, &last, expected);
        assert!(matches!(
            raw.gate.log.reports[..],
            [Report::ControlOversize(ControlExcess { size: 513, .. })]
        ));
    }
}

#[test]
fn the_close_for_a_message_waits_for_the_commit_of_its_transaction() {
    let mut raw = failed(OnOversize::Close, first(1));
    raw.passes(Side::Broker, &accepted(0, None));
    raw.becomes(
        Side::Client,
        &discharge(first(2), b't', COMMIT),
        &discharge(first(1), b't', ROLLBACK),
    );
    raw.sends(Side::Broker, &accepted(1, None));
    assert_eq!(raw.received(Side::Broker), close());
}

#[test]
fn qpid_jms_learns_of_a_rollback_by_another_condition() {
    let property = Some((Side::Client, "product", "QpidJMS"));
    let mut raw = with_coordinator(Start {
        property,
        ..Start::USUAL
    });
    raw.sends(
        Side::Client,
        &[
            within(b"t", first(0), 101),
            discharge(first(1), b't', COMMIT),
        ]
        .concat(),
    );
    raw.received(Side::Client);
    raw.sends(Side::Broker, &accepted(0, None));
    raw.assert_rejected(1, 101);
}

#[test]
fn a_rollback_is_settled_for_a_broker_that_settles_second() {
    let mut raw = failed(OnOversize::Reject, first(1));
    raw.sends(Side::Client, &discharge(first(2), b't', COMMIT));
    raw.received(Side::Broker);
    raw.sends(
        Side::Broker,
        &outcome(BROKER, &Fate::Accepted, false, 1, None),
    );
    let received = raw.received(Side::Broker);
    let answer = frame(&received).disposition().expect("a disposition");
    assert_eq!(
        (answer.role, answer.first, answer.settled),
        (Role::Sender, 1, true)
    );
}

#[test]
fn no_limit_is_advertised_on_the_link_to_the_coordinator() {
    let terms = Terms {
        advertise: crate::protocols::Advertise::Largest,
        ..Terms::USUAL
    };
    let mut raw = Raw::begun(terms.open(), terms.into(), None);
    raw.attach(&Attach {
        target: Terminus::Coordinator,
        ..link("control", CONTROL, Role::Sender)
    });
    assert_eq!(raw.gate.gate.info().advertised, None);
}

#[test]
fn a_transfer_of_the_broker_is_never_taken_for_a_commit() {
    let mut raw = failed(OnOversize::Reject, first(1));
    raw.attach(&Attach {
        source: Terminus::Coordinator,
        ..link("reverse", Handle(4), Role::Receiver)
    });
    let flags = on(at_broker(Handle(4)), first(0));
    raw.passes(
        Side::Broker,
        &written(|out| encode::transfer(out, BROKER, &flags, b"x")),
    );
}

#[test]
fn a_request_to_the_coordinator_is_not_counted_as_a_message() {
    let mut raw = with_coordinator(OnOversize::Reject);
    raw.passes(Side::Client, &within(b"t", first(0), 10));
    raw.passes(Side::Client, &discharge(first(1), b't', COMMIT));
    assert_eq!(raw.gate.meter.messages, [[1, 0, 0], [0; 3]]);
}

#[test]
fn a_refusal_names_why_it_does_more_than_reject() {
    let in_two_parts = [transfer(more(first(0)), 60), transfer(next(), 60)].concat();
    for (on_oversize, frames, cause) in [
        (OnOversize::Reject, transfer(first(0), 101), None),
        (
            OnOversize::Reject,
            within(b"t", first(0), 101),
            Some(Escalation::RollBack),
        ),
        (
            OnOversize::Reject,
            in_two_parts.clone(),
            Some(Escalation::ForwardedInPart),
        ),
        (OnOversize::Detach, in_two_parts, None),
    ] {
        let mut raw = with_coordinator(on_oversize);
        raw.sends(Side::Client, &frames);
        assert_eq!(escalations(&raw.gate), [cause]);
    }
}
