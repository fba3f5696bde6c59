//! Rules for sizes, rates, connections, actions and advertising match the same clients.

use policy::{AddressSyntax, ClientNames, Direction, Identity, Question, explain_action};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::RngSeed;

use super::config;

const SELECTORS: &[&str] = &[
    "vhost:/",
    "vhost:/,user:*",
    "vhost:*",
    "vhost:a.example",
    "vhost:shop,user:b*",
    "group://staff",
    "group:*/all",
    "user:bob",
    "user:*b",
    "client:c*",
    "peer:10.0.0.0/8,vhost:/",
];

proptest! {
    // `tests/run portable` starts this test without cargo, and so without the seed in .cargo/config.toml.
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(300) })]

    #[test]
    fn all_kinds_of_rules_match_the_same_clients(
        rules in subsequence(SELECTORS, 1..4).prop_shuffle(),
        source in select(&["sni", "username", "none"][..]),
        syntax in select(&[AddressSyntax::Topic, AddressSyntax::Topic, AddressSyntax::Name][..]),
        vhost in select(&[None, Some("/"), Some("shop"), Some("a.example"), Some("b.example")][..]),
        user in select(&[None, Some("bob"), Some("alice"), Some("shop:bob")][..]),
    ) {
        let mut flags = format!("--check --mqtt-vhost {source} --group //staff=bob --group */all=a*");
        for rule in &rules {
            flags += &format!(
                " --limit {rule}=99 --receive-limit {rule}=99 --rate {rule}=1msg/s --rate {rule}=1B/s \
                 --connections {rule}=1 --on-oversize-for {rule}=close --no-advertise-to {rule}"
            );
        }
        let config = config(&flags).unwrap();
        let policy = &config.settings.policy;
        let who = Identity { peer: "10.0.0.1".parse().ok(), vhost, user, client: user.map(|_| "c1") };
        let selectors = |text: &str| Some(text.split_once(' ')?.1.rsplit_once('=')?.0.to_owned());

        let limits = policy.identify(&who, syntax);
        let [sent, received] = Direction::ALL.map(|it| selectors(&limits.limit(it, b"a").rule));
        prop_assert_eq!(&received, &sent);
        let quotas = policy.shares( &who, syntax);
        let quotas = Vec::from_iter(quotas.iter().filter_map(|it| selectors(&it.quota.rule)));
        prop_assert_eq!(quotas, Vec::from_iter(sent.iter().cycle().take(3).cloned()));
        let question = Question { who, known_as: None, direction: Direction::ToBroker, address: None, syntax };
        let action = explain_action(policy, &question).unwrap().rule;
        prop_assert_eq!(&action.and_then(|it| selectors(&it.rule)), &sent);
        prop_assert_eq!(policy.is_unadvertised(&ClientNames::new(who, None, syntax)), sent.is_some());
    }
}

#[test]
fn a_size_rule_for_a_server_name_leaves_its_clients_under_the_other_rules_for_the_default_vhost() {
    let config =
        config("--check --no-advertise-to vhost:/ --limit vhost:tenant.example=1Mi").unwrap();
    let who = Identity {
        vhost: Some("tenant.example"),
        ..Identity::default()
    };
    assert!(config.settings.policy.is_unadvertised(&ClientNames::new(
        who,
        None,
        AddressSyntax::Topic
    )));
}

#[test]
fn the_default_vhost_has_one_allowance_for_all_server_names_that_no_rule_names() {
    let config =
        config("--check --connections vhost:/=1 --limit vhost:tenant.example=1Mi").unwrap();
    let owner = |vhost, syntax| {
        let who = Identity {
            vhost,
            ..Identity::default()
        };
        let share = config.settings.policy.shares(&who, syntax).pop();
        share.map(|it| it.owner)
    };
    let of_amqp = owner(Some("/"), AddressSyntax::Name);
    assert!(of_amqp.is_some());
    for server_name in [None, Some("a.example"), Some("b.example")] {
        assert_eq!(owner(server_name, AddressSyntax::Topic), of_amqp);
    }
    assert_eq!(owner(Some("tenant.example"), AddressSyntax::Topic), None);
}

#[test]
fn a_default_of_zero_is_no_limit() {
    for (flags, only_observes) in [
        ("--rate 0 --connections none", true),
        ("--connections 1", false),
    ] {
        let config = config(&format!("--check {flags}")).unwrap();
        assert_eq!(
            config.settings.policy.only_observes(),
            only_observes,
            "{flags}"
        );
    }
}
