//! Which address a broker on loopback sees of a remote client. A client that dials the host's own address is remote.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::process::Command;

use crate::support::mqtt::{Connect, PINGREQ, Version::V311};
use crate::support::network::{BROKER, BROKER_V6, isolated};
use crate::support::{FakeBroker, Peer, Sidecar, expect_quiet, field, pass};

const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

fn login(user: Option<&str>) -> Vec<u8> {
    Connect {
        user,
        ..Connect::new(V311, "")
    }
    .encode()
}

fn start(broker: &FakeBroker, flags: &[&str]) -> Sidecar {
    Sidecar::start(
        broker.address,
        &[&["--listen", "[::]:1883"], flags].concat(),
    )
}

/// The source that the broker sees, and both ends of the connection.
fn accepted(broker: &FakeBroker, at: IpAddr, user: Option<&str>) -> (IpAddr, [Peer; 2]) {
    let mut client = Peer::connect((at, 1883).into());
    client.send(login(user));
    let mut broker = first_with_bytes(broker);
    broker.expect(login(user), "CONNECT");
    pass(&mut broker, &mut client, V311.connack(), "CONNACK");
    (broker.socket().peer_addr().unwrap().ip(), [client, broker])
}

/// The broker of a refused client gets a connection without a byte.
fn first_with_bytes(broker: &FakeBroker) -> Peer {
    let mut peers = std::iter::repeat_with(|| broker.accept());
    let has_bytes = |peer: &Peer| peer.socket().peek(&mut [0]).is_ok_and(|count| count > 0);
    peers.find(has_bytes).unwrap()
}

fn expect_refused(at: IpAddr, user: Option<&str>) {
    let mut client = Peer::connect((at, 1883).into());
    client.send([login(user), b"\x30\x04\0\x01tm".to_vec()].concat());
    client.expect([0x20, 2, 0, 5], "not authorized");
    client.expect_eof("after the refusal");
}

fn is_spare(source: IpAddr) -> bool {
    source.is_loopback() && source != LOCALHOST
}

fn run(line: &str) {
    let status = Command::new("sh").args(["-c", line]).status().unwrap();
    assert!(status.success(), "{line}");
}

#[test]
fn only_a_local_client_comes_from_loopback_unless_all_are_to() {
    isolated(|| {
        let broker = FakeBroker::start();
        for (flag, seen) in [("--dry-run", BROKER), ("--all-clients-local", LOCALHOST)] {
            let _sidecar = start(&broker, &[flag]);
            for user in [None, Some("guest"), Some("alice")] {
                assert_eq!(accepted(&broker, LOCALHOST, user).0, LOCALHOST);
                assert_eq!(accepted(&broker, BROKER, user).0, seen);
                assert_eq!(accepted(&broker, BROKER_V6, user).0, seen);
            }
        }
    });
}

#[test]
fn a_client_borrows_no_alias_on_loopback_while_the_host_has_another_address() {
    isolated(|| {
        run("ip address add 198.51.100.5/32 dev lo");
        let broker = FakeBroker::start();
        let _sidecar = start(&broker, &[]);
        assert_eq!(accepted(&broker, BROKER_V6, None).0, BROKER);
    });
}

#[test]
fn a_client_borrows_no_address_that_is_tentative_or_about_to_expire() {
    isolated(|| {
        // Without a carrier, an address stays tentative. The kernel lists the newest address first.
        run("ip link add unplugged type veth peer name other && ip link set unplugged up");
        run("ip address add 2001:db8:5::1/64 dev unplugged");
        run("ip address add 2001:db8:6::1/64 dev unplugged nodad preferred_lft 0");
        run(&format!("ip -6 address flush to {BROKER_V6}"));
        run("ip address add 2001:db8:7::1/128 dev lo");
        let listener = TcpListener::bind("[::1]:0").unwrap();
        let _sidecar = Sidecar::start(listener.local_addr().unwrap(), &["--listen", ":1883"]);
        let source = || {
            let mut client = Peer::connect((BROKER, 1883).into());
            client.send(login(Some("alice")));
            listener.accept().unwrap().1.ip().to_string()
        };
        assert_eq!(source(), "2001:db8:7::1");
        run("ip address del 2001:db8:7::1/128 dev lo");
        assert_eq!(source(), "2001:db8:6::1");
    });
}

