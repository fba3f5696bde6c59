//! A begin on a channel whose last session is still ending.

use super::*;
use crate::contract::Side::{Broker, Client};

fn own() -> Vec<u8> {
    begin(CLIENT, None, 100)
}

fn answered() -> Vec<u8> {
    begin(CLIENT, Some(CLIENT), 100)
}

#[test]
fn only_for_rabbitmq_4_a_begin_waits_for_the_end_of_the_last_session() {
    for (open, waits) in [
        (hello_of_rabbitmq("4.0.0"), true),
        (hello_of_rabbitmq("3.13.7"), false),
        (hello(None, None), false),
    ] {
        for terms in [Terms::USUAL, Terms::DRY_RUN] {
            let mut raw = Raw::new(terms);
            raw.passes(Client, &hello(None, None));
            raw.passes(Broker, &open);
            let other_channel = begin(Channel(9), None, 100);
            raw.passes(Client, &[own(), end(CLIENT), other_channel].concat());

            let [at_once, later] = if waits {
                [vec![], own()]
            } else {
                [own(), vec![]]
            };
            raw.becomes(Client, &own(), &at_once);
            raw.passes(Broker, &answered());
            assert_eq!(raw.received(Broker), NOTHING);
            raw.passes(Broker, &end(CLIENT));
            assert_eq!(raw.received(Broker), later);
        }
    }
}

#[test]
fn such_a_begin_waits_for_the_open_that_names_the_broker() {
    let mut raw = Raw::new(Terms::USUAL);
    raw.passes(Client, &[hello(None, None), own(), end(CLIENT)].concat());
    raw.is_kept(Client, &own());
    raw.passes(Broker, &hello_of_rabbitmq("3.10.8"));
    assert_eq!(raw.received(Broker), own());
}

#[test]
fn the_close_of_the_broker_ends_the_wait() {
    let mut raw = Raw::new(Terms::USUAL);
    raw.passes(Client, &[hello(None, None), own(), end(CLIENT)].concat());
    raw.passes(Broker, &hello_of_rabbitmq("4.2.5"));
    let last = [own(), close()].concat();
    raw.is_kept(Client, &last);
    raw.passes(Broker, &close());
    assert_eq!(raw.received(Broker), last);
}

#[test]
fn a_delivery_does_not_wait_for_a_flow_that_is_behind_a_waiting_begin() {
    let mut raw = Raw::start(Start {
        client_window: 1,
        property: Some((Broker, "product", "RabbitMQ")),
        ..Start::USUAL
    });
    let next = begin(Channel(9), None, 100);
    raw.passes(Client, &[next.clone(), end(Channel(9))].concat());
    raw.is_kept(Client, &next);
    for id in [0, 1] {
        raw.passes(Broker, &brings(first(id), &data(10)));
    }
}
