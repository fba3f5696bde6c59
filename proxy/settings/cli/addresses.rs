//! The addresses of listeners and brokers, as people type them.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::{TypedFlag, without_password};

/// The address of the admin port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AdminAddress {
    /// The port is closed.
    Off,
    /// At this address.
    At(SocketAddr),
}

impl AdminAddress {
    /// The address, if there is one.
    pub(crate) fn address(self) -> Option<SocketAddr> {
        match self {
            Self::Off => None,
            Self::At(address) => Some(address),
        }
    }
}

/// Where clients connect, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ListenAddress {
    /// Whether clients use TLS.
    pub uses_tls: bool,
    /// Whether clients use WebSocket.
    pub uses_websocket: bool,
    /// The address and the port.
    pub address: SocketAddr,
}

impl fmt::Display for ListenAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = self.address;
        match (self.uses_tls, self.uses_websocket) {
            (false, false) => address.fmt(f),
            (true, false) => write!(f, "tls://{address}"),
            (false, true) => write!(f, "ws://{address}"),
            (true, true) => write!(f, "wss://{address}"),
        }
    }
}

/// The schemes of listeners, and whether they use TLS and WebSocket.
const SCHEMES: [(&str, bool, bool); 4] = [
    ("tcp://", false, false),
    ("tls://", true, false),
    ("ws://", false, true),
    ("wss://", true, true),
];

/// A value for the listener with this address, or for all others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ForListener<T> {
    /// The listener; none is every listener without a value of its own.
    pub listener: Option<SocketAddr>,
    /// The value.
    pub value: T,
}

impl<T> ForListener<T> {
    /// Reads `VALUE` or `ADDR:PORT=VALUE`.
    pub(super) fn parse(
        text: &str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<Self, String> {
        let (listener, value) = match split_listener(text) {
            Some((listener, value)) => (Some(listener), value),
            None => (None, text),
        };
        let value = parse(value)?;
        Ok(Self { listener, value })
    }

    /// The values for a listener: its own, or else the common ones.
    pub(crate) fn of(all: &[Self], listener: SocketAddr) -> impl Iterator<Item = &T> {
        let has_own = all.iter().any(|it| it.listener == Some(listener));
        let chosen = has_own.then_some(listener);
        let values = all.iter().filter(move |it| it.listener == chosen);
        values.map(|it| &it.value)
    }
}

/// The two parts of `ADDR:PORT=VALUE`.
pub(super) fn split_listener(text: &str) -> Option<(SocketAddr, &str)> {
    let (listener, value) = text.split_once('=')?;
    Some((listen(listener).ok()?.address, value))
}

/// The address of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Upstream {
    /// A name or an address; an IPv6 address has no brackets here.
    pub host: String,
    /// The host, unless it is a name.
    ip: Option<IpAddr>,
    /// The TCP port; not 0.
    pub port: u16,
}

impl Upstream {
    pub(crate) fn new(host: String, port: u16) -> Self {
        let ip = host.parse().ok();
        Self { host, ip, port }
    }

    /// None if the host is a name, which needs a look-up.
    pub(crate) fn ip(&self) -> Option<IpAddr> {
        self.ip
    }
}

impl fmt::Display for Upstream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port, .. } = self;
        if host.contains(':') {
            write!(f, "[{host}]:{port}")
        } else {
            write!(f, "{host}:{port}")
        }
    }
}

pub(crate) fn listen(value: &str) -> Result<ListenAddress, String> {
    let value = &*value.to_ascii_lowercase();
    let (value, uses_tls, uses_websocket) = SCHEMES
        .into_iter()
        .find_map(|(scheme, tls, websocket)| Some((value.strip_prefix(scheme)?, tls, websocket)))
        .unwrap_or((value, false, false));
    let address = own_address(value).ok_or_else(|| {
        "expected an IP address and a port, such as 127.0.0.1:1883, 0.0.0.0:1883 or [::]:1883, \
         possibly after tcp://, tls://, ws:// or wss://"
            .to_owned()
    })?;
    Ok(ListenAddress {
        uses_tls,
        uses_websocket,
        address,
    })
}

pub(super) fn admin(value: &str) -> Result<AdminAddress, String> {
    match value {
        "off" => Ok(AdminAddress::Off),
        _ => own_address(value).map(AdminAddress::At).ok_or_else(|| {
            "expected off, or an IP address and a port, such as 127.0.0.1:9090".to_owned()
        }),
    }
}

/// An address of this machine. Without a host, it is all IPv4 addresses.
fn own_address(value: &str) -> Option<SocketAddr> {
    let (host, port) = value.rsplit_once(':')?;
    let host = match host {
        "" | "*" => "0.0.0.0",
        host if host.eq_ignore_ascii_case("localhost") => "127.0.0.1",
        host => host,
    };
    format!("{host}:{port}").parse().ok()
}

