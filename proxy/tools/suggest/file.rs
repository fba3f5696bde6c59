//! Writes a revision into the limits file in force. Without a file, the result replaces the limits on the command line.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use policy::{Direction, Mode, Policy, RuleId, Selector, VerdictKind};

use super::outliers::is_large;
use super::proposals::{Exception, Proposal, ProposedChange, proposals};
use super::revision::{Revision, Target};
use super::summary::{summary, tightening};
use crate::services::traffic::sizes::replay::Judge;
use crate::services::traffic::{COPY_FACTOR, Note, ProblemKind, SizeClass, with_room};
use crate::settings::config::differs_on_disk;
use crate::tools::report::observed::Observed;
use crate::tools::shared::broker_side::{Publishes, REMINDER, needs_reminder, only_delivered};
use crate::tools::shared::draft::{
    Draft, IDLE, Line, REMARK, REPLACES_FLAGS, SendLimit, SendRules, limit_text, selectors_text,
};
use crate::tools::shared::text::{last_seen, window_text};
use crate::tools::shared::watch_time;

/// A suggestion.
#[derive(Debug, Default)]
pub(crate) struct Suggested {
    /// The replacement for the limits file.
    pub(crate) file: String,
    /// The comments that the operator must see before the file is replaced.
    pub(crate) warnings: Vec<String>,
    /// What it adds, raises or lowers, as comments.
    pub(crate) summary: Vec<String>,
}

/// The limits file of a policy, fitted to the traffic.
pub(crate) fn suggest(observed: &Observed, policy: &Arc<Policy>) -> Suggested {
    let typed = &*policy.provenance().send_limits;
    let text = policy.provenance().file.as_deref();
    // The rules of the command line come first, as they do in the policy.
    let mut configured = SendRules::default();
    let command_line = Draft::read(if text.is_some() { typed } else { "" }, &mut configured);
    let mut file = Draft::read(text.unwrap_or(typed), &mut configured);

    let mut warnings = Vec::from_iter(edited_on_disk(policy));
    for warning in &observed.warnings {
        warnings.push(format!("{REMARK} WARNING: {warning}"));
    }
    if observed.classes.is_empty() && !observed.job_copies.iter().any(is_large) {
        file.remove_comments(IDLE);
        warnings.push(IDLE.to_owned());
        let file = format!("{file}\n{}\n", warnings.join("\n"));
        return Suggested {
            file: file.trim_start().to_owned(),
            warnings,
            summary: Vec::new(),
        };
    }

    file.remove_comments(REMARK);
    let mut classes = [&observed.classes[..], &observed.job_copies].concat();
    classes.sort_by_key(|class| Reverse(class.largest.size));
    let sent = Publishes::new(observed.all_sent());
    let delivered = only_delivered(&observed.deliveries, &sent);
    let mut revision = Revision::new(&classes, policy, &configured);
    revision.consider(&delivered);

    let mut writer = Writer {
        revision: &revision,
        policy,
        file,
        command_line,
        end: Vec::new(),
        warnings,
    };
    let proposals = proposals(&revision);
    let is_rule = |proposal: &&Proposal<'_>| !matches!(proposal.change, ProposedChange::Impossible);
    let proposed_rules = proposals.iter().filter(is_rule).count();
    let summary = summary(&revision, &observed.clients, proposed_rules);
    writer.write(proposals);

    let mut end = writer.end;
    let mut warnings = writer.warnings;
    if text.is_none() && !typed.is_empty() {
        end.push(REPLACES_FLAGS.to_owned());
    }
    end.extend(problem_remarks(observed));
    end.extend(warnings.iter().cloned());

    // The head of the file names the time already.
    let seconds = watch_time::longest(observed.sources.iter());
    let seconds = seconds.unwrap_or(observed.watched().as_secs());
    if let Some(warning) = tightening(&revision).and_then(|it| watch_time::warning(it, seconds)) {
        warnings.push(format!("{REMARK} {warning}"));
    }

    let file = format!(
        "{}\n\n{}\n\n{}",
        head(observed),
        writer.file,
        end.join("\n")
    );
    Suggested {
        file: file.trim().to_owned() + "\n",
        warnings,
        summary,
    }
}

