//! A selector in a search finds a record exactly if a rule with that selector would have matched its message.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use crate::generate::Valid;
use crate::plan_agrees::mqtt_login;
use crate::refusals::records;
use crate::support::mqtt::{Version, sized_publish};
use crate::support::{
    AsClient, Certificates, Conversation, From, LINK, Peer, amqp10, amqp091, field, greeting,
};
use crate::tls::SERVER;

/// A login, and a message of [`SIZE`] bytes.
type Client = (Vec<(From, Vec<u8>)>, Vec<u8>);

#[test]
fn a_filter_agrees_with_its_rule_for_each_login() {
    check(&[], &Conversation::connect, &SELECTORS);
}

#[test]
fn a_filter_agrees_with_its_rule_if_user_names_have_vhosts() {
    check(
        &["--mqtt-vhost=username"],
        &Conversation::connect,
        &SELECTORS[..12],
    );
}

#[test]
fn a_filter_agrees_with_its_rule_for_a_certificate() {
    let certificates = Certificates::new();
    certificates.client("bob", "CN=bob,O=Acme", Valid::Now);
    let config = AsClient::with(&certificates, "bob").config();
    check(
        &certificates.flags(&[&SERVER[..], &["--tls-client-ca", "@ca.crt"]].concat()),
        &|node| node.connect().secure(config.clone(), "localhost").unwrap(),
        &[
            "user:CN=bob*",
            "user:*O=Acme",
            "user:alice",
            "vhost:localhost",
            "vhost:/",
            "vhost:shop",
            "group:*/staff",
        ],
    );
}

fn check(flags: &[&str], connect: &dyn Fn(&Conversation) -> Peer, selectors: &[&str]) {
    let clients = clients();
    let start = |rule: &[&str]| {
        let node =
            Conversation::start(&[&["--max-message-size=2000"], &GROUPS[..], flags, rule].concat());
        for (number, (login, message)) in (1..).zip(&clients) {
            let (mut client, _broker) = node.play_as(connect(&node), login);
            client.send(message);
            node.sidecar
                .metric_becomes("sizegate_messages_denied_total", &[], number.into());
        }
        node
    };
    // Each client has a connection of its own, and their numbers are the same in each run.
    let connection = |record: &serde_json::Value| record["connection"].as_u64().unwrap();

    let searched = start(&[]);
    let mut sizes = BTreeSet::new();
    for filter in filters(selectors) {
        let mut ruled = records(&start(&[&format!("--limit={filter}=1000")]), "");
        assert_eq!(ruled.len(), clients.len());
        ruled.retain(|record| field(record, "rule") != "--max-message-size");

        for typed in [filter.clone(), filter.to_uppercase()] {
            let found = records(&searched, &typed);
            let [ruled, found] =
                [&ruled, &found].map(|it| BTreeSet::from_iter(it.iter().map(connection)));
            assert_eq!(found, ruled, "{typed}");
            sizes.insert(found.len());
        }
    }
    assert!(sizes.len() > 2, "the selectors tell the clients apart");
}

/// Each selector, and some seeded pairs.
fn filters(selectors: &[&str]) -> Vec<String> {
    let pick = |salt: usize| {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one((SEED, salt));
        selectors[hash as usize % selectors.len()]
    };
    let pairs = (0..selectors.len() / 2).map(|number| [pick(number), pick(number + 100)]);
    let pairs = pairs.chain([["vhost:shop", "user:alice"], ["vhost:/", "user:alice"]]);
    // A group has a vhost of its own.
    let kind = |selector: &str| {
        selector
            .replace("group:", "vhost:")
            .split(':')
            .next()
            .unwrap()
            .to_owned()
    };
    let pairs = pairs.filter(|[first, second]| kind(first) != kind(second));
    let singles = selectors.iter().map(ToString::to_string);
    singles.chain(pairs.map(|pair| pair.join(","))).collect()
}

fn clients() -> Vec<Client> {
    let mut clients = Vec::new();
    for (user, password, topic) in [
        (None, None, "orders"),
        (Some("alice"), Some("secret"), "site/a/image"),
        (Some("shop:alice"), Some("secret"), "site/a/b/image"),
        (Some("shop2:bob"), Some("secret"), "/orders"),
        (Some("/:bob"), Some("secret"), "site"),
        (None, Some(TOKEN), "orders.eu"),
        (Some("shop:alice"), Some(TOKEN), "t"),
        (Some("bobA1b2C3d4E5f6G7h8I9j0K1l2"), None, "t"),
    ] {
        clients.push((
            mqtt_login(user, password),
            sized_publish(Version::V5, 0, topic, SIZE),
        ));
    }

    for (user, password, vhost, key) in [
        ("alice", "secret", "shop", "orders"),
        ("shop:alice", "secret", "/", "orders.eu"),
        ("bob", "secret", "shop2", "site/a/image"),
        ("", TOKEN, "shop", "t"),
    ] {
        let mut login = greeting("amqp091");
        login[2].1 = amqp091::start_ok(user, password, "billing");
        login[4].1 = [amqp091::tune_ok(16_384), amqp091::open(vhost)].concat();
        clients.push((login, amqp091::publish(key, &[0; SIZE], 16_384)));
    }

    for (host, address) in [
        ("vhost:shop", "/queues/orders"),
        ("shop", "orders"),
        ("", "site/a/image"),
    ] {
        let link = amqp10::Link { address, ..LINK };
        let mut login = greeting("amqp10");
        login[2].1 = amqp10::open_at("c", host);
        login[6].1 = amqp10::attach_sender(link);
        login[7].1 = [amqp10::attach_receiver(link), amqp10::flow(link, 10)].concat();
        clients.push((
            login,
            amqp10::transfer(link, 0, false, &amqp10::message(SIZE)),
        ));
    }
    clients
}

#[test]
fn each_kind_of_selector_is_tried() {
    for kind in policy::Selector::KINDS {
        assert!(SELECTORS.iter().any(|it| it.starts_with(kind)), "{kind}");
    }
}

const SEED: u64 = 1;
const SIZE: usize = 3_000;
/// It has `sub=bob`.
const TOKEN: &str = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJib2IifQ.one";
const GROUPS: [&str; 3] = [
    "--group=*/staff=bob*",
    "--group=shop/devs=alice,bob",
    "--group=shop/batch=alice",
];
const SELECTORS: [&str; 24] = [
    "vhost:shop",
    "vhost:*",
    "vhost:/",
    "vhost:#",
    "user:alice",
    "user:bob",
    "user:bob*",
    "user:shop:alice",
    "user:*",
    "group:*/staff",
    "group:shop/devs",
    "group:shop/batch",
    "peer:127.0.0.0/8",
    "peer:192.0.2.1",
    "client:c",
    "client:bill*",
    "address:orders",
    "address:/orders",
    "address:orders.*",
    "address:/orders.#",
    "address:site/+/image",
    "address:site/#",
    "address:/queues/orders",
    "address:t",
];
