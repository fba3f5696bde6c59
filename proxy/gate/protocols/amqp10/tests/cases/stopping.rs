//! A shutdown takes back a worker's credit, and holds the close that returns its jobs.

use super::*;
use crate::contract::ShutdownCommand;

fn job(transfer: Transfer<'_>) -> Vec<u8> {
    brings(on(IN_AT_BROKER, transfer), &data(20))
}

/// sizegate's flow for a link with this many deliveries.
fn stop(handle: Handle, deliveries: u32) -> Vec<u8> {
    let stop = credit(handle, deliveries, 0, window(0, 100, 0));
    flow(CLIENT, Flow { echo: true, ..stop })
}

fn echo(link_credit: u32, incoming_window: u32) -> Vec<u8> {
    flow(
        BROKER,
        credit(IN_AT_BROKER, 0, link_credit, window(0, incoming_window, 0)),
    )
}

/// Makes a call of the relay, and returns what the broker is sent.
fn call(raw: &mut Raw, command: ShutdownCommand<'_>) -> Vec<u8> {
    raw.gate.gate.shut_down(command);
    raw.gate.run_steps();
    raw.received(Side::Broker)
}

#[test]
fn all_links_are_stopped_and_the_close_waits_even_if_the_client_leaves() {
    let mut raw = Raw::start(Start::USUAL);
    raw.attach(&Attach {
        snd_settle_mode: SenderSettleMode::Settled,
        ..link("events", Handle(3), Role::Receiver)
    });
    raw.passes(
        Side::Client,
        &flow(CLIENT, credit(Handle(3), 0, 10, window(0, 100, 0))),
    );
    raw.passes(Side::Broker, &job(first(0)));
    assert_eq!(call(&mut raw, ShutdownCommand::WithholdJobs), stop(IN, 1));
    assert_eq!(call(&mut raw, ShutdownCommand::Drain), stop(Handle(3), 0));
    assert!(raw.gate.gate.client_left());
    raw.gate.run_steps();
    assert_eq!(raw.received(Side::Broker), NOTHING);
    raw.is_kept(Side::Broker, &[job(first(1)), echo(8, 100)].concat());
    assert!(raw.gate.gate.consumer_status().may_get_jobs);
    raw.is_kept(Side::Broker, &echo(0, 100));
    assert!(!raw.gate.gate.consumer_status().may_get_jobs);
    assert_eq!(raw.received(Side::Broker), NOTHING);
    assert_eq!(call(&mut raw, ShutdownCommand::ReturnJobs), close());
}

#[test]
fn during_an_upload_only_a_new_window_passes_of_the_flows_of_a_stopped_link() {
    let mut raw = Raw::start(Start::USUAL);
    assert_eq!(call(&mut raw, ShutdownCommand::WithholdJobs), stop(IN, 0));
    raw.is_kept(Side::Broker, &echo(0, 100));
    raw.is_kept(
        Side::Client,
        &flow(CLIENT, credit(IN, 0, 10, window(0, 100, 0))),
    );
    assert!(
        raw.gate.gate.consumer_status().is_worker && !raw.gate.gate.consumer_status().may_get_jobs
    );
    raw.sends(Side::Broker, &echo(0, 200));
    assert_eq!(
        frame(&raw.received(Side::Client)).flow(),
        Ok(window(0, 200, 0))
    );
}

#[test]
fn a_later_receiver_makes_a_worker_and_gets_no_credit() {
    let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
    raw.gate.gate.shut_down(ShutdownCommand::WatchForWorkers);
    assert!(!raw.gate.gate.consumer_status().is_worker);
    raw.attach(&link("in", IN, Role::Receiver));
    raw.is_kept(
        Side::Client,
        &flow(CLIENT, credit(IN, 0, 10, window(0, 100, 0))),
    );
    assert!(
        raw.gate.gate.consumer_status().is_worker && !raw.gate.gate.consumer_status().may_get_jobs
    );
}

#[test]
fn a_client_whose_link_has_ended_or_brings_settled_messages_is_no_worker() {
    for (side, frames) in [
        (Side::Broker, job(settled(first(0)))),
        (Side::Broker, job(more(settled(first(0))))),
        (Side::Broker, detach(BROKER, IN_AT_BROKER)),
        (Side::Client, detach(CLIENT, IN)),
        (Side::Client, end(CLIENT)),
    ] {
        let mut raw = Raw::start(Start::USUAL);
        assert!(raw.gate.gate.consumer_status().is_worker);
        raw.passes(side, &frames);
        assert!(
            !raw.gate.gate.consumer_status().is_worker,
            "{}",
            line(&frames)
        );
    }
}

