//! The one matcher: a list of rules of any kind, compiled so that the first one for a message is found quickly.
//!
//! A rule is a set of selectors and a value, such as a size, a rate or an action. The matcher looks only at the
//! selectors, so all kinds of rules match the same clients in the same order of precedence.
//!
//! ```text
//! names of a client --clients--> its vhost and groups --scopes--> its scopes --table--> RuleId --> value
//! ```

use std::sync::Arc;

use super::clients::{Clients, KnownClient, Reading};
pub use super::ids::RuleId;
use super::ids::ScopeId;
pub(crate) use super::ids::with_ids;
use super::scopes::Scopes;
use super::table::RuleTable;
use crate::rules::rule::AnyRule;
use crate::{AddressSyntax, Group};

/// The rules of one kind, each with a value of type `V`.
#[derive(Debug)]
pub(crate) struct RuleSet<V> {
    /// By id.
    values: Arc<[V]>,
    clients: Arc<Clients>,
    scopes: Scopes,
    /// For connections with names as addresses.
    names: RuleTable,
    /// For connections with topics as addresses.
    topics: RuleTable,
}

impl<V> RuleSet<V> {
    /// Compiles rules, and keeps the `value` of each. `clients` must know their groups and vhosts.
    pub(crate) fn new<R: AnyRule>(
        rules: &[R],
        clients: Arc<Clients>,
        value: impl Fn(&R) -> V,
    ) -> Self {
        let (scopes, scoped) = Scopes::new(rules, &clients);
        Self {
            values: rules.iter().map(value).collect(),
            names: RuleTable::new(&scoped, AddressSyntax::Name),
            topics: RuleTable::new(&scoped, AddressSyntax::Topic),
            clients,
            scopes,
        }
    }

    /// The values of all rules, by id.
    pub(crate) fn values(&self) -> &Arc<[V]> {
        &self.values
    }

    #[inline]
    pub(crate) fn value(&self, id: RuleId) -> &V {
        self.values.get(id.index()).expect("an id of this set")
    }

    pub(crate) fn clients(&self) -> &Clients {
        &self.clients
    }

    /// The scopes that a client is in.
    pub(crate) fn scopes_of(&self, client: &KnownClient<'_>) -> Vec<ScopeId> {
        self.scopes.of(client)
    }

    #[inline]
    pub(crate) fn table(&self, syntax: AddressSyntax) -> &RuleTable {
        match syntax {
            AddressSyntax::Name | AddressSyntax::Node => &self.names,
            AddressSyntax::Topic => &self.topics,
        }
    }

    /// The first rule for a client, of those without an address.
    pub(crate) fn first_for(&self, reading: Reading<'_>) -> Option<RuleId> {
        let scopes = self.scopes_of(&self.clients.know(reading));
        self.names.rule(self.names.first_everywhere(&scopes))
    }

    /// The first rule for a single message.
    pub(crate) fn first(
        &self,
        client: &KnownClient<'_>,
        address: &[u8],
        syntax: AddressSyntax,
    ) -> Option<RuleId> {
        let (table, scopes) = (self.table(syntax), self.scopes_of(client));
        let by_address = table.first_by_address(&scopes, address, syntax);
        table.rule(table.first_everywhere(&scopes).min(by_address))
    }

    /// The rules that may match a client and an address, or any address. A rule may occur twice.
    pub(crate) fn candidates(
        &self,
        client: &KnownClient<'_>,
        address: Option<&[u8]>,
        syntax: AddressSyntax,
    ) -> impl Iterator<Item = &V> {
        let (table, scopes) = (self.table(syntax), self.scopes_of(client));
        let positions = scopes
            .into_iter()
            .flat_map(move |scope| table.candidates(scope, address, syntax));
        positions.filter_map(|position| Some(self.value(table.rule(position)?)))
    }

    /// The most scopes and patterns that one search looks at.
    pub(crate) fn cost(&self, syntax: AddressSyntax) -> usize {
        self.clients.cost() + self.scopes.cost() + self.table(syntax).cost()
    }
}

impl<R: AnyRule + Clone> RuleSet<R> {
    /// Compiles rules that are their own values.
    pub(crate) fn of(rules: &[R], groups: &[Group]) -> Self {
        Self::new(rules, Arc::new(Clients::new(rules, groups)), R::clone)
    }
}
