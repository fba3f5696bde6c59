//! The log lines and counters for delayed and held clients.

use std::sync::Arc;

use gate::policy::{Identity, Mode, QuotaKind};

use super::MetricRegistry;
use super::report::connection_line;
use crate::names::{ConnectionFields, without_signatures};
use crate::traffic::{ProblemKind, Traffic};

/// What a rate or a connection limit has done to a client, or would have in a dry run.
#[derive(Debug)]
pub(crate) struct QuotaEvent {
    pub(crate) restraint: Restraint,
    pub(crate) rule: Arc<str>,
    pub(crate) mode: Mode,
    /// Whether it gets a log line as well as a count.
    pub(crate) is_logged: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Restraint {
    /// A message waits.
    Delayed,
    /// The client waits for a place.
    Held,
    /// No place became free in time.
    HoldExpired,
    /// The read-ahead is full. A dry run names a rate whose burst would hold the backlog.
    Overflow(Option<String>),
    /// The connection ended while messages waited. This many received bytes did not reach the broker; none if the
    /// client may have lost more.
    Ended(Option<u64>),
    /// All clients under a default have the address of this one, and so share one allowance.
    OneAddress,
}

impl Restraint {
    /// The values of the label `event` that a quota of this kind can cause.
    pub(super) fn events_of(kind: QuotaKind) -> impl Iterator<Item = &'static str> {
        let restraints: &[Self] = match kind {
            QuotaKind::Connections => &[Self::Held, Self::HoldExpired],
            QuotaKind::Messages | QuotaKind::Bytes => {
                &[Self::Delayed, Self::Overflow(None), Self::Ended(None)]
            }
        };
        let words =
            |restraint: &Self| [Mode::Enforce, Mode::DryRun].map(|mode| restraint.words(mode));
        restraints
            .iter()
            .flat_map(words)
            .flatten()
            .map(|(event, _)| event)
    }

    /// The label `event` and the log message; none if it is not counted.
    fn words(&self, mode: Mode) -> Option<(&'static str, &'static str)> {
        Some(match (self, mode) {
            (Self::Delayed, Mode::Enforce) => ("delayed", "client delayed"),
            (Self::Delayed, Mode::DryRun) => ("would-delay", "client would be delayed"),
            (Self::Held, Mode::Enforce) => ("held", "client held"),
            (Self::Held, Mode::DryRun) => ("would-hold", "client would be held"),
            (Self::Overflow(_), Mode::Enforce) => ("full", "read-ahead full"),
            (Self::Overflow(_), Mode::DryRun) => ("would-fill", "read-ahead would be full"),
            (Self::HoldExpired, _) => ("closed", "held client closed"),
            (Self::Ended(_), _) => ("ended-delayed", "connection ended while delayed"),
            (Self::OneAddress, _) => return None,
        })
    }
}

impl QuotaEvent {
    /// Counts and logs the event, and lists it in `sizegate top`.
    #[cold]
    pub(crate) fn report(
        &self,
        metrics: &MetricRegistry,
        traffic: &Traffic,
        fields: &ConnectionFields<'_>,
    ) {
        let Some((event, message)) = self.restraint.words(self.mode) else {
            return self.report_one_address(traffic, fields);
        };

        let rule = &*self.rule;
        let throttled = &metrics.families.throttled;
        throttled
            .with_label_values(&[event, &without_signatures(rule)])
            .inc();
        if !self.is_logged {
            return;
        }

        let (lost_bytes, lost, burst) = match &self.restraint {
            Restraint::Ended(bytes) => (*bytes, bytes.is_none().then_some("unknown"), None),
            Restraint::Overflow(burst) => (None, None, burst.as_deref()),
            _ => (None, None, None),
        };
        let detail = burst.map_or(rule.to_owned(), |burst| {
            format!("{rule}; {burst} would hold the backlog")
        });

        traffic
            .problems()
            .add(ProblemKind::Quota(message), fields, &detail);
        connection_line!(warn, fields, rule, lost_bytes, lost, burst, "{message}");
    }

    /// This concerns the configuration, so it names no client, and has no count.
    fn report_one_address(&self, traffic: &Traffic, fields: &ConnectionFields<'_>) {
        let (message, rule) = ("clients share one address", &*self.rule);
        let hint = "so far, all clients under this default share one allowance; behind a proxy, add \
                    --proxy-protocol-from or --forwarded-for-from, or write a rule for user:* or client:*";
        let nameless = ConnectionFields {
            identity: Identity::default(),
            group: None,
            ..*fields
        };
        let problems = traffic.problems();
        problems.add(
            ProblemKind::Quota(message),
            &nameless,
            &format!("{rule}: {hint}"),
        );
        connection_line!(warn, fields, rule, hint, "{message}");
    }
}
