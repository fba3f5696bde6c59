//! Names from earlier releases, so that programs that use them still compile.
//!
//! The public module of the same name re-exports each module of this file.

#![allow(missing_docs, reason = "each item names its successor")]
#![allow(
    non_upper_case_globals,
    reason = "constants stand for renamed variants"
)]

use std::ops::{Deref, DerefMut};
use std::os::fd::AsFd;
use std::process::ExitCode;
use std::sync::Arc;

use crate::cli::{Args, CommandLine, EarlyExit};
use crate::config::{Config, Problems};
use crate::lifecycle::{FileReloader, Lifecycle, ReloadSignal};
use crate::listen::{PortSharing, ProxyHeaderMatch, Rejection};
use crate::telemetry::{Metrics, ProtocolMetrics};
use crate::transport::descriptors::{DescriptorReserve, DescriptorUse};

/// A module with the earlier names of types, followed by other items.
macro_rules! renamed {
    ($module:ident: $($old:ident $(<$parameter:tt>)? = $new:ident),*; $($item:item)*) => {
        pub(crate) mod $module {
            $(
                #[deprecated = concat!("use `", stringify!($new), "`")]
                pub type $old $(<$parameter>)? = crate::$module::$new $(<$parameter>)?;
            )*
            $($item)*
        }
    };
}

renamed! {
    cli: Admin = AdminAddress, Stop = EarlyExit, Stream = OutputStream;
    pub use gate::policy::{LimitSpecError, SizeError, group_spec, limit_spec};
}
renamed! {
    lifecycle: Certificates = FileReloader, Hangups = ReloadSignal, Outcome = DrainOutcome,
        Patience = DrainTimes, Stage = ShutdownStage;
}
renamed! {
    listen: Beginning = ProxyHeaderMatch, Door = ListenerSettings, Guest = IncomingClient,
        Sharing = PortSharing, Unwelcome = Rejection;
    pub use crate::listen::{match_proxy_header as beginning, negotiate_client as welcome};
}
renamed! { relay: Census = ClientCounts, Shared = RelayContext; }
renamed! {
    telemetry: Active = ActiveConnection, Format = LogFormat, Log = LogSettings,
        Closed<'a> = ConnectionSummary, Who<'a> = ConnectionFields;
    pub use crate::telemetry::{current_panic as ending, tls_failed as broke};
}
renamed! { transport: Origin = ClientOrigin, Stream = SocketStream, Tls<S> = TlsSocket; }
renamed! { upstream: Entry = OwnConnectionEntry; }

pub(crate) mod descriptors {
    pub use crate::transport::descriptors::{DescriptorReserve as Reserve, DescriptorUse as Use};
}

/// The interface between the relay and the protocols, from the crate `sizegate-gate`.
pub mod gate {
    pub use ::gate::protocols::Opaque;
    pub use ::gate::*;
}

/// The result of [`crate::cli::parse`] can be used like [`Args`].
impl Deref for CommandLine {
    type Target = Args;

    fn deref(&self) -> &Args {
        &self.args
    }
}

impl DerefMut for CommandLine {
    fn deref_mut(&mut self) -> &mut Args {
        &mut self.args
    }
}

impl Config {
    #[deprecated = "use `new`"]
    pub fn from_args(line: &CommandLine) -> Result<Self, Problems> {
        Self::new(line)
    }
}

impl EarlyExit {
    #[deprecated = "use `print`"]
    pub fn say(&self) -> ExitCode {
        self.print()
    }
}

impl Lifecycle {
    #[deprecated = "use `is_draining`"]
    pub fn draining(&self) -> bool {
        self.is_draining()
    }

    #[deprecated = "use `record_cut`"]
    pub fn note_cut(&self) {
        self.record_cut();
    }
}

impl PortSharing {
    #[deprecated = "use `Exclusive`"]
    pub const Alone: Self = Self::Exclusive;
    #[deprecated = "use `PerThread`"]
    pub const EachThread: Self = Self::PerThread;
}

impl ProxyHeaderMatch {
    #[deprecated = "use `Undecided`"]
    pub const Perhaps: Self = Self::Undecided;
}

impl FileReloader {
    #[deprecated = "use `run`"]
    pub async fn keep(self, signal: ReloadSignal, metrics: Arc<Metrics>) {
        self.run(signal, metrics).await;
    }
}

impl Rejection {
    #[deprecated = "use `close`"]
    pub async fn show_out(self) {
        self.close().await;
    }
}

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
