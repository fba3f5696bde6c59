//! Two hosts with a cable between them: network namespaces with their own addresses and packet filters.

use std::fs::File;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::AsFd;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::{Output, Running};

/// A host for clients and one for the broker. Dropping them removes both.
#[derive(Debug)]
pub struct Network {
    /// The host with [`CLIENT`] and [`CLIENT_V6`].
    pub client: Host,
    /// The host with [`BROKER`] and [`BROKER_V6`].
    pub broker: Host,
}

/// One of the two hosts, by the name of its network namespace.
#[derive(Debug)]
pub struct Host(String);

/// The addresses of both hosts: those that `tests/support/cable` sets, and unique local ones.
pub const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 18, 0, 1));
pub const BROKER: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 18, 0, 2));
pub const CLIENT_V6: IpAddr = IpAddr::V6(Ipv6Addr::new(0xFD00, 0, 0, 0x5126, 0, 0, 0, 1));
pub const BROKER_V6: IpAddr = IpAddr::V6(Ipv6Addr::new(0xFD00, 0, 0, 0x5126, 0, 0, 0, 2));

impl Network {
    /// Creates both hosts and the cable.
    pub fn new() -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let count = COUNT.fetch_add(1, Relaxed);
        let [client, broker] = ["client", "broker"].map(|name| {
            // Tests that run at the same time do not share hosts.
            let namespace = format!("sizegate-test-{}-{count}-{name}", std::process::id());
            ip(&["netns", "add", &namespace]);
            Host(namespace)
        });
        let files = [&client, &broker].map(|host| format!("/run/netns/{}", host.0));
        assert!(Command::new(CABLE).args(files).status().unwrap().success());
        client.ip(&format!("address add {CLIENT_V6}/64 dev wire0 nodad"));
        broker.ip(&format!("address add {BROKER_V6}/64 dev wire0 nodad"));
        Self { client, broker }
    }
}

/// Runs a test on a new host. The programs that the test starts see no port of another test.
pub fn isolated(test: impl FnOnce() + Send) {
    let network = Network::new();
    let namespace = File::open(format!("/run/netns/{}", network.broker.0)).unwrap();
    // A namespace belongs to a thread, and the caller's thread may run further tests.
    std::thread::scope(|scope| {
        scope.spawn(|| {
            move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
            test();
        });
    });
}

impl Host {
    /// A command that runs a program on this host.
    pub fn command(&self, program: &str) -> Command {
        let mut command = super::stock_client("ip");
        command.args(["netns", "exec", &self.0, program]);
        command
    }

    /// Starts a program on this host.
    pub fn start(&self, program: &str, arguments: &[&str]) -> Running {
        let words = ["netns", "exec", &self.0, program];
        Running::start("ip", &[&words, arguments].concat())
    }

    /// Appends a rule to a chain of the table `nat`, for IPv4 and IPv6.
    pub fn redirect(&self, rule: &str) {
        for program in ["iptables", "ip6tables"] {
            let words = format!("-w -t nat -A {rule}");
            let words: Vec<&str> = words.split(' ').collect();
            let output = self.start(program, &words).finish();
            assert_eq!(output.code, Some(0), "{program} {rule}: {output:?}");
        }
    }

    /// Connects from this host, sends `text` in the notation of printf, and returns the answer of up to
    /// `count` bytes in hexadecimal.
    pub fn says(&self, to: SocketAddr, text: &str, count: usize) -> String {
        let script = "exec 3<>\"/dev/tcp/$0/$1\" && printf \"$2\" >&3 && od -An -tx1 -N\"$3\" <&3";
        self.shell(script, to, &[text, &count.to_string()])
            .lines
            .concat()
    }

    /// The answer to an HTTP request.
    pub fn get(&self, from: SocketAddr, path: &str) -> String {
        let script =
            "exec 3<>\"/dev/tcp/$0/$1\" && printf \"GET $2 HTTP/1.0\\r\\n\\r\\n\" >&3 && cat <&3";
        let lines = self.shell(script, from, &[path]).lines;
        let body = lines.iter().skip_while(|line| !line.is_empty()).skip(1);
        body.map(|line| format!("{line}\n")).collect()
    }

    fn shell(&self, script: &str, to: SocketAddr, arguments: &[&str]) -> Output {
        let (ip, port) = (to.ip().to_string(), to.port().to_string());
        let words = [&["-c", script, &ip, &port], arguments].concat();
        self.start("bash", &words).finish()
    }

    /// Runs `ip` with these arguments on this host.
    pub fn ip(&self, arguments: &str) {
        let arguments: Vec<&str> = arguments.split(' ').collect();
        ip(&[&["-n", &self.0], &arguments[..]].concat());
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        let delete = Command::new("ip")
            .args(["netns", "delete", &self.0])
            .stderr(Stdio::null())
            .status();
        drop(delete);
    }
}

fn ip(arguments: &[&str]) {
    let status = Command::new("ip").args(arguments).status().unwrap();
    assert!(
        status.success(),
        "ip {arguments:?}: network namespaces need root"
    );
}

const CABLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/cable");
