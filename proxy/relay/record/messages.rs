//! The records and the log lines of single messages and frames.
//!
//! A line needs the client's names, and the gate can be asked for them only after its step. So the lines wait for the
//! end of the turn.

use std::cell::OnceCell;
use std::sync::Arc;

use gate::{
    ControlExcess, Escalation, Gate, Hints, NotAccepted, Refusal, RefusalReason, Retry, Side,
};
use policy::{Direction, Limits, Mode, RuleLabel, VerdictKind};
use tokio::time::Instant;

use crate::services::Services;
use crate::services::names::ConnectionFields;
use crate::services::telemetry::records::{Cause, Event, Record, RecordedMessage, Sender};
use crate::services::telemetry::{
    self, Incident, MessageLine, Milestone, NearLimit, QuotaEvent, Restraint,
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
    /// So many messages of a transaction.
    RolledBack(u64),
    /// Only a traced client has these two.
    Permitted(MessageLine),
    RefusedByBroker(u8),
    NotAccepted(NotAccepted),
    ControlOverLimit(ControlExcess),
    Malformed(Side, String),
    /// The bytes of tables that grow during a shortage of memory.
    LargeTables(usize),
}

/// Messages that have arrived on a channel or link that was closed.
#[derive(Debug)]
pub(super) struct DroppedMessages {
    closed_by: ClosedBy,
    direction: Direction,
    address: Option<String>,
    messages: u64,
}

/// Who has closed the channel or link of a dropped message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClosedBy {
    Sizegate,
    Sender,
}

/// Writes the records and the lines of one turn.
pub(super) struct Reporter<'a> {
    gate: &'a dyn Gate,
    services: &'a Services,
    fields: &'a ConnectionFields<'a>,
    sender: OnceCell<Arc<Sender>>,
}

impl<'a> Reporter<'a> {
    pub(super) fn new(
        gate: &'a dyn Gate,
        services: &'a Services,
        fields: &'a ConnectionFields<'a>,
    ) -> Self {
        Self {
            gate,
            services,
            fields,
            sender: OnceCell::new(),
        }
    }

    /// Whether it has made a record.
    pub(super) fn has_recorded(&self) -> bool {
        self.sender.get().is_some()
    }

    pub(super) fn sender(&self) -> &Arc<Sender> {
        self.sender.get_or_init(|| {
            let sender = Sender::new(self.fields, self.gate.info().library);
            Arc::new(match (self.gate.judged_names(), self.gate.limits()) {
                (Some(names), Some(limits)) => {
                    sender.judged_by(&names, &self.fields.identity, limits)
                }
                _ => sender,
            })
        })
    }

    /// Records the client's bytes that the end of its connection has cost.
    pub(super) fn lost_at_end(&self, cause: Cause, bytes: u64) {
        // The gate does not count a message whose first bytes it has forwarded. Other bytes may be pings, or garbage.
        let counted = self.gate.drop_facts().lost_messages;
        let messages = counted.max((cause == Cause::Backlog).into());
        if messages > 0 {
            let message = RecordedMessage {
                lost_bytes: Some(bytes),
                ..RecordedMessage::default()
            };
            self.add(
                Event::of_loss(Direction::ToBroker, cause),
                message,
                messages,
            );
        }
    }

