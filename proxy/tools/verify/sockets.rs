//! Reads the listening TCP sockets of this network namespace, and finds out which brokers are in it. This needs no
//! privilege, and sends nothing to a broker.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::net::{IpAddr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// A listening socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OpenPort {
    /// A mapped IPv4 address is written as IPv4.
    pub(super) address: SocketAddr,
    /// The id of its user.
    pub(super) owner: u32,
}

/// The number by which a process's descriptor refers to a socket.
pub(super) type Inode = u64;

/// A broker, as `--upstream` names it.
#[derive(Debug, Default)]
pub(super) struct LocatedBroker<'a> {
    pub(super) name: &'a str,
    /// Its addresses in this network namespace.
    pub(super) local: Vec<SocketAddr>,
    /// The ports here that Docker forwards to it, and those that it forwards to other ports of its container.
    pub(super) published: Vec<PublishedPort>,
    pub(super) also_published: Vec<PublishedPort>,
}

/// A port of Docker's userland proxy. Its socket is here, but its server is in another network.
#[derive(Clone, Copy, Debug)]
pub(super) struct PublishedPort {
    /// None for all addresses.
    ip: Option<IpAddr>,
    port: u16,
    container: Option<SocketAddr>,
}

/// How the kernel orders its table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    /// The lines of 100,000 connections need not be read.
    ListenersFirst,
    Mixed,
}

impl PublishedPort {
    fn takes(&self, address: SocketAddr) -> bool {
        self.port == address.port() && self.ip.is_none_or(|it| it == address.ip().to_canonical())
    }
}

impl OpenPort {
    pub(super) fn is_among(&self, published: &[PublishedPort]) -> bool {
        published.iter().any(|it| it.takes(self.address))
    }

    pub(super) fn is_at(&self, address: SocketAddr) -> bool {
        (self.address.ip(), self.address.port()) == (address.ip().to_canonical(), address.port())
    }
}

/// All listening sockets. Those that share an address and an owner count once.
pub(super) fn listening() -> io::Result<BTreeMap<OpenPort, Inode>> {
    // gVisor mixes listeners with connections. It calls itself Linux 4, or by its name.
    let system = rustix::system::uname();
    let release = system.release().to_string_lossy();
    let order = match release.starts_with("4.") || release.contains("gvisor") {
        true => Order::Mixed,
        false => Order::ListenersFirst,
    };
    let read = |path| listeners_in(BufReader::new(File::open(path)?), order);
    let mut ports = read("/proc/self/net/tcp")?;
    match read("/proc/self/net/tcp6") {
        // This kernel has no IPv6.
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        further => ports.extend(further?),
    }
    Ok(ports)
}

fn listeners_in(table: impl BufRead, order: Order) -> io::Result<BTreeMap<OpenPort, Inode>> {
    let mut ports = BTreeMap::new();
    for line in table.lines().skip(1) {
        let line = line?;
        let unreadable = || io::Error::other(format!("unexpected line {line:?}"));
        let [_, local, _, state, _, _, _, owner, _, inode, ..] =
            Vec::from_iter(line.split_whitespace())[..]
        else {
            return Err(unreadable());
        };
        if state == LISTEN {
            let (address, owner) = address(local)
                .zip(owner.parse().ok())
                .ok_or_else(unreadable)?;
            ports.insert(
                OpenPort { address, owner },
                inode.parse().map_err(|_| unreadable())?,
            );
        } else if order == Order::ListenersFirst {
            break;
        }
    }
    Ok(ports)
}

/// Reads an address such as `0100007F:075B`. The kernel prints each four bytes as a number of this machine.
fn address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..ip.len()).step_by(8) {
        bytes.extend(
            u32::from_str_radix(ip.get(start..start + 8)?, 16)
                .ok()?
                .to_ne_bytes(),
        );
    }
    let ip = match <[u8; 4]>::try_from(bytes) {
        Ok(version_4) => IpAddr::from(version_4),
        Err(bytes) => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
    };
    Some(SocketAddr::new(
        ip.to_canonical(),
        u16::from_str_radix(port, 16).ok()?,
    ))
}

/// Looks up the brokers. One whose name has no quick answer has no local address.
pub(super) fn locate(upstreams: &BTreeSet<String>) -> Vec<LocatedBroker<'_>> {
    let lookups = Vec::from_iter(upstreams.iter().cloned().map(|name| {
        let (sender, receiver) = mpsc::channel();
        match name.parse::<SocketAddr>() {
            Ok(address) => _ = sender.send(vec![address]),
            Err(_) => {
                _ = std::thread::spawn(move || {
                    sender.send(name.to_socket_addrs().into_iter().flatten().collect())
                })
            }
        }
        receiver
    }));
    let (deadline, published) = (Instant::now() + LOOKUP_WAIT, published_by_docker());
    let located = upstreams.iter().zip(lookups).map(|(name, lookup)| {
        let found = lookup.recv_timeout(deadline.saturating_duration_since(Instant::now()));
        LocatedBroker::new(name, &found.unwrap_or_default(), &published)
    });
    located.collect()
}

