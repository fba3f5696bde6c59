//! The flags of the proxy, in the sections and in the order of the help.
//!
//! The comment of a flag is its text in the help, the man page and the completions. It ends with the default, as a user
//! would type it. A `Vec` is repeatable, and an `arg_name` that begins with `[ADDR:PORT=]` can be given for one listener.

use std::path::PathBuf;
use std::time::Duration;

use argh::{ArgsInfo, FromArgs};
use certs::{ClientAuth, Curves, MinVersion};
use gate::protocols::amqp10::Presettled;
use gate::protocols::mqtt::MessageSize;
use gate::protocols::{OnUnknown, ProtocolChoice};
use ipnet::IpNet;
use parsers::proxy_protocol::Version;
use policy::{AmqpSize, ByteSize, OnOversize, VhostSource};
use tokio_rustls::rustls::pki_types::ServerName;
use tracing::Level;

use super::definitions::FlagScope;
use super::derived::declare_flags;
use super::{
    AdminAddress, DrainJobs, ForListener, ListenAddress, OnBrokerDown, Shell, Upstream, values,
};
use crate::services::telemetry::LogFormat;

declare_flags! {
    ["connections", FlagScope::CommandLine]

    /// where clients connect, and how: by tcp:// (the default), tls://, ws:// or wss://; port 0 picks a free
    /// one. Repeatable, required
    #[argh(option, arg_name = "[SCHEME://]ADDR:PORT", from_str_fn(values::listen))]
    listen: Vec<ListenAddress>,

    /// the broker: one for all listeners, or one for each listener in the same order. With mqtts:// or amqps://,
    /// that broker is reached by TLS. Repeatable; without --original-destination, required
    #[argh(option, arg_name = "HOST:PORT", from_str_fn(values::upstream))]
    upstream: Vec<Upstream>,

    /// for listeners without an --upstream: connect each client to the destination it had before the packet
    /// filter redirected it
    #[argh(switch)]
    original_destination: bool,

    /// the protocols that clients may speak; auto detects the protocol by the first bytes [default: auto]
    #[argh(option, arg_name = "auto|amqp10|amqp091|mqtt", default = "ProtocolChoice::Auto",
           from_str_fn(values::protocol))]
    protocol: ProtocolChoice,

    /// what to do with a client whose first bytes belong to none of these protocols. Without this flag and
    /// without any limit, it is forwarded [default: close]
    #[argh(option, arg_name = "close|forward", default = "OnUnknown::Close", from_str_fn(values::on_unknown))]
    on_unknown: OnUnknown,

    /// the maximum number of connected clients. Above it, a new client replaces the unidentified one that has
    /// been silent for longest, or is rejected. 0 is no maximum [default: 0]
    #[argh(option, arg_name = "N", default = "0", from_str_fn(values::count))]
    max_connections: usize,

    /// clients from this network must send a PROXY header, version 1 or 2; all other clients must not. A
    /// listener before the network limits the flag to this listener. Repeatable
    #[argh(option, arg_name = "[ADDR:PORT=]CIDR", from_str_fn(values::proxies))]
    proxy_protocol_from: Vec<ForListener<IpNet>>,

    /// on WebSocket listeners, take the client's address from the X-Forwarded-For header of proxies in this
    /// network. Repeatable
    #[argh(option, arg_name = "CIDR", from_str_fn(values::network))]
    forwarded_for_from: Vec<IpNet>,

    /// the version of the PROXY header that sends the client's address to the broker. Once for each listener, and
    /// once for all others [default: none]
    #[argh(option, arg_name = "[ADDR:PORT=]none|v1|v2", default = "None", from_str_fn(values::send_proxy_protocol))]
    send_proxy_protocol: Option<Version>,

    /// pages of this origin may connect by WebSocket; without it, all pages may. Repeatable
    #[argh(option, arg_name = "ORIGIN", from_str_fn(values::origin))]
    websocket_origin: Vec<String>,

    /// let a broker on loopback take remote clients for local ones, with all rights that it grants to 127.0.0.1,
    /// such as RabbitMQ's login as guest
    #[argh(switch)]
    all_clients_local: bool,

    /// a further user that may only log in from a loopback address, besides guest. All remote clients must then log
    /// in with a readable user name. Repeatable
    #[argh(option, arg_name = "NAME", from_str_fn(values::user))]
    local_user: Vec<String>,

    ["limits", FlagScope::LimitsFile]

    /// the largest message that a client may send, inclusive; 0 is no limit [default: 0]
    #[argh(option, arg_name = "SIZE", default = "ByteSize(0)", from_str_fn(values::size))]
    max_message_size: ByteSize,

    /// the largest message that a client may receive, inclusive; 0 is no limit [default: 0]
    #[argh(option, arg_name = "SIZE", default = "ByteSize(0)", from_str_fn(values::size))]
    max_receive_size: ByteSize,

    /// a limit for messages from certain clients or to certain addresses: SELECTOR[,SELECTOR...]=SIZE, such as
    /// user:camera,address:images/#=2Mi. The selectors are peer:, address:, client:, user:, group: and vhost:.
    /// Repeatable
    #[argh(option, arg_name = "RULE")]
    limit: Vec<String>,

    /// the same for messages that clients receive. Repeatable
    #[argh(option, arg_name = "RULE")]
    receive_limit: Vec<String>,

    /// a rate above which messages are delayed: a default for each IP address, such as 20msg/s, or a rule for
    /// certain clients, such as user:*=1Mi/s; 0 is no limit. Repeatable
    #[argh(option, arg_name = "RULE")]
    rate: Vec<String>,

    /// whether a message beyond its rate is delayed, as by default, or refused like one that is too large: for all
    /// clients, or for certain ones, such as client:meter7=refuse. Repeatable
    #[argh(option, arg_name = "[SELECTORS=]delay|refuse")]
    on_excess: Vec<String>,

    /// the most connections: a default for each IP address, such as 10, or a rule for certain clients, such as
    /// user:*=100; none is no limit. Repeatable
    #[argh(option, arg_name = "RULE")]
    connections: Vec<String>,

    /// end the connections of the clients that match, such as client:meter7, and keep their logins out. In the limits
    /// file, it needs no restart. Repeatable
    #[argh(option, arg_name = "SELECTORS")]
    deny: Vec<String>,

    /// the users in a group, for rules: VHOST/NAME=USER[,USER...]. Repeatable
    #[argh(option, arg_name = "GROUP")]
    group: Vec<String>,

    /// where to find the vhost of an MQTT client. sni takes a vhost that a rule names from the server name of TLS, or
    /// else from a user name such as shop:alice; username always splits the user name [default: sni]
    #[argh(option, arg_name = "sni|username|none", default = "VhostSource::ServerName",
           from_str_fn(values::mqtt_vhost))]
    mqtt_vhost: VhostSource,

    /// the largest packet that is not a message (CONNECT, SUBSCRIBE and the like); auto is 128Ki, and lets an
    /// accepted client's SUBSCRIBE and the like have 1Mi, or be as large as its messages
    /// [default: auto]
    #[argh(option, arg_name = "SIZE|auto", default = "values::AUTO_CONTROL_SIZE", from_str_fn(values::control_size))]
    max_control_size: ByteSize,

    /// which bytes of an MQTT PUBLISH count as its size [default: packet]
    #[argh(option, arg_name = "packet|remaining-length|payload", default = "MessageSize::Packet",
           from_str_fn(values::mqtt_size))]
    mqtt_size: MessageSize,

    /// which bytes of an AMQP 0-9-1 message count as its size: the body with its properties, or only the body
    /// [default: body]
    #[argh(option, arg_name = "message|body", default = "AmqpSize::Body", from_str_fn(values::amqp_size))]
    amqp_size: AmqpSize,

    ["refusals", FlagScope::LimitsFile]

    /// what to do with a message over its limit: reject only the message, close its link or channel, or close
    /// the connection [default: reject]
    #[argh(option, arg_name = "reject|detach|close", default = "OnOversize::Reject", from_str_fn(values::on_oversize))]
    on_oversize: OnOversize,

    /// the same for certain clients, such as user:celery=detach. With the mode warn, their messages pass, and are only
    /// counted and logged. Repeatable
    #[argh(option, arg_name = "SELECTORS=MODE")]
    on_oversize_for: Vec<String>,

    /// how to forward AMQP 1.0 messages that clients send settled: unchanged, or unsettled, so that the client
    /// sends no faster than the broker settles [default: forward]
    #[argh(option, arg_name = "forward|unsettled", default = "Presettled::Forward", from_str_fn(values::presettled))]
    presettled: Presettled,

    /// forward every message, and only count and log what would have been refused. --deny still applies
    #[argh(switch)]
    dry_run: bool,

    /// advertise limits to clients of MQTT 5.0 too, as to those of AMQP 1.0. Some libraries then lose other messages
    #[argh(switch)]
    advertise_mqtt: bool,

    /// do not advertise limits to clients
    #[argh(switch)]
    no_advertise: bool,

    /// do not advertise limits to the clients that match, such as user:shovel. Repeatable
    #[argh(option, arg_name = "SELECTORS")]
    no_advertise_to: Vec<String>,

    /// log each step and each message of certain clients at any --log-level, such as client:cam7. In the limits
    /// file, it needs no restart. Repeatable
    #[argh(option, arg_name = "SELECTORS")]
    debug_for: Vec<String>,

    ["timeouts", FlagScope::CommandLine]

    /// the time from accepting a client to its CONNECT, without the wait for the broker [default: 30s]
    #[argh(option, arg_name = "DURATION", default = "Duration::from_secs(30)", from_str_fn(values::duration))]
    handshake_timeout: Duration,

    /// how long a client waits while its broker is unreachable [default: 4s]
    #[argh(option, arg_name = "DURATION", default = "Duration::from_secs(4)", from_str_fn(values::duration))]
    connect_timeout: Duration,

    /// while a broker is away, let new clients wait for --connect-timeout, or refuse their TCP connections so that
    /// they try another broker, where that is possible [default: refuse]
    #[argh(option, arg_name = "wait|refuse", default = "OnBrokerDown::BEST", from_str_fn(values::on_broker_down))]
    on_broker_down: OnBrokerDown,

    /// how long peers may take to close a connection that sizegate ends; 0s does not wait [default: 5s]
    #[argh(option, arg_name = "DURATION", default = "Duration::from_secs(5)", from_str_fn(values::duration))]
    linger: Duration,

    /// the time after SIGTERM over which connections are closed one after the other; 0s closes all at once.
    /// With --drain-jobs wait, the default is 25s [default: 0s]
    #[argh(option, arg_name = "DURATION", default = "Duration::ZERO", from_str_fn(values::duration))]
    drain_timeout: Duration,

    /// in a shutdown, close an AMQP worker at once so that its jobs return to the broker, or wait for its jobs; wait
    /// suits only workers that can reach another node [default: return]
    #[argh(option, arg_name = "return|wait", default = "DrainJobs::Return", from_str_fn(values::drain_jobs))]
    drain_jobs: DrainJobs,

    /// send a TCP keepalive probe to each client that has been idle for this time, so that load balancers keep
    /// its connection
    #[argh(option, arg_name = "DURATION", from_str_fn(values::keepalive))]
    tcp_keepalive: Option<Duration>,

    ["TLS", FlagScope::CommandLine]

    /// the certificate for clients of tls:// and wss:// listeners, followed by those of its issuers (PEM). If
    /// no listener has a scheme, all serve TLS. Once for each listener, and once for all others
    #[argh(option, arg_name = "[ADDR:PORT=]FILE", from_str_fn(values::file))]
    tls_cert: Option<PathBuf>,

    /// the private key of --tls-cert (PEM). Once for each listener, and once for all others
    #[argh(option, arg_name = "[ADDR:PORT=]FILE", from_str_fn(values::file))]
    tls_key: Option<PathBuf>,

    /// the CAs for client certificates (PEM); by default, each client must then present a certificate. A
    /// listener before the file limits the flag to this listener. Repeatable
    #[argh(option, arg_name = "[ADDR:PORT=]FILE", from_str_fn(values::client_ca))]
    tls_client_ca: Vec<ForListener<PathBuf>>,

    /// whether a listener with --tls-client-ca also admits clients without a certificate; a certificate that is
    /// presented must be valid. Once for each listener, and once for all others [default: required]
    #[argh(option, arg_name = "[ADDR:PORT=]required|optional", default = "ClientAuth::Required",
           from_str_fn(values::tls_client_auth))]
    tls_client_auth: ClientAuth,

    /// the revocation lists for client certificates, one for each CA that issues them (PEM, or one list in DER)
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    tls_client_crl: Option<PathBuf>,

    /// the oldest TLS version that clients may use [default: 1.2]
    #[argh(option, arg_name = "1.2|1.3", default = "MinVersion::Tls12", from_str_fn(values::tls_min_version))]
    tls_min_version: MinVersion,

    /// the key exchanges that clients may use, such as X25519MLKEM768,X25519; by default also P-384 and P-256.
    /// Once for each listener, and once for all others
    #[argh(option, arg_name = "[ADDR:PORT=]LIST", from_str_fn(values::tls_curves))]
    tls_curves: Option<Curves>,

    /// the largest TLS record that is sent to clients, for devices with small buffers
    #[argh(option, arg_name = "SIZE", from_str_fn(values::record_size))]
    tls_max_record: Option<usize>,

    /// send no session tickets to clients, for devices that fail on them
    #[argh(switch)]
    no_tls_tickets: bool,

    /// use TLS with all brokers
    #[argh(switch)]
    upstream_tls: bool,

    /// the CAs for the broker's certificate (PEM); by default those of the system
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    upstream_tls_ca: Option<PathBuf>,

    /// the name that the broker's certificate must contain; by default the host of --upstream
    #[argh(option, arg_name = "NAME", from_str_fn(values::upstream_tls_name))]
    upstream_tls_name: Option<ServerName<'static>>,

    /// a CA that the broker trusts (PEM); it issues a short-lived certificate in the name of each client that
    /// has a verified one
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    upstream_tls_issuer: Option<PathBuf>,

    /// the private key of --upstream-tls-issuer (PEM)
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    upstream_tls_issuer_key: Option<PathBuf>,

    /// the client certificate for the broker, if it requests one (PEM)
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    upstream_tls_cert: Option<PathBuf>,

    /// the private key of --upstream-tls-cert (PEM)
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    upstream_tls_key: Option<PathBuf>,

    ["operation", FlagScope::CommandLine]

    /// more flags of the sections "limits" and "refusals", one a line; a change applies to all connected
    /// clients
    #[argh(option, arg_name = "FILE", from_str_fn(values::file))]
    limits_file: Option<PathBuf>,

    /// how often to check the limits file and all TLS files, and reload them after a change; 0s reloads only
    /// after SIGHUP [default: 1m]
    #[argh(option, arg_name = "DURATION", default = "Duration::from_mins(1)", from_str_fn(values::duration))]
    reload_interval: Duration,

    /// an existing folder in which sizegate keeps the sizes that it has seen and its records of refusals, so that
    /// they outlast a restart; without it, no file is written
    #[argh(option, arg_name = "DIR", from_str_fn(values::folder))]
    state_dir: Option<PathBuf>,

    /// the address for /livez, /readyz, /brokerz and /metrics [default: 127.0.0.1:9090]
    #[argh(option, arg_name = "ADDR:PORT|off", default = "AdminAddress::At(([127, 0, 0, 1], 9090).into())",
           from_str_fn(values::admin))]
    admin: AdminAddress,

    /// the address of a page for browsers with the clients that send the most, the largest messages and recent
    /// refusals. It has no login [default: off]
    #[argh(option, arg_name = "ADDR:PORT|off", default = "AdminAddress::Off", from_str_fn(values::admin))]
    live: AdminAddress,

    /// the least important lines to log; debug adds the steps of each connection, and trace each message
    /// [default: info]
    #[argh(option, arg_name = "error|warn|info|debug|trace", default = "Level::INFO", from_str_fn(values::log_level))]
    log_level: Level,

    /// the format of log lines: text for people, json for machines [default: text]
    #[argh(option, arg_name = "text|json", default = "LogFormat::Text", from_str_fn(values::log_format))]
    log_format: LogFormat,

    /// the number of threads that serve clients; more than one helps only if the first is busy [default: 1]
    #[argh(option, arg_name = "N", default = "1", from_str_fn(values::count))]
    threads: usize,

    /// the memory that fast connections may borrow for larger buffers; allow 1.5 times this size, because
    /// connections with frequent messages can take more; auto is a quarter of the container's memory limit
    /// and at most 512Mi, or 128Mi without a limit [default: auto]
    #[argh(option, arg_name = "SIZE|auto", default = "None", from_str_fn(values::size_or_auto))]
    buffer_memory: Option<ByteSize>,

    /// print the configuration or every problem with it, and exit
    #[argh(switch)]
    check: bool,

    /// let --check also fail at each warning about a rule or a skipped PEM section
    #[argh(switch)]
    strict: bool,

    /// print the shell completions and exit
    #[argh(option, arg_name = "bash|zsh|fish", from_str_fn(values::shell))]
    completions: Option<Shell>,

    /// print the man page and exit
    #[argh(switch)]
    man: bool,

    /// print the version, with the commit if it is known, and exit
    #[argh(switch)]
    version: bool,
}
