//! The limits that apply to one connection.

use std::sync::Arc;

use super::client_rules::Alias;
use super::management::ManagementNodes;
use super::size_rules::{ApplicableRules, SizeRules};
use crate::matcher::clients::{Labels, Reading};
use crate::matcher::rule_set::RuleId;
use crate::rules::subject::ByDirection;
use crate::{AddressSyntax, Direction, Identity, Limit, Mode, Policy, Selector, Verdict};

/// The limits that apply to one connection.
///
/// This is small, because the rules stay in the policy: about 100 bytes, and 8 bytes for each scope of
/// the client that has rules with an address.
#[derive(Debug)]
pub struct Limits {
    /// The policy with the rules.
    policy: Arc<Policy>,
    /// How the addresses of the connection are interpreted.
    syntax: AddressSyntax,
    /// The limits that can apply to the client, for each direction.
    applicable: ByDirection<ApplicableRules>,
    /// The other names under which the broker may know the client, with their applicable limits.
    others: Box<[(Alias, ByDirection<ApplicableRules>)]>,
    /// The labels under which the client is counted.
    labels: Labels,
    /// That of the policy, unless a rule of `warn` applies.
    mode: Mode,
    has_unverified_user: bool,
    /// Whether the rules have seen a client id. They see none that the broker has assigned.
    has_client_id: bool,
    /// It travels with the limits, because the observer gets these with each message.
    is_debugged: bool,
    management_nodes: ManagementNodes,
}

impl Limits {
    /// Finds the rules that apply to a client.
    pub(crate) fn new(policy: &Arc<Policy>, who: &Identity<'_>, syntax: AddressSyntax) -> Self {
        let client = policy.clients.know(policy.reading(who, syntax));
        Self {
            policy: Arc::clone(policy),
            syntax,
            applicable: ByDirection::new(|it| policy.sizes.of(it).applicable_to(&client, syntax)),
            others: Box::default(),
            labels: client.labels(),
            mode: policy.mode(),
            has_unverified_user: false,
            has_client_id: who.client.is_some(),
            is_debugged: false,
            management_nodes: ManagementNodes::OfAnyBroker,
        }
    }

    /// Also applies the rules for other names under which the broker may know the client. For each
    /// message, the smallest of the limits applies.
    pub(crate) fn or_known_as(mut self, who: &Identity<'_>) -> Self {
        let client = self.policy.clients.know(Reading::complete(*who));
        let other = ByDirection::new(|it| self.sizes(it).applicable_to(&client, self.syntax));
        let lower = |own: &mut ApplicableRules, other: &ApplicableRules| {
            own.floor = own.floor.min(other.floor)
        };
        lower(&mut self.applicable.sent, &other.sent);
        lower(&mut self.applicable.received, &other.received);
        self.others = self
            .others
            .into_iter()
            .chain([(Alias::of(who), other)])
            .collect();
        self
    }

    /// The other names by which these limits were found.
    pub fn aliases(&self) -> impl Iterator<Item = &Alias> {
        self.others.iter().map(|(alias, _)| alias)
    }

    /// For each of those names, whether a size rule selects it.
    pub(super) fn aliases_with_rules(&self) -> impl Iterator<Item = bool> {
        let is_name = |selector: &Selector| {
            matches!(
                selector,
                Selector::Vhost(_) | Selector::User(_) | Selector::Group(_)
            )
        };
        self.others.iter().map(move |(_, applicable)| {
            let all = |it| self.sizes(it).all(applicable.of(it), self.syntax);
            let mut limits = Direction::ALL.into_iter().flat_map(all);
            limits.any(|limit| limit.rule.selectors().iter().any(is_name))
        })
    }

    /// Lets the messages over these limits pass.
    pub(crate) fn set_warned(&mut self) {
        self.mode = Mode::DryRun;
    }

    /// Whether these limits are enforced.
    #[inline]
    pub fn mode(&self) -> Mode {
        self.mode
    }

    /// Notes that a rule for the user name of the client can only lower its limits.
    pub fn set_unverified_user(&mut self) {
        self.has_unverified_user = true;
    }

    /// Notes that each message of the client is to be logged.
    pub fn set_debugged(&mut self) {
        self.is_debugged = true;
    }

    /// Whether each message of the client is to be logged.
    #[inline]
    pub fn is_debugged(&self) -> bool {
        self.is_debugged
    }

    /// Notes that the broker is RabbitMQ, which has only one management address.
    pub fn set_rabbitmq(&mut self) {
        self.management_nodes = ManagementNodes::OfRabbitMq;
    }

