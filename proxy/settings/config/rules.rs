//! Rules for the values of flags.
//!
//! They find configurations that would start but not work as intended: a limit that refuses every message, a proxy
//! that connects to itself, or a client without any time to identify itself.

use std::fmt::Display;
use std::net::SocketAddr;
use std::time::Duration;

use policy::ByteSize;

use super::Problem;
use super::listener::listeners;
use crate::settings::cli::{
    AdminAddress, CommandLine, Flags, ON_BROKER_DOWN, OnBrokerDown, Upstream,
};

/// All violations of rules between flags.
pub(super) fn violations(line: &CommandLine) -> Vec<Problem> {
    let flags = &line.flags;
    let mut problems = Vec::new();
    problems.extend(unsupported_flags(flags));
    problems.extend(upstream_count(flags));
    problems.extend(upstream_ports(flags));
    problems.extend(conflicting_listeners(flags));
    problems.extend(loops(line));
    problems.extend(taken("--admin", flags.admin, flags));
    problems.extend(taken("--live", flags.live, flags));
    problems.extend(unused_websocket_flags(flags));
    problems.extend(unknown_listeners(line));
    problems.extend(repeated_cas(flags));
    problems.extend(unclosable_ports(flags));
    problems
}

/// All values that are out of range by themselves.
pub(super) fn out_of_range(line: &CommandLine) -> Vec<Problem> {
    let flags = &line.flags;
    let mut problems = Vec::new();
    let mut refuse = |flag, value: &dyn Display, expected: &str| {
        let number = line.lines_of(flag).next().flatten();
        problems.push(Problem::new(flag, value, expected).at(line, number));
    };

    let least = ByteSize::LEAST_LIMIT;
    for (flag, limit) in [
        ("--max-message-size", flags.max_message_size),
        ("--max-receive-size", flags.max_receive_size),
    ] {
        // A limit below the smallest sensible message would refuse everything.
        if (1..least.0).contains(&limit.0) {
            let expected = format!("0 for no limit, or at least {least} bytes, such as 1Mi");
            refuse(flag, &limit, &expected);
        }
    }
    if flags.max_control_size.0 < SMALLEST_CONTROL {
        let expected = format!("at least {SMALLEST_CONTROL} bytes, such as 128Ki");
        refuse("--max-control-size", &flags.max_control_size, &expected);
    }

    // A timeout of 0 would end every connection. `--linger` and `--drain-timeout` may be 0.
    if flags.handshake_timeout.is_zero() {
        refuse("--handshake-timeout", &"0s", "more than 0s, such as 10s");
    }
    if flags.connect_timeout.is_zero() {
        refuse("--connect-timeout", &"0s", "more than 0s, such as 10s");
    }

    if !(1..=MOST_THREADS).contains(&flags.threads) {
        refuse("--threads", &flags.threads, &format!("1 to {MOST_THREADS}"));
    }
    if !flags.reload_interval.is_zero() && flags.reload_interval < SHORTEST_INTERVAL {
        let interval = humantime::format_duration(flags.reload_interval);
        let expected = "0s to reload only after SIGHUP, or at least 100ms, such as 1m";
        refuse("--reload-interval", &interval, expected);
    }

    problems
}

/// Only the Linux kernel remembers the original destination of a redirected client.
fn unsupported_flags(flags: &Flags) -> Option<Problem> {
    let remembers = cfg!(all(target_os = "linux", not(portable)));
    (flags.original_destination && !remembers).then_some(Problem::System {
        flag: "--original-destination",
        instead: "--upstream HOST:PORT",
    })
}

/// Only Linux lets a socket stop listening and keep its port.
fn unclosable_ports(flags: &Flags) -> Option<Problem> {
    let refuses = flags.on_broker_down == OnBrokerDown::Refuse;
    (refuses && !cfg!(target_os = "linux")).then_some(Problem::System {
        flag: ON_BROKER_DOWN,
        instead: "the route /brokerz of the admin port",
    })
}

fn upstream_count(flags: &Flags) -> Option<Problem> {
    let (listeners, upstreams) = (flags.listen.len(), flags.upstream.len());
    let typed: Vec<String> = flags.upstream.iter().map(Upstream::to_string).collect();
    let expected = match (listeners, flags.original_destination) {
        (_, true) if upstreams < listeners => return None,
        (_, true) => "none for the listeners that use --original-destination".to_owned(),
        _ if upstreams == 1 || upstreams == listeners => return None,
        (1, _) => format!("one --upstream for one --listen, not {upstreams}"),
        _ => format!("one for all, or one for each of the {listeners} --listen, not {upstreams}"),
    };
    Some(Problem::new("--upstream", typed.join(" "), expected))
}

fn upstream_ports(flags: &Flags) -> impl Iterator<Item = Problem> {
    let portless = flags.upstream.iter().filter(|upstream| upstream.port == 0);
    portless.map(|it| Problem::new("--upstream", it, "a port from 1 to 65535, such as 1883"))
}

fn conflicting_listeners(flags: &Flags) -> impl Iterator<Item = Problem> {
    flags.listen.iter().enumerate().filter_map(|(at, &listen)| {
        let mut before = flags.listen.iter().take(at);
        // Beside a listener for IPv4 on its port, `[::]` takes only IPv6.
        let other = before.find(|other| {
            other.address.is_ipv4() == listen.address.is_ipv4()
                && overlap(listen.address, other.address)
        })?;
        let expected = format!("an address that --listen {other} does not use");
        Some(Problem::new("--listen", listen, expected))
    })
}

