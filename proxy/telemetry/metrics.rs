//! All metrics with their names, help texts and labels.
//!
//! All label values come from the program or its configuration. Series start at zero, so that Prometheus sees
//! the first event as an increase; only a large configuration leaves some out. For an allowed message,
//! counting neither locks nor allocates.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use gate::OwnMetric;
use gate::internal::SharedSettings;
use gate::policy::{Direction, Policy};
use prometheus::core::Collector;
use prometheus::{
    Error, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry, TextEncoder,
};

use super::protocol::{OwnSeries, ProtocolMetrics};
use super::rules::{RuleMetrics, RuleVecs};
use super::sizes::SizeHistograms;
use super::{labels, process};
use crate::memory::Memory;
use crate::traffic::Sums;

/// All metrics of one sizegate.
#[derive(Debug)]
pub(crate) struct MetricRegistry {
    registry: Registry,
    /// The metrics of each protocol; [`UNKNOWN`] is the last one.
    protocols: Vec<(&'static str, Arc<ProtocolMetrics>)>,
    denied: IntCounterVec,
    pub(crate) rules: RuleMetrics,
    started: SystemTime,
    forwarded: [IntCounter; 2],
    lost: [IntCounter; 2],
    pub(crate) upstream_up: IntGauge,
    upstream_errors: IntCounterVec,
    certificate_expiry: IntGaugeVec,
    pub(crate) certificates_reloaded: IntCounter,
    pub(crate) certificates_not_reloaded: IntCounter,
    pub(crate) draining: IntGauge,
    pub(super) throttled: IntCounterVec,
    buffer_limit: IntGaugeVec,
    buffer_used: IntGaugeVec,
    buffer_widened: IntGaugeVec,
    pressure: IntGauge,
    fitting_clients: IntGauge,
    pub(super) evicted: IntCounter,
    limits_reloads: [IntCounter; 2],
    limits_read: IntGauge,
    limits_usable: IntGauge,
    /// 0 while any TLS file is unusable.
    pub(crate) certificates_usable: IntGauge,
}

impl MetricRegistry {
    /// Metrics for these protocols, each with its name and its protocol-specific metrics.
    ///
    /// Fails if two different metrics have the same name, which would be a programming error.
    pub(crate) fn new(
        known: impl Iterator<Item = (&'static str, &'static [OwnMetric])>,
    ) -> Result<Self, Error> {
        let registry = Registry::new();
        let mut vecs = MetricVecs {
            messages: MESSAGES.counters(&registry)?,
            denied: DENIED.counters(&registry)?,
            sizes: SizeHistograms::new(SIZES.name, SIZES.help, SIZES.labels)?,
            connections: CONNECTIONS.counters(&registry)?,
            active: ACTIVE.gauges(&registry)?,
            closed: CLOSED.counters(&registry)?,
            malformed: MALFORMED.counters(&registry)?,
        };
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
            Ok((name, Arc::new(ProtocolMetrics::new(name, &mut vecs, own))))
        });
        let protocols = protocols.collect::<Result<_, Error>>()?;
        registry.register(Box::new(vecs.sizes))?;

