//! Redirects and ports, with a packet filter, real brokers and real clients on hosts of their own.

use std::net::{IpAddr, SocketAddr};

use tempfile::TempDir;

use crate::support::network::{BROKER, BROKER_V6, CLIENT, CLIENT_V6, Host, Network};
use crate::support::{
    Conversation, Metrics, Mosquitto, Output, RabbitMq, Release, Running, Sidecar, field, program,
    python, wait_for,
};

/// Connects clients to their original destination, and limits their messages.
const FLAGS: [&str; 4] = [
    "--original-destination",
    "--max-message-size",
    "1000",
    "--no-advertise",
];

/// Redirects connections from the port of the broker to the one of sizegate.
const REDIRECT: &str = "PREROUTING -p tcp --dport 1883 -j REDIRECT --to-ports 1884";

/// A CONNECT of MQTT 3.1.1 in the notation of printf.
const CONNECT: &str = "\\x10\\x0D\\0\\x04MQTT\\x04\\x02\\0\\0\\0\\x01c";

#[test]
fn a_redirect_needs_no_change_to_clients_and_brokers() {
    let network = Network::new();
    let _broker = mosquitto(&network.broker);
    network.broker.redirect(REDIRECT);
    let sidecar = sizegate(&network.broker, "[::]:1884", &[]);
    for (broker, client) in [(BROKER, CLIENT), (BROKER_V6, CLIENT_V6)] {
        assert_eq!(publish(&network.client, broker, "small").code, Some(0));
        let output = publish(&network.client, broker, &"x".repeat(5_000));
        assert!(output.errors.contains("Quota exceeded"), "{output:?}");
        sidecar.log_line(|line| {
            let peer: Option<SocketAddr> = field(line, "peer").parse().ok();
            field(line, "message") == "message refused" && peer.is_some_and(|it| it.ip() == client)
        });
    }
}

#[test]
fn a_broker_receives_the_addresses_of_redirected_clients() {
    let network = Network::new();
    let broker = RabbitMq::start_on_another_host(Release::V3, network.broker.command("/bin/sh"));
    let port = broker.mqtt.port();
    let to = format!("PREROUTING -p tcp --dport {port} -j REDIRECT --to-ports 1884");
    network.broker.redirect(&to);
    let sidecar = sizegate(
        &network.broker,
        "0.0.0.0:1884",
        &["--send-proxy-protocol", "v2"],
    );
    let to = SocketAddr::new(BROKER, port);
    assert_eq!(network.client.says(to, CONNECT, 4), " 20 02 00 00");
    let peer = field(&sidecar.nth_line("connection closed", 1), "peer");
    assert!(peer.starts_with("198.18.0.1:"), "{peer}");
    let logged = format!("{peer} -> {to}");
    wait_for(&format!("the broker logs {logged}"), || {
        broker.log().contains(&logged).then_some(())
    });
}

#[test]
fn a_connection_that_is_redirected_back_to_sizegate_is_closed() {
    let network = Network::new();
    let _broker = mosquitto(&network.broker);
    network.broker.redirect(REDIRECT);
    // This rule also applies to sizegate itself.
    network
        .broker
        .redirect(&REDIRECT.replace("PREROUTING", "OUTPUT"));
    let sidecar = sizegate(
        &network.broker,
        "0.0.0.0:1884",
        &["--threads", "2", "--linger", "0s"],
    );
    for count in 1..=3 {
        assert_ne!(publish(&network.client, BROKER, "small").code, Some(0));
        let value =
            |name: &str, labels: &[_]| metrics(&network.broker, &sidecar).value(name, labels);
        // The client's connection and the one that came back.
        wait_for("both ends of the loop are closed", || {
            let closed = value("sizegate_connections_closed_total", &[]);
            (closed as usize == 2 * count).then_some(())
        });
        let errors = value(
            "sizegate_upstream_connect_errors_total",
            &[("reason", "loop")],
        );
        assert_eq!(errors as usize, count);
    }
}

#[test]
fn a_connection_to_sizegate_itself_is_closed() {
    let network = Network::new();
    // A redirect to the same port changes 198.18.0.3 to 198.18.0.2.
    network.broker.redirect(&REDIRECT.replace("1883", "1884"));
    network.broker.ip("address add 198.18.0.3/24 dev wire0");
    let sidecar = sizegate(&network.broker, "[::]:1884", &[]);
    for (count, address) in (1..).zip([BROKER, BROKER_V6, "198.18.0.3".parse().unwrap()]) {
        assert_eq!(
            network
                .client
                .says(SocketAddr::new(address, 1884), CONNECT, 4),
            ""
        );
        let line = sidecar.nth_line("client rejected", count);
        let error = field(&line, "error");
        assert!(
            error.starts_with("the client was not redirected: "),
            "{line}"
        );
        let metrics = metrics(&network.broker, &sidecar);
        let labels = [("reason", "not-redirected"), ("side", "sizegate")];
        let closed = metrics.value("sizegate_connections_closed_total", &labels);
        assert_eq!(closed as usize, count);
    }
}

