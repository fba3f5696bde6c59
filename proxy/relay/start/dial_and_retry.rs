//! Connects a client to its broker, tries again while the broker restarts, and records what each attempt has shown.

use std::io;
use std::pin::Pin;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};

use crate::relay::Relay;
use crate::sockets::upstream::{ConnectError, UpstreamEntry};
use crate::transport::{self, LoopbackEnds};

/// The way to a client's broker.
pub(in crate::relay) enum Dial<'a, B> {
    /// Gets the argument of [`Dial::begin`].
    Prepared(Box<dyn FnOnce(Duration) -> DialFuture<'a, B> + Send + 'a>),
    Begun(DialFuture<'a, B>),
}

impl<'a, B> Dial<'a, B> {
    /// `waited` is the part of `--connect-timeout` that the client has spent already.
    pub(in crate::relay) fn begin(self, waited: Duration) -> DialFuture<'a, B> {
        match self {
            Self::Prepared(begin) => begin(waited),
            Self::Begun(dial) => dial,
        }
    }
}

/// Connects to the broker when polled.
pub(super) type DialFuture<'a, B> =
    Pin<Box<dyn Future<Output = Result<BrokerConnection<B>, ConnectError>> + Send + 'a>>;

/// A connection to the broker.
pub(in crate::relay) struct BrokerConnection<B> {
    pub(in crate::relay) broker: B,
    pub(in crate::relay) entry: Option<Box<UpstreamEntry>>,
    /// None if only the socket can tell.
    pub(in crate::relay) ends: Option<LoopbackEnds>,
}

/// Dials the broker until it answers or `--connect-timeout` expires. The client waits: most broker
/// restarts are over before clients notice.
pub(in crate::relay) async fn dial_again<T, F: Future<Output = Result<T, ConnectError>>>(
    shared: &Relay,
    broker: &str,
    waited: Duration,
    dial: impl Fn() -> F,
    timeout_error: impl Fn() -> ConnectError,
) -> Result<T, ConnectError> {
    let deadline = Instant::now() + shared.flags.connect_timeout.saturating_sub(waited);
    let mut last_error = None;
    loop {
        let result = timeout_at(deadline, dial()).await;
        let result = result.unwrap_or_else(|_| Err(last_error.unwrap_or_else(&timeout_error)));
        record_attempt(shared, broker, result.as_ref());

        let error = match result {
            Ok(dialled) => return Ok(dialled),
            Err(error) => error,
        };
        if !error.may_recover() || Instant::now() + REDIAL >= deadline {
            shared.services.metrics.upstream_error(error.reason());
            return Err(error);
        }

        last_error = Some(error);
        sleep(REDIAL).await;
    }
}

/// Records what an attempt has shown about a broker.
fn record_attempt<T>(shared: &Relay, broker: &str, result: Result<&T, &ConnectError>) {
    if !result.is_err_and(|error| error.is_local() || is_about_client(shared, error)) {
        shared.services.brokers.dialled(broker, &result);
    }
}

/// Records the error with which a client gives up its broker.
pub(in crate::relay) fn record_failure(shared: &Relay, broker: &str, error: &ConnectError) {
    record_attempt::<()>(shared, broker, Err(error));
    // A probe presents no issued certificate, and does not follow a redirect back to sizegate.
    let rejects_issuer = shared.settings().policy.has_issuer()
        && error.may_reject_certificate()
        && !is_about_client(shared, error);
    if rejects_issuer || matches!(error, ConnectError::Loop) {
        shared.services.brokers.failed_untestably(broker);
    }
}

/// With an issuer, a broker that refuses one client's lack of a certificate still serves the others.
fn is_about_client(shared: &Relay, error: &ConnectError) -> bool {
    shared.settings().policy.has_issuer() && error.may_lack_certificate()
}

/// Counts a broker that closed its connection before it sent anything as unreachable.
pub(in crate::relay) fn broker_lost(shared: &Relay, fault: io::Error) -> ConnectError {
    let error = match transport::fault(&fault) {
        Some(_) => ConnectError::Tls(fault.into()),
        None => ConnectError::Unreachable(fault),
    };
    shared.services.metrics.upstream_error(error.reason());
    error
}

/// The pause between two attempts to reach the broker.
pub(in crate::relay) const REDIAL: Duration = Duration::from_millis(250);
