//! `args` decides on the flags that it has a field for. `typed` decides on all others, and on what is printed.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use gate::policy::{AddressSyntax, ByteSize, Direction, Identity, OnOversize};
use gate::protocols::{OnUnknown, ProtocolChoice, Settings, amqp10, mqtt};
use sizegate::cli::{
    AdminAddress, Args, CommandLine, ListenAddress, TypedFlag, Upstream, with_limits_file,
};
use sizegate::config::Config;
use sizegate::run::Sidecar;
use sizegate::telemetry::LogFormat;

use crate::parse;

const BASE: &str = "--listen 127.0.0.1:0 --upstream 127.0.0.1:1884";

fn typed(flag: &'static str, value: &str) -> TypedFlag {
    TypedFlag {
        flag,
        value: Some(value.to_owned()),
        line: None,
    }
}

/// The send limits of the users `a`, `b` and `c`.
fn limits(settings: &Settings) -> [u64; 3] {
    ["a", "b", "c"].map(|user| {
        let who = Identity {
            user: Some(user),
            ..Identity::default()
        };
        let limits = settings.policy.identify(&who, AddressSyntax::Topic);
        limits.limit(Direction::ToBroker, b"t").size.0
    })
}

#[test]
fn a_command_line_can_be_built_by_hand() {
    let args = Args {
        listen: vec![ListenAddress {
            uses_tls: false,
            uses_websocket: false,
            address: ([127, 0, 0, 1], 0).into(),
        }],
        upstream: vec![Upstream {
            host: "127.0.0.1".to_owned(),
            port: 1884,
        }],
        original_destination: false,
        protocol: ProtocolChoice::Auto,
        on_unknown: OnUnknown::Close,
        max_connections: 0,
        proxy_protocol_from: Vec::new(),
        forwarded_for_from: Vec::new(),
        send_proxy_protocol: None,
        websocket_origin: Vec::new(),
        local_user: Vec::new(),
        max_message_size: ByteSize(100),
        max_receive_size: ByteSize(0),
        limit: Vec::new(),
        receive_limit: Vec::new(),
        rate: Vec::new(),
        connections: Vec::new(),
        group: Vec::new(),
        mqtt_vhost: mqtt::VhostSource::ServerName,
        max_control_size: ByteSize(128 << 10),
        mqtt_size: mqtt::MessageSize::Packet,
        on_oversize: OnOversize::Reject,
        presettled: amqp10::Presettled::Forward,
        dry_run: false,
        no_advertise: false,
        no_advertise_to: Vec::new(),
        handshake_timeout: Duration::from_secs(30),
        connect_timeout: Duration::from_secs(4),
        linger: Duration::from_secs(5),
        drain_timeout: Duration::ZERO,
        tls_cert: None,
        tls_key: None,
        tls_client_ca: Vec::new(),
        tls_client_crl: None,
        tls_min_version: certs::MinVersion::Tls12,
        tls_max_record: None,
        upstream_tls: false,
        upstream_tls_ca: None,
        upstream_tls_name: None,
        upstream_tls_issuer: None,
        upstream_tls_issuer_key: None,
        upstream_tls_cert: None,
        upstream_tls_key: None,
        limits_file: None,
        reload_interval: Duration::from_secs(60),
        admin: AdminAddress::Off,
        live: AdminAddress::Off,
        log_level: tracing::Level::INFO,
        log_format: LogFormat::Text,
        threads: 1,
        buffer_memory: None,
        check: false,
        completions: None,
        man: false,
        version: false,
        tls_reload_interval: Duration::from_secs(60),
        hold_memory: ByteSize(0),
    };
    assert_eq!(args, parse(&format!("{BASE} --max-message-size 100")).args);
    let config = Config::new(&CommandLine {
        args,
        typed: Vec::new(),
    })
    .unwrap();
    assert_eq!(
        config.listeners[0].destination.to_string(),
        "127.0.0.1:1884"
    );
    assert_eq!(limits(&config.settings), [100; 3]);
}

#[test]
fn a_changed_field_beats_the_typed_flag_and_is_checked() {
    let mut line = parse(&format!("{BASE} --threads 2 --limit user:a=100"));
    line.args.threads = 3;
    line.args.limit = vec!["user:b=200".to_owned()];
    line.typed.push(typed("--max-message-size", "300"));
    let config = Config::new(&line).unwrap();
    assert_eq!(
        (config.threads.get(), limits(&config.settings)),
        (3, [0, 200, 0])
    );
    assert!(config.report().contains("\n  --threads 2\n"));

    line.args.threads = 0;
    assert_eq!(
        Config::new(&line).unwrap_err().to_string(),
        "--threads \"0\": expected 1 to 1024"
    );
}

#[test]
fn changed_fields_outlast_a_limits_file_and_its_reload() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut line = parse(BASE);
    line.args.limits_file = Some(file.path().into());
    line.args.max_message_size = ByteSize(50);
    line.args.limit.push("user:a=100".to_owned());
    let text = "--limit user:b=200\n--max-message-size 60\n";
    let (merged, faults) = with_limits_file(&line, text);
    assert_eq!(merged.args.limit, ["user:a=100", "user:b=200"]);
    assert_eq!(
        (merged.typed.last().unwrap().line, faults.len()),
        (Some(2), 0)
    );

    fs::write(&file, text).unwrap();
    let config = Config::new(&line).unwrap();
    let settings = Arc::new(config.settings);
    assert_eq!(limits(&settings), [100, 200, 60]);
    fs::write(&file, "--limit user:b=300\n").unwrap();
    config.limits_file.unwrap().reload(&settings);
    assert_eq!(limits(&settings.replacement().unwrap()), [100, 300, 50]);
}

#[test]
fn the_last_typed_value_of_a_flag_without_a_field_applies_unless_it_is_invalid() {
    let mut line = parse(&format!("{BASE} --tcp-keepalive 4001s"));
    line.typed.push(typed("--no-such-flag", "1"));
    for (value, expected) in [("4002s", [false, true]), ("soon", [false, false])] {
        line.typed.push(typed("--tcp-keepalive", value));
        let state = format!("{:?}", Sidecar::start(Config::new(&line).unwrap()).unwrap());
        assert_eq!(["4001s", "4002s"].map(|it| state.contains(it)), expected);
    }
}

#[test]
fn typed_rules_and_values_for_one_listener_can_be_added_and_removed() {
    let mut line = parse(&format!("{BASE} --debug-for nonsense"));
    assert!(Config::new(&line).is_err());
    line.typed.pop();
    line.typed
        .push(typed("--send-proxy-protocol", "127.0.0.1:0=v2"));
    let config = Config::new(&line).unwrap();
    assert_eq!(config.send_proxy_protocol, None);
    assert!(config.report().contains("by plain TCP, PROXY header v2"));
}
