//! One ceiling for the memory of a connection's sessions and links, measured in links.
//!
//! It is the memory of 1,024 sessions with 4,096 links each. A session that has detached its links keeps their memory,
//! so its [capacity](super::store::Store::capacity) counts. Each further session counts as a few links.

use super::store::MAX_LINKS;
use crate::contract::Ceiling;

#[derive(Debug, Default)]
pub(super) struct LinkRoom {
    sessions: usize,
    /// The capacity of all sessions.
    links: usize,
}

impl LinkRoom {
    /// Fails if the connection has no room for another session.
    pub(super) fn add_session(&mut self) -> Result<(), Ceiling> {
        self.sessions += 1;
        self.check()
    }

    /// Fails if the connection has no room for a session to grow by so many links.
    pub(super) fn add_links(&mut self, links: usize) -> Result<(), Ceiling> {
        self.links += links;
        self.check()
    }

    /// Frees the room of a session with this capacity.
    pub(super) fn remove_session(&mut self, links: usize) {
        self.sessions -= 1;
        self.links -= links;
    }

    /// A failure ends the reading of frames, so nothing has to be undone.
    fn check(&self) -> Result<(), Ceiling> {
        let further_sessions = self.sessions.saturating_sub(INCLUDED_SESSIONS);
        match self.links + further_sessions * LINKS_FOR_A_SESSION <= MAX_LINKS {
            true => Ok(()),
            false => Err(Ceiling::new("links", MAX_LINKS)),
        }
    }
}

const INCLUDED_SESSIONS: usize = 1_024;
/// That is 16. A session with many links needs the memory of about ten more for itself.
const LINKS_FOR_A_SESSION: usize = MAX_LINKS >> 18;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sessions_beyond_the_included_ones_take_room_from_links() {
        let mut room = LinkRoom::default();
        for _ in 0..INCLUDED_SESSIONS {
            assert_eq!(room.add_session(), Ok(()));
            assert_eq!(room.add_links(MAX_LINKS / INCLUDED_SESSIONS), Ok(()));
        }
        assert!(room.add_session().is_err());
    }
}
