//! A conversation between two peers, as a list of events.

use std::fmt;

use gate::Side;

use super::{Depth, Dialect, SIDES, Script};

/// An event for a gate.
#[derive(Clone, Debug)]
pub(super) enum Event {
    /// A peer sends bytes.
    Says(Side, Vec<u8>),
    /// The timer of the gate expires.
    Tick,
    /// sizegate shuts down.
    HangUp,
    /// The client closes its connection.
    ClientLeft,
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Says(side, octets) => write!(f, "{side:?}: {}", octets.escape_ascii()),
            Self::Tick => f.write_str("tick"),
            Self::HangUp => f.write_str("drain"),
            Self::ClientLeft => f.write_str("client closed"),
        }
    }
}

/// A conversation that is being generated.
#[derive(Debug, Default)]
pub(super) struct Scene {
    pub(super) events: Vec<Event>,
    /// The bytes that each peer will send next.
    waiting: [Vec<u8>; 2],
    /// The length of all bytes so far.
    len: usize,
    /// The length at which the conversation ends.
    max_len: usize,
    /// Whether the connection has ended, which happens at most once.
    is_over: bool,
}

impl Scene {
    /// Generates a conversation from the rest of the input.
    ///
    /// Each step starts with a byte. Its top bit selects the peer, the next bit sends the peer's
    /// queued bytes, and the other bits select what to do.
    pub(super) fn play(dialect: &Dialect, depth: Depth, script: &mut Script<'_>) -> Vec<Event> {
        let mut scene = Self {
            max_len: depth.max_len(),
            ..Self::default()
        };
        (dialect.greet)(&mut scene, script);
        while !script.is_over() && scene.len < scene.max_len {
            let line = script.octet();
            let side = if line & 0x80 == 0 {
                Side::Client
            } else {
                Side::Broker
            };
            if line & 0x40 != 0 {
                scene.send(side, usize::MAX);
            }
            scene.line(dialect, side, line & 0x3F, script);
        }
        for side in SIDES {
            scene.send(side, usize::MAX);
        }
        scene.events
    }

    fn line(&mut self, dialect: &Dialect, side: Side, what: u8, script: &mut Script<'_>) {
        match what {
            // A frame or packet of the protocol.
            0..0x30 => self.says(side, |out| (dialect.word)(side, what, script, out)),
            0x30 => {
                let most = usize::from(script.octet());
                self.send(side, most);
            }
            0x31 => {
                let most = usize::from(script.short());
                let octets = script.octets(most);
                self.says(side, |out| out.extend_from_slice(octets));
            }
            0x32 => {
                let times = usize::from(script.octet());
                let octets = self.waiting[side as usize].clone();
                let room = self.max_len.saturating_sub(self.len);
                let times = times.min(room / octets.len().max(1));
                self.says(side, |out| out.extend(octets.repeat(times)));
            }
            0x33 => self.happens(Event::Tick),
            0x34 => self.end(Event::HangUp),
            0x35 => self.end(Event::ClientLeft),
            // Damages a queued byte.
            0x36 => {
                let (at, octet) = (usize::from(script.octet()), script.octet());
                if let Some(target) = self.waiting[side as usize].get_mut(at) {
                    *target = octet;
                }
            }
            0x37 => {
                let most = usize::from(script.octet());
                self.waiting[side as usize].truncate(most);
            }
            _ => {
                let octets = script.octets(usize::from(what - 0x37));
                self.says(side, |out| out.extend_from_slice(octets));
            }
        }
    }

    /// Appends bytes to a peer's queue.
    pub(super) fn says(&mut self, side: Side, write: impl FnOnce(&mut Vec<u8>)) {
        let waiting = &mut self.waiting[side as usize];
        let before = waiting.len();
        write(waiting);
        self.len += waiting.len() - before;
    }

    /// Sends up to `most` bytes of a peer's queue.
    pub(super) fn send(&mut self, side: Side, most: usize) {
        let waiting = &mut self.waiting[side as usize];
        let rest = waiting.split_off(most.min(waiting.len()));
        let octets = std::mem::replace(waiting, rest);
        if !octets.is_empty() {
            self.events.push(Event::Says(side, octets));
        }
    }

    fn end(&mut self, how: Event) {
        if !std::mem::replace(&mut self.is_over, true) {
            self.happens(how);
        }
    }

    /// Sends all queued bytes, then adds the event.
    fn happens(&mut self, event: Event) {
        for side in SIDES {
            self.send(side, usize::MAX);
        }
        self.events.push(event);
    }
}
