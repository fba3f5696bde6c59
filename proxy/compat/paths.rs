//! The released modules. Each exports its items from the folders in which they are now.

/// The command line, as it was typed.
pub mod cli {
    pub use crate::compat::cli::*;
    pub use crate::settings::cli::{
        AdminAddress, EarlyExit, FAILED, Flag, ForListener, ListenAddress, OutputStream, Shell,
        TypedFlag, Upstream, flags, in_effect, server_name, typed_flags,
    };
}

/// The meaning of a command line, with all its problems.
pub mod config {
    pub use ::gate::protocols::{OnUnknown, ProtocolChoice};

    pub use crate::compat::config::{Config, Listener};
    pub use crate::settings::cli::{Upstream, server_name};
    pub use crate::settings::config::{
        Destination, LimitsFile, LimitsReload, Problem, Problems, UpstreamTls,
    };
}

/// The start and the shutdown of a sidecar.
pub mod run {
    pub use crate::process::run::{RunError, Sidecar};
}

pub mod admin {
    pub use crate::compat::services::serve_admin as serve;
    pub use crate::sockets::admin::http;
}

pub mod commands {
    pub use crate::compat::config::dispatch;
}

pub mod gate {
    pub use ::gate::protocols::Opaque;
    pub use ::gate::*;
}

pub mod lifecycle {
    pub use crate::compat::lifecycle::*;
    pub use crate::process::drain::{DrainOutcome, DrainTimes, drain};
    pub use crate::process::signals::{ReloadSignal, Signals};
    pub use crate::services::lifecycle::{Lifecycle, ShutdownStage};
}

pub mod listen {
    pub use crate::compat::listen::*;
    pub use crate::sockets::listen::{
        HandshakeRefusal, IncomingClient, ListenerSettings, PortSharing, ProxyHeaderMatch,
        Redirect, Rejection, bind, looks_like, match_proxy_header,
    };
}

pub mod live {
    pub use self::top::page;

    pub mod report {
        pub use crate::compat::live::LiveFacts;
        pub use crate::services::traffic::Latest;
        pub use crate::tools::report::{
            ClientDirection, ClientName, ClientReport, Count, DirectionReport, LiveReport,
            MessageReport, OtherLimit, OtherRefusal, OtherRefusals,
        };
    }

    pub mod socket {
        pub use crate::compat::live::serve_socket as serve;
        pub use crate::tools::live::socket::{ask, bind, find};
    }

    pub mod top {
        pub use crate::settings::cli::subcommands::TopArgs;
        pub use crate::tools::top::run;

        pub mod page {
            pub use crate::compat::live::serve_page as serve;
        }
    }
}

pub mod telemetry {
    pub use crate::compat::telemetry::*;
    pub use crate::services::names::{ClientKey, ConnectionFields};
    pub use crate::services::telemetry::{
        ActiveConnection, ConnectionSummary, Flush, LogFormat, LogSettings, Panic, ProtocolMetrics,
        RefusalLog, UPSTREAM_REASONS, contain, current_panic, panicked, start,
    };
    pub use crate::services::traffic::{
        ClientSums, ConnectionTraffic, NotedMessage, Sums, Traffic,
    };
}

pub mod upstream {
    pub use crate::sockets::upstream::{
        ConnectError, Connected, OwnConnectionEntry, OwnConnections, Route, connect,
    };

    #[deprecated = "use `OwnConnectionEntry`"]
    pub type Entry = OwnConnectionEntry;
}
