//! Messages over the limit.

use super::*;

const MODES: [OnOversize; 3] = [OnOversize::Reject, OnOversize::Detach, OnOversize::Close];

#[test]
fn a_message_over_the_limit_is_rejected_after_its_last_byte() {
    let mut raw = Raw::start(Start::USUAL);
    raw.passes(Side::Client, &message(0, 100));
    let large = message(1, 101);
    let (front, last) = large.split_at(large.len() - 1);
    raw.is_kept(Side::Client, front);
    assert_eq!(raw.received(Side::Client), NOTHING);
    raw.is_kept(Side::Client, last);
    raw.assert_rejected(1, 101);
    raw.becomes(Side::Client, &message(2, 50), &message(1, 50));
    let expected = [accepted(0, Some(0)), accepted(2, Some(2))].concat();
    raw.becomes(Side::Broker, &accepted(0, Some(1)), &expected);
    assert_eq!(raw.refused(), [101]);
    assert_eq!(raw.gate.meter.messages[0], [2, 1, 0]);
}

#[test]
fn each_direction_has_its_own_limit() {
    let mut raw = Raw::start(Terms {
        limit: 50,
        receive_limit: 0,
        ..Terms::USUAL
    });
    raw.passes(Side::Broker, &brings(first(0), &data(400)));
    raw.is_kept(Side::Client, &message(0, 51));
}

#[test]
fn no_frame_of_a_message_that_announces_too_much_reaches_the_broker() {
    for on_oversize in MODES {
        let mut raw = Raw::start(on_oversize);
        let payload = data(101);
        // The second frame completes the announced size.
        for (transfer, payload) in [
            (more(first(0)), &payload[..6]),
            (more(next()), &payload[6..50]),
            (next(), &payload[50..]),
        ] {
            raw.sends(Side::Client, &carries(transfer, payload));
            for unit in units(&raw.received(Side::Broker)) {
                assert!(frame(unit).transfer().is_err(), "{on_oversize:?}");
            }
        }
        assert_eq!(raw.refused(), [101]);
    }
}

#[test]
fn a_message_larger_than_announced_is_rejected_after_its_end_and_then_detached() {
    // The second format is a batch of Azure's clients.
    for (side, format) in [
        (Side::Client, 0),
        (Side::Client, 0x8001_3700),
        (Side::Broker, 0),
    ] {
        let section = |flags| match side {
            Side::Client => carries(flags, &data(60)),
            Side::Broker => brings(flags, &data(60)),
        };
        let mut raw = Raw::start(Start::USUAL);
        raw.passes(
            side,
            &section(Transfer {
                message_format: Some(format),
                ..more(first(0))
            }),
        );
        raw.is_kept(side, &section(more(next())));
        assert_eq!(raw.received(side), NOTHING);
        raw.sends(side, &section(next()));
        let received = raw.received(side);
        let [outcome, detach] = units(&received)[..] else {
            panic!("{received:02X?}")
        };
        let fate = Fate::read(frame(outcome).disposition().expect("an outcome").state);
        assert_refusal(&fate, 180, 100, side);
        assert!(frame(detach).detach().is_ok());
        assert!(frame(&raw.received(side.other())).detach().is_ok());
        assert_eq!(raw.refused(), [180]);
    }
}

#[test]
fn an_unfinished_message_is_reported_once_with_a_lower_bound() {
    for on_oversize in MODES {
        for waits in [true, false] {
            let mut raw = Raw::start(on_oversize);
            raw.sends(Side::Client, &transfer(more(first(0)), 101));
            if waits {
                raw.gate.tick();
            } else {
                raw.gate.finish();
            }
            raw.sends(Side::Client, &transfer(next(), 10));
            assert_eq!(raw.refused(), [101]);
            assert_eq!(raw.gate.meter.messages[0], [0, 1, 0]);
            assert!(raw.gate.hints()[0].is_lower_bound);
        }
    }
}

#[test]
fn a_refusal_has_the_size_of_all_data_sections() {
    for terms in [Terms::USUAL, Terms::DRY_RUN] {
        let mut raw = Raw::start(terms);
        let section = data(110);
        raw.sends(Side::Client, &carries(more(first(0)), &section[..50]));
        raw.sends(Side::Client, &carries(more(next()), &section[50..]));
        raw.sends(Side::Client, &carries(next(), &data(50)));
        assert_eq!(raw.refused(), [160]);
        assert!(!raw.gate.hints()[0].is_lower_bound);
    }
}

