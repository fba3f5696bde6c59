//! The outcome of a client's login, for the log.

/// How a login ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginOutcome {
    /// The broker accepted the client.
    Accepted,
    /// The broker accepted the client as `guest`.
    AcceptedAsGuest,
    /// sizegate did not forward the login.
    Refused(LoginRefusal),
}

/// Why `--local-user` forbids the login of a remote client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoginRefusal {
    /// The login names a local user.
    #[error("this user may only connect from localhost")]
    LocalUser,
    /// The broker would choose its default user.
    #[error("remote clients must log in with a user name")]
    NoUser,
    /// The user is unknown.
    #[error("the user name of this login cannot be read")]
    Unreadable,
}

impl LoginRefusal {
    /// The reason as text for the client.
    pub(crate) fn text(self) -> String {
        format!("Not authorized: {self}, set by --local-user")
    }
}
