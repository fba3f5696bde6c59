//! A listener keeps its TLS and PROXY settings when `Config::listeners` is edited.

use sizegate::cli::{ListenAddress, Upstream};
use sizegate::config::{Config, Destination, Listener};
use support::{Certificates, FakeBroker};

use crate::{TLS_HANDSHAKE, client, configure, login, run};

/// What `--check` prints about each listener, without the addresses.
fn settings(config: &Config) -> Vec<String> {
    let report = config.report();
    let lines = report.lines().filter(|line| line.contains("; to "));
    let words = lines
        .map(|line| Vec::from_iter(line.split_whitespace().filter(|word| !word.contains(':'))));
    words.map(|words| words.join(" ")).collect()
}

fn new_listener() -> Listener {
    Listener {
        listen: ListenAddress {
            uses_tls: false,
            uses_websocket: false,
            address: ([127, 0, 0, 1], 9).into(),
        },
        destination: Destination::Upstream(Upstream {
            host: "new".to_owned(),
            port: 9,
        }),
        proxies: Vec::new(),
        tls: None,
    }
}

fn pick_free_ports(listeners: &mut [Listener]) {
    for listener in listeners {
        listener.listen.address.set_port(0);
    }
}

#[test]
fn each_listener_keeps_its_settings_and_a_new_one_gets_the_common_ones() {
    type Edit = fn(&mut Vec<Listener>);
    const NEW: usize = 3;
    // Each edit, and the former positions of the listeners after it.
    let edits: [(Edit, &[usize]); 10] = [
        (|all| pick_free_ports(all), &[0, 1, 2]),
        (|all| all.push(new_listener()), &[0, 1, 2, NEW]),
        (|all| all[1] = new_listener(), &[0, 1, 2]),
        (|all| all.reverse(), &[2, 1, 0]),
        (|all| *all = all[1..].to_vec(), &[1, 2]),
        (|all| all.insert(0, new_listener()), &[NEW, 0, 1, 2]),
        (
            |all| {
                all.remove(1);
                all.push(new_listener());
            },
            &[0, 2, NEW],
        ),
        (
            |all| {
                all.rotate_left(1);
                pick_free_ports(&mut all[..1]);
            },
            &[1, 2, 0],
        ),
        (
            |all| {
                all.rotate_left(1);
                pick_free_ports(all);
            },
            &[1, 2, 0],
        ),
        (
            |all| {
                all.reverse();
                all[0].destination = new_listener().destination;
            },
            &[2, 1, 0],
        ),
    ];
    let certificates = Certificates::new();
    for upstreams in [
        "--upstream mqtts://a",
        "--upstream mqtts://a --upstream mqtt://b --upstream mqtt://c",
    ] {
        let flags = format!(
            "--listen tls://:1 --listen tcp://:2 --listen tcp://:3 {upstreams} --upstream-tls-ca @ca.crt --tls-cert @server.crt \
             --tls-key @server.key --tls-client-ca @ca.crt --tls-client-auth :1=optional \
             --send-proxy-protocol v1 --send-proxy-protocol :2=v2 --send-proxy-protocol :3=none"
        );
        for (edit, positions) in edits {
            let mut config = configure(&flags.replace('@', &certificates.file("")));
            let mut before = settings(&config);
            before.push("plain TCP, no client certificates; to by TLS, PROXY header v1".to_owned());
            edit(&mut config.listeners);
            let expected = Vec::from_iter(positions.iter().map(|&at| before[at].clone()));
            assert_eq!(settings(&config), expected, "{upstreams}: {positions:?}");
        }
    }
}

#[test]
fn two_listeners_on_port_0_keep_the_tls_of_their_brokers() {
    let certificates = Certificates::new();
    let [secure, plain] = [(); 2].map(|()| FakeBroker::start());
    let mut config = configure(&format!(
        "--listen 127.0.0.1:0 --listen 127.0.0.1:0 --upstream mqtts://{} --upstream mqtt://{} --upstream-tls-ca {}",
        secure.address,
        plain.address,
        certificates.file("ca.crt")
    ));
    config.listeners.reverse();
    let listen = run(config);
    let _first = client(listen[0], login());
    plain.accept().expect(login(), "a CONNECT without TLS");
    let _second = client(listen[1], login());
    secure.accept().expect(TLS_HANDSHAKE, "TLS");
}

#[test]
fn two_equal_listeners_keep_their_order() {
    let certificates = Certificates::new();
    let config = configure(&format!(
        "--listen :0 --listen :0 --upstream tcp://a:1 --upstream tls://a:1 --upstream-tls-ca {}",
        certificates.file("ca.crt")
    ));
    assert_eq!(
        Vec::from_iter(settings(&config).iter().map(|it| it.contains("by TLS"))),
        [false, true]
    );
}