fn loops(line: &CommandLine) -> impl Iterator<Item = Problem> {
    listeners(line).into_iter().filter_map(|listener| {
        let listen = listener.listen.address;
        let upstream = listener.destination.upstream()?;
        let expected =
            format!("the address of the broker, not of sizegate itself (--listen {listen})");
        leads_to(upstream, listen).then(|| Problem::new("--upstream", upstream, expected))
    })
}

/// An address for operators that is already used.
fn taken(flag: &'static str, address: AdminAddress, flags: &Flags) -> Vec<Problem> {
    let AdminAddress::At(address) = address else {
        return Vec::new();
    };
    let listen = flags.listen.iter().find(|it| overlap(address, it.address));
    let upstream = flags.upstream.iter().find(|it| leads_to(it, address));
    let admin = match flags.admin {
        AdminAddress::At(admin) if flag != "--admin" && overlap(address, admin) => Some(admin),
        _ => None,
    };
    let users = [
        listen.map(|listen| format!("--listen {listen}")),
        upstream.map(|upstream| format!("--upstream {upstream}")),
        admin.map(|admin| format!("--admin {admin}")),
    ];
    Vec::from_iter(users.into_iter().flatten().map(|user| {
        let expected = format!("off, or an address that {user} does not use");
        Problem::new(flag, address, expected)
    }))
}

/// A flag for one listener needs this listener.
fn unknown_listeners(line: &CommandLine) -> impl Iterator<Item = Problem> {
    line.prefixes().filter_map(|(flag, listener)| {
        let (all, needs_tls) = (&line.flags.listen, flag.starts_with("--tls-"));
        let mut usable = all.iter().filter(|it| it.uses_tls || !needs_tls);
        if usable.any(|it| it.address == listener) {
            return None;
        }
        let existing = match &all[..] {
            [] => "there is no --listen".to_owned(),
            _ => format!(
                "the listeners are {}",
                Vec::from_iter(all.iter().map(ToString::to_string)).join(", ")
            ),
        };
        let kind = if needs_tls {
            "tls:// or wss:// listener"
        } else {
            "listener"
        };
        let expected = format!("the address of a {kind} before the equals sign; {existing}");
        Some(Problem::new(flag, listener, expected))
    })
}

/// The CAs for a listener are in one file.
fn repeated_cas(flags: &Flags) -> Option<Problem> {
    let cas = &flags.tls_client_ca;
    let repeated = cas.iter().enumerate().find(|(at, ca)| {
        let mut before = cas.iter().take(*at);
        before.any(|other| other.listener == ca.listener)
    });
    let expected = "one file for each listener, which may contain several CAs";
    repeated.map(|(_, ca)| Problem::new("--tls-client-ca", ca.value.display(), expected))
}

/// Origins and HTTP proxies have no effect without WebSocket.
fn unused_websocket_flags(flags: &Flags) -> Option<Problem> {
    let is_used = flags.listen.iter().any(|it| it.uses_websocket);
    let (origin, proxy) = (&flags.websocket_origin, &flags.forwarded_for_from);
    let origin = origin.first().map(|it| ("--websocket-origin", it.clone()));
    let proxy = proxy
        .first()
        .map(|it| ("--forwarded-for-from", it.to_string()));
    let (flag, value) = origin.or(proxy).filter(|_| !is_used)?;
    let expected = "a ws:// or wss:// listener as well, such as --listen ws://0.0.0.0:8083";
    Some(Problem::new(flag, value, expected))
}

/// Whether two listeners conflict: `0.0.0.0` includes all IPv4 addresses, and `[::]` all addresses.
fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let includes = |one: SocketAddr, other: SocketAddr| {
        one.ip().is_unspecified() && (one.is_ipv6() || other.is_ipv4())
    };
    let same_ip = one.ip() == other.ip() || includes(one, other) || includes(other, one);
    one.port() == other.port() && one.port() != 0 && same_ip
}

/// Whether a connection to `upstream` certainly reaches `listen`. Names are not resolved, and the
/// addresses of this machine are not looked up.
fn leads_to(upstream: &Upstream, listen: SocketAddr) -> bool {
    let here = match upstream.ip() {
        // A connection to the wildcard address reaches this machine.
        Some(ip) if ip.is_unspecified() || ip.is_loopback() => {
            listen.ip() == ip
                || listen.ip().is_unspecified()
                || (ip.is_unspecified() && listen.ip().is_loopback())
        }
        Some(ip) => listen.ip() == ip,
        None => {
            upstream.host.eq_ignore_ascii_case("localhost")
                && (listen.ip().is_loopback() || listen.ip().is_unspecified())
        }
    };
    here && upstream.port == listen.port()
}

/// Enough for a CONNECT with client id, user name and password.
const SMALLEST_CONTROL: u64 = 512;
/// More than any machine has cores.
const MOST_THREADS: usize = 1024;
/// A shorter interval would keep the disk busy.
const SHORTEST_INTERVAL: Duration = Duration::from_millis(100);
