//! The output of `--check`.

use std::collections::HashSet;

use gate::internal::tolerates_unknown;
use gate::policy::{Mode, Policy, PolicySpec};

use super::{LimitsFile, ListenerConfig, Warning};
use crate::cli::{Invocation, TLS_CLIENT_AUTH, in_effect, typed_flags};

/// What the operator has written. Only reports need it, so a running sizegate does not keep it.
#[derive(Debug)]
pub(crate) struct Declaration {
    /// The command line with the flags of the limits file.
    pub(crate) line: Invocation,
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
        flags.retain(|flag| flag != "--check" && !is_of_file.contains(flag));
        // No value of the flag means this. If it were typed, `close` would apply at once, and `forward` under a limit too.
        let forwards_unknown = tolerates_unknown(policy);
        flags.retain(|flag| !(forwards_unknown && flag.starts_with("--on-unknown ")));
        // Without a CA, this default requires nothing.
        if listeners.iter().all(|it| it.client_auth.is_none()) && !self.line.has(TLS_CLIENT_AUTH) {
            flags.retain(|flag| !flag.starts_with("--tls-client-auth "));
        }
        let mut lines = vec!["flags in effect:".to_owned()];
        lines.extend(flags.iter().map(|flag| format!("  {flag}")));
        if let Some(file) = file {
            lines.extend([String::new(), format!("{}:", file.path().display())]);
            lines.extend(of_file.iter().map(|flag| format!("  {flag}")));
        }
        if !listeners.is_empty() {
            lines.extend([String::new(), "listeners:".to_owned()]);
            lines.extend(listeners.iter().map(|route| format!("  {route}")));
        }
        lines.extend([
            String::new(),
            "limits, the first that matches decides:".to_owned(),
        ]);
        let listing = self.limits.listing();
        lines.extend(listing.lines().map(|line| format!("  {line}")));
        if forwards_unknown || self.limits.mode == Mode::DryRun {
            let remark =
                "clients with an unknown protocol are forwarded, because no limit is enforced";
            lines.extend([String::new(), remark.to_owned()]);
        }
        let mut warnings = Vec::from_iter(self.warnings.iter().map(ToString::to_string));
        let deprecated = self.deprecated_flags();
        warnings.extend(
            deprecated.map(|(flag, hint)| format!("warning: {flag} is deprecated: {hint}")),
        );
        if !warnings.is_empty() {
            lines.push(String::new());
        }
        lines.extend(warnings);
        lines.join("\n")
    }

    /// The deprecated flags that were typed, and what to write instead.
    pub(crate) fn deprecated_flags(&self) -> impl Iterator<Item = (&str, &str)> {
        let typed = self.line.typed.iter();
        typed.filter_map(|typed| Some((typed.flag, typed.deprecation()?)))
    }

    /// The limits as flags, for one field of a log line.
    pub(crate) fn limits(&self) -> String {
        let is_limit = |flag: &String| {
            let name = flag.split(' ').next().unwrap_or_default();
            LIMITS.contains(&name) && !flag.ends_with(" 0")
        };
        let mut flags: Vec<_> = in_effect(&self.line.typed)
            .into_iter()
            .filter(is_limit)
            .collect();
        let more = flags.len().saturating_sub(MOST_LIMITS);
        flags.truncate(MOST_LIMITS);
        flags.extend((more > 0).then(|| format!("and {more} more")));
        flags.extend((self.limits.mode == Mode::DryRun).then(|| "--dry-run".to_owned()));
        if flags.is_empty() {
            return "none".to_owned();
        }
        flags.join(" ")
    }
}

/// The flags that set limits.
pub(crate) const LIMITS: [&str; 7] = [
    "--max-message-size",
    "--max-receive-size",
    "--limit",
    "--receive-limit",
    "--rate",
    "--connections",
    "--group",
];
/// The maximum number of limits in that field.
const MOST_LIMITS: usize = 16;
