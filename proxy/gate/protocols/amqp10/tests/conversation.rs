//! Two strict peers with a gate between them.

use super::SIDES;
use crate::contract::Side;
use crate::protocols::tests::support::Harness;
use peers::amqp10::frames::{spelt_out, units};
use peers::amqp10::{Peer, PeerTerms};

/// A client and a broker, and the bytes between them.
pub(super) struct Conversation {
    pub(super) gate: Harness,
    pub(super) client: Peer,
    pub(super) broker: Peer,
    /// Bytes of each side that have not reached the gate.
    under_way: [Vec<u8>; 2],
    /// All bytes of each side that have reached the gate.
    pub(super) said: [Vec<u8>; 2],
    /// All bytes that the gate has sent to each side.
    pub(super) heard: [Vec<u8>; 2],
    pub(super) form: Form,
}

/// The form in which the gate receives the frames of the peers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// Unchanged, cut anywhere.
    AsSaid,
    /// Unchanged, cut between frames.
    WholeFrames,
    /// Cut between frames, with transfers in a form that the fast path does not handle.
    SpeltOut,
}

impl Conversation {
    pub(super) fn new(gate: Harness, client: PeerTerms, broker: PeerTerms) -> Self {
        Self {
            gate,
            client: Peer::new(peers::Side::Client, client),
            broker: Peer::new(peers::Side::Broker, broker),
            under_way: Default::default(),
            said: Default::default(),
            heard: Default::default(),
            form: Form::AsSaid,
        }
    }

    pub(super) fn peer_mut(&mut self, side: Side) -> &mut Peer {
        match side {
            Side::Client => &mut self.client,
            Side::Broker => &mut self.broker,
        }
    }

    pub(super) fn peer(&self, side: Side) -> &Peer {
        match side {
            Side::Client => &self.client,
            Side::Broker => &self.broker,
        }
    }

    /// Forwards all bytes until neither side sends more.
    pub(super) fn run(&mut self) {
        for round in 0.. {
            let moved = SIDES.map(|side| self.carry(side, usize::MAX));
            if moved == [false; 2] {
                return;
            }
            assert!(round < 10_000, "the peers never stop sending");
        }
    }

    /// Moves the time to the next tick of the gate, if there is one. Returns whether there was.
    pub(super) fn tick(&mut self) -> bool {
        let has_tick = self.gate.tick();
        self.deliver();
        has_tick
    }

    /// Gives the gate up to this many bytes of a side. Returns whether there were any.
    pub(super) fn carry(&mut self, side: Side, most: usize) -> bool {
        let said = self.peer_mut(side).take();
        let under_way = &mut self.under_way[side as usize];
        under_way.extend(said);
        let mut len = most.min(under_way.len());
        if len == 0 {
            return false;
        }
        if self.form != Form::AsSaid {
            let ends = units(under_way).into_iter().scan(0, |end, unit| {
                *end += unit.len();
                Some(*end)
            });
            len = ends.filter(|&end| end >= len).min().unwrap_or(len);
        }
        let mut octets: Vec<u8> = under_way.drain(..len).collect();
        if self.form == Form::SpeltOut {
            octets = spelt_out(&octets);
        }
        self.said[side as usize].extend_from_slice(&octets);
        self.gate.feed(side, &octets);
        self.deliver();
        true
    }

    /// Gives each peer the output of the gate.
    fn deliver(&mut self) {
        for side in SIDES {
            let octets = self.gate.sent_to(side);
            self.heard[side as usize].extend_from_slice(&octets);
            self.peer_mut(side).receive(&octets);
        }
    }
}