#[test]
fn a_receiver_of_a_node_that_another_session_has_created_is_no_worker() {
    for (source, is_worker) in [("made-1", false), ("jobs", true)] {
        for attaches_late in [false, true] {
            let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
            let dynamic = |address| Terminus::Node {
                address,
                dynamic: true,
            };
            let creator = Attach {
                target: dynamic(None),
                ..link("creator", OUT, Role::Sender)
            };
            let created = Attach {
                target: dynamic(Some("made-1")),
                ..answer(&creator)
            };
            let other = Channel(0);
            raw.passes(
                Side::Client,
                &[begin(other, None, 9), attach(other, &creator)].concat(),
            );
            raw.passes(
                Side::Broker,
                &[begin(other, Some(other), 9), attach(other, &created)].concat(),
            );
            if attaches_late {
                raw.gate.gate.shut_down(ShutdownCommand::WatchForWorkers);
            }
            raw.attach(&Attach {
                source: node(Some(source)),
                ..link("in", IN, Role::Receiver)
            });
            raw.passes(Side::Broker, &job(first(0)));
            if !attaches_late {
                raw.gate.gate.shut_down(ShutdownCommand::WatchForWorkers);
            }
            assert_eq!(
                raw.gate.gate.consumer_status().is_worker,
                is_worker,
                "{source}"
            );
        }
    }
}

#[test]
fn a_broker_that_closes_the_connection_is_answered_at_once() {
    let mut raw = Raw::start(Start::USUAL);
    call(&mut raw, ShutdownCommand::WithholdJobs);
    call(&mut raw, ShutdownCommand::Drain);
    raw.is_kept(Side::Broker, &close());
    assert_eq!(raw.received(Side::Broker), close());
    assert!(!raw.gate.gate.consumer_status().may_get_jobs);
}

#[test]
fn only_artemis_is_known_to_stop_in_silence() {
    for (product, is_silent) in [
        ("apache-activemq-artemis", true),
        ("RabbitMQ", false),
        ("new", false),
    ] {
        let property = Some((Side::Broker, "product", product));
        let raw = Raw::start(Start {
            property,
            ..Start::USUAL
        });
        assert_eq!(raw.gate.gate.consumer_status().stops_in_silence, is_silent);
    }
}

#[test]
fn an_idle_worker_returns_nothing_unless_a_job_crosses_its_stop() {
    let mut raw = Raw::start(Start::USUAL);
    call(&mut raw, ShutdownCommand::WithholdJobs);
    call(&mut raw, ShutdownCommand::Drain);
    assert!(!raw.gate.gate.consumer_status().may_return_jobs);
    raw.is_kept(Side::Broker, &job(first(0)));
    assert!(raw.gate.gate.consumer_status().may_return_jobs);
}

/// A gate that has not been prepared searches all its links.
#[test]
fn a_link_that_was_idle_when_the_shutdown_began_counts_from_its_next_frame() {
    let replies = Attach {
        source: Terminus::Node {
            address: Some("replies"),
            dynamic: true,
        },
        ..link("replies", IN, Role::Receiver)
    };
    let jobs = link("jobs", Handle(3), Role::Receiver);
    for (side, frames) in [
        (Side::Client, transfer(more(first(0)), 10)),
        (Side::Broker, job(first(0))),
        (Side::Client, attach(CLIENT, &jobs)),
    ] {
        let [prepared, searching] = [true, false].map(|is_prepared| {
            let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
            raw.attach(&link("out", OUT, Role::Sender));
            raw.attach(&replies);
            if is_prepared {
                call(&mut raw, ShutdownCommand::PrepareStatus);
            }
            let status = |raw: &Raw| format!("{:?}", raw.gate.gate.consumer_status());
            let idle = status(&raw);
            raw.passes(side, &frames);
            assert_ne!(status(&raw), idle, "{}", line(&frames));
            status(&raw)
        });
        assert_eq!(prepared, searching);
    }
}
