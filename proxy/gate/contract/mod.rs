//! The interface between the relay and a protocol.
//!
//! Each connection has a gate, made once its protocol is known. It does no I/O: the relay passes it
//! bytes of one [`Side`], and it returns the next [`Step`]. The gate knows no sockets and no clock; the
//! relay knows no frames and no limits. Messages are counted in a [`Meter`].

mod ceiling;
mod event;
mod gate;
mod hints;
mod info;
mod login;
mod meter;
mod pacing;
mod recorder;
mod shutdown;
mod step;

pub(crate) use policy::{Direction, Identity, Limits, VerdictKind};

pub use self::ceiling::Ceiling;
pub use self::event::*;
pub use self::gate::Gate;
pub use self::hints::{Escalation, Hints, MissedAnswer, Remedy};
pub use self::info::{Credentials, DropFacts, GateInfo, SocketFacts};
pub use self::login::{AcceptedVhost, BrokerView, GuestLogins, LoginOutcome, LoginRefusal};
pub use self::meter::{
    Histogram, Meter, NotAccepted, OwnChanges, OwnMetric, OwnMetricKind, Refusal, RefusalReason,
    RefusedIds, Retry,
};
pub use self::pacing::{FrameKind, FrameRole, Outline, QuotaNames, Standing};
pub use self::recorder::{ControlExcess, Observer, Recorder, TableGrowth};
pub use self::shutdown::*;
pub(crate) use self::step::SIDES;
pub use self::step::{Ending, PeerClose, PerSide, Phase, Reason, Side, Step};
