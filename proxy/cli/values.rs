//! Converts words to values. Each function handles one kind of value, and its error contains a valid
//! example.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use certs::MinVersion;
use gate::policy;
use gate::policy::{ByteSize, OnOversize};
use gate::protocols::amqp10::Presettled;
use gate::protocols::mqtt::{MessageSize, VhostSource};
use gate::protocols::{OnUnknown, ProtocolChoice};
use ipnet::IpNet;
use parsers::proxy_protocol::Version;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::telemetry::LogFormat;

/// The address of the admin port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdminAddress {
    /// The port is closed.
    Off,
    /// At this address.
    At(SocketAddr),
}

impl AdminAddress {
    /// The default: reachable only from this machine.
    pub(super) const DEFAULT: Self =
        Self::At(SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 9090));

    /// The address, if there is one.
    pub fn address(self) -> Option<SocketAddr> {
        match self {
            Self::Off => None,
            Self::At(address) => Some(address),
        }
    }
}

/// Where clients connect, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListenAddress {
    /// Whether clients use TLS.
    pub uses_tls: bool,
    /// Whether clients use WebSocket.
    pub uses_websocket: bool,
    /// The address and the port.
    pub address: SocketAddr,
}

impl fmt::Display for ListenAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            uses_tls,
            uses_websocket,
            address,
        } = self;
        let scheme = SCHEMES
            .iter()
            .find(|scheme| (scheme.1, scheme.2) == (*uses_tls, *uses_websocket));
        match scheme {
            Some((scheme, _, _)) if *uses_tls || *uses_websocket => write!(f, "{scheme}{address}"),
            _ => address.fmt(f),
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
pub struct ForListener<T> {
    /// The listener; none is every listener without a value of its own.
    pub listener: Option<SocketAddr>,
    /// The value.
    pub value: T,
}

impl<T> ForListener<T> {
    /// Reads `VALUE` or `ADDR:PORT=VALUE`.
    fn parse(text: &str, parse: impl Fn(&str) -> Result<T, String>) -> Result<Self, String> {
        let listener = text
            .split_once('=')
            .and_then(|(listener, value)| Some((listen(listener).ok()?.address, value)));
        let (listener, value) = match listener {
            Some((listener, value)) => (Some(listener), value),
            None => (None, text),
        };
        let value = parse(value)?;
        Ok(Self { listener, value })
    }

    /// The values for a listener: its own, or else the common ones.
    pub fn of(all: &[Self], listener: SocketAddr) -> impl Iterator<Item = &T> {
        let has_own = all.iter().any(|it| it.listener == Some(listener));
        let chosen = Some(listener).filter(|_| has_own);
        let values = all.iter().filter(move |it| it.listener == chosen);
        values.map(|it| &it.value)
    }
}

/// A shell with completions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shell {
    /// `source <(sizegate --completions bash)`
    Bash,
    /// A file `_sizegate` in a folder of `$fpath`.
    Zsh,
    /// A file `sizegate.fish` in `~/.config/fish/completions`.
    Fish,
}

/// The address of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upstream {
    /// A name or an address; an IPv6 address has no brackets here.
    pub host: String,
    /// The TCP port; not 0.
    pub port: u16,
}

impl fmt::Display for Upstream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') {
            write!(f, "[{host}]:{port}")
        } else {
            write!(f, "{host}:{port}")
        }
    }
}

/// The value of one of these words.
fn one_of<T: Copy>(words: &[(&str, T)], word: &str) -> Result<T, String> {
    let found = words.iter().find(|(other, _)| *other == word);
    let value = found.map(|(_, value)| *value);
    value.ok_or_else(|| expected(words.iter().map(|(word, _)| *word)))
}

fn expected<'a>(words: impl Iterator<Item = &'a str>) -> String {
    let words: Vec<&str> = words.collect();
    let (last, rest) = words.split_last().unwrap_or((&"", &[]));
    format!("expected {} or {last}", rest.join(", "))
}

