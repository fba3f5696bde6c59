//! Warnings about valid settings with effects that an operator may not expect.
//!
//! They are logged at the start and at each reload, and printed by `--check`. Each function finds one kind.

use std::cell::LazyCell;
use std::collections::{HashMap, HashSet};
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use gate::protocols::amqp10::Presettled;
use gate::protocols::{ProtocolChoice, syntaxes_of};
use policy::{
    AddressSyntax, AnyRule, Limit, Mode, OnOversize, Policy, PolicySpec, Rule, Selector,
    ShadowedRule, VhostPattern, VhostSource, lifted_quotas, mistake, network, shadowed_rules,
};
use tracing::warn;

use super::limits::Rules;
use super::listener::listeners;
use super::lookalikes::{missing_unit, odd_character, slash_before_vhost};
use super::{Destination, Problem, Problems, TlsFiles};
use crate::settings::cli::{
    self, CommandLine, Flags, MAX_FAULTS, ON_BROKER_DOWN, OnBrokerDown, TypedFlag, counted,
};

/// An effect of a setting.
#[derive(Clone, Debug)]
pub(crate) struct Warning {
    /// The flag that causes it.
    flag: String,
    /// The effect, and how to avoid it.
    hint: String,
    /// The message in the log.
    message: &'static str,
    gravity: Gravity,
}

/// How sure it is that the operator has meant something else.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Gravity {
    /// The setting does what it says, and more.
    Effect,
    /// A rule or a TLS file may be wrong, so `--strict` fails.
    Doubt,
    /// The flag is wrong, perhaps only together with this other one. That is an error, except at a start with one of
    /// them in the limits file, because a stored file must still start.
    Mistake(Option<String>),
}

impl Warning {
    pub(super) fn effect(flag: &str, hint: &str) -> Self {
        Self {
            flag: flag.to_owned(),
            hint: hint.to_owned(),
            message: SIDE_EFFECTS,
            gravity: Gravity::Effect,
        }
    }

    pub(super) fn rule(flag: &str, hint: String) -> Self {
        Self {
            flag: flag.to_owned(),
            hint,
            message: NO_EFFECT,
            gravity: Gravity::Doubt,
        }
    }

    /// The warnings about the TLS files that are read only in part. Each names its file instead of a flag.
    pub(crate) fn of_skipped_sections(files: &TlsFiles) -> Vec<Self> {
        Vec::from_iter(files.skipped().into_iter().map(|skipped| Self {
            flag: skipped.file.display().to_string(),
            hint: skipped.hint,
            message: "PEM section skipped",
            gravity: Gravity::Doubt,
        }))
    }

    /// A rule that is probably wrong, but that `suggest` may write too. So it does not fail `--strict`.
    pub(super) fn unusual_rule(flag: &str, hint: String) -> Self {
        Self {
            gravity: Gravity::Effect,
            ..Self::rule(flag, hint)
        }
    }

    /// A value that probably has another effect than the intended one.
    pub(super) fn doubtful_value(flag: &str, hint: &str) -> Self {
        Self {
            gravity: Gravity::Doubt,
            ..Self::effect(flag, hint)
        }
    }

    /// Makes it an error wherever that is possible.
    pub(super) fn certain(self) -> Self {
        Self {
            gravity: Gravity::Mistake(None),
            ..self
        }
    }

    /// Fails with all mistakes among the warnings about a command line and its limits file.
    pub(crate) fn refuse_mistakes(warnings: &[Self], line: &CommandLine) -> Result<(), Problems> {
        Self::refuse(warnings, line, Strictness::Mistakes)
    }

    /// Fails with the warnings that are errors at this strictness.
    pub(super) fn refuse(
        warnings: &[Self],
        line: &CommandLine,
        strictness: Strictness,
    ) -> Result<(), Problems> {
        let numbers = LazyCell::new(|| {
            let typed = line.typed.iter().rev();
            let texts = typed
                .filter_map(|it| Some((format!("{} {}", it.flag, it.value.as_ref()?), it.line?)));
            HashMap::<_, _>::from_iter(texts)
        });
        let problems = warnings.iter().filter_map(
            |Self {
                 flag,
                 hint,
                 gravity,
                 ..
             }| {
                let other = match gravity {
                    Gravity::Mistake(other) => other.as_ref().and_then(|it| numbers.get(it)),
                    Gravity::Doubt if strictness == Strictness::Doubts => None,
                    Gravity::Doubt | Gravity::Effect => return None,
                };
                let own = numbers.get(flag).copied();
                let is_stored = own.is_some() || other.is_some();
                let other = other.map_or(String::new(), |it| {
                    format!(" (the other rule is in line {it})")
                });
                let problem = Problem::Mistake(format!("{flag}: {hint}{other}")).at(line, own);
                (strictness != Strictness::Start || !is_stored).then_some(problem)
            },
        );
        let problems = Vec::from_iter(problems.take(MAX_FAULTS));
        match problems.is_empty() {
            true => Ok(()),
            false => Err(Problems(problems)),
        }
    }

