//! Reads the listening TCP sockets of this network namespace. This needs no privilege, and sends nothing.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::net::{IpAddr, SocketAddr, UdpSocket};

/// A listening socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OpenPort {
    /// A mapped IPv4 address is written as IPv4.
    pub(crate) address: SocketAddr,
    /// The id of its user.
    pub(crate) owner: u32,
}

/// The number by which a process's descriptor refers to a socket.
pub(crate) type Inode = u64;

/// How the kernel orders its table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TableOrder {
    /// The lines of 100,000 connections need not be read.
    ListenersFirst,
    Mixed,
}

/// All listening sockets. Those that share an address and an owner count once.
pub(crate) fn listening() -> io::Result<BTreeMap<OpenPort, Inode>> {
    // gVisor mixes listeners with connections.
    let order = match super::is_gvisor() {
        true => TableOrder::Mixed,
        false => TableOrder::ListenersFirst,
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

/// Only an address of this namespace can be bound.
pub(crate) fn is_own(ip: IpAddr) -> bool {
    ip.is_loopback() || UdpSocket::bind((ip, 0)).is_ok()
}

fn listeners_in(table: impl BufRead, order: TableOrder) -> io::Result<BTreeMap<OpenPort, Inode>> {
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
        } else if order == TableOrder::ListenersFirst {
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

/// The state of a listening socket.
const LISTEN: &str = "0A";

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
        assert_eq!(read(TableOrder::Mixed), all);
        assert_eq!(read(TableOrder::ListenersFirst), all[..2]);
        assert!(listeners_in(&b"\nanother format"[..], TableOrder::Mixed).is_err());
    }
}
