//! The command line.
//!
//! [`Args`] defines each flag once: its type, its default, and a help line with its topic, its meaning
//! and its default in words. Tests compare the help text, the README and `--check` with this
//! definition. This module only converts words to typed values. [`crate::config`] checks whether the
//! values fit together.
//!
//! A new flag needs a field in [`Args`], and a line in [`crate::config`] that uses it.

mod argv;
mod earlier;
mod flags;
mod limits_file;
mod shell;
mod stop;
mod values;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use argh::{ArgsInfo, FromArgs};
use certs::MinVersion;
use gate::policy::{ByteSize, OnOversize};
use gate::protocols::amqp10::Presettled;
use gate::protocols::mqtt::{MessageSize, VhostSource};
use gate::protocols::{OnUnknown, ProtocolChoice};
use ipnet::IpNet;
use parsers::proxy_protocol::Version;
use tokio_rustls::rustls::pki_types::ServerName;

pub use argv::TypedFlag;
pub use flags::{Flag, flags, in_effect, typed_flags};
pub use limits_file::with_limits_file;
pub use stop::{EarlyExit, FAILED, OutputStream};
pub use values::{AdminAddress, ForListener, ListenAddress, Shell, Upstream, server_name};

pub use crate::deprecated::cli::*;
use crate::telemetry::LogFormat;

/// A transparent proxy that keeps oversized messages away from a broker.
#[derive(Clone, Debug, PartialEq, Eq, FromArgs, ArgsInfo)]
#[argh(help_triggers("--help"))]
pub struct Args {
    /// connections: where clients connect, and how: by tcp:// (the default), tls://, ws:// or wss://;
    /// port 0 picks a free one. Repeatable, required
    #[argh(option, arg_name = "[SCHEME://]ADDR:PORT", from_str_fn(values::listen))]
    pub listen: Vec<ListenAddress>,

    /// connections: the broker: one for all listeners, or one for each listener in the same order.
    /// Repeatable; without --original-destination, required
    #[argh(option, arg_name = "HOST:PORT", from_str_fn(values::upstream))]
    pub upstream: Vec<Upstream>,

    /// connections: for listeners without an --upstream: connect each client to the destination it had
    /// before the packet filter redirected it
    #[argh(switch)]
    pub original_destination: bool,

