//! Two laws for a client of MQTT 5.0 that does not wait for its answers, and resumes its session after each break:
//!
//! 1. If a supported broker accepts a conversation, the order of its packets does not end the connection.
//! 2. An oversized message gets the answer that a patient client would get, and does not reach the broker.
//!
//! One case is an exception. If the connection breaks between paho's PUBREL and its PUBCOMP, the next connection knows
//! nothing of the refusal, and the broker completes the exchange with success. The error in the PUBREC has arrived.

use std::collections::{BTreeMap, VecDeque};

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;

const PUBACK: u8 = 0x40;
const PUBREC: u8 = 0x50;
const PUBREL: u8 = 0x62;
const PUBCOMP: u8 = 0x70;
const SMALL: usize = 50;
const LARGE: usize = 102;

/// When the client sends its PUBREL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Release {
    AfterSuccess,
    /// As paho does.
    AfterAnyPubrec,
    WithPublish,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Publish {
        qos: u8,
        len: usize,
    },
    /// So many packets of a side reach the gate.
    Carry(Side, usize),
    /// The connection breaks within the client's next packet. The next one has this limit.
    Break {
        limit: u64,
        awaits_connack: bool,
    },
}

struct Message {
    qos: u8,
    len: usize,
    /// The code of its PUBACK or PUBREC.
    code: Option<u8>,
    /// Whether the limit was too low for it when that code arrived.
    is_over: bool,
    is_repeated: bool,
}

struct Play {
    gate: TestGate,
    limit: u64,
    release: Release,
    /// The packets of each side that have not reached the gate.
    under_way: [VecDeque<Vec<u8>>; 2],
    /// The client's packets that wait for the CONNACK.
    deferred: Option<Vec<Vec<u8>>>,
    messages: Vec<Message>,
    /// The number of the message that uses each packet identifier of the client.
    in_flight: BTreeMap<u16, usize>,
    /// The client's PUBRELs on this connection that have no PUBCOMP.
    released: Vec<u16>,
    /// The broker takes a further PUBLISH with one of these identifiers for a duplicate.
    held: BTreeMap<u16, usize>,
    delivered: Vec<usize>,
    has_session: bool,
}

impl Play {
    fn new(release: Release, limit: u64) -> Self {
        let mut play = Self {
            gate: new(Terms::DEFAULT),
            limit,
            release,
            under_way: Default::default(),
            deferred: None,
            messages: Vec::new(),
            in_flight: BTreeMap::new(),
            released: Vec::new(),
            held: BTreeMap::new(),
            delivered: Vec::new(),
            has_session: false,
        };
        play.reconnect(limit, None);
        play
    }

    fn play(&mut self, event: Event) {
        match event {
            Event::Publish { qos, len } => {
                // The lowest free identifier, so that each is soon used again.
                if let Some(id) = (1..=4).find(|id| !self.in_flight.contains_key(id)) {
                    self.in_flight.insert(id, self.messages.len());
                    self.messages.push(Message {
                        qos,
                        len,
                        code: None,
                        is_over: false,
                        is_repeated: false,
                    });
                    self.publish(id, 0);
                }
            }
            Event::Carry(from, packets) => {
                let under_way = &mut self.under_way[from as usize];
                let bytes = under_way.drain(..packets.min(under_way.len()));
                let bytes = Vec::from_iter(bytes.flatten());
                self.carry(from, &bytes);
            }
            Event::Break {
                limit,
                awaits_connack,
            } => {
                if let Some(cut) = self.under_way[0].pop_front() {
                    self.gate.feed(Client, &cut[..cut.len() / 2]);
                }
                self.reconnect(limit, awaits_connack.then(Vec::new));
            }
        }
    }

    fn reconnect(&mut self, limit: u64, deferred: Option<Vec<Vec<u8>>>) {
        self.gate = new(Terms::DEFAULT.limits([limit, 0]));
        self.limit = limit;
        self.under_way = [VecDeque::from([connect(V5, &[], 0, &[])]), VecDeque::new()];
        self.deferred = deferred;
        self.released.clear();

        for (id, number) in self.in_flight.clone() {
            match self.messages[number].code {
                None => self.publish(id, 0b1000),
                Some(_) => self.send_pubrel(id),
            }
        }
    }

    fn send(&mut self, packet: Vec<u8>) {
        match &mut self.deferred {
            Some(deferred) => deferred.push(packet),
            None => self.under_way[0].push_back(packet),
        }
    }

