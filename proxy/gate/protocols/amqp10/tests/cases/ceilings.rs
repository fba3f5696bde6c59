//! A full frame, and the full tables of a connection.

use super::*;
use crate::contract::Ceiling;
use crate::contract::Side::{Broker, Client};
use crate::protocols::Advertise;
use crate::protocols::amqp10::dynamic_nodes::DynamicNodes;
use crate::protocols::amqp10::link::Link;
use crate::protocols::amqp10::store::MAX_SESSIONS;

/// The ceiling in these tests, because the real one takes gigabytes.
const MAX_LINKS: usize = 1 << 10;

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
fn a_session_remembers_4096_links_that_sizegate_has_detached() {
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
    // The broker is not sent a flow for a link that it no longer has.
    let asks = |handle| flow(CLIENT, credit(Handle(handle), 1, 0, window(0, 100, 4_097)));
    for (handle, forwarded) in [(101, None), (100, Some(Handle(100)))] {
        raw.sends(Client, &asks(handle));
        let received = raw.received(Broker);
        assert_eq!(frame(&received).flow().map(|it| it.handle), Ok(forwarded));
    }
}

#[test]
fn each_side_can_begin_a_session_on_each_of_its_channels_and_no_more() {
    let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
    for (side, used) in [(Client, CLIENT), (Broker, BROKER)] {
        let free = (0..=u16::MAX).map(Channel).filter(|it| *it != used);
        raw.passes(
            side,
            &Vec::from_iter(free.flat_map(|it| begin(it, None, 1))),
        );
    }

    // A session that only one side has ended still counts.
    let again = [end(Channel(0)), begin(Channel(0), None, 1)].concat();
    raw.passes(Client, &again);
    assert_eq!(raw.gate.gate.info().exceeded, None);
    raw.sends(Client, &again);
    let exceeded = raw.gate.gate.info().exceeded;
    assert_eq!(exceeded, Some(Ceiling::new("sessions", MAX_SESSIONS)));
}

#[test]
fn the_last_of_65536_links_has_its_limit_whatever_the_order_of_the_answers() {
    let terms = Terms::with(OnOversize::Detach);
    let mut raw = Raw::begun(terms.open(), terms.into(), None);
    let names = Vec::from_iter((0..65_536).map(|number| number.to_string()));
    let links = (0..).zip(&names);
    let links =
        Vec::from_iter(links.map(|(handle, name)| link(name, Handle(handle), Role::Sender)));
    let attaches = links.iter().flat_map(|it| attach(CLIENT, it));
    raw.passes(Client, &Vec::from_iter(attaches));
    let answers = links
        .iter()
        .rev()
        .flat_map(|it| attach(BROKER, &answer(it)));
    raw.passes(Broker, &Vec::from_iter(answers));

    let last = Handle(65_535);
    raw.sends(Client, &transfer(on(last, first(0)), 101));
    raw.assert_detached(last);
}

/// A session keeps the places of its detached links until it ends.
#[test]
fn the_links_of_all_sessions_share_one_ceiling_until_their_session_ends() {
    let fill = |raw: &mut Raw, channel| {
        raw.passes(Client, &begin(channel, None, 1));
        let handles = (0..MAX_LINKS as u32 / 2).map(Handle);
        let attaches = handles
            .clone()
            .flat_map(|it| attach(channel, &link("l", it, Role::Sender)));
        let detaches = handles.flat_map(|it| detach(channel, it));
        raw.passes(Client, &Vec::from_iter(attaches.chain(detaches)));
    };
    let terms = Terms {
        most_links: MAX_LINKS,
        ..Terms::USUAL
    };
    let mut raw = Raw::begun(terms.open(), Start::USUAL, None);
    let (ended, theirs) = (Channel(10), Channel(20));
    fill(&mut raw, ended);
    raw.passes(
        Broker,
        &[begin(theirs, Some(ended), 1), end(theirs)].concat(),
    );
    raw.passes(Client, &end(ended));
    fill(&mut raw, Channel(11));
    fill(&mut raw, Channel(12));

    raw.becomes(
        Client,
        &attach(CLIENT, &link("l", OUT, Role::Sender)),
        &close(),
    );
    let exceeded = raw.gate.gate.info().exceeded;
    assert_eq!(exceeded, Some(Ceiling::new("links", MAX_LINKS)));
}

/// Lets the client attach links with names of this length, until the gate stops reading. Returns their number.
fn leak(raw: &mut Raw, name_len: usize) -> usize {
    let name = "n".repeat(name_len);
    let mut handles = (100..100_000).map(Handle);
    let is_last = |handle| {
        raw.sends(Client, &attach(CLIENT, &link(&name, handle, Role::Sender)));
        raw.gate.gate.info().exceeded.is_some()
    };
    handles.position(is_last).unwrap_or(usize::MAX)
}

#[test]
fn links_may_grow_as_far_as_the_memory_has_room_and_few_always_fit() {
    for (room, name_len, expected) in [
        (0, 1, 5_100..5_200),
        (10 << 20, 1, 24_000..27_000),
        (10 << 20, 150, 13_000..16_000),
    ] {
        let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
        raw.gate.set_room(room);
        let links = leak(&mut raw, name_len);
        assert!(expected.contains(&links), "{links} of {name_len} in {room}");
        assert_eq!(
            raw.gate.gate.info().exceeded,
            Some(Ceiling::new("links", links))
        );
        assert!(raw.received(Broker).ends_with(&close()));
    }
}

