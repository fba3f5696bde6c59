//! The log lines about single messages and frames.
//!
//! A line needs the client's names, and the gate can be asked for them only after its step. So the lines wait for the
//! end of the turn.

use gate::{ControlExcess, Gate, Hints, NotAccepted, Refusal, RefusalReason, Retry, Side};
use policy::{Direction, Mode, RuleLabel, VerdictKind};
use tokio::time::Instant;

use crate::services::Services;
use crate::services::names::{ConnectionFields, bounded};
use crate::services::telemetry::{
    self, ClosedBy, DroppedMessages, Incident, MessageLine, NearLimit, QuotaEvent, RefusalEvent,
    RefusalRemarks, Restraint,
};
use crate::services::traffic::ProblemKind;

/// A message or frame that waits for its line.
#[derive(Debug)]
pub(super) enum Unlogged {
    OverLimit(Refusal, Hints),
    /// So many equal messages beyond a rate.
    OverRate(Refusal, Hints, u64),
    /// It gets no line, and only counts for the vhost of its client.
    NearLimit(NearLimit),
    Dropped(DroppedMessages),
    /// Only a traced client has these.
    Permitted(MessageLine),
    NotAccepted(NotAccepted),
    ControlOverLimit(ControlExcess),
    Malformed(Side, String),
    /// The bytes of tables that grow during a shortage of memory.
    LargeTables(usize),
}

impl Unlogged {
    pub(super) fn log(self, gate: &dyn Gate, services: &Services, fields: &ConnectionFields<'_>) {
        let add = |event| _ = services.refusals.add(Instant::now(), fields, event);
        let problems = services.traffic.problems();

        match self {
            Self::OverLimit(refusal, hints) => {
                log_refusal(refusal, hints, 1, gate, services, fields)
            }
            Self::OverRate(refusal, hints, messages) => {
                let mode = match refusal.verdict {
                    VerdictKind::WouldDeny => Mode::DryRun,
                    VerdictKind::Allowed | VerdictKind::Denied => Mode::Enforce,
                };
                let event =
                    QuotaEvent::new(Restraint::Refused(messages), refusal.rule.clone(), mode);
                event.report(&services.metrics, &services.traffic, fields);
                log_refusal(refusal, hints, messages, gate, services, fields)
            }
            Self::NearLimit(_) => {}
            Self::Dropped(lost) => {
                problems.add_dropped(fields, lost.address.as_deref(), lost.messages);
                add(RefusalEvent::Dropped(lost));
            }
            Self::Permitted(line) => line.log(fields),
            Self::LargeTables(bytes) => telemetry::large_tables(fields, bytes),
            Self::NotAccepted(lost) => {
                if lost.outcome == "dropped" {
                    problems.add_dropped(fields, lost.address.as_deref(), lost.messages);
                }
                add(RefusalEvent::NotAccepted(lost));
            }
            Self::ControlOverLimit(it) => {
                Incident::ControlOversize(it).report(&services.metrics, &services.traffic, fields)
            }
            Self::Malformed(side, what) => Incident::Malformed(side, &what).report(
                &services.metrics,
                &services.traffic,
                fields,
            ),
        }
    }
}

/// Counts the oversized messages for their rules. Finding a rule's counter is costly, so consecutive ones share that.
pub(super) fn count_for_rules(lines: &[Unlogged], services: &Services) {
    fn oversized(line: &Unlogged) -> Option<&Refusal> {
        match line {
            Unlogged::OverLimit(refusal, _) => Some(refusal),
            _ => None,
        }
    }

    fn counter(line: &Unlogged) -> Option<(Direction, VerdictKind, &RuleLabel)> {
        oversized(line).map(|it| (it.direction, it.verdict, &it.rule))
    }

    for run in lines.chunk_by(|one, other| counter(one) == counter(other)) {
        if let Some(largest) = run.iter().filter_map(oversized).max_by_key(|it| it.size) {
            services.metrics.rules.count(largest, run.len() as u64);
        }
    }
}