        let forwarded = FORWARDED.counters(&registry)?;
        let lost = LOST.counters(&registry)?;
        let upstream_errors = UPSTREAM_ERRORS.counters(&registry)?;
        for reason in UPSTREAM_REASONS {
            upstream_errors.with_label_values(&[reason]);
        }
        let upstream_up = UPSTREAM_UP.gauge_at(&registry, 1)?;
        BUILD_INFO
            .gauges(&registry)?
            .with_label_values(&[env!("CARGO_PKG_VERSION")])
            .set(1);
        let [success, failure] = RELOAD_RESULTS;
        let certificate_reloads = CERTIFICATE_RELOADS.counters(&registry)?;
        let limits_reloads = LIMITS_RELOADS.counters(&registry)?;
        registry.register(Box::new(DROPPED_LINES.clone()))?;
        HELD.gauge_at(&registry, 0)?;
        let metrics = Self {
            protocols,
            denied: vecs.denied,
            rules: RuleMetrics::new(RuleVecs {
                limit: RULE_LIMIT.gauges(&registry)?,
                largest: RULE_LARGEST.gauges(&registry)?,
                oversize: RULE_OVERSIZE.counters(&registry)?,
                info: LIMITS_INFO.gauges(&registry)?,
            }),
            started: SystemTime::now(),
            forwarded: Direction::ALL.map(|it| forwarded.with_label_values(&[it.as_str()])),
            lost: Direction::ALL.map(|it| lost.with_label_values(&[it.as_str()])),
            upstream_up,
            upstream_errors,
            certificate_expiry: CERTIFICATE_EXPIRY.gauges(&registry)?,
            certificates_reloaded: certificate_reloads.with_label_values(&[success]),
            certificates_not_reloaded: certificate_reloads.with_label_values(&[failure]),
            draining: DRAINING.gauge_at(&registry, 0)?,
            throttled: THROTTLED.counters(&registry)?,
            buffer_limit: BUFFER_LIMIT.gauges(&registry)?,
            buffer_used: BUFFER_USED.gauges(&registry)?,
            buffer_widened: BUFFER_WIDENED.gauges(&registry)?,
            pressure: PRESSURE.gauge_at(&registry, 0)?,
            fitting_clients: FITTING_CLIENTS.gauge_at(&registry, 0)?,
            evicted: EVICTED.counters(&registry)?.with_label_values::<&str>(&[]),
            limits_reloads: RELOAD_RESULTS
                .map(|result| limits_reloads.with_label_values(&[result])),
            limits_read: LIMITS_READ.gauge_at(&registry, 0)?,
            limits_usable: LIMITS_USABLE.gauge_at(&registry, 1)?,
            certificates_usable: CERTIFICATES_USABLE.gauge_at(&registry, 1)?,
            registry,
        };
        for event in ["delayed", "held"] {
            metrics.throttled.with_label_values(&[event, OTHER]);
        }
        Ok(metrics)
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

    /// Returns the metrics, which then show the rules of these settings and of those that replace them.
    pub(crate) fn with_settings(self, settings: &SharedSettings) -> Self {
        self.replace_labels(&settings.current().policy);
        let rules = self.rules.following(settings.clone());
        // Otherwise a reload before the first scrape would find no sizes to carry over.
        rules.update(Duration::ZERO);
        Self { rules, ..self }
    }

