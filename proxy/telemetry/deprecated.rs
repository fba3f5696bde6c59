//! Names from earlier releases, so that programs that use them still compile.

#![allow(missing_docs, reason = "each item names its successor")]

use std::io;

use gate::{Side, VerdictKind};

#[allow(deprecated, reason = "an even earlier name")]
pub use self::tls_failed as broke;
pub use super::current_panic as ending;
use super::{ConnectionFields, Incident, Metrics, ProtocolMetrics};

#[deprecated = "use `ActiveConnection`"]
pub type Active = super::ActiveConnection;
#[deprecated = "use `LogFormat`"]
pub type Format = super::LogFormat;
#[deprecated = "use `LogSettings`"]
pub type Log = super::LogSettings;
#[deprecated = "use `ConnectionSummary`"]
pub type Closed<'a> = super::ConnectionSummary<'a>;
#[deprecated = "use `ConnectionFields`"]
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

impl ProtocolMetrics {
    #[deprecated = "use `add_turn`"]
    pub fn absorb(&self, meter: &gate::Meter) {
        self.add_turn(meter);
    }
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
    Incident::ControlOversize(side, verdict, size, limit).log(fields);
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
