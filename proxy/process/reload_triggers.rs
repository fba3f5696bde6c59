//! Reloads certificates and limits when their files change, and reports when certificates expire.
//!
//! Files are checked at a regular interval and after SIGHUP. Open connections keep their certificates,
//! but use new limits. If a file is unusable, its previous contents stay in force.
//! Whether the limits file has changed is decided in `settings/config/limits_reload.rs`.

use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use certs::Reload;
use tokio::time::sleep;
use tracing::{info, warn};

use super::expiry::Expiries;
use super::signals::ReloadSignal;
use crate::services::Services;
use crate::services::blocking::{BlockingError, run_blocking};
use crate::services::lock::lock;
use crate::services::traffic::ProblemKind;
use crate::settings::config::report::{MAX_LISTED, listed};
use crate::settings::config::{LimitsFile, LimitsReload, Problem, Problems, TlsFiles, Warning};

/// The files that may change.
#[derive(Debug)]
pub(crate) struct Reloader {
    pub(crate) tls: TlsFiles,
    pub(crate) limits: Option<LimitsFile>,
    /// The time between two checks; none checks only after SIGHUP.
    pub(crate) interval: Option<Duration>,
}

/// The reason for a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReloadTrigger {
    /// The interval is over.
    Timer,
    /// SIGHUP was received, so the result is always logged.
    Signal,
}

impl Reloader {
    /// Checks and reloads the files until the program ends, and notifies the connections of new limits.
    pub(crate) async fn run(self, mut reload_signal: ReloadSignal, services: Arc<Services>) {
        let mut expiries = Expiries::report(&self.tls, &services);
        if let Some(limits) = &self.limits {
            services.metrics.limits_read();
            log_if_empty(limits);
        }

        let has_tls = !self.tls.clients.is_empty() || self.tls.upstream.is_some();
        let interval = self.interval.filter(|_| has_tls || self.limits.is_some());
        let limits = self.limits.map(|file| Arc::new(Mutex::new(file)));
        // Why the last check could not even read the files.
        let mut unread = None;
        loop {
            let recheck = limits.as_ref().and_then(|file| lock(file).recheck_after());
            // A reload that a signal has asked for is not forgotten, even if there are no regular checks.
            let recheck =
                recheck.or((unread == Some(BlockingError::NoThread)).then_some(RETRY_AFTER));
            let trigger = tokio::select! {
                () = reload_signal.next() => ReloadTrigger::Signal,
                () = tick(interval.into_iter().chain(recheck).min()) => ReloadTrigger::Timer,
                never = expiries.watch() => never,
            };

            let TlsFiles { clients, upstream } = self.tls.clone();
            let (file, shared) = (limits.clone(), Arc::clone(&services));
            // The disk may be slow, and this thread also serves clients.
            let reading = run_blocking(move || {
                let clients = clients.iter().map(|certificates| certificates.reload());
                let upstream = upstream.iter().map(|certificates| certificates.reload());
                let reloads: Vec<_> = clients.chain(upstream).collect();
                let reload = file.map(|file| reload_limits(&mut lock(&file), trigger, &shared));
                (reloads, reload)
            });

            let (reloads, reload) = match reading.await {
                Ok(read) => read,
                Err(error) => {
                    if unread.replace(error).is_none() || trigger == ReloadTrigger::Signal {
                        log_unread(error, &self.tls, limits.as_deref(), &services);
                    }
                    continue;
                }
            };
            let was_unread = unread.take().is_some();

            // A signal is always answered, even if there is nothing to reload.
            if has_tls || limits.is_none() {
                Self::log_reloads(&reloads, trigger, &services);
            }
            if reloads.contains(&Reload::Reloaded) {
                expiries = Expiries::report(&self.tls, &services);
                Warning::log(&Warning::of_skipped_sections(&self.tls));
            }

            if let (Some(limits), Some(reload)) = (&limits, reload) {
                // The new limits already apply to each next message. But an idle client counts under a new limit of
                // connections only once it is woken, and the log line promises all of the limits.
                if matches!(reload, LimitsReload::Reloaded { .. }) {
                    services.lifecycle.notify_connections().wake_in_turn().await;
                }
                if was_unread && reload == LimitsReload::Unchanged {
                    services.metrics.limits_read();
                    list_problems(&[], &services);
                }
                log_limits(&lock(limits), reload, trigger, &services);
            }
        }
    }

