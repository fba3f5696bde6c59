//! Listeners with settings of their own.

use crate::generate::Valid;
use crate::support::mqtt::{Connect, Version};
use crate::support::{
    AsClient, Certificates, FakeBroker, HERE, Peer, Sidecar, amqp091, as_server, chain, field,
    pass, program,
};

/// The words of a line in which `@` stands for the folder of the certificates.
fn words(certificates: &Certificates, line: &str) -> Vec<&'static str> {
    line.replace('@', &certificates.file(""))
        .leak()
        .split_whitespace()
        .collect()
}

fn check(certificates: &Certificates, line: &str) -> (i32, String) {
    let output = program()
        .arg("--check")
        .args(words(certificates, line))
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

/// Two addresses that differ although both pick a free port.
const TWO: &str = "--listen tls://127.0.0.1:0 --listen tls://0.0.0.0:0 --tls-cert @server.crt --tls-key @server.key";

#[test]
fn each_listener_has_its_own_certificate_check_and_proxy_header() {
    let certificates = Certificates::new();
    certificates.server("own", &HERE, Valid::Now);
    let [strict, lenient] = [(); 2].map(|()| FakeBroker::start());
    let line = format!(
        "{TWO} --upstream {} --upstream {} --tls-client-ca @ca.crt --tls-client-auth :0=optional \
         --tls-cert :0=@own.crt --tls-key :0=@own.key --send-proxy-protocol v1 --send-proxy-protocol :0=none",
        strict.address, lenient.address
    );
    let sidecar = Sidecar::start_by(program(), &words(&certificates, &line));
    let login = Connect::new(Version::V5, "c").encode();
    let connect = |listener: usize, config, expected: &str| {
        let client = Peer::connect(sidecar.listeners[listener])
            .secure(config, "localhost")
            .unwrap();
        assert_eq!(
            client.certificate().unwrap(),
            *chain(&certificates.file(expected))[0]
        );
        client
    };
    let anonymous = AsClient::of(&certificates).config();
    let mut admitted = connect(1, anonymous.clone(), "own.crt");
    admitted.send(&login);
    lenient
        .accept()
        .expect(&login, "a CONNECT without a header");
    let _rejected = connect(0, anonymous.clone(), "server.crt");
    sidecar.nth_line("client rejected", 1);
    let mut alice = connect(
        0,
        AsClient::with(&certificates, "alice").config(),
        "server.crt",
    );
    alice.send(&login);
    strict.accept().expect("PROXY TCP4 ", "a header");

    certificates.server("own", &HERE, Valid::Now);
    sidecar.signal("HUP");
    sidecar.nth_line("certificates reloaded", 1);
    connect(1, anonymous, "own.crt");
}

#[test]
fn a_session_does_not_resume_past_the_check_of_another_listener() {
    let certificates = Certificates::new();
    for lenient in [
        "--tls-client-ca 127.0.0.1:0=@ca.crt",
        "--tls-client-ca @ca.crt --tls-client-auth :0=optional",
    ] {
        let broker = FakeBroker::start();
        let sidecar = Sidecar::start(
            broker.address,
            &words(&certificates, &format!("{TWO} {lenient}")),
        );
        let clients = [
            AsClient::of(&certificates),
            AsClient::of(&certificates).tls_12(),
        ];
        for (count, config) in (1..).zip(clients.map(|it| it.config())) {
            let connect = |at: usize| {
                Peer::connect(sidecar.listeners[at]).secure(config.clone(), "localhost")
            };
            let mut client = connect(1).unwrap();
            client.send(Connect::new(Version::V5, "c").encode());
            let mut accepted = broker.accept();
            accepted.send(Version::V5.connack());
            client.expect(Version::V5.connack(), "a CONNACK, after any tickets");
            let _rejected = connect(0);
            sidecar.nth_line("client rejected", count);
        }
    }
}

#[test]
fn the_issuer_serves_only_the_upstream_with_tls() {
    let certificates = Certificates::new();
    let [secure, plain] = [(); 2].map(|()| FakeBroker::start());
    let line = format!(
        "{TWO} --upstream mqtts://{} --upstream mqtt://{} --tls-client-ca @ca.crt --upstream-tls-ca @ca.crt \
         --upstream-tls-issuer @stranger-ca.crt --upstream-tls-issuer-key @stranger-ca.key \
         --local-user guest --proxy-protocol-from 127.0.0.0/8",
        secure.address, plain.address
    );
    let sidecar = Sidecar::start_by(program(), &words(&certificates, &line));
    let connect = |listener: usize| {
        let mut client = Peer::connect(sidecar.listeners[listener]);
        client.send("PROXY TCP4 192.0.2.7 192.0.2.1 1000 2000\r\n");
        let mut client = client
            .secure(AsClient::with(&certificates, "alice").config(), "localhost")
            .unwrap();
        client.send(amqp091::HEADER);
        client
    };
    let [cert, key, ca] =
        ["server.crt", "server.key", "stranger-ca.crt"].map(|it| certificates.file(it));
    let empty = amqp091::long(b"");
    let external = amqp091::method(
        0,
        (10, 11),
        &[
            &empty,
            &amqp091::short("EXTERNAL"),
            &empty,
            &amqp091::short("en_US"),
        ],
    );
    let log_in = |client: &mut Peer, broker: &mut Peer| {
        broker.expect(amqp091::HEADER, "the header");
        pass(broker, client, &amqp091::start(), "connection.start");
        client.send(&external);
    };
    let mut client = connect(0);
    let mut broker = secure
        .accept()
        .secure_client(as_server(&cert, &key, Some(&ca)))
        .unwrap();
    log_in(&mut client, &mut broker);
    broker.expect(&external, "a login by certificate");
    // This broker sees no certificate, so sizegate cannot know which user it would choose.
    let (mut client, mut broker) = (connect(1), plain.accept());
    log_in(&mut client, &mut broker);
    broker.expect_gone("no login");
    assert_eq!(
        field(&sidecar.nth_line("login refused", 1), "rule"),
        "--local-user"
    );
}

#[test]
fn check_shows_each_listener_and_names_each_mistake() {
    let certificates = Certificates::new();
    let site = "--listen tls://[::]:8883 --upstream mqtts://localhost:18883 --upstream-tls-ca @ca.crt \
                --tls-cert [::]:8883=@server.crt --tls-key [::]:8883=@server.key --listen ws://[::]:9001";
    #[rustfmt::skip]
    let table = [
        ("mqtt://b:1 --tls-client-ca @ca.crt --send-proxy-protocol [::]:9001=v2", 0,
         "\n  tls://[::]:8883: TLS, client certificates required; to localhost:18883 by TLS, no PROXY header\
          \n  ws://[::]:9001: WebSocket, no client certificates; to b:1 by plain TCP, PROXY header v2\n"),
        ("mqtt://b:1 --upstream-tls", 0, "to b:1 by TLS"),
        ("b:1", 64, "--upstream \"b:1\": expected a scheme"),
        ("mqtt://b:1 --listen :2 --original-destination", 64, "--original-destination has no scheme"),
        ("mqtt://b:1 --send-proxy-protocol :9001=v2", 78, "the listeners are tls://[::]:8883, ws://[::]:9001"),
        ("mqtt://b:1 --send-proxy-protocol [::]:9001=v3", 64, "\"v3\": expected"),
        ("mqtt://b:1 --tls-key [::]:9001=@server.key", 78, "the address of a tls:// or wss:// listener"),
        ("mqtt://b:1 --tls-key [::]:8883=@alice.key", 64, "expected once"),
        ("mqtt://b:1 --tls-client-auth [::]:8883=required", 78, "--tls-client-ca [::]:8883=FILE as well"),
        ("mqtt://b:1 --tls-curves [::]:8883=x25519", 0, "\n  --tls-curves [::]:8883=x25519\n"),
        ("mqtt://b:1 --tls-curves=", 64, "\"\": expected one or more of X25519MLKEM768, P-384, X25519, P-256"),
        ("mqtt://b:1 --tls-curves [::]:8883=X448", 64, "\"X448\" is none of these"),
        ("mqtt://b:1 --tls-curves [::]:9001=X25519", 78, "the address of a tls:// or wss:// listener"),
        ("mqtt://b:1 --tls-curves X25519MLKEM768", 78, "expected also P-384, X25519 or P-256 for clients with TLS 1.2"),
        ("mqtt://b:1 --tls-curves [::]:8883=X25519MLKEM768", 78, "or --tls-min-version 1.3"),
        ("mqtt://b:1 --tls-curves X25519MLKEM768 --tls-min-version 1.3", 0, "--tls-curves X25519MLKEM768"),
        ("mqtt://b:1 --tls-curves X25519,P-384", 0, "a client that offers X25519 and P-384 gets P-384"),
        ("mqtt://b:1 --listen tls://:2 --upstream mqtt://b:2 --tls-cert @server.crt", 78,
         "\"tls://0.0.0.0:2\": expected --tls-cert and --tls-key as well"),
    ];
    for (rest, code, expected) in table {
        let (found, text) = check(&certificates, &format!("{site} --upstream {rest}"));
        assert!(
            found == code && text.contains(expected),
            "{rest}: {found}: {text}"
        );
    }
}

#[test]
fn no_listener_becomes_a_way_around_client_certificates_by_accident() {
    let certificates = Certificates::new();
    let (both, ca) = (
        "--listen tcp://:1883 --listen tls://:8883",
        "--tls-client-ca @ca.crt",
    );
    let added = "--listen :8883 --listen wss://:8084 --upstream :1884 --upstream :1885";
    for (line, error) in [
        (
            format!("{both} {ca} --upstream :1884"),
            Some("one --upstream for each --listen"),
        ),
        (
            format!("{both} {ca} --upstream :1884 --upstream :1884"),
            None,
        ),
        (
            format!("{both} {ca} --upstream :1884 --send-proxy-protocol v2"),
            None,
        ),
        (format!("{both} --upstream :1884"), None),
        (
            format!("{added} {ca}"),
            Some("tls://:8883 demands client certificates"),
        ),
        (
            format!(
                "{added} --tls-client-ca 0.0.0.0:8084={}",
                certificates.file("ca.crt")
            ),
            None,
        ),
    ] {
        let line = format!("--check --tls-cert @server.crt --tls-key @server.key {line}");
        let words = Vec::from_iter(line.clone().leak().split(' '));
        let output = program().args(certificates.flags(&words)).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(
            output.status.success(),
            error.is_none(),
            "{line}: {printed}"
        );
        assert!(printed.contains(error.unwrap_or_default()), "{printed}");
    }
}
