//! Generates AMQP 1.0 conversations.

use parsers::Parsed;
use parsers::amqp10::{
    AmqpError, Attach, Begin, Channel, Close, Descriptor, Detach, Disposition, End, Flow, Handle,
    Open, Outcome, Presence, ProtocolHeader, ReceiverSettleMode, Role, SenderSettleMode, Terminus,
    Transfer, frame_header, performative,
};
use policy::AddressSyntax;

use super::super::encode::amqp10 as encode;

use super::addresses::amqp10_messages;
use super::laws::Dialect;
use super::scene::Scene;
use super::{Script, Side};

/// AMQP 1.0, with and without its SASL layer.
pub(super) const DIALECT: Dialect = Dialect {
    name: "amqp10",
    greet,
    word,
    leaves,
    frame_len: |_, octets| frame_len(octets),
    hurries: |_| false,
    steady,
    unsteady_heartbeat: Some(b"\0\0\0\x08\x02\0\0\0"),
    passes_in_part: false,
    messages: amqp10_messages,
    syntax: AddressSyntax::Node,
    // The performative parser may wait for this many bytes, whatever its ceiling is.
    most_awaited: 1_100,
};

pub(super) fn frame_len(octets: &[u8]) -> Option<usize> {
    match octets.first() {
        Some(b'A') => (octets.len() >= ProtocolHeader::LEN).then_some(ProtocolHeader::LEN),
        _ => match frame_header(octets) {
            Ok(Parsed::Value(header)) => Some(header.frame_len()),
            _ => None,
        },
    }
}

/// Returns all frames except flow and disposition, because the gate also sends its own.
fn steady(mut octets: &[u8]) -> Vec<u8> {
    let mut steady = Vec::new();
    while let Some(len) = frame_len(octets) {
        let (frame, rest) = octets.split_at(len.min(octets.len()));
        if !matches!(frame, [_, _, _, _, _, 0, _, _, 0, 0x53, 0x13 | 0x15, ..]) {
            steady.extend_from_slice(frame);
        }
        octets = rest;
    }
    steady.extend_from_slice(octets);
    steady
}

/// Starts the conversation with the chosen number of handshake steps.
fn greet(scene: &mut Scene, script: &mut Script<'_>) {
    let (how, windows) = (script.octet(), script.octet());
    if how & 0x40 != 0 {
        sasl(scene, how);
    }
    let id = [0, u32::MAX - 1][usize::from(how >> 5 & 1)];
    let window = [100, 1, 2, 4][usize::from(windows & 3)];
    let modes = windows >> 2 & 0xF;
    let steps: [Beginning; 5] = [
        |_, _, _, _, out| out.extend(ProtocolHeader::AMQP.octets()),
        |side, _, _, _, out| open(side, out),
        |side, id, window, _, out| begin(side, Channel(0), id, window, out),
        |side, id, _, modes, out| links(side, id, modes, out),
        |side, id, window, _, out| credit(side, id, window, out),
    ];
    for step in &steps[..usize::from(how & 7).min(steps.len())] {
        for side in super::SIDES {
            scene.says(side, |out| step(side, id, window, modes, out));
            // The steps are sent one by one or pipelined.
            if how & 0x80 == 0 {
                scene.send(side, usize::MAX);
            }
        }
    }
}

/// Appends a handshake step of a peer, given its first transfer-id, its window, and the modes of
/// its links.
type Beginning = fn(Side, u32, u32, u8, &mut Vec<u8>);

fn sasl(scene: &mut Scene, how: u8) {
    for side in super::SIDES {
        scene.says(side, |out| out.extend(ProtocolHeader::SASL.octets()));
    }
    scene.says(Side::Broker, |out| encode::sasl_mechanisms(out, "PLAIN"));
    let mechanism = ["PLAIN", "GSSAPI"][usize::from(how == 0xFF)];
    scene.says(Side::Client, |out| {
        encode::sasl_init(out, mechanism, Some(b"\0alice\0secret"), None);
    });
    scene.send(Side::Client, usize::MAX);
    scene.says(Side::Broker, |out| encode::sasl_outcome(out, 0));
    scene.send(Side::Broker, usize::MAX);
}

