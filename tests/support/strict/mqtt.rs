//! A strict client or broker: it sends only packets that are allowed, and fails at the first packet that it
//! may not be sent.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use parsers::Parsed;
use parsers::mqtt::{PacketType, QoS, Version, fixed_header, publish};
use wire::mqtt::{ack, packet, sized, text};

use crate::Side::{self, Broker, Client};
use crate::payload;

#[derive(Debug)]
pub struct Peer {
    side: Side,
    pub level: u8,
    /// The largest packet that it accepts.
    maximum: usize,
    /// Whether it sends PUBREL after an error too.
    ignores_errors: bool,
    /// The most messages of QoS 1 and 2 without an answer.
    quota: usize,
    pub output: VecDeque<u8>,
    input: Vec<u8>,
    /// The messages without an answer, by packet identifier: the number, and the packet that is due.
    in_flight: BTreeMap<u16, (u32, PacketType)>,
    /// The packet identifiers in the order of sending, for QoS 1 and 2.
    order: [VecDeque<u16>; 2],
    last_id: u16,
    /// Packets that it has to send: PUBACK, PUBREC, PUBREL, PUBCOMP.
    due: [VecDeque<Vec<u8>>; 4],
    aliases_out: BTreeMap<u16, String>,
    aliases_in: BTreeMap<u16, Vec<u8>>,
    /// The received messages of QoS 2 without a PUBREL.
    unreleased: BTreeSet<u16>,
    /// The number and the topic of each received message.
    pub received: Vec<(u32, Vec<u8>)>,
    /// The reason code for each of its own messages.
    pub codes: BTreeMap<u32, u8>,
}

/// A message that a peer has sent.
#[derive(Clone, Debug)]
pub struct Sent {
    pub qos: u8,
    pub topic: String,
    /// The length of its packet, and of the packet with the topic instead of an alias.
    pub len: usize,
    pub len_with_topic: usize,
    /// The size that limits apply to.
    pub size: usize,
}

impl Peer {
    pub fn new(side: Side, level: u8, maximum: usize, quota: usize, ignores_errors: bool) -> Self {
        Self {
            side,
            level,
            maximum,
            ignores_errors,
            quota,
            output: VecDeque::new(),
            input: Vec::new(),
            in_flight: BTreeMap::new(),
            order: Default::default(),
            last_id: 0,
            due: Default::default(),
            aliases_out: BTreeMap::new(),
            aliases_in: BTreeMap::new(),
            unreleased: BTreeSet::new(),
            received: Vec::new(),
            codes: BTreeMap::new(),
        }
    }

    /// Sends a message, unless too many are without an answer (MQTT 5.0 §4.9).
    pub fn publish(
        &mut self,
        number: u32,
        qos: u8,
        topic: &str,
        alias: u16,
        payload_len: usize,
    ) -> Option<Sent> {
        if qos > 0 && self.in_flight.len() >= self.quota {
            return None;
        }
        let alias = Some(alias).filter(|&alias| alias > 0 && self.level == V5);
        let known = alias
            .and_then(|alias| self.aliases_out.get(&alias))
            .cloned();
        let is_known = known.is_some();
        let topic = known.unwrap_or_else(|| topic.to_owned());
        let id = (qos > 0).then(|| self.free_id());
        let payload = numbered_payload(number, payload_len);
        let packet_with = |topic: &str| {
            let id = id.into_iter().flat_map(u16::to_be_bytes);
            let properties = match alias {
                Some(alias) => sized(&[&[0x23][..], &alias.to_be_bytes()].concat()),
                None if self.level == V5 => vec![0],
                None => Vec::new(),
            };
            let body = [&text(topic), &Vec::from_iter(id), &properties, &payload[..]].concat();
            packet(0x30 | qos << 1, &body)
        };
        let sent = packet_with(if is_known { "" } else { &topic });
        let len_with_topic = packet_with(&topic).len();
        // The broker adds the properties, so they do not count.
        let without_properties = 2 + topic.len() + 2 * usize::from(qos > 0) + 4 + payload_len;
        let size = match self.side {
            Client => len_with_topic,
            Broker => packet(0, &vec![0; without_properties]).len(),
        };
        if let Some(alias) = alias {
            self.aliases_out.insert(alias, topic.clone());
        }
        if let Some(id) = id {
            let due = [PacketType::Puback, PacketType::Pubrec][usize::from(qos) - 1];
            self.in_flight.insert(id, (number, due));
            self.order[usize::from(qos) - 1].push_back(id);
        }
        self.output.extend(&sent);
        Some(Sent {
            qos,
            topic,
            len: sent.len(),
            len_with_topic,
            size,
        })
    }

