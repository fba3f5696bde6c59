//! The configuration: the meaning of the command line.
//!
//! This module checks the rules between flags, and reports all violations at once. Whether a port is free or the broker
//! answers becomes known only at run time.

mod actions;
mod digest;
pub(crate) mod limits;
pub(crate) mod limits_file;
mod limits_reload;
mod listener;
pub(crate) mod lookalikes;
mod optional_certificates;
mod problem;
mod quotas;
pub(crate) mod report;
mod rules;
pub(crate) mod selectors;
mod tls;
mod tls_files;
mod tls_rules;
mod upstreams;
mod warnings;

use gate::protocols::Settings;

pub(crate) use actions::copied_value;
pub(crate) use limits_file::differs_on_disk;
pub(crate) use limits_reload::{LimitsFile, LimitsReload};
pub(crate) use listener::Destination;
pub(crate) use listener::{ListenerConfig, client_cost};
pub(crate) use problem::Problem;
pub use problem::Problems;
pub(crate) use report::Declaration;
pub(crate) use tls::UpstreamTls;
pub(crate) use tls_files::{Expiry, TlsFiles, soon_from};
pub(crate) use upstreams::blind_to_certificates;
pub(crate) use warnings::Warning;

use self::warnings::Strictness;
use crate::settings::cli::{CommandLine, Flags};

/// A configuration without problems, with its files loaded.
#[derive(Debug)]
pub struct Config {
    /// The command line. It lacks the flags of the limits file, whose rules a reload has to free.
    pub(crate) flags: Flags,
    /// Empty only for `--check`.
    pub(crate) listeners: Vec<ListenerConfig>,
    /// The first settings for gates.
    pub(crate) settings: Settings,
    pub(crate) limits_file: Option<LimitsFile>,
    /// None if all brokers use plain TCP.
    pub(crate) upstream_tls: Option<UpstreamTls>,
    pub(crate) declaration: Declaration,
}

impl Config {
    /// Checks a command line, and returns either a configuration or all problems.
    pub fn new(line: &CommandLine) -> Result<Self, Problems> {
        let (limits_file, merged, mut problems) = LimitsFile::read(line);
        problems.extend(rules::violations(&merged));
        let limits = check_values(&merged, &mut problems);
        let mut listeners = listener::listeners(&merged);
        let upstream_tls = tls::load(&merged, &mut listeners, &mut problems);
        problems.extend(upstreams::open_door(&merged.flags, &listeners));
        if !problems.is_empty() {
            return Err(Problems(problems));
        }

        let text = limits_file.as_ref().and_then(LimitsFile::text);
        let settings = limits::settings(&merged, &limits, text);

        let mut warnings = tls::warnings(&merged, &listeners, upstream_tls.as_ref());
        warnings.extend(warnings::find(&merged, &limits, &settings.policy));
        let strictness = match (line.flags.check, line.flags.strict) {
            (false, _) => Strictness::Start,
            (true, false) => Strictness::Mistakes,
            (true, true) => Strictness::Doubts,
        };
        Warning::refuse(&warnings, &merged, strictness)?;
        let limits_file = limits_file.map(|file| file.with_warnings(warnings.clone()));
        warnings.extend(upstreams::warnings(&listeners));

        Ok(Self {
            flags: line.flags.clone(),
            listeners,
            settings,
            limits_file,
            upstream_tls,
            declaration: Declaration {
                line: merged,
                limits: limits.spec,
                warnings,
            },
        })
    }

    /// The output of `--check`, without a final line feed.
    pub(crate) fn report(&self) -> String {
        let (policy, file) = (&self.settings.policy, self.limits_file.as_ref());
        self.declaration.report(&self.listeners, policy, file)
    }
}

/// The problems of a command line that lacks its faulty flags, so that no rule between flags can be checked.
pub(crate) fn value_problems(line: &CommandLine) -> Vec<Problem> {
    let (_, merged, mut problems) = LimitsFile::read(line);
    check_values(&merged, &mut problems);
    problems
}

/// Checks each value, and returns the rules.
pub(crate) fn check_values(line: &CommandLine, problems: &mut Vec<Problem>) -> limits::Rules {
    problems.extend(rules::out_of_range(line));
    limits::read(line, problems)
}

#[cfg(test)]
mod tests;
