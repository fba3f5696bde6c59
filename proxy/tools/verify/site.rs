//! The checks that the running sizegate makes: of its limits, and of what its brokers have shown.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::SystemTime;

use gate::LimitSign;
use gate::protocols::OnUnknown;
use policy::{Direction, PROTOCOL_SYNTAXES, Policy};
use serde::{Deserialize, Serialize};

use super::{Check, CheckTopic, Status, files, limits, problems, sentence};
use crate::services::blocking::{BlockingError, run_blocking};
use crate::services::brokers::{BrokerState, BrokerStates, Conflict, RepeatedCut, RuleUse};
use crate::services::names::without_signatures;
use crate::services::traffic::{ProblemKind, ProblemReport};
use crate::settings::cli::CommandLine;
use crate::settings::config::{Destination, TlsFiles};
use crate::tools::live::facts::{Facts, VERSION};

/// The ports and the brokers of a running sizegate.
#[derive(Clone, Debug, Default)]
pub(crate) struct Site {
    pub(crate) listeners: Vec<(SocketAddr, Destination)>,
    /// `--admin` and `--live`.
    pub(crate) operator_ports: Vec<SocketAddr>,
    pub(crate) tls: TlsFiles,
    /// The command line, if it names a limits file.
    pub(crate) line: Option<Arc<CommandLine>>,
    /// Whether `--all-clients-local` is set without `--local-user`.
    pub(crate) are_guests_local: bool,
    /// The upstreams that cannot tell clients with a certificate from others.
    pub(crate) blind_upstreams: Vec<String>,
}

/// The server's answer.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SiteReport {
    version: String,
    pub(super) checks: Vec<Check>,
    /// Each as `HOST:PORT`.
    pub(super) upstreams: BTreeSet<String>,
    pub(super) own_ports: Vec<SocketAddr>,
    pub(super) are_guests_local: bool,
}

impl Site {
    /// The report as JSON, after the probes that a request for `/brokerz` would cause.
    pub(crate) async fn answer(self, facts: Facts) -> Result<String, BlockingError> {
        facts.probes.are_reachable().await;
        // The limits file may be on a slow disk.
        let report = run_blocking(move || self.report(&facts)).await?;
        Ok(serde_json::to_string(&report).expect("all keys are strings"))
    }

    fn report(&self, facts: &Facts) -> SiteReport {
        let settings = facts.services.settings.current();
        let policy = &settings.policy;
        let brokers = &facts.services.brokers;
        let problems = facts.services.traffic.problems().report();
        let traffic = &facts.services.traffic;
        let classes = brokers.share_limits(traffic.size_classes());
        let job_copies = brokers.share_limits(traffic.job_copies());
        let rules = RuleUse::new(classes.iter().chain(&job_copies), policy);

        let mut checks = limits::checks(policy, &classes);
        checks.extend(files::check_limits(self.line.as_deref(), policy));
        checks.extend(files::check_tls(&self.tls, SystemTime::now()));
        if settings.amqp10.on_opaque == OnUnknown::Forward && !policy.only_observes() {
            let text = "with --on-unknown forward, a client of another protocol has no limit";
            checks.push(CheckTopic::Limits.unknown(text).advise(
                "Remove that flag, unless the broker serves only AMQP and MQTT on its port.",
            ));
        }

        let mut kinds = BTreeSet::new();
        let newest = problems
            .iter()
            .filter(|problem| kinds.insert(problem.kind.name()));
        checks.extend(newest.filter_map(|problem| problems::check(problem, &settings)));
        checks.extend(self.blind_upstreams.iter().map(|upstream| {
            CheckTopic::Logins
                .note(format!("listeners with and without client certificates share the upstream {upstream}, which cannot tell them apart"))
                .advise("If a certificate is to grant rights, give its listener an upstream of its own.")
        }));

        for (broker, state) in brokers.required() {
            checks.push(self.reachability(&broker, state, brokers, &problems));
            if state.trusts_all && policy.options().local_users.is_empty() {
                let text = format!(
                    "{broker} is RabbitMQ before 4.2.6, which admits remote clients as any user in loopback_users; sizegate refuses only guest"
                );
                checks.push(CheckTopic::Logins.unknown(text).advise(
                    "If there are further such users, name each in --local-user, or upgrade RabbitMQ.",
                ));
            }
            checks.extend(own_limit(&broker, brokers, policy, &rules));
            checks.extend(cuts(&broker, brokers));
        }
        let redirects = self
            .listeners
            .iter()
            .filter(|(_, destination)| *destination == Destination::Original);
        checks.extend(redirects.map(|(listen, _)| {
            CheckTopic::UpstreamPort
                .unknown(format!(
                    "{listen} takes redirected clients, and the packet filter cannot be seen"
                ))
                .advise("Check that it redirects each of the broker's ports, for IPv4 and IPv6.")
        }));

        let upstreams = self
            .listeners
            .iter()
            .filter_map(|(_, destination)| destination.upstream());
        let listen = self.listeners.iter().map(|(listen, _)| listen);
        SiteReport {
            version: VERSION.to_owned(),
            checks,
            upstreams: upstreams.map(ToString::to_string).collect(),
            own_ports: listen.chain(&self.operator_ports).copied().collect(),
            are_guests_local: self.are_guests_local,
        }
    }

