//! The deprecated items still do what they did.

#![allow(deprecated, reason = "these items must keep working")]

use super::*;

fn plain() -> Policy {
    Policy::compile(&spec(100, &[], &[]))
}

#[test]
fn a_policy_keeps_the_options_that_are_set_one_by_one() {
    assert!(plain().options.flags.local_user.is_empty());
    let policy = plain()
        .with_source("flags".into(), Some("file".into()))
        .with_local_users(vec!["guest".into()])
        .with_unadvertised(vec![unadvertised_spec("user:alice").unwrap()], &[]);
    assert_eq!(policy.source(), ("flags", Some("file")));
    assert!(!policy.options.flags.local_user.is_empty());
    let is_unadvertised = |who| internal::is_unadvertised(&policy, &who, AddressSyntax::Name);
    assert_eq!(
        [alice(), Identity::default()].map(is_unadvertised),
        [true, false]
    );
}

#[test]
fn united_rules_have_the_larger_size() {
    let [small, large] = ["user:a=200", "user:a=300"].map(|it| [rule("--limit", it)]);
    let united = unite(&[(&small, Some(100)), (&large, Some(100))]);
    let united = Vec::from_iter(united.iter().map(|it| (it.selectors(), it.limit().size.0)));
    assert_eq!(united, [(large[0].selectors(), 300)]);
}

#[test]
fn a_limit_from_outside_the_policy_shares_no_figures_with_the_default() {
    let (policy, rules) = (plain(), ["--max-message-size", "--max-control-size"]);
    for (rule, size) in rules.into_iter().zip([200, 300]) {
        let usage = &policy.sizes.get(Direction::ToBroker).usage;
        let set_by = policy.set_by(Direction::ToBroker, rule);
        usage.count(set_by, crate::VerdictKind::Allowed, size);
    }
    assert_eq!(
        rules.map(|it| policy.largest_passed(Direction::ToBroker, it)),
        [200, 0]
    );
}