#[test]
fn only_the_connections_that_have_borrowed_a_lost_address_end() {
    isolated(|| {
        let broker = FakeBroker::start();
        let sidecar = start(&broker, &[]);
        let [(_, mut local), (source, [mut borrower, _broker])] =
            [LOCALHOST, BROKER_V6].map(|at| accepted(&broker, at, None));
        run(&format!("ip address flush to {source}"));
        borrower.send(PINGREQ);

        let line = sidecar.nth_line("source address lost", 1);
        assert_eq!(field(&line, "source"), source.to_string());
        borrower.expect_gone("its broker can no longer be reached");
        let [client, broker_of_local] = &mut local;
        expect_quiet(client, broker_of_local);
        accepted(&broker, BROKER_V6, Some("alice"));
    });
}

#[test]
fn a_firewall_that_admits_only_one_loopback_address_is_named_in_the_log() {
    isolated(|| {
        run("iptables -w -A INPUT ! -s 127.0.0.1 -d 127.0.0.1 -j DROP");
        let broker = FakeBroker::start();
        let sidecar = start(&broker, &["--connect-timeout=2s"]);
        let mut client = Peer::connect((BROKER, 1883).into());
        client.send(login(Some("alice")));
        client.expect_eof("no source passes");

        let line = sidecar.nth_line("source address blocked", 2);
        assert!(field(&line, "source").starts_with("127.1."), "{line}");
        assert!(field(&line, "error").contains("127.0.0.0/8"), "{line}");
        assert_eq!(sidecar.metrics().value("sizegate_upstream_up", &[]), 1.0);
    });
}

#[test]
fn an_unread_login_that_may_be_a_remote_guest_reaches_loopback_only_on_request() {
    const TLS: &[u8] = b"\x16\x03\x01\x00\x01\x01";
    const STREAM: &[u8] = b"\0\0\0\x0c\0\x11\0\x01";
    isolated(|| {
        for (flags, at, bytes, passes) in [
            (&["--dry-run"][..], BROKER, TLS, false),
            (&[], BROKER, STREAM, false),
            (&["--dry-run"], BROKER, b"ARTEMIS", true),
            (&["--dry-run"], LOCALHOST, TLS, true),
            (&["--on-unknown=forward"], BROKER, TLS, true),
            (&["--all-clients-local"], BROKER, STREAM, true),
        ] {
            let broker = FakeBroker::start();
            let sidecar = start(&broker, flags);
            let mut client = Peer::connect((at, 1883).into());
            client.send(bytes);
            if passes {
                broker.accept().expect(bytes, "the unread bytes");
                continue;
            }
            client.expect_gone("it may be guest");
            broker.accept().expect_gone("no byte of its login");
            let hint = field(&sidecar.nth_line("unknown protocol", 1), "hint");
            assert!(hint.contains("--on-unknown forward"), "{hint}");
        }

        for (bytes, passes) in [(&b"CONNECT\n"[..], true), (STREAM, false)] {
            let broker = FakeBroker::start();
            let _sidecar = start(&broker, &["--dry-run"]);
            let mut client = Peer::connect((BROKER, 1883).into());
            let (first, rest) = bytes.split_at(4);
            client.send(first);
            // The dial shows that sizegate has read the first piece by itself.
            let mut broker = broker.accept();
            client.send(rest);
            match passes {
                true => broker.expect(bytes, "a frame in two pieces"),
                false => broker.expect_gone("no byte of its login"),
            }
        }

        let elsewhere = TcpListener::bind((BROKER, 0)).unwrap();
        let _sidecar = Sidecar::start(elsewhere.local_addr().unwrap(), &["--listen", ":1883"]);
        let mut client = Peer::connect((BROKER, 1883).into());
        client.send(TLS);
        Peer::new(elsewhere.accept().unwrap().0, "broker").expect(TLS, "it sees a remote client");
    });
}

