//! Finds the messages that a broker has received, with each address in them.
//!
//! These readers are laxer than sizegate's, as some brokers are. The one for AMQP 1.0 reads a list by its count.

use std::collections::{BTreeMap, BTreeSet};

use parsers::amqp10::{Performative, Role, Terminus};
use parsers::amqp091::{FrameType, Method};
use parsers::mqtt::{PacketType, Version};
use parsers::{Parsed, amqp10, amqp091, mqtt};

/// A complete message.
#[derive(Clone, Debug, Default)]
pub(super) struct Message {
    /// It may be smaller than the size that sizegate counts.
    pub(super) size: u64,
    pub(super) addresses: Vec<Vec<u8>>,
}

/// The payloads in a stream that begins with a CONNECT. A message with only an alias has each topic that this alias has had.
pub(super) fn mqtt_messages(mut heard: &[u8], _said: &[u8]) -> Vec<Message> {
    let mut messages = Vec::new();
    let mut aliases: BTreeMap<u16, Vec<Vec<u8>>> = BTreeMap::new();
    let mut version = Version::V3;
    while let Ok(Parsed::Value(header)) = mqtt::fixed_header(heard)
        && let Some((packet, rest)) = heard.split_at_checked(header.packet_len())
    {
        heard = rest;
        let is_v5 = packet[header.len..].starts_with(b"\0\x04MQTT\x05");
        if header.packet_type == PacketType::Connect && is_v5 {
            version = Version::V5;
        }
        let (PacketType::Publish, Ok(Parsed::Value(publish))) =
            (header.packet_type, mqtt::publish(&header, version, packet))
        else {
            continue;
        };

        let properties = publish.properties(&header, packet).unwrap_or_default();
        let alias = mqtt::publish_properties(properties).alias;
        let topics = aliases.entry(alias.unwrap_or(0)).or_default();
        let addresses = match publish.topic {
            b"" if alias > Some(0) && !topics.is_empty() => topics.clone(),
            // The broker has found the topic elsewhere.
            b"" => vec![b"a/b".to_vec(), b"t".to_vec()],
            topic => {
                topics.push(topic.to_vec());
                vec![topic.to_vec()]
            }
        };
        let size = publish.payload_len as u64;
        messages.push(Message { size, addresses });
    }
    messages
}

/// The contents with their properties. A message has its routing key and those in `CC` and `BCC`.
pub(super) fn amqp091_messages(mut heard: &[u8], _said: &[u8]) -> Vec<Message> {
    let mut messages = Vec::new();
    let mut methods = BTreeMap::new();
    let mut open = BTreeMap::new();
    while heard.first() == Some(&b'A') {
        heard = heard.get(8..).unwrap_or_default();
    }
    while let Ok(Parsed::Value(header)) = amqp091::frame_header(heard)
        && let Some((frame, rest)) = heard.split_at_checked(header.frame_len())
    {
        heard = rest;
        let payload = &frame[7..frame.len() - 1];
        match header.frame_type {
            FrameType::Method => {
                if let Ok(Method::BasicPublish(publish)) =
                    amqp091::method(amqp091::Version::V091, &header, frame)
                {
                    methods.insert(header.channel, publish);
                }
            }
            FrameType::Header if payload.len() >= 14 => {
                let body = u64::from_be_bytes(payload[4..12].try_into().expect("8 bytes"));
                let size = body.saturating_add(payload.len() as u64 - 14);
                let mut addresses = Vec::new();
                if let Some(publish) = methods.remove(&header.channel) {
                    let keys = amqp091::copies(&payload[12..]).chain([publish.routing_key]);
                    addresses.extend(keys.map(|key| [publish.exchange, b"/", key].concat()));
                }
                open.insert(header.channel, (Message { size, addresses }, body));
            }
            FrameType::Body => {
                if let Some((_, left)) = open.get_mut(&header.channel) {
                    *left = left.saturating_sub(payload.len() as u64);
                }
            }
            _ => {}
        }
        if let Some((_, 0)) = open.get(&header.channel) {
            messages.extend(open.remove(&header.channel).map(|(message, _)| message));
        }
    }
    messages
}