    pub(crate) fn flag(&self) -> &str {
        &self.flag
    }

    pub(crate) fn is_about_rule(&self) -> bool {
        self.gravity != Gravity::Effect
    }

    /// Logs each warning in a line of its own, up to a maximum.
    pub(crate) fn log(warnings: &[Self]) {
        for it in warnings.iter().take(MAX_LOGGED) {
            warn!(flag = it.flag, hint = it.hint, "{}", it.message);
        }
        if warnings.len() > MAX_LOGGED {
            let flag = counted(warnings.len() - MAX_LOGGED, "more rule");
            warn!(flag, hint = "--check lists them all", "{NO_EFFECT}");
        }
    }
}

/// Which warnings are errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Strictness {
    /// The mistakes on the command line.
    Start,
    Mistakes,
    /// All about a rule or a skipped section (`--strict`).
    Doubts,
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "warning: {}: {}", self.flag, self.hint)
    }
}

/// Finds the warnings for valid flags, their limits, and the policy compiled from these.
pub(super) fn find(line: &CommandLine, rules: &Rules, policy: &Policy) -> Vec<Warning> {
    let flags = &line.flags;
    let limits = &rules.spec;
    let review = Review { flags, limits };

    let mut warnings = Vec::from_iter(line.typed.iter().filter_map(ambiguous));
    warnings.extend(line.typed.iter().filter_map(missing_unit));
    warnings.extend(line.typed.iter().filter_map(slash_before_vhost));
    warnings.extend(rules.ambiguous.iter().cloned());
    warnings.extend(review.open_page());
    warnings.extend(review.short_connect_timeout());
    warnings.extend(ports_that_stay_open(line));
    warnings.extend(super::optional_certificates::warnings(line, rules));
    if limits.mode == Mode::Enforce {
        warnings.extend(review.auto_ack());
        warnings.extend(review.delivery_limit(rules));
        warnings.extend(review.prefetched());
    }
    warnings.extend(review.exemptions_for_all());

    let syntaxes = syntaxes_of(flags.protocol);
    warnings.extend(review.mistakes(&limits.send_rules, &syntaxes));
    warnings.extend(review.mistakes(&limits.receive_rules, &syntaxes));
    warnings.extend(review.mistakes(&rules.spec.quotas, &syntaxes));
    warnings.extend(review.mistakes(&rules.spec.actions, &syntaxes));
    warnings.extend(review.mistakes(&rules.spec.on_excess, &syntaxes));
    warnings.extend(review.mistakes(&rules.spec.unadvertised, &syntaxes));
    warnings.extend(review.mistakes(&rules.spec.debugged, &syntaxes));
    warnings.extend(review.mistakes(&rules.spec.denied, &syntaxes));

    let values = LazyCell::new(|| values_by_rule(rules));
    let mut shadowed = HashSet::new();
    for ShadowedRule { rule, winner, hint } in shadowed_rules(policy, limits, &syntaxes) {
        shadowed.insert(rule);
        let mut warning = Warning::rule(rule, hint);
        if let Some(winner) = winner.filter(|winner| values.get(winner) != values.get(rule)) {
            warning.gravity = Gravity::Mistake(Some(winner.to_owned()));
        }
        warnings.push(warning);
    }

    for (lifted, winner) in lifted_quotas(policy) {
        let hint = format!(
            "does not count the clients that match {}, because only one rule of a kind applies to a client; \
             keep one of the two rules, or allow for both amounts together",
            winner.rule
        );
        if !shadowed.contains(lifted.text()) {
            warnings.push(Warning::rule(&lifted.rule, hint));
        }
    }

    for (group, text) in limits.groups.iter().zip(&flags.group) {
        let warning = |hint| Warning::rule(&format!("--group {text}"), hint);
        warnings.extend(group.mistake().map(warning));
    }

    warnings
}

/// The value of each rule by its text, in a form that does not depend on its spelling.
fn values_by_rule(rules: &Rules) -> HashMap<&str, String> {
    let sizes = rules
        .spec
        .send_rules
        .iter()
        .chain(&rules.spec.receive_rules);
    let sizes = sizes.map(|it| (it.text(), it.limit().size.0.to_string()));
    let actions = rules.spec.actions.iter();
    let actions = actions.map(|it| (it.text(), it.value.as_str().to_owned()));
    let on_excess = rules.spec.on_excess.iter();
    let on_excess = on_excess.map(|it| (it.text(), it.value.as_str().to_owned()));
    let quotas = rules.spec.quotas.iter();
    let quotas = quotas.map(|it| (it.text(), format!("{}/{:?}", it.amount, it.period)));
    sizes
        .chain(actions)
        .chain(on_excess)
        .chain(quotas)
        .collect()
}

