//! Tries a union with the real matcher, on one example of each kind of message.
//!
//! `union` compares patterns word by word, but the matcher can read one address in several ways. The topic
//! `cam/a.jpg` matches `cam/+` with two words, and `cam/a/#` with three. No pattern names just such topics, and a
//! wider one would change the limit of ordinary topics. So the union leaves such differences, and this module finds
//! them for the operator.

use std::cmp::Ordering;
use std::collections::HashSet;
use std::sync::Arc;

use super::messages::Messages;
use super::union::{Origin, UnitedRule};
use crate::policy::pattern::Pattern;
use crate::policy::rule_set::RuleId;
use crate::policy::{
    AddressSyntax, ByteSize, Direction, Group, Identity, Limit, Limits, Policy, PolicySpec, Rule,
    Selector,
};

/// A message for which a union has another limit than the most generous of its lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The rule of the union that applies; `None` for the default.
    pub rule: Option<RuleId>,
    /// What the union does with the message.
    pub effect: Effect,
    /// How the address is interpreted.
    pub syntax: AddressSyntax,
    /// The client and the address, as `sizegate explain` reads them.
    pub message: String,
}

/// How a union differs from its lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Effect {
    /// It refuses a size that one list permits.
    Refuses,
    /// It permits a size that all lists refuse.
    Permits,
}

/// One difference for each rule, effect and syntax that has any; `None` if there are too many messages to try.
pub fn differences(
    lists: &[(&[Rule], Option<u64>)],
    union: &[UnitedRule<'_>],
    groups: &[Group],
) -> Option<Vec<Difference>> {
    try_all(lists, union, groups).or_else(|| is_exact_by_its_form(lists, union).then(Vec::new))
}

fn try_all(
    lists: &[(&[Rule], Option<u64>)],
    union: &[UnitedRule<'_>],
    groups: &[Group],
) -> Option<Vec<Difference>> {
    if union.len() > MAX_RULES {
        return None;
    }
    let rules = Vec::from_iter(union.iter().map(|it| it.rule.clone()));
    let all_rules = lists.iter().flat_map(|(rules, _)| *rules).chain(&rules);
    let messages = Messages::new(all_rules, groups)?;
    if messages.count().saturating_mul(lists.len() + 1) > MAX_LOOKUPS {
        return None;
    }
    let lists = lists
        .iter()
        .map(|&(rules, default)| List::new(rules, default, groups));
    let lists = Vec::from_iter(lists);
    let defaults = lists.iter().filter_map(|it| it.default.as_ref());
    let default = defaults.max_by_key(|it| it.ceiling()).map(|it| it.size.0);
    let merged = List::new(&rules, default, groups);

    let (mut found, mut known) = (Vec::new(), HashSet::new());
    for (syntax, who, addresses) in messages.by_client() {
        let lists = Vec::from_iter(lists.iter().map(|it| it.for_client(&who, syntax)));
        let merged = merged.for_client(&who, syntax);
        for address in addresses {
            let wanted = lists.iter().map(|it| it.ceiling(address)).max();
            let effect = match merged.ceiling(address).cmp(&wanted.unwrap_or(0)) {
                Ordering::Less => Effect::Refuses,
                Ordering::Equal => continue,
                Ordering::Greater => Effect::Permits,
            };
            let rule = merged.rule_id(address);
            let united = rule.and_then(|id| union.get(id.index()));
            if united.is_some_and(|it| is_own_name(it, &lists, address)) {
                continue;
            }
            if known.insert((rule, effect, syntax)) {
                found.push(Difference {
                    rule,
                    effect,
                    syntax,
                    message: as_selectors(&who, address),
                });
            }
        }
    }
    Some(found)
}

/// Whether an added rule matches an address only because of its own spelling, as `/exchanges/shop/a` matches the MQTT
/// topic `/exchanges/shop/a`. That holds for each such rule, so its mark would only hide the marks that matter.
fn is_own_name(rule: &UnitedRule<'_>, lists: &[ClientList<'_>], address: &str) -> bool {
    let has_rule = |list: &ClientList<'_>| list.rule(address).and_then(Rule::address).is_some();
    rule.origin == Origin::Overlap && rule.rule.address().is_some() && !lists.iter().any(has_rule)
}

/// Recognizes the most common long lists, which need no trial.
fn is_exact_by_its_form(lists: &[(&[Rule], Option<u64>)], union: &[UnitedRule<'_>]) -> bool {
    // If only the sizes differ, the same rule applies in all lists.
    let has_same_selectors = |rules: &[Rule]| {
        let united = union.iter().map(|it| it.rule.selectors());
        rules.iter().map(Rule::selectors).eq(united)
    };
    let has_two_readings = |selector: &Selector| match selector {
        Selector::Address(_) => true,
        Selector::User(user) => user.text().contains(':'),
        _ => false,
    };
    let mut selectors = union.iter().flat_map(|it| it.rule.selectors());
    lists.iter().all(|(rules, _)| has_same_selectors(rules)) || !selectors.any(has_two_readings)
}

/// A compiled list of rules.
struct List<'a> {
    rules: &'a [Rule],
    /// `None` if it leaves messages without a rule to the other lists.
    default: Option<Limit>,
    policy: Arc<Policy>,
}

/// The same for one client.
struct ClientList<'a> {
    list: &'a List<'a>,
    limits: Limits,
}

