//! A client that sends a settled result over the limit while it has a job to accept.

use parsers::amqp10::Disposition;

use super::*;
use crate::policy::Action;

fn job(id: u32) -> Vec<u8> {
    brings(on(IN_AT_BROKER, first(id)), &data(20))
}

fn result(id: u32) -> Vec<u8> {
    transfer(settled(first(id)), 101)
}

fn settles(first: u32, last: u32) -> Vec<u8> {
    let disposition = Disposition {
        role: Role::Receiver,
        first,
        last: Some(last),
        settled: true,
        state: None,
        batchable: false,
    };
    written(|out| encode::disposition(out, CLIENT, &disposition))
}

/// A gate that has ended the session because of a result.
fn ended(on_oversize: OnOversize) -> Raw {
    let mut raw = Raw::start(on_oversize);
    raw.passes(Side::Broker, &[job(0), job(1)].concat());
    raw.passes(Side::Client, &settles(0, 0));
    raw.sends(Side::Client, &[result(0), settles(1, 1)].concat());
    for (side, channel) in [(Side::Broker, CLIENT), (Side::Client, BROKER)] {
        let received = raw.received(side);
        assert_eq!(units(&received).len(), 1);
        let frame = frame(&received);
        assert_eq!(frame.header.channel, channel);
        let error = frame.end().expect("an end").error.expect("a reason");
        let text = error.description.unwrap_or_default();
        assert_texts(error.condition, text, None, LIMIT as usize, Side::Client);
    }
    raw
}

#[test]
fn a_worker_cannot_accept_its_job_after_a_refused_settled_result() {
    for on_oversize in [OnOversize::Reject, OnOversize::Detach] {
        let raw = ended(on_oversize);
        let [Report::Refused(refusal)] = &raw.gate.meter.reports[..] else {
            panic!("{:?}", raw.gate.meter.reports);
        };
        assert_eq!(refusal.action, Action::Detach);
    }
}

#[test]
fn a_settled_delivery_is_no_job() {
    let mut raw = Raw::start(OnOversize::Reject);
    raw.passes(
        Side::Broker,
        &brings(on(IN_AT_BROKER, settled(first(0))), &data(20)),
    );
    raw.sends(Side::Client, &result(0));
    let [Report::Refused(refusal)] = &raw.gate.meter.reports[..] else {
        panic!("{:?}", raw.gate.meter.reports);
    };
    assert_eq!(refusal.action, Action::Drop);
}

#[test]
fn all_frames_of_an_ended_session_are_dropped_until_it_is_begun_again() {
    let mut raw = ended(OnOversize::Reject);
    let late = attach(CLIENT, &link("late", Handle(3), Role::Sender));
    let on_late = transfer(on(Handle(3), first(2)), 10);
    raw.is_kept(Side::Client, &[message(1, 10), late, on_late].concat());
    raw.is_kept(Side::Broker, &[job(2), accepted(0, None)].concat());
    raw.is_kept(Side::Client, &end(CLIENT));
    raw.passes(Side::Client, &begin(CLIENT, None, 100));
    raw.is_kept(Side::Broker, &end(BROKER));
    raw.passes(Side::Broker, &begin(BROKER, Some(CLIENT), 100));
    raw.attach(&link("out", OUT, Role::Sender));
    raw.passes(Side::Client, &message(0, 100));
    assert_eq!(raw.gate.meter.own[super::super::DROPPED], 3);
}

#[test]
fn a_session_continues_if_its_jobs_are_settled_or_the_result_gets_an_outcome() {
    let mut raw = Raw::start(OnOversize::Reject);
    // The second job has two frames.
    let halves = [more(first(1)), next()].map(|it| brings(on(IN_AT_BROKER, it), &[0; 9]));
    raw.passes(Side::Broker, &[job(0), halves.concat()].concat());
    raw.is_kept(Side::Client, &message(0, 101));
    raw.assert_rejected(0, 101);
    raw.passes(Side::Client, &settles(0, 1));
    raw.is_kept(Side::Client, &result(1));
    assert_only_flows(&units(&raw.received(Side::Client)));
}

#[test]
fn a_worker_cannot_accept_its_job_while_a_close_waits_for_earlier_outcomes() {
    let mut raw = Raw::start(OnOversize::Close);
    raw.passes(Side::Broker, &job(0));
    raw.passes(Side::Client, &message(0, 100));
    raw.is_kept(Side::Client, &[result(1), settles(0, 0)].concat());
    raw.sends(Side::Broker, &accepted(0, None));
    assert_eq!(raw.received(Side::Broker), close());
}

#[test]
fn the_second_half_of_a_frame_does_not_follow_the_end_of_its_session() {
    let mut raw = Raw::start(Start {
        client_window: 1,
        ..Terms {
            receive_limit: 490,
            ..Terms::USUAL
        }
        .into()
    });
    // After this refusal, the next id is 4 bytes longer.
    let refused = data(491);
    let (front, back) = refused.split_at(480);
    raw.is_kept(
        Side::Broker,
        &[brings(more(first(u32::MAX)), front), brings(next(), back)].concat(),
    );
    let full = vec![b'p'; 512 - message(0, 0).len()];
    raw.sends(Side::Broker, &brings(first(0), &full));
    assert_eq!(units(&raw.received(Side::Client)).len(), 1);
    raw.sends(Side::Client, &result(0));
    raw.sends(Side::Broker, &[end(BROKER), close()].concat());
    let received = raw.received(Side::Client);
    let [ended, closed] = units(&received)[..] else {
        panic!(
            "{:?}",
            Vec::from_iter(units(&received).into_iter().map(line))
        );
    };
    assert!(frame(ended).end().is_ok());
    assert_eq!(closed, close());
}