/// Lets the client begin a session on this channel, and attach so many links.
fn fill_session(raw: &mut Raw, channel: u16, links: u32) {
    raw.sends(Client, &begin(Channel(channel), None, 1));
    for handle in (0..links).map(Handle) {
        let link = link("l", handle, Role::Sender);
        raw.sends(Client, &attach(Channel(channel), &link));
    }
}

#[test]
fn the_spare_places_of_many_sessions_need_no_room() {
    let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
    raw.gate.set_room(10 << 20);
    // Each table has just doubled, and 23,000 links fit into one session.
    (10..54).for_each(|channel| fill_session(&mut raw, channel, 520));
    assert_eq!(raw.gate.gate.info().exceeded, None);
    (54..63).for_each(|channel| fill_session(&mut raw, channel, 520));
    assert!(raw.gate.gate.info().exceeded.is_some());
}

/// A session with so many links that it has asked for room.
fn large_session() -> (Raw, Vec<Attach<'static>>) {
    let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
    let links = Vec::from_iter((0..10_000).map(|it| link("l", Handle(it), Role::Sender)));
    links.iter().for_each(|it| raw.attach(it));
    (raw, links)
}

#[test]
fn links_that_come_and_go_need_no_further_room() {
    let (mut raw, links) = large_session();

    raw.gate.set_room(0);
    for link in &links {
        raw.passes(Client, &detach(CLIENT, link.handle));
        raw.passes(Broker, &detach(BROKER, at_broker(link.handle)));
    }
    links.iter().for_each(|it| raw.attach(it));
}

#[test]
fn links_that_move_to_another_session_need_no_further_room() {
    let (mut raw, links) = large_session();

    raw.gate.set_room(0);
    for link in &links {
        raw.passes(Client, &detach(CLIENT, link.handle));
        raw.passes(Broker, &detach(BROKER, at_broker(link.handle)));
    }
    fill_session(&mut raw, 10, 9_900);
    assert_eq!(raw.gate.gate.info().exceeded, None);
}

#[test]
fn the_successor_of_a_large_session_needs_no_further_room() {
    let (mut raw, links) = large_session();

    raw.gate.set_room(0);
    raw.passes(Client, &end(CLIENT));
    raw.passes(Broker, &end(BROKER));
    raw.passes(Client, &begin(CLIENT, None, 1));
    raw.passes(Broker, &begin(BROKER, Some(CLIENT), 1));
    links.iter().for_each(|it| raw.attach(it));
}

#[test]
fn sessions_need_room_too() {
    let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
    raw.gate.set_room(0);
    let begins = (10..5_000).flat_map(|it| begin(Channel(it), None, 1));
    raw.sends(Client, &Vec::from_iter(begins));
    assert_eq!(
        raw.gate.gate.info().exceeded.map(|it| it.name),
        Some("sessions")
    );
}

#[test]
fn a_session_needs_less_room_until_it_has_a_link() {
    for (links, expected) in [(0, 17_000..18_000), (1, 7_000..8_000)] {
        let mut raw = Raw::begun(Terms::USUAL.open(), Start::USUAL, None);
        raw.gate.set_room(10 << 20);
        let is_last = |channel| {
            fill_session(&mut raw, channel, links);
            raw.gate.gate.info().exceeded.is_some()
        };
        let sessions = (10..20_000).position(is_last).unwrap();
        assert!(expected.contains(&sessions), "{sessions} with {links}");
    }
}

#[test]
fn a_dry_run_frees_links_without_room_and_forwards_all_frames() {
    let mut raw = Raw::start(Terms::DRY_RUN);
    raw.passes(Client, &transfer(more(first(0)), 10));
    assert!(raw.gate.gate.consumer_status().is_within_message);

    raw.gate.set_room(0);
    let links = leak(&mut raw, 1);
    assert_eq!(units(&raw.received(Broker)).len(), links + 1);
    raw.passes(Client, &transfer(next(), 10));
    // Only its link has known of that message.
    assert!(!raw.gate.gate.consumer_status().is_within_message);
}

#[test]
fn a_full_table_of_dynamic_nodes_learns_no_further_one() {
    let attached = |role, address: &str, dynamic| {
        let node = || Terminus::Node {
            address: Some(address),
            dynamic,
        };
        let attach = Attach {
            source: node(),
            target: node(),
            ..link("l", OUT, role)
        };
        let mut link = Link::new(Client, &attach);
        link.attach(Client, &attach, None);
        link
    };
    let mut nodes = DynamicNodes::new(MAX_LINKS);
    for number in 0..=MAX_LINKS {
        nodes.learn(&attached(Role::Sender, &number.to_string(), true));
    }

    for (number, is_known) in [(MAX_LINKS - 1, true), (MAX_LINKS, false)] {
        let mut consumer = attached(Role::Receiver, &number.to_string(), false);
        nodes.mark(&mut consumer);
        assert_eq!(consumer.is_dynamic(), is_known, "{number}");
    }
}
