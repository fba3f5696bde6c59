//! The kinds of listed problems. A new one does not compile until `tools/verify/problems.rs` says what it means there.

use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ProblemKind {
    ClientRejected,
    UnknownForwarded,
    UncheckedWebSocket,
    Malformed,
    ControlOversize,
    Ceiling,
    Tls,
    LoginRefused,
    Denied,
    BrokerRefusedLogin,
    ReconnectLoop,
    SharedClientId,
    LoginFlood,
    Blocked,
    DroppedAfterDetach,
    Unresponsive,
    Evicted,
    OtherAddress,
    JobKept,
    MissedRefusal,
    MemoryShort,
    MemoryNearHigh,
    LimitsNotReloaded,
    StateNotSaved,
    CertificatesNotReloaded,
    CertificateExpired,
    CertificateExpiresSoon,
    /// This broker has not answered in a client's protocol.
    Mismatch {
        broker: Box<str>,
        hint: Box<str>,
    },
    /// All clients under a default rate or connection limit come from one IP address.
    OneAddress,
    /// An event of a rate or a connection limit, by its name.
    Quota(&'static str),
}

impl ProblemKind {
    /// Its name in `top` and in snapshots, and the message of its log line if it has one.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::ClientRejected => "client rejected",
            Self::UnknownForwarded => "unknown protocol forwarded",
            Self::UncheckedWebSocket => "WebSocket not checked",
            Self::Malformed => "malformed data received",
            Self::ControlOversize => "control packet too large",
            Self::Ceiling => "ceiling exceeded",
            Self::Tls => "TLS failed",
            Self::LoginRefused => "login refused",
            Self::Denied => "client denied",
            Self::BrokerRefusedLogin => "broker refused login",
            Self::ReconnectLoop => "reconnect loop",
            Self::SharedClientId => "client id shared",
            Self::LoginFlood => "login flood",
            Self::Blocked => "broker blocks publishers",
            Self::DroppedAfterDetach => "messages dropped after detach",
            Self::Unresponsive => "client unresponsive",
            Self::Evicted => "stalled connection closed",
            Self::OtherAddress => "broker names another address",
            Self::JobKept => "worker's channel closed",
            Self::MissedRefusal => "sender may miss refusals",
            Self::MemoryShort => "memory short",
            Self::MemoryNearHigh => "memory near memory.high",
            Self::LimitsNotReloaded => "limits not reloaded",
            Self::StateNotSaved => "state not saved",
            Self::CertificatesNotReloaded => "certificates not reloaded",
            Self::CertificateExpired => "certificate expired",
            Self::CertificateExpiresSoon => "certificate expires soon",
            Self::Mismatch { .. } => "broker handshake failed",
            Self::OneAddress => "clients share one address",
            Self::Quota(name) => name,
        }
    }
}

impl fmt::Display for ProblemKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