    /// Starts the counters for the vhosts, groups and quotas of a policy, and removes those for earlier ones.
    pub(crate) fn replace_labels(&self, policy: &Policy) {
        let (vhosts, groups) = (policy.vhost_labels(), policy.group_labels());
        labels::keep_only(&self.denied, "vhost", &vhosts);
        labels::keep_only(&self.denied, "group", &groups);
        self.add_labels(&vhosts, &groups);
        labels::follow_quotas(&self.throttled, policy);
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

    /// Counts received bytes that were not forwarded, by direction.
    pub(crate) fn lost(&self, bytes: [u64; 2]) {
        self.lost
            .iter()
            .zip(bytes)
            .for_each(|(counter, bytes)| counter.inc_by(bytes));
    }

    /// Whether the last attempt to reach each broker succeeded.
    pub(crate) fn is_upstream_up(&self) -> bool {
        self.upstream_up.get() != 0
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
        self.upstream_errors.with_label_values(&[reason]).inc();
    }

    /// Records when the certificates of a role expire.
    pub(crate) fn certificate_expiry(&self, role: &'static str, not_after: SystemTime) {
        let gauge = self.certificate_expiry.with_label_values(&[role]);
        gauge.set(seconds(not_after));
    }

    /// Counts a successful reload of the limits file, and records its time.
    pub(crate) fn limits_reloaded(&self) {
        let [success, _] = &self.limits_reloads;
        success.inc();
        self.limits_read();
    }

    /// Records that the limits in force were read now.
    pub(crate) fn limits_read(&self) {
        self.limits_usable.set(1);
        self.limits_read.set(seconds(SystemTime::now()));
    }

    /// Counts a changed limits file that was unusable.
    pub(crate) fn limits_not_reloaded(&self) {
        self.limits_usable.set(0);
        let [_, failure] = &self.limits_reloads;
        failure.inc();
    }

    /// The counts of `sizegate_throttled_total`, by rule and event, except for zeros.
    pub(crate) fn throttled_by_rule(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        let mut rules = BTreeMap::<_, BTreeMap<_, _>>::new();
        for series in self
            .throttled
            .collect()
            .iter()
            .flat_map(|it| it.get_metric())
        {
            let count = series.get_counter().get_value() as u64;
            if let ([event, rule], 1..) = (series.get_label(), count) {
                let events = rules.entry(rule.value().to_owned()).or_default();
                events.insert(event.value().to_owned(), count);
            }
        }
        rules
    }

    /// Sets the level of the shortage of memory, and the number of clients that fit.
    pub(super) fn set_memory(&self, level: u8, fitting_clients: usize) {
        self.pressure.set(level.into());
        self.fitting_clients
            .set(i64::try_from(fitting_clients).unwrap_or(i64::MAX));
    }

    /// All metrics in Prometheus' text format 0.0.4.
    pub(crate) fn render(&self, memory: &Memory) -> String {
        for (gauge, bytes) in [
            (&self.buffer_limit, memory.budget().size()),
            (&self.buffer_used, memory.budget().used()),
            (&self.buffer_widened, memory.width_budget().used()),
        ] {
            let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
            gauge.with_label_values::<&str>(&[]).set(bytes);
        }
        let families = self.registry.gather();
        // Only families without a name or series cause an error, and the registry returns none.
        let mut text = TextEncoder::new()
            .encode_to_string(&families)
            .unwrap_or_default();
        process::render(self.started, &mut text);
        text
    }
}

/// The metric vectors from which the metrics of each protocol are created.
pub(super) struct MetricVecs {
    pub(super) messages: IntCounterVec,
    pub(super) denied: IntCounterVec,
    pub(super) sizes: SizeHistograms,
    pub(super) connections: IntCounterVec,
    pub(super) active: IntGaugeVec,
    pub(super) closed: IntCounterVec,
    pub(super) malformed: IntCounterVec,
}

/// The protocol label while the protocol is unknown.
pub(super) const UNKNOWN: &str = "unknown";
/// The label value for names that are not configured.
pub(super) const OTHER: &str = "other";

fn seconds(time: SystemTime) -> i64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_secs()).unwrap_or(i64::MAX)
}

/// The reasons for failed connections to the broker, as label values.
pub const UPSTREAM_REASONS: [&str; 7] = [
    "resolve",
    "refused",
    "unreachable",
    "timeout",
    "tls",
    "loop",
    OTHER,
];

/// The definition of a metric.
struct MetricSpec {
    name: &'static str,
    help: &'static str,
    labels: &'static [&'static str],
}

impl MetricSpec {
    fn counters(&self, registry: &Registry) -> Result<IntCounterVec, Error> {
        let vec = IntCounterVec::new(Opts::new(self.name, self.help), self.labels)?;
        registry.register(Box::new(vec.clone()))?;
        Ok(vec)
    }

    /// A gauge without labels, with its first value.
    fn gauge_at(&self, registry: &Registry, value: i64) -> Result<IntGauge, Error> {
        let gauge = self.gauges(registry)?.with_label_values::<&str>(&[]);
        gauge.set(value);
        Ok(gauge)
    }

    fn gauges(&self, registry: &Registry) -> Result<IntGaugeVec, Error> {
        let vec = IntGaugeVec::new(Opts::new(self.name, self.help), self.labels)?;
        registry.register(Box::new(vec.clone()))?;
        Ok(vec)
    }
}

/// The label values for the result of a reload.
const RELOAD_RESULTS: [&str; 2] = ["success", "failure"];
/// Static, because the log starts before the metrics.
pub(super) static DROPPED_LINES: LazyLock<IntCounter> = LazyLock::new(|| {
    let help = "Log lines that exceeded the rate limit, or that standard error did not accept.";
    IntCounter::new("sizegate_log_lines_dropped_total", help).expect("a valid name")
});

