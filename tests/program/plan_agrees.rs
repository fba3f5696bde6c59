//! If `plan` passes a rule, the gate refuses, denies and delays no observed client under that rule.

use std::collections::BTreeSet;
use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::net::{Ipv4Addr, SocketAddr};

use data_encoding::BASE64URL_NOPAD;
use socket2::{Domain, Socket, Type};

use crate::generate::Valid;
use crate::snapshot::{run, save_snapshot};
use crate::support::amqp091::{self, Message};
use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{AsClient, Certificates, Conversation, From, Peer, greeting, message};
use crate::tls::SERVER;

#[test]
fn a_rule_that_plan_passes_restrains_no_client_of_mqtt() {
    let parts = [r#"{"alg":"HS256"}"#, r#"{"sub":"bob"}"#, "signature"];
    let token = parts.map(|it| BASE64URL_NOPAD.encode(it.as_bytes()));
    let token = token.join(".");
    for (user, password) in [
        (None, None),
        (Some("alice"), Some("secret")),
        (Some("prod:bob"), Some("secret")),
        (None, Some(&*token)),
        (Some("alice"), Some(&token)),
        (Some("prod:alice"), Some(&token)),
        (Some("prod:bobA1b2C3d4E5f6G7h8I9j0K1l2"), None),
    ] {
        let message = sized_publish(Version::V5, 0, "t", SIZE);
        check(&mqtt_login(user, password), &message);
    }
}

#[test]
fn a_rule_that_plan_passes_restrains_no_client_of_amqp() {
    for protocol in ["amqp091", "amqp10"] {
        check(&greeting(protocol), &message(protocol, 0, SIZE));
    }

    // A small message is only sampled, and a long header is not read.
    for (size, fillers) in [(SIZE, 0), (2_000, 0), (SIZE, 900)] {
        let keys = (0..fillers).map(|it| format!("k{it}"));
        let keys = keys.chain(["audit".to_owned()]);
        let keys = keys.flat_map(|key| [b"S".to_vec(), amqp091::long(key.as_bytes())].concat());
        let copies = [b"\x02CCA".to_vec(), amqp091::long(&Vec::from_iter(keys))].concat();
        let properties = [b"\x20\0".to_vec(), amqp091::long(&copies)].concat();

        let message = Message::on(1, size);
        let head = [message.publish(), message.header_with(&properties)].concat();
        let frames = [head, message.body_in(4_000)].concat();
        check(&greeting("amqp091"), &frames);
        if fillers == 0 {
            let trial = "--dry-run\n--limit user:alice=1Ki";
            check_after(trial, &DIRECT, &greeting("amqp091"), &frames);
        }
    }
}

#[test]
fn a_rule_that_plan_passes_restrains_no_client_with_a_certificate() {
    let certificates = Certificates::new();
    certificates.client("bob", "CN=bob,O=Acme", Valid::Now);
    let config = AsClient::with(&certificates, "bob").config();
    let route = Route {
        flags: &certificates.flags(&[&SERVER[..], &["--tls-client-ca", "@ca.crt"]].concat()),
        connect: &|node| node.connect().secure(config.clone(), "localhost").unwrap(),
        selectors: &[
            "user:CN=bob",
            "user:CN=bob*",
            "user:*O=Acme",
            "vhost:localhost",
        ],
    };

    for user in [None, Some("alice")] {
        let message = sized_publish(Version::V5, 0, "t", SIZE);
        check_after("", &route, &mqtt_login(user, None), &message);
    }
    for protocol in ["amqp091", "amqp10"] {
        check_after("", &route, &greeting(protocol), &message(protocol, 0, SIZE));
    }
}

#[test]
fn a_rule_that_plan_passes_restrains_no_client_behind_a_proxy() {
    check_behind(Ipv4Addr::LOCALHOST, "198.51.100.7");
}

#[test]
fn a_rule_that_plan_passes_restrains_no_local_client_of_a_remote_proxy() {
    // To sizegate, any address but a loopback address is that of another host.
    let interfaces = nix::ifaddrs::getifaddrs().unwrap();
    let mut own = interfaces.filter_map(|it| Some(it.address?.as_sockaddr_in()?.ip()));
    let balancer = own.find(|ip| !ip.is_loopback());
    check_behind(
        balancer.expect("this host has an IPv4 address"),
        "127.0.0.1",
    );
}

/// Tries a client whose PROXY header names `source`, and comes from this host's address `balancer`.
fn check_behind(balancer: Ipv4Addr, source: &str) {
    let connect = |node: &Conversation| {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket
            .bind(&SocketAddr::from((balancer, 0)).into())
            .unwrap();
        socket.connect(&node.sidecar.listen().into()).unwrap();
        let mut client = Peer::new(socket.into(), "client");
        client.send(format!("PROXY TCP4 {source} 127.0.0.1 1000 2000\r\n"));
        client
    };
    let proxies = format!("--proxy-protocol-from={balancer}/32");

    for flags in [&[&*proxies][..], &[&proxies, "--local-user=guest"]] {
        let route = Route {
            flags,
            connect: &connect,
            selectors: &[&format!("peer:{balancer}"), &format!("peer:{source}")],
        };
        let login = mqtt_login(Some("alice"), Some("secret"));
        check_after(
            "",
            &route,
            &login,
            &sized_publish(Version::V5, 0, "t", SIZE),
        );
    }
}

/// How a client reaches sizegate.
struct Route<'a> {
    flags: &'a [&'a str],
    connect: &'a dyn Fn(&Conversation) -> Peer,
    /// The selectors for the names that this route may give to a client.
    selectors: &'a [&'a str],
}

