//! What all connections and tasks of one sizegate share. It may use only `transport` and the gate.
//!
//! | folder | keeps |
//! | --- | --- |
//! | `brokers` | each broker's health and its own size limit |
//! | `lifecycle` | the stage of the shutdown, and the notices that wake the connections |
//! | `logins` | the clients that their broker has not accepted yet |
//! | `memory` | the use of memory, and what is done when it is short |
//! | `quotas` | the allowances, debts and places under `--rate` and `--connections` |
//! | `telemetry` | the log and the metrics |
//! | `traffic` | who sends what, for the tools |

pub(crate) mod blocking;
pub(crate) mod boxed;
pub(crate) mod brokers;
mod hashed;
pub(crate) mod lifecycle;
pub(crate) mod lock;
pub(crate) mod logins;
pub(crate) mod memory;
pub(crate) mod names;
pub(crate) mod quotas;
pub(crate) mod selector;
pub(crate) mod telemetry;
pub(crate) mod traffic;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use gate::SharedSettings;
use policy::Policy;
use tokio::time::{Instant, sleep};

use self::brokers::BrokerStates;
use self::lifecycle::Lifecycle;
use self::logins::PendingClients;
use self::memory::Memory;
use self::quotas::QuotaUsage;
use self::telemetry::{Flush, MetricRegistry, NamedAddresses, RefusalLog, begin_log_second};
use self::traffic::{RuleSizes, Traffic};

/// The shared services of one sizegate.
#[derive(Clone, Debug)]
pub(crate) struct Services {
    /// The limits and the other settings of gates. A reload replaces them.
    pub(crate) settings: SharedSettings,
    pub(crate) metrics: Arc<MetricRegistry>,
    /// Who sends what.
    pub(crate) traffic: Arc<Traffic>,
    /// The health and the size limit of each broker.
    pub(crate) brokers: Arc<BrokerStates>,
    /// Repeated refusals that are not logged yet.
    pub(crate) refusals: Arc<RefusalLog>,
    pub(crate) named_addresses: Arc<NamedAddresses>,
    pub(crate) memory: Arc<Memory>,
    /// What clients have used of their rates and connection limits.
    pub(crate) quotas: Arc<QuotaUsage>,
    pub(crate) pending_clients: Arc<PendingClients>,
    pub(crate) lifecycle: Arc<Lifecycle>,
}

impl Services {
    /// Services without a memory limit, in which nothing has happened yet.
    pub(crate) fn new(settings: SharedSettings) -> prometheus::Result<Self> {
        let metrics = MetricRegistry::new(settings.clone())?;
        metrics.replace_labels(&settings.current().policy);
        // Otherwise a reload before the first scrape would find no sizes to carry over.
        metrics.rules.update(Duration::ZERO);

        Ok(Self {
            settings,
            traffic: Arc::new(Traffic::new(Instant::now())),
            brokers: Arc::new(BrokerStates::new(
                metrics.families.upstream_up.clone(),
                metrics.forwarded_to_clients(),
            )),
            metrics: Arc::new(metrics),
            refusals: Arc::default(),
            named_addresses: Arc::default(),
            memory: Arc::default(),
            quotas: Arc::default(),
            pending_clients: Arc::default(),
            lifecycle: Arc::default(),
        })
    }

    /// Services whose settings have no limit.
    #[cfg(test)]
    pub(crate) fn unlimited() -> Self {
        let settings = gate::protocols::Settings::new(traffic::tests::unlimited());
        Self::new(SharedSettings::new(settings)).expect("metrics with distinct names")
    }

    /// Once a second, logs the summaries that are due, and advances the clocks of the counters. Never returns.
    pub(crate) async fn keep_time(self: Arc<Self>) {
        let mut next_minute = Instant::now();
        loop {
            // A slot of the timeline ends with a second, so the seconds must be those of the clock.
            sleep(self.traffic.rest_of_second()).await;
            self.traffic.set_time(SystemTime::now());
            let now = Instant::now();

            self.refusals.flush(now, Flush::Due);
            self.traffic.begin_second(now, || self.metrics.sums());
            if now >= next_minute {
                next_minute = now + Duration::from_mins(1);
                self.update_rules();
            }
            begin_log_second();
        }
    }

    /// Moves all figures to the rules of a reload. This takes time, so no thread that serves clients may call it.
    pub(crate) fn apply_reload(&self, old: &Arc<Policy>, new: &Arc<Policy>) {
        let reassignment = self.traffic.reassign(old, new);
        reassignment.restate(old, new);
        let rules = &self.metrics.rules;
        rules.reassign(&reassignment, self.traffic.started());
        self.metrics.replace_labels(new);
        // Otherwise the next refusal would make the new series, on a thread that serves clients.
        self.update_rules();
        self.brokers.limits().follow(new);
        self.brokers.cuts().follow(new);
    }

    /// Counts a successful reload of the limits file, and records its time.
    pub(crate) fn limits_reloaded(&self) {
        self.metrics.limits_reloaded();
        self.traffic.limits_reloaded();
    }

    /// Collects the sizes that the rules have allowed, and forgets those of more than an hour ago.
    pub(crate) fn update_rules(&self) {
        self.metrics.rules.update(self.traffic.uptime());
    }

    /// The sizes that have passed under each rule, by its name.
    pub(crate) fn dated_sizes(&self) -> HashMap<String, RuleSizes> {
        self.update_rules();
        self.metrics.rules.dated_sizes()
    }

    /// All metrics in Prometheus' text format 0.0.4.
    pub(crate) fn render(&self) -> String {
        self.update_rules();
        self.metrics.render(&self.memory)
    }
}
