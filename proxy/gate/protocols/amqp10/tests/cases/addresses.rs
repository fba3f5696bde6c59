//! A message that names its own destination passes only if it fits the limit of each address in its sections.

use std::sync::Arc;

use policy::{ByteSize, Limit, Mode, Policy, PolicySpec, limit_spec};

use super::*;
use crate::contract::Side::{Broker, Client};
use crate::contract::{Ending, Reason};
use crate::protocols::{Opening, PROTOCOLS, Settings};

/// The limits of a site, and the broker and the link behind it.
#[derive(Clone)]
struct Site {
    settings: Arc<Settings>,
    product: &'static str,
    target: Option<&'static str>,
    window: u32,
}

impl Site {
    fn new(default: usize, rules: &[&str]) -> Self {
        Self::with(default, rules, |_, _| {})
    }

    fn with(default: usize, rules: &[&str], change: impl Fn(&mut PolicySpec, &mut usize)) -> Self {
        let limit = |size: usize, rule: &str| Limit::new(ByteSize(size as u64), rule);
        let mut spec = PolicySpec::new(
            limit(default, "--max-message-size"),
            limit(100, "--max-receive-size"),
        );
        let rules = rules.iter().map(|it| limit_spec("--limit", it).unwrap());
        spec.send_rules = rules.collect();
        let mut control_size = 128 << 10;
        change(&mut spec, &mut control_size);
        spec.options.management = Some(limit(control_size, "--max-control-size"));

        let settings = Arc::new(Settings {
            max_control_size: ByteSize(control_size as u64),
            ..Settings::new(Policy::compile(&spec))
        });
        Self {
            settings,
            product: "ActiveMQ",
            target: None,
            window: 1_000,
        }
    }

    /// A connection with that link. The broker takes frames of any size.
    fn open(&self) -> Raw {
        let opening = Opening {
            settings: &self.settings,
            peer: [127, 0, 0, 1].into(),
            server_name: None,
            subject: None,
        };
        let protocol = PROTOCOLS.iter().find(|it| it.name == "amqp10").unwrap();
        let start = Start {
            broker_window: self.window,
            property: Some((Broker, "product", self.product)),
            ..Start::USUAL
        };
        let gate = Harness::new((protocol.open)(&opening, Default::default()));
        let mut raw = Raw::begun(gate, start, None);
        raw.attach(&Attach {
            target: node(self.target),
            ..link("link", OUT, Role::Sender)
        });
        raw
    }

    /// Sends these frames in pieces of this length. Returns whether the broker has got them all.
    fn forwards(&self, frames: &[Vec<u8>], piece: usize) -> bool {
        arrives(&mut self.open(), frames, piece)
    }
}

/// A broker that lacks the last byte has no message. It renews its window after each frame.
fn arrives(raw: &mut Raw, frames: &[Vec<u8>], piece: usize) -> bool {
    let mut received = Vec::new();
    for (sent, frame) in (1..).zip(frames) {
        frame.chunks(piece).for_each(|it| raw.sends(Client, it));
        received.extend(raw.received(Broker));
        if received.ends_with(frame) {
            raw.sends(Broker, &flow(BROKER, window(sent, 1, 0)));
        }
    }
    received == frames.concat()
}

/// The frames of a delivery with these payloads.
fn frames<'a>(payloads: impl IntoIterator<Item = &'a [u8]>) -> Vec<Vec<u8>> {
    let payloads = Vec::from_iter(payloads);
    let frame = |(at, payload): (usize, &&[u8])| {
        let transfer = Transfer {
            more: at + 1 < payloads.len(),
            ..if at == 0 { first(0) } else { next() }
        };
        carries(transfer, payload)
    };
    payloads.iter().enumerate().map(frame).collect()
}

fn properties(to: &str) -> Vec<u8> {
    described(0x73, &[NULL, NULL, &text(to)])
}

/// A list (0xD0) or a map (0xD1) that announces this count.
fn wide(constructor: u8, count: usize, contents: &[u8]) -> Vec<u8> {
    let [size, count] = [contents.len() + 4, count].map(|it| (it as u32).to_be_bytes());
    [&[constructor][..], &size, &count, contents].concat()
}

fn section(code: u8, value: &[u8]) -> Vec<u8> {
    [&[0, 0x53, code], value].concat()
}

fn annotations(value: &[u8]) -> Vec<u8> {
    section(0x72, &wide(0xD1, 2, &[b"\xA3\x01k", value].concat()))
}

/// A binary value of this length.
fn binary(len: usize) -> Vec<u8> {
    data(len + 3).split_off(3)
}

