//! Why a connection has ended, as the relay knows it.
//!
//! The reasons in the metrics and the log are released, and cannot be extended. So two endings share the label of a
//! plain close by sizegate, and their line names the rule in another field.

use gate::{Ending, Reason};

/// The cause of a connection's end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::relay) enum RelayEnding {
    /// Its label says all.
    Labelled(Ending),
    /// A rule of `--deny` matches the client.
    Denied,
    /// The login has waited too long for the debt under a `--rate`.
    InDebt,
}

impl RelayEnding {
    /// The side and the reason that the gate, the metrics and the log get.
    pub(in crate::relay) fn label(self) -> Ending {
        match self {
            Self::Labelled(ending) => ending,
            Self::Denied | Self::InDebt => Ending::ours(Reason::Closed),
        }
    }
}

impl From<Ending> for RelayEnding {
    fn from(ending: Ending) -> Self {
        Self::Labelled(ending)
    }
}
