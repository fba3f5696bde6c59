//! The checks that the running sizegate makes: of its limits, and of what its brokers have shown.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use gate::internal::{LimitSign, provenance};
use gate::policy::{Direction, Mode, Policy};
use gate::protocols::OnUnknown;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use super::{Check, Topic};
use crate::brokers::{BrokerState, BrokerStates, Conflict};
use crate::cli::counted;
use crate::config::{Destination, limits_file};
use crate::names::without_signatures;
use crate::telemetry::Incident;
use crate::tools::shared::draft::size_text;
use crate::tools::shared::report::LiveFacts;
use crate::traffic::{LIMITS_NOT_RELOADED, ProblemReport};
use crate::upstream::BrokerProbes;

/// The ports and the brokers of a running sizegate.
#[derive(Clone, Debug)]
pub(crate) struct Site {
    pub(crate) listeners: Vec<(SocketAddr, Destination)>,
    /// `--admin` and `--live`.
    pub(crate) operator_ports: Vec<SocketAddr>,
    pub(crate) probes: Arc<BrokerProbes>,
}

/// The server's answer.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SiteReport {
    pub(super) checks: Vec<Check>,
    /// Each as `HOST:PORT`.
    pub(super) upstreams: BTreeSet<String>,
    pub(super) own_ports: Vec<SocketAddr>,
}

impl Site {
    /// The report as JSON, after the probes that a request for `/brokerz` would cause.
    pub(crate) async fn answer(self, facts: LiveFacts) -> String {
        self.probes.are_reachable().await;
        // The limits file may be on a slow disk.
        let report = spawn_blocking(move || self.report(&facts)).await;
        serde_json::to_string(&report.expect("the runtime still runs"))
            .expect("all keys are strings")
    }

    fn report(&self, facts: &LiveFacts) -> SiteReport {
        let settings = facts.settings_in_force();
        let policy = &settings.policy;
        let (brokers, problems) = (
            facts.metrics.brokers(),
            facts.metrics.traffic().problems().report(),
        );
        let mut checks = vec![enforcement(policy)];
        checks.extend(file(policy, &problems));
        checks.extend(exemptions(policy));
        if settings.amqp10.on_opaque == OnUnknown::Forward && !policy.only_observes() {
            let text = "with --on-unknown forward, a client of another protocol has no limit";
            checks.push(Topic::Limits.unknown(text).advise(
                "Remove that flag, unless the broker serves only AMQP and MQTT on its port.",
            ));
        }
        let unchecked = problems
            .iter()
            .find(|it| it.kind == Incident::UNCHECKED_WEBSOCKET);
        checks.extend(unchecked.map(|it| {
            Topic::Limits.fail(
                "a WebSocket client was forwarded unread",
                sentence(&it.text),
            )
        }));
        for (broker, state) in brokers.required() {
            checks.push(self.reachability(&broker, state, brokers, &problems));
            checks.extend(own_limit(&broker, brokers, policy));
        }
        let redirects = self
            .listeners
            .iter()
            .filter(|(_, it)| *it == Destination::Original);
        checks.extend(redirects.map(|(listen, _)| {
            Topic::UpstreamPort
                .unknown(format!(
                    "{listen} takes redirected clients, and the packet filter cannot be seen"
                ))
                .advise("Check that it redirects each of the broker's ports, for IPv4 and IPv6.")
        }));
        let upstreams = self.listeners.iter().filter_map(|(_, it)| it.upstream());
        let listen = self.listeners.iter().map(|(listen, _)| listen);
        SiteReport {
            checks,
            upstreams: upstreams.map(ToString::to_string).collect(),
            own_ports: listen.chain(&self.operator_ports).copied().collect(),
        }
    }

    /// Whether a broker answers, and fits the flags.
    fn reachability(
        &self,
        broker: &str,
        state: BrokerState,
        brokers: &BrokerStates,
        problems: &[ProblemReport],
    ) -> Check {
        let own = self
            .listeners
            .iter()
            .filter(|(_, it)| it.to_string() == broker);
        let route = match &Vec::from_iter(own.map(|(listen, _)| listen.to_string()))[..] {
            [] => format!("redirected clients go to {broker}"),
            [one] => format!("{one} forwards to {broker}"),
            several => format!("{} forward to {broker}", several.join(" and ")),
        };
        let mut mismatches = problems.iter().filter(|it| it.kind == Incident::MISMATCH);
        let mismatch = mismatches.find_map(|it| it.text.strip_prefix(broker)?.strip_prefix(": "));
        let has_served = !brokers.served(broker).is_empty();
        match (mismatch, state.is_up) {
            _ if state.is_down() => Topic::Broker.fail(
                format!("{route}, which is unreachable"),
                "Start the broker, or correct --upstream and its TLS flags. The log line \"broker unreachable\" has the cause.",
            ),
            // Flags that have worked are not suspects: any client can speak the wrong protocol.
            (Some(hint), _) if has_served => Topic::Broker
                .unknown(format!("{route}, which has accepted clients, but has not answered another within the last hour"))
                .advise(sentence(hint)),
            (Some(hint), _) => Topic::Broker.fail(format!("{route}, which does not fit the flags"), sentence(hint)),
            (None, None) => Topic::Broker.unknown(format!("{route}, which has not answered yet")).advise("Try again after --connect-timeout."),
            (None, Some(_)) if has_served => Topic::Broker.ok(format!("{route}, which answers and has accepted clients")),
            (None, Some(_)) => Topic::Broker
                .ok(format!("{route}, which answers"))
                .advise("No client has logged in yet. Only a login shows that the broker fits the flags."),
        }
    }
}