#[test]
fn a_long_head_is_forwarded_before_its_end() {
    let mut raw = Raw::start(Terms {
        max_control_size: 512,
        limit: 1_000,
        ..Terms::USUAL
    });
    // Delivery annotations of 600 bytes.
    let head = [0x00, 0x53, 0x71, 0xD1, 0, 0, 0x02, 0x58];
    raw.passes(Side::Client, &carries(more(first(0)), &head));
}

#[test]
fn an_aborted_message_over_the_limit_has_no_outcome() {
    let mut raw = Raw::start(Start::USUAL);
    let aborts = Transfer {
        aborted: true,
        ..more(next())
    };
    raw.is_kept(Side::Client, &transfer(more(first(0)), 101));
    // Brokers that ignore `aborted` expect further frames while `more` is set.
    raw.is_kept(Side::Client, &transfer(aborts, 5));
    raw.is_kept(Side::Client, &transfer(more(next()), 5));
    raw.becomes(Side::Client, &message(1, 50), &message(0, 50));
    assert_only_flows(&units(&raw.received(Side::Client)));
}

#[test]
fn a_delivery_id_may_not_go_back_after_a_refusal() {
    let mut raw = Raw::start(Start::USUAL);
    raw.is_kept(Side::Client, &message(1, 101));
    raw.assert_rejected(1, 101);
    raw.becomes(Side::Client, &message(1, 10), &close());
}

#[test]
fn a_dry_run_forwards_all_frames_at_once_and_counts_each_message_once() {
    for on_oversize in MODES {
        let mut raw = Raw::start(Terms {
            on_oversize,
            ..Terms::DRY_RUN
        });
        // The ids may have any order.
        for id in [7, 0, 0] {
            raw.passes(Side::Client, &message(id, 10));
        }
        let payload = data(300);
        raw.passes(Side::Client, &carries(more(first(8)), &payload[..4]));
        raw.passes(Side::Client, &carries(more(next()), &payload[4..200]));
        raw.passes(Side::Client, &carries(next(), &payload[200..]));
        assert_eq!(raw.received(Side::Client), NOTHING);
        assert_eq!(raw.gate.meter.messages[0], [3, 0, 1]);
    }
}

#[test]
fn empty_frames_keep_the_broker_connected_while_a_message_is_dropped() {
    let mut raw = Raw::start(Start {
        broker_idle_time_out: Some(60_000),
        ..Start::USUAL
    });
    assert_eq!(raw.gate.next_tick(), None, "no frame is dropped");
    for nth in 0..4 {
        let flags = if nth == 0 { first(0) } else { next() };
        let flags = if nth < 3 { more(flags) } else { flags };
        raw.is_kept(Side::Client, &transfer(flags, 101));
        if nth == 0 {
            assert!(raw.gate.tick(), "the report is due first");
        }
        let after = raw.gate.next_tick().expect("a tick");
        assert!(2 * after.as_secs() < 60, "{after:?}");
        raw.gate.tick();
        let expected = written(encode::empty_frame);
        assert_eq!(raw.received(Side::Broker), expected);
    }
    assert_eq!(raw.gate.next_tick(), None);
}

#[test]
fn a_message_with_a_huge_property_is_refused_at_its_first_frame() {
    // The properties announce more than sizegate ever reads ahead. The second message has a short section before them.
    let properties = [
        &b"\0\x53\x74\xD1"[..],
        &1_000_000_u32.to_be_bytes(),
        &[0; 4],
    ]
    .concat();
    let header = b"\0\x53\x70\xC0\x02\x01\x41";
    for pieces in [
        &[&properties[..]][..],
        &[&header[..5], &header[5..], &properties],
    ] {
        for from in SIDES {
            let mut raw = Raw::start(Start::USUAL);
            let send = if from == Side::Client {
                carries
            } else {
                brings
            };
            for (at, piece) in pieces.iter().enumerate() {
                raw.is_kept(
                    from,
                    &send(more(if at == 0 { first(0) } else { next() }), piece),
                );
            }
            raw.is_kept(from, &send(next(), &[0; 200]));
            let received = raw.received(from);
            assert!(frame(units(&received)[0]).disposition().is_ok());
            assert_only_flows(&units(&received)[1..]);
            raw.becomes(from, &send(first(1), &data(10)), &send(first(0), &data(10)));
        }
    }
}

#[test]
fn no_range_of_outcomes_covers_a_refused_message() {
    let mut raw = Raw::start(Start::USUAL);
    raw.sends(
        Side::Client,
        &[message(0, 10), message(1, 101), message(2, 10)].concat(),
    );
    raw.assert_rejected(1, 101);
    let parts = [0, 2].map(|id| accepted(id, Some(id)));
    raw.becomes(Side::Broker, &accepted(0, Some(1)), &parts.concat());
}