impl<'a> List<'a> {
    fn new(rules: &'a [Rule], default: Option<u64>, groups: &[Group]) -> Self {
        let default = default.map(|size| Limit::new(ByteSize(size), ""));
        let unlimited = || Limit::new(ByteSize(0), "");
        let spec = PolicySpec {
            send_rules: rules.to_vec(),
            groups: groups.to_vec(),
            ..PolicySpec::new(default.clone().unwrap_or_else(unlimited), unlimited())
        };
        Self {
            rules,
            default,
            policy: Arc::new(Policy::compile(&spec)),
        }
    }

    fn for_client(&self, who: &Identity<'_>, syntax: AddressSyntax) -> ClientList<'_> {
        let mut limits = self.policy.identify(who, syntax);
        // By default, the MQTT user `shop:backup` must also keep the limits of `backup` in the vhost `shop`.
        if syntax == AddressSyntax::Topic
            && let Some((vhost, user)) = who.user.and_then(|it| it.rsplit_once(':'))
        {
            limits = limits.or_known_as(&Identity {
                vhost: Some(vhost),
                user: Some(user),
                ..*who
            });
        }
        ClientList { list: self, limits }
    }
}

impl ClientList<'_> {
    fn rule_id(&self, address: &str) -> Option<RuleId> {
        self.limits.rule(Direction::ToBroker, &[address.as_bytes()])
    }

    fn rule(&self, address: &str) -> Option<&Rule> {
        self.list.rules.get(self.rule_id(address)?.index())
    }

    /// The largest size that is permitted.
    fn ceiling(&self, address: &str) -> u64 {
        let limit = self.rule(address).map(Rule::limit);
        limit
            .or(self.list.default.as_ref())
            .map_or(0, Limit::ceiling)
    }
}

fn as_selectors(who: &Identity<'_>, address: &str) -> String {
    let selectors = [
        who.vhost.map(|it| format!("vhost:{it}")),
        who.user.map(|it| format!("user:{it}")),
        who.client.map(|it| format!("client:{it}")),
        Some(format!("address:{address}")),
        who.peer.map(|it| format!("peer:{it}")),
    ];
    Vec::from_iter(selectors.into_iter().flatten()).join(",")
}

/// The search for examples would give up on more, but only after it has used much memory.
const MAX_RULES: usize = 5_000;

/// About a second of work.
const MAX_LOOKUPS: usize = 4_000_000;