/// Whether the size of sent messages is limited.
fn enforcement(policy: &Policy) -> Check {
    let mut rules = Vec::from_iter(
        policy
            .usage()
            .filter(|it| it.direction == Direction::ToBroker),
    );
    let default = rules.pop().expect("the default comes last");
    let add_default =
        "Set --max-message-size. `sizegate suggest` proposes limits that fit the traffic.";
    let counted = counted(rules.len(), "rule");
    match default.limit.size.0 {
        0 if rules.iter().all(|it| it.limit.size.0 == 0) => {
            Topic::Limits.fail("no limit is set for the size of sent messages", add_default)
        }
        _ if policy.mode() == Mode::DryRun => Topic::Limits.fail(
            "this is a dry run, so no limit is enforced",
            "Remove --dry-run.",
        ),
        0 if default.has_applied => Topic::Limits.fail(
            "clients send messages that match no rule, and these have no limit",
            add_default,
        ),
        0 => Topic::Limits
            .unknown(format!(
                "there is no default beside {counted}, so other clients would have no limit"
            ))
            .advise(add_default),
        size if rules.is_empty() => {
            Topic::Limits.ok(format!("limits are enforced: {}", size_text(size)))
        }
        size => Topic::Limits.ok(format!(
            "limits are enforced: {}, and {counted}",
            size_text(size)
        )),
    }
}

/// A note if some rules lift the limit.
fn exemptions(policy: &Policy) -> Option<Check> {
    let mut rules = Vec::from_iter(
        policy
            .usage()
            .filter(|it| it.direction == Direction::ToBroker),
    );
    rules.pop().expect("the default comes last");
    rules.retain(|it| it.limit.size.0 == 0);
    let first = without_signatures(&rules.first()?.limit.rule);
    Some(Topic::Limits.note(match rules.len() {
        1 => format!("{first} permits any size"),
        all => format!("{all} rules permit any size, such as {first}"),
    }))
}

/// A finding if the limits file is not in force.
fn file(policy: &Policy, problems: &[ProblemReport]) -> Option<Check> {
    let in_force = provenance(policy);
    let path = in_force.path.as_deref()?;
    let name = path.display();
    let rejected = problems.iter().find(|it| it.kind == LIMITS_NOT_RELOADED);
    let fault = match (limits_file::contents(path), rejected) {
        (Ok(text), _) if Some(&text) == in_force.file.as_ref() => return None,
        (Err(fault), _) => format!("{name} {fault}"),
        (Ok(_), Some(problem)) => problem.text.clone(),
        (Ok(_), None) => {
            let text = format!("the limits file {name} has changed, and is not reloaded yet");
            return Some(Topic::Limits.fail(text, "Send SIGHUP, or wait for --reload-interval."));
        }
    };
    let text = format!("the limits file is faulty and was not reloaded: {fault}");
    Some(Topic::Limits.fail(
        text,
        "Correct the file and send SIGHUP. Until then, a restart would fail.",
    ))
}

/// Compares a broker's own limit with the rules.
fn own_limit(broker: &str, brokers: &BrokerStates, policy: &Policy) -> Vec<Check> {
    let conflicts = brokers
        .limits()
        .conflicts()
        .into_keys()
        .filter(|it| it.is_about(broker));
    let findings = Vec::from_iter(conflicts.map(|conflict| {
        let topic = match conflict.sign {
            LimitSign::Advertised => Topic::BrokerLimit,
            LimitSign::Refused => Topic::BrokerRefusal,
        };
        topic.fail(conflict.text(), Conflict::REMEDY)
    }));
    if !findings.is_empty() {
        return findings;
    }
    let Some((lowest, compared)) = brokers.limits().advertised_by(broker) else {
        let text = format!(
            "{broker} has named no limit of its own; a broker can name it only to clients of MQTT 5.0 and AMQP 1.0"
        );
        return vec![Topic::BrokerLimit.unknown(text)];
    };
    let mut rules = policy
        .usage()
        .filter(|it| it.direction == Direction::ToBroker)
        .map(|it| it.limit);
    let named = format!("{broker} has named a limit of {lowest} bytes");
    vec![match rules.find(|it| it.size.0 > lowest && !compared.contains(&it.rule)) {
        None => Topic::BrokerLimit.ok(format!("{named}, and the rules of its clients fit")),
        Some(limit) => Topic::BrokerLimit
            .unknown(format!("{named}, but none to a client of {}, which permits more", without_signatures(&limit.rule)))
            .advise("If the broker has one limit for all clients, raise it, or lower that of the rule."),
    }]
}

/// A hint of the log as a sentence.
fn sentence(hint: &str) -> String {
    let mut characters = hint.chars();
    let first = characters.next().map(|it| it.to_ascii_uppercase());
    first.into_iter().chain(characters).chain(['.']).collect()
}