/// `HOST:PORT`, `:PORT` on this machine, or a URL. Credentials and vhost in a URL are ignored, because each
/// client sends its own.
pub(super) fn upstream(value: &str) -> Result<Upstream, String> {
    let parsed = match (value.split_once("://"), broker_scheme(value)) {
        (None, _) => host_and_port(value),
        (Some((_, rest)), Some((port, _))) => {
            let rest = rest.split_once('@').map_or(rest, |(_, rest)| rest);
            let (authority, path) = rest.split_once(['/', '?']).unwrap_or((rest, ""));
            // With an @ after the slash, it is not clear where a password ends.
            let authority = authority.rsplit('@').next();
            let authority = authority.filter(|it| !it.is_empty() && !path.contains('@'));
            authority.and_then(|it| {
                host_and_port(it).or_else(|| host_and_port(&format!("{it}:{}", port?)))
            })
        }
        (Some(_), None) => None,
    };
    parsed.ok_or_else(|| {
        "expected a host and a port, such as 127.0.0.1:1883, broker.example:1883 or [::1]:1883, or a URL \
         with mqtt://, mqtts://, amqp://, amqps://, tcp:// or tls://"
            .to_owned()
    })
}

fn host_and_port(value: &str) -> Option<Upstream> {
    let (name, port) = value.rsplit_once(':')?;
    let host = host(if name.is_empty() { "127.0.0.1" } else { name })?;
    let port = port.parse().ok().filter(|_| !port.starts_with('+'))?;
    Some(Upstream::new(host, port))
}

/// The default port of a broker's URL, and whether it uses TLS.
fn broker_scheme(url: &str) -> Option<(Option<u16>, bool)> {
    let (scheme, _) = url.split_once("://")?;
    let mut known = BROKER_SCHEMES.into_iter();
    known.find_map(|(name, port, tls)| scheme.eq_ignore_ascii_case(name).then_some((port, tls)))
}

pub(super) fn is_tls_url(url: &str) -> bool {
    broker_scheme(url).is_some_and(|(_, tls)| tls)
}

/// Adds `--upstream-tls` if the URLs of all brokers ask for TLS. If only some do, each broker needs a scheme, so that
/// none loses TLS by accident.
pub(super) fn imply_tls(typed: &mut Vec<TypedFlag>) -> Result<(), String> {
    const FLAG: &str = "--upstream-tls";
    let urls = typed.iter().filter(|it| it.flag == "--upstream");
    let urls = urls.filter_map(|it| it.value.as_deref());
    let (secure, plain): (Vec<_>, Vec<_>) = urls.partition(|url| is_tls_url(url));
    if secure.is_empty() || typed.iter().any(|it| it.flag == FLAG) {
        return Ok(());
    }

    if let Some(bare) = plain.iter().find(|url| !url.contains("://")) {
        let bare = without_password(bare);
        return Err(format!(
            "--upstream {bare:?}: expected a scheme, because another upstream has TLS: mqtts:// or amqps:// with TLS, \
             and mqtt:// or amqp:// without"
        ));
    }
    if !plain.is_empty() {
        return match typed.iter().find(|it| it.flag == "--original-destination") {
            Some(TypedFlag { flag, .. }) => Err(format!(
                "{flag} has no scheme: expected TLS with all brokers or with none"
            )),
            None => Ok(()),
        };
    }

    typed.push(TypedFlag {
        flag: FLAG,
        value: None,
        line: None,
    });
    Ok(())
}

/// A host: a name, an IPv4 address, or an IPv6 address without its brackets.
fn host(host: &str) -> Option<String> {
    if let Some(address) = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
    {
        let address: Ipv6Addr = address.parse().ok()?;
        return Some(address.to_string());
    }

    // RFC 1123 §2.1, plus the underscore that Docker Compose uses. A last label of digits is not
    // allowed, because some resolvers would read the name as an address.
    let label = |label: &str| {
        (1..=63).contains(&label.len())
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
    };

    let name = host.strip_suffix('.').unwrap_or(host);
    let last = name.rsplit('.').next().unwrap_or_default();
    let numeric = last.bytes().all(|byte| byte.is_ascii_digit());
    let good = if numeric {
        host.parse::<Ipv4Addr>().is_ok()
    } else {
        name.len() <= 253 && name.split('.').all(label)
    };
    good.then(|| host.to_owned())
}

/// The schemes of brokers, their default ports, and whether they use TLS.
const BROKER_SCHEMES: [(&str, Option<u16>, bool); 7] = [
    ("tcp", None, false),
    ("mqtt", Some(1883), false),
    ("amqp", Some(5672), false),
    ("tls", None, true),
    ("ssl", None, true),
    ("mqtts", Some(8883), true),
    ("amqps", Some(5671), true),
];