/// Adds a dropped message. Consecutive ones with the same address share a line.
pub(super) fn add_dropped(
    lines: &mut Vec<Unlogged>,
    closed_by: ClosedBy,
    direction: Direction,
    address: Option<&str>,
) {
    match lines.last_mut() {
        Some(Unlogged::Dropped(earlier))
            if (earlier.closed_by, earlier.direction) == (closed_by, direction)
                && earlier.address.as_deref() == address =>
        {
            earlier.messages += 1;
        }
        _ => lines.push(Unlogged::Dropped(DroppedMessages {
            closed_by,
            direction,
            address: address.map(str::to_owned),
            messages: 1,
        })),
    }
}

/// Adds a message beyond a rate. A flood would fill the thread with its reports, so those that differ only in their size
/// are counted together.
pub(super) fn add_over_rate(lines: &mut Vec<Unlogged>, refusal: Refusal, hints: Hints) {
    let refusal = Refusal { size: 0, ..refusal };
    let hints = Hints {
        is_lower_bound: false,
        ..hints
    };
    for line in lines.iter_mut().rev().take(MAX_ALTERNATING) {
        if let Unlogged::OverRate(earlier, earlier_hints, messages) = line
            && (&*earlier, *earlier_hints) == (&refusal, hints)
        {
            *messages += 1;
            return;
        }
    }
    lines.push(Unlogged::OverRate(refusal, hints, 1));
}

/// Logs so many equal messages over their limit or their rate.
fn log_refusal(
    refusal: Refusal,
    hints: Hints,
    messages: u64,
    gate: &dyn Gate,
    services: &Services,
    fields: &ConnectionFields<'_>,
) {
    let limits = gate.limits();
    let warning = hints.warning(|| telemetry::selector_for(fields));
    if let Some(warning) = &warning {
        let problems = services.traffic.problems();
        problems.add(ProblemKind::MissedRefusal, fields, warning);
    }

    let verified = || telemetry::verified_selector_for(fields);
    let remedy = hints.remedy.map(|remedy| remedy.hint(&verified()));
    let selector = || telemetry::selector_for(fields);
    let escalation = hints.escalation.map(|cause| cause.hint(&selector()));
    let burst =
        (refusal.reason == RefusalReason::Rate(Retry::Never)).then(|| OVER_BURST.to_owned());
    let hint = burst
        .into_iter()
        .chain(remedy)
        .chain(escalation)
        .chain(warning)
        .reduce(|one, other| format!("{one}; {other}"));
    let remarks = RefusalRemarks {
        repeats: messages - 1,
        is_lower_bound: hints.is_lower_bound,
        library: gate.info().library.map(|name| bounded(name).into_owned()),
        hint,
    };

    let traced = limits
        .is_some_and(|limits| limits.is_debugged() && refusal.reason == RefusalReason::Size)
        .then(|| refusal.clone());
    let event = RefusalEvent::Refused(refusal, remarks);
    let is_logged = services.refusals.add(Instant::now(), fields, event);
    // Repeated refusals share a later warning, but a traced client needs a line for each message now.
    if !is_logged && let Some(line) = traced.and_then(MessageLine::over_limit) {
        line.log(fields);
    }
}

const OVER_BURST: &str = "this message is larger than the burst, so it can never pass; write the rate with a longer period";
/// The addresses between which a flood may alternate, and still be counted together.
const MAX_ALTERNATING: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::telemetry::tests::lines::refusal;

    #[test]
    fn the_refusals_of_one_turn_count_for_their_own_direction_and_verdict() {
        use {Direction::*, VerdictKind::*};
        let kinds = [
            (ToBroker, Denied),
            (ToBroker, Denied),
            (ToBroker, WouldDeny),
            (ToClient, WouldDeny),
            (ToBroker, Denied),
        ];
        let lines = kinds.map(|(direction, verdict)| {
            let refusal = Refusal {
                direction,
                verdict,
                ..refusal("t")
            };
            Unlogged::OverLimit(refusal, Hints::default())
        });
        let services = Services::unlimited();
        count_for_rules(&lines, &services);

        let metrics = services.render();
        let counted = metrics
            .lines()
            .filter(|it| it.starts_with("sizegate_rule_oversize_total") && !it.ends_with(" 0"));
        let counted = counted.map(|it| {
            (
                it.contains("send"),
                it.contains("would"),
                it.rsplit(' ').next().unwrap(),
            )
        });
        let mut counted = Vec::from_iter(counted);
        counted.sort_unstable();
        assert_eq!(
            counted,
            [(false, true, "1"), (true, false, "3"), (true, true, "1")]
        );
    }
}