    pub(super) fn log(&self, unlogged: Unlogged) {
        let (services, fields) = (self.services, self.fields);
        let problems = services.traffic.problems();
        let sent_to = |address| RecordedMessage {
            address,
            ..RecordedMessage::default()
        };

        match unlogged {
            Unlogged::OverLimit(refusal, hints) => self.log_refusal(refusal, hints, 1),
            Unlogged::OverRate(refusal, hints, messages) => {
                let mode = match refusal.verdict {
                    VerdictKind::WouldDeny => Mode::DryRun,
                    VerdictKind::Allowed | VerdictKind::Denied => Mode::Enforce,
                };
                let event =
                    QuotaEvent::new(Restraint::Refused(messages), refusal.rule.clone(), mode);
                event.report(&services.metrics, &services.traffic, fields);
                self.log_refusal(refusal, hints, messages);
            }
            Unlogged::NearLimit(_) => {}
            Unlogged::Dropped(lost) => {
                problems.add_dropped(fields, lost.address.as_deref(), lost.messages);
                let event = Event {
                    hint: Some(lost.closed_by.hint().to_owned()),
                    ..Event::of_loss(lost.direction, Cause::Detached)
                };
                self.add(event, sent_to(lost.address), lost.messages);
            }
            Unlogged::RolledBack(messages) => {
                let event = Event::of_loss(Direction::ToBroker, Cause::Rollback);
                self.add(event, sent_to(None), messages);
            }
            Unlogged::Permitted(line) => line.log(fields),
            Unlogged::RefusedByBroker(code) => Milestone::RefusedByBroker(code).log(fields),
            Unlogged::LargeTables(bytes) => telemetry::large_tables(fields, bytes),
            Unlogged::NotAccepted(lost) => {
                let mut cause = Cause::NotAccepted;
                if lost.outcome == "dropped" {
                    cause = Cause::Detached;
                    problems.add_dropped(fields, lost.address.as_deref(), lost.messages);
                }
                let event = Event {
                    outcome: Some(lost.outcome.into()),
                    ..Event::of_loss(Direction::ToBroker, cause)
                };
                self.add(event, sent_to(lost.address), lost.messages);
            }
            Unlogged::ControlOverLimit(it) => {
                Incident::ControlOversize(it).report(&services.metrics, &services.traffic, fields)
            }
            Unlogged::Malformed(side, what) => Incident::Malformed(side, &what).report(
                &services.metrics,
                &services.traffic,
                fields,
            ),
        }
    }

    /// Logs so many equal messages over their limit or their rate.
    fn log_refusal(&self, refusal: Refusal, hints: Hints, messages: u64) {
        let traced = is_traced(self.gate).then(|| refusal.clone());
        let hint = self.hint(&refusal, hints);
        let (event, mut message) = Event::of_refusal(refusal);
        message.size_is_lower_bound = hints.is_lower_bound && message.size.is_some();
        let event = Event {
            hint,
            rolls_back: hints.escalation == Some(Escalation::RollBack),
            ..event
        };

        // Repeated refusals share a later warning, but a traced client needs a line for each message now.
        if !self.add(event, message, messages)
            && let Some(line) = traced.and_then(MessageLine::over_limit)
        {
            line.log(self.fields);
        }
    }

    /// The advice for a refusal. It also lists a refusal that may go unnoticed as a problem.
    fn hint(&self, refusal: &Refusal, hints: Hints) -> Option<String> {
        let selector = || telemetry::selector_for(self.fields);
        let warning = hints.warning(selector);
        if let Some(warning) = &warning {
            let problems = self.services.traffic.problems();
            problems.add(ProblemKind::MissedRefusal, self.fields, warning);
        }

        let verified = || telemetry::verified_selector_for(self.fields);
        let parts = [
            (refusal.reason == RefusalReason::Rate(Retry::Never)).then(|| OVER_BURST.to_owned()),
            hints.remedy.map(|remedy| remedy.hint(&verified())),
            hints.escalation.map(|cause| cause.hint(&selector())),
            warning,
        ];
        (parts.into_iter().flatten()).reduce(|one, other| format!("{one}; {other}"))
    }

    /// Returns whether the log has its line already.
    fn add(&self, event: Event, message: RecordedMessage, messages: u64) -> bool {
        let record = Record::new(self.sender(), event, message, messages);
        self.services.refusals.add(Instant::now(), record)
    }
}

impl ClosedBy {
    fn hint(self) -> &'static str {
        match self {
            Self::Sizegate => {
                "sizegate has closed this channel or link after a refusal; \
                 if this repeats, the client has not noticed that, so restart it"
            }
            Self::Sender => {
                "the client has closed this link or session itself, and no broker accepts a later message; \
                 let it wait for the outcomes of its messages before it closes"
            }
        }
    }
}

fn is_traced(gate: &dyn Gate) -> bool {
    gate.limits().is_some_and(Limits::is_debugged)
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
