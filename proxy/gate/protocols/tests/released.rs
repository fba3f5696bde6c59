//! The released `Gate` reports messages in the meter, and answers for the hints of a refusal by index.

use parsers::amqp091::{self, ConnectionOpen, Tune, encode};

use super::*;
use crate::contract::{
    Direction, Gate, Hints, LargeMessage, Meter, MissedAnswer, Recorder, Refusal, Remedy, Step,
};
use crate::internal::{JudgedMessage, Observer};
use crate::protocols::PROTOCOLS;

fn open(protocol: &str) -> Box<dyn Gate> {
    let protocol = PROTOCOLS.iter().find(|known| known.name == protocol);
    (protocol.unwrap().open)(&Terms::DEFAULT.opening(&Terms::DEFAULT.settings()))
}

/// Carries out all steps for these bytes.
fn feed(gate: &mut dyn Gate, from: Side, mut input: &[u8], meter: &mut Meter) {
    while !input.is_empty() {
        match gate.step(from, input, meter, &mut Vec::new()) {
            Step::Forward(len) | Step::Withhold(len) => input = &input[len as usize..],
            step => assert_eq!(step, Step::Inject),
        }
    }
}

fn only_refusal(meter: &Meter) -> &Refusal {
    match &meter.reports[..] {
        [Report::Refused(refusal)] => refusal,
        reports => panic!("{reports:?}"),
    }
}

/// An AMQP 1.0 connection on which the client sends to a target with this descriptor.
fn attached(target: u8) -> Box<dyn Gate> {
    let mut gate = open("amqp10");
    let hello = [AMQP10_HEADER, &frame(b"\0\x53\x10\xC0\x04\x01\xA1\x01c")].concat();
    let attach = [
        &b"\0\x53\x12\xC0\x0D\x07\xA1\x01l\x43\x42\x40\x40\x40\0\x53"[..],
        &[target, 0x45],
    ];
    for (from, bytes) in [
        (Side::Client, hello.clone()),
        (Side::Broker, hello),
        (
            Side::Client,
            frame(b"\0\x53\x11\xC0\x07\x04\x40\x43\x52\x09\x52\x09"),
        ),
        (Side::Client, frame(&attach.concat())),
    ] {
        feed(&mut *gate, from, &bytes, &mut Meter::default());
    }
    gate
}