    /// connections: the protocols that clients may speak; auto detects the protocol by the first bytes
    /// [default: auto]
    #[argh(
        option,
        arg_name = "auto|amqp10|amqp091|mqtt",
        default = "ProtocolChoice::Auto",
        from_str_fn(values::protocol)
    )]
    pub protocol: ProtocolChoice,

    /// connections: what to do with a client whose first bytes belong to none of these protocols
    /// [default: close]
    #[argh(
        option,
        arg_name = "close|forward",
        default = "OnUnknown::Close",
        from_str_fn(values::on_unknown)
    )]
    pub on_unknown: OnUnknown,

    /// connections: the maximum number of connected clients. Above it, a new client replaces the oldest
    /// one that has not identified itself, or is rejected. 0 is no maximum [default: 0]
    #[argh(option, arg_name = "N", default = "0", from_str_fn(values::count))]
    pub max_connections: usize,

    /// connections: clients from this network must send a PROXY header, version 1 or 2; all other
    /// clients must not. A listener before the network limits the flag to this listener. Repeatable
    #[argh(option, arg_name = "[ADDR:PORT=]CIDR", from_str_fn(values::proxies))]
    pub proxy_protocol_from: Vec<ForListener<IpNet>>,

    /// connections: the version of the PROXY header that sends the client's address to the broker
    /// [default: none]
    #[argh(
        option,
        arg_name = "none|v1|v2",
        default = "None",
        from_str_fn(values::send_proxy_protocol)
    )]
    pub send_proxy_protocol: Option<Version>,

    /// connections: pages of this origin may connect by WebSocket; without it, all pages may.
    /// Repeatable
    #[argh(option, arg_name = "ORIGIN", from_str_fn(values::origin))]
    pub websocket_origin: Vec<String>,

    /// connections: a user that may only log in from a loopback address, such as RabbitMQ's guest. All other
    /// clients must then log in with a readable user name. Repeatable
    #[argh(option, arg_name = "NAME", from_str_fn(values::user))]
    pub local_user: Vec<String>,

    /// limits: the largest message that a client may send, inclusive; 0 is no limit [default: 0]
    #[argh(
        option,
        arg_name = "SIZE",
        default = "MAX_MESSAGE_SIZE",
        from_str_fn(values::size)
    )]
    pub max_message_size: ByteSize,

    /// limits: the largest message that a client may receive, inclusive; 0 is no limit [default: 0]
    #[argh(
        option,
        arg_name = "SIZE",
        default = "MAX_RECEIVE_SIZE",
        from_str_fn(values::size)
    )]
    pub max_receive_size: ByteSize,

    /// limits: a limit for messages from certain clients or to certain addresses:
    /// SELECTOR[,SELECTOR...]=SIZE. Repeatable
    #[argh(option, arg_name = "RULE")]
    pub limit: Vec<String>,

    /// limits: the same for messages that clients receive. Repeatable
    #[argh(option, arg_name = "RULE")]
    pub receive_limit: Vec<String>,

    /// limits: the users in a group, for rules: VHOST/NAME=USER[,USER...]. Repeatable
    #[argh(option, arg_name = "GROUP")]
    pub group: Vec<String>,

    /// limits: where to find the vhost of an MQTT client: in the server name of TLS, before the colon
    /// of the user name, or nowhere [default: sni]
    #[argh(
        option,
        arg_name = "sni|username|none",
        default = "VhostSource::ServerName",
        from_str_fn(values::mqtt_vhost)
    )]
    pub mqtt_vhost: VhostSource,

    /// limits: the largest packet that is not a message (CONNECT, SUBSCRIBE and the like)
    /// [default: 128Ki]
    #[argh(
        option,
        arg_name = "SIZE",
        default = "MAX_CONTROL_SIZE",
        from_str_fn(values::size)
    )]
    pub max_control_size: ByteSize,

    /// limits: which bytes of an MQTT PUBLISH count as its size [default: packet]
    #[argh(
        option,
        arg_name = "packet|remaining-length|payload",
        default = "MessageSize::Packet",
        from_str_fn(values::mqtt_size)
    )]
    pub mqtt_size: MessageSize,

    /// refusals: what to do with a message over its limit: reject only the message, close its link or
    /// channel, or close the connection [default: reject]
    #[argh(
        option,
        arg_name = "reject|detach|close",
        default = "OnOversize::Reject",
        from_str_fn(values::on_oversize)
    )]
    pub on_oversize: OnOversize,

    /// refusals: how to forward AMQP 1.0 messages that clients send settled: unchanged, or unsettled,
    /// so that the client sends no faster than the broker settles [default: forward]
    #[argh(
        option,
        arg_name = "forward|unsettled",
        default = "Presettled::Forward",
        from_str_fn(values::presettled)
    )]
    pub presettled: Presettled,

    /// refusals: forward everything, and only count and log what would have been refused
    #[argh(switch)]
    pub dry_run: bool,

    /// refusals: do not advertise limits to clients
    #[argh(switch)]
    pub no_advertise: bool,

    /// timeouts: the time from accepting a client to its CONNECT, without the wait for the broker
    /// [default: 10s]
    #[argh(
        option,
        arg_name = "DURATION",
        default = "HANDSHAKE_TIMEOUT",
        from_str_fn(values::duration)
    )]
    pub handshake_timeout: Duration,

    /// timeouts: how long a client waits while its broker is unreachable [default: 4s]
    #[argh(
        option,
        arg_name = "DURATION",
        default = "CONNECT_TIMEOUT",
        from_str_fn(values::duration)
    )]
    pub connect_timeout: Duration,

    /// timeouts: how long peers may take to close a connection that sizegate ends; 0s does not wait
    /// [default: 5s]
    #[argh(
        option,
        arg_name = "DURATION",
        default = "LINGER",
        from_str_fn(values::duration)
    )]
    pub linger: Duration,

    /// timeouts: the time after SIGTERM over which connections are closed one after the other; 0s
    /// closes all at once [default: 25s]
    #[argh(
        option,
        arg_name = "DURATION",
        default = "DRAIN_TIMEOUT",
        from_str_fn(values::duration)
    )]
    pub drain_timeout: Duration,

    /// TLS: the certificate for clients of tls:// and wss:// listeners, followed by those of its issuers
    /// (PEM). If no listener has a scheme, all serve TLS
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    pub tls_cert: Option<PathBuf>,

    /// TLS: the private key of --tls-cert (PEM)
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    pub tls_key: Option<PathBuf>,

    /// TLS: the CAs for client certificates (PEM); each client must then present a certificate. A
    /// listener before the file limits the flag to this listener. Repeatable
    #[argh(option, arg_name = "[ADDR:PORT=]FILE", from_str_fn(values::client_ca))]
    pub tls_client_ca: Vec<ForListener<PathBuf>>,

    /// TLS: the oldest TLS version that clients may use [default: 1.2]
    #[argh(
        option,
        arg_name = "1.2|1.3",
        default = "MinVersion::Tls12",
        from_str_fn(values::tls_min_version)
    )]
    pub tls_min_version: MinVersion,

    /// TLS: use TLS with the broker
    #[argh(switch)]
    pub upstream_tls: bool,

    /// TLS: the CAs for the broker's certificate (PEM); by default those of the system
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    pub upstream_tls_ca: Option<PathBuf>,

    /// TLS: the name that the broker's certificate must contain; by default the host of --upstream
    #[argh(option, arg_name = "NAME", from_str_fn(values::upstream_tls_name))]
    pub upstream_tls_name: Option<ServerName<'static>>,

    /// TLS: the client certificate for the broker, if it requests one (PEM)
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    pub upstream_tls_cert: Option<PathBuf>,

    /// TLS: the private key of --upstream-tls-cert (PEM)
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    pub upstream_tls_key: Option<PathBuf>,

    /// operation: more flags of the sections "limits" and "refusals", one a line; a change applies to all
    /// connected clients
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    pub limits_file: Option<PathBuf>,

    /// operation: how often to check the limits file and all TLS files, and reload them after a change;
    /// 0s reloads only after SIGHUP [default: 1m]
    #[argh(
        option,
        arg_name = "DURATION",
        default = "RELOAD_INTERVAL",
        from_str_fn(values::duration)
    )]
    pub reload_interval: Duration,

    /// operation: the address for /livez, /readyz, /brokerz and /metrics [default: 127.0.0.1:9090]
    #[argh(
        option,
        arg_name = "ADDR:PORT|off",
        default = "AdminAddress::DEFAULT",
        from_str_fn(values::admin)
    )]
    pub admin: AdminAddress,

    /// operation: the address of a page for browsers with the clients that send the most, the largest
    /// messages and recent refusals. It has no login [default: off]
    #[argh(
        option,
        arg_name = "ADDR:PORT|off",
        default = "AdminAddress::Off",
        from_str_fn(values::admin)
    )]
    pub live: AdminAddress,

    /// operation: the least important messages to log [default: info]
    #[argh(
        option,
        arg_name = "error|warn|info|debug|trace",
        default = "tracing::Level::INFO",
        from_str_fn(values::log_level)
    )]
    pub log_level: tracing::Level,

    /// operation: the format of log lines: text for people, json for machines [default: text]
    #[argh(
        option,
        arg_name = "text|json",
        default = "LogFormat::Text",
        from_str_fn(values::log_format)
    )]
    pub log_format: LogFormat,

    /// operation: the number of threads that serve clients; more than one helps only if the first is
    /// busy [default: 1]
    #[argh(option, arg_name = "N", default = "1", from_str_fn(values::count))]
    pub threads: usize,

    /// operation: the memory that fast connections may borrow for larger buffers; auto is an eighth of
    /// the container's memory limit, or 24Mi without a limit [default: auto]
    #[argh(
        option,
        arg_name = "SIZE|auto",
        default = "None",
        from_str_fn(values::size_or_auto)
    )]
    pub buffer_memory: Option<ByteSize>,

    /// operation: print the configuration or every problem with it, and exit
    #[argh(switch)]
    pub check: bool,

    /// operation: print the shell completions and exit
    #[argh(option, arg_name = "bash|zsh|fish", from_str_fn(values::shell))]
    pub completions: Option<Shell>,

    /// operation: print the man page and exit
    #[argh(switch)]
    pub man: bool,

    /// operation: print the version and exit
    #[argh(switch)]
    pub version: bool,

    /// deprecated: the earlier name of --reload-interval
    #[argh(
        option,
        hidden_help,
        arg_name = "DURATION",
        default = "RELOAD_INTERVAL",
        from_str_fn(values::duration)
    )]
    pub tls_reload_interval: Duration,

    /// deprecated: has no effect
    #[argh(
        option,
        hidden_help,
        arg_name = "SIZE",
        default = "ByteSize(0)",
        from_str_fn(values::size)
    )]
    pub hold_memory: ByteSize,
}

