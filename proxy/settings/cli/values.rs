//! Converts words to values. Each function handles one kind of value, and its error contains a valid
//! example.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use certs::{ClientAuth, Curves, MinVersion, UnknownCurve};
use gate::protocols::amqp10::Presettled;
use gate::protocols::mqtt::MessageSize;
use gate::protocols::{OnUnknown, ProtocolChoice};
use ipnet::IpNet;
use parsers::proxy_protocol::Version;
use policy::{AmqpSize, ByteSize, OnExcess, OnOversize, VhostSource};
use tokio_rustls::rustls::pki_types::ServerName;
use tracing::Level;

use super::ForListener;
pub(super) use super::addresses::{admin, listen, upstream};
use crate::services::quotas::LONGEST_DURATION;
use crate::services::telemetry::LogFormat;

/// A shell with completions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shell {
    /// `source <(sizegate --completions bash)`
    Bash,
    /// A file `_sizegate` in a folder of `$fpath`.
    Zsh,
    /// A file `sizegate.fish` in `~/.config/fish/completions`.
    Fish,
}

/// What a listener does while its broker is away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnBrokerDown {
    /// It accepts clients, which wait for the broker.
    Wait,
    /// It refuses TCP connections.
    Refuse,
}

impl OnBrokerDown {
    /// A client that is accepted in an outage may take its message for sent. Only Linux can close a port and keep it.
    pub(crate) const BEST: Self = if cfg!(target_os = "linux") {
        Self::Refuse
    } else {
        Self::Wait
    };
}

/// What a shutdown does with a connection that holds unacknowledged deliveries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DrainJobs {
    /// It ends at once, and the broker takes the jobs back.
    Return,
    /// It ends when it holds no job any more.
    Wait,
}

/// Defines a parser for each enum whose variants are typed as words.
macro_rules! choices {
    ($($parser:ident: $kind:ident { $($word:literal => $variant:ident),+ })+) => {$(
        pub(crate) fn $parser(word: &str) -> Result<$kind, String> {
            one_of(&[$(($word, $kind::$variant)),+], word)
        }
    )+};
}

choices! {
    on_unknown: OnUnknown { "close" => Close, "forward" => Forward }
    on_oversize: OnOversize { "reject" => Reject, "detach" => Detach, "close" => Close }
    on_excess: OnExcess { "delay" => Delay, "refuse" => Refuse }
    presettled: Presettled { "forward" => Forward, "unsettled" => Unsettled }
    mqtt_size: MessageSize { "packet" => Packet, "remaining-length" => RemainingLength, "payload" => Payload }
    amqp_size: AmqpSize { "message" => Message, "body" => Body }
    mqtt_vhost: VhostSource { "sni" => ServerName, "username" => UserName, "none" => Nowhere }
    log_level: Level { "error" => ERROR, "warn" => WARN, "info" => INFO, "debug" => DEBUG, "trace" => TRACE }
    log_format: LogFormat { "text" => Text, "json" => Json }
    tls_min_version: MinVersion { "1.2" => Tls12, "1.3" => Tls13 }
    tls_client_auth: ClientAuth { "required" => Required, "optional" => Optional }
    on_broker_down: OnBrokerDown { "wait" => Wait, "refuse" => Refuse }
    drain_jobs: DrainJobs { "return" => Return, "wait" => Wait }
    shell: Shell { "bash" => Bash, "zsh" => Zsh, "fish" => Fish }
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

/// A number of bytes.
pub(super) fn size(value: &str) -> Result<ByteSize, String> {
    value
        .parse()
        .map_err(|error: policy::SizeError| format!("expected a size in bytes; {error}"))
}

pub(super) fn size_or_auto(value: &str) -> Result<Option<ByteSize>, String> {
    (value != "auto").then(|| size(value)).transpose()
}

pub(super) fn control_size(value: &str) -> Result<ByteSize, String> {
    Ok(size_or_auto(value)?.unwrap_or(AUTO_CONTROL_SIZE))
}

/// The least that `--max-control-size auto` allows.
pub(super) const AUTO_CONTROL_SIZE: ByteSize = ByteSize(128 << 10);

/// The size of a TLS record.
pub(super) fn record_size(value: &str) -> Result<usize, String> {
    match size(value)?.0 {
        size @ 64..=16_384 => Ok(size as usize),
        _ => Err("expected a size from 64 to 16Ki, such as 512".to_owned()),
    }
}

pub(super) fn tls_curves(value: &str) -> Result<Curves, String> {
    value
        .parse()
        .map_err(|error: UnknownCurve| error.to_string())
}

pub(super) fn proxies(value: &str) -> Result<ForListener<IpNet>, String> {
    ForListener::parse(value, network)
}

pub(super) fn client_ca(value: &str) -> Result<ForListener<PathBuf>, String> {
    ForListener::parse(value, file)
}

/// A file name. Errors are found when the file is read.
pub(super) fn file(value: &str) -> Result<PathBuf, String> {
    if value.is_empty() {
        return Err("expected a file, such as /etc/sizegate/tls.crt".to_owned());
    }
    Ok(value.into())
}

/// The name of a folder. Errors are found when the folder is used.
pub(super) fn folder(value: &str) -> Result<PathBuf, String> {
    // A missing folder stops no start, so a URL would reach the log with its password.
    if value.is_empty() || value.contains("://") {
        return Err("expected a folder, such as /var/lib/sizegate".to_owned());
    }
    Ok(value.into())
}

/// A host name as a certificate contains it: an IP address, or a name without a final dot.
pub(crate) fn server_name(host: &str) -> Option<ServerName<'static>> {
    let host = host.strip_suffix('.').unwrap_or(host);
    ServerName::try_from(host.to_owned()).ok()
}