#[test]
fn faults_are_reported_in_the_meter_of_their_step() {
    for (frame, is_long) in [
        (&b"\0\0\0\x01\x02\0\0\0"[..], false),
        (b"\0\x70\0\0\x02\0\0\0\0\x53\x13\x45", true),
    ] {
        let (mut gate, meter) = (attached(NODE), &mut Meter::default());
        gate.step(Side::Client, frame, meter, &mut Vec::new());
        match (&meter.reports[..], is_long) {
            ([Report::Malformed { side, .. }], false)
            | (
                [
                    Report::ControlOversize {
                        side,
                        size: 0x70_0000,
                        ..
                    },
                ],
                true,
            ) => assert_eq!(*side, Side::Client),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn the_released_list_has_all_protocols() {
    let all = crate::internal::ALL_PROTOCOLS.iter();
    assert_eq!(
        Vec::from_iter(PROTOCOLS.iter().map(|it| (it.name, it.metrics.len()))),
        Vec::from_iter(all.map(|it| (it.name, it.metrics.len())))
    );
}

const NODE: u8 = 0x29;
const COORDINATOR: u8 = 0x30;

#[test]
fn the_hints_of_a_refusal_belong_to_its_index_in_the_latest_meter() {
    let mut gate = open("amqp091");
    let (tune, open) = (Tune::default(), ConnectionOpen { virtual_host: b"/" });
    for (from, bytes) in [
        (Side::Client, b"AMQP\0\0\x09\x01".to_vec()),
        (
            Side::Broker,
            written(|out| encode::connection_start(out, "PLAIN", "en")),
        ),
        (Side::Client, login("amqp091", "alice")),
        (
            Side::Broker,
            written(|out| encode::connection_tune(out, &tune)),
        ),
        (
            Side::Client,
            written(|out| encode::connection_tune_ok(out, &tune)),
        ),
        (
            Side::Client,
            written(|out| encode::connection_open(out, &open)),
        ),
        (Side::Broker, written(encode::connection_open_ok)),
        (
            Side::Client,
            written(|out| encode::channel_open(out, amqp091::Channel(1))),
        ),
    ] {
        feed(&mut *gate, from, &bytes, &mut Meter::default());
    }
    assert!(gate.is_accepted());
    for count in [2, 1] {
        let (mut meter, large) = (Meter::default(), message("amqp091", Side::Client, 0, 200));
        feed(&mut *gate, Side::Client, &large.repeat(count), &mut meter);
        let Some(Report::Refused(refusal)) = meter.reports.last() else {
            panic!("no refusal");
        };
        let missed = [count - 1, count].map(|index| gate.missed_answer(index, refusal));
        assert_eq!(missed, [Some(MissedAnswer::Returned), None]);
    }
    // Only its content type lifts this message over the limit.
    let (meter, full) = (&mut Meter::default(), wire::amqp091::Message::on(1, 100));
    let frames = [
        full.publish(),
        full.header_with(b"\x80\0\x04text"),
        full.body_in(100),
    ];
    feed(&mut *gate, Side::Client, &frames.concat(), meter);
    assert_eq!(gate.remedy(0, only_refusal(meter)), Some(Remedy::CountBody));
}

#[test]
fn an_allowed_message_is_reported_from_the_size_that_the_meter_asks_for() {
    let mut gate = open("mqtt");
    let mut meter = Meter {
        noted_from: [50, 0],
        ..Meter::default()
    };
    feed(
        &mut *gate,
        Side::Client,
        &login("mqtt", "alice"),
        &mut meter,
    );
    feed(&mut *gate, Side::Broker, b"\x20\x03\0\0\0", &mut meter);
    for size in [49, 50, 101] {
        let publish = packet(0x30, &[b"\0\x01t", &vec![0; size - 5][..]].concat());
        feed(&mut *gate, Side::Client, &publish, &mut meter);
    }
    let [
        Report::Large(LargeMessage {
            size: 50, address, ..
        }),
        Report::Refused(_),
    ] = &meter.reports[..]
    else {
        panic!("{:?}", meter.reports);
    };
    assert_eq!((address.as_str(), meter.noted_from), ("t", [50, 0]));
}

#[test]
fn a_released_gate_is_paced_and_drained_as_before() {
    use crate::contract::{FrameKind, FrameRole, LoginOutcome, Notice, Outline, Standing};
    let (mut gate, meter) = (open("mqtt"), &mut Meter::default());
    gate.client_paused();
    feed(
        &mut *gate,
        Side::Client,
        b"\x10\x0E\0\x04MQTT\x05\x02\0\x08\0\0\x01c",
        meter,
    );
    assert_eq!(gate.paced().unwrap().standing(), Standing::Claimed);
    feed(&mut *gate, Side::Broker, b"\x20\x03\0\0\0", meter);
    assert_eq!(gate.take_notice(), None);
    assert_eq!(gate.login_outcome(), Some(LoginOutcome::Accepted));
    let periods = [gate.heartbeat(Side::Client), gate.broker_patience()];
    assert_eq!(periods.map(|it| it.unwrap().as_secs()), [8, 24]);

    let now = std::time::Instant::now();
    assert_eq!(gate.next_tick(now), None);
    let paced = gate.paced().unwrap();
    assert_eq!(paced.identities().0[0].client, Some("c"));
    assert!(paced.takes_over() && paced.token_identities().is_empty());
    assert_eq!(
        paced.outline(b"\x30\x07"),
        Outline::Frame(9, FrameRole::Message)
    );
    assert_eq!(paced.frame_kind(b"\xE0\0"), Some((2, FrameKind::Close)));
    paced.message_waits();
    assert!(gate.next_tick(now).is_some());

    feed(
        &mut *gate,
        Side::Broker,
        b"\xE0\x08\x9C\x06\x1C\0\x03b:1",
        meter,
    );
    let moved = Notice::OtherAddresses(vec!["b:1".into()]);
    assert_eq!(gate.take_notice().as_deref(), Some(&moved));
    for mut gate in [gate, Box::new(crate::protocols::Opaque::default())] {
        assert_eq!(gate.phase(), Phase::Accepted);
        gate.hang_up();
        assert!(gate.pending(Side::Client));
        let last = gate.step(Side::Client, &[], meter, &mut Vec::new());
        assert_eq!(last, Step::End(Ending::ours(Reason::Drain)));
    }
}

#[test]
fn a_gate_with_only_the_required_methods_forwards_and_knows_nothing() {
    let (gate, now): (&mut dyn Gate, _) = (
        &mut crate::protocols::Opaque::default(),
        std::time::Instant::now(),
    );
    let (meter, from) = (&mut Meter::default(), Side::Client);
    gate.client_paused();
    gate.client_stalled();
    gate.refresh(meter);
    gate.tick(now);
    assert_eq!(
        gate.step(from, b"abc", meter, &mut Vec::new()),
        Step::Forward(3)
    );
    assert!(gate.is_accepted() && !gate.client_left() && !gate.is_done_with_client());
    assert!(gate.paced().is_none() && gate.limits().is_none() && gate.identity().user.is_none());
    assert!(gate.advertised().is_none() && gate.library().is_none() && gate.exceeded().is_none());
    assert!(gate.login_outcome().is_none() && gate.next_tick(now).is_none());
    assert_eq!([gate.heartbeat(from), gate.broker_patience()], [None; 2]);
    assert_eq!(
        [
            gate.drop_unseen(from, 0),
            gate.refused_ahead(from),
            gate.lost_of(from, b"a", 1)
        ],
        [0; 3]
    );
    assert_eq!(gate.discard(from, None, b"abc"), 3);
    gate.ended(Ending::ours(Reason::Drain));
    gate.finish(meter);
    assert!(gate.take_notice().is_none() && meter.reports.is_empty());
}

#[test]
fn an_unfinished_refusal_is_reported_at_the_end_as_a_lower_bound() {
    let (mut gate, meter) = (attached(NODE), &mut Meter::default());
    let with_more = b"\0\x53\x14\xC0\x08\x06\x43\x43\xA0\0\x43\x42\x41";
    feed(
        &mut *gate,
        Side::Client,
        &frame(&[&with_more[..], &[b'p'; 120]].concat()),
        meter,
    );
    assert!(meter.reports.is_empty());
    gate.finish(meter);
    assert_eq!(only_refusal(meter).size, 120);
    assert_eq!(
        [0, 1].map(|index| gate.is_lower_bound(index)),
        [true, false]
    );
    assert_eq!(gate.into_relay_gate().unwrap().identity().client, Some("c"));
}

#[test]
fn a_request_to_the_coordinator_is_not_reported() {
    let meter = &mut Meter {
        noted_from: [1, 0],
        ..Meter::default()
    };
    feed(
        &mut *attached(COORDINATOR),
        Side::Client,
        &message("amqp10", Side::Client, 0, 10),
        meter,
    );
    assert!(meter.reports.is_empty(), "{:?}", meter.reports);
}

#[test]
fn a_meter_with_enough_reports_asks_only_for_larger_messages() {
    for (direction, size, reports, noted_from) in [
        (Direction::ToClient, 50, 1, [1, 51]),
        (Direction::ToBroker, 50, 33, [51, 1]),
        (Direction::ToBroker, 10_000, 40, [1, 1]),
    ] {
        let mut meter = Meter {
            noted_from: [1, 1],
            ..Meter::default()
        };
        (0..40).for_each(|_| meter.allowed(direction, size, || "t"));
        assert_eq!(
            (meter.reports.len(), meter.noted_from),
            (reports, noted_from)
        );
    }
}

#[test]
fn a_gate_with_only_the_required_methods_has_no_hints_and_shows_no_message() {
    struct Unused;
    impl Observer for Unused {
        fn observe(&mut self, _: &JudgedMessage<'_>, _: &mut Meter) -> u64 {
            panic!("a message was shown")
        }
        fn over_limit(&mut self, refusal: Refusal, _: Hints, _: &mut Meter) {
            panic!("{refusal:?}")
        }
    }
    let mut gate: Box<dyn Gate> = Box::new(crate::protocols::Opaque::default());
    let (meter, observer) = (&mut Meter::default(), &mut Unused);
    let recorder = &mut Recorder::new(meter, observer);
    let step = gate.step_observed(Side::Client, b"abc", recorder, &mut Vec::new());
    assert_eq!(step, Step::Forward(3));
    gate.finish_observed(recorder);

    feed(
        &mut *attached(NODE),
        Side::Client,
        &message("amqp10", Side::Client, 0, 200),
        meter,
    );
    let refusal = only_refusal(meter);
    assert_eq!(
        (gate.missed_answer(0, refusal), gate.remedy(0, refusal)),
        (None, None)
    );
    assert!(!gate.is_lower_bound(0) && gate.into_relay_gate().is_none());
}

#[test]
fn a_paced_gate_with_only_the_required_methods_adds_nothing_to_a_quota() {
    use crate::contract::{Outline, Paced, Standing};
    use crate::policy::{AddressSyntax, Identity};
    struct Minimal;
    impl Paced for Minimal {
        fn outline(&self, _: &[u8]) -> Outline {
            Outline::REST
        }
        fn standing(&self) -> Standing {
            Standing::Unnamed
        }
        fn identities(&self) -> (Vec<Identity<'_>>, AddressSyntax) {
            (Vec::new(), AddressSyntax::Topic)
        }
        fn takes_over(&self) -> bool {
            false
        }
        fn message_waits(&mut self) {}
        fn client_unheard(&mut self) {}
        fn client_held(&mut self) {}
    }
    assert_eq!((Minimal.frame_kind(b"x"), Minimal.uncounted()), (None, 0));
    assert!(Minimal.token_identities().is_empty() && !Minimal.client_turned_away("rule"));
}