/// A command line with valid flags.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandLine {
    /// The values of all flags.
    pub args: Args,
    /// The flags as they were typed.
    pub typed: Vec<TypedFlag>,
}

/// Parses a command line as [`std::env::args_os`] returns it, with the program's name first.
///
/// `--help`, `--version`, `--man` and `--completions` also return an [`EarlyExit`], which contains their
/// output.
pub fn parse(argv: impl Iterator<Item = OsString>) -> Result<CommandLine, EarlyExit> {
    let mut typed = Vec::new();
    let mut faults = argv::split(argv.skip(1), &flags::accepted(), &mut typed);
    let asks_for_help = typed.iter().any(|typed| typed.flag == flags::HELP);
    if asks_for_help && faults.is_empty() {
        return Err(EarlyExit::done(flags::help()));
    }
    // argh reports only the first invalid value, so each flag is also parsed alone.
    faults.extend(typed.iter().filter_map(bad_value));
    if !faults.is_empty() {
        return Err(EarlyExit::usage(faults));
    }
    earlier::translate(&mut typed).map_err(|fault| EarlyExit::usage([fault]))?;
    let words: Vec<&str> = typed.iter().flat_map(TypedFlag::words).collect();
    let args = Args::from_args(&["sizegate"], &words)
        .map_err(|exit| EarlyExit::usage([one_line(&exit.output)]))?;
    let printed = match args.completions {
        _ if args.version => Some(concat!("sizegate ", env!("CARGO_PKG_VERSION")).to_owned()),
        _ if args.man => Some(shell::man(Args::get_args_info().description)),
        shell => shell.map(shell::completions),
    };
    if let Some(text) = printed {
        return Err(EarlyExit::done(text));
    }
    require(&args)?;
    Ok(CommandLine { args, typed })
}