/// Defines metrics by name and labels. The comment of each is its help text.
macro_rules! define_metrics {
    ($(#[doc = $help:literal] $spec:ident = $name:literal $labels:expr;)+) => {
        $(const $spec: MetricSpec = MetricSpec { name: $name, help: $help.trim_ascii(), labels: &$labels };)+
    };
}

define_metrics! {
    /// Messages by verdict.
    MESSAGES = "sizegate_messages_total" ["protocol", "direction", "verdict"];
    /// Messages over their limit that were refused.
    DENIED = "sizegate_messages_denied_total" ["protocol", "direction", "action", "vhost", "group"];
    /// The limit of each size rule; 0 is no limit.
    RULE_LIMIT = "sizegate_rule_limit_bytes" ["rule", "direction"];
    /// The largest message that each rule has allowed in about the last hour.
    RULE_LARGEST = "sizegate_rule_largest_bytes" ["rule", "direction"];
    /// Messages over the limit of each rule.
    RULE_OVERSIZE = "sizegate_rule_oversize_total" ["rule", "direction", "verdict"];
    /// Always 1. The digest is equal for sizegates with the same limits.
    LIMITS_INFO = "sizegate_limits_info" ["digest", "dry_run"];
    /// Sizes of all messages.
    SIZES = "sizegate_message_size_bytes" ["protocol", "direction"];
    /// Connections by protocol.
    CONNECTIONS = "sizegate_connections_total" ["protocol"];
    /// Open connections with a known protocol.
    ACTIVE = "sizegate_connections_active" ["protocol"];
    /// Closed connections, by the side that closed them and the reason.
    CLOSED = "sizegate_connections_closed_total" ["protocol", "side", "reason"];
    /// Bytes forwarded from one side to the other.
    FORWARDED = "sizegate_forwarded_bytes_total" ["direction"];
    /// Bytes that were received and not forwarded, because their connection ended.
    LOST = "sizegate_lost_bytes_total" ["direction"];
    /// Near the container's memory limit: 1 if buffers stop growing, 2 if new clients are closed, 3 if stalled connections are closed. Else 0.
    PRESSURE = "sizegate_memory_pressure" [];
    /// The clients that fit into the container's memory limit: the connected ones and further idle ones. 0 without a limit.
    FITTING_CLIENTS = "sizegate_memory_fitting_clients" [];
    /// Stalled connections that were closed because memory was short.
    EVICTED = "sizegate_memory_evictions_total" [];
    /// Connections on which a side sent malformed data.
    MALFORMED = "sizegate_malformed_total" ["protocol", "side"];
    /// 0 if the last attempt to reach any one broker failed, else 1.
    UPSTREAM_UP = "sizegate_upstream_up" [];
    /// Failed connection attempts to the broker.
    UPSTREAM_ERRORS = "sizegate_upstream_connect_errors_total" ["reason"];
    /// When the first certificate of a role expires, in seconds since 1970.
    CERTIFICATE_EXPIRY = "sizegate_certificate_expiry_timestamp_seconds" ["role"];
    /// Reloads of changed TLS files.
    CERTIFICATE_RELOADS = "sizegate_certificate_reloads_total" ["result"];
    /// Reloads of the changed limits file.
    LIMITS_RELOADS = "sizegate_limits_reloads_total" ["result"];
    /// When the limits file in force was read, in seconds since 1970. 0 without such a file.
    LIMITS_READ = "sizegate_limits_last_reload_timestamp_seconds" [];
    /// The memory budget for larger buffers.
    BUFFER_LIMIT = "sizegate_buffer_memory_limit_bytes" [];
    /// The part of the memory budget that connections have borrowed.
    BUFFER_USED = "sizegate_buffer_memory_used_bytes" [];
    /// The memory that connections may fill because they have widened for their messages.
    BUFFER_WIDENED = "sizegate_buffer_memory_widened_bytes" [];
    /// 0 while the limits file is unusable, else 1.
    LIMITS_USABLE = "sizegate_limits_last_reload_successful" [];
    /// 0 while a TLS file is unusable, else 1.
    CERTIFICATES_USABLE = "sizegate_certificate_last_reload_successful" [];
    /// Deprecated: always 0.
    HELD = "sizegate_held_bytes" [];
    /// Messages that a rate delayed, and clients that a connection limit held.
    THROTTLED = "sizegate_throttled_total" ["event", "rule"];
    /// 1 while sizegate shuts down, else 0.
    DRAINING = "sizegate_draining" [];
    /// Always 1, with the version as a label.
    BUILD_INFO = "sizegate_build_info" ["version"];
}
