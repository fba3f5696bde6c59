//! Names from earlier releases, so that programs that use them still compile.

#![allow(missing_docs, reason = "each item names its successor")]
#![allow(
    non_upper_case_globals,
    reason = "constants stand for renamed variants"
)]

use super::{PortSharing, ProxyHeaderMatch, Rejection};
pub use super::{match_proxy_header as beginning, negotiate_client as welcome};

#[deprecated = "use `ProxyHeaderMatch`"]
pub type Beginning = ProxyHeaderMatch;
#[deprecated = "use `ListenerSettings`"]
pub type Door = super::ListenerSettings;
#[deprecated = "use `IncomingClient`"]
pub type Guest = super::IncomingClient;
#[deprecated = "use `PortSharing`"]
pub type Sharing = PortSharing;
#[deprecated = "use `Rejection`"]
pub type Unwelcome = Rejection;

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

impl Rejection {
    #[deprecated = "use `close`"]
    pub async fn show_out(self) {
        self.close().await;
    }
}
