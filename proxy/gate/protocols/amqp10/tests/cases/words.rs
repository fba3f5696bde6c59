//! The frames of single cases.

use parsers::amqp10::{Begin, Close, Detach, Disposition, End, Presence};

use super::*;

pub(super) fn written(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut octets = Vec::new();
    write(&mut octets);
    octets
}

/// A protocol header and an open.
pub(super) fn hello(hostname: Option<&str>, idle_time_out: Option<u32>) -> Vec<u8> {
    let mut octets = ProtocolHeader::AMQP.octets().to_vec();
    let open = Open {
        container_id: "c",
        hostname,
        max_frame_size: 512,
        channel_max: Channel(2_000),
        idle_time_out,
    };
    encode::open(&mut octets, &open);
    octets
}

pub(super) fn begin(channel: Channel, remote_channel: Option<Channel>, window: u32) -> Vec<u8> {
    let begin = Begin {
        remote_channel,
        next_outgoing_id: 0,
        incoming_window: window,
        outgoing_window: 1_000,
        handle_max: Handle(u32::MAX),
    };
    written(|out| encode::begin(out, channel, &begin))
}

pub(super) fn node(address: Option<&str>) -> Terminus<'_> {
    Terminus::Node {
        address,
        dynamic: false,
    }
}

/// A link from or to a node with the same name.
pub(super) fn link(name: &str, handle: Handle, role: Role) -> Attach<'_> {
    Attach {
        name,
        handle,
        role,
        snd_settle_mode: SenderSettleMode::Mixed,
        rcv_settle_mode: ReceiverSettleMode::First,
        source: node(Some(name)),
        target: node(Some(name)),
        unsettled: Presence::Absent,
        initial_delivery_count: (role == Role::Sender).then_some(0),
        max_message_size: None,
    }
}

pub(super) fn at_broker(handle: Handle) -> Handle {
    Handle(handle.0 + 10)
}

/// The broker's answer to an attach of the client.
pub(super) fn answer<'a>(client: &Attach<'a>) -> Attach<'a> {
    let role = match client.role {
        Role::Sender => Role::Receiver,
        Role::Receiver => Role::Sender,
    };
    Attach {
        handle: at_broker(client.handle),
        role,
        initial_delivery_count: (role == Role::Sender).then_some(0),
        ..*client
    }
}

pub(super) fn attach(channel: Channel, attach: &Attach<'_>) -> Vec<u8> {
    written(|out| encode::attach(out, channel, attach))
}

pub(super) fn detach(channel: Channel, handle: Handle) -> Vec<u8> {
    let detach = Detach {
        handle,
        closed: true,
        error: None,
    };
    written(|out| encode::detach(out, channel, &detach))
}

pub(super) fn end(channel: Channel) -> Vec<u8> {
    written(|out| encode::end(out, channel, &End { error: None }))
}

pub(super) fn close() -> Vec<u8> {
    written(|out| encode::close(out, &Close { error: None }))
}

pub(super) fn flow(channel: Channel, flow: Flow) -> Vec<u8> {
    written(|out| encode::flow(out, channel, &flow))
}

/// The session fields of a flow.
pub(super) fn window(next_incoming_id: u32, incoming_window: u32, next_outgoing_id: u32) -> Flow {
    Flow {
        next_incoming_id: Some(next_incoming_id),
        incoming_window,
        next_outgoing_id,
        outgoing_window: 1_000,
        ..Flow::default()
    }
}

/// A flow with the fields of a link.
pub(super) fn credit(handle: Handle, delivery_count: u32, link_credit: u32, window: Flow) -> Flow {
    Flow {
        handle: Some(handle),
        delivery_count: Some(delivery_count),
        link_credit: Some(link_credit),
        ..window
    }
}

/// The only frame of a delivery.
pub(super) fn first(id: u32) -> Transfer<'static> {
    Transfer {
        delivery_id: Some(id),
        delivery_tag: Some(b"tag"),
        message_format: Some(0),
        ..next()
    }
}

/// The last frame of a delivery with several frames.
pub(super) fn next() -> Transfer<'static> {
    Transfer {
        handle: OUT,
        delivery_id: None,
        delivery_tag: None,
        message_format: None,
        settled: None,
        more: false,
        rcv_settle_mode: None,
        state: None,
        resume: false,
        aborted: false,
        batchable: false,
        payload_at: 0,
    }
}