const SECTION_LEN: usize = 40;
const SPECIAL: usize = 2;
const ORDINARY: usize = 3;

/// One section of each kind, all of one length. Two are properties, with the special address and with an ordinary one.
fn sections(special: &str) -> [Vec<u8>; 8] {
    let map = |code| section(code, &compound(0xC1, &[b"\xA1\x01k", &binary(31)]));
    let to = |to: &str| described(0x73, &[&binary(31 - to.len()), NULL, &text(to)]);
    let list = compound(0xC0, &[NULL, &compound(0xC0, &[&binary(30)])]);
    let sections = [
        described(0x70, &[&binary(34)]),
        map(0x72),
        to(special),
        to("queue"),
        map(0x74),
        data(SECTION_LEN),
        section(0x77, &list),
        map(0x78),
    ];
    assert_eq!(sections.each_ref().map(Vec::len), [SECTION_LEN; 8]);
    sections
}

/// Plays each sequence of up to five sections. `site` gets their size and a control size, and `fits` their addresses.
fn play_all_sequences(
    special: &str,
    site: impl Fn(usize, usize) -> Site,
    prepare: fn(&mut Raw),
    fits: fn(&[usize]) -> bool,
) {
    let sections = sections(special);
    for count in 1..=5 {
        let size = count * SECTION_LEN;
        let [usual, short_head] = [128 << 10, 100].map(|control_size| site(size, control_size));
        let narrow = Site {
            window: 1,
            ..usual.clone()
        };

        for number in 0..8_usize.pow(count as u32) {
            let kinds = Vec::from_iter((0..count).map(|at| number >> (3 * at) & 7));
            let payload = Vec::from_iter(kinds.iter().flat_map(|&kind| &sections[kind]).copied());
            let forwards = |site: &Site, frames: Vec<Vec<u8>>| {
                let mut raw = site.open();
                prepare(&mut raw);
                let has_arrived = arrives(&mut raw, &frames, usize::MAX);
                raw.gate.finish();
                assert_eq!(raw.refused().len(), usize::from(!has_arrived), "{kinds:?}");
                has_arrived
            };

            // A message whose body begins without properties has the empty address, which is an ordinary one.
            let mut addresses = kinds.clone();
            addresses.retain(|kind| [SPECIAL, ORDINARY].contains(kind));
            if kinds.iter().find(|&&kind| kind >= SPECIAL) != addresses.first()
                || addresses.is_empty()
            {
                addresses.push(ORDINARY);
            }
            let fits = fits(&addresses);
            // A message has at most three sections in front of its properties, so a fourth one is not read.
            let is_read = kinds.iter().take_while(|&&kind| kind < SPECIAL).count() <= 3;
            let has_arrived = forwards(&usual, frames([&payload[..]]));
            assert_eq!(has_arrived, fits && is_read, "{kinds:?}");

            // These may be refused although they fit, because their first address comes too late.
            let is_named_first = kinds[0] >= SPECIAL;
            for (site, frame_len) in [(&narrow, SECTION_LEN), (&narrow, 27), (&short_head, size)] {
                let has_arrived = forwards(site, frames(payload.chunks(frame_len)));
                assert!(fits || !has_arrived, "{kinds:?} in frames of {frame_len}");
                let must_arrive = fits && is_named_first && frame_len >= SECTION_LEN;
                assert!(
                    has_arrived || !must_arrive,
                    "{kinds:?} in frames of {frame_len}"
                );
            }
        }
    }
}

fn are_all_special(addresses: &[usize]) -> bool {
    !addresses.contains(&ORDINARY)
}

#[test]
fn a_higher_limit_applies_only_if_each_section_names_its_address() {
    let site = |size: usize, control_size| {
        let rule = format!("address:roomy={size}");
        Site::with(size - 1, &[&rule], |_, it| *it = control_size)
    };
    play_all_sequences("roomy", site, |_| {}, are_all_special);
}

#[test]
fn a_lower_limit_applies_if_any_section_names_its_address() {
    let site = |size: usize, control_size| {
        let rule = format!("address:small={}", size - 1);
        Site::with(size, &[&rule], |_, it| *it = control_size)
    };
    play_all_sequences("small", site, |_| {}, |it| !it.contains(&SPECIAL));
}

#[test]
fn the_limit_of_tokens_applies_only_if_each_section_names_their_address() {
    let site = |size: usize, control_size: usize| {
        Site::with(size - 1, &[], |_, it| *it = control_size.max(size))
    };
    play_all_sequences("$cbs", site, |_| {}, are_all_special);
}

