//! nginx in front of three brokers: its clients fail over through sizegate as they do directly.
//!
//! By default, nginx tries the next broker only if a connection fails, and then avoids the first one for ten seconds.
//! The brokers are mosquittos, because they start at once.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use tempfile::TempDir;

use crate::support::mqtt::{Connect, Version};
use crate::support::{Mosquitto, Peer, Running, Sidecar, free_port, wait_for};

#[test]
fn no_login_through_nginx_fails_while_one_of_three_brokers_restarts() {
    let mut brokers = NAMES.map(|name| Mosquitto::start(&format!("auto_id_prefix {name}")));
    let flags = ["--on-broker-down=refuse"];
    let direct = brokers.each_ref().map(|broker| broker.address);
    let sidecars = direct.map(|broker| Sidecar::start(broker, &flags));
    let balancers = [
        Nginx::start("direct", direct),
        Nginx::start("through sizegate", sidecars.each_ref().map(Sidecar::listen)),
    ];
    log_in_until_served_by(&balancers, &NAMES);

    // No login is under way here, because one that the broker has accepted would also fail directly.
    brokers[0].kill();
    // A client that arrives before sizegate has noticed the outage still waits for this broker.
    sidecars[0].nth_line("port closed", 1);
    log_in_until_served_by(&balancers, &NAMES[1..]);

    brokers[0].start_again();
    log_in_until_served_by(&balancers, &NAMES);
}

/// Logs in through both load balancers, until each has used exactly these brokers for a round of logins.
fn log_in_until_served_by(balancers: &[Nginx; 2], brokers: &[&'static str]) {
    let expected = BTreeSet::from_iter(brokers.iter().copied());
    wait_for(&format!("logins at {brokers:?}"), || {
        let mut served = [BTreeSet::new(), BTreeSet::new()];
        for _ in 0..ROUND {
            for (balancer, served) in balancers.iter().zip(&mut served) {
                served.insert(balancer.log_in());
            }
            std::thread::park_timeout(PACE);
        }
        served.iter().all(|it| *it == expected).then_some(())
    });
}

/// A running nginx that balances TCP connections with its default settings.
struct Nginx {
    /// The name of this path in failure messages.
    path: &'static str,
    address: SocketAddr,
    _process: Running,
    _folder: TempDir,
}

impl Nginx {
    fn start(path: &'static str, servers: [SocketAddr; 3]) -> Self {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let servers = servers.map(|server| format!("server {server};")).concat();
        // Without a master process, no worker outlives the test.
        let configuration = format!(
            "load_module /usr/lib/nginx/modules/ngx_stream_module.so;
             daemon off; master_process off; pid nginx.pid; events {{}}
             stream {{
                 upstream brokers {{ {servers} }}
                 server {{ listen {address}; proxy_pass brokers; }}
             }}"
        );
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("nginx.conf"), configuration).unwrap();
        let prefix = folder.path().to_str().unwrap();
        let arguments = ["-p", prefix, "-c", "nginx.conf", "-e", "stderr"];
        // A faulty configuration fails here with nginx's message, instead of at the deadline below.
        let check = Running::start(NGINX, &[&arguments[..], &["-t"]].concat()).finish();
        assert_eq!(check.code, Some(0), "{check:?}");
        let process = Running::start(NGINX, &arguments);
        wait_for("nginx accepts connections", || {
            TcpStream::connect(address).ok()
        });
        Self {
            path,
            address,
            _process: process,
            _folder: folder,
        }
    }

    /// Logs in once, and returns the name of the broker that has accepted the client.
    fn log_in(&self) -> &'static str {
        let mut client = Peer::connect(self.address);
        client.send(Connect::new(Version::V5, "").encode());
        let answer = client.socket().peek(&mut [0]);
        let path = self.path;
        assert!(matches!(answer, Ok(1)), "a login {path} failed: {answer:?}");
        let connack = client.read_packet();
        assert_eq!(connack[3], 0, "the CONNACK of a login {path}");
        let text = String::from_utf8_lossy(&connack);
        let name = NAMES.into_iter().find(|name| text.contains(name));
        name.expect("an assigned client id")
    }
}

const NGINX: &str = "/usr/sbin/nginx";
/// Each broker puts its name into the client ids that it assigns.
const NAMES: [&str; 3] = ["first", "second", "third"];
/// The logins of a round. nginx takes the brokers in turn, so each has three turns.
const ROUND: usize = 9;
/// The time between two logins. At full speed, their closed connections would use up the ports of other tests.
const PACE: Duration = Duration::from_millis(25);
