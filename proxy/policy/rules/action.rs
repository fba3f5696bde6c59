//! The actions on a message over its limit: the configured one and the one carried out.
//!
//! This module only defines and names the actions. Each protocol decides which action applies to which
//! of its messages.

/// The configured action on a message over its limit (`--on-oversize`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnOversize {
    /// Refuse only the message.
    #[default]
    Reject,
    /// Close the link or channel of the message, or the connection if the protocol has neither.
    Detach,
    /// Close the connection.
    Close,
}

/// The action on one message over its limit. In a dry run, the action that would have been taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
pub enum Action {
    /// The message was refused, and its sender was informed.
    Reject,
    /// The message was dropped, and its sender was not informed, because the protocol has no way to do
    /// so.
    Drop,
    /// The link or channel was closed.
    Detach,
    /// The connection was closed.
    Close,
}

impl Action {
    /// Every action, so that the metrics start at zero.
    pub const ALL: [Self; 4] = [Self::Reject, Self::Drop, Self::Detach, Self::Close];

    /// The name in metrics and logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Reject => "reject",
            Self::Drop => "drop",
            Self::Detach => "detach",
            Self::Close => "close",
        }
    }
}

/// Whether limits are enforced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// Messages over their limit are refused.
    #[default]
    Enforce,
    /// Messages over their limit are forwarded, counted and logged (`--dry-run`).
    DryRun,
}

/// What a rule of `--on-oversize-for` chooses for its clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAction {
    /// Their messages over a size limit are refused in this way.
    Refuse(OnOversize),
    /// These messages pass, as in a dry run. Rates and connection limits still apply.
    Warn,
}

impl ClientAction {
    /// The way of refusing, unless the messages pass.
    pub fn refusal(self) -> Option<OnOversize> {
        match self {
            Self::Refuse(action) => Some(action),
            Self::Warn => None,
        }
    }

    /// The word in the flag.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Refuse(OnOversize::Reject) => "reject",
            Self::Refuse(OnOversize::Detach) => "detach",
            Self::Refuse(OnOversize::Close) => "close",
            Self::Warn => "warn",
        }
    }
}

impl From<OnOversize> for ClientAction {
    fn from(action: OnOversize) -> Self {
        Self::Refuse(action)
    }
}

/// What happens to a message beyond its sender's rate (`--on-excess`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum OnExcess {
    /// The message waits until the rate has room.
    #[default]
    Delay,
    /// The message is refused at once, like one over its size limit.
    Refuse,
}

impl OnExcess {
    /// The word in the flag.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Delay => "delay",
            Self::Refuse => "refuse",
        }
    }
}