#[test]
fn a_rate_exempts_a_message_only_if_each_section_names_the_address_of_tokens() {
    let site = |_, control_size| Site::with(0, &[], |_, it| *it = control_size);
    play_all_sequences("$cbs", site, |raw| raw.gate.set_rate(0), are_all_special);
}

#[test]
fn a_message_that_loses_its_exemption_is_charged_once() {
    let payload = [
        properties("$cbs"),
        data(5_000),
        properties("queue"),
        data(20),
    ]
    .concat();
    for frame_len in [20, 5_020, payload.len()] {
        let mut raw = Site::new(0, &[]).open();
        raw.gate.set_rate(2);
        assert!(arrives(&mut raw, &frames(payload.chunks(frame_len)), 700));
        raw.sends(Broker, &flow(BROKER, window(1_000, 1_000, 0)));

        let ordinary = |id| carries(first(id), &with_properties(Some("queue"), None, 50));
        raw.passes(Client, &ordinary(1));
        raw.is_kept(Client, &ordinary(2));
    }
}

/// Most messages may have 10,000 bytes, those to `roomy` 1 MiB, and those to `tiny` 16 bytes.
fn mixed_site() -> Site {
    Site::new(10_000, &["address:roomy=1Mi", "address:tiny=16"])
}

#[test]
fn a_well_formed_message_keeps_its_limit_beside_a_tiny_one_however_it_is_cut() {
    let head = [annotations(&binary(300)), properties("roomy")].concat();
    let nested = [properties("tiny"), data(900)].concat();
    let element = section(0x75, &[&b"\xB0\0\0\x03\x92"[..], &nested].concat());
    let entry = [text("key"), compound(0xC0, &[b"\x52\x01", &text("value")])].concat();
    let map = wide(0xD1, 2 * 9_000, &entry.repeat(9_000));
    let footer = section(0x78, &compound(0xC1, &[]));
    let long_id = described(0x73, &[]).into_iter().take(3).chain(wide(
        0xD0,
        3,
        &[binary(20_000), NULL.to_vec(), text("roomy")].concat(),
    ));

    for (format, payload) in [
        (0, [head.clone(), data(300_000), footer].concat()),
        (0, [head.clone(), data(1_000).repeat(200)].concat()),
        (0, [head.clone(), section(0x77, &map)].concat()),
        (0, long_id.chain(data(50_000)).collect()),
        (
            0,
            [
                properties("$cbs"),
                section(0x77, &text(&"t".repeat(40_000))),
            ]
            .concat(),
        ),
        (0x8001_3700, [head, element.repeat(200)].concat()),
    ] {
        for (frame_len, window) in [(payload.len(), 1), (65_000, 1), (65_000, 1_000), (490, 1)] {
            let mut frames = frames(payload.chunks(frame_len));
            let transfer = Transfer {
                message_format: Some(format),
                more: frames.len() > 1,
                ..first(0)
            };
            frames[0] = carries(transfer, &payload[..frame_len.min(payload.len())]);

            for piece in [7, 1_460, usize::MAX] {
                let mut raw = Site {
                    window,
                    ..mixed_site()
                }
                .open();
                let case = format!("{} bytes, frames of {frame_len}", payload.len());
                assert!(arrives(&mut raw, &frames, piece), "{case}");
                assert_eq!(raw.gate.log.reports, [], "{case}");
                assert_eq!(raw.gate.meter.messages[0], [1, 0, 0], "{case}");
            }
        }
    }
}

#[test]
fn a_frame_is_forwarded_while_it_is_searched() {
    let frame = carries(
        first(0),
        &[properties("roomy"), data(1_000).repeat(200)].concat(),
    );
    let mut raw = mixed_site().open();
    raw.sends(Client, &frame[..100_000]);
    assert_eq!(raw.gate.undecided(Client), 0);

    // The broker would take a close for the rest of the frame.
    assert!(!raw.gate.gate.client_left());
    raw.gate.run_steps();
    assert_eq!(raw.received(Broker), &frame[..100_000]);
}

