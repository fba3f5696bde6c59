//! Decides what happens to each byte: bytes, state and settings go in, steps come out. No socket, no
//! task, no clock.
//!
//! `contract` is the interface to the relay. `protocols` finds the messages in the bytes, with their
//! sizes and addresses, and writes refusals. `policy` finds the limit of a message. `guard` holds
//! the rules that all protocols share, and `walk` carries out their decisions. `quirks` recognizes
//! particular libraries and brokers.

pub mod contract;
mod guard;
pub mod policy;
pub mod protocols;
mod quirks;
mod settings;
mod text;
mod timer;
mod walk;

/// For the program only; these items may change.
#[doc(hidden)]
pub mod internal {
    pub use crate::contract::hints::{Hints, MissedAnswer, Remedy};
    pub use crate::contract::notice::Notice;
    pub use crate::contract::recorder::{Observer, Recorder};
    pub use crate::contract::relay_gate::{Drops, Facts, RelayGate, Steps, Termination, Timing};
    pub use crate::guard::token::find_signature;
    use crate::policy::AddressSyntax;
    pub use crate::policy::internal::*;
    use crate::protocols::{Opening, Protocol, ProtocolChoice};

    /// The address syntaxes of the chosen protocols.
    pub fn syntaxes_of(choice: ProtocolChoice) -> Vec<AddressSyntax> {
        let is_chosen = |name| [ProtocolChoice::Auto, ProtocolChoice::Only(name)].contains(&choice);
        let chosen = PROTOCOL_SYNTAXES
            .into_iter()
            .filter(|&(name, _)| is_chosen(name));
        chosen.map(|(_, syntax)| syntax).collect()
    }

    /// Makes the gate of a connection for the relay, with a protocol from [`PROTOCOLS`](crate::protocols::PROTOCOLS).
    pub fn open_gate(protocol: &Protocol, opening: &Opening<'_>) -> Box<dyn RelayGate> {
        crate::protocols::open(protocol, opening)
    }
}

pub use contract::{
    Direction, Ending, Gate, Histogram, Identity, LargeMessage, Limits, Meter, NotAccepted,
    OwnChanges, OwnMetric, OwnMetricKind, PeerClose, PerSide, Phase, Reason, Refusal, Report, Side,
    Step, VerdictKind,
};
