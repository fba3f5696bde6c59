//! What a broker can join into one message is counted as one, under the lowest limit of its parts.

use super::limits::under;
use super::*;
use crate::contract::Side::{Broker, Client};
use crate::contract::{Ending, Reason};

const OTHER: Handle = Handle(5);

/// A session in which `big` has a limit of 200 bytes, and all other addresses of 100.
fn session(broker: &'static str) -> Raw {
    let start = Start {
        property: Some((Broker, "product", broker)),
        ..Start::USUAL
    };
    Raw::begun(under(&["address:big=200"]), start, None)
}

/// A sender with the name that all links here have.
fn to(target: Terminus<'static>, handle: Handle) -> Attach<'static> {
    Attach {
        target,
        ..link("x", handle, Role::Sender)
    }
}

fn big() -> Terminus<'static> {
    node(Some("big"))
}

fn small() -> Terminus<'static> {
    node(Some("small"))
}

fn message_on(handle: Handle, id: u32, size: usize) -> Vec<u8> {
    carries(on(handle, first(id)), &data(size))
}

#[track_caller]
fn assert_malformed(raw: &mut Raw, frame: &[u8]) {
    raw.sends(Client, frame);
    let received = raw.received(Broker);
    assert!(
        super::frame(&received).close().is_ok(),
        "{}",
        line(&received)
    );
    let ending = Ending::by(Client, Reason::Malformed);
    assert_eq!(raw.gate.gate.ending(), Some(ending));
}

#[test]
fn an_unfinished_delivery_cannot_continue_on_another_handle_or_after_a_detach() {
    for is_detached in [false, true] {
        for last in [first(u32::MAX), more(first(u32::MAX))] {
            for has_later in [false, true] {
                let mut raw = session("artemis");
                raw.attach(&to(small(), OUT));
                raw.passes(Client, &transfer(more(first(u32::MAX)), 90));
                if is_detached {
                    raw.passes(Client, &detach(CLIENT, OUT));
                    raw.passes(Broker, &detach(BROKER, OUT_AT_BROKER));
                }
                raw.attach(&to(small(), OTHER));
                if has_later {
                    raw.passes(Client, &message_on(OTHER, 0, 90));
                }
                assert_malformed(&mut raw, &transfer(on(OTHER, last), 90));
            }
        }
    }
}

#[test]
fn a_refusal_cannot_shift_a_new_delivery_onto_the_id_of_an_unfinished_one() {
    let mut raw = session("artemis");
    raw.attach(&to(small(), OUT));
    raw.attach(&to(small(), OTHER));
    raw.passes(Client, &transfer(more(first(5)), 90));
    raw.is_kept(Client, &message_on(Handle(9), 5, 10));
    assert_malformed(&mut raw, &message_on(OTHER, 6, 90));
}

#[test]
fn deliveries_may_interleave_and_rabbitmq_takes_their_ids_in_any_order() {
    for (broker, id) in [("artemis", 6), ("RabbitMQ", 4)] {
        let mut raw = session(broker);
        raw.attach(&to(small(), OUT));
        raw.attach(&to(small(), OTHER));
        raw.passes(Client, &transfer(more(first(5)), 50));
        raw.passes(Client, &message_on(OTHER, id, 100));
        raw.passes(Client, &transfer(first(5), 50));
        raw.passes(Client, &message_on(OTHER, 5, 100));
    }
}

#[test]
fn links_of_one_name_get_the_lowest_of_their_limits() {
    for high in [big(), Terminus::Coordinator] {
        for low in [small(), node(None)] {
            for [earlier, later] in [[high, low], [low, high]] {
                for handle in [OUT, OTHER] {
                    let mut raw = session("artemis");
                    raw.attach(&to(earlier, OUT));
                    raw.passes(Client, &attach(CLIENT, &to(later, OTHER)));
                    raw.passes(Client, &message_on(handle, 0, 100));
                    raw.is_kept(Client, &message_on(handle, 1, 101));
                    assert_eq!(raw.refused(), [101]);
                }
            }
        }
    }
}

#[test]
fn receivers_of_one_name_get_the_lowest_of_their_limits() {
    let mut raw = session("artemis");
    let from = |source, handle| Attach {
        source,
        ..link("x", handle, Role::Receiver)
    };
    raw.attach(&from(big(), IN));
    raw.passes(Broker, &brings(first(0), &data(200)));
    raw.passes(Client, &attach(CLIENT, &from(small(), OTHER)));
    raw.is_kept(Broker, &brings(first(1), &data(101)));
}

#[test]
fn a_link_keeps_its_own_limit_if_the_broker_cannot_confuse_it() {
    for broker in ["RabbitMQ", "qpid"] {
        let mut raw = session(broker);
        raw.attach(&to(small(), OTHER));
        raw.attach(&to(big(), OUT));
        raw.passes(Client, &message(0, 200));
    }

    // The broker has closed the namesake before it answers.
    let mut raw = session("artemis");
    raw.attach(&to(small(), OTHER));
    raw.passes(
        Client,
        &[detach(CLIENT, OTHER), attach(CLIENT, &to(big(), OUT))].concat(),
    );
    raw.passes(Broker, &detach(BROKER, at_broker(OTHER)));
    raw.passes(Broker, &attach(BROKER, &answer(&to(big(), OUT))));
    raw.passes(Client, &message(0, 200));
}

#[test]
fn a_namesake_cannot_take_over_a_message_that_has_passed_a_higher_limit() {
    let capture = attach(CLIENT, &to(small(), OTHER));

    let mut raw = session("artemis");
    raw.attach(&to(big(), OUT));
    raw.passes(Client, &transfer(more(first(0)), 150));
    assert_malformed(&mut raw, &capture);

    // The broker may read all of this at once, and open the link with the last address.
    for closing in [vec![], detach(CLIENT, OUT)] {
        let mut raw = session("artemis");
        let link = attach(CLIENT, &to(big(), OUT));
        raw.passes(Client, &[link, message(0, 150), closing].concat());
        raw.passes(Client, &attach(CLIENT, &to(big(), Handle(6))));
        assert_malformed(&mut raw, &capture);
    }

    let mut raw = session("artemis");
    raw.attach(&to(big(), OUT));
    raw.passes(Client, &[message(0, 150), capture].concat());
}

#[test]
fn links_that_are_used_and_detached_without_an_answer_have_a_ceiling() {
    for (target, is_closed) in [(big(), true), (small(), false)] {
        let mut raw = session("artemis");
        for id in 0..257 {
            assert_eq!(raw.gate.gate.ending(), None);
            let name = id.to_string();
            let link = attach(
                CLIENT,
                &Attach {
                    name: &name,
                    ..to(target, OUT)
                },
            );
            raw.sends(
                Client,
                &[link, message(id, 10), detach(CLIENT, OUT)].concat(),
            );
            raw.sends(Broker, &flow(BROKER, window(id + 1, 100, 0)));
        }
        assert_eq!(raw.gate.gate.info().exceeded.is_some(), is_closed);
    }
}