/// A remark about each sizegate that has watched.
fn head(observed: &Observed) -> String {
    let mut lines = Vec::new();
    for source in &observed.sources {
        let (node, taken) = (&source.node, &source.taken);
        let time = time_text(source.watched_seconds);
        lines.push(format!("{node} has watched for {time}, until {taken}."));
    }
    if observed.sources.is_empty() {
        let time = time_text(observed.watched().as_secs());
        lines.push(format!("sizegate has watched for {time}."));
    }
    lines.extend(observed.window.map(window_text));

    Vec::from_iter(lines.iter().map(|line| format!("{REMARK} {line}"))).join("\n")
}

/// A time such as `3h 12m`. Seconds matter only in the first minute.
fn time_text(seconds: u64) -> String {
    let rounded = match seconds {
        ..60 => seconds,
        _ => seconds - seconds % 60,
    };
    humantime::format_duration(Duration::from_secs(rounded)).to_string()
}

struct Writer<'a> {
    revision: &'a Revision<'a>,
    policy: &'a Arc<Policy>,
    file: Draft,
    /// The limits that no file can change.
    command_line: Draft,
    /// The comments at the end of the file.
    end: Vec<String>,
    /// See [`Suggested::warnings`].
    warnings: Vec<String>,
}

impl Writer<'_> {
    fn write(&mut self, proposals: Vec<Proposal<'_>>) {
        let mut added = Vec::new();
        for target in self.revision.revised() {
            if let Some(limit) = send_limit(target) {
                self.resize(target, limit);
            }
        }
        self.renew_largest();

        for (target, rule) in self.revision.added() {
            let line = match rule.keeps {
                Some(keeps) => self.keeper_line(&rule.selectors, keeps),
                None => {
                    let mut line = Line::new(&rule.selectors, self.revision.size(target));
                    explain(&mut line, self.revision, target);
                    let old = limit_text(self.revision.old_size(target));
                    line.comment(format!("{REMARK} New rule. These messages had {old}."));
                    line
                }
            };
            added.push((target, line));
        }

        for proposal in proposals {
            self.propose(&proposal, &mut added);
        }
        for (_, line) in added {
            self.file.append(line);
        }

        let revision = self.revision;
        let revised = revision.revised();
        let is_exceeded = |named: &u64| revised.iter().any(|it| revision.size(*it) > *named);
        let is_unusual = |&target: &Target| {
            let mut basis = revision.basis(target).iter();
            basis.any(|class| needs_reminder(class, revision.size(target)))
        };
        let classes = revision.observations.iter().map(|it| it.class);
        let named = classes.filter_map(|class| class.broker_limit).max();
        if let Some(named) = named.filter(is_exceeded) {
            self.end.push(format!(
                "{REMARK} The broker has named a limit of {named} bytes. Some limits are higher, for a forwarded message or for another protocol or upstream."
            ));
        } else if revised.iter().any(is_unusual) {
            self.end.push(format!("{REMARK} {REMINDER}"));
        }

        if let Some((target, message)) = revision.doubt() {
            self.warnings.push(format!(
                "{REMARK} WARNING: {} may refuse {} bytes to {:?}, because it may match a name that is not recorded, such as a routing key in CC or BCC.",
                selectors_text(revision.selectors(target)), message.size, message.address
            ));
        }

        for rule in &self.revision.abandoned {
            self.end.push(format!(
                "{REMARK} The default has risen instead of a rule for {rule}, which would outrank your rules."
            ));
        }
    }

    /// Gives the default or a rule in force its revised size.
    fn resize(&mut self, target: Target, limit: SendLimit) {
        let (old, size) = (self.revision.old_size(target), self.revision.size(target));
        if let Some(line) = self.command_line.line(limit) {
            let (line, old_text) = (line.with_size(size), limit_text(old));
            let remark =
                format!("# {line}  {REMARK} set this on the command line, instead of {old_text}.");
            if size != old {
                self.end.extend(reasons(self.revision, target));
                self.end.push(remark);
            }
        } else if let Some(line) = self.file.line(limit) {
            explain(line, self.revision, target);
            line.resize(old, size);
        } else if limit == SendLimit::Default {
            let mut line = Line::new(&[], old);
            explain(&mut line, self.revision, target);
            line.resize(old, size);
            self.file.append(line);
        }
    }

    /// Corrects the comment of each rule that has passed a larger message since, also if the rule stays as it is.
    fn renew_largest(&mut self) {
        let mut renewed = BTreeSet::new();
        for observation in &self.revision.observations {
            let (class, size) = (observation.class, observation.size());
            let has_passed = class.largest.direction == Direction::ToBroker
                && class.largest.verdict != VerdictKind::Denied
                && !class.is_over_broker_limit(size);
            for &rule in observation.rule.iter().chain(&observation.other_rules) {
                // The largest come first. A message over the revised size has a proposal instead.
                if has_passed
                    && !(1..size).contains(&self.revision.size(Target::InForce(rule)))
                    && renewed.insert(rule)
                    && let Some(line) = self.file.line(SendLimit::Rule(rule))
                    && line.largest().is_some_and(|named| named < size)
                {
                    line.set_largest(Some(size), Some(class.last_seen.elapsed()));
                }
            }
        }
    }

    fn keeper_line(&mut self, selectors: &[Selector], keeps: RuleId) -> Line {
        let mut line = Line::new(selectors, self.keeper_size(keeps));
        line.comment(format!(
            "# Keeps the limit of {}, which a rule below would outrank.",
            self.kept(keeps)
        ));
        line
    }

    /// A rule on the command line keeps its size until the operator changes it, so its keeper is not lowered.
    fn keeper_size(&mut self, keeps: RuleId) -> u64 {
        let kept = Target::InForce(keeps);
        match self.command_line.line(SendLimit::Rule(keeps)) {
            Some(_) => self.revision.size(kept).max(self.revision.old_size(kept)),
            None => self.revision.size(kept),
        }
    }

    fn kept(&self, keeps: RuleId) -> String {
        selectors_text(self.revision.selectors(Target::InForce(keeps)))
    }

    fn is_refused_today(&self, message: &Note) -> bool {
        self.policy.mode() == Mode::Enforce
            && !Judge::new(self.policy)
                .limit(message)
                .allows(message.counted_size())
    }

    fn propose(&mut self, proposal: &Proposal<'_>, added: &mut [(Target, Line)]) {
        let Proposal {
            change,
            size,
            class,
        } = proposal;
        let message = &class.largest;
        let is_job_copy = class.is_job_copy();
        let why = match message.verdict {
            _ if is_job_copy => "would give a consumer room to copy a failed job",
            _ if message.direction == Direction::ToClient => &format!(
                "were delivered on {:?}, but could not be sent again",
                message.address
            ),
            VerdictKind::Denied => "were refused",
            _ if class.is_over_broker_limit(message.size) => {
                "are over the broker's own limit, which would have to rise too"
            }
            VerdictKind::WouldDeny => "were over their limit",
            VerdictKind::Allowed if self.is_refused_today(message) => {
                "have passed, but are over their limit now"
            }
            VerdictKind::Allowed => "are far above similar messages",
        };

        let remark = format!(
            "{REMARK} {} bytes {why}{}.",
            message.size,
            last_seen(class.last_seen.elapsed())
        );

        match change {
            ProposedChange::Resize(target) => {
                let limit = send_limit(*target);
                let new = added.iter_mut().find(|(key, _)| key == target).map(|(_, line)| line);
                if let Some(line) = limit.and_then(|limit| self.command_line.line(limit)) {
                    let line = line.with_size(*size);
                    self.end.push(format!("# {line}  {remark} Set this on the command line."));
                } else if let Some(line) = new.or_else(|| self.file.line(limit?)) {
                    // Of two rules with the same selectors the first applies, so the proposal stands above.
                    line.comment(format!("# {}  {remark} Use this instead of the line below.", line.with_size(*size)));
                }
            }
            ProposedChange::Exception(Exception { selectors, keepers }) => {
                for keeper in keepers.iter().flatten() {
                    let size = self.keeper_size(keeper.keeps);
                    let line = Line::new(&keeper.selectors, size).with_size(size);
                    let kept = self.kept(keeper.keeps);
                    self.end.push(format!("# {line}  {REMARK} keeps the limit of {kept} under the rule below."));
                }
                let line = Line::new(selectors, *size).with_size(*size);
                let caution = match keepers {
                    Some(_) => "",
                    None => " This outranks some of your rules.",
                };
                self.end.push(format!("# {line}  {remark}{caution}"));
            }
            ProposedChange::Impossible if is_job_copy => self.warnings.push(format!(
                "{REMARK} WARNING: no rule can name a consumer that may need {} bytes to copy a failed job. Use client: or peer:.",
                message.size
            )),
            ProposedChange::Impossible => self.warnings.push(format!(
                "{REMARK} WARNING: no rule can name the sender of {} bytes to {:?}. Use client: or peer:.",
                message.size, message.address
            )),
        }
    }
}