    fn publish(&mut self, id: u16, dup: u8) {
        let number = self.in_flight[&id];
        let Message { qos, len, .. } = self.messages[number];
        self.messages[number].is_repeated = dup != 0;
        let mut packet = publish_with(V5, dup | qos << 1, id, len);
        packet[len - 1] = number as u8;
        self.send(packet);
        if qos == 2 && self.release == Release::WithPublish {
            self.send_pubrel(id);
        }
    }

    fn send_pubrel(&mut self, id: u16) {
        self.released.push(id);
        self.send(ack(PUBREL, id));
    }

    fn carry(&mut self, from: Side, bytes: &[u8]) {
        self.gate.feed(from, bytes);
        assert_eq!(self.gate.gate.ending(), None, "law 1");
        for to in [Client, Broker] {
            let sent = self.gate.sent_to(to);
            let mut rest = &sent[..];
            // No packet here is long enough for a second byte of length.
            while let [_, len, ..] = *rest {
                let packet = rest
                    .split_off(..2 + usize::from(len))
                    .expect("a whole packet");
                match to {
                    Client => self.client_takes(packet),
                    Broker => self.broker_takes(packet),
                }
            }
        }
    }

    fn client_takes(&mut self, packet: &[u8]) {
        if packet[0] == 0x20 {
            return self.under_way[0].extend(self.deferred.take().unwrap_or_default());
        }

        let (id, code) = (u16::from(packet[3]), packet.get(4).copied().unwrap_or(0));
        let message = &mut self.messages[self.in_flight[&id]];
        if packet[0] == PUBCOMP {
            let at = self.released.iter().position(|it| *it == id);
            self.released.remove(at.expect("a PUBREL for each PUBCOMP"));
            assert!(message.code.is_some(), "a PUBCOMP before its PUBREC");
            self.in_flight.remove(&id);
            return;
        }

        assert_eq!(message.code.replace(code), None);
        message.is_over = message.len as u64 > self.limit;
        match (packet[0], self.release, code) {
            (PUBACK, ..) | (_, Release::AfterSuccess, 0x80..) => _ = self.in_flight.remove(&id),
            (_, Release::WithPublish, _) => {}
            _ => self.send_pubrel(id),
        }
    }

    fn broker_takes(&mut self, packet: &[u8]) {
        let answer = match packet[0] {
            0x10 => vec![
                0x20,
                3,
                std::mem::replace(&mut self.has_session, true).into(),
                0,
                0,
            ],
            PUBREL => {
                let id = packet[3].into();
                self.delivered.extend(self.held.remove(&id));
                ack(PUBCOMP, id)
            }
            first @ 0x30..0x40 => {
                assert!(packet.len() as u64 <= self.limit, "law 2");
                let (id, number) = (packet[8].into(), packet[packet.len() - 1].into());
                if first & 0b100 == 0 {
                    self.delivered.push(number);
                    ack(PUBACK, id)
                } else {
                    self.held.entry(id).or_insert(number);
                    ack(PUBREC, id)
                }
            }
            _ => panic!("{packet:02X?}"),
        };
        self.under_way[1].push_back(answer);
    }
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let publish = (select(vec![1, 2, 2]), select(vec![SMALL, LARGE]));
    let carry = (select(vec![Client, Broker]), 1..5_usize);
    let breaks = (select(vec![100, 100, 1_000]), any::<bool>());
    let event = prop_oneof![
        3 => publish.prop_map(|(qos, len)| Event::Publish { qos, len }),
        6 => carry.prop_map(|(from, packets)| Event::Carry(from, packets)),
        1 => breaks.prop_map(|(limit, awaits_connack)| Event::Break { limit, awaits_connack }),
    ];
    vec(event, 0..80)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3_000))]

    #[test]
    fn a_client_that_resumes_gets_its_refusals_and_loses_no_other_message(
        release in select(vec![Release::AfterSuccess, Release::AfterAnyPubrec, Release::WithPublish]),
        limit in select(vec![100, 1_000]),
        events in events(),
    ) {
        let mut play = Play::new(release, limit);
        events.into_iter().for_each(|event| play.play(event));
        while play.under_way.iter().any(|it| !it.is_empty()) {
            play.play(Event::Carry(Client, usize::MAX));
            play.play(Event::Carry(Broker, usize::MAX));
        }

        prop_assert!(play.in_flight.is_empty(), "an answer is missing");
        prop_assert!(play.held.is_empty(), "an identifier is blocked");
        for (number, message) in play.messages.iter().enumerate() {
            let error = if message.qos == 2 && message.is_repeated { 0x80 } else { 0x97 };
            prop_assert_eq!(message.code, Some(if message.is_over { error } else { 0 }), "{}", number);
            prop_assert!(message.is_over || play.delivered.contains(&number), "{number} is lost");
        }
    }
}
