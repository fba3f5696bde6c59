//! The interface between the relay and a protocol.
//!
//! Each connection has a gate, made once its protocol is known. It does no I/O: the relay passes it
//! bytes of one [`Side`], and it returns the next [`Step`]. The gate knows no sockets and no clock; the
//! relay knows no frames and no limits. Events are recorded in a [`Meter`], from which the relay writes
//! metrics and log lines.
//!
//! The relay calls a gate through `relay_gate`, and other programs through [`Gate`].

mod ceiling;
pub(crate) mod hints;
mod login;
mod meter;
pub(crate) mod notice;
mod paced;
pub(crate) mod recorder;
pub(crate) mod relay_gate;
mod released;
mod step;

#[doc(hidden)]
pub use ceiling::Ceiling;
pub(crate) use hints::{Hints, MissedAnswer, Remedy};
#[doc(hidden)]
pub use login::{LoginOutcome, LoginRefusal};
pub use meter::{
    Histogram, LargeMessage, Meter, NotAccepted, OwnChanges, OwnMetric, OwnMetricKind, Refusal,
    Report,
};
pub(crate) use notice::{BrokerLimit, LimitSign, Notice};
#[doc(hidden)]
pub use paced::{FrameKind, FrameRole, Outline, Paced, Standing};
pub(crate) use recorder::Recorder;
pub(crate) use relay_gate::{Drops, Facts, QueueId, RelayGate, Steps, Termination, Timing};
pub use released::Gate;
pub(crate) use released::adapt;
#[allow(deprecated, reason = "it only passes the item on")]
pub use released::set_note_scope;
pub(crate) use step::SIDES;
pub use step::{Ending, PeerClose, PerSide, Phase, Reason, Side, Step};

pub use crate::policy::rules::limit::VerdictKind;
pub use crate::policy::{Direction, Identity, Limits};
