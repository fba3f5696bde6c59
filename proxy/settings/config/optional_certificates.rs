//! A warning about rules for certificates that a client without a certificate can match.
//!
//! Under `--tls-client-auth optional`, a user name that begins like a subject, such as `CN=x`, raises no limit. Any
//! other name does, so the name `x,O=Acme` gets the limit of `user:*O=Acme`.

use policy::{AnyRule, Glob, Selector};

use super::Warning;
use super::limits::Rules;
use crate::settings::cli::CommandLine;

/// A warning for each rule and group that has a wildcard before the type of an attribute.
pub(super) fn warnings(line: &CommandLine, rules: &Rules) -> Vec<Warning> {
    if !line.has_optional_certificates() {
        return Vec::new();
    }
    let groups = rules.spec.groups.iter().zip(&line.flags.group);
    let groups = groups.filter(|(group, _)| group.users.iter().any(is_open));
    let flags = groups
        .map(|(_, text)| format!("--group {text}"))
        .chain(open_rules(&rules.spec.send_rules))
        .chain(open_rules(&rules.spec.receive_rules))
        .chain(open_rules(&rules.spec.quotas))
        .chain(open_rules(&rules.spec.on_excess))
        .chain(open_rules(&rules.spec.actions));
    flags.map(|flag| Warning::effect(&flag, HINT)).collect()
}

fn open_rules(rules: &[impl AnyRule]) -> impl Iterator<Item = String> {
    let is_open_user = |it: &Selector| matches!(it, Selector::User(pattern) if is_open(pattern));
    let open = rules
        .iter()
        .filter(move |it| it.selectors().iter().any(is_open_user));
    open.map(|it| it.text().to_owned())
}

fn is_open(pattern: &Glob) -> bool {
    let pattern = Selector::User(pattern.clone()).to_string();
    pattern
        .split_once('=')
        .is_some_and(|(start, _)| start.contains('*'))
}

const HINT: &str = "with --tls-client-auth optional, a client without a certificate can match this with a user name \
    such as x,O=Acme; begin the pattern with the attribute, as in O=Acme, which matches anywhere in a subject";
