//! `--on-broker-down refuse`: a port refuses connections while its broker does.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};

use socket2::{Domain, SockRef, Socket, Type};

use crate::support::mqtt::{Connect, Version};
use crate::support::{Peer, Sidecar, expect_quiet, field, free_port, program, wait_for};

const REFUSE: [&str; 2] = ["--on-broker-down=refuse", "--no-advertise"];

fn free_address() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, free_port()).into()
}

fn is_refused(address: SocketAddr) -> bool {
    TcpStream::connect(address).is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
}

/// A client that has sent its CONNECT.
fn waiting_client(listen: SocketAddr) -> Peer {
    let mut client = Peer::connect(listen);
    client.send(Connect::new(Version::V5, "c").encode());
    client
}

/// Accepts a waiting client, and returns the broker's end.
fn greet(client: &mut Peer, broker: &TcpListener) -> Peer {
    // Some systems pass a port check on to the broker.
    let mut accepted = broker.incoming().flatten();
    let stream = accepted.find(|it| matches!(it.peek(&mut [0]), Ok(1)));
    let mut broker = Peer::new(stream.unwrap(), "broker");
    broker.expect(Connect::new(Version::V5, "c").encode(), "CONNECT");
    broker.send(Version::V5.connack());
    client.expect(Version::V5.connack(), "CONNACK");
    broker
}

/// Binds an address as servers do, and also offers to share it.
fn bind_like_a_server(address: SocketAddr) -> std::io::Result<()> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.set_reuse_port(true)?;
    socket.bind(&address.into())
}

#[test]
fn a_port_follows_its_broker_and_keeps_its_address_and_its_clients() {
    for threads in ["--threads=1", "--threads=3"] {
        let upstream = free_address();
        let sidecar = Sidecar::start(upstream, &[&REFUSE[..], &[threads]].concat());
        let mut connected = Vec::new();
        for outage in 1..=3 {
            let line = sidecar.nth_line("port closed", outage);
            assert_eq!(field(&line, "listen"), sidecar.listen().to_string());
            assert_eq!(field(&line, "reason"), "refused");
            assert!(is_refused(sidecar.listen()));
            let taken = bind_like_a_server(sidecar.listen()).unwrap_err();
            assert_eq!(taken.kind(), ErrorKind::AddrInUse);
            assert_eq!(sidecar.metrics().value("sizegate_upstream_up", &[]), 0.0);
            let statuses = ["/livez", "/readyz", "/brokerz"].map(|path| sidecar.get(path).0);
            assert_eq!(statuses, [200, 200, 503]);
            for (client, broker) in &mut connected {
                expect_quiet(client, broker);
            }

            let broker = TcpListener::bind(upstream).unwrap();
            sidecar.nth_line("port opened", outage);
            sidecar.metric_becomes("sizegate_upstream_up", &[], 1.0);
            for _ in 0..10 {
                let mut client = waiting_client(sidecar.listen());
                let broker = greet(&mut client, &broker);
                connected.push((client, broker));
            }
        }
        let log = sidecar.log_lines();
        assert!(
            !log.iter()
                .any(|line| field(line, "message").starts_with("cannot")),
            "{log:#?}"
        );
    }
}

#[test]
fn only_the_ports_of_an_absent_broker_close_and_top_says_why() {
    let [absent, present] = [free_address(), free_address()];
    let broker = TcpListener::bind(present).unwrap();
    let upstreams = [absent, present, absent].map(|it| format!("--upstream={it}"));
    let mut flags = Vec::from(REFUSE);
    for upstream in &upstreams {
        flags.extend(["--listen", "127.0.0.1:0", upstream]);
    }
    let sidecar = Sidecar::start_by(program(), &flags);
    let refused = Vec::from_iter(sidecar.listeners.iter().map(|it| is_refused(*it)));
    assert_eq!(refused, [true, false, true]);
    greet(&mut waiting_client(sidecar.listeners[1]), &broker);
    let first = sidecar.listen().to_string();
    let top = program().args(["top", "--once", &first]).output().unwrap();
    let top = String::from_utf8(top.stdout).unwrap();
    assert!(top.contains("port closed"), "{top}");
    assert!(
        top.contains(&format!("{first} refuses clients; {absent}")),
        "{top}"
    );
}

#[test]
fn a_client_that_was_accepted_before_the_outage_waits_for_the_broker() {
    let upstream = free_address();
    let broker = TcpListener::bind(upstream).unwrap();
    let flags = ["--connect-timeout=1h", "--handshake-timeout=1h"];
    let sidecar = Sidecar::start(upstream, &[&REFUSE[..], &flags].concat());
    let mut client = Peer::connect(sidecar.listen());
    // Clients are accepted in order, so this one shows that the first has been accepted.
    greet(&mut waiting_client(sidecar.listen()), &broker);
    drop(broker);
    sidecar.nth_line("port closed", 1);
    client.send(Connect::new(Version::V5, "c").encode());
    greet(&mut client, &TcpListener::bind(upstream).unwrap());
}

#[test]
fn a_silent_broker_keeps_its_port_open_beyond_the_connect_timeout() {
    let upstream = free_address();
    let broker = TcpListener::bind(upstream).unwrap();
    // A full accept queue drops each further SYN.
    SockRef::from(&broker).listen(0).unwrap();
    let _queued = TcpStream::connect(upstream).unwrap();
    let flags = [&REFUSE[..], &["--connect-timeout=300ms"]].concat();
    let sidecar = Sidecar::start(upstream, &flags);
    for _ in 0..3 {
        waiting_client(sidecar.listen()).expect_eof("after the connect timeout");
    }
    assert!(!is_refused(sidecar.listen()));
}

#[test]
fn a_shutdown_closes_the_port_for_good() {
    let upstream = free_address();
    let broker = TcpListener::bind(upstream).unwrap();
    let flags = ["--threads=2", "--drain-timeout=1h", "--linger=1h"];
    let sidecar = Sidecar::start(upstream, &[&REFUSE[..], &flags].concat());
    let mut client = waiting_client(sidecar.listen());
    let _broker = greet(&mut client, &broker);
    sidecar.signal("TERM");
    wait_for("a closed port", || {
        is_refused(sidecar.listen()).then_some(())
    });
    assert_eq!(sidecar.get("/livez").0, 200);
}

#[test]
fn a_second_sizegate_cannot_start_on_a_closed_port() {
    let upstream = free_address();
    let first = Sidecar::start(upstream, &REFUSE);
    let addresses = [
        format!("--listen={}", first.listen()),
        format!("--upstream={upstream}"),
    ];
    let second = program()
        .args(addresses)
        .args(REFUSE)
        .arg("--admin=off")
        .output()
        .unwrap();
    assert_eq!(second.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&second.stderr).contains("change --listen"));
}

#[test]
fn the_check_warns_of_a_redirect_whose_port_cannot_follow_a_broker() {
    let flags = [
        "--check",
        "--listen=127.0.0.1:1885",
        "--original-destination",
    ];
    let output = program().args(flags).args(REFUSE).output().unwrap();
    let report = String::from_utf8(output.stdout).unwrap();
    assert!(
        report.contains("warning: --on-broker-down refuse: has no effect on --listen"),
        "{report}"
    );
}