    /// Whether the port of a broker is open, and the broker fits the flags.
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
            .filter(|(_, destination)| destination.to_string() == broker);
        let route = match &Vec::from_iter(own.map(|(listen, _)| listen.to_string()))[..] {
            [] => format!("redirected clients go to {broker}"),
            [one] => format!("{one} forwards to {broker}"),
            several => format!("{} forward to {broker}", several.join(" and ")),
        };

        let mismatch = problems.iter().find_map(|problem| match &problem.kind {
            ProblemKind::Mismatch { broker: own, hint } if **own == *broker => Some(hint),
            _ => None,
        });
        let has_served = !brokers.served(broker).is_empty();

        match (mismatch, state.is_up) {
            _ if state.is_down() => CheckTopic::Broker.fail(
                format!("{route}, which is unreachable"),
                "Start the broker, or correct --upstream and its TLS flags. The log line \"broker unreachable\" has the cause.",
            ),
            // Flags that have worked are not suspects: any client can speak the wrong protocol.
            (Some(hint), _) if has_served => CheckTopic::Broker
                .unknown(format!("{route}, which has accepted clients, but has not answered another within the last hour"))
                .advise(sentence(hint)),
            (Some(hint), _) => CheckTopic::Broker.fail(format!("{route}, which does not fit the flags"), sentence(hint)),
            (None, None) => CheckTopic::Broker.unknown(format!("{route}, which has not answered yet")).advise("Try again after --connect-timeout."),
            (None, Some(_)) if has_served => CheckTopic::Broker.ok(format!("{route}, whose port is open, and which has accepted clients")),
            (None, Some(_)) => CheckTopic::Broker
                .ok(format!("{route}, whose port is open"))
                .advise("No client has logged in yet. Only a login shows that the broker fits the flags."),
        }
    }
}

/// The senders whose connections a broker keeps ending within a permitted message.
fn cuts(broker: &str, brokers: &BrokerStates) -> Vec<Check> {
    let own = brokers
        .cuts()
        .repeated()
        .into_iter()
        .filter(|it| *it.broker == *broker);
    Vec::from_iter(own.map(|cut| {
        let known = brokers.limits().lowest_of(broker, cut.message.syntax);
        match known.filter(|it| *it < cut.message.size && cut.message.limit > 0) {
            Some(limit) => CheckTopic::BrokerRefusal.fail(
                format!("{}, and has named a limit of {limit} bytes", cut.text()),
                Conflict::remedy(LimitSign::Refused),
            ),
            None => CheckTopic::BrokerRefusal
                .unknown(cut.text())
                .advise(sentence(RepeatedCut::HINT)),
        }
    }))
}

/// Compares a broker's own limits with the rules.
fn own_limit(
    broker: &str,
    brokers: &BrokerStates,
    policy: &Policy,
    rules: &RuleUse<'_>,
) -> Vec<Check> {
    let conflicts = rules.conflicts(brokers.limits()).into_keys();
    let mut checks = Vec::from_iter(conflicts.filter(|it| it.is_about(broker)).map(|conflict| {
        let text = conflict.text();
        let remedy = Conflict::remedy(conflict.sign);
        match conflict.sign {
            _ if rules.excuses(&conflict) => CheckTopic::BrokerLimit
                .note(format!("{text}, but also serves another protocol or upstream"))
                .advise("The broker refuses larger messages itself. To let sizegate do that, give these clients a rule of their own."),
            LimitSign::Advertised => CheckTopic::BrokerLimit.fail(text, remedy),
            LimitSign::Refused => CheckTopic::BrokerRefusal.fail(text, remedy),
        }
    }));

    let has_conflict = !checks.is_empty();
    let mut unnamed = brokers.served(broker);
    for (protocol, syntax) in PROTOCOL_SYNTAXES {
        let Some((lowest, compared)) = brokers.limits().advertised_by(broker, syntax) else {
            continue;
        };
        unnamed.retain(|it| *it != protocol);
        if has_conflict {
            continue;
        }

        let doubtful = policy
            .usage()
            .filter(|usage| usage.direction == Direction::ToBroker)
            .filter(|usage| usage.limit.size.0 > lowest && !compared.contains(&usage.limit.rule))
            .map(|usage| without_signatures(&usage.limit.rule))
            .find(|rule| !rules.serves_others(rule, Some(broker), protocol));
        let named = format!("{broker} has named a limit of {lowest} bytes for {protocol}");
        checks.push(match doubtful {
            None => CheckTopic::BrokerLimit.ok(format!("{named}, and the rules of its clients fit")),
            Some(rule) => CheckTopic::BrokerLimit
                .unknown(format!("{named}, but none to a client of {rule}, which permits more"))
                .advise("If the broker has one limit for all clients, raise it, or lower that of the rule."),
        });
    }

    let scope = if checks.is_empty() {
        String::new()
    } else if unnamed.is_empty() || checks.iter().any(|it| it.status == Status::Fail) {
        return checks;
    } else {
        format!(" for {}", unnamed.join(" or "))
    };
    checks.push(
        CheckTopic::BrokerLimit
            .unknown(format!("{broker} has named no limit of its own{scope}; a broker can name it only to clients of MQTT 5.0 and AMQP 1.0"))
            .advise("Check that its configuration permits your largest limit."),
    );
    checks
}