    /// Sends one of the packets that are due, if there is one. A client sends them in order.
    pub fn answer(&mut self, kind: usize, pick: usize) -> bool {
        let mut kinds = (0..4).map(|at| (kind + at) % 4);
        let Some(kind) = kinds.find(|&kind| !self.due[kind].is_empty()) else {
            return false;
        };
        // Both sides send PUBREL in the order of the PUBRECs (MQTT 5.0 §4.6).
        let at = match self.side {
            Broker if kind != 2 => pick % self.due[kind].len(),
            _ => 0,
        };
        self.output
            .extend(self.due[kind].remove(at).expect("one of them"));
        true
    }

    pub fn receive(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
        while let Parsed::Value(header) = fixed_header(&self.input).expect("a packet")
            && header.packet_len() <= self.input.len()
        {
            let packet: Vec<u8> = self.input.drain(..header.packet_len()).collect();
            assert!(
                packet.len() <= self.maximum,
                "{:?} accepts no {} bytes",
                self.side,
                packet.len()
            );
            self.take(&packet);
        }
    }

    /// Whether no packet is incomplete or due.
    pub fn is_at_rest(&self) -> bool {
        self.in_flight.is_empty()
            && self.input.is_empty()
            && self.order.iter().all(VecDeque::is_empty)
            && self.due.iter().all(VecDeque::is_empty)
            && self.unreleased.is_empty()
    }

    /// A free packet identifier. There are few, so that each is soon used again.
    fn free_id(&mut self) -> u16 {
        let ids = (self.last_id..).map(|id| 1 + id % 12);
        let mut free = ids.filter(|id| !self.in_flight.contains_key(id));
        self.last_id = free.next().expect("a free one");
        self.last_id
    }

    fn take(&mut self, packet: &[u8]) {
        let Ok(Parsed::Value(header)) = fixed_header(packet) else {
            panic!("not a packet: {packet:02X?}");
        };
        if header.packet_type == PacketType::Publish {
            return self.take_publish(packet);
        }
        let id = u16::from_be_bytes([packet[2], packet[3]]);
        let code = packet.get(4).copied().unwrap_or(0);
        let error = match header.packet_type {
            PacketType::Puback | PacketType::Pubrec => 0x97,
            _ => 0x92,
        };
        assert!(
            code == 0 || code == error && self.level == V5,
            "{packet:02X?}"
        );
        if header.packet_type == PacketType::Pubrel {
            assert!(self.unreleased.remove(&id), "PUBREL {id} without a message");
            self.due[3].push_back(ack(0x70, id));
            return;
        }
        let in_flight = self.in_flight.remove(&id);
        let (number, due) = in_flight.unwrap_or_else(|| panic!("{packet:02X?} for no message"));
        assert_eq!(due, header.packet_type, "{id}");
        if header.packet_type == PacketType::Pubcomp {
            return;
        }
        let order = &mut self.order[usize::from(header.packet_type == PacketType::Pubrec)];
        let at = order.iter().position(|&it| it == id).expect("one of them");
        // Only clients have to answer in order.
        assert!(self.side == Client || at == 0, "{id} before {order:?}");
        order.remove(at);
        self.codes.insert(number, code);
        if header.packet_type == PacketType::Pubrec && (code == 0 || self.ignores_errors) {
            self.in_flight.insert(id, (number, PacketType::Pubcomp));
            self.due[2].push_back(ack(0x62, id));
        }
    }

    fn take_publish(&mut self, packet: &[u8]) {
        let version = if self.level == V5 {
            Version::V5
        } else {
            Version::V3
        };
        let Ok(Parsed::Value(header)) = fixed_header(packet) else {
            panic!("not a packet: {packet:02X?}");
        };
        let Ok(Parsed::Value(publish)) = publish(&header, version, packet) else {
            panic!("not a PUBLISH: {packet:02X?}");
        };
        let Parsed::Value(alias) = publish.topic_alias(&header, packet) else {
            panic!("no properties: {packet:02X?}");
        };
        let mut topic = publish.topic.to_vec();
        if let Some(alias) = alias {
            match publish.topic {
                [] => topic = self.aliases_in[&alias.get()].clone(),
                _ => _ = self.aliases_in.insert(alias.get(), topic.clone()),
            }
        }
        let payload = &packet[publish.head_len(&header)..];
        let number = u32::from_be_bytes(payload[..4].try_into().expect("4 bytes"));
        let is_intact = payload == numbered_payload(number, payload.len() - 4);
        assert!(is_intact, "the payload of message {number} has changed");
        self.received.push((number, topic));
        match publish.qos {
            QoS::AtMostOnce => {}
            QoS::AtLeastOnce(id) => self.due[0].push_back(ack(0x40, id)),
            QoS::ExactlyOnce(id) => {
                assert!(self.unreleased.insert(id), "{id} is in use");
                self.due[1].push_back(ack(0x50, id));
            }
        }
    }
}

/// The number of a message, and then `len` bytes that depend on it.
fn numbered_payload(number: u32, len: usize) -> Vec<u8> {
    let number = number.to_be_bytes();
    [&number[..], &payload(&number, len)].concat()
}

const V5: u8 = 5;
