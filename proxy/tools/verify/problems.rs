//! What each kind of problem in `top` means for the protection of the broker.

use gate::protocols::{OnUnknown, Settings};
use policy::Mode;

use super::{Check, CheckTopic, sentence};
use crate::services::traffic::{ProblemKind, ProblemReport};

/// The match has no wildcard, so that a new kind cannot be forgotten.
pub(super) fn check(problem: &ProblemReport, settings: &Settings) -> Option<Check> {
    use ProblemKind::*;

    match problem.kind {
        UncheckedWebSocket => {
            let policy = &settings.policy;
            let is_still_forwarded = settings.amqp10.on_opaque == OnUnknown::Forward
                || policy.only_observes()
                || policy.mode() == Mode::DryRun;
            is_still_forwarded.then(|| {
                CheckTopic::Limits.fail(
                    "a WebSocket client was forwarded unread",
                    sentence(&problem.text),
                )
            })
        }
        OtherAddress => Some(CheckTopic::OtherPorts.unknown(format!(
            "the broker has named another address, {}",
            problem.text
        ))),
        // The check of that broker weighs it.
        Mismatch { .. } => None,
        // No verdict depends on the state.
        StateNotSaved => None,
        // The files and their dates are checked as they are now.
        LimitsNotReloaded
        | CertificatesNotReloaded
        | CertificateExpired
        | CertificateExpiresSoon => None,
        // These pass only while no limit is enforced, which fails by itself.
        UnknownForwarded | Malformed | ControlOversize => None,
        // These load the broker, but within the limits.
        ReconnectLoop | SharedClientId | LoginFlood => None,
        // These are the broker's own decisions, or follow from a refusal.
        BrokerRefusedLogin | Blocked | DroppedAfterDetach => None,
        // These concern clients, and let nothing past the limits.
        ClientRejected | Ceiling | Tls | LoginRefused | Denied | Unresponsive | Evicted
        | JobKept | MissedRefusal | OneAddress | MemoryShort | MemoryNearHigh => None,
        // These follow from a rate or a connection limit.
        Delayed | WouldDelay | Held | WouldHold | ReadAheadFull | ReadAheadWouldFill
        | HoldExpired | RateEvaded | EndedWhileDelayed | RateRefused | RateWouldRefuse => None,
        // Only the views list these.
        BrokerWasUnreachable | LoginsUnanswered => None,
        // These are derived from facts that have checks of their own.
        BrokerLimitBelowRule | BrokerRefusedMessage | BrokerCutMessage | BrokerUnreachable
        | PortClosed | ShutdownRequested | LimitsDiffer | DryRun | Other(_) => None,
    }
}
