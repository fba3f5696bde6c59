//! The limits that apply to one connection.

use std::sync::Arc;

use super::clients::{KnownClient, Labels};
use super::management::is_management;
use super::subject::Both;
use super::table::{Position, Reach, RuleTable};
use super::usage::Samples;
use super::{AddressSyntax, Direction, Identity, Limit, Mode, Policy, Verdict};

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
    reach: Both<Reach>,
    /// The same for the other names under which the broker may know the client.
    others: Box<[Both<Reach>]>,
    /// The labels under which the client is counted.
    labels: Labels,
    /// The lookups that only find out which rules apply.
    samples: Samples,
    has_unverified_user: bool,
}

impl Limits {
    /// Finds the rules that apply to a client.
    pub(super) fn new(policy: &Arc<Policy>, who: &Identity<'_>, syntax: AddressSyntax) -> Self {
        Self::of(policy, &policy.clients.know(who, syntax), syntax)
    }

    fn of(policy: &Arc<Policy>, client: &KnownClient<'_>, syntax: AddressSyntax) -> Self {
        let (scopes, labels) = (client.scopes(), client.labels());
        let limits = Self {
            policy: Arc::clone(policy),
            syntax,
            reach: Both::new(|it| policy.table(it, syntax).reach(&scopes)),
            others: Box::default(),
            labels,
            samples: Samples::default(),
            has_unverified_user: false,
        };
        limits.with_samples()
    }

    /// Also applies the rules for other names under which the broker may know the client. For each
    /// message, the smallest of the limits applies.
    pub fn or_known_as(mut self, who: &Identity<'_>) -> Self {
        // These names are complete, so no vhost is implied.
        let client = self.policy.clients.know(who, AddressSyntax::Name);
        let other = Self::of(&self.policy, &client, self.syntax).reach;
        let lower = |own: &mut Reach, other: &Reach| own.floor = own.floor.min(other.floor);
        lower(&mut self.reach.to_broker, &other.to_broker);
        lower(&mut self.reach.to_client, &other.to_client);
        self.others = self.others.into_iter().chain([other]).collect();
        self.with_samples()
    }

    pub(crate) fn with_unverified_user(self) -> Self {
        Self {
            has_unverified_user: true,
            ..self
        }
    }

    /// Whether a rule for the user name of the client can only lower its limits.
    #[doc(hidden)]
    pub fn has_unverified_user(&self) -> bool {
        self.has_unverified_user
    }

    fn with_samples(self) -> Self {
        for direction in Direction::ALL {
            let messages = if self.needs_samples(direction) {
                Samples::PER_SECOND
            } else {
                1
            };
            self.samples.grant(direction, messages);
        }
        self
    }

    #[inline]
    fn needs_samples(&self, direction: Direction) -> bool {
        self.heeds_addresses(direction) && self.policy.usage.get(direction).has_unapplied()
    }

    /// Allows some more lookups for small messages in each `second`, while a rule has not applied.
    #[doc(hidden)]
    #[inline]
    pub fn renew_samples(&self, second: impl Fn() -> u64) {
        for direction in Direction::ALL {
            if self.needs_samples(direction) && !self.is_sampling(direction) {
                self.samples.renew(direction, second());
            }
        }
    }

    /// Whether the next message has to be judged even if it is small.
    #[inline]
    pub(crate) fn is_sampling(&self, direction: Direction) -> bool {
        self.samples.are_left(direction)
    }

