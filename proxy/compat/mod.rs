//! Released names and shapes that sizegate itself no longer uses. They keep older Rust code working.
//!
//! Each module below is exported again from the folder with its name, so the old paths stay valid. Items that need
//! private fields are in a file `compat.rs` beside those fields.

#![allow(missing_docs, reason = "each item names its successor")]
#![allow(
    non_upper_case_globals,
    reason = "constants stand for renamed variants"
)]

mod args;
pub(crate) mod cli;
pub(crate) mod config;
pub(crate) mod listen;
pub(crate) mod live;
pub(crate) mod services;

/// The interface between the relay and the protocols, from the crate `sizegate-gate`.
pub mod gate {
    pub use ::gate::protocols::Opaque;
    pub use ::gate::*;
}

pub(crate) mod relay {
    pub use super::services::{ClientCounts, RelayContext, serve};

    #[deprecated = "use `ClientCounts`"]
    pub type Census = ClientCounts;
    #[deprecated = "use `RelayContext`"]
    pub type Shared = RelayContext;
}

pub(crate) mod telemetry {
    use std::io;

    use gate::{Ending, Refusal, Side, VerdictKind};
    use tokio::time::Instant;

    #[allow(deprecated, reason = "an even earlier name")]
    pub use self::tls_failed as broke;
    pub use crate::services::Services as Metrics;
    pub use crate::telemetry::current_panic as ending;
    use crate::telemetry::{
        ConnectionFields, ConnectionSummary, Incident, ProtocolMetrics, RefusalLog,
        closed_with_loss,
    };

    #[deprecated = "use `ActiveConnection`"]
    pub type Active = crate::telemetry::ActiveConnection;
    #[deprecated = "use `LogFormat`"]
    pub type Format = crate::telemetry::LogFormat;
    #[deprecated = "use `LogSettings`"]
    pub type Log = crate::telemetry::LogSettings;
    #[deprecated = "use `ConnectionSummary`"]
    pub type Closed<'a> = ConnectionSummary<'a>;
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

    impl RefusalLog {
        /// Logs a refused message, or counts it for a later line.
        pub fn refused(&self, now: Instant, fields: &ConnectionFields<'_>, refusal: Refusal) {
            self.refused_with(now, fields, refusal, Default::default());
        }
    }

    impl ProtocolMetrics {
        #[deprecated = "use `add_turn`"]
        pub fn absorb(&self, meter: &gate::Meter) {
            self.add_turn(meter);
        }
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
}

pub(crate) mod transport {
    use std::os::fd::AsFd;

    use crate::transport::descriptors::{DescriptorReserve, DescriptorUse};

    #[deprecated = "use `ClientOrigin`"]
    pub type Origin = crate::transport::ClientOrigin;
    #[deprecated = "use `SocketStream`"]
    pub type Stream = crate::transport::SocketStream;
    #[deprecated = "use `TlsSocket`"]
    pub type Tls<S> = crate::transport::TlsSocket<S>;

    impl DescriptorReserve {
        #[deprecated = "use `includes`"]
        pub fn has(&mut self, new: &impl AsFd, of: DescriptorUse) -> bool {
            self.includes(new, of)
        }

        #[deprecated = "use `includes_next`"]
        pub fn has_next(&mut self, open: &impl AsFd, of: DescriptorUse) -> bool {
            self.includes_next(open, of)
        }
    }

    impl<S> crate::transport::TlsSocket<S> {
        #[deprecated = "use `inner`"]
        pub fn below(&self) -> &S {
            self.inner()
        }
    }
}

pub(crate) mod upstream {
    #[deprecated = "use `OwnConnectionEntry`"]
    pub type Entry = crate::upstream::OwnConnectionEntry;
}
