//! The start and the shutdown of the program.

use std::io;
use std::net::SocketAddr;
use std::os::unix::net::UnixListener;
use std::sync::Arc;
use std::thread;

use certs::ListenerTls;
use gate::SharedSettings;
use policy::ByteSize;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio::select;
use tokio::task::JoinSet;
use tracing::{error, info};

use super::drain::{DrainOutcome, DrainTimes, drain};
use super::ports::{self, ClientPorts, ListeningSocket, PortError};
use super::reload_triggers::Reloader;
use super::signals::{ReloadSignal, Signals};
use crate::relay::{ClientReception, Relay, TimeShare};
use crate::services::Services;
use crate::services::memory::{Container, Memory, RunQueue, return_freed_memory};
use crate::services::telemetry::{self, MemoryLimit, NamedAddresses};
use crate::settings::config::{
    Config, LimitsFile, TlsFiles, Warning, blind_to_certificates, client_cost,
};
use crate::sockets::admin::AdminPort;
use crate::sockets::listen;
use crate::sockets::upstream::{BrokerLeg, BrokerProbes, BrokerWatch, Sources};
use crate::tools::live::facts::Facts;
use crate::tools::top::page;
use crate::tools::{Site, State, live};
use crate::transport::descriptors;

/// A running sizegate whose ports are open.
#[derive(Debug)]
pub struct Sidecar {
    /// The listening addresses, in the order of the configuration.
    pub listen: Vec<SocketAddr>,
    /// The address of the admin port.
    pub admin: Option<SocketAddr>,
    /// The address of the live page.
    pub live: Option<SocketAddr>,
    /// The sockets of each thread.
    threads: Vec<Vec<ListeningSocket>>,
    /// The ports that close while their brokers are away.
    watches: Vec<BrokerWatch>,
    probes: Arc<BrokerProbes>,
    sources: Arc<Sources>,
    admin_listener: Option<std::net::TcpListener>,
    live_listener: Option<std::net::TcpListener>,
    /// The socket for `sizegate top`.
    top_listener: Option<UnixListener>,
    shared: Arc<Relay>,
    memory_limit: Option<MemoryLimit>,
    /// The limits as flags, for the log.
    limits: String,
    /// The files that may change.
    files: Reloader,
    site: Site,
}

/// The runtime of the first thread, with its signals.
pub(crate) struct FirstThread {
    signals: (Signals, ReloadSignal),
    runtime: Runtime,
}

impl FirstThread {
    /// From now on, a signal waits for the sidecar instead of ending the process.
    pub(crate) fn prepare() -> Result<Self, RunError> {
        let runtime = runtime()?;
        let signals = runtime.block_on(async { Signals::take() });
        let signals = signals.map_err(RunError::Signals)?;
        Ok(Self { signals, runtime })
    }
}

impl Sidecar {
    /// Opens all ports before anything else, so that errors are reported at once.
    pub fn start(config: Config) -> Result<Self, RunError> {
        let flags = config.flags;
        let listeners = config.listeners;
        let declaration = config.declaration;
        Warning::log(&declaration.warnings);

        descriptors::raise_limit();
        let container = Container::find();
        let cost = client_cost(&listeners);
        let memory_limit = container
            .clone()
            .map(|container| MemoryLimit::new(container, cost));
        let in_bytes = |size: ByteSize| usize::try_from(size.0).unwrap_or(usize::MAX);
        let budget = flags.buffer_memory.map(in_bytes);
        let memory = match container {
            Some(container) => {
                let limit = container.read_limit().map(|it| it.bytes);
                Memory::limited(budget, limit, Box::new(container))
            }
            None => Memory::unlimited(budget),
        };

        let ports = ClientPorts::open(&flags, &listeners)?;
        let listen = ports.listen;
        let open_one = |flag, address: Option<SocketAddr>| {
            let opened = address.map(|address| ports::open(flag, address));
            opened.transpose().map(Option::unzip)
        };
        let (admin_listener, admin) = open_one("--admin", flags.admin.address())?;
        let (live_listener, live) = open_one("--live", flags.live.address())?;
        let top_listener = live::socket::bind(&join(listen.iter().take(1)))
            .inspect_err(|error| info!(%error, "sizegate top unavailable"));

        let mut clients: Vec<Arc<ListenerTls>> = Vec::new();
        for tls in listeners.iter().filter_map(|it| it.tls.clone()) {
            if !clients.iter().any(|known| Arc::ptr_eq(known, &tls)) {
                clients.push(tls);
            }
        }
        let upstream = config.upstream_tls.map(|tls| tls.certificates);
        let files = Reloader {
            tls: TlsFiles { clients, upstream },
            limits: config.limits_file,
            interval: Some(flags.reload_interval).filter(|it| !it.is_zero()),
        };

        let services = Arc::new(Services {
            memory: Arc::new(memory),
            named_addresses: Arc::new(NamedAddresses::beside(listen.clone())),
            ..Services::new(SharedSettings::new(config.settings))?
        });

        let brokers = &services.brokers;
        let timeout = flags.connect_timeout;
        let destinations = listeners.iter().map(|it| it.destination.clone());
        let site = Site {
            listeners: listen.iter().copied().zip(destinations).collect(),
            operator_ports: admin.into_iter().chain(live).collect(),
            tls: files.tls.clone(),
            line: files.limits.as_ref().map(LimitsFile::command_line),
            are_guests_local: flags.all_clients_local && flags.local_user.is_empty(),
            blind_upstreams: blind_to_certificates(&listeners),
        };

        Ok(Self {
            listen,
            admin,
            live,
            threads: ports.threads,
            sources: ports.sources,
            probes: BrokerProbes::new(ports.routes, Arc::clone(brokers), timeout),
            watches: BrokerWatch::for_ports(ports.closable, brokers, timeout),
            admin_listener,
            live_listener,
            top_listener: top_listener.ok(),
            shared: Arc::new(Relay { services, flags }),
            memory_limit,
            limits: declaration.limits(),
            files,
            site,
        })
    }

