use std::sync::Arc;
use std::time::Duration;

use gate::BrokerLimit;
use gate::LimitSign::{self, Advertised, Refused};
use policy::{AddressSyntax, ByteSize, Direction, Identity, Limit, Policy, VerdictKind};
use tokio::time::{Instant, timeout};

use super::cuts::Cuts;
use super::limits::BrokerLimits;
use crate::services::names::ConnectionFields;
use crate::services::traffic::{Note, NotedMessage};
use crate::settings::config::limits_file::settings_of;

const RULES: &str = "--max-message-size=100\n--limit=user:backup=900\n--limit=user:free=0";

fn policy(file: &str) -> Arc<Policy> {
    settings_of(&[], Some(file.into())).unwrap().policy
}

fn fields(user: &str) -> ConnectionFields<'_> {
    let identity = Identity {
        user: Some(user),
        ..Identity::default()
    };
    ConnectionFields {
        connection: 1,
        peer: ([192, 0, 2, 1], 1).into(),
        protocol: Some("mqtt"),
        identity,
        is_accepted: true,
        group: None,
    }
}

fn show(
    table: &BrokerLimits,
    policy: &Arc<Policy>,
    (user, sign, size): (&str, LimitSign, Option<u64>),
) {
    let fields = fields(user);
    let limits = policy.identify(&fields.identity, AddressSyntax::Topic);
    table.record(
        &"b:1".into(),
        &BrokerLimit {
            sign,
            size,
            address: None,
            longest_control: 0,
        },
        &fields,
        &limits,
    );
}

#[test]
fn a_limit_is_compared_with_the_rules_of_the_client_that_has_met_it() {
    let low = |user| (user, Advertised, Some(500));
    #[rustfmt::skip]
    let table: [(&[_], _); 8] = [
        (&[low("backup"), low("backup")], 1),
        (&[low("sensor"), ("backup", Advertised, Some(900))], 0),
        (&[low("backup"), ("sensor", Advertised, Some(900))], 1),
        (&[low("free"), ("free", Refused, None), ("free", Refused, Some(500))], 0),
        (&[low("backup"), ("backup", Refused, None)], 2),
        (&[low("backup"), ("backup", Refused, None), ("backup", Advertised, None)], 0),
        (&[low("backup"), low("sensor"), ("sensor", Advertised, Some(900))], 0),
        (&[("sensor", Refused, Some(500))], 0),
    ];
    for (events, conflicts) in table {
        let (limits, policy) = (BrokerLimits::default(), policy(RULES));
        events
            .iter()
            .for_each(|event| show(&limits, &policy, *event));
        assert_eq!(limits.conflicts().len(), conflicts, "{events:?}");
    }
}

#[test]
fn a_limit_explains_only_the_cuts_of_its_own_protocol() {
    let limits = BrokerLimits::default();
    show(&limits, &policy(RULES), ("backup", Advertised, Some(500)));
    assert_eq!(limits.lowest_of("b:1", AddressSyntax::Topic), Some(500));
    assert_eq!(limits.lowest_of("b:1", AddressSyntax::Node), None);
}

#[tokio::test(start_paused = true)]
async fn a_conflict_ends_with_its_rule_its_broker_or_its_hour() {
    let (limits, first) = (BrokerLimits::default(), policy(RULES));
    show(&limits, &first, ("backup", Advertised, Some(500)));
    show(&limits, &first, ("backup", Refused, None));
    for (file, conflicts) in [
        ("--max-message-size=500", 0),
        ("--limit=address:a/#=501", 1),
        (RULES, 2),
    ] {
        limits.follow(&policy(file));
        assert_eq!(limits.conflicts().len(), conflicts, "{file}");
    }
    tokio::time::advance(Duration::from_hours(1)).await;
    assert_eq!(limits.conflicts().len(), 1);
    limits.forget("b:1");
    assert_eq!(limits.conflicts().len(), 0);
}

#[test]
fn a_fleet_hides_no_conflict_and_many_rules_do_not_fill_the_memory() {
    let rules = String::from_iter((0..1_000).map(|user| format!("\n--limit=user:u{user}=900")));
    let (limits, policy) = (BrokerLimits::default(), policy(&format!("{RULES}{rules}")));
    for (name, conflicts) in [("device", 0), ("u", 127)] {
        (0..1_000).for_each(|it| {
            show(
                &limits,
                &policy,
                (&format!("{name}{it}"), Advertised, Some(500)),
            )
        });
        assert_eq!(limits.conflicts().len(), conflicts);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_first_cuts_of_each_listed_sender_cause_a_port_check() {
    let (cuts, broker) = (Cuts::default(), "b:1".into());
    let causes_check = async |user: &str| {
        let (fields, limit) = (fields(user), Limit::new(ByteSize(0), ""));
        let note = Note {
            message: NotedMessage::new(&fields, Direction::ToBroker, "t", 2_000, limit),
            verdict: VerdictKind::Allowed,
            syntax: AddressSyntax::Topic,
            has_rule: false,
            is_verified: true,
            has_own_id: true,
            aliases: None,
            reloads: 0,
            broker_limit: None,
            route: None,
            is_job_copy: false,
            has_copies: false,
        };
        cuts.request_probe(&broker, &note, &fields);
        cuts.record(&broker, &note, &fields, Instant::now());
        timeout(Duration::ZERO, cuts.next_to_probe()).await.is_ok()
    };
    for expected in [true, true, true, false] {
        assert_eq!(causes_check("looping").await, expected);
    }
    for sender in 2..200 {
        assert_eq!(causes_check(&sender.to_string()).await, sender <= 128);
    }
}
