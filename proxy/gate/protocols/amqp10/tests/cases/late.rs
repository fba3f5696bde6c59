//! Frames that follow the client's own close, and answers to what it has given up. `impatient` has the random cases.

use super::super::DROPPED;
use super::*;
use crate::contract::Side::{Broker, Client};
use crate::protocols::amqp10::late::MAX_CLOSED_SENDERS;
use crate::protocols::amqp10::session::MAX_GIVEN_UP;

/// The addresses in the lines about settled messages that were dropped.
fn dropped_addresses(raw: &Raw) -> Vec<Option<&str>> {
    let reports = raw.gate.meter.reports.iter();
    Vec::from_iter(reports.map(|report| match report {
        Report::NotAccepted(lost) => lost.address.as_deref(),
        other => panic!("{other:?}"),
    }))
}

#[test]
fn a_late_message_is_logged_with_its_address_after_both_sides_have_closed() {
    let closes = [
        [detach(CLIENT, OUT), detach(BROKER, OUT_AT_BROKER)],
        [end(CLIENT), end(BROKER)],
    ];
    for [close, answer] in closes {
        let mut raw = Raw::start(Start::USUAL);
        raw.passes(Client, &close);
        raw.is_kept(Client, &transfer(settled(first(0)), 10));
        raw.passes(Broker, &answer);
        raw.is_kept(Client, &transfer(settled(more(first(1))), 10));
        raw.is_kept(Client, &transfer(next(), 10));

        assert_eq!(dropped_addresses(&raw), [Some("out"); 2]);
        assert_eq!(raw.received(Client), NOTHING);
    }
}

#[test]
fn a_transfer_that_never_had_a_link_is_dropped_unless_sizegate_only_observes() {
    let mut unknown_channel = message(0, 10);
    unknown_channel[7] = 9;
    let [unknown_handle, of_receiver] = [Handle(9), IN].map(|it| transfer(on(it, first(0)), 10));
    for frame in [unknown_channel, unknown_handle, of_receiver] {
        let mut raw = Raw::start(Start::USUAL);
        raw.is_kept(Client, &frame);
        assert_eq!(raw.gate.meter.own[DROPPED], 1);
        assert_eq!(raw.gate.gate.ending(), None);

        Raw::start(Terms::DRY_RUN).passes(Client, &frame);
    }
}

#[test]
fn the_rest_of_a_delivery_that_began_before_the_detach_takes_no_further_id() {
    let mut raw = Raw::start(Start::USUAL);
    raw.attach(&link("other", Handle(3), Role::Sender));
    raw.passes(Client, &transfer(more(first(0)), 10));
    raw.passes(Client, &detach(CLIENT, OUT));
    raw.is_kept(Client, &transfer(first(0), 10));
    assert_eq!(raw.gate.meter.own[DROPPED], 1);
    raw.passes(Client, &transfer(on(Handle(3), first(1)), 10));
}

#[test]
fn an_attach_without_a_target_is_dropped_only_behind_a_late_transfer() {
    let stray = Attach {
        target: Terminus::Null,
        ..link("out", OUT, Role::Sender)
    };
    for is_late in [true, false] {
        let mut raw = Raw::start(Start::USUAL);
        raw.passes(Client, &detach(CLIENT, OUT));
        if is_late {
            raw.is_kept(Client, &message(0, 10));
        }
        for frame in [attach(CLIENT, &stray), detach(CLIENT, OUT)] {
            raw.becomes(Client, &frame, if is_late { &[] } else { &frame });
        }
        raw.passes(Client, &attach(CLIENT, &link("next", OUT, Role::Sender)));
    }
}

#[test]
fn the_addresses_of_closed_senders_have_a_ceiling() {
    let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
    for handle in (0..=MAX_CLOSED_SENDERS as u32).map(Handle) {
        raw.attach(&link("q", handle, Role::Sender));
        raw.passes(Client, &detach(CLIENT, handle));
    }
    for (id, handle) in [(0, 1), (1, 0)] {
        raw.is_kept(
            Client,
            &transfer(on(Handle(handle), settled(first(id))), 10),
        );
    }
    assert_eq!(dropped_addresses(&raw), [Some("q"), None]);
}

/// Whether a refusal on a link renews its credit under this handle of the broker.
fn renews(raw: &mut Raw, own: Handle, theirs: Handle) -> bool {
    raw.sends(
        Broker,
        &flow(BROKER, credit(theirs, 0, 10, window(0, 100, 0))),
    );
    raw.received(Client);
    raw.is_kept(Client, &transfer(on(own, first(0)), 101));
    let received = raw.received(Client);
    let mut flows = units(&received)
        .into_iter()
        .filter_map(|it| frame(it).flow().ok());
    flows.any(|flow| flow.handle == Some(theirs))
}

#[test]
fn only_the_latest_attaches_that_were_given_up_are_remembered() {
    for (further, is_remembered) in [(MAX_GIVEN_UP - 1, true), (MAX_GIVEN_UP, false)] {
        let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
        for name in (0..=further).map(|number| number.to_string()) {
            raw.passes(Client, &attach(CLIENT, &link(&name, OUT, Role::Sender)));
            raw.passes(Client, &detach(CLIENT, OUT));
        }

        let retry = link("0", OUT, Role::Sender);
        raw.attach(&retry);
        raw.passes(Broker, &detach(BROKER, OUT_AT_BROKER));
        raw.passes(Broker, &attach(BROKER, &answer(&retry)));
        assert_eq!(renews(&mut raw, OUT, OUT_AT_BROKER), is_remembered);
    }
}

#[test]
fn a_retry_keeps_its_own_answer_even_if_the_inherited_link_is_detached_later() {
    let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
    let [given_up, retry] = [Handle(0), OUT].map(|it| link("q", it, Role::Sender));
    raw.passes(Client, &attach(CLIENT, &given_up));
    raw.passes(Client, &detach(CLIENT, given_up.handle));
    raw.passes(Client, &attach(CLIENT, &retry));

    raw.passes(Broker, &attach(BROKER, &answer(&given_up)));
    raw.passes(Broker, &attach(BROKER, &answer(&retry)));
    raw.passes(Broker, &detach(BROKER, at_broker(given_up.handle)));
    assert!(renews(&mut raw, OUT, OUT_AT_BROKER));
}

#[test]
fn an_anonymous_retry_does_not_keep_the_limit_of_an_inherited_answer() {
    let gate = limits::under(&["address:large=1000"]);
    let mut raw = Raw::begun(gate, Start::USUAL, None);
    let given_up = link("large", OUT, Role::Sender);
    let retry = Attach {
        target: node(None),
        ..given_up
    };
    raw.passes(Client, &attach(CLIENT, &given_up));
    raw.passes(Client, &detach(CLIENT, OUT));
    raw.passes(Client, &attach(CLIENT, &retry));

    raw.passes(Broker, &attach(BROKER, &answer(&given_up)));
    raw.passes(Broker, &detach(BROKER, OUT_AT_BROKER));
    raw.passes(Broker, &attach(BROKER, &answer(&retry)));
    raw.is_kept(
        Client,
        &carries(first(0), &with_properties(Some("small"), None, 200)),
    );
    assert_eq!(raw.refused(), [200]);
}
