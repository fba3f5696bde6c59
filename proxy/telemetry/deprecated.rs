//! Names from earlier releases, so that programs that use them still compile.

#![allow(missing_docs, reason = "each item names its successor")]

use super::{Metrics, ProtocolMetrics};
pub use super::{current_panic as ending, tls_failed as broke};

#[deprecated = "use `ActiveConnection`"]
pub type Active = super::ActiveConnection;
#[deprecated = "use `LogFormat`"]
pub type Format = super::LogFormat;
#[deprecated = "use `LogSettings`"]
pub type Log = super::LogSettings;
#[deprecated = "use `ConnectionSummary`"]
pub type Closed<'a> = super::ConnectionSummary<'a>;
#[deprecated = "use `ConnectionFields`"]
pub type Who<'a> = super::ConnectionFields<'a>;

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
