//! Starts, updates and renders the series of the metrics.
//!
//! All label values come from the program or its configuration. Series start at zero, so that Prometheus sees
//! the first event as an increase; only a large configuration leaves some out. For an allowed message,
//! counting neither locks nor allocates.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, LazyLock};
use std::time::{SystemTime, UNIX_EPOCH};

use gate::SharedSettings;
use gate::protocols::PROTOCOLS;
use policy::{Direction, Policy};
use prometheus::core::Collector;
use prometheus::{Error, IntCounter, Registry, TextEncoder};

use super::metrics::Families;
use super::protocol::{OwnSeries, ProtocolMetrics};
use super::rules::RuleMetrics;
use super::sizes::SizeHistograms;
use super::vhosts::VhostLabels;
use super::{labels, process};
use crate::services::memory::Memory;
use crate::services::traffic::Sums;

/// All metrics of one sizegate.
#[derive(Debug)]
pub(crate) struct MetricRegistry {
    registry: Registry,
    /// The metrics of each protocol; [`UNKNOWN`] is the last one.
    protocols: Vec<(&'static str, Arc<ProtocolMetrics>)>,
    pub(crate) families: Families,
    pub(crate) rules: RuleMetrics,
    pub(crate) vhosts: VhostLabels,
    started: SystemTime,
    forwarded: [IntCounter; 2],
    lost: [IntCounter; 2],
    pub(crate) certificates_reloaded: IntCounter,
    pub(crate) certificates_not_reloaded: IntCounter,
}

impl MetricRegistry {
    /// Metrics for all protocols, and for the rules in force.
    ///
    /// Fails if two different metrics have the same name, which would be a programming error.
    pub(crate) fn new(settings: SharedSettings) -> Result<Self, Error> {
        let registry = Registry::new();
        let families = Families::new(&registry)?;
        let mut sizes = SizeHistograms::new()?;

        let known = PROTOCOLS.iter().map(|it| (it.name, it.metrics));
        let unknown = (UNKNOWN, &[][..]);
        let mut series = HashMap::new();
        let protocols = known.chain([unknown]).map(|(name, own)| {
            let own = own.iter().map(|metric| {
                let shared = match series.entry((metric.name, metric.help)) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(new) => new.insert(OwnSeries::new(metric, &registry)?),
                };
                Ok(shared.clone())
            });
            let own = own.collect::<Result<_, Error>>()?;
            let metrics = ProtocolMetrics::new(name, &families, &mut sizes, own);
            Ok((name, Arc::new(metrics)))
        });
        let protocols = protocols.collect::<Result<_, Error>>()?;

        registry.register(Box::new(sizes))?;
        registry.register(Box::new(DROPPED_LINES.clone()))?;

        for reason in UPSTREAM_REASONS {
            families.upstream_errors.with_label_values(&[reason]);
        }
        for result in [SUCCESS, FAILURE] {
            families.limits_reloads.with_label_values(result);
        }
        for event in ["delayed", "held"] {
            families.throttled.with_label_values(&[event, OTHER]);
        }

        let version = env!("CARGO_PKG_VERSION");
        families.build_info.with_label_values(&[version]).set(1);
        families.upstream_up.set(1);
        families.limits_usable.set(1);
        families.certificates_usable.set(1);
        families.state_usable.set(1);

        let reloads = &families.certificate_reloads;
        Ok(Self {
            registry,
            protocols,
            vhosts: VhostLabels::default(),
            rules: RuleMetrics::new(families.clone(), settings),
            started: SystemTime::now(),
            forwarded: Direction::ALL
                .map(|direction| families.forwarded.with_label_values(&[direction.as_str()])),
            lost: Direction::ALL
                .map(|direction| families.lost.with_label_values(&[direction.as_str()])),
            certificates_reloaded: reloads.with_label_values(SUCCESS),
            certificates_not_reloaded: reloads.with_label_values(FAILURE),
            families,
        })
    }

    /// Adds configured vhosts and groups as label values. If there are many, their counters are created when
    /// they are needed, and only those of `other` start at zero.
    pub(crate) fn add_labels(&self, vhosts: &[&str], groups: &[&str]) {
        let [vhosts, groups] = [vhosts, groups].map(|names| {
            let names = names.iter().copied().filter(|&name| name != OTHER);
            Vec::from_iter(names.chain([OTHER]))
        });
        let pairs = labels::started_pairs(&vhosts, &groups);
        for (_, protocol) in &self.protocols {
            protocol.start_denied(&pairs);
        }
    }

    /// Starts the counters for the vhosts, groups and quotas of a policy, and removes those for earlier ones.
    pub(crate) fn replace_labels(&self, policy: &Policy) {
        let (vhosts, groups) = (policy.vhost_labels(), policy.group_labels());
        let learnt = self.vhosts.all();
        let kept = Vec::from_iter(learnt.iter().map(String::as_str).chain(vhosts.clone()));
        labels::keep_only(&self.families.denied, "vhost", &kept);
        labels::keep_only(&self.families.denied, "group", &groups);
        self.add_labels(&vhosts, &groups);
        labels::follow_quotas(&self.families.throttled, policy);
    }

    /// The messages of all clients since the start, by direction.
    pub(crate) fn sums(&self) -> [Sums; 2] {
        let protocols = self.protocols.iter().map(|(_, protocol)| protocol.sums());
        protocols.fold(Default::default(), |[sent, received], [more, further]| {
            [sent + more, received + further]
        })
    }

