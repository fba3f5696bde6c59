//! Earlier names and functions of the log and the metrics.

use std::io;
use std::sync::Arc;

use crate::services::telemetry::RefusalEvent::{self, Refused};
use gate::{Ending, NotAccepted, Refusal, Side, VerdictKind};
use tokio::time::Instant;

#[allow(deprecated, reason = "an even earlier name")]
pub use self::tls_failed as broke;
pub use crate::services::Services as Metrics;
use crate::services::names::ConnectionFields;
pub use crate::services::telemetry::current_panic as ending;
use crate::services::telemetry::{
    ActiveConnection, ConnectionSummary, Incident, LogFormat, LogSettings, ProtocolMetrics,
    RefusalLog, closed_with_loss, finish_log,
};

#[deprecated = "use `ActiveConnection`"]
pub type Active = ActiveConnection;
#[deprecated = "use `LogFormat`"]
pub type Format = LogFormat;
#[deprecated = "use `LogSettings`"]
pub type Log = LogSettings;
#[deprecated = "use `ConnectionSummary<'a>`"]
pub type Closed<'a> = ConnectionSummary<'a>;
#[deprecated = "use `ConnectionFields<'a>`"]
pub type Who<'a> = ConnectionFields<'a>;

impl Metrics {
    #[deprecated = "use `upstream_reached` or `upstream_unreachable`"]
    pub fn upstream_up(&self, up: bool) {
        match up {
            true => self.upstream_reached(),
            false => self.upstream_unreachable(),
        }
    }

    #[deprecated = "use `certificates_reloaded` or `certificates_not_reloaded`"]
    pub fn certificate_reload(&self, usable: bool) {
        match usable {
            true => self.certificates_reloaded(),
            false => self.certificates_not_reloaded(),
        }
    }
}

impl RefusalLog {
    /// Logs a refused message, or counts it for a later line.
    pub fn refused(&self, now: Instant, fields: &ConnectionFields<'_>, refusal: Refusal) {
        self.add(now, fields, Refused(refusal, Default::default()));
    }

    /// Logs pre-settled messages that the broker did not accept, or counts them for a later line.
    pub fn not_accepted(&self, now: Instant, fields: &ConnectionFields<'_>, lost: NotAccepted) {
        self.add(now, fields, RefusalEvent::NotAccepted(lost));
    }
}

impl ProtocolMetrics {
    #[deprecated = "use `add_turn`"]
    pub fn absorb(&self, meter: &gate::Meter) {
        self.add_turn(meter)
    }
}

/// Logs summaries once a second: repeated refusals that are due, and the number of dropped lines.
pub async fn log_every_second(services: Arc<Metrics>) {
    services.keep_time().await;
}

/// Logs all remaining summaries at the end of the program.
pub fn log_remaining(services: &Metrics) {
    finish_log(&services.refusals);
}

/// Logs the end of a connection.
pub fn closed(fields: &ConnectionFields<'_>, ending: Ending, closed: ConnectionSummary<'_>) {
    closed_with_loss(fields, ending, closed, [0; 2]);
}

/// Logs an oversized packet or frame that is not a message.
#[deprecated = "the relay logs this itself"]
pub fn control_oversize(
    fields: &ConnectionFields<'_>,
    side: Side,
    verdict: VerdictKind,
    size: u64,
    limit: u64,
) {
    Incident::ControlOversize(gate::internal::ControlExcess {
        side,
        verdict,
        size,
        limit,
    })
    .log(fields);
}

/// Logs malformed data from a side.
#[deprecated = "the relay logs this itself"]
pub fn malformed(fields: &ConnectionFields<'_>, side: Side, error: &str) {
    Incident::Malformed(side, error).log(fields);
}

/// Logs the TLS error of a side.
#[deprecated = "the relay logs this itself"]
pub fn tls_failed(fields: &ConnectionFields<'_>, side: Side, fault: &io::Error) {
    Incident::Tls(side, fault).log(fields);
}
