//! Decides what happens to each byte: bytes, state and settings go in, steps come out. No socket, no
//! task, no clock.
//!
//! `contract` is the interface to the relay. `protocols` finds the messages in the bytes, with their
//! sizes and addresses, and writes refusals. `policy` finds the limit of a message. `guard` holds
//! the rules that all protocols share, and `walk` carries out their decisions.

pub mod contract;
mod guard;
pub mod policy;
pub mod protocols;
mod settings;
mod timer;
mod walk;

/// For the program only; these items may change.
#[doc(hidden)]
pub mod internal {
    pub use crate::contract::missed_answer::MissedAnswer;
    pub use crate::contract::notice::{Notice, Remedy};
    pub use crate::contract::recorder::{Observer, Recorder};
    pub use crate::policy::internal::*;
}

pub use contract::{
    Direction, Ending, Gate, Histogram, Identity, LargeMessage, Limits, Meter, NotAccepted,
    OwnChanges, OwnMetric, OwnMetricKind, PeerClose, PerSide, Phase, Reason, Refusal, Report, Side,
    Step, VerdictKind,
};
