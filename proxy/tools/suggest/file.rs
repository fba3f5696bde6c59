//! Writes a revision into the limits file in force. Without a file, the result replaces the limits on the command line.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use gate::VerdictKind;
use gate::internal::{KeeperRule, provenance};
use gate::policy::{Direction, Mode, Policy};

use super::outliers::is_large;
use super::proposals::{Exception, Proposal, ProposedChange, proposals};
use super::revision::{Revision, Target};
use super::summary::{summary, tightening};
use crate::services::traffic::sizes::replay::Judge;
use crate::services::traffic::{
    COPY_FACTOR, ClientSums, Note, ProblemKind, ProblemReport, SizeClass, with_room,
};
use crate::settings::config::differs_on_disk;
use crate::tools::shared::broker_side::{REMINDER, needs_reminder, only_delivered};
use crate::tools::shared::draft::{
    Draft, IDLE, Line, REMARK, REPLACES_FLAGS, SendLimit, SendRules, limit_text, selectors_text,
};
use crate::tools::shared::text::last_seen;
use crate::tools::shared::watch_time;

/// What sizegate has seen.
pub(crate) struct Watched<'a> {
    /// The largest first.
    pub(crate) classes: &'a [SizeClass],
    /// Those that `--since` leaves out.
    pub(crate) earlier_classes: &'a [SizeClass],
    pub(crate) deliveries: &'a [SizeClass],
    /// What AMQP consumers may send if a job fails.
    pub(crate) job_copies: &'a [SizeClass],
    pub(crate) clients: &'a [ClientSums],
    pub(crate) problems: &'a [ProblemReport],
    /// The time that the node with the longest observation has watched.
    pub(crate) seconds: u64,
    /// A sentence about each sizegate that has watched.
    pub(crate) sources: &'a [String],
    /// What the operator must know about these.
    pub(crate) warnings: &'a [String],
}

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
pub(crate) fn suggest(watched: &Watched<'_>, policy: &Arc<Policy>) -> Suggested {
    let typed = &*provenance(policy).send_limits;
    let text = provenance(policy).file.as_deref();
    // The rules of the command line come first, as they do in the policy.
    let mut configured = SendRules::default();
    let command_line = Draft::read(if text.is_some() { typed } else { "" }, &mut configured);
    let mut file = Draft::read(text.unwrap_or(typed), &mut configured);

    let mut warnings = Vec::from_iter(edited_on_disk(policy));
    warnings.extend(
        watched
            .warnings
            .iter()
            .map(|it| format!("{REMARK} WARNING: {it}")),
    );

    if watched.classes.is_empty() && !watched.job_copies.iter().any(is_large) {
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
    let mut classes = [watched.classes, watched.job_copies].concat();
    classes.sort_by_key(|class| Reverse(class.largest.size));
    let sent = Vec::from_iter(watched.classes.iter().chain(watched.earlier_classes));
    let delivered = only_delivered(watched.deliveries, &sent);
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
    let summary = summary(
        &revision,
        watched.clients,
        proposals.iter().filter(is_rule).count(),
    );
    writer.write(proposals);

    let Writer {
        file,
        mut end,
        mut warnings,
        ..
    } = writer;
    if text.is_none() && !typed.is_empty() {
        end.push(REPLACES_FLAGS.to_owned());
    }
    end.extend(problem_remarks(watched.problems));
    end.extend(warnings.iter().cloned());

    // The head of the file names the time already.
    if let Some(tightening) = tightening(&revision) {
        warnings.extend(
            watch_time::warning(tightening, watched.seconds).map(|it| format!("{REMARK} {it}")),
        );
    }

    let head = Vec::from_iter(watched.sources.iter().map(|it| format!("{REMARK} {it}"))).join("\n");
    let file = format!("{head}\n\n{file}\n\n{}", end.join("\n"));
    Suggested {
        file: file.trim().to_owned() + "\n",
        warnings,
        summary,
    }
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
                Some(keeps) => self.keeper_line(&KeeperRule {
                    selectors: rule.selectors.clone(),
                    keeps,
                }),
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

        let is_unusual = |target| {
            self.revision
                .basis(target)
                .iter()
                .any(|class| needs_reminder(class, self.revision.size(target)))
        };
        let named = self
            .revision
            .observations
            .iter()
            .filter_map(|it| it.class.broker_limit)
            .max();
        if let Some(named) = named.filter(|named| {
            self.revision
                .revised()
                .into_iter()
                .any(|target| self.revision.size(target) > *named)
        }) {
            self.end.push(format!(
                "{REMARK} The broker has named a limit of {named} bytes. Some limits are higher, for a forwarded message or for another protocol or upstream."
            ));
        } else if self.revision.revised().into_iter().any(is_unusual) {
            self.end.push(format!("{REMARK} {REMINDER}"));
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

    fn keeper_line(&mut self, keeper: &KeeperRule) -> Line {
        let mut line = Line::new(&keeper.selectors, self.keeper_size(keeper));
        line.comment(format!(
            "# Keeps the limit of {}, which a rule below would outrank.",
            self.kept(keeper)
        ));
        line
    }

    /// A rule on the command line keeps its size until the operator changes it, so its keeper is not lowered.
    fn keeper_size(&mut self, keeper: &KeeperRule) -> u64 {
        let kept = Target::InForce(keeper.keeps);
        match self.command_line.line(SendLimit::Rule(keeper.keeps)) {
            Some(_) => self.revision.size(kept).max(self.revision.old_size(kept)),
            None => self.revision.size(kept),
        }
    }

    fn kept(&self, keeper: &KeeperRule) -> String {
        let rule = self.revision.configured.rules.get(keeper.keeps.index());
        rule.map(|it| selectors_text(it.selectors()))
            .unwrap_or_default()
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
                    let size = self.keeper_size(keeper);
                    let line = Line::new(&keeper.selectors, size).with_size(size);
                    let kept = self.kept(keeper);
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
    let sent = || {
        revision
            .basis(target)
            .iter()
            .filter(|class| !class.is_job_copy())
    };
    let largest = sent().map(|class| class.largest.size).max();
    let similar =
        sent().filter(|class| largest.map(with_room) == Some(with_room(class.largest.size)));
    line.set_largest(
        largest,
        similar.map(|class| class.last_seen.elapsed()).min(),
    );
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
    let provenance = provenance(policy);
    let (path, in_force) = provenance.path.as_deref().zip(provenance.file.as_deref())?;
    differs_on_disk(path, in_force).then(|| {
        format!(
            "{REMARK} WARNING: {path:?} differs from the limits in force, and this file would overwrite that edit. \
             Reload it, and run suggest again."
        )
    })
}

/// The problems that make the suggestion incomplete.
fn problem_remarks(problems: &[ProblemReport]) -> impl Iterator<Item = String> {
    let remarks = [
        (
            ProblemKind::Malformed,
            "sizegate could not keep track of connections with malformed data: see sizegate top.",
        ),
        (
            ProblemKind::ControlOversize,
            "Any limit also enforces --max-control-size, which clients exceed: see the log.",
        ),
    ];
    let applying = remarks
        .into_iter()
        .filter(|(kind, _)| problems.iter().any(|it| it.is(kind)));
    applying.map(|(_, text)| format!("{REMARK} {text}"))
}
