//! A limit, the verdict on a message, and its label.

use std::fmt;

use super::name::RuleLabel;

/// A number of bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ByteSize(pub u64);

impl ByteSize {
    /// The smallest limit except for 0. No message is smaller than this, so a lower limit would refuse
    /// every message and must be a mistake.
    pub const LEAST_LIMIT: Self = Self(16);
}

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The maximum size of a message, and the flag that configures it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limit {
    /// The maximum size in bytes; 0 means no limit.
    pub size: ByteSize,
    /// The flag and its value, as the user typed them.
    pub rule: RuleLabel,
}

impl Limit {
    /// A limit of `size` bytes; 0 means no limit.
    pub fn new(size: ByteSize, rule: impl Into<RuleLabel>) -> Self {
        Self {
            size,
            rule: rule.into(),
        }
    }

    /// Whether it is a rule that lifts the limit, as `--limit user:a=0` does.
    pub fn is_exemption(&self) -> bool {
        self.size.0 == 0 && !self.rule.selectors().is_empty()
    }

    /// Whether a message of `size` bytes is within the limit.
    #[inline]
    pub fn allows(&self, size: u64) -> bool {
        self.size.0 == 0 || size <= self.size.0
    }

    /// The largest size that is within the limit.
    pub fn ceiling(&self) -> u64 {
        match self.size.0 {
            0 => u64::MAX,
            size => size,
        }
    }
}

/// The verdict on one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict<'a> {
    /// The message is within its limit.
    Allowed,
    /// The message is over this limit and is refused.
    Denied(&'a Limit),
    /// The message is over this limit, but is forwarded because of a dry run.
    WouldDeny(&'a Limit),
}

/// The verdict on a message: the label of `sizegate_messages_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
pub enum VerdictKind {
    /// Within its limit.
    Allowed,
    /// Over its limit and refused.
    Denied,
    /// Over its limit but forwarded, because this is a dry run.
    WouldDeny,
}

impl VerdictKind {
    /// Every verdict, so that the metrics start at zero.
    pub const ALL: [Self; 3] = [Self::Allowed, Self::Denied, Self::WouldDeny];

    /// The name in metrics and logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Allowed => "allowed",
            Self::Denied => "denied",
            Self::WouldDeny => "would-deny",
        }
    }
}
