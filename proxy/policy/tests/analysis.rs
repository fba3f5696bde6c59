//! Rare answers and ceilings of the analysis behind `plan`, `explain` and `suggest`.

use std::time::Duration;

use super::*;
use crate::{
    Comparison, KindSet, PartlyKnown, RulesInForce, SelectorKind, explain_quotas, selectors,
};

/// The sizes of the new limits that may be lower for alice. The default stays at 1,000 bytes.
fn lowered(now: &[&str], then: &[&str], (hidden, has_aliases): (KindSet, bool)) -> Vec<u64> {
    let [now, then] = [now, then].map(|rules| {
        let spec = spec(1_000, rules, &[]);
        let default = Rule::new(spec.send.size, "--max-message-size");
        (
            Policy::compile(&spec),
            [spec.send_rules, vec![default]].concat(),
        )
    });
    let messages = PartlyKnown {
        syntax: AddressSyntax::Topic,
        who: alice(),
        known: !hidden,
        has_aliases,
        address: None,
        pattern: None,
    };
    let comparison = Comparison::new(Direction::ToBroker, (&now.0, &now.1), (&then.0, &then.1));
    let found = comparison.lowerings(&messages, [1, 10_000], |_| true);
    found.iter().map(|it| it.limit.size.0).collect()
}

#[test]
fn a_rule_for_another_client_may_lower_the_limit_only_if_that_name_is_hidden() {
    let none = Default::default();
    for (rule, hidden, size) in [
        (
            "peer:192.0.2.0/24=100",
            (KindSet::of(&[SelectorKind::Peer]), false),
            100,
        ),
        // The default does not apply to an alias, so even a larger limit is new to it.
        ("user:bob=2000", (KindSet::default(), true), 2_000),
    ] {
        assert!(lowered(&[], &[rule], none).is_empty());
        assert_eq!(lowered(&[], &[rule], hidden), [size]);
    }
}

#[test]
fn a_new_pattern_lowers_a_limit_with_which_it_shares_only_a_rare_spelling() {
    let rules = ["address:cam/+=8000", "address:cam/a/+=2000"];
    let size = |rules| {
        let limits = policy(1_000, rules, &[]).identify(&alice(), AddressSyntax::Topic);
        limits.limit(Direction::ToBroker, b"cam/a.jpg").size.0
    };
    assert_eq!([size(&rules[..1]), size(&rules)], [8_000, 2_000]);
    assert_eq!(lowered(&rules[..1], &rules, Default::default()), [2_000]);
}

#[test]
fn only_the_first_64_lower_limits_are_listed() {
    let rules = Vec::from_iter((100..170).map(|size| format!("address:t/{size}={size}")));
    let rules = Vec::from_iter(rules.iter().map(String::as_str));
    assert_eq!(
        lowered(&[], &rules, Default::default()),
        Vec::from_iter(100..164)
    );
}

/// A message of the MQTT user `prod:alice`, who may also be alice in the vhost prod.
fn of_tenant() -> Question<'static> {
    Question {
        who: Identity {
            user: Some("prod:alice"),
            ..Identity::default()
        },
        known_as: Some(alice()),
        direction: Direction::ToBroker,
        address: None,
        syntax: AddressSyntax::Topic,
    }
}

#[test]
fn the_smaller_limit_of_two_readings_of_a_user_is_explained() {
    let spec = spec(1_000, &["user:prod:alice=500", "user:alice=200"], &[]);
    let policy = Arc::new(Policy::compile(&spec));
    let explanation = policy.explain(&spec, &of_tenant());
    assert_eq!(explanation.limit.size.0, 200);
    let expected =
        "matches, but the chosen rule has a smaller limit for the user name read as VHOST:USER";
    assert_eq!(explanation.others[0].1.to_string(), expected);
}

#[test]
fn the_quotas_of_both_readings_of_a_user_apply() {
    let quotas = ["user:prod:alice", "user:alice", "user:bob"].map(|text| Quota {
        kind: QuotaKind::Messages,
        amount: 1,
        period: Duration::from_secs(1),
        rule: RuleLabel::new("--rate", Some(text), None, selectors(text).unwrap()),
    });
    let mut policy = Policy::compile(&spec(1_000, &[], &[]));
    policy.quotas = Quotas::new(quotas.to_vec(), &[]);
    let (_, choice) = explain_quotas(&policy, &of_tenant()).remove(0);
    assert_eq!(choice.rule, Some(&quotas[0]));
    let reasons = Vec::from_iter(choice.others.iter().map(|(_, why)| why.to_string()));
    assert_eq!(
        reasons,
        [
            "applies too, to the user name read as VHOST:USER",
            "user:bob does not match"
        ]
    );
}

#[test]
fn a_variable_in_a_name_is_a_mistake() {
    let mistake = rule("--limit", "user:${USER}=100").mistake(&[AddressSyntax::Topic]);
    let expected = "`${USER}` is matched literally; write the name itself, or *";
    assert_eq!(mistake.as_deref(), Some(expected));
}

#[test]
fn keepers_against_other_keepers_count_towards_the_ceiling() {
    // Each user, each vhost and each pair of them needs one.
    for (users, vhosts, expected) in [(4, 12, Some(64)), (5, 10, None)] {
        let users = (0..users).map(|at| format!("user:u{at}=200"));
        let vhosts = (0..vhosts).map(|at| format!("vhost:v{at}=300"));
        let rules = Vec::from_iter(users.chain(vhosts).map(|it| rule("--limit", &it)));
        let keepers =
            RulesInForce::new(&rules, &[]).keepers(&selectors("address:files/#").unwrap());
        assert_eq!(keepers.map(|it| it.len()), expected);
    }
}
