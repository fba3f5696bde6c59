//! A maximum other than the size of a message, for the log.

/// A maximum that a connection has exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ceiling {
    /// What is counted, such as `channels`, or the flag that sets the maximum.
    pub name: &'static str,
    /// The maximum.
    pub limit: usize,
}

impl Ceiling {
    /// A maximum of `limit` for the things called `name`.
    pub const fn new(name: &'static str, limit: usize) -> Self {
        Self { name, limit }
    }

    /// The reason as text for the peers.
    pub(crate) fn text(self) -> String {
        format!("Too many {}", self.name)
    }
}
