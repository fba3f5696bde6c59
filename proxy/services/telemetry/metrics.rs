//! The names, help texts and labels of the metrics. Each is declared once, and `registry.rs` starts its series.

use prometheus::core::Collector;
use prometheus::{Error, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry};

/// Declares [`Families`]. The comment of each field is its help text.
macro_rules! declare_metrics {
    ($(#[doc = $help:literal] $field:ident: $kind:ident = $name:literal $($labels:expr)?;)+) => {
        /// Each metric with all its series. A clone has the same series.
        #[derive(Clone, Debug)]
        pub(crate) struct Families { $(#[doc = $help] pub(crate) $field: $kind,)+ }

        impl Families {
            pub(super) fn new(registry: &Registry) -> Result<Self, Error> {
                Ok(Self { $($field: register(registry, declare_metrics!($kind, $name, $help.trim() $(, $labels)?)?)?,)+ })
            }
        }
    };
    ($kind:ident, $name:expr, $help:expr) => { $kind::new($name, $help) };
    ($kind:ident, $name:expr, $help:expr, $labels:expr) => { $kind::new(Opts::new($name, $help), &$labels) };
}

declare_metrics! {
    /// Messages by verdict.
    messages: IntCounterVec = "sizegate_messages_total" ["protocol", "direction", "verdict"];
    /// Messages over their limit that were refused.
    denied: IntCounterVec = "sizegate_messages_denied_total" ["protocol", "direction", "action", "vhost", "group"];
    /// The limit of each size rule; 0 is no limit.
    rule_limit: IntGaugeVec = "sizegate_rule_limit_bytes" ["rule", "direction"];
    /// The largest message that each rule has allowed in about the last hour.
    rule_largest: IntGaugeVec = "sizegate_rule_largest_bytes" ["rule", "direction"];
    /// The largest message of each vhost that has reached 80 % of the limit of a rule in about the last hour.
    rule_near_limit: IntGaugeVec = "sizegate_rule_near_limit_bytes" ["rule", "direction", "vhost"];
    /// Messages over the limit of each rule.
    rule_oversize: IntCounterVec = "sizegate_rule_oversize_total" ["rule", "direction", "verdict"];
    /// Always 1. The digest is equal for sizegates with the same limits.
    limits_info: IntGaugeVec = "sizegate_limits_info" ["digest", "dry_run"];
    /// Connections by protocol.
    connections: IntCounterVec = "sizegate_connections_total" ["protocol"];
    /// Open connections with a known protocol.
    active: IntGaugeVec = "sizegate_connections_active" ["protocol"];
    /// Open connections whose messages the broker has stopped reading, with connection.blocked.
    blocked: IntGauge = "sizegate_connections_blocked";
    /// Closed connections, by the side that closed them and the reason.
    closed: IntCounterVec = "sizegate_connections_closed_total" ["protocol", "side", "reason"];
    /// Bytes forwarded from one side to the other.
    forwarded: IntCounterVec = "sizegate_forwarded_bytes_total" ["direction"];
    /// Bytes that were received and not forwarded, because their connection ended.
    lost: IntCounterVec = "sizegate_lost_bytes_total" ["direction"];
    /// MQTT logins that stopped waiting for their client's old connection, which may then have lost messages.
    reconnect_timeouts: IntCounter = "sizegate_reconnect_wait_timeouts_total";
    /// Near the container's memory limit: 1 if buffers stop growing, 2 if new clients are closed, 3 if stalled connections are closed. Else 0.
    pressure: IntGauge = "sizegate_memory_pressure";
    /// The clients that fit into the container's memory limit: the connected ones and further idle ones. 0 without a limit.
    fitting_clients: IntGauge = "sizegate_memory_fitting_clients";
    /// Stalled connections that were closed because memory was short.
    evicted: IntCounter = "sizegate_memory_evictions_total";
    /// Connections on which a side sent malformed data.
    malformed: IntCounterVec = "sizegate_malformed_total" ["protocol", "side"];
    /// 0 if the last attempt to reach any one broker failed, else 1.
    upstream_up: IntGauge = "sizegate_upstream_up";
    /// Failed connection attempts to the broker.
    upstream_errors: IntCounterVec = "sizegate_upstream_connect_errors_total" ["reason"];
    /// When the first certificate of a role expires, in seconds since 1970.
    certificate_expiry: IntGaugeVec = "sizegate_certificate_expiry_timestamp_seconds" ["role"];
    /// From when a certificate of a role is close to its expiry, in seconds since 1970.
    certificate_expires_soon: IntGaugeVec = "sizegate_certificate_expires_soon_timestamp_seconds" ["role"];
    /// When the certificate of a role that most urgently needs renewal expires, in seconds since 1970.
    certificate_urgent_expiry: IntGaugeVec = "sizegate_certificate_urgent_expiry_timestamp_seconds" ["role"];
    /// Reloads of changed TLS files.
    certificate_reloads: IntCounterVec = "sizegate_certificate_reloads_total" ["result"];
    /// Reloads of the changed limits file.
    limits_reloads: IntCounterVec = "sizegate_limits_reloads_total" ["result"];
    /// When the limits file in force was read, in seconds since 1970. 0 without such a file.
    limits_read: IntGauge = "sizegate_limits_last_reload_timestamp_seconds";
    /// The memory budget for larger buffers.
    buffer_limit: IntGauge = "sizegate_buffer_memory_limit_bytes";
    /// The part of the memory budget that connections have borrowed.
    buffer_used: IntGauge = "sizegate_buffer_memory_used_bytes";
    /// The memory that connections may fill because they have widened for their messages.
    buffer_widened: IntGauge = "sizegate_buffer_memory_widened_bytes";
    /// 0 while the limits file is unusable, else 1.
    limits_usable: IntGauge = "sizegate_limits_last_reload_successful";
    /// 0 while a TLS file is unusable, else 1.
    certificates_usable: IntGauge = "sizegate_certificate_last_reload_successful";
    /// 0 while the state of --state-dir cannot be loaded or saved, else 1.
    state_usable: IntGauge = "sizegate_state_usable";
    /// Messages that a rate delayed, and clients that were held or denied.
    throttled: IntCounterVec = "sizegate_throttled_total" ["event", "rule"];
    /// 1 while sizegate shuts down, else 0.
    draining: IntGauge = "sizegate_draining";
    /// Always 1, with the version as a label.
    build_info: IntGaugeVec = "sizegate_build_info" ["version"];
}

pub(super) fn register<C: Collector + Clone + 'static>(
    with: &Registry,
    metric: C,
) -> Result<C, Error> {
    with.register(Box::new(metric.clone())).map(|()| metric)
}