    /// Serves clients until a signal arrives and all connections have ended.
    pub fn run(self) -> Result<DrainOutcome, RunError> {
        self.run_with(FirstThread::prepare()?, || ())
    }

    /// Serves clients as [`Sidecar::run`] does, and calls `on_ready` once it does.
    pub(crate) fn run_with(
        mut self,
        first_thread: FirstThread,
        on_ready: fn(),
    ) -> Result<DrainOutcome, RunError> {
        let folder = self.shared.flags.state_dir.as_deref();
        let state = folder.map(|folder| State::new(folder, self.facts()));

        let first = self.threads.pop().unwrap_or_default();
        for sockets in std::mem::take(&mut self.threads) {
            let shared = Arc::clone(&self.shared);
            let runtime = runtime()?;
            thread::Builder::new()
                .name("relay".into())
                .spawn(move || {
                    if let Err(error) = runtime.block_on(serve(sockets, &shared)) {
                        error!(%error, "relay thread failed");
                        shared.services.lifecycle.failed.cancel();
                    }
                })
                .map_err(RunError::Thread)?;
        }
        let FirstThread { runtime, signals } = first_thread;
        let outcome = runtime.block_on(self.run_first(first, state, signals, on_ready));
        // A file on a slow disk may still be read or written.
        runtime.shutdown_background();
        telemetry::STDERR.wait_until_written();
        outcome
    }

    fn facts(&self) -> Facts {
        Facts {
            services: Arc::clone(&self.shared.services),
            listen: self.listen.iter().map(SocketAddr::to_string).collect(),
            probes: Arc::clone(&self.probes),
        }
    }

    /// The first thread also serves the admin port and handles signals.
    async fn run_first(
        self,
        sockets: Vec<ListeningSocket>,
        state: Option<Arc<State>>,
        (mut signals, reload_signal): (Signals, ReloadSignal),
        on_ready: fn(),
    ) -> Result<DrainOutcome, RunError> {
        let facts = self.facts();
        let shared = &self.shared;
        let lifecycle = &shared.services.lifecycle;
        let services = || Arc::clone(&shared.services);

        spawn(&shared.services, self.files.run(reload_signal, services()));
        spawn(&shared.services, services().keep_time());
        if let Some(state) = state.clone() {
            spawn(&shared.services, Arc::clone(&state).keep_records());
            spawn(&shared.services, state.keep());
        }
        if let Some(limit) = self.memory_limit {
            let services = services();
            spawn(&shared.services, async move {
                limit
                    .run(&services.memory, &services.metrics, &services.traffic)
                    .await;
            });
        }

        let brokers = Arc::clone(&self.probes);
        spawn(&shared.services, Arc::clone(&brokers).keep_current());
        spawn(&shared.services, Arc::clone(&brokers).look_for_restarts());
        spawn(
            &shared.services,
            self.sources.report_losses(Arc::clone(lifecycle)),
        );
        // Before readiness is reported, so that a client that connects then finds the port of a running broker open.
        let starts = JoinSet::from_iter(self.watches.into_iter().map(BrokerWatch::start));
        for watch in starts.join_all().await {
            // A watch holds its ports, so it has to end when the shutdown closes them.
            let draining = lifecycle.draining.clone();
            spawn(
                &shared.services,
                draining.run_until_cancelled_owned(watch.run()),
            );
        }

        if let Some(socket) = self.admin_listener {
            let listener = TcpListener::from_std(socket).map_err(RunError::Runtime)?;
            let services = services();
            spawn(
                &shared.services,
                AdminPort { services, brokers }.serve(listener),
            );
        }

        // Otherwise `suggest`, `plan` and a search could miss the earlier sizes and records right after a start.
        let loaded = || {
            let state = state.clone();
            async move {
                if let Some(state) = state {
                    state.wait_for_load().await;
                }
            }
        };
        if let Some(socket) = self.live_listener {
            let listener = TcpListener::from_std(socket).map_err(RunError::Runtime)?;
            let (loaded, answers) = (loaded(), page::serve_facts(listener, facts.clone()));
            spawn(&shared.services, async move {
                loaded.await;
                answers.await
            });
        }

        if let Some(listener) = self.top_listener {
            let user = rustix::process::geteuid().as_raw();
            let answers = live::socket::serve_site(listener, user, facts, self.site);
            let loaded = loaded();
            spawn(&shared.services, async move {
                loaded.await;
                answers.await
            });
        }

        let upstream = sockets.iter().map(|socket| &socket.route.destination);
        info!(
            listen = join(self.listen.iter()),
            upstream = join(upstream),
            limits = self.limits,
            admin = self.admin.map_or("off".into(), |admin| admin.to_string()),
            live = self.live.map(tracing::field::display),
            version = env!("CARGO_PKG_VERSION"),
            "listening"
        );
        on_ready();

        let times = DrainTimes {
            spread: shared.flags.drain_timeout,
            linger: shared.flags.linger,
        };
        select! {
            served = serve(sockets, shared) => served?,
            () = signals.stop_within(Some(times)) => {}
            () = lifecycle.failed.cancelled() => {}
        }
        let second_signal = signals.stop();
        let outcome = drain(lifecycle, &shared.services, times, second_signal).await;

        if let Some(state) = state {
            state.save_at_stop().await;
        }
        telemetry::finish_log(&shared.services.refusals);
        info!(outcome = outcome.as_str(), "stopped");
        match lifecycle.failed.is_cancelled() {
            true => Err(RunError::Task),
            false => Ok(outcome),
        }
    }
}

