//! The sidecar of a service mesh connects from a loopback address to the pod's own address.

use std::net::{IpAddr, SocketAddr};

use socket2::{Domain, Socket, Type};

use crate::support::mqtt::{Connect, Version::V311};
use crate::support::network::{BROKER, CLIENT, isolated};
use crate::support::{FakeBroker, Peer, Sidecar, field, pass, program};

/// A client with the address of Istio's sidecar.
fn dial(address: IpAddr) -> Peer {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket
        .bind(&SocketAddr::from(([127, 0, 0, 6], 0)).into())
        .unwrap();
    socket
        .connect(&SocketAddr::new(address, 1883).into())
        .unwrap();
    Peer::new(socket.into(), "client")
}

fn login(user: &str) -> Vec<u8> {
    Connect {
        user: Some(user),
        ..Connect::new(V311, "c")
    }
    .encode()
}

fn expect_accepted(mut client: Peer, user: &str, broker: &FakeBroker) {
    client.send(login(user));
    let mut broker = broker.accept();
    broker.expect(login(user), "CONNECT");
    pass(&mut broker, &mut client, V311.connack(), "CONNACK");
}

#[test]
fn a_guest_is_local_only_if_it_has_dialled_a_loopback_address() {
    isolated(|| {
        let broker = FakeBroker::start();
        for listen in ["0.0.0.0:1883", "[::]:1883"] {
            let sidecar = Sidecar::start(
                broker.address,
                &[
                    "--listen",
                    listen,
                    "--local-user=guest",
                    "--on-unknown=forward",
                ],
            );
            let [mut guest, mut unknown] = [BROKER; 2].map(dial);
            guest.send(login("guest"));
            guest.expect([0x20, 2, 0, 5], "not authorized");
            unknown.send("CONNECT\nlogin:guest\n");
            unknown.expect_gone("an unknown protocol");
            expect_accepted(dial([127, 0, 0, 1].into()), "guest", &broker);
            expect_accepted(dial(BROKER), "alice", &broker);
            assert!(field(&sidecar.nth_line("login refused", 1), "peer").starts_with("127.0.0.6"));
        }
        let _sidecar = Sidecar::start(broker.address, &["--listen", ":1883"]);
        expect_accepted(dial([127, 0, 0, 1].into()), "guest", &broker);
        let mut remote = dial(BROKER);
        remote.send(login("guest"));
        assert_eq!(broker.accept().socket().peer_addr().unwrap().ip(), BROKER);
    });
}

#[test]
fn an_upstream_with_the_host_s_own_address_and_the_listener_s_port_is_a_warning() {
    isolated(|| {
        for (listen, host, loops) in [
            ("0.0.0.0:1883", BROKER, true),
            (":1883", BROKER, true),
            (":1884", BROKER, false),
            ("127.0.0.1:1883", BROKER, false),
            (":1883", CLIENT, false),
        ] {
            let output = program()
                .args([
                    "--check",
                    "--listen",
                    listen,
                    "--upstream",
                    &format!("{host}:1883"),
                ])
                .output()
                .unwrap();
            assert_eq!(
                String::from_utf8_lossy(&output.stdout).contains("connect to itself"),
                loops,
                "{listen} {host}"
            );
        }
    });
}
