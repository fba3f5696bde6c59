//! The configuration of an embedding program, which may edit it. It becomes a [`Setup`] in [`Sidecar::start`].

use std::cmp::Reverse;
use std::collections::HashSet;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use certs::ListenerTls;
use gate::protocols::{OnUnknown, ProtocolChoice, Settings};
use ipnet::IpNet;
use parsers::proxy_protocol::Version;

use crate::compat::cli::CommandLine;
use crate::process::drain::DrainOutcome;
use crate::process::run::{RunError, Sidecar};
use crate::services::telemetry::LogSettings;
use crate::settings::cli::{
    AdminAddress, EarlyExit, Flags, ListenAddress, ON_BROKER_DOWN, OnBrokerDown,
};
use crate::settings::config::{
    Declaration, Destination, LimitsFile, ListenerConfig, Problems, Setup, UpstreamTls,
};

/// The complete configuration.
#[derive(Debug)]
pub struct Config {
    /// The listeners and their brokers; none only for `--check`.
    ///
    /// If you edit the list, each listener keeps the PROXY header and the upstream TLS that the flags gave it. It is
    /// recognized by its broker, its address, or else its position. An added listener gets the common settings.
    pub listeners: Vec<Listener>,
    /// The protocols that clients may speak.
    pub protocol: ProtocolChoice,
    /// The treatment of clients with an unknown protocol.
    pub on_unknown: OnUnknown,
    /// The maximum number of connected clients; none for no maximum.
    pub max_connections: Option<NonZeroUsize>,
    /// The origins whose pages may connect by WebSocket; any if there are none.
    pub websocket_origins: Vec<String>,
    /// The version of the PROXY header for listeners without one of their own; none sends no header.
    pub send_proxy_protocol: Option<Version>,
    /// The settings for gates.
    pub settings: Settings,
    /// The file with limits that may change, if there is one.
    pub limits_file: Option<LimitsFile>,
    /// The time between two checks of all files; none checks only after SIGHUP.
    pub reload_interval: Option<Duration>,
    /// The time from accepting a client until it identifies itself; above 0.
    pub handshake_timeout: Duration,
    /// The time for connecting to the broker; above 0.
    pub connect_timeout: Duration,
    /// How long peers may take to close a connection that sizegate ends.
    pub linger: Duration,
    /// The time after SIGTERM over which the ends of connections are spread.
    pub drain_timeout: Duration,
    /// TLS with the brokers that use it; none if all use plain TCP.
    pub upstream_tls: Option<UpstreamTls>,
    /// The address of the admin port.
    pub admin: Option<SocketAddr>,
    /// The address of the live page.
    pub live: Option<SocketAddr>,
    /// The settings of the log.
    pub log: LogSettings,
    /// The number of threads that serve clients.
    pub threads: NonZeroUsize,
    /// The public fields take precedence over these.
    flags: Flags,
    declared: Vec<ListenerConfig>,
    declaration: Declaration,
}

/// A listening address and the broker for its clients.
#[derive(Clone, Debug)]
pub struct Listener {
    /// The listening address, and how clients connect; port 0 picks a free port.
    pub listen: ListenAddress,
    /// The broker for its clients.
    pub destination: Destination,
    /// The networks whose clients must send a PROXY header.
    pub proxies: Vec<IpNet>,
    /// TLS with its clients; none is plain TCP.
    pub tls: Option<Arc<ListenerTls>>,
}

impl Config {
    /// Checks a command line, and returns either a configuration or all problems.
    pub fn new(line: &CommandLine) -> Result<Self, Problems> {
        let mut line = line.resolve();
        // A port that follows its broker opens only in `run`, but a program may connect as soon as it has the address.
        if !line.has(ON_BROKER_DOWN) {
            line.flags.on_broker_down = OnBrokerDown::Wait;
        }
        Setup::check(&line).map(Self::of)
    }

    #[deprecated = "use `new`"]
    pub fn from_args(line: &CommandLine) -> Result<Self, Problems> {
        Self::new(line)
    }

    /// The output of `--check`, without a final line feed.
    pub fn report(&self) -> String {
        let (listeners, file) = (self.resolve_listeners(), self.limits_file.as_ref());
        let policy = &self.settings.policy;
        self.declaration.report(&listeners, policy, file)
    }

    /// The limits as flags, for one field of a log line.
    pub fn limits(&self) -> String {
        self.declaration.limits()
    }