#[test]
fn a_proxy_header_says_who_is_remote_unless_another_host_claims_loopback() {
    isolated(|| {
        let broker = FakeBroker::start();
        let flags = [
            "--proxy-protocol-from=0.0.0.0/0",
            "--send-proxy-protocol=v1",
        ];
        let _sidecar = start(&broker, &flags);
        for (at, claimed, seen) in [
            (LOCALHOST, "192.0.2.7", BROKER),
            (BROKER, "127.0.0.1", BROKER),
            (LOCALHOST, "127.0.0.1", LOCALHOST),
        ] {
            let header = format!("PROXY TCP4 {claimed} 192.0.2.1 1000 1883\r\n");
            let mut client = Peer::connect((at, 1883).into());
            client.send([header.as_bytes(), &login(None)].concat());
            let mut broker = broker.accept();
            broker.expect(&header, "the header");
            assert_eq!(broker.socket().peer_addr().unwrap().ip(), seen);
        }
    });
}

#[test]
fn behind_a_firewall_ordinary_users_get_in_and_possible_guests_do_not() {
    // The first is the rule of a Kubernetes node.
    for rule in [
        "-m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT -j DROP",
        "-p tcp -j REJECT --reject-with tcp-reset",
    ] {
        isolated(|| {
            run(&format!(
                "iptables -w -A INPUT ! -s 127.0.0.0/8 -d 127.0.0.0/8 {rule}"
            ));
            let broker = FakeBroker::start();
            let sidecar = start(&broker, &["--dry-run"]);
            for user in [None, Some("guest"), Some("shop:guest")] {
                expect_refused(BROKER, user);
            }
            assert!(is_spare(accepted(&broker, BROKER, Some("alice")).0));
            assert_eq!(accepted(&broker, LOCALHOST, None).0, LOCALHOST);
            for (message, count) in [("source address blocked", 1), ("login refused", 3)] {
                let hint = field(&sidecar.nth_line(message, count), "hint");
                assert!(hint.contains("--all-clients-local"), "{hint}");
            }
        });
    }
}

#[test]
fn beyond_the_ephemeral_ports_a_login_passes_if_the_broker_has_accepted_its_like() {
    isolated(|| {
        let broker = FakeBroker::start();
        let _sidecar = start(&broker, &[]);
        run("echo 61000 61007 >/proc/sys/net/ipv4/ip_local_port_range");
        // The test's own connections need ports too, so it dials two addresses that lead to one source.
        let mut fleet = Vec::from_iter([BROKER_V6; 8].map(|at| accepted(&broker, at, None)));
        assert!(fleet.iter().all(|(source, _)| *source == BROKER));
        fleet.extend([None, Some("alice")].map(|user| accepted(&broker, BROKER, user)));
        assert!(fleet[8..].iter().all(|(source, _)| is_spare(*source)));
        expect_refused(BROKER, Some("guest"));
        broker.accept().expect_gone("no byte of a refused login");
    });
}

#[test]
fn listeners_for_both_families_share_a_port() {
    isolated(|| {
        let broker = FakeBroker::start();
        for mode in ["--on-broker-down=wait", "--on-broker-down=refuse"] {
            let sidecar = start(&broker, &["--listen", ":1883", "--threads=2", mode]);
            for at in [BROKER, BROKER_V6] {
                let address = SocketAddr::new(at, 1883);
                crate::support::wait_for("the port", || std::net::TcpStream::connect(address).ok());
                accepted(&broker, at, None);
            }
            drop(sidecar);
        }
    });
}

#[test]
fn a_dial_recognizes_its_own_socket_also_after_the_range_of_ports_has_changed() {
    isolated(|| {
        let flags = ["--connect-timeout=200ms", "--on-broker-down=wait"];
        let sidecar = Sidecar::start((LOCALHOST, 2_000).into(), &flags);
        let clients = [(); 2].map(|()| Peer::connect(sidecar.listen()));
        run("echo 2000 2001 >/proc/sys/net/ipv4/ip_local_port_range");

        // As in any wide range, some dials are refused before one gets the broker's port.
        for (number, (mut client, reserved)) in (1..).zip(clients.into_iter().zip([2_000, 2_001])) {
            run(&format!(
                "echo {reserved} >/proc/sys/net/ipv4/ip_local_reserved_ports"
            ));
            client.send(login(None));
            client.expect_eof("neither an answer nor an echo");
            drop(client);
            let line = sidecar.nth_line("connection closed", number);
            assert_eq!(field(&line, "reason"), "upstream-unreachable");
        }
    });
}
