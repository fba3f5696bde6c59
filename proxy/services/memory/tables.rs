//! Whether the large tables of a connection may grow.
//!
//! A leaker cannot be told from a large application. So a connection loses its room early only if it fills the memory by
//! itself. A shortage with several causes may pass: a burst ends, and the old instance of an application leaves when the
//! new one is ready.

use super::room::IDLE_CLIENT;
use super::{Pressure, Room};

/// The answer to tables that want to grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TableRoom {
    Enough,
    /// They may grow, but are a notable part of a shortage. The operator should learn whose they are.
    Scarce,
    Exhausted,
}

/// The memory of a process with a limit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Occupancy {
    pub(super) limit: usize,
    pub(super) used: usize,
    pub(super) connected: usize,
    pub(super) room: Room,
}

impl Occupancy {
    /// The room for further bytes of tables that hold so many.
    pub(super) fn room_for_tables(self, held: usize, further: usize) -> TableRoom {
        let lasting = BARE_PROGRAM + self.connected * IDLE_CLIENT + held;
        let fills_memory = held > self.limit / 2 && lasting >= self.limit / 100 * FILLED_PERCENT;
        match Pressure::at(self.used + further, self.limit) {
            // Nothing is read at that level, and the kernel would soon kill sizegate.
            Pressure::Critical => TableRoom::Exhausted,
            _ if fills_memory && !self.room.fits(further) => TableRoom::Exhausted,
            Pressure::None => TableRoom::Enough,
            _ if held < self.limit / NOTABLE_PART => TableRoom::Enough,
            _ => TableRoom::Scarce,
        }
    }
}

/// Tables and idle clients that take this part of the limit leave new clients little room even without a burst. It is
/// below the 88 % at which those are turned away, because both sizes are estimates.
const FILLED_PERCENT: usize = 80;
/// What the program takes at least. The sizing rule allows more, which would count against the tables of a small limit.
const BARE_PROGRAM: usize = 2 << 20;
/// Tables with less than this part of the limit are not the cause of a shortage.
const NOTABLE_PART: usize = 8;
