//! A sidecar obeys the public fields of its `Config`, whatever the flags were.

use std::num::NonZeroUsize;
use std::time::Duration;

use parsers::proxy_protocol;
use sizegate::config::{Config, OnUnknown, ProtocolChoice};
use sizegate::run::Sidecar;
use support::mqtt::{Version, sized_publish};
use support::{Certificates, FakeBroker, Peer, amqp091};

use crate::{TLS_HANDSHAKE, client, configure, login, run};

/// No timeout of this configuration ends a connection within a test.
fn site(flags: &str) -> (Config, FakeBroker) {
    let broker = FakeBroker::start();
    let flags = format!(
        "--listen 127.0.0.1:0 --upstream {} --handshake-timeout 1h --on-unknown close {flags}",
        broker.address
    );
    (configure(&flags), broker)
}

#[test]
fn the_protocols_can_be_changed() {
    let (mut config, _broker) = site("");
    config.protocol = ProtocolChoice::Only("mqtt");
    client(run(config)[0], amqp091::HEADER).expect_gone("another protocol");

    let (mut config, broker) = site("");
    config.on_unknown = OnUnknown::Forward;
    let _client = client(run(config)[0], "something else");
    broker
        .accept()
        .expect("something else", "an unknown protocol");
}

#[test]
fn the_limits_and_the_number_of_clients_can_be_changed() {
    let (mut config, broker) = site("");
    config.settings = site("--max-message-size 100").0.settings;
    config.max_connections = NonZeroUsize::new(1);
    let address = run(config)[0];
    let (mut first, mut accepted) = (client(address, login()), broker.accept());
    accepted.expect(login(), "the CONNECT");
    accepted.send(Version::V5.connack());
    first.read_packet();
    let [large, small] = [101, 100].map(|size| sized_publish(Version::V5, 0, "t", size));
    first.send([large, small.clone()].concat());
    accepted.expect(small, "only the small message");
    client(address, login()).expect_gone("a second client");
}

#[test]
fn the_handshake_timeout_can_be_changed() {
    let (mut config, _broker) = site("");
    config.handshake_timeout = Duration::from_millis(1);
    Peer::connect(run(config)[0]).expect_gone("a silent client");
}

#[test]
fn the_way_to_the_broker_can_be_changed() {
    let certificates = Certificates::new();
    let (mut config, broker) = site(&format!(
        "--upstream-tls --upstream-tls-ca {}",
        certificates.file("ca.crt")
    ));
    let tls = config.upstream_tls.take();
    config.send_proxy_protocol = Some(proxy_protocol::Version::V1);
    let address = run(config)[0];
    let (plain, mut accepted) = (client(address, login()), broker.accept());
    let ports = format!("{} {}", plain.local_addr().port(), address.port());
    accepted.expect(
        format!("PROXY TCP4 127.0.0.1 127.0.0.1 {ports}\r\n"),
        "a header",
    );
    accepted.expect(login(), "a CONNECT without TLS");

    let (mut config, broker) = site("--send-proxy-protocol v1");
    config.send_proxy_protocol = None;
    config.upstream_tls = tls;
    let _client = client(run(config)[0], login());
    broker
        .accept()
        .expect(TLS_HANDSHAKE, "TLS without a header");
}

/// Their effects take time or a signal, so the test reads the state of the sidecar.
#[test]
fn the_other_fields_reach_the_sidecar() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap();
    let (mut config, _broker) = site("");
    config.listeners[0].listen.uses_websocket = true;
    config.websocket_origins = vec!["https://page.example".to_owned()];
    config.limits_file = site(&format!("--limits-file {path}")).0.limits_file;
    config.reload_interval = Some(Duration::from_secs(4001));
    config.connect_timeout = Duration::from_secs(4002);
    config.linger = Duration::from_secs(4003);
    config.drain_timeout = Duration::from_secs(4004);
    config.threads = NonZeroUsize::new(3).unwrap();
    config.admin = Some(([127, 0, 0, 1], 0).into());
    config.live = config.admin;
    let sidecar = Sidecar::start(config).unwrap();
    let state = format!("{sidecar:?}");
    for value in ["page.example", path, "4001s", "4002s", "4003s", "4004s"] {
        assert!(state.contains(value), "{value}");
    }
    let sockets = [
        sidecar.listen[0],
        sidecar.admin.unwrap(),
        sidecar.live.unwrap(),
    ];
    assert_eq!(
        sockets.map(|it| state.matches(&format!("addr: {it},")).count()),
        [3, 1, 1]
    );
}

#[test]
fn the_log_is_left_to_the_program() {
    let (mut config, _broker) = site("--log-level debug");
    config.log.level = tracing::Level::ERROR;
    let _sidecar = Sidecar::start(config).unwrap();
    assert!(!tracing::dispatcher::has_been_set());
}

#[test]
fn dispatch_returns_the_configuration_of_its_flags() {
    let words = [
        "sizegate",
        "--listen=:1",
        "--upstream=broker:2",
        "--linger=7s",
    ];
    let config = sizegate::commands::dispatch(&words.map(Into::into));
    assert_eq!(config.unwrap().unwrap().linger, Duration::from_secs(7));
}

#[test]
fn settings_that_are_replaced_before_the_start_apply_also_with_a_limits_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let (config, broker) = site(&format!("--limits-file {}", file.path().display()));
    config.settings.replace(site("--dry-run").0.settings);
    let _client = client(run(config)[0], "something else");
    broker
        .accept()
        .expect("something else", "an unknown protocol in a dry run");
}