/// The error for the value of a flag, in one line.
fn bad_value(typed: &TypedFlag) -> Option<String> {
    let TypedFlag { flag, value, .. } = typed;
    let value = value.as_ref()?;
    let words: Vec<&str> = typed.words().collect();
    let exit = Args::from_args(&["sizegate"], &words).err()?;
    let prefix = format!("Error parsing option '{flag}' with value '{value}': ");
    Some(match exit.output.strip_prefix(&prefix) {
        Some(expected) => format!("{flag} {value:?}: {}", expected.trim_end()),
        None => one_line(&exit.output),
    })
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Checks that the required flags are present.
fn require(args: &Args) -> Result<(), EarlyExit> {
    let listen = "--listen is missing: add the address for clients, such as \
                  --listen 127.0.0.1:1884";
    let upstream = "--upstream is missing: add the address of the broker, such as \
                    --upstream 127.0.0.1:1883, or --original-destination";
    let leads_nowhere = args.upstream.is_empty() && !args.original_destination;
    match (args.listen.is_empty(), leads_nowhere) {
        (false, false) => Ok(()),
        (true, false) => Err(EarlyExit::usage([listen])),
        (false, true) => Err(EarlyExit::usage([upstream])),
        (true, true) => Err(EarlyExit::usage([listen, upstream])),
    }
}

const MAX_MESSAGE_SIZE: ByteSize = ByteSize(0);
const MAX_RECEIVE_SIZE: ByteSize = ByteSize(0);
const MAX_CONTROL_SIZE: ByteSize = ByteSize(128 << 10);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
const LINGER: Duration = Duration::from_secs(5);
const DRAIN_TIMEOUT: Duration = Duration::from_secs(25);
const RELOAD_INTERVAL: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests;
