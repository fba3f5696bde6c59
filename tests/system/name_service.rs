//! The C library's resolver, with a name server that loses queries or fails.

use std::net::{TcpStream, UdpSocket};
use std::process::Command;
use std::sync::{Arc, Mutex};

use tempfile::NamedTempFile;

use crate::support::mqtt::{Connect, PINGREQ, Version, sized_publish};
use crate::support::{
    Conversation, FakeBroker, Mosquitto, Peer, Sidecar, field, free_port, program,
};

#[derive(Clone, Copy, Debug)]
enum Server {
    Answers,
    LosesOneQuery,
    Silent,
    Fails,
    KnowsNoSuchName,
}

#[test]
fn a_failing_name_service_closes_no_client_while_an_address_is_known() {
    let (server, conversation, _config) =
        start("127.153.0.2", Server::Answers, &["--on-broker-down=wait"]);
    for state in [
        Server::LosesOneQuery,
        Server::Fails,
        Server::Silent,
        Server::Answers,
    ] {
        *server.lock().unwrap() = state;
        conversation.client(Version::V5, "c");
    }
    conversation.sidecar.nth_line("name service failing", 1);

    *server.lock().unwrap() = Server::KnowsNoSuchName;
    crate::support::wait_for("the end of the name", || {
        (conversation.sidecar.get("/brokerz").0 == 503).then_some(())
    });
    *server.lock().unwrap() = Server::Silent;
    let mut client = conversation.connect();
    client.send(Connect::new(Version::V5, "c").encode());
    client.expect_eof("no old address");
    let of_client = |line: &serde_json::Value| {
        field(line, "message") == "broker unreachable" && line.get("peer").is_some()
    };
    assert_eq!(
        field(&conversation.sidecar.log_line(of_client), "reason"),
        "resolve"
    );
}

#[test]
fn a_port_stays_closed_until_the_brokers_name_has_resolved() {
    let (server, conversation, _config) =
        start("127.153.0.3", Server::Fails, &["--on-broker-down=refuse"]);
    let sidecar = &conversation.sidecar;
    assert!(TcpStream::connect(sidecar.listen()).is_err());
    assert_eq!(
        field(&sidecar.nth_line("port closed", 1), "reason"),
        "resolve"
    );
    *server.lock().unwrap() = Server::Answers;
    sidecar.nth_line("port opened", 1);
    assert!(TcpStream::connect(sidecar.listen()).is_ok());
}

#[test]
fn a_restart_during_an_upload_does_not_cost_the_known_address() {
    let port = free_port();
    let flags = [
        "--max-message-size=4Mi",
        "--log-level=debug",
        "--on-broker-down=wait",
    ];
    let (server, sidecar, _config) = start_sidecar("127.153.0.4", Server::Answers, port, &flags);
    let connect = Connect::new(Version::V311, "c").encode();
    let message = sized_publish(Version::V311, 1, "video", 2_000_000);
    for stops in 1..=2 {
        let mut broker = Mosquitto::start_exactly(
            port,
            &format!("listener {port} 127.0.0.1\nallow_anonymous true\n"),
        );
        let mut client = Peer::connect(sidecar.listen());
        client.send(&connect);
        client.expect(Version::V311.connack(), "CONNACK");
        // The answer to the ping shows that sizegate has read the head.
        client.send([&PINGREQ[..], &message[..100]].concat());
        client.read_packet();
        *server.lock().unwrap() = Server::Fails;
        broker.kill();
        sidecar.nth_line("broker stopped", stops);
    }
}

fn start(
    address: &str,
    state: Server,
    flags: &[&str],
) -> (Arc<Mutex<Server>>, Conversation, NamedTempFile) {
    let broker = FakeBroker::start();
    let (server, sidecar, config) = start_sidecar(address, state, broker.address.port(), flags);
    (server, Conversation { sidecar, broker }, config)
}

/// A sizegate whose only name server is at this address.
fn start_sidecar(
    address: &str,
    state: Server,
    broker_port: u16,
    flags: &[&str],
) -> (Arc<Mutex<Server>>, Sidecar, NamedTempFile) {
    let server = start_name_server(address, state);
    let config = NamedTempFile::new().unwrap();
    std::fs::write(
        &config,
        format!("nameserver {address}\noptions timeout:30\n"),
    )
    .unwrap();
    let mut command = Command::new("unshare");
    command.args([
        "--mount",
        "sh",
        "-ec",
        r#"mount --bind "$0" /etc/resolv.conf; exec "$@""#,
    ]);
    command.arg(config.path()).arg(program().get_program());
    let upstream = format!("--upstream=broker.test:{broker_port}");
    let sidecar = Sidecar::start_by(command, &[&[upstream.as_str()], flags].concat());
    (server, sidecar, config)
}

/// Resolves each name to 127.0.0.1 (RFC 1035 §4.1).
fn start_name_server(address: &str, state: Server) -> Arc<Mutex<Server>> {
    let socket = UdpSocket::bind((address, 53)).unwrap();
    let server = Arc::new(Mutex::new(state));
    let shared = Arc::clone(&server);
    std::thread::spawn(move || {
        let mut query = [0; 512];
        while let Ok((len, peer)) = socket.recv_from(&mut query) {
            let mut state = shared.lock().unwrap();
            let code = match *state {
                Server::Answers => 0,
                Server::Fails => 2,
                Server::KnowsNoSuchName => 3,
                Server::Silent => continue,
                Server::LosesOneQuery => {
                    *state = Server::Answers;
                    continue;
                }
            };
            let mut answer = query[..len].to_vec();
            answer[2..4].copy_from_slice(&[0x81, 0x80 | code]);
            let asks_for_ipv4 = answer.ends_with(&[0, 1, 0, 1]);
            if code == 0 && asks_for_ipv4 {
                answer[7] = 1;
                answer.extend([0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, 127, 0, 0, 1]);
            }
            socket.send_to(&answer, peer).unwrap();
        }
    });
    server
}
