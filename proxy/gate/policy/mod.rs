//! Decides which limit applies to a message, and whether the message is within it.
//!
//! The input is the identity of the client, a direction, an address and a size. The output is a verdict
//! with the limit that applies. This module knows nothing of protocols, frames or time. It contains the
//! configured action on a message over its limit, and the protocols carry it out.
//!
//! A [`PolicySpec`] contains the configured [`Rule`]s and is compiled into a [`Policy`]. Each
//! connection searches the policy once by the identity of its client (`clients`) and keeps the
//! resulting [`Limits`]. These are searched by address for each message that is over the smallest limit
//! of the client (`table`).

mod action;
mod clients;
mod explain;
mod limit;
mod limit_spec;
mod limits;
mod listing;
mod management;
mod mistakes;
mod on_oversize;
mod pattern;
mod precedence;
mod quota;
mod rule;
mod scope_index;
mod shadows;
mod size;
mod spec;
mod subject;
mod table;
#[cfg(test)]
mod tests;
mod union;
mod usage;

use std::net::IpAddr;
use std::sync::Arc;

pub use action::{Action, Mode, OnOversize};
#[doc(hidden)]
pub use explain::{Explanation, Question};
pub use limit::{ByteSize, Limit, Verdict};
pub use limit_spec::{LimitSpecError, group_spec, limit_spec, network, unadvertised_spec};
pub use limits::Limits;
pub use pattern::{AddressPattern, Glob, PatternError, VhostPattern};
#[doc(hidden)]
pub use quota::{Quota, QuotaKind, Quotas};
pub use rule::{Group, GroupName, GroupNameError, Rule, Selector};
pub use size::SizeError;
pub use spec::{PolicySpec, UndeclaredGroup};
pub use subject::{AddressSyntax, Direction, Identity};
#[doc(hidden)]
pub use union::unite;
#[doc(hidden)]
pub use usage::{RuleUsage, Volume};

use clients::Clients;
use limits::OTHER;
use subject::Both;
use table::RuleTable;
use usage::Usage;

/// The configured limits, shared by all connections.
#[derive(Debug)]
pub struct Policy {
    /// The scopes of all rules, searched by identity.
    clients: Clients,
    /// The rules for connections with names as addresses.
    names: Both<RuleTable>,
    /// The rules for connections with topics as addresses.
    topics: Both<RuleTable>,
    /// What each rule has done.
    usage: Both<Usage>,
    /// The action on a message over its limit.
    on_oversize: OnOversize,
    /// Whether limits are enforced.
    mode: Mode,
    /// The users that may only log in from a loopback address.
    local_users: Vec<String>,
    /// Whether the broker sees the names in the certificates of clients.
    has_issuer: bool,
    /// A policy that limits exactly the clients to which no limit is advertised.
    unadvertised: Option<Box<(PolicySpec, Arc<Self>)>>,
    /// The rules that choose the action for certain clients.
    actions: Option<Box<(PolicySpec, Arc<Self>)>>,
    /// The least limit of a management address that no rule names.
    management: Option<Limit>,
    /// Whether control data that is only streamed may be as large as the messages of its client.
    has_auto_control_size: bool,
    /// The rules for rates and connections.
    quotas: Option<Quotas>,
    /// The limits for sending on the command line, one a line, and the text of the limits file.
    source: (String, Option<Arc<str>>),
}

impl Policy {
    /// A policy with one limit for each direction and no rules.
    pub fn new(send: Limit, receive: Limit, on_oversize: OnOversize, mode: Mode) -> Self {
        Self::compile(&PolicySpec {
            on_oversize,
            mode,
            ..PolicySpec::new(send, receive)
        })
    }

    /// Compiles a configuration without checking it for problems.
    pub fn compile(spec: &PolicySpec) -> Self {
        let (clients, rules) = Clients::new(spec);
        let usage = Both::new(|it| Usage::new(spec.of(it).0, spec.of(it).1));
        let tables = |syntax| {
            Both::new(|it| {
                RuleTable::new(rules.get(it), usage.get(it).limits(), spec.of(it).1, syntax)
            })
        };
        Self {
            names: tables(AddressSyntax::Name),
            topics: tables(AddressSyntax::Topic),
            clients,
            usage,
            on_oversize: spec.on_oversize,
            mode: spec.mode,
            local_users: Vec::new(),
            has_issuer: false,
            unadvertised: None,
            actions: None,
            management: None,
            has_auto_control_size: false,
            quotas: None,
            source: Default::default(),
        }
    }

    /// The same policy with users that may only log in from a loopback address (`--local-user`).
    #[doc(hidden)]
    pub fn with_local_users(self, local_users: Vec<String>) -> Self {
        Self {
            local_users,
            ..self
        }
    }

    /// The same policy, not advertised to the clients that match a rule from [`unadvertised_spec`].
    #[doc(hidden)]
    pub fn with_unadvertised(self, rules: Vec<Rule>, groups: &[Group]) -> Self {
        Self {
            unadvertised: self.for_clients(rules, groups, ""),
            ..self
        }
    }