/// This frame before further ones.
pub(super) fn more(transfer: Transfer<'_>) -> Transfer<'_> {
    Transfer {
        more: true,
        ..transfer
    }
}

/// This frame with `settled: true`.
pub(super) fn settled(transfer: Transfer<'_>) -> Transfer<'_> {
    Transfer {
        settled: Some(true),
        ..transfer
    }
}

/// This frame on another link.
pub(super) fn on(handle: Handle, transfer: Transfer<'_>) -> Transfer<'_> {
    Transfer { handle, ..transfer }
}

/// A transfer of the client.
pub(super) fn carries(transfer: Transfer<'_>, payload: &[u8]) -> Vec<u8> {
    written(|out| encode::transfer(out, CLIENT, &transfer, payload))
}

/// A transfer of the broker on link `in`.
pub(super) fn brings(transfer: Transfer<'_>, payload: &[u8]) -> Vec<u8> {
    let transfer = on(IN_AT_BROKER, transfer);
    written(|out| encode::transfer(out, BROKER, &transfer, payload))
}

/// A transfer of the client with this payload length. The payload announces no size.
pub(super) fn transfer(transfer: Transfer<'_>, payload_len: usize) -> Vec<u8> {
    carries(transfer, &vec![b'p'; payload_len])
}

/// A delivery of the client in one frame.
pub(super) fn message(id: u32, size: usize) -> Vec<u8> {
    transfer(first(id), size)
}

/// An AMQP 1.0 message of this size, at least 8. The first 8 bytes announce the size.
pub(super) fn data(size: usize) -> Vec<u8> {
    let body = (size as u32 - 8).to_be_bytes();
    let mut octets = [&[0x00, 0x53, 0x75, 0xB0], &body[..]].concat();
    octets.resize(size, b'b');
    octets
}

/// An outcome from the receiver of deliveries.
pub(super) fn outcome(
    channel: Channel,
    fate: &Fate,
    settled: bool,
    first: u32,
    last: Option<u32>,
) -> Vec<u8> {
    let state = fate.octets();
    let disposition = Disposition {
        role: Role::Receiver,
        first,
        last,
        settled,
        state: state.as_deref(),
        batchable: false,
    };
    written(|out| encode::disposition(out, channel, &disposition))
}

/// The broker accepts deliveries of the client.
pub(super) fn accepted(first: u32, last: Option<u32>) -> Vec<u8> {
    outcome(BROKER, &Fate::Accepted, true, first, last)
}

/// A message of this size with properties: message-id, user-id, to, subject.
pub(super) fn with_properties(to: Option<&str>, subject: Option<&str>, size: usize) -> Vec<u8> {
    let mut fields = vec![0x40, 0x40];
    for field in [to, subject] {
        match field {
            Some(field) => encode::string(&mut fields, field),
            None => fields.push(0x40),
        }
    }
    let head = [0x00, 0x53, 0x73, 0xC0, fields.len() as u8 + 1, 4];
    [&head[..], &fields, &data(size - head.len() - fields.len())].concat()
}

pub(super) fn text(text: &str) -> Vec<u8> {
    written(|out| encode::string(out, text))
}

/// A list (0xC0) or a map (0xC1) of these encoded values.
pub(super) fn compound(constructor: u8, values: &[&[u8]]) -> Vec<u8> {
    let all = values.concat();
    [
        &[constructor, all.len() as u8 + 1, values.len() as u8],
        &all[..],
    ]
    .concat()
}

/// A list with this descriptor.
pub(super) fn described(code: u8, fields: &[&[u8]]) -> Vec<u8> {
    [vec![0, 0x53, code], compound(0xC0, fields)].concat()
}

/// A frame with this performative.
pub(super) fn framed(Channel(channel): Channel, body: &[u8]) -> Vec<u8> {
    [
        &[0, 0, 0, body.len() as u8 + 8, 2, 0, 0, channel as u8],
        body,
    ]
    .concat()
}

/// A protocol header, and an open with one property.
pub(super) fn hello_with(key: &str, value: &[u8]) -> Vec<u8> {
    hello_with_all(&[&text(key), value])
}

pub(super) fn hello_of_rabbitmq(version: &str) -> Vec<u8> {
    hello_with_all(&[
        &text("product"),
        &text("RabbitMQ"),
        &text("version"),
        &text(version),
    ])
}

fn hello_with_all(properties: &[&[u8]]) -> Vec<u8> {
    let (container, properties) = (text("c"), compound(0xC1, properties));
    let fields = [&[&container[..]][..], &[NULL; 8], &[&properties]].concat();
    [
        &ProtocolHeader::AMQP.octets()[..],
        &framed(Channel(0), &described(0x10, &fields)),
    ]
    .concat()
}

pub(super) const NULL: &[u8] = &[0x40];
/// Azure's clients write this empty array without a constructor.
pub(super) const BARE_ARRAY: &[u8] = b"\xE0\x01\0";
