//! The log lines and counters for what rates, connection limits and `--deny` do to clients.

use std::sync::Weak;
use std::sync::atomic::AtomicUsize;

use policy::{Identity, Mode, QuotaKind, RuleLabel};

use super::MetricRegistry;
use super::report::connection_line;
use super::selector::{narrow_selector_for, verified_selector_for};
use crate::services::names::{ConnectionFields, bounded, without_signatures};
use crate::services::quotas::OpenDebt;
use crate::services::traffic::{ProblemKind, ProblemReport, Traffic};

/// What a rate, a connection limit or `--deny` has done to a client, or would have in a dry run.
#[derive(Debug)]
pub(crate) struct QuotaEvent {
    pub(crate) restraint: Restraint,
    pub(crate) rule: RuleLabel,
    pub(crate) mode: Mode,
    pub(crate) is_counted: bool,
    pub(crate) is_logged: bool,
    /// The debt, if that is the cause.
    pub(crate) debt: Option<OpenDebt>,
    /// Whether the backlog would take minutes.
    pub(crate) is_flood: bool,
    /// The client's bytes that wait for a rate, for as long as it is connected.
    pub(crate) backlog: Option<Weak<AtomicUsize>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Restraint {
    /// A message waits.
    Delayed,
    /// So many messages were refused. Their log lines are those of other refusals.
    Refused(u64),
    /// The client's login waits for a place, or for a debt.
    Held,
    /// It has waited too long.
    HoldExpired,
    /// The read-ahead is full. A dry run names a rate whose burst would hold the backlog.
    Overflow(Option<String>),
    /// The connection ended while messages waited. This many received bytes did not reach the broker; none if the
    /// client may have lost more.
    Ended(Option<u64>),
    /// All clients under a default have the address of this one, and so share one allowance.
    OneAddress,
    /// The client has left with a backlog, like many before it that have not returned under the same id.
    Evaded,
    /// `--deny` holds its login, or ends its connection.
    Denied,
}

impl Restraint {
    /// The values of the label `event` that a quota of this kind can cause.
    pub(super) fn events_of(kind: QuotaKind) -> impl Iterator<Item = &'static str> {
        let restraints: &'static [Self] = match kind {
            QuotaKind::Connections => &[Self::Held, Self::HoldExpired],
            QuotaKind::Messages | QuotaKind::Bytes => &[
                Self::Delayed,
                Self::Refused(0),
                Self::Overflow(None),
                Self::Ended(None),
            ],
        };
        Self::events(restraints)
    }

    /// The values of that label for a rule of `--deny`.
    pub(super) fn events_of_denial() -> impl Iterator<Item = &'static str> {
        Self::events(&[Self::Denied])
    }

    /// The kinds of the problems about a client under a rule. A cause comes before its consequences.
    pub(crate) fn problem_kinds() -> impl Iterator<Item = ProblemKind> {
        let enforced = [
            Self::Denied,
            Self::Refused(0),
            Self::Delayed,
            Self::Overflow(None),
            Self::Ended(None),
            Self::Held,
            Self::HoldExpired,
        ];
        let foreseen = [
            Self::Refused(0),
            Self::Delayed,
            Self::Overflow(None),
            Self::Held,
        ];

        let enforced = enforced.into_iter().map(|it| it.words(Mode::Enforce));
        let foreseen = foreseen.into_iter().map(|it| it.words(Mode::DryRun));
        enforced.chain(foreseen).flatten().map(|(_, kind)| kind)
    }

    fn events(restraints: &'static [Self]) -> impl Iterator<Item = &'static str> {
        let words =
            |restraint: &Self| [Mode::Enforce, Mode::DryRun].map(|mode| restraint.words(mode));
        restraints
            .iter()
            .flat_map(words)
            .flatten()
            .map(|(event, _)| event)
    }

    /// The label `event` and the kind of problem; none if it is not counted.
    fn words(&self, mode: Mode) -> Option<(&'static str, ProblemKind)> {
        Some(match (self, mode) {
            (Self::Delayed, Mode::Enforce) => ("delayed", ProblemKind::Delayed),
            (Self::Delayed, Mode::DryRun) => ("would-delay", ProblemKind::WouldDelay),
            (Self::Refused(_), Mode::Enforce) => ("refused", ProblemKind::RateRefused),
            (Self::Refused(_), Mode::DryRun) => ("would-refuse", ProblemKind::RateWouldRefuse),
            (Self::Held, Mode::Enforce) => ("held", ProblemKind::Held),
            (Self::Held, Mode::DryRun) => ("would-hold", ProblemKind::WouldHold),
            (Self::Overflow(_), Mode::Enforce) => ("full", ProblemKind::ReadAheadFull),
            (Self::Overflow(_), Mode::DryRun) => ("would-fill", ProblemKind::ReadAheadWouldFill),
            (Self::HoldExpired, _) => ("closed", ProblemKind::HoldExpired),
            (Self::Ended(_), _) => ("ended-delayed", ProblemKind::EndedWhileDelayed),
            (Self::Denied, Mode::Enforce) => ("denied", ProblemKind::Denied),
            (Self::Denied, Mode::DryRun) | (Self::OneAddress | Self::Evaded, _) => return None,
        })
    }
}