    /// The metrics of a protocol, for one lookup per connection.
    ///
    /// An unknown name returns the metrics of `unknown`.
    pub(crate) fn protocol(&self, name: &str) -> Arc<ProtocolMetrics> {
        let found = self.protocols.iter().find(|(known, _)| *known == name);
        let (_, metrics) = found
            .or(self.protocols.last())
            .expect("the unknown protocol is always there");
        Arc::clone(metrics)
    }

    /// Counts bytes that were forwarded.
    #[inline]
    pub(crate) fn forwarded(&self, direction: Direction, bytes: u64) {
        let [to_broker, to_client] = &self.forwarded;
        match direction {
            Direction::ToBroker => to_broker.inc_by(bytes),
            Direction::ToClient => to_client.inc_by(bytes),
        }
    }

    /// The counter of the bytes that clients have got.
    pub(crate) fn forwarded_to_clients(&self) -> IntCounter {
        let [_, to_client] = &self.forwarded;
        to_client.clone()
    }

    /// Counts received bytes that were not forwarded, by direction.
    pub(crate) fn lost(&self, bytes: [u64; 2]) {
        for (counter, bytes) in self.lost.iter().zip(bytes) {
            counter.inc_by(bytes);
        }
    }

    /// Whether the last attempt to reach each broker succeeded.
    pub(crate) fn is_upstream_up(&self) -> bool {
        self.families.upstream_up.get() != 0
    }

    /// The number of open connections with a known protocol.
    pub(crate) fn active_connections(&self) -> u64 {
        let protocols = self.protocols.iter();
        protocols.map(|(_, protocol)| protocol.active()).sum()
    }

    /// Counts a failed connection attempt, with one of [`UPSTREAM_REASONS`].
    pub(crate) fn upstream_error(&self, reason: &'static str) {
        let known = UPSTREAM_REASONS.contains(&reason);
        let reason = if known { reason } else { OTHER };
        let errors = &self.families.upstream_errors;
        errors.with_label_values(&[reason]).inc();
    }

    /// Records when the certificates of a role expire.
    pub(crate) fn certificate_expiry(&self, role: &'static str, not_after: SystemTime) {
        let gauge = self.families.certificate_expiry.with_label_values(&[role]);
        gauge.set(seconds(not_after));
    }

    /// Records from when a certificate of a role is close to its expiry.
    pub(crate) fn certificate_expires_soon(&self, role: &'static str, from: SystemTime) {
        let gauges = &self.families.certificate_expires_soon;
        gauges.with_label_values(&[role]).set(seconds(from));
    }

    /// Records when the certificate of a role that most urgently needs renewal expires.
    pub(crate) fn certificate_urgent_expiry(&self, role: &'static str, not_after: SystemTime) {
        let gauges = &self.families.certificate_urgent_expiry;
        gauges.with_label_values(&[role]).set(seconds(not_after));
    }

    /// Counts a successful reload of the limits file, and records its time.
    pub(crate) fn limits_reloaded(&self) {
        let reloads = &self.families.limits_reloads;
        reloads.with_label_values(SUCCESS).inc();
        self.limits_read();
    }

    /// Records that the limits in force were read now.
    pub(crate) fn limits_read(&self) {
        self.families.limits_usable.set(1);
        self.families.limits_read.set(seconds(SystemTime::now()));
    }

    /// Counts a changed limits file that was unusable.
    pub(crate) fn limits_not_reloaded(&self) {
        self.families.limits_usable.set(0);
        let reloads = &self.families.limits_reloads;
        reloads.with_label_values(FAILURE).inc();
    }

    /// The counts of `sizegate_throttled_total`, by rule and event, except for zeros.
    pub(crate) fn throttled_by_rule(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        let mut rules = BTreeMap::<_, BTreeMap<_, _>>::new();
        let throttled = self.families.throttled.collect();
        for series in throttled.iter().flat_map(|it| it.get_metric()) {
            let count = series.get_counter().get_value() as u64;
            if let ([event, rule], 1..) = (series.get_label(), count) {
                let events = rules.entry(rule.value().to_owned()).or_default();
                events.insert(event.value().to_owned(), count);
            }
        }
        rules
    }

    /// All metrics in Prometheus' text format 0.0.4.
    pub(crate) fn render(&self, memory: &Memory) -> String {
        let (families, budget) = (&self.families, memory.budget());
        families.buffer_limit.set(clamped(budget.size()));
        families.buffer_used.set(clamped(budget.used()));
        let widened = memory.width_budget().used();
        families.buffer_widened.set(clamped(widened));
        let families = self.registry.gather();
        // Only families without a name or series cause an error, and the registry returns none.
        let mut text = TextEncoder::new()
            .encode_to_string(&families)
            .unwrap_or_default();
        process::render(self.started, &mut text);
        text
    }
}

/// The protocol label while the protocol is unknown.
pub(crate) const UNKNOWN: &str = "unknown";
/// The label value for names that are not configured.
pub(crate) const OTHER: &str = "other";

fn seconds(time: SystemTime) -> i64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    clamped(since.as_secs())
}

/// A number as the value of a gauge.
pub(super) fn clamped(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// The reasons for failed connections to the broker, as label values.
pub(crate) const UPSTREAM_REASONS: [&str; 7] = [
    "resolve",
    "refused",
    "unreachable",
    "timeout",
    "tls",
    "loop",
    OTHER,
];

// The labels for the result of a reload.
const SUCCESS: &[&str] = &["success"];
const FAILURE: &[&str] = &["failure"];
/// Static, because the log starts before the metrics.
pub(super) static DROPPED_LINES: LazyLock<IntCounter> = LazyLock::new(|| {
    let help = "Log lines that exceeded the rate limit, or that standard error did not accept.";
    IntCounter::new("sizegate_log_lines_dropped_total", help).expect("a valid name")
});