    /// Compiles rules that only select clients; none without a rule. `default` names the absence of a match.
    fn for_clients(
        &self,
        rules: Vec<Rule>,
        groups: &[Group],
        default: &str,
    ) -> Option<Box<(PolicySpec, Arc<Self>)>> {
        (!rules.is_empty()).then(|| {
            let spec = PolicySpec::selecting(rules, groups, default);
            let mut policy = Self::compile(&spec);
            policy.clients.has_server_names = self.clients.has_server_names;
            Box::new((spec, Arc::new(policy)))
        })
    }

    /// The same policy for `--max-control-size auto`.
    #[doc(hidden)]
    pub fn with_auto_control_size(self) -> Self {
        Self {
            has_auto_control_size: true,
            ..self
        }
    }

    /// Whether control data that is only streamed may be as large as the messages of its client.
    pub(crate) fn has_auto_control_size(&self) -> bool {
        self.has_auto_control_size
    }

    /// The same policy for MQTT clients whose vhost is the server name of TLS, which RabbitMQ ignores.
    #[doc(hidden)]
    pub fn with_server_names(mut self) -> Self {
        self.clients.has_server_names = true;
        self
    }

    /// A policy that limits exactly the clients to which no limit is advertised.
    pub(crate) fn unadvertised(&self) -> Option<&Arc<Self>> {
        self.unadvertised.as_deref().map(|(_, policy)| policy)
    }

    /// The same policy for a broker that sees the names in certificates (`--upstream-tls-issuer`).
    #[doc(hidden)]
    pub fn with_issuer(self) -> Self {
        Self {
            has_issuer: true,
            ..self
        }
    }

    /// Whether the broker sees the names in the certificates of clients.
    #[doc(hidden)]
    pub fn has_issuer(&self) -> bool {
        self.has_issuer
    }

    /// The same policy with rules for rates and connections.
    #[doc(hidden)]
    pub fn with_quotas(self, quotas: Option<Quotas>) -> Self {
        Self { quotas, ..self }
    }

    /// The same policy with the flags from which it was made.
    #[doc(hidden)]
    pub fn with_source(self, command_line: String, file: Option<Arc<str>>) -> Self {
        let source = (command_line, file);
        Self { source, ..self }
    }

    /// The limits for sending on the command line, one a line, and the text of the limits file.
    #[doc(hidden)]
    pub fn source(&self) -> (&str, Option<&str>) {
        (&self.source.0, self.source.1.as_deref())
    }

    /// The rules for rates and connections, if there are any.
    #[doc(hidden)]
    pub fn quotas(&self) -> Option<&Quotas> {
        self.quotas.as_ref()
    }

    /// Whether the login of a client with this address must be read before it is forwarded.
    #[doc(hidden)]
    pub fn checks_login(&self, peer: IpAddr) -> bool {
        !self.local_users.is_empty() && !peer.to_canonical().is_loopback()
    }

    /// Whether a user may only log in from a loopback address.
    pub(crate) fn is_local_user(&self, name: &str) -> bool {
        self.local_users.iter().any(|user| user == name)
    }

    /// The action on a message over its limit, unless a rule chooses another one for its client.
    pub fn on_oversize(&self) -> OnOversize {
        self.on_oversize
    }

    /// Whether limits are enforced.
    pub fn mode(&self) -> Mode {
        self.mode
    }

    /// Whether no message is ever refused or delayed: in a dry run, or without any limit.
    pub fn only_observes(&self) -> bool {
        let is_unlimited = |&direction: &Direction| self.names.get(direction).is_unlimited();
        self.mode == Mode::DryRun
            || Direction::ALL.iter().all(is_unlimited) && self.quotas.is_none()
    }

    /// Finds the limits for a client. This is done once per connection.
    pub fn identify(self: &Arc<Self>, who: &Identity<'_>, syntax: AddressSyntax) -> Limits {
        Limits::new(self, who, syntax)
    }

    /// Every label that [`Limits::vhost_label`] can return, so that the metrics start at zero: the
    /// virtual host patterns of rules and groups as configured, and `other`.
    pub fn vhost_labels(&self) -> Vec<&str> {
        labels(self.clients.vhost_texts())
    }

    /// Every label that [`Limits::group_label`] can return, so that the metrics start at zero: the
    /// groups as `VHOST/NAME`, and `other`.
    pub fn group_labels(&self) -> Vec<&str> {
        labels(self.clients.group_texts())
    }

    /// The rules of one direction.
    fn table(&self, direction: Direction, syntax: AddressSyntax) -> &RuleTable {
        match syntax {
            AddressSyntax::Name | AddressSyntax::Node => self.names.get(direction),
            AddressSyntax::Topic => self.topics.get(direction),
        }
    }
}

/// Makes labels from configured texts without duplicates, and adds `other`.
fn labels<'a>(texts: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    texts.filter(|&text| text != OTHER).chain([OTHER]).collect()
}