    /// Whether a rule for the user name of the client can only lower its limits.
    pub fn has_unverified_user(&self) -> bool {
        self.has_unverified_user
    }

    /// Whether the rules have seen an id of the client. They see none that the broker has assigned.
    pub fn has_client_id(&self) -> bool {
        self.has_client_id
    }

    /// Whether a small message of this client could show that a further rule applies.
    pub(super) fn may_reveal_rule(&self, direction: Direction) -> bool {
        self.heeds_addresses(direction) && self.sizes(direction).usage.has_unapplied()
    }

    /// Judges a message of `size` bytes to or from `address`.
    ///
    /// This neither allocates memory nor locks anything. The address is looked up only if the message
    /// is larger than the smallest limit of the client.
    #[inline]
    pub fn judge(&self, direction: Direction, address: &[u8], size: u64) -> Verdict<'_> {
        if self.allow_anywhere(direction, size) {
            return Verdict::Allowed;
        }
        self.weigh(self.measure(direction, address, size), size)
    }

    /// Whether a message of `size` bytes is within every limit that can apply to this client.
    ///
    /// This is enough for nearly all messages. [`Limits::judge`] decides about larger ones.
    #[inline]
    pub fn allow_anywhere(&self, direction: Direction, size: u64) -> bool {
        size <= self.floor(direction)
    }

    /// The largest size that is allowed anywhere.
    #[inline]
    pub fn floor(&self, direction: Direction) -> u64 {
        self.applicable.of(direction).floor
    }

    /// Whether the limit in this direction can depend on the address.
    #[inline]
    pub fn heeds_addresses(&self, direction: Direction) -> bool {
        let heeds =
            |applicable: &ByDirection<ApplicableRules>| !applicable.of(direction).scopes.is_empty();
        heeds(&self.applicable) || self.others.iter().any(|(_, it)| heeds(it))
    }

    /// The limit for messages to or from `address`.
    ///
    /// For protocols in which many messages share an address. [`Limits::weigh`] then compares each
    /// message with this limit.
    pub fn limit(&self, direction: Direction, address: &[u8]) -> &Limit {
        let rule = self.rule(direction, &[address]);
        self.management(direction, rule, address)
            .unwrap_or_else(|| self.sizes(direction).limit(rule))
    }

    /// Returns the limit for an address, and records that its rule has applied.
    pub fn apply(&self, direction: Direction, address: &[u8]) -> &Limit {
        let rule = self.rule(direction, &[address]);
        self.management(direction, rule, address)
            .unwrap_or_else(|| self.applied(direction, rule))
    }

    /// The limit of a management address, if it replaces the limit of a rule.
    #[inline]
    pub(crate) fn management(
        &self,
        direction: Direction,
        rule: Option<RuleId>,
        address: &[u8],
    ) -> Option<&Limit> {
        if !self.is_management(address) {
            return None;
        }
        let (sizes, least) = (
            self.sizes(direction),
            self.policy.options.management.as_ref()?,
        );
        let is_kept = sizes.names_management(rule) || sizes.limit(rule).allows(least.size.0);
        (!is_kept).then_some(least)
    }

    /// Judges a message to a client by the first rule for its address or for its queue.
    pub fn judge_delivery(&self, address: &[u8], queue: &[u8], size: u64) -> Verdict<'_> {
        let rule = self.rule(Direction::ToClient, &[address, queue]);
        self.weigh(self.measured(Direction::ToClient, rule, size), size)
    }

    /// The limit by which [`Limits::judge_delivery`] judges.
    pub fn limit_of_delivery(&self, address: &[u8], queue: &[u8]) -> &Limit {
        let rule = self.rule(Direction::ToClient, &[address, queue]);
        self.sizes(Direction::ToClient).limit(rule)
    }

    /// The limit of a message. Its rule records the size, if that is within the limit.
    pub fn measure(&self, direction: Direction, address: &[u8], size: u64) -> &Limit {
        let rule = self.rule(direction, &[address]);
        self.management(direction, rule, address)
            .unwrap_or_else(|| self.measured(direction, rule, size))
    }

    fn measured(&self, direction: Direction, rule: Option<RuleId>, size: u64) -> &Limit {
        let limit = self.applied(direction, rule);
        if limit.allows(size) {
            self.sizes(direction).usage.mark_passed(rule, size);
        }
        limit
    }

    /// How the addresses of the connection are interpreted.
    pub fn syntax(&self) -> AddressSyntax {
        self.syntax
    }

    fn applied(&self, direction: Direction, rule: Option<RuleId>) -> &Limit {
        let sizes = self.sizes(direction);
        sizes.usage.mark_applied(rule);
        sizes.limit(rule)
    }

    /// The rule for a message with these addresses; `None` for the default.
    pub(crate) fn rule(&self, direction: Direction, addresses: &[&[u8]]) -> Option<RuleId> {
        let ceiling = |rule: &Option<RuleId>| self.sizes(direction).limit(*rule).ceiling();
        let (own, others) = self.rules(direction, addresses);
        others.fold(own, |least, other| {
            std::cmp::min_by_key(least, Some(other), ceiling)
        })
    }

    /// The rule for the client's own names, and the rules for its other names.
    pub(crate) fn rules(
        &self,
        direction: Direction,
        addresses: &[&[u8]],
    ) -> (Option<RuleId>, impl Iterator<Item = RuleId>) {
        let sizes = self.sizes(direction);
        let decide = move |applicable: &ByDirection<ApplicableRules>| {
            sizes.decide(applicable.of(direction), addresses, self.syntax)
        };
        (
            decide(&self.applicable),
            self.others.iter().filter_map(move |(_, it)| decide(it)),
        )
    }

    /// The rules whose limits a message to the broker must keep: that for the client's own names, which is `None` for
    /// the default, and those for other readings of its names.
    pub fn deciding_rules(&self, address: &[u8]) -> (Option<RuleId>, Vec<RuleId>) {
        let addresses = [address];
        let (own, others) = self.rules(Direction::ToBroker, &addresses);
        (own, others.collect())
    }

    /// Judges a message of `size` bytes by a limit from [`Limits::limit`].
    #[inline]
    pub fn weigh<'a>(&self, limit: &'a Limit, size: u64) -> Verdict<'a> {
        match self.mode {
            _ if limit.allows(size) => Verdict::Allowed,
            Mode::Enforce => Verdict::Denied(limit),
            Mode::DryRun => Verdict::WouldDeny(limit),
        }
    }

    /// The largest limit that can apply to this client. It can be advertised before an address is
    /// known. No limit counts as the largest.
    ///
    /// The limits that actually apply may all be smaller, if there is a rule for every address.
    pub fn largest(&self, direction: Direction) -> &Limit {
        self.sizes(direction)
            .largest(self.applicable.of(direction), self.syntax)
    }

    /// The limit that sets the [floor](Limits::floor). It applies to a message whose address is not known.
    pub fn smallest(&self, direction: Direction) -> &Limit {
        let smallest = |applicable: &'_ ByDirection<ApplicableRules>| {
            (self.sizes(direction)).smallest(applicable.of(direction), self.syntax)
        };
        let others = self.others.iter().map(|(_, it)| smallest(it));
        others.fold(smallest(&self.applicable), |least, other| {
            std::cmp::min_by_key(least, other, |limit| limit.ceiling())
        })
    }

    /// Each limit that can apply to the client's own names.
    pub fn all(&self, direction: Direction) -> impl Iterator<Item = &Limit> {
        self.sizes(direction)
            .all(self.applicable.of(direction), self.syntax)
    }

    /// Whether an address takes requests to the broker itself.
    #[inline]
    pub fn is_management(&self, address: &[u8]) -> bool {
        self.syntax == AddressSyntax::Node && self.management_nodes.contain(address)
    }

    /// The virtual host under which this client is counted: one of [`Policy::vhost_labels`].
    pub fn vhost_label(&self) -> &str {
        self.policy.clients.vhost_text(self.labels).unwrap_or(OTHER)
    }

    /// The group under which this client is counted: one of [`Policy::group_labels`].
    pub fn group_label(&self) -> &str {
        self.group().unwrap_or(OTHER)
    }

    /// The group of this client. If there are several, this is the first in the order of precedence.
    pub fn group(&self) -> Option<&str> {
        self.policy.clients.group_text(self.labels)
    }

    /// The policy that contains these limits.
    pub fn policy(&self) -> &Arc<Policy> {
        &self.policy
    }

    /// The number of scopes that a verdict searches, for tests.
    #[cfg(test)]
    pub(crate) fn scope_count(&self) -> usize {
        Direction::ALL
            .iter()
            .map(|&direction| self.applicable.of(direction).scopes.len())
            .sum()
    }

    #[inline]
    fn sizes(&self, direction: Direction) -> &SizeRules {
        self.policy.sizes.of(direction)
    }
}

/// The label for clients that match no configured pattern.
pub(crate) const OTHER: &str = "other";
