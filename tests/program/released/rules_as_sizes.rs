//! 9290d24 presented actions and quotas as size limits.

use std::time::Duration;

use gate::policy::{
    AddressSyntax, ByteSize, Direction, Identity, Limit, OnOversize, Policy, PolicySpec, Quota,
    QuotaKind, Quotas, limit_spec,
};

#[test]
fn actions_and_quotas_can_still_be_read_as_size_limits() {
    let selectors = limit_spec("--limit", "user:a=0")
        .unwrap()
        .selectors()
        .to_vec();
    let who = Identity {
        user: Some("a"),
        ..Identity::default()
    };
    let none = Limit::new(ByteSize(0), "");
    let rule = OnOversize::Detach.rule(&selectors, "action");
    let policy =
        Policy::compile(&PolicySpec::new(none.clone(), none)).with_actions(vec![rule], &[]);
    let limits = policy
        .actions()
        .unwrap()
        .1
        .identify(&who, AddressSyntax::Name);
    let action = OnOversize::of_rule(limits.limit(Direction::ToBroker, b""));
    assert_eq!(action, Some(OnOversize::Detach));

    let quota = Quota {
        kind: QuotaKind::Connections,
        selectors,
        amount: 3,
        period: Duration::ZERO,
        rule: "quota".into(),
    };
    let quotas = Quotas::new(vec![quota.clone()], &[]).unwrap();
    assert!(quotas.of(&who, AddressSyntax::Name).eq([&quota]));
    let (kind, _, search) = &quotas.searches()[0];
    let limits = search.identify(&who, AddressSyntax::Name);
    assert_eq!(
        (*kind, &*limits.limit(Direction::ToBroker, b"").rule),
        (quota.kind, "quota")
    );
}
