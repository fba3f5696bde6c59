//! Reads the limits and groups of a command line.

use std::collections::HashMap;
use std::iter::repeat;
use std::sync::Arc;

use gate::policy::{
    Limit, Mode, Policy, PolicySpec, Quotas, Selector, group_spec, limit_spec, unadvertised_spec,
};
use gate::protocols::mqtt::VhostSource;

use super::{Problem, actions, quotas};
use crate::cli::{CommandLine, typed_flags};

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
    parse_each(
        line,
        "--no-advertise-to",
        &args.no_advertise_to,
        problems,
        |text| check_unadvertised(text, &spec),
    );
    quotas::read(line, &spec.groups, problems);
    actions::read(line, &spec.groups, problems);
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

/// Compiles the limits of a command line without problems.
pub(super) fn policy(line: &CommandLine, spec: &PolicySpec, file: Option<Arc<str>>) -> Policy {
    let args = &line.args;
    let quotas = quotas::read(line, &spec.groups, &mut Vec::new());
    let rules = args
        .no_advertise_to
        .iter()
        .flat_map(|text| unadvertised_spec(text));
    let policy = match args.mqtt_vhost {
        VhostSource::ServerName => Policy::compile(spec).with_server_names(),
        VhostSource::UserName | VhostSource::Nowhere => Policy::compile(spec),
    };
    let policy = match line.has_auto_control_size() {
        true => policy.with_auto_control_size(),
        false => policy,
    };
    let actions = actions::read(line, &spec.groups, &mut Vec::new());
    let typed = line.typed.iter().filter(|it| it.line.is_none());
    let typed = typed.filter(|it| ["--max-message-size", "--limit", "--group"].contains(&it.flag));
    policy
        .with_source(
            typed_flags(&Vec::from_iter(typed.cloned())).join("\n"),
            file,
        )
        .with_unadvertised(rules.collect(), &spec.groups)
        .with_actions(actions, &spec.groups)
        .with_management_size(args.max_control_size)
        .with_quotas(Quotas::new(quotas, &spec.groups))
}

/// Checks a value of `--no-advertise-to`.
fn check_unadvertised(text: &str, spec: &PolicySpec) -> Result<(), Problem> {
    for selector in unadvertised_spec(text)?.selectors() {
        let expected = match selector {
            Selector::Address(_) => {
                "selectors for clients: peer:, client:, user:, group: or vhost:"
            }
            Selector::Group(name) if spec.groups.iter().all(|it| it.name != *name) => {
                "a group that --group declares"
            }
            _ => continue,
        };
        return Err(Problem::Setting {
            flag: "--no-advertise-to",
            value: text.to_owned(),
            expected: expected.to_owned(),
        });
    }
    Ok(())
}