#[test]
fn what_cannot_be_read_has_the_smallest_limit() {
    let roomy = properties("roomy");
    let hidden = [properties("queue"), data(20)].concat();
    let number = described(0x73, &[NULL, NULL, b"\x52\x01"]);
    let too_long = section(
        0x73,
        &wide(0xD0, 3, &[NULL, NULL, &text(&"r".repeat(2_044))].concat()),
    );

    for (format, sections) in [
        (0, vec![annotations(&binary(140_000)), roomy.clone()]),
        (0, vec![number]),
        (0, vec![too_long]),
        (0, vec![roomy.clone(), b"junk".to_vec(), hidden.clone()]),
        (
            0,
            vec![roomy.clone(), described(0x73, &[NULL, NULL, b"\x52\x01"])],
        ),
        // proton-j reads these by their count, and takes the rest for further sections.
        (
            0,
            vec![roomy.clone(), section(0x77, &wide(0xD0, 0, &hidden))],
        ),
        (
            0,
            vec![roomy.clone(), section(0x78, &wide(0xD1, 0, &hidden))],
        ),
        (
            0,
            vec![section(0x70, &wide(0xD0, 0, &hidden)), roomy.clone()],
        ),
        (
            0,
            vec![annotations(&described(0x24, &[&hidden])), roomy.clone()],
        ),
        (0, vec![annotations(BARE_ARRAY), roomy.clone()]),
        (0x468C_0100, vec![roomy]),
    ] {
        let transfer = Transfer {
            message_format: Some(format),
            ..first(0)
        };
        let frame = carries(transfer, &[sections.concat(), data(100)].concat());
        for piece in [1_000, frame.len()] {
            let mut raw = mixed_site().open();
            assert!(!arrives(&mut raw, std::slice::from_ref(&frame), piece));
            let [Report::Refused(refusal)] = &raw.gate.log.reports[..] else {
                panic!("{:?}", raw.gate.log.reports);
            };
            assert_eq!((refusal.limit, &refusal.address), (16, &None));
            assert!(raw.gate.hints()[0].remedy.is_some());
            assert_eq!(raw.gate.gate.ending(), None);
        }

        let with_address = Site {
            target: Some("roomy"),
            ..mixed_site()
        };
        assert!(with_address.forwards(&[frame], usize::MAX));
    }
}

#[test]
fn a_body_that_cannot_be_followed_keeps_its_limit_unless_it_may_have_properties() {
    let deep = (0..70).fold(NULL.to_vec(), |inner, _| wide(0xD0, 1, &inner));
    for odd in [BARE_ARRAY, &deep, &described(0x24, &[NULL])] {
        for (descriptor, passes) in [
            (&b"Ss amqp:properties"[..], true),
            (b"\0\x53\x73", false),
            (b"\0\x80\0\0\0\0\0\0\0\x73", false),
            (b"\0\xA3\x14amqp:properties:list", false),
        ] {
            let body = wide(0xD0, 2, &[odd, &binary(9_000)].concat());
            let payload = [
                &properties("roomy"),
                &section(0x77, &body),
                descriptor,
                &data(9),
            ]
            .concat();
            for piece in [1, 7, 19, 20, 1_000, usize::MAX] {
                let forwards = mixed_site().forwards(&frames([&payload[..]]), piece);
                assert_eq!(forwards, passes, "{} in {piece}", descriptor.escape_ascii());
            }
        }
    }
}

/// Until the broker has named itself, `$cbs` may be an ordinary address with the limit of all others.
#[test]
fn a_namesake_or_an_ambiguous_target_waits_for_the_brokers_open() {
    let to = |address, handle| {
        let target = node(Some(address));
        attach(
            CLIENT,
            &Attach {
                target,
                ..link("x", handle, Role::Sender)
            },
        )
    };
    for (first, second) in [
        (to("$cbs", Handle(5)), to("queue", Handle(6))),
        (Vec::new(), hiding::attach_with(BARE_ARRAY, "$cbs", 0)),
    ] {
        let mut raw = Raw {
            gate: limits::under(&[]),
        };
        raw.passes(
            Client,
            &[hello(None, None), begin(CLIENT, None, 100), first].concat(),
        );
        raw.is_kept(Client, &second);
        assert!(raw.gate.waits(Client));
    }
}

#[test]
fn rabbitmq_and_broker_j_read_an_empty_array_without_a_constructor() {
    let payload = [annotations(BARE_ARRAY), properties("roomy"), data(20_000)].concat();
    for product in ["RabbitMQ", "qpid"] {
        let site = Site {
            product,
            ..mixed_site()
        };
        assert!(site.forwards(&frames([&payload[..]]), usize::MAX));
    }
}

#[test]
fn each_subject_is_an_address_where_rabbitmq_routes_by_it() {
    let subject = |key| described(0x73, &[NULL, NULL, NULL, &text(key)]);
    let site = Site {
        product: "RabbitMQ",
        target: Some("/queue"),
        ..mixed_site()
    };
    for (second, passes) in [("roomy", true), ("queue", false)] {
        let payload = [subject("roomy"), data(20), subject(second), data(20_000)].concat();
        assert_eq!(site.forwards(&frames([&payload[..]]), usize::MAX), passes);
    }
}