/// Appends an open. Either peer may set an idle time-out.
fn open(side: Side, out: &mut Vec<u8>) {
    let open = Open {
        container_id: "client",
        hostname: Some("prod"),
        max_frame_size: 512,
        channel_max: Channel(100),
        idle_time_out: (side == Side::Broker).then_some(10_000),
    };
    encode::open(out, &open);
}

/// Appends a begin. Both peers use the same channel.
fn begin(side: Side, channel: Channel, id: u32, window: u32, out: &mut Vec<u8>) {
    let begin = Begin {
        remote_channel: (side == Side::Broker).then_some(channel),
        next_outgoing_id: id,
        incoming_window: window,
        outgoing_window: 1_000,
        handle_max: Handle(u32::MAX),
    };
    encode::begin(out, channel, &begin);
}

/// Appends the attaches of two links. The client sends on handle 0.
fn links(side: Side, id: u32, modes: u8, out: &mut Vec<u8>) {
    for (name, handle, sender) in [("out", 0, Side::Client), ("in", 1, Side::Broker)] {
        let link = attach(name, handle, side == sender, id, modes);
        encode::attach(out, Channel(0), &link);
    }
}

fn attach(name: &str, handle: u32, is_sender: bool, id: u32, modes: u8) -> Attach<'_> {
    let node = Terminus::Node {
        address: (modes & 8 == 0).then_some("a"),
        dynamic: false,
    };
    Attach {
        name,
        handle: Handle(handle),
        role: [Role::Receiver, Role::Sender][usize::from(is_sender)],
        snd_settle_mode: [
            SenderSettleMode::Mixed,
            SenderSettleMode::Settled,
            SenderSettleMode::Unsettled,
            SenderSettleMode::Mixed,
        ][usize::from(modes & 3)],
        rcv_settle_mode: [ReceiverSettleMode::First, ReceiverSettleMode::Second]
            [usize::from(modes >> 2 & 1)],
        source: node,
        target: node,
        unsettled: Presence::Absent,
        initial_delivery_count: is_sender.then_some(id),
        max_message_size: None,
    }
}

/// Appends credit for the link on which this peer receives.
fn credit(side: Side, id: u32, window: u32, out: &mut Vec<u8>) {
    let flow = Flow {
        next_incoming_id: Some(id),
        incoming_window: window,
        next_outgoing_id: id,
        outgoing_window: 1_000,
        handle: Some(Handle(u32::from(side == Side::Client))),
        delivery_count: Some(id),
        link_credit: Some(20),
        ..Flow::default()
    };
    encode::flow(out, Channel(0), &flow);
}

fn word(side: Side, what: u8, script: &mut Script<'_>, out: &mut Vec<u8>) {
    let channel = Channel(0);
    match what {
        0..0x10 => {
            let handle = Handle(u32::from(side == Side::Broker));
            transfer(what, channel, handle, script, out);
        }
        0x10..0x14 => {
            let channel = Channel(script.number() as u16);
            let handle = Handle(script.number());
            transfer(what, channel, handle, script, out);
        }
        0x14..0x1C => disposition(what, side, channel, script, out),
        0x1C..0x20 => flow(what, script, out),
        0x20 | 0x21 => {
            let detach = Detach {
                handle: Handle(script.number()),
                closed: what == 0x20,
                error: None,
            };
            encode::detach(out, channel, &detach);
        }
        0x22..0x24 => {
            let (handle, is_sender) = (script.number(), script.is());
            let (id, modes) = (script.number(), script.octet());
            let name = script.one_of(&["out", "in", "other", "x"]);
            let link = attach(name, handle, is_sender, id, modes);
            let link = Attach {
                max_message_size: script.perhaps().map(u64::from),
                unsettled: [Presence::Absent, Presence::Present][usize::from(modes >> 4 & 1)],
                target: [link.target, Terminus::Coordinator][usize::from(modes >> 5 & 1)],
                ..link
            };
            encode::attach(out, Channel(u16::from(what & 1)), &link);
        }
        0x24 => begin(
            side,
            Channel(script.number() as u16),
            script.number(),
            10,
            out,
        ),
        0x25 => encode::end(out, Channel(script.number() as u16), &End { error: None }),
        0x26 => encode::close(out, &Close { error: None }),
        0x27 => encode::empty_frame(out),
        0x28 => open(side, out),
        0x29 => out.extend(ProtocolHeader::AMQP.octets()),
        0x2A => encode::sasl_outcome(out, script.octet()),
        0x2B => encode::sasl_init(out, script.one_of(&["PLAIN", "GSSAPI"]), None, None),
        0x2E | 0x2F if side == Side::Client => sections(script, out),
        _ => {
            let extended = usize::from(what & 1) * 4;
            let body = script.octets(40);
            out.extend((8 + extended as u32 + body.len() as u32).to_be_bytes());
            out.extend([2 + (what & 1), script.octet() & 1, 0, 0]);
            out.extend(&[0; 4][..extended]);
            out.extend_from_slice(body);
        }
    }
}