/// Writes above a line which messages it has to permit.
fn explain(line: &mut Line, revision: &Revision<'_>, target: Target) {
    let mut sent = revision.basis(target).to_vec();
    sent.retain(|class| !class.is_job_copy());
    let largest = sent.iter().map(|class| class.largest.size).max();

    sent.retain(|class| largest.map(with_room) == Some(with_room(class.largest.size)));
    let ago = sent.iter().map(|class| class.last_seen.elapsed()).min();
    line.set_largest(largest, ago);
    reasons(revision, target).for_each(|remark| line.comment(remark));
}

/// The remarks on a size that does not follow from the largest sent message.
fn reasons(revision: &Revision<'_>, target: Target) -> impl Iterator<Item = String> {
    let ceiling = revision.binding_ceiling(target).map(|_| {
        format!("{REMARK} The broker's own limit keeps this from being higher. For more room, raise that first.")
    });
    copy_remark(revision.basis(target))
        .into_iter()
        .chain(ceiling)
}

/// The reason for a limit that its consumers need, if they need more than its senders.
fn copy_remark(basis: &[&SizeClass]) -> Option<String> {
    let largest = basis.iter().max_by_key(|class| class.largest.size)?;
    largest.is_job_copy().then(|| {
        format!(
            "{REMARK} A consumer has received {} bytes{}. It may need {COPY_FACTOR} times as much to copy a failed job to an error queue.",
            largest.seen_size(), last_seen(largest.last_seen.elapsed())
        )
    })
}

