//! The lines about the end of a connection, and the fields with which each line about a connection begins.
//!
//! Fields have the same names on all lines, and unknown ones are omitted. Payloads and credentials are never logged.

use std::time::Duration;

use gate::Ending;
use tracing::error;

use super::Panic;
use crate::services::names::{ConnectionFields, bounded};

/// Details of a closed connection.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ConnectionSummary<'a> {
    /// The reason that the closing side gave.
    pub close_reason: Option<&'a str>,
    /// The largest message, in bytes, that was advertised to the client.
    pub advertised_limit: Option<u64>,
    /// Bytes forwarded to the broker.
    pub sent: u64,
    /// Bytes forwarded to the client.
    pub received: u64,
    /// How long the connection lasted.
    pub lasted: Duration,
    /// Pre-settled messages without an outcome.
    pub lost: u64,
}

/// Logs a line that begins with the [`ConnectionFields`]. tracing needs all field names in one macro call.
macro_rules! connection_line {
    ($level:ident, $fields:ident, $($rest:tt)+) => {{
        let [vhost, user, group, client, claimed_name] = $crate::services::names::names($fields);
        tracing::$level!(
            connection = $fields.connection,
            peer = %$fields.peer,
            protocol = $fields.protocol,
            vhost = vhost.as_deref(),
            user = user.as_deref(),
            group = group.as_deref(),
            client = client.as_deref(),
            claimed_name = claimed_name.as_deref(),
            claimed_client = $crate::services::names::claimed_client($fields).as_deref(),
            $($rest)+
        );
    }};
}
pub(super) use connection_line;

/// Logs the end of a connection, with the received bytes that were not forwarded, by direction.
pub(crate) fn closed(
    fields: &ConnectionFields<'_>,
    ending: Ending,
    closed: ConnectionSummary<'_>,
    lost: [u64; 2],
) {
    let [lost_sent_bytes, lost_received_bytes] = lost.map(|bytes| (bytes > 0).then_some(bytes));
    connection_line!(
        info,
        fields,
        side = ending.side_str(),
        reason = ending.reason.as_str(),
        close_reason = closed.close_reason.map(bounded).as_deref(),
        advertised_limit = closed.advertised_limit,
        sent_bytes = closed.sent,
        received_bytes = closed.received,
        lost_sent_bytes,
        lost_received_bytes,
        duration_seconds = closed.lasted.as_secs_f64(),
        presettled_lost = (closed.lost > 0).then_some(closed.lost),
        "connection closed"
    );
}

/// Logs a connection that has kept the ports closed for the time `waited`.
pub(crate) fn delayed_shutdown(fields: &ConnectionFields<'_>, waited_for: &str, waited: Duration) {
    let waited_seconds = waited.as_secs_f64();
    connection_line!(warn, fields, waited_for, waited_seconds, "shutdown delayed");
}

/// Logs the end of a connection that panicked. The client's names are no longer available.
pub(crate) fn panicked(
    fields: &ConnectionFields<'_>,
    ending: Ending,
    closed: ConnectionSummary<'_>,
    panic: &Panic,
) {
    error!(
        connection = fields.connection,
        peer = %fields.peer,
        protocol = fields.protocol,
        side = ending.side_str(),
        reason = ending.reason.as_str(),
        error = &*panic.error,
        location = &*panic.location,
        backtrace = panic.backtrace.as_deref(),
        sent_bytes = closed.sent,
        received_bytes = closed.received,
        duration_seconds = closed.lasted.as_secs_f64(),
        presettled_lost = (closed.lost > 0).then_some(closed.lost),
        "connection panicked"
    );
}
