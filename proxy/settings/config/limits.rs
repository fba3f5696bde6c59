//! Reads the rules of all kinds and the groups of a command line, and compiles them.

use std::collections::HashMap;
use std::sync::Arc;

use gate::protocols::mqtt;
use gate::protocols::{Advertise, Settings, amqp10};
use policy::{
    Limit, Mode, Policy, PolicyOptions, PolicySpec, Provenance, VhostSource, group_spec, limit_spec,
};

use super::problem::parse_each;
use super::{Problem, Warning, actions, digest, quotas};
use crate::settings::cli::{CommandLine, typed_flags};

/// The valid rules of a command line. Each is parsed once, and all later steps use these values.
#[derive(Debug)]
pub(crate) struct Rules {
    pub(crate) spec: PolicySpec,
    /// The values that may not mean what they look like.
    pub(crate) ambiguous: Vec<Warning>,
}

/// Reads all rules and groups, and adds any problems to `problems`.
pub(crate) fn read(line: &CommandLine, problems: &mut Vec<Problem>) -> Rules {
    let mut spec = policy_spec(line, problems);
    let mut ambiguous = Vec::new();

    let mut clients = |flag, texts: &[String]| {
        actions::read_clients(line, flag, texts, &spec.groups, problems, &mut ambiguous)
    };
    spec.unadvertised = clients("--no-advertise-to", &line.flags.no_advertise_to);
    spec.debugged = clients("--debug-for", &line.flags.debug_for);
    spec.denied = clients(actions::DENY, &line.flags.deny);
    spec.quotas = quotas::read(line, &spec.groups, problems, &mut ambiguous);
    spec.actions = actions::read(line, &spec.groups, problems);
    spec.on_excess = actions::read_on_excess(line, &spec.groups, problems);
    spec.options = options(line);

    Rules { spec, ambiguous }
}

fn options(line: &CommandLine) -> PolicyOptions {
    let flags = &line.flags;
    PolicyOptions {
        management: Some(Limit::new(flags.max_control_size, "--max-control-size")),
        has_auto_control_size: line.has_auto_control_size(),
        local_users: flags.local_user.clone(),
        amqp_size: flags.amqp_size,
        is_mqtt_unadvertised: !flags.advertise_mqtt,
        has_server_names: flags.mqtt_vhost == VhostSource::ServerName,
        has_issuer: flags.upstream_tls_issuer.is_some(),
        has_optional_certificates: line.has_optional_certificates(),
        // An unknown protocol could hide the login of a local user.
        tolerates_unknown: !line.has("--on-unknown") && flags.local_user.is_empty(),
        debugs_all: flags.log_level == tracing::Level::TRACE,
    }
}

/// The size rules and the groups.
fn policy_spec(line: &CommandLine, problems: &mut Vec<Problem>) -> PolicySpec {
    let flags = &line.flags;
    let send = Limit::new(flags.max_message_size, "--max-message-size");
    let receive = Limit::new(flags.max_receive_size, "--max-receive-size");
    let mut spec = PolicySpec::new(send, receive);
    spec.on_oversize = flags.on_oversize;
    if flags.dry_run {
        spec.mode = Mode::DryRun;
    }
    let rules = [
        ("--limit", &flags.limit),
        ("--receive-limit", &flags.receive_limit),
    ];
    [spec.send_rules, spec.receive_rules] = rules.map(|(flag, texts)| {
        parse_each(line, flag, texts, problems, |text| limit_spec(flag, text))
    });
    spec.groups = parse_each(line, "--group", &flags.group, problems, group_spec);

    let undeclared = spec.undeclared_groups().into_iter();
    let undeclared: HashMap<_, _> = undeclared
        .map(|entry| (entry.rule.clone(), entry))
        .collect();
    for (flag, texts) in rules {
        parse_each(line, flag, texts, problems, |text| {
            let fault = undeclared.get(&format!("{flag} {text}"));
            fault.cloned().map_or(Ok(()), Err)
        });
    }
    spec
}

/// Compiles the rules of a command line without problems.
pub(super) fn settings(line: &CommandLine, rules: &Rules, file: Option<Arc<str>>) -> Settings {
    let flags = &line.flags;
    let provenance = Provenance {
        digest: digest::of(line, rules),
        flags: line.typed_limits(),
        send_limits: send_limits(line),
        file,
        path: flags.limits_file.clone(),
        protocol: line.has("--protocol").then(|| flags.protocol.name()),
    };

    Settings {
        may_change: flags.limits_file.is_some(),
        max_control_size: flags.max_control_size,
        advertise: if flags.no_advertise {
            Advertise::Nothing
        } else {
            Advertise::Largest
        },
        amqp10: amqp10::Settings {
            on_opaque: flags.on_unknown,
            presettled: flags.presettled,
        },
        mqtt: mqtt::Settings {
            message_size: flags.mqtt_size,
            vhost: flags.mqtt_vhost,
        },
        ..Settings::new(Policy::compile(&rules.spec).with_provenance(provenance))
    }
}

/// See [`Provenance::send_limits`].
fn send_limits(line: &CommandLine) -> String {
    let typed = line.typed.iter().filter(|it| it.line.is_none());
    let typed = typed.filter(|it| SEND_LIMITS.contains(&it.flag));
    let typed = Vec::from_iter(typed.cloned());
    let lines = typed.iter().zip(typed_flags(&typed)).map(|(typed, line)| {
        match (typed.flag, &typed.value) {
            // That line has the size in bytes, and a suggestion is to keep its unit.
            ("--max-message-size", Some(size)) => {
                format!("{} {}", typed.flag, size.replace(char::is_whitespace, ""))
            }
            _ => line,
        }
    });
    Vec::from_iter(lines).join("\n")
}

/// The flags that limit sending.
pub(crate) const SEND_LIMITS: [&str; 3] = ["--max-message-size", "--limit", "--group"];