pub(super) fn upstream_tls_name(value: &str) -> Result<ServerName<'static>, String> {
    server_name(value)
        .ok_or_else(|| "expected a name or an address, such as broker.example".to_owned())
}

/// A user name. An empty name, as from an unset variable, is an error, because it would protect no user.
pub(super) fn user(text: &str) -> Result<String, String> {
    match text {
        "" => Err("expected a user name, such as guest".to_owned()),
        name => Ok(name.to_owned()),
    }
}

/// An origin as browsers send it: without the default port (RFC 6454 §6.1).
pub(super) fn origin(value: &str) -> Result<String, String> {
    let value = value.to_ascii_lowercase();
    // Pages in files, and some apps.
    if value == "null" || value == "file://" {
        return Ok(value);
    }
    let port = if value.starts_with("https:") {
        ":443"
    } else {
        ":80"
    };
    // Apps have their own schemes, such as capacitor://localhost.
    value
        .split_once("://")
        .filter(|(scheme, _)| !["", "*", "ws", "wss"].contains(scheme))
        .filter(|(_, host)| !host.is_empty() && !host.contains(['/', '*']))
        .map(|_| value.strip_suffix(port).unwrap_or(&value).to_owned())
        .ok_or_else(|| {
            "expected an origin without a path or wildcards, such as https://dashboard.example"
                .to_owned()
        })
}

/// What to write instead of a duration such as `1M`.
pub(crate) fn ambiguous_month(value: &str) -> Option<String> {
    value
        .split(|c: char| !c.is_alphabetic())
        .find(|&unit| unit == "M")?;
    let [minutes, months] = ["m", "month"].map(|unit| value.replace('M', unit));
    Some(format!(
        "M means months; write {minutes} for minutes or {months} for months"
    ))
}

pub(crate) fn duration(value: &str) -> Result<Duration, String> {
    match humantime::parse_duration(value) {
        Ok(duration) if duration <= LONGEST_DURATION => Ok(duration),
        Ok(_) => Err(match ambiguous_month(value) {
            Some(hint) => format!("expected at most 365days; {hint}"),
            None => "expected at most 365days, such as 10s".to_owned(),
        }),
        Err(_) => Err("expected a duration with a unit, such as 500ms, 10s or 2m".to_owned()),
    }
}

/// The idle time of TCP keepalive. Linux counts it in whole seconds, up to 32,767.
pub(super) fn keepalive(value: &str) -> Result<Duration, String> {
    let idle = duration(value)?;
    match idle.as_secs() {
        1..=32_767 => Ok(idle),
        _ => Err("expected a duration from 1s to 9h, such as 60s".to_owned()),
    }
}

pub(super) fn count(value: &str) -> Result<usize, String> {
    value
        .parse()
        .ok()
        .filter(|_| !value.starts_with('+'))
        .ok_or_else(|| "expected a whole number, such as 4 or 1000".to_owned())
}
