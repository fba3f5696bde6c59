//! The output of `--check`.

use std::collections::HashSet;
use std::fmt::Display;

use policy::{Mode, Policy, PolicySpec};

use super::{LimitsFile, ListenerConfig, Warning};
use crate::settings::cli::{CommandLine, TLS_CLIENT_AUTH, in_effect, typed_flags};

/// What the operator has written. Only reports need it, so a running sizegate does not keep it.
#[derive(Debug)]
pub(crate) struct Declaration {
    /// The command line with the flags of the limits file.
    pub(crate) line: CommandLine,
    /// The limits and groups from which the policy was compiled.
    pub(crate) limits: PolicySpec,
    pub(crate) warnings: Vec<Warning>,
}

impl Declaration {
    /// Every setting as a flag, followed by the table of limits; without a final line feed.
    ///
    /// The flags can be copied to a command line and result in the same configuration.
    pub(crate) fn report(
        &self,
        listeners: &[ListenerConfig],
        policy: &Policy,
        file: Option<&LimitsFile>,
    ) -> String {
        let of_file = self.line.typed.iter().filter(|typed| typed.line.is_some());
        let of_file = typed_flags(&of_file.cloned().collect::<Vec<_>>());
        let is_of_file: HashSet<_> = of_file.iter().collect();

        let mut flags = in_effect(&self.line.typed);
        flags.retain(|flag| {
            !["--check", "--strict"].contains(&&**flag) && !is_of_file.contains(flag)
        });
        // No value of the flag means this. If it were typed, `close` would apply at once, and `forward` under a limit too.
        let forwards_unknown = policy.tolerates_unknown();
        flags.retain(|flag| !(forwards_unknown && flag.starts_with("--on-unknown ")));
        // Without a CA, this default requires nothing.
        if listeners.iter().all(|it| it.client_auth.is_none()) && !self.line.has(TLS_CLIENT_AUTH) {
            flags.retain(|flag| !flag.starts_with("--tls-client-auth "));
        }

        let mut sections = vec![section("flags in effect", flags)];
        sections.extend(file.map(|file| section(file.path().display(), &of_file)));
        if !listeners.is_empty() {
            sections.push(section("listeners", listeners));
        }
        let heading = "limits, the first that matches decides";
        sections.push(section(heading, self.limits.listing().lines()));
        if forwards_unknown || self.limits.mode == Mode::DryRun {
            let remark =
                "clients with an unknown protocol are forwarded, because no limit is enforced";
            sections.push(remark.to_owned());
        }

        let warnings = Vec::from_iter(self.warnings.iter().map(ToString::to_string));
        sections.extend((!warnings.is_empty()).then(|| warnings.join("\n")));

        sections.join("\n\n")
    }

    /// The limits as flags, for one field of a log line.
    pub(crate) fn limits(&self) -> String {
        let is_limit = |flag: &String| {
            let name = flag.split(' ').next().unwrap_or_default();
            LIMITS.contains(&name) && !flag.ends_with(" 0")
        };
        let mut flags = in_effect(&self.line.typed);
        flags.retain(is_limit);
        match self.limits.mode {
            Mode::Enforce => listed(&flags),
            Mode::DryRun if flags.is_empty() => "--dry-run".to_owned(),
            Mode::DryRun => listed(&flags) + " --dry-run",
        }
    }
}

fn section(heading: impl Display, lines: impl IntoIterator<Item: Display>) -> String {
    let lines = lines.into_iter().map(|line| format!("\n  {line}"));
    format!("{heading}:{}", String::from_iter(lines))
}

/// The first flags of a list, for one field of a log line.
pub(crate) fn listed(flags: &[String]) -> String {
    match flags.split_at(flags.len().min(MAX_LISTED)) {
        ([], _) => "none".to_owned(),
        (first, []) => first.join(" "),
        (first, more) => format!("{} and {} more", first.join(" "), more.len()),
    }
}

/// The flags that set limits.
pub(crate) const LIMITS: [&str; 9] = [
    "--deny",
    "--max-message-size",
    "--max-receive-size",
    "--limit",
    "--receive-limit",
    "--rate",
    "--on-excess",
    "--connections",
    "--group",
];
/// The maximum number of flags in a field, and of problems in the log.
pub(crate) const MAX_LISTED: usize = 16;
