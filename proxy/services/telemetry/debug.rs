//! The lines that follow a connection step by step, for `--debug-for` and the levels `debug` and `trace`.
//!
//! The relay chooses the connections, so the log lets the lines of this module pass at any level. They have ceilings
//! of their own, and take nothing from the allowances of other lines.

use std::fmt::Display;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gate::protocols::Opening;
use gate::{Ending, Refusal, RefusalReason, Side};
use policy::{Direction, JudgedMessage, Limits, RuleLabel, VerdictKind};
use tracing::info;

use super::report::connection_line;
use crate::services::names::{ConnectionFields, LONGEST, bounded};

/// A step in the life of a connection.
#[derive(Clone, Copy)]
pub(crate) enum Milestone<'a> {
    Accepted,
    Tls(&'a Opening<'a>),
    WebSocket,
    ProtocolDetected,
    /// The client has sent its names.
    Identified,
    /// The login waits for the last bytes of the connection that it replaces.
    AwaitingOldConnection,
    /// That wait has reached its bound.
    WaitTimedOut,
    Dialling(&'a dyn Display),
    Dialled(&'a dyn Display),
    /// The broker has accepted the client, with the limit that was advertised to it.
    LoggedIn(&'a Limits, Option<u64>),
    /// A reload has selected a client that was logged in already.
    Selected(&'a Limits, Option<u64>),
    /// AMQP 1.0 advertises a limit after the login, for each link.
    Advertised(u64),
    /// The broker has refused a message with this reason code of MQTT 5.
    RefusedByBroker(u8),
    /// A direction has bytes on their way, and has not moved for a while.
    Stalled {
        direction: Direction,
        waits_for: &'static str,
    },
    Resumed(Direction),
    /// A side has closed the connection by the means of its protocol, with this reason.
    CloseReceived(Side, Option<&'a str>),
    /// A side has closed or reset its socket.
    PeerDisconnected(Side),
    Closing(Ending),
    /// Stands in for the usual last line at a level that hides it.
    Closed(Ending),
}

impl Milestone<'_> {
    #[cold]
    pub(crate) fn log(self, fields: &ConnectionFields<'_>) {
        let allowance = match self {
            Self::RefusedByBroker(_) => &MESSAGES,
            _ => &MILESTONES,
        };
        if !allowance.take() {
            return;
        }

        let plain = |message| connection_line!(debug, fields, "{message}");
        let with_broker =
            |message, broker: &dyn Display| connection_line!(debug, fields, %broker, "{message}");
        let with_ending = |message, ending: Ending| {
            connection_line!(
                debug,
                fields,
                side = ending.side_str(),
                reason = ending.reason.as_str(),
                "{message}"
            );
        };

        match self {
            Self::Accepted => plain("connection accepted"),
            Self::Tls(opening) => {
                let server_name = opening.server_name.map(bounded);
                let subject = opening.subject.map(bounded);
                connection_line!(
                    debug,
                    fields,
                    server_name = server_name.as_deref(),
                    subject = subject.as_deref(),
                    "TLS established"
                );
            }
            Self::WebSocket => plain("WebSocket established"),
            Self::ProtocolDetected => plain("protocol detected"),
            Self::Identified => plain("client identified"),
            Self::AwaitingOldConnection => plain("awaiting old connection"),
            Self::WaitTimedOut => plain("wait timed out"),
            Self::Dialling(broker) => with_broker("dialling broker", broker),
            Self::Dialled(broker) => with_broker("broker connected", broker),
            Self::LoggedIn(limits, advertised) => {
                log_limits("login accepted", fields, limits, advertised)
            }
            Self::Selected(limits, advertised) => {
                log_limits("following client", fields, limits, advertised)
            }
            Self::Advertised(advertised_limit) => {
                connection_line!(debug, fields, advertised_limit, "limit advertised")
            }
            Self::RefusedByBroker(code) => {
                let reason_code = format!("{code:#04X}");
                connection_line!(debug, fields, reason_code, "message refused by broker")
            }
            Self::Stalled {
                direction,
                waits_for,
            } => {
                connection_line!(
                    debug,
                    fields,
                    direction = direction.as_str(),
                    waits_for,
                    "stream stalled"
                );
            }
            Self::Resumed(direction) => connection_line!(
                debug,
                fields,
                direction = direction.as_str(),
                "stream resumed"
            ),
            Self::CloseReceived(side, why) => {
                let why = why.map(bounded);
                connection_line!(
                    debug,
                    fields,
                    side = side.as_str(),
                    close_reason = why.as_deref(),
                    "close received"
                );
            }
            Self::PeerDisconnected(side) => {
                connection_line!(debug, fields, side = side.as_str(), "peer disconnected")
            }
            Self::Closing(ending) => with_ending("connection closing", ending),
            Self::Closed(ending) => with_ending("connection closed", ending),
        }
    }
}

/// Logs the limits of a client for addresses without a rule.
fn log_limits(
    message: &str,
    fields: &ConnectionFields<'_>,
    limits: &Limits,
    advertised_limit: Option<u64>,
) {
    let [send, receive] = Direction::ALL.map(|direction| limits.limit(direction, b""));
    connection_line!(
        debug,
        fields,
        limit = send.size.0,
        rule = &*send.rule,
        receive_limit = (receive.size.0 > 0).then_some(receive.size.0),
        advertised_limit,
        user_verified = limits.has_unverified_user().then_some(false),
        "{message}"
    );
}

/// The line for one message of a followed client.
#[derive(Debug)]
pub(crate) struct MessageLine {
    direction: Direction,
    address: String,
    size: u64,
    /// None for a message beyond a rate.
    limit: Option<u64>,
    rule: RuleLabel,
    verdict: VerdictKind,
}

impl MessageLine {
    /// The line for a permitted message; none over the ceiling, so that a flood costs no copies.
    #[cold]
    pub(crate) fn permitted(message: &JudgedMessage<'_>) -> Option<Self> {
        // The extra byte lets the log mark the cut.
        let address = message.address.get(..=LONGEST).unwrap_or(message.address);
        MESSAGES.take().then(|| Self {
            direction: message.direction,
            address: String::from_utf8_lossy(address).into_owned(),
            size: message.size,
            limit: Some(message.limit.size.0),
            rule: message.limit.rule.clone(),
            verdict: message.verdict,
        })
    }

    /// The line for a refusal whose warning comes later, or not at all; none over the ceiling.
    pub(crate) fn over_limit(refusal: Refusal) -> Option<Self> {
        MESSAGES.take().then(|| Self {
            direction: refusal.direction,
            address: refusal.address.unwrap_or_default(),
            size: refusal.size,
            limit: (refusal.reason == RefusalReason::Size).then_some(refusal.limit),
            rule: refusal.rule,
            verdict: refusal.verdict,
        })
    }

    pub(crate) fn log(&self, fields: &ConnectionFields<'_>) {
        let message = match (self.verdict, self.limit) {
            (VerdictKind::Allowed, _) => "message permitted",
            (_, Some(_)) => "message over limit",
            (_, None) => "message over rate",
        };
        connection_line!(
            trace,
            fields,
            address = &*bounded(&self.address),
            direction = self.direction.as_str(),
            size = self.size,
            limit = self.limit,
            rule = &*self.rule,
            verdict = self.verdict.as_str(),
            "{message}"
        );
    }
}

/// Renews the allowances, and logs how many lines were left out. `unqueued` of them found no room in the queue.
pub(super) fn begin_second(unqueued: u64) {
    let lines = MILESTONES.renew() + MESSAGES.renew() + unqueued;
    if lines > 0 {
        info!(lines, "debug lines dropped");
    }
}

/// The lines of one kind that were asked for in this second.
struct Allowance(AtomicU64);

impl Allowance {
    fn take(&self) -> bool {
        self.0.fetch_add(1, Relaxed) < MAX_LINES
    }

    /// Returns the number of lines that were left out.
    fn renew(&self) -> u64 {
        self.0.swap(0, Relaxed).saturating_sub(MAX_LINES)
    }
}

/// Apart from [`MESSAGES`], so that a flood does not hide how its connection ends.
static MILESTONES: Allowance = Allowance(AtomicU64::new(0));
static MESSAGES: Allowance = Allowance(AtomicU64::new(0));

/// The target of these lines in `tracing`.
pub(super) const TARGET: &str = module_path!();
/// The lines of each kind in a second. Formatting them takes about a hundredth of that second.
const MAX_LINES: u64 = 1_000;
