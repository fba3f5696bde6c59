//! The configuration of a policy, before it is compiled.

use std::collections::HashSet;

use super::rule::{AnyRule, Group, GroupName, Rule};
use crate::{
    ClientAction, ClientRule, Direction, Limit, Mode, OnExcess, OnOversize, PolicyOptions, Quota,
};

/// The configuration of a policy.
#[derive(Clone, Debug)]
pub struct PolicySpec {
    /// The default limit for messages to the broker.
    pub send: Limit,
    /// The default limit for messages to clients.
    pub receive: Limit,
    /// The rules for messages to the broker, in the order of the command line.
    pub send_rules: Vec<Rule>,
    /// The rules for messages to clients, in the order of the command line.
    pub receive_rules: Vec<Rule>,
    /// The groups that rules can select, in the order of the command line.
    pub groups: Vec<Group>,
    /// The action on a message over its limit.
    pub on_oversize: OnOversize,
    /// Whether limits are enforced.
    pub mode: Mode,
    /// The rules of `--rate` and `--connections`.
    pub quotas: Vec<Quota>,
    /// The rules of `--on-oversize-for`.
    pub actions: Vec<ClientRule<ClientAction>>,
    /// The rules of `--on-excess`. One without selectors is the default.
    pub on_excess: Vec<ClientRule<OnExcess>>,
    /// The rules of `--no-advertise-to`.
    pub unadvertised: Vec<ClientRule<()>>,
    /// The rules of `--debug-for`.
    pub debugged: Vec<ClientRule<()>>,
    /// The rules of `--deny`.
    pub denied: Vec<ClientRule<()>>,
    /// The settings that are no rules.
    pub options: PolicyOptions,
}

impl PolicySpec {
    /// One limit for each direction and no rules. Messages over their limit are refused one by one.
    pub fn new(send: Limit, receive: Limit) -> Self {
        Self {
            send,
            receive,
            send_rules: Vec::new(),
            receive_rules: Vec::new(),
            groups: Vec::new(),
            on_oversize: OnOversize::default(),
            mode: Mode::default(),
            quotas: Vec::new(),
            actions: Vec::new(),
            on_excess: Vec::new(),
            unadvertised: Vec::new(),
            debugged: Vec::new(),
            denied: Vec::new(),
            options: PolicyOptions::default(),
        }
    }

    /// The rules and the default of a direction.
    pub(crate) fn of(&self, direction: Direction) -> (&[Rule], &Limit) {
        match direction {
            Direction::ToBroker => (&self.send_rules, &self.send),
            Direction::ToClient => (&self.receive_rules, &self.receive),
        }
    }

    /// All rules for undeclared groups.
    ///
    /// A policy with such rules can still be compiled: they never apply.
    pub fn undeclared_groups(&self) -> Vec<UndeclaredGroup> {
        let declared: HashSet<&GroupName> = self.groups.iter().map(|group| &group.name).collect();
        let rules = self.send_rules.iter().chain(&self.receive_rules);
        let undeclared = rules.filter_map(|rule| {
            let group = rule.group().filter(|name| !declared.contains(name))?;
            Some(UndeclaredGroup {
                rule: rule.limit().rule.to_string(),
                group: group.to_string(),
            })
        });
        undeclared.collect()
    }
}

/// A rule for an undeclared group.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{rule}: there is no group `{group}`; declare it, such as --group {group}=alice,bob")]
pub struct UndeclaredGroup {
    /// The rule.
    pub rule: String,
    /// The undeclared group.
    pub group: String,
}

#[cfg(test)]
mod tests {
    use crate::tests::spec;

    #[test]
    fn a_rule_for_an_undeclared_group_is_reported() {
        let spec = spec(
            0,
            &["group:v/declared=16", "group:v/other=16"],
            &["v/declared=a"],
        );
        let undeclared = spec.undeclared_groups();
        let shown: Vec<String> = undeclared.iter().map(ToString::to_string).collect();
        let expected = "--limit group:v/other=16: there is no group `v/other`; declare it, such as \
                        --group v/other=alice,bob";
        assert_eq!(shown, [expected]);
    }
}
