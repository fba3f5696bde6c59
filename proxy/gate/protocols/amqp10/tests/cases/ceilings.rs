//! A full frame, and the full tables of a session.

use super::*;
use crate::contract::Side::{Broker, Client};
use crate::protocols::Advertise;

#[test]
fn an_attach_without_room_for_the_limit_is_unchanged_and_advertises_nothing() {
    let terms = Terms {
        advertise: Advertise::Largest,
        ..Terms::USUAL
    };
    let out = link("out", OUT, Role::Sender);
    let answer_with = |name: &str, max_message_size| {
        attach(
            BROKER,
            &Attach {
                name,
                max_message_size,
                ..answer(&out)
            },
        )
    };
    let name = "n".repeat(300);
    let longest = 512 + name.len() - answer_with(&name, Some(LIMIT)).len();
    for (len, advertised) in [(longest, Some(LIMIT)), (longest + 1, None)] {
        let name = &"n".repeat(len);
        let mut raw = Raw::begun(terms.open(), terms.into(), None);
        raw.passes(Client, &attach(CLIENT, &Attach { name, ..out }));
        raw.becomes(
            Broker,
            &answer_with(name, None),
            &answer_with(name, advertised),
        );
        assert_eq!(raw.gate.gate.info().advertised, advertised);
    }
}

#[test]
fn too_many_separate_unsettled_deliveries_close_the_connection() {
    let mut raw = Raw::start(Start {
        broker_window: 100_000,
        ..OnOversize::Close.into()
    });
    // Each gap in the ids begins another stretch.
    for id in 0..65_536 {
        raw.becomes(Client, &message(2 * id, 1), &message(id, 1));
    }
    raw.becomes(Client, &message(200_000, 1), &close());
    let exceeded = raw.gate.gate.info().exceeded;
    assert_eq!(exceeded.map(|it| it.name), Some("unsettled deliveries"));
}

#[test]
fn late_transfers_are_tolerated_on_4096_detached_links() {
    let mut raw = Raw::start(Start {
        broker_window: 100_000,
        ..OnOversize::Detach.into()
    });
    for id in 0..=4_096 {
        let handle = Handle(100 + id);
        raw.attach(&link("short-lived", handle, Role::Sender));
        raw.sends(Client, &transfer(on(handle, first(id)), 101));
        raw.assert_detached(handle);
        raw.is_kept(Client, &detach(CLIENT, handle));
        raw.is_kept(Broker, &detach(BROKER, at_broker(handle)));
    }
    raw.is_kept(Client, &transfer(on(Handle(101), first(4_097)), 1));
    raw.becomes(
        Client,
        &transfer(on(Handle(100), first(4_098)), 1),
        &close(),
    );
}