/// Accepts clients on all sockets of a thread until the drain begins, then waits until they have been
/// served.
async fn serve(sockets: Vec<ListeningSocket>, shared: &Arc<Relay>) -> Result<(), RunError> {
    let lifecycle = &shared.services.lifecycle;
    let time_share = Arc::new(TimeShare::default());

    for listening in sockets {
        let route = listening.route;
        let has_tls = route.incoming.tls.is_some() || route.tls.is_some();
        let listener = TcpListener::from_std(listening.socket).map_err(RunError::Runtime)?;
        let stop = lifecycle.draining.clone();

        let reception = ClientReception {
            shared: Arc::clone(shared),
            leg: BrokerLeg::shared(&route),
            route,
            run_queue: RunQueue::default(),
            time_share: has_tls.then(|| Arc::clone(&time_share)),
        };

        let accepting = listen::accept_for(listener, listening.port, stop, reception);
        if has_tls {
            spawn(
                &shared.services,
                Arc::clone(&time_share).run_last(accepting),
            );
        } else {
            spawn(&shared.services, accepting);
        }
    }

    spawn(&shared.services, time_share.run());
    spawn(&shared.services, return_freed_memory());

    lifecycle.draining.cancelled().await;
    lifecycle.connections.wait().await;
    Ok(())
}

/// Starts a lasting task, which pauses while an allocation could kill the process.
///
/// If it panics, sizegate shuts down and fails, so that it is restarted. Otherwise it would seem healthy, although it
/// no longer reloads its files or accepts clients.
pub(super) fn spawn(
    services: &Services,
    task: impl Future<Output: Send + 'static> + Send + 'static,
) {
    let task = tokio::spawn(Arc::clone(&services.memory).outside_emergencies(task));
    let failed = services.lifecycle.failed.clone();
    tokio::spawn(async move {
        if task.await.is_err_and(|error| error.is_panic()) {
            failed.cancel();
        }
    });
}

fn runtime() -> Result<Runtime, RunError> {
    Builder::new_current_thread()
        .enable_all()
        .max_io_events_per_tick(IO_EVENTS)
        .build()
        .map_err(RunError::Runtime)
}

fn join(addresses: impl Iterator<Item = impl ToString>) -> String {
    let addresses: Vec<_> = addresses.map(|address| address.to_string()).collect();
    addresses.join(",")
}

/// The reason why sizegate could not start or continue.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A port could not be opened.
    #[error("cannot listen on {address}")]
    Listen {
        /// The configured address.
        address: SocketAddr,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// Two metrics have the same name.
    #[error("cannot set up metrics")]
    Metrics(#[from] prometheus::Error),
    /// The log could not be set up.
    #[error("cannot set up the log")]
    Log(#[from] tracing_subscriber::util::TryInitError),
    /// The signal handlers could not be installed.
    #[error("cannot install signal handlers")]
    Signals(#[source] io::Error),
    /// The runtime could not be started.
    #[error("cannot start the runtime")]
    Runtime(#[source] io::Error),
    /// A thread could not be started.
    #[error("cannot start a thread")]
    Thread(#[source] io::Error),
    /// A part of the program has ended that it cannot do without.
    #[error("a task has failed; the log has the cause")]
    Task,
}

impl From<PortError> for RunError {
    fn from(PortError { address, source }: PortError) -> Self {
        Self::Listen { address, source }
    }
}

/// The list of events then takes less than a page, so it lies in pages that are in use already. The first use of a page
/// is an allocation, and a longer list would be filled for the first time during an emergency.
const IO_EVENTS: usize = 256;