    /// Logs and counts the results of a check.
    fn log_reloads(reloads: &[Reload], trigger: ReloadTrigger, services: &Services) {
        let errors = reloads.iter().filter_map(|reload| match reload {
            Reload::Failed(error) | Reload::StillFailing(error) => Some(error.to_string()),
            Reload::Unchanged | Reload::Reloaded => None,
        });
        let usable = &services.metrics.families.certificates_usable;
        usable.set(errors.clone().next().is_none().into());
        let problems = services.traffic.problems();
        problems.replace(&ProblemKind::CertificatesNotReloaded, errors);

        for reload in reloads {
            match reload {
                Reload::Unchanged => {}
                Reload::Reloaded => services.metrics.certificates_reloaded.inc(),
                Reload::Failed(error) => {
                    services.metrics.certificates_not_reloaded.inc();
                    warn!(%error, "certificates not reloaded");
                }
                Reload::StillFailing(error) if trigger == ReloadTrigger::Signal => {
                    warn!(%error, "certificates not reloaded");
                }
                Reload::StillFailing(_) => {}
            }
        }

        if reloads.contains(&Reload::Reloaded) {
            info!("certificates reloaded");
        } else if trigger == ReloadTrigger::Signal
            && reloads.iter().all(|it| *it == Reload::Unchanged)
        {
            info!(signal = "SIGHUP", "certificates unchanged");
        }
    }
}

fn reload_limits(
    file: &mut LimitsFile,
    trigger: ReloadTrigger,
    services: &Services,
) -> LimitsReload {
    let old = services.settings.current();
    let reload = match trigger {
        ReloadTrigger::Timer => file.reload_when_stable(&old, Instant::now()),
        ReloadTrigger::Signal => file.reload(&old),
    };
    if let LimitsReload::Reloaded { .. } = reload {
        services.apply_reload(&old.policy, &services.settings.current().policy);
    }
    reload
}

/// Logs and counts the result of a check.
fn log_limits(
    limits: &LimitsFile,
    reload: LimitsReload,
    trigger: ReloadTrigger,
    services: &Services,
) {
    let file = limits.path().display();

    match reload {
        LimitsReload::Unchanged if trigger == ReloadTrigger::Signal => {
            info!(signal = "SIGHUP", %file, "limits unchanged");
            Warning::log(limits.warnings());
        }
        LimitsReload::Unchanged => {}
        LimitsReload::Reloaded {
            added,
            removed,
            exemptions,
        } => {
            services.limits_reloaded();
            list_problems(&[], services);
            // In other programs, 0 can mean that nothing is allowed.
            let hint =
                (!exemptions.is_empty()).then(|| format!("no limit: {}", listed(&exemptions)));

            let added = listed(&added);
            let removed = listed(&removed);
            info!(%file, added, removed, hint, "limits reloaded");
            Warning::log(limits.warnings());
            log_if_empty(limits);
        }
        LimitsReload::Failed(problems) => {
            services.metrics.limits_not_reloaded();
            list_problems(&problems.0, services);
            log_problems(&problems);
        }
        LimitsReload::StillFailing(problems) => {
            list_problems(&problems.0, services);
            if trigger == ReloadTrigger::Signal {
                log_problems(&problems);
            }
        }
    }
}

/// Shows in `top` why the limits file is not in force.
fn list_problems(problems: &[Problem], services: &Services) {
    let errors = problems.iter().map(ToString::to_string);
    let listed = services.traffic.problems();
    listed.replace(&ProblemKind::LimitsNotReloaded, errors);
}

/// Logs and counts a check that could not read the files.
fn log_unread(
    error: BlockingError,
    tls: &TlsFiles,
    limits: Option<&Mutex<LimitsFile>>,
    services: &Services,
) {
    if !tls.clients.is_empty() || tls.upstream.is_some() {
        services.metrics.certificates_not_reloaded.inc();
        services.metrics.families.certificates_usable.set(0);
        let listed = services.traffic.problems();
        listed.replace(
            &ProblemKind::CertificatesNotReloaded,
            [error.to_string()].into_iter(),
        );
        warn!(%error, "certificates not reloaded");
    }

    if let Some(limits) = limits.map(lock) {
        let problem = Problem::LimitsFile {
            file: limits.path().display().to_string(),
            fault: error.to_string(),
        };
        let failed = LimitsReload::Failed(Problems(vec![problem]));
        log_limits(&limits, failed, ReloadTrigger::Timer, services);
    }
}

fn log_if_empty(limits: &LimitsFile) {
    if limits.is_empty() {
        info!(file = %limits.path().display(), "limits file empty");
    }
}

/// Logs each problem in a line of its own, up to a maximum.
fn log_problems(Problems(problems): &Problems) {
    for problem in problems.iter().take(MAX_LISTED) {
        warn!(error = %problem, "limits not reloaded");
    }
    let more = problems.len().saturating_sub(MAX_LISTED);
    if more > 0 {
        let error = crate::settings::cli::counted(more, "more problem");
        warn!(error, "limits not reloaded");
    }
}

/// Waits for the next check.
async fn tick(interval: Option<Duration>) {
    match interval {
        Some(interval) => sleep(interval).await,
        None => pending().await,
    }
}

/// The pause after a check that had no thread.
const RETRY_AFTER: Duration = Duration::from_secs(1);
