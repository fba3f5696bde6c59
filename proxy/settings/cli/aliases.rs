//! Translates alternative spellings, such as the deprecated name of a flag, to the usual ones.

use super::{DrainJobs, Flags, Invocation, ON_BROKER_DOWN, TypedFlag};
use crate::transport::{IS_LINUX, is_gvisor};

/// Adds the successor of a renamed flag, and the scheme that `--tls-cert` implies.
pub(super) fn translate(typed: &mut Vec<TypedFlag>) -> Result<(), String> {
    let has = |name| {
        typed
            .iter()
            .any(|typed| typed.flag == name && typed.is_common())
    };
    let has_certificate = has("--tls-cert");
    let has_interval = has(RELOAD_INTERVAL);

    let listeners = typed.iter_mut().filter(|typed| typed.flag == "--listen");
    let addresses: Vec<_> = listeners.filter_map(|it| it.value.as_mut()).collect();
    if has_certificate && !addresses.iter().any(|address| address.contains("://")) {
        for address in addresses {
            address.insert_str(0, "tls://");
        }
    }

    if let Some(alias) = typed.iter().find(|it| it.flag == TLS_RELOAD_INTERVAL) {
        if has_interval {
            return Err(format!(
                "{TLS_RELOAD_INTERVAL} is an earlier name of {RELOAD_INTERVAL}: expected only one of them"
            ));
        }
        // An invalid value is reported only for the flag that was typed.
        if Flags::parse_alone(alias).is_ok() {
            typed.push(TypedFlag {
                flag: RELOAD_INTERVAL,
                ..alias.clone()
            });
        }
    }
    Ok(())
}

impl Invocation {
    /// Adds the flags whose default depends on another flag, or on the system.
    pub(super) fn imply_defaults(&mut self) {
        // With the default of `--linger`, this time fills the grace period of a pod in Kubernetes.
        let awaits_jobs = self.flags.drain_jobs == DrainJobs::Wait;
        // Elsewhere the broker would accept each check of its port, and log it.
        let has_silent_checks = IS_LINUX && !is_gvisor();
        let keeps_ports_open = !has_silent_checks && !self.flags.listen.is_empty();
        for (applies, flag, value) in [
            (awaits_jobs, "--drain-timeout", "25s"),
            (keeps_ports_open, ON_BROKER_DOWN, "wait"),
        ] {
            if applies && !self.has(flag) {
                let (value, line) = (Some(value.to_owned()), None);
                let added = self.add(TypedFlag { flag, value, line });
                added.expect("a valid value");
            }
        }
    }

    /// The name under which the operator has typed a flag.
    pub(crate) fn spelling(&self, flag: &'static str) -> &'static str {
        match flag {
            RELOAD_INTERVAL if self.has(TLS_RELOAD_INTERVAL) => TLS_RELOAD_INTERVAL,
            _ => flag,
        }
    }
}

impl TypedFlag {
    /// What to write instead, if the flag is deprecated.
    pub(crate) fn deprecation(&self) -> Option<&'static str> {
        match self.flag {
            TLS_RELOAD_INTERVAL => Some("use --reload-interval instead"),
            "--hold-memory" => Some("remove it; it has no effect, because no messages are held"),
            _ => None,
        }
    }
}

const RELOAD_INTERVAL: &str = "--reload-interval";
const TLS_RELOAD_INTERVAL: &str = "--tls-reload-interval";