    fn of(setup: Setup) -> Self {
        let flags = setup.flags;
        let listeners = setup.listeners.iter().cloned().map(|listener| Listener {
            listen: listener.listen,
            destination: listener.destination,
            proxies: listener.proxies,
            tls: listener.tls,
        });

        Self {
            listeners: listeners.collect(),
            protocol: flags.protocol,
            on_unknown: flags.on_unknown,
            max_connections: NonZeroUsize::new(flags.max_connections),
            websocket_origins: flags.websocket_origin.clone(),
            send_proxy_protocol: flags.send_proxy_protocol,
            settings: setup.settings,
            limits_file: setup.limits_file,
            reload_interval: Some(flags.reload_interval).filter(|it| !it.is_zero()),
            handshake_timeout: flags.handshake_timeout,
            connect_timeout: flags.connect_timeout,
            linger: flags.linger,
            drain_timeout: flags.drain_timeout,
            upstream_tls: setup.upstream_tls,
            admin: flags.admin.address(),
            live: flags.live.address(),
            log: LogSettings {
                level: flags.log_level,
                format: flags.log_format,
            },
            threads: NonZeroUsize::new(flags.threads).expect("the check refuses 0"),
            flags,
            declared: setup.listeners,
            declaration: setup.declaration,
        }
    }

    fn resolve(self) -> Setup {
        // The flag takes 0 for "never", and the field for "without a pause".
        let interval = self.reload_interval.map(|it| it.max(Duration::new(0, 1)));

        Setup {
            listeners: self.resolve_listeners(),
            flags: Flags {
                protocol: self.protocol,
                on_unknown: self.on_unknown,
                max_connections: self.max_connections.map_or(0, NonZeroUsize::get),
                websocket_origin: self.websocket_origins,
                reload_interval: interval.unwrap_or_default(),
                handshake_timeout: self.handshake_timeout,
                connect_timeout: self.connect_timeout,
                linger: self.linger,
                drain_timeout: self.drain_timeout,
                admin: self.admin.map_or(AdminAddress::Off, AdminAddress::At),
                live: self.live.map_or(AdminAddress::Off, AdminAddress::At),
                log_level: self.log.level,
                log_format: self.log.format,
                threads: self.threads.get(),
                ..self.flags
            },
            settings: self.settings,
            limits_file: self.limits_file,
            upstream_tls: self.upstream_tls,
            declaration: self.declaration,
        }
    }

    fn resolve_listeners(&self) -> Vec<ListenerConfig> {
        let line = &self.declaration.line;
        let plain = line.plain_upstreams_of_mix();
        let resolve = |(listener, origin): (Listener, Option<usize>)| {
            let declared = origin.and_then(|position| self.declared.get(position));
            let address = declared.map(|it| it.listen.address);
            let header = address.and_then(|it| line.for_listener(it, "--send-proxy-protocol"));
            let has_plain_upstream = origin.is_some_and(|position| plain.contains(&position));
            ListenerConfig {
                listen: listener.listen,
                destination: listener.destination,
                proxies: listener.proxies,
                tls: listener.tls,
                client_auth: declared.and_then(|it| it.client_auth),
                proxy_header: header.map_or(self.send_proxy_protocol, |it| it.send_proxy_protocol),
                upstream_tls: self.upstream_tls.clone().filter(|_| !has_plain_upstream),
            }
        };
        let origins = origins(&self.listeners, &self.declared);
        Vec::from_iter(self.listeners.iter().cloned().zip(origins).map(resolve))
    }
}

impl Sidecar {
    /// Opens all ports before anything else, so that errors are reported at once.
    pub fn start(config: Config) -> Result<Self, RunError> {
        Self::open(config.resolve())
    }
}

/// Carries out a command line, with the program's name first. Returns the configuration if the proxy is to run.
pub fn dispatch(argv: &[OsString]) -> Result<Option<Config>, EarlyExit> {
    Ok(crate::process::commands::carry_out(argv)?.map(Config::of))
}

/// Runs the proxy as the whole process.
pub fn run_service(config: Config) -> Result<DrainOutcome, RunError> {
    crate::process::serve(config.resolve())
}

/// For each listener, its position among those that the flags declare; none if a program has added it. A
/// [`Listener`] has no identifier, so it is matched with the `--listen` that it resembles most.
fn origins(listeners: &[Listener], declared: &[ListenerConfig]) -> Vec<Option<usize>> {
    let mut pairs = Vec::new();
    for (origin, old) in declared.iter().enumerate() {
        let has_same_broker = |listener: &&ListenerConfig| listener.destination == old.destination;
        let shares_broker = declared.iter().filter(has_same_broker).count() > 1;
        for (position, new) in listeners.iter().enumerate() {
            let same_broker = new.destination == old.destination;
            let same_address = new.listen.address == old.listen.address;

            // The strongest evidence comes first. An address is weaker than a broker, because port 0 can be repeated.
            let likeness = [
                same_broker && !shares_broker,
                same_address,
                same_broker,
                new.listen.uses_tls == old.listen.uses_tls,
                new.listen.uses_websocket == old.listen.uses_websocket,
                same_address && position == origin,
            ];
            if same_broker || same_address || position == origin {
                pairs.push((Reverse(likeness), position, origin));
            }
        }
    }

    pairs.sort_unstable();
    let mut origins = vec![None; listeners.len()];
    let mut taken = HashSet::new();
    for (_, position, origin) in pairs {
        if let Some(slot @ None) = origins.get_mut(position)
            && taken.insert(origin)
        {
            *slot = Some(origin);
        }
    }
    origins
}