impl<'a> LocatedBroker<'a> {
    fn new(name: &'a str, addresses: &[SocketAddr], published: &[PublishedPort]) -> Self {
        let mut local = Vec::from_iter(
            addresses
                .iter()
                .copied()
                .filter(|it| is_own(it.ip().to_canonical())),
        );
        let is_dialled = |it: &&PublishedPort| local.iter().any(|own| it.takes(*own));
        let targets = Vec::from_iter(
            published
                .iter()
                .filter(is_dialled)
                .filter_map(|it| it.container)
                .chain(addresses.iter().copied()),
        );
        let (own, others): (Vec<&PublishedPort>, Vec<_>) = published
            .iter()
            .partition(|it| is_dialled(it) || it.container.is_some_and(|to| targets.contains(&to)));
        let beside = others.iter().filter(|it| {
            it.container
                .is_some_and(|to| targets.iter().any(|own| own.ip() == to.ip()))
        });
        local.retain(|address| own.iter().all(|it| !it.takes(*address)));
        Self {
            name,
            local,
            published: own.into_iter().copied().collect(),
            also_published: beside.map(|it| **it).collect(),
        }
    }
}

/// Only an address of this namespace can be bound.
fn is_own(ip: IpAddr) -> bool {
    ip.is_loopback() || UdpSocket::bind((ip, 0)).is_ok()
}

/// The paths in a folder, as far as it can be read.
pub(super) fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let readable = fs::read_dir(folder).into_iter().flatten().flatten();
    readable.map(|it| it.path())
}

fn published_by_docker() -> Vec<PublishedPort> {
    let processes = entries(Path::new("/proc"));
    let commands = processes.filter_map(|it| fs::read_to_string(it.join("cmdline")).ok());
    commands
        .filter_map(|command| published_port(&command))
        .collect()
}

fn published_port(command: &str) -> Option<PublishedPort> {
    let mut words = command.split('\0');
    words.next().filter(|it| it.ends_with("docker-proxy"))?;
    let value = |flag| words.clone().skip_while(move |it| *it != flag).nth(1);
    let container = || {
        Some(SocketAddr::new(
            value("-container-ip")?.parse().ok()?,
            value("-container-port")?.parse().ok()?,
        ))
    };
    let port = value("-host-port")
        .filter(|_| value("-proto") != Some("udp"))?
        .parse()
        .ok()?;
    Some(PublishedPort {
        ip: value("-host-ip")
            .and_then(|it| it.parse::<IpAddr>().ok())
            .filter(|it| !it.is_unspecified()),
        port,
        container: container(),
    })
}

/// The state of a listening socket.
const LISTEN: &str = "0A";
const LOOKUP_WAIT: Duration = Duration::from_secs(1);

#[cfg(all(test, target_endian = "little"))]
mod tests {
    use super::*;

    #[test]
    fn listeners_after_a_connection_are_read_only_where_they_can_occur() {
        let lines = [
            ("0100007F:075C", "0A"),
            ("0000000000000000FFFF00000100007F:075D", "0A"),
            ("0100007F:0001", "01"),
            ("00000000000000000000000001000000:1111", "0A"),
        ];
        let table = String::from_iter(
            lines.map(|(local, state)| format!("\n 0: {local} 0:0 {state} 0:0 0:0 0 7 0 9")),
        );
        let read = |order| {
            let ports = listeners_in(table.as_bytes(), order).unwrap();
            Vec::from_iter(
                ports
                    .keys()
                    .map(|it| format!("{} {}", it.address, it.owner)),
            )
        };
        let all = ["127.0.0.1:1884 7", "127.0.0.1:1885 7", "[::1]:4369 7"];
        assert_eq!(read(Order::Mixed), all);
        assert_eq!(read(Order::ListenersFirst), all[..2]);
        assert!(listeners_in(&b"\nanother format"[..], Order::Mixed).is_err());
    }

    #[test]
    fn a_published_broker_is_open_only_if_a_socket_of_its_container_is() {
        use super::super::Status::{Fail, Unknown};
        let published = [
            (1884, 2, 1883),
            (1885, 2, 1883),
            (9001, 2, 9001),
            (80, 3, 80),
        ]
        .map(|(port, host, to)| {
            let command = format!(
                "docker-proxy -host-port {port} -container-ip 192.0.2.{host} -container-port {to}"
            );
            published_port(&command.replace(' ', "\0")).unwrap()
        });
        for name in ["127.0.0.1:1884", "192.0.2.2:1883"] {
            for (sockets, expected) in [
                ("0.0.0.0:1884 0.0.0.0:22", &[Fail][..]),
                ("127.0.0.1:1884 0.0.0.0:22 0.0.0.0:80", &[Unknown]),
                ("127.0.0.1:1884 [::]:1885", &[Fail]),
                ("127.0.0.1:1884 0.0.0.0:9001", &[Unknown, Fail]),
            ] {
                let listening = sockets.split(' ').map(|it| OpenPort {
                    address: it.parse().unwrap(),
                    owner: 0,
                });
                let broker = LocatedBroker::new(name, &[name.parse().unwrap()], &published);
                let checks = super::super::exposure::checks(&[broker], &listening.collect(), &[]);
                assert_eq!(
                    Vec::from_iter(checks.iter().map(|it| it.status)),
                    expected,
                    "{checks:?}"
                );
            }
        }
    }

    #[test]
    fn a_port_that_is_published_on_another_address_is_another_port() {
        let port =
            published_port(&"docker-proxy -host-ip 192.0.2.1 -host-port 1".replace(' ', "\0"))
                .unwrap();
        assert_eq!(
            ["192.0.2.1:1", "127.0.0.1:1"].map(|it| port.takes(it.parse().unwrap())),
            [true, false]
        );
    }

    #[test]
    fn only_docker_s_proxy_publishes_a_port() {
        let port = |program| {
            published_port(&[program, "-proto", "tcp", "-host-port", "1884", ""].join("\0"))
                .map(|it| it.port)
        };
        assert_eq!(
            [port("/usr/bin/docker-proxy"), port("grep")],
            [Some(1884), None]
        );
    }
}