/// The second address is behind the awaited part of its frame.
fn deep_address() -> Vec<u8> {
    [
        properties("roomy"),
        data(20_000),
        properties("queue"),
        data(100),
    ]
    .concat()
}

#[test]
fn an_address_deep_in_the_last_frame_ends_the_connection_before_that_frame() {
    let frame = carries(first(0), &deep_address());
    for piece in [1, 1_000, frame.len()] {
        let mut raw = mixed_site().open();
        frame.chunks(piece).for_each(|it| raw.sends(Client, it));

        let received = raw.received(Broker);
        assert!(frame.starts_with(&received) && received.len() < frame.len() - 100);
        assert!(super::frame(&raw.received(Client)).close().is_ok());
        let ending = Some(Ending::by(Client, Reason::Oversize));
        assert_eq!(SIDES.map(|side| raw.gate.ending(side)), [ending; 2]);
        assert_eq!(raw.refused(), [deep_address().len() as u64]);
        assert_eq!(raw.gate.meter.messages[0], [0, 1, 0]);
    }
}

#[test]
fn an_address_deep_in_an_earlier_frame_costs_only_the_link() {
    let mut raw = mixed_site().open();
    let payload = deep_address();
    let [front, back] = &frames(payload.chunks(payload.len() - 10))[..] else {
        panic!("two frames");
    };
    raw.passes(Client, front);
    raw.sends(Client, back);
    assert_is_detached(&raw.received(Broker), CLIENT, OUT);
    assert_eq!(raw.gate.gate.ending(), None);
}

#[test]
fn a_dry_run_reports_a_further_address_and_forwards_every_byte() {
    let site = Site::with(10_000, &["address:roomy=1Mi"], |spec, _| {
        spec.mode = Mode::DryRun
    });
    let payload = deep_address();
    for frame_len in [3_000, 20_100, payload.len()] {
        let mut raw = site.open();
        assert!(arrives(&mut raw, &frames(payload.chunks(frame_len)), 1_000));
        assert_eq!(raw.refused(), [payload.len() as u64]);
        assert_eq!(raw.gate.meter.messages[0], [0, 0, 1]);
    }
}

#[test]
fn a_namesake_or_an_ambiguous_target_has_no_exemption_from_a_rate() {
    let to = |target, handle| Attach {
        target,
        ..link("x", handle, Role::Sender)
    };
    for exempt in [node(Some("$cbs")), Terminus::Coordinator] {
        let mut raw = Site::new(0, &[]).open();
        raw.gate.set_rate(0);
        raw.attach(&to(exempt, Handle(5)));
        raw.passes(Client, &carries(on(Handle(5), first(0)), &data(20)));
        raw.passes(Client, &attach(CLIENT, &to(node(Some("queue")), Handle(6))));
        raw.is_kept(Client, &carries(on(Handle(5), first(1)), &data(20)));

        // The broker may read all of this at once, and open the link with the last address.
        let mut raw = Site::new(0, &[]).open();
        raw.gate.set_rate(0);
        raw.passes(Client, &attach(CLIENT, &to(exempt, Handle(5))));
        raw.passes(Client, &carries(on(Handle(5), first(0)), &data(20)));
        raw.sends(Client, &attach(CLIENT, &to(node(Some("queue")), Handle(6))));
        assert_eq!(
            raw.gate.gate.ending(),
            Some(Ending::by(Client, Reason::Malformed))
        );
    }

    let mut raw = Site {
        target: Some("queue"),
        ..Site::new(0, &[])
    }
    .open();
    raw.gate.set_rate(0);
    raw.sends(Client, &detach(CLIENT, OUT));
    raw.sends(Client, &hiding::attach_with(BARE_ARRAY, "$cbs", 0));
    assert_eq!(
        raw.gate.gate.ending(),
        Some(Ending::by(Client, Reason::Malformed))
    );
}

#[test]
fn a_search_counts_towards_the_memory_of_its_connection() {
    let message = [properties("roomy"), data(100)].concat();
    let mut raw = mixed_site().open();
    raw.gate.set_room(0);
    let mut links = 0;
    while raw.gate.gate.ending().is_none() {
        links += 1;
        let (name, handle) = (links.to_string(), Handle(100 + 20 * links));
        raw.attach(&Attach {
            target: node(None),
            ..link(&name, handle, Role::Sender)
        });
        raw.sends(Client, &carries(on(handle, first(links)), &message));
        raw.received(Broker);
    }
    assert!((250..400).contains(&links), "{links}");
}