pub(super) fn protocol(value: &str) -> Result<ProtocolChoice, String> {
    let found = ProtocolChoice::all().find(|choice| choice.name() == value);
    found.ok_or_else(|| expected(ProtocolChoice::all().map(ProtocolChoice::name)))
}

pub(super) fn on_unknown(word: &str) -> Result<OnUnknown, String> {
    one_of(
        &[("close", OnUnknown::Close), ("forward", OnUnknown::Forward)],
        word,
    )
}

pub(super) fn on_oversize(word: &str) -> Result<OnOversize, String> {
    one_of(
        &[
            ("reject", OnOversize::Reject),
            ("detach", OnOversize::Detach),
            ("close", OnOversize::Close),
        ],
        word,
    )
}

pub(super) fn presettled(word: &str) -> Result<Presettled, String> {
    one_of(
        &[
            ("forward", Presettled::Forward),
            ("unsettled", Presettled::Unsettled),
        ],
        word,
    )
}

pub(super) fn mqtt_size(word: &str) -> Result<MessageSize, String> {
    one_of(
        &[
            ("packet", MessageSize::Packet),
            ("remaining-length", MessageSize::RemainingLength),
            ("payload", MessageSize::Payload),
        ],
        word,
    )
}

pub(super) fn mqtt_vhost(word: &str) -> Result<VhostSource, String> {
    one_of(
        &[
            ("sni", VhostSource::ServerName),
            ("username", VhostSource::UserName),
            ("none", VhostSource::Nowhere),
        ],
        word,
    )
}

pub(super) fn send_proxy_protocol(word: &str) -> Result<Option<Version>, String> {
    one_of(
        &[
            ("none", None),
            ("v1", Some(Version::V1)),
            ("v2", Some(Version::V2)),
        ],
        word,
    )
}

/// A network of clients. An IPv4-mapped IPv6 address becomes IPv4.
pub(super) fn network(value: &str) -> Result<IpNet, String> {
    let network = policy::network(value)
        .map_err(|fault| format!("expected a network, such as 10.8.0.0/16; {fault}"))?;
    match network.addr() {
        IpAddr::V6(ip) if ip.to_ipv4_mapped().is_some() => {
            Err("expected an IPv4 network, such as 10.8.0.0/16".to_owned())
        }
        _ => Ok(network),
    }
}

/// A number of bytes, as a Kubernetes quantity.
pub(super) fn size(value: &str) -> Result<ByteSize, String> {
    value
        .parse()
        .map_err(|error: policy::SizeError| format!("expected a size in bytes; {error}"))
}

pub(super) fn size_or_auto(value: &str) -> Result<Option<ByteSize>, String> {
    (value != "auto").then(|| size(value)).transpose()
}

pub(super) fn log_level(word: &str) -> Result<tracing::Level, String> {
    one_of(
        &[
            ("error", tracing::Level::ERROR),
            ("warn", tracing::Level::WARN),
            ("info", tracing::Level::INFO),
            ("debug", tracing::Level::DEBUG),
            ("trace", tracing::Level::TRACE),
        ],
        word,
    )
}

pub(super) fn log_format(word: &str) -> Result<LogFormat, String> {
    one_of(
        &[("text", LogFormat::Text), ("json", LogFormat::Json)],
        word,
    )
}

pub(super) fn tls_min_version(word: &str) -> Result<MinVersion, String> {
    one_of(
        &[("1.2", MinVersion::Tls12), ("1.3", MinVersion::Tls13)],
        word,
    )
}

pub(super) fn shell(word: &str) -> Result<Shell, String> {
    one_of(
        &[
            ("bash", Shell::Bash),
            ("zsh", Shell::Zsh),
            ("fish", Shell::Fish),
        ],
        word,
    )
}

/// A file name. Errors are found when the file is read.
pub(super) fn proxies(value: &str) -> Result<ForListener<IpNet>, String> {
    ForListener::parse(value, network)
}