/// The line of a limit that is already configured.
fn send_limit(target: Target) -> Option<SendLimit> {
    match target {
        Target::Default => Some(SendLimit::Default),
        Target::InForce(id) => Some(SendLimit::Rule(id)),
        Target::Added(_) => None,
    }
}

/// The suggestion begins with the file in force, so it lacks an edit that has not been loaded.
fn edited_on_disk(policy: &Policy) -> Option<String> {
    let provenance = policy.provenance();
    let (path, in_force) = provenance.path.as_deref().zip(provenance.file.as_deref())?;
    differs_on_disk(path, in_force).then(|| {
        format!(
            "{REMARK} WARNING: {path:?} differs from the limits in force, and this file would overwrite that edit. \
             Reload it, and run suggest again."
        )
    })
}

/// The problems that make the suggestion incomplete.
fn problem_remarks(observed: &Observed) -> Vec<String> {
    let mut remarks = Vec::new();
    if observed.has_problem(&ProblemKind::Malformed) {
        remarks.push(format!("{REMARK} sizegate could not keep track of connections with malformed data: see sizegate top."));
    }
    if observed.has_problem(&ProblemKind::ControlOversize) {
        remarks.push(format!("{REMARK} Any limit also enforces --max-control-size, which clients exceed: see the log."));
    }
    remarks
}