/// The clients of a redirect have different brokers, so their port cannot track a single broker.
fn ports_that_stay_open(line: &CommandLine) -> Vec<Warning> {
    if line.flags.on_broker_down == OnBrokerDown::Wait || !line.has(ON_BROKER_DOWN) {
        return Vec::new();
    }
    let listeners = listeners(line).into_iter();
    let redirected = listeners.filter(|listener| listener.destination == Destination::Original);
    let warnings = redirected.map(|listener| {
        let hint = format!(
            "has no effect on --listen {}, because with --original-destination each client has a broker of its own; \
             give the listener an --upstream, or let the load balancer request /brokerz",
            listener.listen
        );
        Warning::effect(&format!("{ON_BROKER_DOWN} refuse"), &hint)
    });
    warnings.collect()
}

/// A value that may not mean what it looks like.
fn ambiguous(typed: &TypedFlag) -> Option<Warning> {
    let value = typed.value.as_deref()?;
    let is_no_name = || {
        value.contains([',', ';', '*', ' ', '"', '\'']) && !value.contains('=')
            || value.starts_with("user:")
    };
    let hint = match typed.flag {
        "--local-user" if is_no_name() => {
            "this is read as one exact name; repeat --local-user NAME for each user".to_owned()
        }
        _ if typed.is_duration() => cli::ambiguous_month(value)?,
        _ => return None,
    };
    let warning = Warning::effect(&format!("{} {value}", typed.flag), &hint);
    // A real name may have a space or an asterisk, and would have no other spelling.
    let is_certain =
        typed.is_duration() || value.contains([',', ';']) || value.starts_with("user:");
    Some(if is_certain {
        warning.certain()
    } else {
        warning
    })
}

/// A name that a client can have, but that was more likely copied from a document or from the wrong field of the log.
fn mistyped(selector: &Selector) -> Option<String> {
    let text = selector.to_string();
    if let Some(hint) = odd_character(&text) {
        return Some(hint);
    }

    let name = text
        .strip_prefix("client:")
        .or(text.strip_prefix("user:"))?;
    let host = name.parse().map(|it: SocketAddr| it.ip().to_string());
    let host = host.as_deref().unwrap_or(name);
    let advice = match network(host) {
        Ok(_) => host,
        Err(_) if host.replace('*', "0").parse::<Ipv4Addr>().is_ok() => "NETWORK/BITS",
        Err(_) => return None,
    };
    Some(format!(
        "{}: matches a name, and not an IP address; write peer:{advice}",
        selector.name()
    ))
}

/// The settings that are searched for warnings.
struct Review<'a> {
    flags: &'a Flags,
    limits: &'a PolicySpec,
}