/// Appends a transfer. `what` determines whether more transfers follow, and whether the delivery is
/// settled.
fn transfer(
    what: u8,
    channel: Channel,
    handle: Handle,
    script: &mut Script<'_>,
    out: &mut Vec<u8>,
) {
    let (choice, len) = (script.octet(), usize::from(script.octet()));
    let transacted = [0x00, 0x53, 0x34, 0xC0, 4, 1, 0xA0, 1, b'x'];
    let transfer = Transfer {
        handle,
        delivery_id: (choice & 1 == 0).then(|| script.number()),
        delivery_tag: (choice & 1 == 0).then_some(&b"tag"[..]),
        message_format: (choice & 1 == 0).then_some(0),
        settled: match choice & 6 {
            0 | 2 => Some(what & 4 != 0),
            4 => None,
            _ => Some(true),
        },
        more: what & 1 != 0,
        rcv_settle_mode: (choice & 0x38 == 0x38).then_some(ReceiverSettleMode::Second),
        state: (choice & 0x38 == 0x30).then_some(&transacted),
        resume: choice & 0x78 == 0x28,
        aborted: choice & 0x38 == 0x20,
        batchable: choice & 0x38 == 0x18,
        payload_at: 0,
    };
    let message = [
        MESSAGES[usize::from(what >> 1 & 1 | choice >> 6 & 2)],
        &[b'm'; 256],
    ]
    .concat();
    encode::transfer(out, channel, &transfer, &message[..len]);
}

/// Appends a delivery of up to eight sections in any order, cut into up to four frames.
fn sections(script: &mut Script<'_>, out: &mut Vec<u8>) {
    let (how, id) = (script.octet(), script.number());
    let mut payload = Vec::new();
    for _ in 0..=how & 7 {
        let choice = script.octet();
        match SECTIONS.get(usize::from(choice & 0xF)) {
            Some(section) => payload.extend_from_slice(section),
            None => {
                payload.extend([0x00, 0x53, 0x75, 0xA0, choice & 0xF0]);
                payload.resize(payload.len() + usize::from(choice & 0xF0), b'd');
            }
        }
    }

    let mut rest = &payload[..];
    for frame in 0..=how >> 3 & 3 {
        let more = frame < how >> 3 & 3;
        let len = if more { script.octet().into() } else { 480 };
        let piece;
        (piece, rest) = rest.split_at(len.min(rest.len()));
        let transfer = Transfer {
            handle: Handle(0),
            delivery_id: (frame == 0).then_some(id),
            delivery_tag: (frame == 0).then_some(b"tag"),
            message_format: (frame == 0).then_some(0),
            settled: Some(how & 0x20 != 0),
            more,
            rcv_settle_mode: None,
            state: None,
            resume: false,
            aborted: false,
            batchable: false,
            payload_at: 0,
        };
        encode::transfer(out, Channel(0), &transfer, piece);
    }
}

