//! Whether rules have applied, and how much they have refused.

use super::Direction::ToBroker;
use super::*;

fn applied(policy: &Policy) -> Vec<&str> {
    let applied = policy.usage().filter(|it| it.has_applied);
    applied.map(|it| &*it.limit.rule).collect()
}

#[test]
fn only_a_lookup_for_a_verdict_marks_a_rule() {
    let policy = policy(100, &["address:#=99", "address:b=99", "user:alice=99"], &[]);
    let limits = policy.identify(&alice(), AddressSyntax::Topic);
    limits.limit(ToBroker, b"b");
    limits.judge(ToBroker, b"b", 99);
    limits.judge(ToBroker, b"a", 100);
    assert_eq!(applied(&policy), ["--limit address:#=99"]);
}

#[test]
fn unchanged_rules_keep_their_usage_across_reloads() {
    let reload = |earlier: &Policy, rules| {
        let next = policy(100, rules, &[]);
        next.inherit_usage(earlier);
        next
    };
    let second = reload(&policy(100, &[], &[]), &["user:alice=16"]);
    let rule = "--limit user:alice=16";
    let count = |policy: &Policy, verdict, size| {
        let usage = &policy.sizes.of(ToBroker).usage;
        usage.count(policy.set_by(ToBroker, rule), verdict, size);
    };
    second
        .identify(&alice(), AddressSyntax::Name)
        .judge(ToBroker, b"a", 1);
    count(&second, VerdictKind::WouldDeny, 20);
    let third = reload(&second, &["user:bob=16", "user:alice=16"]);
    count(&second, VerdictKind::Denied, 30);
    count(&third, VerdictKind::Denied, u64::MAX);
    assert_eq!(applied(&third), [rule]);
    let usage = third.usage().nth(1).unwrap();
    let volumes = [usage.refused, usage.would_refuse].map(|it| (it.messages, it.bytes));
    assert_eq!(volumes, [(2, u64::MAX), (1, 20)]);
}