#[test]
fn a_client_behind_a_proxy_is_connected_to_the_destination_of_the_proxy() {
    let network = Network::new();
    let _broker = mosquitto(&network.broker);
    network.broker.redirect(REDIRECT);
    let trusted = format!("{CLIENT}/32");
    let sidecar = sizegate(
        &network.broker,
        "0.0.0.0:1884",
        &["--proxy-protocol-from", &trusted],
    );
    // There is no broker at the destination in the header: it is the address of the proxy.
    let header = "PROXY TCP4 203.0.113.7 203.0.113.9 4711 1883\\r\\n";
    let to = SocketAddr::new(BROKER, 1883);
    let answer = network.client.says(to, &format!("{header}{CONNECT}"), 4);
    assert_eq!(answer, " 20 02 00 00", "CONNACK of the broker");
    let end = sidecar.nth_line("connection closed", 1);
    assert_eq!(field(&end, "peer"), "203.0.113.7:4711");
}

#[test]
fn brokerz_follows_an_original_destination() {
    let network = Network::new();
    let broker = mosquitto(&network.broker);
    network.broker.redirect(REDIRECT);
    let sidecar = sizegate(&network.broker, "[::]:1884", &[]);
    let becomes = |text: &str| {
        wait_for(text, || {
            (network.broker.get(sidecar.admin(), "/brokerz").trim() == text).then_some(())
        });
    };
    becomes("ok");
    for address in [BROKER, BROKER_V6] {
        assert_eq!(publish(&network.client, address, "small").code, Some(0));
    }
    drop(broker);
    becomes("broker unreachable");
    let _broker = mosquitto(&network.broker);
    becomes("ok");
}

fn set_local_ports(host: &Host, range: &str) {
    let script = format!("echo {range} >/proc/sys/net/ipv4/ip_local_port_range");
    assert_eq!(host.start("sh", &["-c", &script]).finish().code, Some(0));
}

/// Connects clients without an id to the port 1884, all of which stay until the last one has its answer.
fn connect_clients(host: &Host, count: &str) -> Vec<String> {
    let script = r#"for _ in $(seq "$1"); do
        exec {client}<>"/dev/tcp/$0/1884"
        printf '\x10\x0C\0\x04MQTT\x04\x02\0\0\0\0' >&$client
        od -An -tx1 -N4 <&$client
    done"#;
    host.start("bash", &["-c", script, &BROKER.to_string(), count])
        .finish()
        .lines
}

#[test]
fn only_a_fleet_that_nearly_fills_the_even_ports_asks_the_kernel_for_all_ports() {
    // There are 128 even ports. sizegate has a few descriptors of its own, and counts them as clients.
    for (clients, expected) in [("90", 0..=0), ("140", 28..=50)] {
        let (network, folder) = (Network::new(), TempDir::new().unwrap());
        let _broker = mosquitto(&network.broker);
        set_local_ports(&network.broker, "40000 40255");
        let calls = folder.path().join("calls");
        let mut command = network.broker.command("strace");
        command.args(["-Df", "--trace=setsockopt", "--const-print-style=raw", "-o"]);
        command.arg(&calls).arg(program().get_program());
        let flags = [
            "--listen",
            "0.0.0.0:1884",
            "--admin",
            "127.0.0.1:9090",
            "--upstream=127.0.0.1:1883",
        ];
        let _sidecar = Sidecar::start_by(command, &flags);
        let answers = connect_clients(&network.client, clients);
        assert_eq!(answers, vec![" 20 02 00 00"; clients.parse().unwrap()]);
        // IP_LOCAL_PORT_RANGE at IPPROTO_IP.
        let ranges = std::fs::read_to_string(calls)
            .unwrap()
            .matches(", 0, 0x33, ")
            .count();
        assert!(expected.contains(&ranges), "{ranges} for {clients} clients");
    }
}

