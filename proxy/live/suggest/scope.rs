//! The selectors of a suggested rule, checked with the real parser and policy.

use std::sync::Arc;

use gate::policy::{
    AddressSyntax, ByteSize, Direction, Identity, Limit, Policy, PolicySpec, limit_spec,
};

use crate::cli;
use crate::live::text::limit;
use crate::telemetry::traffic::{Flow, Sender};

/// The messages to which a rule applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Scope<'a> {
    pub(super) user: Option<&'a str>,
    pub(super) address: Option<String>,
}

impl Scope<'_> {
    /// The line of a limits file.
    pub(super) fn line(&self, size: u64) -> String {
        let user = self.user.map(|it| format!("user:{it}"));
        let address = self.address.as_ref().map(|it| format!("address:{it}"));
        let selectors: Vec<_> = user.into_iter().chain(address).collect();
        let value = format!("{}={}", selectors.join(","), limit(size));
        if value
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_./:,=@".contains(c))
        {
            format!("--limit {value}")
        } else {
            format!("--limit '{}'", value.replace('\'', r"'\''"))
        }
    }

    /// Whether a rule with this scope can allow the messages of a flow.
    pub(super) fn matches(&self, flow: &Flow) -> bool {
        CompiledRules::new([self.line(flow.largest)])
            .is_some_and(|it| it.applied_to(flow).is_some())
    }

    /// Whether it may match the unknown user or one of the unknown addresses of a flow.
    pub(super) fn may_overlap(&self, flow: &Flow) -> bool {
        if !flow.is_prefix && !lacks_address(flow) {
            let as_user = |user: &str| {
                self.matches(&Flow {
                    sender: Sender::User(user.into()),
                    ..flow.clone()
                })
            };
            return flow.sender == Sender::Unverified
                && self.address.is_some()
                && self.user.is_some_and(as_user);
        }
        let stem = self
            .address
            .as_deref()
            .and_then(|it| it.split(WILDCARDS).next());
        // RabbitMQ has several spellings of an address, so only the first levels of topics are compared.
        let [own, other] = [stem.unwrap_or_default(), &flow.address].map(|it| {
            it.split(['/', '.'])
                .next()
                .filter(|it| !["", "amq"].contains(it))
        });
        let is_apart =
            flow.syntax == AddressSyntax::Topic && own.zip(other).is_some_and(|(a, b)| a != b);
        !is_apart
            && self.user.is_none_or(|own| match &flow.sender {
                Sender::User(name) => name.ends_with(own),
                Sender::Anonymous => false,
                Sender::Unverified | Sender::Many => self.address.is_some(),
            })
    }
}

/// Lines with rules, read as a limits file.
pub(super) struct CompiledRules {
    policy: Arc<Policy>,
    limits: Vec<Limit>,
}

impl CompiledRules {
    /// None if a line is faulty.
    pub(super) fn new(lines: impl IntoIterator<Item = String>) -> Option<Self> {
        let text = lines.into_iter().collect::<Vec<_>>().join("\n");
        let (line, faults) = cli::with_limits_file(&cli::read(std::iter::empty()).0, &text);
        let rules = line
            .args
            .limit
            .iter()
            .map(|it| limit_spec("--limit", it).ok());
        let default = Limit::new(ByteSize::LEAST_LIMIT, "");
        let mut spec = PolicySpec::new(default.clone(), default);
        spec.send_rules = rules.collect::<Option<_>>()?;
        faults.is_empty().then(|| Self {
            policy: Arc::new(Policy::compile(&spec)),
            limits: spec
                .send_rules
                .iter()
                .map(|it| it.limit().clone())
                .collect(),
        })
    }

    /// The position of the rule that applies to a flow.
    pub(super) fn applied_to(&self, flow: &Flow) -> Option<usize> {
        let mut who = Identity::default();
        if let Sender::User(name) = &flow.sender {
            who.user = Some(name);
        }
        let mut limits = self.policy.identify(&who, flow.syntax);
        // RabbitMQ reads an MQTT user name as VHOST:USER.
        if let Some((vhost, user)) = who.user.and_then(|it| it.rsplit_once(':'))
            && flow.syntax == AddressSyntax::Topic
        {
            (who.vhost, who.user) = (Some(vhost), Some(user));
            limits = limits.or_known_as(&who);
        }
        let rest = if flow.is_prefix { "…/….…" } else { "" };
        let address = format!("{}{rest}", flow.address);
        let limit = limits.limit(Direction::ToBroker, address.as_bytes());
        self.limits.iter().position(|it| it.rule == limit.rule)
    }
}

/// The user of a flow, if a rule can name it.
pub(super) fn user(flow: &Flow) -> Option<&str> {
    match &flow.sender {
        Sender::User(name) if is_literal(name) => Some(name),
        _ => None,
    }
}

/// Whether nothing is known about the address that rules will see.
pub(super) fn lacks_address(flow: &Flow) -> bool {
    // The subject of each message completes such an address.
    let exchange = flow.address.strip_prefix("/exchange/");
    flow.address.is_empty()
        || flow.syntax == AddressSyntax::Node && exchange.is_some_and(|it| !it.contains('/'))
}

/// Patterns for the address of a flow, the narrowest first. The first word is never a wildcard.
pub(super) fn patterns(flow: &Flow) -> Vec<String> {
    // A percent sign can encode a wildcard in the addresses of RabbitMQ.
    let encodes_wildcard = ["%2A", "%2a", "%2B", "%2b", "%23", "%3E", "%3e"]
        .iter()
        .any(|it| flow.address.contains(it));
    if lacks_address(flow)
        || !is_literal(&flow.address)
        || flow.address.contains(WILDCARDS)
        || encodes_wildcard
    {
        return Vec::new();
    }
    let (one, any) = match flow.syntax {
        AddressSyntax::Topic => ("+", "#"),
        _ => ("*", "*"),
    };
    let has_word = |prefix: &str| prefix.contains(char::is_alphanumeric);
    let prefixes: Vec<_> = flow
        .prefixes()
        .zip(flow.levels())
        .filter(|(it, _)| has_word(it))
        .collect();
    let mut patterns = vec![format!(
        "{}{}",
        flow.address,
        if flow.is_prefix { any } else { "" }
    )];
    for (prefix, level) in prefixes.iter().rev().filter(|_| !flow.is_prefix) {
        let end = prefix.len() + level.trim_end_matches(['/', '.']).len();
        patterns.extend(
            flow.address
                .get(end..)
                .map(|rest| format!("{prefix}{one}{rest}")),
        );
    }
    for (prefix, _) in prefixes.iter().rev() {
        let pattern = format!("{prefix}{any}");
        if !patterns.contains(&pattern) {
            patterns.push(pattern);
        }
    }
    patterns
}

/// Whether a name was recorded unchanged, and means only itself in a rule.
fn is_literal(name: &str) -> bool {
    name.trim() == name
        && !name.contains(char::is_control)
        && !name.contains(['*', ',', '…', char::REPLACEMENT_CHARACTER])
        && !name.contains("<U+")
}

const WILDCARDS: [char; 4] = ['*', '+', '#', '>'];
