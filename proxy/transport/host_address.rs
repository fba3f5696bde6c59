//! The IP addresses of this host, with what decides whether one suits as the source of a connection.

use std::io;
use std::net::IpAddr;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HostAddress {
    pub(crate) ip: IpAddr,
    /// Whether its interface is up, and no other host may have it too.
    pub(crate) is_usable: bool,
    /// Whether it is a privacy address (RFC 8981), or is about to expire.
    pub(crate) is_temporary: bool,
    pub(crate) is_on_loopback: bool,
}

/// All addresses, including those of interfaces that are down, because these keep their connections within the host.
#[cfg(all(target_os = "linux", not(portable)))]
pub(crate) fn host_addresses() -> io::Result<Vec<HostAddress>> {
    use nix::libc::{IFA_F_DEPRECATED, IFA_F_OPTIMISTIC, IFA_F_TEMPORARY, IFA_F_TENTATIVE};
    use nix::net::if_::InterfaceFlags;

    // A host without IPv6 lacks this file.
    let table = std::fs::read_to_string("/proc/self/net/if_inet6").unwrap_or_default();
    let flags_by_ip =
        std::collections::HashMap::<_, _>::from_iter(table.lines().filter_map(ipv6_flags));

    let addresses = nix::ifaddrs::getifaddrs()?.filter_map(|interface| {
        let address = interface.address?;
        let v4 = address.as_sockaddr_in().map(|it| it.ip().into());
        let ip = v4.or_else(|| Some(address.as_sockaddr_in6()?.ip().into()))?;
        let flags = flags_by_ip.get(&ip).copied().unwrap_or(0);
        let is_tentative = flags & (IFA_F_TENTATIVE | IFA_F_OPTIMISTIC) == IFA_F_TENTATIVE;
        Some(HostAddress {
            ip,
            is_usable: interface.flags.contains(InterfaceFlags::IFF_UP) && !is_tentative,
            is_temporary: flags & (IFA_F_TEMPORARY | IFA_F_DEPRECATED) != 0,
            is_on_loopback: interface.flags.contains(InterfaceFlags::IFF_LOOPBACK),
        })
    });
    Ok(addresses.collect())
}

#[cfg(not(all(target_os = "linux", not(portable))))]
pub(crate) fn host_addresses() -> io::Result<Vec<HostAddress>> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Reads a line of `if_inet6`: the address, the interface's index, the prefix length, the scope and the flags, all in hex.
#[cfg(all(target_os = "linux", not(portable)))]
fn ipv6_flags(line: &str) -> Option<(IpAddr, u32)> {
    let mut fields = line.split_whitespace();
    let bits = u128::from_str_radix(fields.next()?, 16).ok()?;
    let flags = u32::from_str_radix(fields.nth(3)?, 16).ok()?;
    Some((std::net::Ipv6Addr::from_bits(bits).into(), flags))
}