#[test]
fn a_dial_that_reaches_its_own_socket_counts_as_refused_and_leaves_the_port_free() {
    for broker in ["127.0.0.1:40000", "0.0.0.0:40000"] {
        let network = Network::new();
        // Linux tries the even port first, which is that of the absent broker.
        set_local_ports(&network.broker, "40000 40001");
        let command = network
            .broker
            .command(program().get_program().to_str().unwrap());
        let flags = [
            "--listen",
            "0.0.0.0:1884",
            "--admin",
            "127.0.0.1:9090",
            "--connect-timeout=1s",
            "--on-broker-down=wait",
            "--upstream",
            broker,
        ];
        let sidecar = Sidecar::start_by(command, &flags);
        let connect = r"\x10\x0C\0\x04MQTT\x04\x02\0\0\0\0";
        assert_eq!(network.client.says((BROKER, 1884).into(), connect, 1), "");
        assert_eq!(
            field(&sidecar.nth_line("connection closed", 1), "reason"),
            "upstream-unreachable"
        );
        let waiting = network
            .broker
            .start("ss", &["-Htn", "state", "time-wait", "sport = :40000"])
            .finish();
        assert_eq!((waiting.code, waiting.lines), (Some(0), vec![]));
    }
}

#[test]
fn only_a_loopback_broker_takes_more_clients_than_there_are_ephemeral_ports() {
    for (broker, clients, served) in [("127.0.0.1:1883", "20", 20), ("198.18.0.2:1883", "5", 4)] {
        let network = Network::new();
        let _broker = mosquitto(&network.broker);
        set_local_ports(&network.broker, "40000 40003");
        let command = network
            .broker
            .command(program().get_program().to_str().unwrap());
        let flags = [
            "--listen",
            "0.0.0.0:1884",
            "--admin",
            "127.0.0.1:9090",
            "--connect-timeout=1s",
            "--upstream",
            broker,
        ];
        let sidecar = Sidecar::start_by(command, &flags);
        let answers = connect_clients(&network.client, clients);
        assert_eq!(answers, vec![" 20 02 00 00"; served]);
        if served == 4 {
            let line = sidecar.nth_line("local ports exhausted", 1);
            assert!(field(&line, "error").contains("ip_local_port_range"));
        }
        let metrics = metrics(&network.broker, &sidecar);
        assert_eq!(metrics.value("sizegate_upstream_up", &[]), 1.0);
    }
}

#[test]
fn a_sender_of_small_messages_has_nothing_to_resend_while_its_receiver_pauses() {
    let network = Network::new();
    let script = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/clients/scripts/paused_receivers.py"
    );
    let mut command = network.broker.command(&python());
    let output = command
        .arg(script)
        .arg(program().get_program())
        .output()
        .unwrap();
    assert_eq!(output.stdout, b"[true, true]\n", "{output:?}");
}

#[test]
fn a_second_sizegate_cannot_share_the_port_of_several_threads() {
    let conversation = Conversation::start(&["--threads=2"]);
    let listen = format!("--listen={}", conversation.sidecar.listen());
    let upstream = format!("--upstream={}", conversation.broker.address);
    let flags = [&listen, &upstream, "--threads=2", "--admin=off"];
    let second = Running::start(program().get_program().to_str().unwrap(), &flags).finish();
    assert_eq!(second.code, Some(1));
    assert!(second.errors.contains("cannot listen on"), "{second:?}");
}

/// Starts sizegate on a host.
fn sizegate(host: &Host, listen: &str, flags: &[&str]) -> Sidecar {
    let command = host.command(program().get_program().to_str().unwrap());
    Sidecar::start_by(
        command,
        &[&["--listen", listen], &FLAGS[..], flags].concat(),
    )
}

/// The metrics, which are only served to the same host.
fn metrics(host: &Host, sidecar: &Sidecar) -> Metrics {
    Metrics::parse(&host.get(sidecar.admin(), "/metrics"))
}

/// Starts a mosquitto on port 1883 of all addresses of a host.
fn mosquitto(host: &Host) -> (TempDir, Running) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("mosquitto.conf");
    std::fs::write(
        &file,
        "listener 1883\nallow_anonymous true\nlog_dest stderr\n",
    )
    .unwrap();
    let program = Mosquitto::program();
    // Standard output is buffered when it is a pipe.
    let script = "exec \"$0\" -c \"$1\" 2>&1";
    let words = [
        "-c",
        script,
        program.to_str().unwrap(),
        file.to_str().unwrap(),
    ];
    let mut broker = host.start("bash", &words);
    broker.line_with(" running");
    (folder, broker)
}

/// Publishes with MQTT 5.0 and QoS 1.
fn publish(from: &Host, broker: IpAddr, payload: &str) -> Output {
    let broker = broker.to_string();
    let words = [
        "-h", &broker, "-V", "mqttv5", "-q", "1", "-t", "t", "-m", payload,
    ];
    from.start("mosquitto_pub", &words).finish()
}
