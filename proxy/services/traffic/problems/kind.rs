//! The kinds of listed problems. A new one does not compile until `tools/verify/problems.rs` says what it means there.

use serde::{Deserialize, Serialize};
use strum::{AsRefStr, Display, EnumString};

/// Each text is the name in `top` and in snapshots, and the message of the log line if there is one.
#[derive(Clone, Debug, PartialEq, Eq, AsRefStr, Display, EnumString, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub(crate) enum ProblemKind {
    #[strum(to_string = "client rejected")]
    ClientRejected,
    #[strum(to_string = "unknown protocol forwarded")]
    UnknownForwarded,
    #[strum(to_string = "WebSocket not checked")]
    UncheckedWebSocket,
    #[strum(to_string = "malformed data received")]
    Malformed,
    #[strum(to_string = "control packet too large")]
    ControlOversize,
    #[strum(to_string = "ceiling exceeded")]
    Ceiling,
    #[strum(to_string = "TLS failed")]
    Tls,
    #[strum(to_string = "login refused")]
    LoginRefused,
    #[strum(to_string = "client denied")]
    Denied,
    #[strum(to_string = "broker refused login")]
    BrokerRefusedLogin,
    #[strum(to_string = "reconnect loop")]
    ReconnectLoop,
    #[strum(to_string = "client id shared")]
    SharedClientId,
    #[strum(to_string = "login flood")]
    LoginFlood,
    #[strum(to_string = "broker blocks publishers")]
    Blocked,
    #[strum(to_string = "messages dropped after detach")]
    DroppedAfterDetach,
    #[strum(to_string = "client unresponsive")]
    Unresponsive,
    #[strum(to_string = "stalled connection closed")]
    Evicted,
    #[strum(to_string = "broker names another address")]
    OtherAddress,
    #[strum(to_string = "worker's channel closed")]
    JobKept,
    #[strum(to_string = "sender may miss refusals")]
    MissedRefusal,
    #[strum(to_string = "memory short")]
    MemoryShort,
    #[strum(to_string = "memory near memory.high")]
    MemoryNearHigh,
    #[strum(to_string = "limits not reloaded")]
    LimitsNotReloaded,
    #[strum(to_string = "state not saved")]
    StateNotSaved,
    #[strum(to_string = "certificates not reloaded")]
    CertificatesNotReloaded,
    #[strum(to_string = "certificate expired")]
    CertificateExpired,
    #[strum(to_string = "certificate expires soon")]
    CertificateExpiresSoon,
    /// This broker has not answered in a client's protocol. Snapshots do not keep the fields.
    #[strum(to_string = "broker handshake failed")]
    Mismatch { broker: Box<str>, hint: Box<str> },
    /// All clients under a default rate or connection limit come from one IP address.
    #[strum(to_string = "clients share one address")]
    OneAddress,
    /// A delay does not hold, because each connection has a new client id.
    #[strum(to_string = "rate evaded")]
    RateEvaded,
    #[strum(to_string = "messages refused by rate")]
    RateRefused,
    #[strum(to_string = "messages would be refused by rate")]
    RateWouldRefuse,
    #[strum(to_string = "client delayed")]
    Delayed,
    #[strum(to_string = "client would be delayed")]
    WouldDelay,
    #[strum(to_string = "client held")]
    Held,
    #[strum(to_string = "client would be held")]
    WouldHold,
    #[strum(to_string = "read-ahead full")]
    ReadAheadFull,
    #[strum(to_string = "read-ahead would be full")]
    ReadAheadWouldFill,
    #[strum(to_string = "held client closed")]
    HoldExpired,
    #[strum(to_string = "connection ended while delayed")]
    EndedWhileDelayed,
    #[strum(to_string = "broker limit below rule")]
    BrokerLimitBelowRule,
    #[strum(to_string = "broker refused permitted message")]
    BrokerRefusedMessage,
    #[strum(to_string = "broker cut permitted message")]
    BrokerCutMessage,
    #[strum(to_string = "broker unreachable")]
    BrokerUnreachable,
    /// A kind of its own, because a script may take each `broker unreachable` for a present outage.
    #[strum(to_string = "broker was unreachable")]
    BrokerWasUnreachable,
    #[strum(to_string = "logins get no answer")]
    LoginsUnanswered,
    #[strum(to_string = "port closed")]
    PortClosed,
    #[strum(to_string = "shutdown requested")]
    ShutdownRequested,
    #[strum(to_string = "limits differ")]
    LimitsDiffer,
    #[strum(to_string = "dry run")]
    DryRun,
    /// A problem of another version of sizegate, by its name.
    #[strum(default, transparent)]
    Other(String),
}

impl ProblemKind {
    pub(crate) fn name(&self) -> &str {
        self.as_ref()
    }
}

impl Default for ProblemKind {
    fn default() -> Self {
        Self::Other(String::new())
    }
}

impl From<String> for ProblemKind {
    fn from(name: String) -> Self {
        name.as_str().into()
    }
}

impl From<ProblemKind> for String {
    fn from(kind: ProblemKind) -> Self {
        kind.to_string()
    }
}

#[cfg(test)]
#[test]
fn a_kind_is_read_back_from_its_name_also_if_it_is_unknown() {
    let unknown = ProblemKind::Other("of a later version".to_owned());
    for (kind, name) in [
        (ProblemKind::Held, "client held"),
        (unknown, "of a later version"),
    ] {
        let json = serde_json::to_value(&kind).unwrap();
        assert_eq!((json.as_str(), kind.name()), (Some(name), name));
        assert_eq!(serde_json::from_value::<ProblemKind>(json).unwrap(), kind);
    }
}
