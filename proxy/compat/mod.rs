//! Released names and shapes that sizegate itself no longer uses. They keep older Rust code working.
//!
//! Each module below is exported again from the folder with its name, so the old paths stay valid. Items that need
//! private fields are in a file `compat.rs` beside those fields.

#![allow(missing_docs, reason = "each item names its successor")]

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
    use std::sync::Arc;

    use crate::telemetry::RefusalEvent::{self, Refused};
    use gate::{Ending, NotAccepted, Refusal, Side, VerdictKind};
    use tokio::time::Instant;

    #[allow(deprecated, reason = "an even earlier name")]
    pub use self::tls_failed as broke;
    pub use crate::services::Services as Metrics;
    pub use crate::telemetry::current_panic as ending;
    use crate::telemetry::{
        ActiveConnection, ConnectionFields, ConnectionSummary, Incident, LogFormat, LogSettings,
        ProtocolMetrics, RefusalLog, closed_with_loss, finish_log,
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
}

pub(crate) mod transport {
    use std::os::fd::AsFd;

    use crate::transport::descriptors::{DescriptorReserve, DescriptorUse};
    use crate::transport::{ClientOrigin, SocketStream, TlsSocket};

    #[deprecated = "use `ClientOrigin`"]
    pub type Origin = ClientOrigin;
    #[deprecated = "use `SocketStream`"]
    pub type Stream = SocketStream;
    #[deprecated = "use `TlsSocket<S>`"]
    pub type Tls<S> = TlsSocket<S>;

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

    impl<S> TlsSocket<S> {
        #[deprecated = "use `inner`"]
        pub fn below(&self) -> &S {
            self.inner()
        }
    }
}

pub(crate) mod upstream {
    use crate::upstream::OwnConnectionEntry;

    #[deprecated = "use `OwnConnectionEntry`"]
    pub type Entry = OwnConnectionEntry;
}