const DIRECT: Route<'_> = Route {
    flags: &[],
    connect: &Conversation::connect,
    selectors: &[],
};

pub(crate) fn mqtt_login(user: Option<&str>, password: Option<&str>) -> Vec<(From, Vec<u8>)> {
    let connect = Connect {
        user,
        password,
        ..Connect::new(Version::V5, "c")
    };
    let mut login = greeting("mqtt");
    login[0].1 = connect.encode();
    login
}

/// Tries each selector, and some pairs, against one login with one message.
fn check(login: &[(From, Vec<u8>)], message: &[u8]) {
    check_after("", &DIRECT, login, message);
}

/// The message is first seen under these further `limits`.
fn check_after(limits: &str, route: &Route<'_>, login: &[(From, Vec<u8>)], message: &[u8]) {
    let folder = tempfile::tempdir().unwrap();
    let (folder, file) = (folder.path(), folder.path().join("limits"));
    fs::write(&file, format!("{GROUP}\n{limits}")).unwrap();
    let flag = format!("--limits-file={}", file.display());
    let node = Conversation::start(&[&["--max-message-size=1Mi", &flag], route.flags].concat());
    let send = |line: &str| {
        let (mut client, broker) = node.play_as((route.connect)(&node), login);
        client.send(message);
        broker.unwrap().expect(message, line);
    };
    send("no rule");
    (node.sidecar).metric_becomes("sizegate_messages_total", &[], 1.0);
    save_snapshot(&node, &folder.join("node"));

    let mut passed = 0;
    for line in lines((&login[0].1, message.len()), route.selectors) {
        fs::write(folder.join("new"), format!("{GROUP}\n{line}")).unwrap();
        let output = run(folder, &["plan", "new", "--from", "node"]);
        if output.status.code() == Some(2) {
            continue;
        }
        assert!(output.status.success(), "{line}: {output:?}");

        passed += 1;
        fs::rename(folder.join("new"), &file).unwrap();
        node.sidecar.signal("HUP");
        node.sidecar.nth_line("limits reloaded", passed);
        // The first message may use up a rate.
        send(&line);
        send(&line);
    }
    assert!(passed > 0, "plan doubts each rule");
}

/// A size limit for each selector, the same for seeded pairs, and each other kind of rule for a seeded selector.
/// The selectors of a route are tried in each kind of rule.
fn lines(seed: impl Hash + Copy, of_route: &[&str]) -> BTreeSet<String> {
    let pick = |salt: usize| {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one((seed, salt));
        SELECTORS[hash as usize % SELECTORS.len()]
    };
    let kind = |selector: &'static str| selector.split(':').next();

    let pairs = (0..4).map(|number| [pick(number), pick(number + 10)]);
    let pairs = pairs.filter(|[first, second]| kind(first) != kind(second));
    let selectors = SELECTORS.iter().chain(of_route).map(ToString::to_string);
    let selectors = selectors.chain(pairs.map(|pair| pair.join(",")));
    let mut lines = BTreeSet::from_iter(selectors.map(|it| format!("--limit {it}=1Ki")));

    let mut for_clients = (20..).map(pick).filter(|it| kind(it) != Some("address"));
    for rule in ["--deny {}", "--rate {}=1Ki/1h", "--connections {}=1"] {
        lines.insert(rule.replace("{}", for_clients.next().unwrap()));
        lines.extend(of_route.iter().map(|selector| rule.replace("{}", selector)));
    }
    lines.insert("--rate 1Ki/1h".to_owned());
    lines
}

#[test]
fn each_kind_of_selector_is_tried() {
    for kind in policy::Selector::KINDS {
        assert!(SELECTORS.iter().any(|it| it.starts_with(kind)), "{kind}");
    }
}

const SIZE: usize = 100_000;
const GROUP: &str = "--group */staff=bob*";
const SELECTORS: [&str; 13] = [
    "peer:127.0.0.1",
    "peer:192.0.2.1",
    "address:t",
    "address:/t",
    "address:/audit",
    "client:c",
    "client:billing",
    "user:alice",
    "user:bob",
    "user:bob*",
    "group:*/staff",
    "vhost:prod",
    "vhost:/",
];
