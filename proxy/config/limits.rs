//! Reads the limits and groups of a command line.

use std::collections::HashMap;
use std::iter::repeat;

use gate::policy::{Limit, Mode, PolicySpec, group_spec, limit_spec};

use super::Problem;
use crate::cli::CommandLine;

/// Reads all limits and groups, and adds any problems to `problems`.
pub(super) fn policy_spec(line: &CommandLine, problems: &mut Vec<Problem>) -> PolicySpec {
    let args = &line.args;
    let send = Limit::new(args.max_message_size, "--max-message-size");
    let receive = Limit::new(args.max_receive_size, "--max-receive-size");
    let mut spec = PolicySpec::new(send, receive);
    spec.on_oversize = args.on_oversize;
    spec.mode = if args.dry_run {
        Mode::DryRun
    } else {
        Mode::Enforce
    };
    let rules = [
        ("--limit", &args.limit),
        ("--receive-limit", &args.receive_limit),
    ];
    [spec.send_rules, spec.receive_rules] = rules.map(|(flag, texts)| {
        parse_each(line, flag, texts, problems, |text| limit_spec(flag, text))
    });
    spec.groups = parse_each(line, "--group", &args.group, problems, group_spec);

    let undeclared = spec.undeclared_groups().into_iter();
    let undeclared: HashMap<_, _> = undeclared.map(|it| (it.rule.clone(), it)).collect();
    for (flag, texts) in rules {
        parse_each(line, flag, texts, problems, |text| {
            undeclared
                .get(&format!("{flag} {text}"))
                .cloned()
                .map_or(Ok(()), Err)
        });
    }
    spec
}

/// Parses the values of a repeatable flag. Each error becomes a problem with the line of its value.
pub(super) fn parse_each<T, E: Into<Problem>>(
    line: &CommandLine,
    flag: &str,
    texts: &[String],
    problems: &mut Vec<Problem>,
    parse: impl Fn(&str) -> Result<T, E>,
) -> Vec<T> {
    let mut values = Vec::new();
    for (text, number) in texts.iter().zip(line.lines_of(flag).chain(repeat(None))) {
        match parse(text) {
            Ok(value) => values.push(value),
            Err(error) => problems.push(error.into().at(line, number)),
        }
    }
    values
}
