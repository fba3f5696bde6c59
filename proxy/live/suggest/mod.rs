//! `sizegate suggest`: the limits file in force, fitted to the traffic seen so far.
//!
//! `fleets` finds the addresses that belong together and the senders that are outliers. `plan` chooses the rules.

mod fleets;
mod plan;
#[cfg(test)]
mod tests;

use std::io::{Write, stderr};
use std::path::PathBuf;
use std::sync::Arc;

use argh::FromArgs;
use gate::policy::Policy;

use self::plan::Plan;
use super::ask::Instance;
use super::collect::Suggestion;
use crate::cli::EarlyExit;
use crate::config::{Draft, IDLE, REMARK, merge, rule_line};
use crate::telemetry::Incident;
use crate::telemetry::traffic::{ProblemReport, SizeClass};

/// Print a replacement for the limits file of a running sizegate, fitted to the traffic that it has seen.
#[derive(Debug, FromArgs)]
#[argh(subcommand, name = "suggest", help_triggers("-h", "--help", "help"))]
pub(crate) struct SuggestArgs {
    /// instead, print one file that permits what any of these files permits; needs no running sizegate. Repeatable
    #[argh(option, arg_name = "FILE")]
    merge: Vec<PathBuf>,

    /// the address of the first listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    listen: Option<String>,
}

impl SuggestArgs {
    pub(crate) fn run(self) -> Result<(), EarlyExit> {
        let file = match (self.listen.as_deref(), &self.merge[..]) {
            (listen, []) => {
                Instance::find("suggest", listen)?
                    .report(Suggestion::Included)?
                    .suggestion
            }
            (None, files) => merge(files)?,
            (Some(word), _) => {
                return Err(EarlyExit::usage([format!(
                    "{word:?}: write --merge before each file"
                )]));
            }
        };
        if file.contains(IDLE) {
            // The output is usually redirected.
            _ = writeln!(stderr(), "{IDLE}");
        }
        let is_control = |c: char| c.is_control() && !"\n\t".contains(c);
        Err(EarlyExit::done(
            file.trim_end().replace(is_control, "\u{FFFD}"),
        ))
    }
}

/// The replacement for the limits file of a policy. Without a file, it replaces the limits on the command line.
pub(super) fn limits_file(
    flows: &[SizeClass],
    policy: &Arc<Policy>,
    problems: &[ProblemReport],
) -> String {
    let (typed, file) = policy.source();
    let [mut draft, fixed] = file.map_or([typed, ""], |it| [it, typed]).map(Draft::read);
    draft.remove_comments(if flows.is_empty() { IDLE } else { REMARK });
    if flows.is_empty() {
        return format!("{draft}\n{IDLE}\n").trim_start().to_owned();
    }
    let plan = Plan::new(flows, policy, &fixed, &draft);
    let mut remarks = plan.undecided;
    for (selectors, size, largest) in plan.limits {
        let is_typed = match &*selectors {
            "" => fixed.values("--max-message-size").next().is_some(),
            own => fixed.values("--limit").any(|it| plan::selectors(it) == own),
        };
        match is_typed {
            true => remarks.push(format!(
                "# {}  {REMARK} set this on the command line.",
                rule_line(&selectors, size)
            )),
            false => draft.set(&selectors, size, largest),
        }
    }
    let has = |kind| problems.iter().any(|it| it.kind == kind);
    for (applies, text) in [
        (
            file.is_none() && !typed.is_empty(),
            "Remove --max-message-size, --limit and --group from the command line.",
        ),
        (
            has(Incident::MALFORMED),
            "sizegate could not keep track of connections with malformed data: see sizegate top.",
        ),
        (
            has(Incident::CONTROL_OVERSIZE),
            "Any limit also enforces --max-control-size, which clients exceed: see the log.",
        ),
    ] {
        remarks.extend(applies.then(|| format!("{REMARK} {text}")));
    }
    format!("{draft}\n\n{}", remarks.join("\n"))
        .trim()
        .to_owned()
        + "\n"
}