    /// Judges a message of `size` bytes to or from `address`.
    ///
    /// This neither allocates memory nor locks anything. The address is looked up only if the message
    /// is larger than the smallest limit of the client, or is a sample for the usage of the rules.
    #[inline]
    pub fn judge(&self, direction: Direction, address: &[u8], size: u64) -> Verdict<'_> {
        if !self.needs_address(direction, size) {
            return Verdict::Allowed;
        }
        self.weigh(self.measure(direction, address, size), size)
    }

    /// Whether [`Limits::judge`] looks up the address of a message.
    #[inline]
    pub(crate) fn needs_address(&self, direction: Direction, size: u64) -> bool {
        !self.allow_anywhere(direction, size) || self.is_sampling(direction)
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
    pub(crate) fn floor(&self, direction: Direction) -> u64 {
        self.reach.get(direction).floor
    }

    /// Whether the limit in this direction can depend on the address.
    #[inline]
    pub fn heeds_addresses(&self, direction: Direction) -> bool {
        let heeds = |reach: &Both<Reach>| !reach.get(direction).scopes.is_empty();
        heeds(&self.reach) || self.others.iter().any(heeds)
    }

    /// The limit for messages to or from `address`.
    ///
    /// For protocols in which many messages share an address. [`Limits::weigh`] then compares each
    /// message with this limit.
    pub fn limit(&self, direction: Direction, address: &[u8]) -> &Limit {
        let position = self.position(direction, &[address]);
        self.management(direction, position, address)
            .unwrap_or_else(|| self.table(direction).limit(position))
    }

    /// The same, and records that the rule has applied.
    pub(crate) fn apply(&self, direction: Direction, address: &[u8]) -> &Limit {
        let position = self.position(direction, &[address]);
        self.management(direction, position, address)
            .unwrap_or_else(|| self.applied(direction, position))
    }

    /// The limit of a management address, if it replaces the limit at a position.
    #[inline]
    pub(super) fn management(
        &self,
        direction: Direction,
        position: Position,
        address: &[u8],
    ) -> Option<&Limit> {
        if self.syntax != AddressSyntax::Node || !is_management(address) {
            return None;
        }
        let (table, least) = (self.table(direction), self.policy.management.as_ref()?);
        let is_kept =
            table.names_management(position) || table.limit(position).allows(least.size.0);
        (!is_kept).then_some(least)
    }

    /// Judges a message to a client by the first rule for its address or for its queue.
    pub(crate) fn judge_delivery(&self, address: &[u8], queue: &[u8], size: u64) -> Verdict<'_> {
        let position = self.position(Direction::ToClient, &[address, queue]);
        self.weigh(self.measured(Direction::ToClient, position, size), size)
    }

    /// The limit of a message. Its rule records the size, if that is within the limit.
    #[doc(hidden)]
    pub fn measure(&self, direction: Direction, address: &[u8], size: u64) -> &Limit {
        let position = self.position(direction, &[address]);
        self.management(direction, position, address)
            .unwrap_or_else(|| self.measured(direction, position, size))
    }

    fn measured(&self, direction: Direction, position: Position, size: u64) -> &Limit {
        let limit = self.applied(direction, position);
        if limit.allows(size) {
            let given = self.table(direction).given(position);
            self.policy.usage.get(direction).mark_passed(given, size);
        }
        limit
    }

    /// How the addresses of the connection are interpreted.
    #[doc(hidden)]
    pub fn syntax(&self) -> AddressSyntax {
        self.syntax
    }

    fn applied(&self, direction: Direction, position: Position) -> &Limit {
        let table = self.table(direction);
        self.samples.take(direction);
        self.policy
            .usage
            .get(direction)
            .mark_applied(table.given(position));
        table.limit(position)
    }

    /// The first rule for any of the addresses of a message.
    pub(super) fn position(&self, direction: Direction, addresses: &[&[u8]]) -> Position {
        let table = self.table(direction);
        let decide =
            |reach: &Both<Reach>| table.decide(reach.get(direction), addresses, self.syntax);
        let others = self.others.iter().map(decide);
        others
            .filter(|&other| other != Position::DEFAULT)
            .fold(decide(&self.reach), |own, other| {
                std::cmp::min_by_key(own, other, |&it| table.limit(it).ceiling())
            })
    }

    /// Judges a message of `size` bytes by a limit from [`Limits::limit`].
    #[inline]
    pub fn weigh<'a>(&self, limit: &'a Limit, size: u64) -> Verdict<'a> {
        match self.policy.mode() {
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
        self.table(direction)
            .limit(self.reach.get(direction).largest)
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
    pub(super) fn scope_count(&self) -> usize {
        Direction::ALL
            .iter()
            .map(|&direction| self.reach.get(direction).scopes.len())
            .sum()
    }

    fn table(&self, direction: Direction) -> &RuleTable {
        self.policy.table(direction, self.syntax)
    }
}

/// The label for clients that match no configured pattern.
pub(super) const OTHER: &str = "other";