pub(super) fn client_ca(value: &str) -> Result<ForListener<PathBuf>, String> {
    ForListener::parse(value, file)
}

pub(super) fn file(value: &str) -> Result<PathBuf, String> {
    if value.is_empty() {
        return Err("expected a file, such as /etc/sizegate/tls.crt".to_owned());
    }
    Ok(value.into())
}

/// A host name as a certificate contains it: an IP address, or a name without a final dot.
pub fn server_name(host: &str) -> Option<ServerName<'static>> {
    let host = host.strip_suffix('.').unwrap_or(host);
    ServerName::try_from(host.to_owned()).ok()
}

pub(super) fn upstream_tls_name(value: &str) -> Result<ServerName<'static>, String> {
    server_name(value)
        .ok_or_else(|| "expected a name or an address, such as broker.example".to_owned())
}

pub(super) fn listen(value: &str) -> Result<ListenAddress, String> {
    let (value, uses_tls, uses_websocket) = SCHEMES
        .into_iter()
        .find_map(|(scheme, tls, websocket)| Some((value.strip_prefix(scheme)?, tls, websocket)))
        .unwrap_or((value, false, false));
    let address = value.parse().map_err(|_| {
        "expected an IP address and a port, such as 127.0.0.1:1884, 0.0.0.0:1884 or [::]:1884, \
         possibly after tcp://, tls://, ws:// or wss://"
            .to_owned()
    })?;
    Ok(ListenAddress {
        uses_tls,
        uses_websocket,
        address,
    })
}

/// A user name. An empty one, as from an unset variable, would protect nobody.
pub(super) fn user(text: &str) -> Result<String, String> {
    match text {
        "" => Err("expected a user name, such as guest".to_owned()),
        name => Ok(name.to_owned()),
    }
}

/// An origin as browsers send it: without the default port (RFC 6454 §6.1).
pub(super) fn origin(value: &str) -> Result<String, String> {
    let value = value.to_ascii_lowercase();
    let host = [("http://", ":80"), ("https://", ":443")]
        .iter()
        .find_map(|(scheme, port)| Some((value.strip_prefix(scheme)?, port)));
    host.filter(|(host, _)| !host.is_empty() && !host.contains(['/', '*']))
        .map(|(_, port)| value.strip_suffix(port).unwrap_or(&value).to_owned())
        .ok_or_else(|| {
            "expected an origin without a path or wildcards, such as https://dashboard.example"
                .to_owned()
        })
}

pub(super) fn admin(value: &str) -> Result<AdminAddress, String> {
    match value {
        "off" => Ok(AdminAddress::Off),
        _ => value.parse().map(AdminAddress::At).map_err(|_| {
            "expected off, or an IP address and a port, such as 127.0.0.1:9090".to_owned()
        }),
    }
}

pub(super) fn upstream(value: &str) -> Result<Upstream, String> {
    value
        .rsplit_once(':')
        .and_then(|(host, port)| {
            Some(Upstream {
                host: self::host(host)?,
                port: port.parse().ok().filter(|_| !port.starts_with('+'))?,
            })
        })
        .ok_or_else(|| {
            "expected a host and a port, such as 127.0.0.1:1883, broker.example:1883 or \
             [::1]:1883"
                .to_owned()
        })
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

pub(super) fn duration(value: &str) -> Result<Duration, String> {
    match humantime::parse_duration(value) {
        Ok(duration) if duration <= LONGEST => Ok(duration),
        Ok(_) => Err("expected at most 365days, such as 10s".to_owned()),
        Err(_) => Err("expected a duration with a unit, such as 500ms, 10s or 2m".to_owned()),
    }
}

pub(super) fn count(value: &str) -> Result<usize, String> {
    value
        .parse()
        .ok()
        .filter(|_| !value.starts_with('+'))
        .ok_or_else(|| "expected a whole number, such as 4 or 1000".to_owned())
}

/// Practically forever, and still small enough to be added to any clock.
const LONGEST: Duration = Duration::from_secs(365 * 24 * 60 * 60);
