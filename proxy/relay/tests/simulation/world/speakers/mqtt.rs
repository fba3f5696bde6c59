//! An MQTT 5.0 or 3.1.1 speaker.

use parsers::Parsed;
use peers::Side::{self, Broker, Client};
use peers::mqtt;
use support::mqtt::{self as wire, DISCONNECT, PINGREQ, PINGRESP};

use super::SpeakerState::{self, Closed, Greeting, Open};
use super::{Scene, Speaker};

pub(super) struct Mqtt {
    side: Side,
    peer: mqtt::Peer,
    state: SpeakerState,
    qos: u8,
    input: Vec<u8>,
}

impl Mqtt {
    pub(super) fn new(scene: &Scene, side: Side) -> Self {
        let mut peer = mqtt::Peer::new(side, scene.mqtt_level, usize::MAX, 10, false);
        if side == Client {
            let period = (scene.keep_alive.as_secs() as u16).to_be_bytes();
            let body = [
                &b"\0\x04MQTT"[..],
                &[peer.level, 0x02],
                &period,
                no_properties(&peer),
                b"\0\x01c",
            ];
            peer.output.extend(wire::packet(0x10, &body.concat()));
        }
        Self {
            side,
            peer,
            state: Greeting,
            qos: scene.qos,
            input: Vec::new(),
        }
    }
}

impl Speaker for Mqtt {
    fn receive(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
        while let Parsed::Value(header) = parsers::mqtt::fixed_header(&self.input).unwrap()
            && header.packet_len() <= self.input.len()
        {
            let packet: Vec<u8> = self.input.drain(..header.packet_len()).collect();
            match packet[0] >> 4 {
                _ if self.state == Closed => {}
                1 => {
                    let body = [&[0, 0], no_properties(&self.peer)].concat();
                    self.peer.output.extend(wire::packet(0x20, &body));
                    self.state = Open;
                }
                2 => self.state = Open,
                12 => self.peer.output.extend(PINGRESP),
                9 | 13 => {}
                14 => self.state = Closed,
                _ => self.peer.receive(&packet),
            }
            while self.state == Open && self.peer.answer(0, 0) {}
        }
    }

    fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.peer.output).into()
    }

    fn publish(&mut self, number: u32, size: usize) -> bool {
        self.state == Open && self.peer.publish(number, self.qos, "t", 0, size).is_some()
    }

    fn received(&self) -> Vec<u32> {
        self.peer
            .received
            .iter()
            .map(|(number, _)| *number)
            .collect()
    }

    /// A broker's SUBACK represents the deliveries of a busy topic.
    fn heartbeat(&mut self) {
        match (self.state, self.side) {
            (Open, Client) => self.peer.output.extend(PINGREQ),
            (Open, Broker) => {
                let body = [&[0, 1], no_properties(&self.peer), &[0]].concat();
                self.peer.output.extend(wire::packet(0x90, &body));
            }
            _ => {}
        }
    }

    fn close(&mut self) {
        if std::mem::replace(&mut self.state, Closed) == Open {
            self.peer.output.extend(DISCONNECT);
        }
    }

    fn awaits_answer(&self) -> bool {
        !self.peer.is_at_rest()
    }

    fn is_greeting(&self) -> bool {
        self.state == Greeting
    }

    fn is_closed(&self) -> bool {
        self.state == Closed
    }
}

/// An empty list of properties. MQTT 3.1.1 has no such list.
fn no_properties(peer: &mqtt::Peer) -> &'static [u8] {
    if peer.level == 5 { &[0] } else { &[] }
}