impl QuotaEvent {
    /// An event that gets a log line.
    pub(crate) fn new(restraint: Restraint, rule: RuleLabel, mode: Mode) -> Self {
        Self {
            restraint,
            rule,
            mode,
            is_counted: true,
            is_logged: true,
            debt: None,
            is_flood: false,
            backlog: None,
        }
    }

    /// Counts and logs the event, and lists it in `sizegate top`.
    #[cold]
    pub(crate) fn report(
        &self,
        metrics: &MetricRegistry,
        traffic: &Traffic,
        fields: &ConnectionFields<'_>,
    ) {
        let Some((event, kind)) = self.restraint.words(self.mode) else {
            return match self.restraint {
                Restraint::Evaded => self.report_evasion(traffic, fields),
                _ => self.report_one_address(traffic, fields),
            };
        };

        let rule = &*self.rule;
        let throttled = &metrics.families.throttled;
        let counter = throttled.with_label_values(&[event, &without_signatures(rule)]);
        if let Restraint::Refused(count) = self.restraint {
            counter.inc_by(count);
            let problem = ProblemReport {
                count,
                ..ProblemReport::of_rule(&kind, fields, &self.rule)
            };
            traffic.problems().add_restraint(&problem, None);
            return;
        }
        counter.inc_by(self.is_counted.into());
        if self.restraint == Restraint::Denied {
            return self.report_denial(traffic, fields);
        }
        if !self.is_logged {
            return;
        }

        let (lost_bytes, lost, burst) = match &self.restraint {
            Restraint::Ended(bytes) => (*bytes, bytes.is_none().then_some("unknown"), None),
            Restraint::Overflow(burst) => (None, None, burst.as_deref()),
            _ => (None, None, None),
        };
        let hint = match self.debt {
            Some(_) => Some(DEBT_HINT.to_owned()),
            None => self
                .is_flood
                .then(|| flood_hint(&narrow_selector_for(fields))),
        };
        let hint = hint.as_deref();

        let mut problem = ProblemReport::of_rule(&kind, fields, &self.rule);
        problem.hint = hint.map(str::to_owned);
        if let Some(burst) = burst {
            problem.hint = Some(format!("{burst} would hold the backlog"));
        }
        let backlog = self.backlog.as_ref();
        let backlog = backlog.filter(|_| self.restraint == Restraint::Delayed);
        traffic.problems().add_restraint(&problem, backlog);

        let debt_seconds = self
            .debt
            .map(|OpenDebt(left)| left.as_secs_f64().ceil() as u64);
        connection_line!(
            warn,
            fields,
            rule,
            lost_bytes,
            lost,
            burst,
            debt_seconds,
            hint,
            "{kind}"
        );
    }

    /// All clients of one rule are one problem, and get one line a minute.
    fn report_denial(&self, traffic: &Traffic, fields: &ConnectionFields<'_>) {
        let kind = ProblemKind::Denied;
        let rule = &*self.rule;
        if let Some(connections) = traffic.problems().add_denied(&kind, fields, &self.rule) {
            connection_line!(warn, fields, rule, connections, "{kind}");
        }
    }

    /// All ids of a sender are one problem, and get one line a minute.
    fn report_evasion(&self, traffic: &Traffic, fields: &ConnectionFields<'_>) {
        let (kind, rule) = (ProblemKind::RateEvaded, &*self.rule);
        let hint = evasion_hint(&verified_selector_for(fields));
        let mut sender = *fields;
        sender.identity.client = None;
        let mut problem = ProblemReport::of_rule(&kind, &sender, &self.rule);
        problem.hint = Some(hint.clone());
        if traffic.problems().add_restraint(&problem, None) {
            connection_line!(warn, fields, rule, hint, "{kind}");
        }
    }

    /// This concerns the configuration, so it names no client, and has no count.
    fn report_one_address(&self, traffic: &Traffic, fields: &ConnectionFields<'_>) {
        let (kind, rule) = (ProblemKind::OneAddress, &*self.rule);
        let hint = "so far, all clients under this default share one allowance; behind a proxy, add \
                    --proxy-protocol-from or --forwarded-for-from, or write a rule for user:* or client:*";
        let nameless = ConnectionFields {
            identity: Identity::default(),
            group: None,
            ..*fields
        };
        let problem = ProblemReport {
            text: bounded(&format!("{rule}: {hint}")).into_owned(),
            hint: Some(hint.to_owned()),
            ..ProblemReport::of_rule(&kind, &nameless, &self.rule)
        };
        let problems = traffic.problems();
        problems.add_restraint(&problem, None);
        connection_line!(warn, fields, rule, hint, "{kind}");
    }
}

fn flood_hint(selector: &str) -> String {
    format!(
        "the backlog needs over two minutes at this rate, and reaches the broker at once if the client leaves; \
         if it is a flood, add --on-excess {selector}=refuse"
    )
}

fn evasion_hint(selector: &str) -> String {
    format!(
        "clients with new ids keep leaving with a backlog, which passes at once; only --on-excess refuse stops that, \
         or --on-excess {selector}=refuse for this sender alone"
    )
}

const DEBT_HINT: &str =
    "this client is in debt, because its backlog has passed without the rate's delay";
