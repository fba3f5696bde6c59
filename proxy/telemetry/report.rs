//! The fields of all log lines about a connection, and the lines about its end.
//!
//! Fields have the same names on all lines, and unknown ones are omitted. Names from peers are limited
//! in length and logged as strings, which the formatter escapes, so that a client cannot forge a log
//! line. Payloads and credentials are never logged.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::time::Duration;

use gate::Ending;
use gate::policy::Identity;
use tracing::error;

use super::Panic;
use super::log::in_json;

/// The fields that identify a connection.
#[derive(Clone, Copy, Debug)]
pub struct ConnectionFields<'a> {
    /// The connection number, unique while the program runs.
    pub connection: u64,
    /// The client's address.
    pub peer: SocketAddr,
    /// The protocol, once it is known.
    pub protocol: Option<&'static str>,
    /// The names that the client gave.
    pub identity: Identity<'a>,
    /// Whether the broker has accepted it.
    pub is_accepted: bool,
    /// The configured group of the client's user.
    pub group: Option<&'a str>,
}

/// Details of a closed connection.
#[derive(Clone, Copy, Debug, Default)]
pub struct ConnectionSummary<'a> {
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
        let [vhost, user, group, client, claimed_name] = $crate::telemetry::report::names($fields);
        tracing::$level!(
            connection = $fields.connection,
            peer = %$fields.peer,
            protocol = $fields.protocol,
            vhost = vhost.as_deref(),
            user = user.as_deref(),
            group = group.as_deref(),
            client = client.as_deref(),
            claimed_name = claimed_name.as_deref(),
            $($rest)+
        );
    }};
}
pub(super) use connection_line;

/// Logs the end of a connection.
pub fn closed(fields: &ConnectionFields<'_>, ending: Ending, closed: ConnectionSummary<'_>) {
    closed_with_loss(fields, ending, closed, [0; 2]);
}

/// The same with the received bytes that were not forwarded, by direction.
pub(crate) fn closed_with_loss(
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

/// Logs the end of a connection that panicked. The client's names are no longer available.
pub fn panicked(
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
        what = in_json(&*panic.error),
        location = &*panic.location,
        place = in_json(&*panic.location),
        backtrace = panic.backtrace.as_deref(),
        sent_bytes = closed.sent,
        received_bytes = closed.received,
        duration_seconds = closed.lasted.as_secs_f64(),
        presettled_lost = (closed.lost > 0).then_some(closed.lost),
        "connection panicked"
    );
}

/// The virtual host, user, group and client id for the log. Until the broker has accepted the client,
/// there is only a fifth value: an unconfirmed name, which anybody could use.
pub(super) fn names<'a>(fields: &ConnectionFields<'a>) -> [Option<Cow<'a, str>>; 5] {
    let Identity {
        vhost,
        user,
        client,
        ..
    } = fields.identity;
    if fields.is_accepted {
        [vhost, user, fields.group, client, None].map(|name| name.map(bounded))
    } else {
        let claimed = user.or(client).map(|name| cut(name, LONGEST_CLAIM));
        [None, None, None, None, claimed]
    }
}

/// A peer's text for the log, limited to [`LONGEST`] bytes.
pub(super) fn bounded(text: &str) -> Cow<'_, str> {
    cut(text, LONGEST)
}

/// Limits the length of a text and replaces characters that change how a line looks.
fn cut(text: &str, longest: usize) -> Cow<'_, str> {
    if text.len() <= longest && !text.contains(is_deceptive) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::new();
    for character in text.chars() {
        let end = shown.len();
        if is_deceptive(character) {
            shown.push_str(&format!("<U+{:04X}>", u32::from(character)));
        } else {
            shown.push(character);
        }
        if shown.len() > longest {
            shown.truncate(end);
            shown.push(MARK);
            break;
        }
    }
    Cow::Owned(shown)
}

/// Whether a character ends a line, moves the cursor, or changes the direction of text. The formatter
/// already escapes those below U+0080.
fn is_deceptive(character: char) -> bool {
    matches!(character,
        '\u{80}'..='\u{9F}'
        | '\u{61C}'
        | '\u{200B}'..='\u{200F}'
        | '\u{2028}'..='\u{202E}'
        | '\u{2060}'..='\u{206F}'
        | '\u{FEFF}')
}

/// The maximum length of a peer's text, in bytes.
pub(super) const LONGEST: usize = 256;
/// The maximum length of an unconfirmed name, in bytes.
const LONGEST_CLAIM: usize = 64;
/// Marks a text that was shortened.
const MARK: char = '\u{2026}';