impl Review<'_> {
    /// The rules with a selector that does not match what it seems to.
    fn mistakes(&self, rules: &[impl AnyRule], syntaxes: &[AddressSyntax]) -> Vec<Warning> {
        let warnings = rules.iter().filter_map(|rule| {
            let unmatched = || rule.selectors().iter().find_map(|it| self.unmatched(it));
            let mistyped = || rule.selectors().iter().find_map(mistyped);
            let hint = mistake(rule.selectors(), syntaxes)
                .or_else(mistyped)
                .or_else(unmatched);
            Some(Warning::rule(rule.text(), hint?))
        });
        warnings.collect()
    }

    /// Why a selector cannot match under the other flags. Without a listener, TLS is unknown.
    fn unmatched(&self, selector: &Selector) -> Option<String> {
        let flags = self.flags;
        let knows_tls = !flags.listen.is_empty() && flags.proxy_protocol_from.is_empty();
        let splits_users = flags.mqtt_vhost == VhostSource::UserName && self.allows("mqtt");

        let vhost = match selector {
            Selector::User(name) if splits_users && name.to_string().contains(':') => {
                let name = name.to_string();
                let (vhost, user) = name.rsplit_once(':')?;
                return Some(format!(
                    "--mqtt-vhost username splits MQTT user names; write vhost:{vhost},user:{user}"
                ));
            }
            Selector::User(name) if knows_tls && flags.tls_client_ca.is_empty() => {
                let hint = "no listener asks for a client certificate; add --tls-client-ca, or write the login name";
                let is_subject = name.to_string().starts_with("CN=");
                return is_subject.then(|| hint.to_owned());
            }
            Selector::Vhost(pattern) => pattern,
            Selector::Group(name) => name.vhost()?,
            _ => return None,
        };

        let has_vhosts = match flags.mqtt_vhost {
            _ if flags.protocol != ProtocolChoice::Only("mqtt") => true,
            VhostSource::UserName | VhostSource::ServerName => true,
            VhostSource::Nowhere => false,
        };
        let hint = "MQTT clients have no vhost under these flags, so this can only lower the limit for user names \
                    such as VHOST:USER; remove --mqtt-vhost none";
        (!has_vhosts && VhostPattern::new("/").as_ref() != Ok(vhost)).then(|| hint.to_owned())
    }

    /// A client chooses its vhost and its id, so such a rule exempts whoever wants to be.
    fn exemptions_for_all(&self) -> impl Iterator<Item = Warning> {
        let is_any = |it: &Selector| ["vhost:*", "vhost:#", "client:*"].contains(&&*it.to_string());
        let rules = self.limits.send_rules.iter();
        let lifting =
            rules.filter(move |it| it.limit().size.0 == 0 && it.selectors().iter().all(is_any));
        let hint = "lifts the limit for nearly all clients, because 0 means no limit; name the clients, or write a size";
        lifting.map(move |rule| Warning::doubtful_value(rule.text(), hint))
    }

    /// The live page has no login.
    fn open_page(&self) -> Option<Warning> {
        let address = self.flags.live.address()?;
        let hint = format!(
            "the page shows user names and topics without a login to everyone who can reach this address; \
             use --live 127.0.0.1:{}, or restrict access to the port",
            address.port()
        );
        let is_local = address.ip().to_canonical().is_loopback();
        (!is_local).then(|| Warning::effect(&format!("--live {address}"), &hint))
    }

    fn short_connect_timeout(&self) -> Option<Warning> {
        let timeout = self.flags.connect_timeout;
        let flag = format!("--connect-timeout {}", humantime::format_duration(timeout));
        let hint = "in a burst of logins, a healthy broker accepts some connections only after more than a second, so \
                    their clients are closed; remove the flag";
        (timeout < MIN_SAFE_CONNECT_TIMEOUT).then(|| Warning::effect(&flag, hint))
    }

    fn auto_ack(&self) -> Option<Warning> {
        Some(Warning::effect(
            &self.amqp_receive_limits().next()?.rule,
            "an AMQP consumer with auto-ack loses a refused delivery without \
                   dead-lettering; use manual acknowledgements",
        ))
    }

    fn delivery_limit(&self, rules: &Rules) -> Option<Warning> {
        self.amqp_receive_limits().next()?;
        let mut actions = [("--on-oversize", self.limits.on_oversize)]
            .into_iter()
            .chain(
                rules
                    .spec
                    .actions
                    .iter()
                    .filter_map(|it| Some((it.text(), it.value.refusal()?))),
            );
        let (flag, _) = actions.find(|(_, action)| *action != OnOversize::Reject)?;
        Some(Warning::effect(
            flag,
            "with a receive limit, detach and close use up the delivery limit of a quorum \
                   queue, also for messages within the limit; use reject",
        ))
    }

    fn prefetched(&self) -> Option<Warning> {
        let applies = self.allows("amqp10") && self.flags.presettled == Presettled::Unsettled;
        applies.then_some(Warning::effect(
            "--presettled unsettled",
            "a consumer that leaves loses the pre-settled messages that it has prefetched; \
                   use a small prefetch",
        ))
    }

    /// The limits that can apply to an AMQP consumer.
    fn amqp_receive_limits(&self) -> impl Iterator<Item = &Limit> {
        limits(&self.limits.receive, &self.limits.receive_rules)
            .filter(|_| self.allows("amqp091") || self.allows("amqp10"))
    }

    fn allows(&self, protocol: &'static str) -> bool {
        [ProtocolChoice::Auto, ProtocolChoice::Only(protocol)].contains(&self.flags.protocol)
    }
}

/// The limits of one direction, except those of 0.
fn limits<'a>(default: &'a Limit, rules: &'a [Rule]) -> impl Iterator<Item = &'a Limit> {
    let all = [default].into_iter().chain(rules.iter().map(Rule::limit));
    all.filter(|limit| limit.size.0 > 0)
}

const SIDE_EFFECTS: &str = "setting has side effects";
const NO_EFFECT: &str = "rule may not apply";
/// A full accept queue drops a SYN, and Linux repeats it after one second.
const MIN_SAFE_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The most warnings in the log for one configuration.
const MAX_LOGGED: usize = 50;
