//! The configuration: the meaning of the command line.
//!
//! This module checks the rules between flags, and reports all violations at once. Whether a port is free or the broker
//! answers becomes known only at run time.

mod actions;
mod digest;
pub(crate) mod limits;
pub(crate) mod limits_file;
mod listener;
mod listener_config;
mod optional_certificates;
mod problem;
mod quotas;
pub(crate) mod report;
mod rules;
pub(crate) mod selectors;
mod tls;
mod tls_rules;
mod upstreams;
mod warnings;

use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use gate::internal::{ClientRules, PolicyOptions, build_policy};
use gate::policy::{ByteSize, Limit, Policy, PolicySpec};
use gate::protocols::{Advertise, Settings, amqp10, mqtt};
pub use gate::protocols::{OnUnknown, ProtocolChoice};
use parsers::proxy_protocol::Version;

pub(crate) use limits_file::differs_on_disk;
pub use limits_file::{LimitsFile, LimitsReload};
pub use listener::{Destination, Listener};
pub(crate) use listener_config::ListenerConfig;
pub use problem::{Problem, Problems};
pub use tls::UpstreamTls;
pub(crate) use warnings::Warning;

use crate::cli::{Flags, Invocation};
pub use crate::cli::{Upstream, server_name};
use crate::telemetry::LogSettings;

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
    /// The limits and groups from which the policy was compiled.
    pub(crate) limits: PolicySpec,
    /// The warnings about these settings.
    pub(crate) warnings: Vec<Warning>,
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
    /// The checked flags. Where a public field exists, read that instead, because a program may have changed it.
    pub(crate) line: Invocation,
    /// The flags without those of the limits file, whose rules a reload has to free.
    fixed_flags: Flags,
}

impl Config {
    /// Checks a command line, and returns either a configuration or all problems.
    pub(crate) fn check(line: &Invocation) -> Result<Self, Problems> {
        let (limits_file, merged, mut problems) = LimitsFile::read(line);
        let flags = &merged.flags;
        problems.extend(rules::violations(&merged));
        let limits = check_values(&merged, &mut problems);
        let mut listeners = listener::listeners(flags);
        let upstream_tls = tls::load(&merged, &mut listeners, &mut problems);
        let threads = match NonZeroUsize::new(flags.threads) {
            Some(threads) if problems.is_empty() => threads,
            _ => return Err(Problems(problems)),
        };
        let policy = limits::policy(
            &merged,
            &limits,
            limits_file.as_ref().and_then(LimitsFile::text),
        );
        let mut warnings = tls::warnings(&merged, &listeners, upstream_tls.as_ref());
        warnings.extend(warnings::find(&merged, &limits, &policy));
        let mut config = Self {
            listeners,
            protocol: flags.protocol,
            on_unknown: flags.on_unknown,
            max_connections: NonZeroUsize::new(flags.max_connections),
            websocket_origins: flags.websocket_origin.clone(),
            send_proxy_protocol: flags.send_proxy_protocol,
            settings: settings(flags, policy),
            limits_file: limits_file.map(|file| file.with_warnings(warnings.clone())),
            warnings,
            reload_interval: Some(flags.reload_interval).filter(|it| !it.is_zero()),
            limits: limits.spec,
            handshake_timeout: flags.handshake_timeout,
            connect_timeout: flags.connect_timeout,
            linger: flags.linger,
            drain_timeout: flags.drain_timeout,
            upstream_tls,
            admin: flags.admin.address(),
            live: flags.live.address(),
            log: LogSettings {
                level: flags.log_level,
                format: flags.log_format,
            },
            threads,
            line: merged,
            fixed_flags: line.flags.clone(),
        };
        config.warnings.extend(config.upstream_warnings());
        Ok(config)
    }

    /// The flags for the relay and the shutdown, with the changes that a program has made to the public fields.
    pub(crate) fn flags_in_force(&self) -> Flags {
        Flags {
            protocol: self.protocol,
            on_unknown: self.on_unknown,
            max_connections: self.max_connections.map_or(0, NonZeroUsize::get),
            handshake_timeout: self.handshake_timeout,
            connect_timeout: self.connect_timeout,
            linger: self.linger,
            drain_timeout: self.drain_timeout,
            ..self.fixed_flags.clone()
        }
    }
}

/// The problems of a command line that lacks its faulty flags, so that no rule between flags can be checked.
pub(crate) fn value_problems(line: &Invocation) -> Vec<Problem> {
    let (_, merged, mut problems) = LimitsFile::read(line);
    check_values(&merged, &mut problems);
    problems
}

/// Checks each value, and returns the rules.
pub(crate) fn check_values(line: &Invocation, problems: &mut Vec<Problem>) -> limits::Rules {
    problems.extend(rules::out_of_range(line));
    limits::read(line, problems)
}

/// The settings that the program keeps until it ends. If a reload can replace them, they are a stand-in without
/// rules that is replaced at once, so that the first rules are freed like all later ones.
pub(crate) fn replaceable(settings: Settings) -> Arc<Settings> {
    if !settings.may_change {
        return Arc::new(settings);
    }
    let least = Limit::new(ByteSize::LEAST_LIMIT, "");
    let spec = PolicySpec::new(least.clone(), least);
    let options = PolicyOptions {
        has_issuer: settings.policy.has_issuer(),
        ..PolicyOptions::default()
    };
    let stand_in = Settings::new(build_policy(&spec, ClientRules::default(), options));
    stand_in.replace(settings);
    Arc::new(stand_in)
}

fn settings(flags: &Flags, policy: Policy) -> Settings {
    Settings {
        may_change: flags.limits_file.is_some(),
        max_control_size: flags.max_control_size,
        advertise: if flags.no_advertise {
            Advertise::Nothing
        } else {
            Advertise::Largest
        },
        amqp10: amqp10::Settings {
            on_opaque: flags.on_unknown,
            presettled: flags.presettled,
        },
        mqtt: mqtt::Settings {
            message_size: flags.mqtt_size,
            vhost: flags.mqtt_vhost,
        },
        ..Settings::new(policy)
    }
}

#[cfg(test)]
mod tests;