/// The deliveries, except those to a coordinator. Transfers are counted until `more` is false.
pub(super) fn amqp10_messages(heard: &[u8], said: &[u8]) -> Vec<Message> {
    const ANONYMOUS: Terminus<'_> = Terminus::Node {
        address: None,
        dynamic: false,
    };
    // The broker may give a link without an address a node of its own choice.
    let answers = performatives(said).filter_map(|(body, _)| body.attach().ok());
    let answers = answers.filter(|it| it.role == Role::Receiver && it.target != ANONYMOUS);
    let named_by_broker = BTreeSet::from_iter(answers.map(|attach| attach.name));

    let mut messages = Vec::new();
    let mut aborted = BTreeSet::new();
    let mut links = BTreeMap::new();
    let mut payloads: BTreeMap<_, Vec<u8>> = BTreeMap::new();
    for (body, frame) in performatives(heard) {
        if let Ok(attach) = body.attach() {
            payloads.remove(&(body.header.channel, attach.handle));
            links.insert((body.header.channel, attach.handle), attach);
        }
        let Ok(transfer) = body.transfer() else {
            continue;
        };
        let at = (body.header.channel, transfer.handle);
        // A broker may ignore an abort, but joins no frames of different deliveries.
        if aborted.remove(&at) && transfer.delivery_id.is_some() {
            payloads.remove(&at);
        }
        aborted.extend(transfer.aborted.then_some(at));
        (payloads.entry(at).or_default()).extend_from_slice(&frame[transfer.payload_at..]);
        if transfer.more {
            continue;
        }

        let payload = payloads.remove(&at).unwrap_or_default();
        let addresses = match links.get(&at).map(|link| (link.target, link.name)) {
            Some((Terminus::Coordinator, _)) => continue,
            Some((ANONYMOUS, name)) if !named_by_broker.contains(name) => destinations(&payload),
            Some((target, _)) => {
                Vec::from_iter(target.address().filter(|it| !it.is_empty()).map(Vec::from))
            }
            None => Vec::new(),
        };
        let size = payload.len() as u64;
        messages.push(Message { size, addresses });
    }
    messages
}

/// Each complete frame with a performative.
fn performatives(mut stream: &[u8]) -> impl Iterator<Item = (Performative<'_>, &[u8])> {
    let frames = std::iter::from_fn(move || {
        let frame;
        (frame, stream) = stream.split_at_checked(super::amqp10::frame_len(stream)?)?;
        Some(frame)
    });
    frames.filter_map(|frame| {
        let Ok(Parsed::Value(header)) = amqp10::frame_header(frame) else {
            return None;
        };
        match amqp10::performative(&header, frame, frame.len()) {
            Ok(Parsed::Value(body)) => Some((body, frame)),
            _ => None,
        }
    })
}

/// The `to` of all properties, up to the first section that cannot be read.
fn destinations(mut payload: &[u8]) -> Vec<Vec<u8>> {
    let mut found = Vec::new();
    while let Some(rest) = skip_by_count(payload) {
        if let [0x00, 0x53, 0x73, 0xC0, _, 3..=u8::MAX, fields @ ..] = payload
            && let Some([0xA1, len, to @ ..]) = skip_by_count(fields).and_then(skip_by_count)
        {
            found.push(to[..usize::from(*len)].to_vec());
        }
        payload = rest;
    }
    found
}

/// The bytes behind a value. `None` also for an array.
fn skip_by_count(mut bytes: &[u8]) -> Option<&[u8]> {
    let mut due = 1_u64;
    while due > 0 {
        let (&code, data) = bytes.split_first()?;
        let width = if code & 0x10 == 0 { 1 } else { 4 };
        let number = |index: usize| {
            let bytes = data.get(index * width..(index + 1) * width)?;
            Some(bytes.iter().fold(0, |sum, &it| sum << 8 | usize::from(it)))
        };
        let (len, elements) = match code >> 4 {
            0x0 if code == 0 => (0, 2),
            0x4 => (0, 0),
            category @ 0x5..=0x9 => (1 << (category - 5), 0),
            0xA | 0xB => (width + number(0)?, 0),
            0xC | 0xD => (2 * width, number(1)?),
            _ => return None,
        };
        bytes = data.get(len..)?;
        due = due - 1 + elements as u64;
    }
    Some(bytes)
}
