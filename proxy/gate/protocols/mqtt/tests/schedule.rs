//! Random schedules of packets between a strict client and a strict broker.
//!
//! The peers check packet identifiers, quotas, the order of acknowledgements, topic aliases and their own
//! maximum. Each message is delivered once or refused, and no answer is missing at the end.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use peers::mqtt::{Peer, Sent};

#[derive(Clone, Copy, Debug)]
enum Event {
    Publish {
        qos: u8,
        topic: &'static str,
        /// 0 for none.
        alias: u16,
        payload_len: usize,
    },
    /// A side sends one of the packets that are due.
    Answer { kind: usize, pick: usize },
    /// So many bytes from a side reach the gate.
    Carry { count: usize },
}

fn events() -> impl Strategy<Value = Vec<(Side, Event)>> {
    let topics = select(vec!["a", "b/c", "longer/topic", "d/e/f"]);
    let publish = (
        0..3_u8,
        topics,
        0..4_u16,
        prop_oneof![0..60_usize, 80..300_usize],
    );
    let publish = publish.prop_map(|(qos, topic, alias, payload_len)| Event::Publish {
        qos,
        topic,
        alias,
        payload_len,
    });
    let event = prop_oneof![
        3 => publish,
        3 => (0..4_usize, 0..8_usize).prop_map(|(kind, pick)| Event::Answer { kind, pick }),
        4 => (1..200_usize).prop_map(|count| Event::Carry { count }),
    ];
    vec((select(vec![Client, Broker]), event), 0..150)
}

struct Play {
    gate: TestGate,
    /// The client and the broker.
    peers: [Peer; 2],
    /// The messages of each, by number.
    sent: [BTreeMap<u32, Sent>; 2],
}

impl Play {
    fn play(&mut self, from: Side, event: Event) {
        let peer = &mut self.peers[from as usize];
        match event {
            Event::Publish {
                qos,
                topic,
                alias,
                payload_len,
            } => {
                let sent = &mut self.sent[from as usize];
                let number = sent.len() as u32;
                let message = peer.publish(number, qos, topic, alias, payload_len);
                sent.extend(message.map(|message| (number, message)));
            }
            Event::Answer { kind, pick } => {
                peer.answer(kind, pick);
            }
            Event::Carry { count } => {
                let bytes: Vec<u8> = peer.output.drain(..count.min(peer.output.len())).collect();
                self.gate.feed(from, &bytes);
                for to in [Client, Broker] {
                    self.peers[to as usize].receive(&self.gate.sent_to(to));
                }
            }
        }
    }

    /// Lets all packets arrive and be answered.
    fn finish(&mut self) {
        let mut has_moved = true;
        while has_moved {
            has_moved = false;
            for from in [Client, Broker] {
                has_moved |= !self.peers[from as usize].output.is_empty();
                self.play(from, Event::Carry { count: usize::MAX });
                has_moved |= self.peers[from as usize].answer(0, 0);
            }
        }
        assert_eq!(self.gate.endings(), [None, None]);
        for peer in &self.peers {
            assert!(peer.is_at_rest(), "{peer:?}");
        }
    }

    /// Checks that each message of a side was delivered once, under its topic, or refused.
    fn assert_messages(&self, from: Side, maximum: usize) {
        let [own, other] = [from, from.other()].map(|side| &self.peers[side as usize]);
        let received: BTreeMap<_, _> = other.received.iter().cloned().collect();
        assert_eq!(
            received.len(),
            other.received.len(),
            "a message arrived twice"
        );
        for (number, message) in &self.sent[from as usize] {
            let case = format!("{from:?} {number}: {message:?}");
            let topic = received.get(number);
            if message.size > 100 || message.len > maximum {
                assert_eq!(topic, None, "{case}");
            } else if message.len_with_topic <= maximum {
                assert_eq!(
                    topic.map(|topic| &**topic),
                    Some(message.topic.as_bytes()),
                    "{case}"
                );
            }
            let code = match message.qos {
                0 => None,
                // A broker gets no error in a PUBREC.
                2 if from == Broker => Some(0),
                _ if topic.is_none() && own.level == V5 => Some(0x97),
                _ => Some(0),
            };
            assert_eq!(own.codes.get(number).copied(), code, "{case}");
        }
        let messages = self.gate.meter.messages[from as usize];
        assert_eq!(
            messages.iter().sum::<u64>(),
            self.sent[from as usize].len() as u64
        );
        assert_eq!(messages[0], received.len() as u64);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3_000))]

    #[test]
    fn each_message_is_delivered_once_or_refused_and_nothing_is_missing_at_the_end(
        level in select(vec![V311, V5, V5]),
        own in prop_oneof![Just(None), (60..140_u32).prop_map(Some)],
        quota in prop_oneof![Just(1), 2..10_usize],
        ignores_errors in any::<bool>(),
        events in events(),
    ) {
        let own = own.filter(|_| level == V5);
        let properties = [vec![0x22, 0, 10], own.map(maximum).unwrap_or_default()].concat();
        let largest = own.map_or(usize::MAX, |own| own as usize);
        let mut play = Play {
            gate: connected_with(Terms::DEFAULT, level, &properties, false),
            peers: [
                Peer::new(peers::Side::Client, level, largest, quota, ignores_errors && level == V5),
                Peer::new(peers::Side::Broker, level, usize::MAX, quota, false),
            ],
            sent: Default::default(),
        };
        for (from, event) in events {
            play.play(from, event);
        }
        play.finish();
        play.assert_messages(Client, usize::MAX);
        play.assert_messages(Broker, largest);
    }
}
