//! The two ceilings for the sessions and links of a connection.
//!
//! The fixed one is measured in links, and allows 1,024 sessions with 4,096 links each. A session that has detached its
//! links keeps their places, so its [capacity](super::store::Store::capacity) counts. Each further session counts as a
//! few links.
//!
//! That many links take gigabytes. So large tables also ask the relay whether its memory has room, step by step. The
//! answer goes by the measured use, and the weights here are estimates. They decide when to ask, and they tell the relay
//! how much of that use is the connection's.

use super::link::Link;
use crate::contract::{Ceiling, Recorder, TableGrowth};

#[derive(Debug)]
pub(super) struct LinkRoom {
    /// The fixed ceiling.
    most_links: usize,
    sessions: usize,
    /// The capacity of all sessions.
    capacity: usize,
    links: usize,
    /// The estimated memory of all sessions and links, in bytes.
    weight: usize,
    /// The weight up to which it need not ask; `weight <= granted` and `MAX_UNASKED <= granted`. It never falls, so an
    /// application that only replaces its links or sessions is never closed.
    granted: usize,
}

/// What the links of a session have taken from a [`LinkRoom`].
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LinkShare {
    /// Whether it includes the session's tables, which begin with its first link.
    pub(super) has_tables: bool,
    pub(super) capacity: usize,
    pub(super) links: usize,
    /// The bytes of their names, their addresses, and their searches for further addresses.
    pub(super) heap_len: usize,
}

impl LinkRoom {
    pub(super) fn new(most_links: usize) -> Self {
        Self {
            most_links,
            sessions: 0,
            capacity: 0,
            links: 0,
            weight: 0,
            granted: MAX_UNASKED,
        }
    }

    pub(super) fn sessions(&self) -> usize {
        self.sessions
    }

    /// Fails if the connection has no room for another session. A failure ends the reading of frames, so nothing has to
    /// be undone.
    pub(super) fn add_session(&mut self, recorder: &mut Recorder<'_>) -> Result<(), Ceiling> {
        self.sessions += 1;
        self.check_fixed_ceiling()?;
        let fits = self.add_weight(SESSION_BYTES, recorder);
        fits.then_some(())
            .ok_or(Ceiling::new("sessions", self.sessions - 1))
    }

    /// Fails if the connection has no room for further links.
    pub(super) fn add_links(
        &mut self,
        added: LinkShare,
        recorder: &mut Recorder<'_>,
    ) -> Result<(), Ceiling> {
        let ceiling = Ceiling::new("links", self.links);
        self.capacity += added.capacity;
        self.links += added.links;
        self.check_fixed_ceiling()?;
        self.add_weight(added.weight(), recorder)
            .then_some(())
            .ok_or(ceiling)
    }

    pub(super) fn remove_links(&mut self, removed: LinkShare) {
        self.capacity -= removed.capacity;
        self.links -= removed.links;
        self.weight -= removed.weight();
    }

    /// Frees the room of a session with these links. Only that frees their places.
    pub(super) fn remove_session(&mut self, links: LinkShare) {
        self.sessions -= 1;
        self.remove_links(links);
        self.weight -= SESSION_BYTES;
    }

    fn check_fixed_ceiling(&self) -> Result<(), Ceiling> {
        let further_sessions = self.sessions.saturating_sub(INCLUDED_SESSIONS);
        match self.capacity + further_sessions * LINKS_FOR_A_SESSION <= self.most_links {
            true => Ok(()),
            false => Err(Ceiling::new("links", self.most_links)),
        }
    }

    /// Returns whether the memory has room.
    fn add_weight(&mut self, bytes: usize, recorder: &mut Recorder<'_>) -> bool {
        self.weight += bytes;
        if self.weight <= self.granted {
            return true;
        }

        // The step grows with the tables, so that large ones rarely ask. With a larger step, an application would be
        // closed for room that it may never need.
        let further = self.weight / 512;
        self.granted = self.weight + further;
        recorder.has_room_for(TableGrowth {
            held: self.weight,
            further,
        })
    }
}

impl LinkShare {
    /// Free places do not count. The kernel charges none that was never used, and an estimate that is too high would
    /// close an application that fits.
    fn weight(self) -> usize {
        usize::from(self.has_tables) * TABLE_BYTES + self.links * LINK_BYTES + self.heap_len
    }
}

const INCLUDED_SESSIONS: usize = 1_024;
/// A session with many links needs the memory of about ten more for itself.
const LINKS_FOR_A_SESSION: usize = 16;

/// A link's place in its session's table, its two handles, and what the allocator adds to its name and its address.
const LINK_BYTES: usize = size_of::<Link>() + 100;
const SESSION_BYTES: usize = 600;
/// What the tables of a session take besides their links.
const TABLE_BYTES: usize = 400;
/// About 5,000 links. So few are never the reason that memory is short.
const MAX_UNASKED: usize = 2 << 20;

#[cfg(test)]
mod tests {
    use super::super::store::MAX_LINKS;
    use super::*;

    #[test]
    fn only_sessions_beyond_the_included_ones_take_room_from_links() {
        let mut room = LinkRoom::new(MAX_LINKS);
        room.capacity = MAX_LINKS;
        for (sessions, fits) in [(INCLUDED_SESSIONS, true), (INCLUDED_SESSIONS + 1, false)] {
            room.sessions = sessions;
            assert_eq!(room.check_fixed_ceiling().is_ok(), fits);
        }
    }
}