fn disposition(what: u8, side: Side, channel: Channel, script: &mut Script<'_>, out: &mut Vec<u8>) {
    let mut state = Vec::new();
    match what & 3 {
        0 => encode::state(&mut state, &Outcome::Accepted, None),
        1 => encode::state(&mut state, &Outcome::Rejected(AmqpError::default()), None),
        2 => encode::state(&mut state, &Outcome::Accepted, Some(b"x")),
        // The state is released.
        _ => state.extend([0x00, 0x53, 0x26, 0x45]),
    }
    let first = script.number();
    let choice = script.octet();
    let disposition = Disposition {
        role: [Role::Receiver, Role::Sender][usize::from(choice & 1)],
        first,
        last: (choice & 2 != 0).then(|| first.wrapping_add(script.number())),
        settled: what & 4 == 0,
        state: (choice & 4 == 0).then_some(&state),
        batchable: side == Side::Client && choice & 8 != 0,
    };
    encode::disposition(out, channel, &disposition);
}

fn flow(what: u8, script: &mut Script<'_>, out: &mut Vec<u8>) {
    let handle = (what & 1 == 0).then(|| Handle(script.number()));
    let flow = Flow {
        next_incoming_id: script.perhaps(),
        incoming_window: script.number(),
        next_outgoing_id: script.number(),
        outgoing_window: script.number(),
        handle,
        delivery_count: handle.and_then(|_| script.perhaps()),
        link_credit: handle.and_then(|_| script.perhaps()),
        available: None,
        drain: handle.is_some() && what & 2 != 0 && script.is(),
        echo: script.is(),
    };
    encode::flow(out, Channel(0), &flow);
}

/// Nothing may follow a close (AMQP 1.0 §2.4.3).
fn leaves(_: Side, said: &[u8]) -> bool {
    let mut rest = said;
    loop {
        while rest.starts_with(b"AMQP") {
            rest = rest.get(ProtocolHeader::LEN..).unwrap_or_default();
        }
        let Ok(Parsed::Value(header)) = frame_header(rest) else {
            return false;
        };
        if let Ok(Parsed::Value(body)) = performative(&header, rest, usize::MAX)
            && body.descriptor == Descriptor::Close
        {
            return true;
        }
        rest = rest.get(header.frame_len()..).unwrap_or_default();
    }
}

/// The beginnings of messages: with only a body, with an annotation, with the mark for a presettled
/// message, and with an address.
const MESSAGES: [&[u8]; 4] = [
    b"\x00\x53\x75\xB0\0\0\x01\0",
    b"\x00\x53\x70\xC0\x02\x01\x41\x00\x53\x72\xC1\x06\x02\xA3\x01a\x52\x09\x00\x53\x75\xB0\0\0\x01\0",
    b"\x00\x53\x72\xC1\x1D\x02\xA3\x19x-opt-sizegate-presettled\x41\x00\x53\x75\xB0\0\0\x01\0",
    b"\x00\x53\x73\xC0\x06\x03\x40\x40\xA1\x01a\x00\x53\x75\xB0\0\0\x01\0",
];

/// Whole sections, and the heads of two lists whose size covers the next section although their count does not.
const SECTIONS: [&[u8]; 12] = [
    b"\x00\x53\x73\xC0\x06\x03\x40\x40\xA1\x01a",
    b"\x00\x53\x73\xC0\x06\x03\x40\x40\xA1\x01t",
    b"\x00\x53\x73\xC0\x09\x03\x40\x40\xA1\x04$cbs",
    b"\x00\x53\x73\x45",
    b"\x00\x53\x70\xC0\x02\x01\x41",
    b"\x00\x53\x72\xC1\x06\x02\xA3\x01a\x52\x09",
    b"\x00\x53\x74\xC1\x09\x02\xA1\x01k\xE0\x03\x01\x50\x07",
    b"\x00\x53\x77\xC0\x0A\x02\x00\x53\x24\x45\xC0\x03\x01\x52\x01",
    b"\x00\x53\x78\xC1\x01\x00",
    b"\x00\x53\x77\xE0\x01\x00",
    b"\x00\x53\x77\xC0\x0C\x00",
    b"\x00\x53\x70\xC0\x0C\x00",
];
