//! The columns of the page. It has room for longer names than a terminal, and explains each under the pointer.

use serde::Serialize;

use self::Layout::{Number, Prose, Short, Text};
use super::blocks::capitalized;
use crate::tools::shared::text::Heading;
use crate::tools::top::headings::*;

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Column {
    pub(super) name: &'static str,
    meaning: String,
    layout: Layout,
    /// Other figures begin with the highest.
    starts_lowest: bool,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
enum Layout {
    Number,
    Text,
    /// Wider than a text.
    Prose,
    /// Never broken into lines.
    Short,
}

impl Column {
    pub(super) fn of(heading: Heading) -> Self {
        let own = COLUMNS.iter().find(|(it, ..)| *it == heading);
        let &(_, layout, remark) = own.expect("each column of the page is listed");
        let renamed = NAMES.iter().find(|(it, _)| *it == heading);
        let meaning = match SAME_MEANING.contains(&heading) {
            true => format!("{}. {remark}", capitalized(meaning_of(heading))),
            false => remark.to_owned(),
        };
        Self {
            name: renamed.map_or(heading.name, |(_, name)| name),
            meaning: meaning.trim_end().to_owned(),
            layout,
            starts_lowest: heading == AGO,
        }
    }
}

const NAMES: [(Heading, &str); 11] = [
    (AGO, "When"),
    (ESTIMATED_BYTES, "Sent"),
    (ESTIMATED_MESSAGES, "Messages"),
    (MESSAGES_NOW, "Msg/s now"),
    (OVER, "Over the limit"),
    (OVER_IN_WORDS, "Over the limit"),
    (PER_SECOND, "Peak msg/s"),
    (SENDERS, "Known senders"),
    (SHARE, "Of its limit"),
    (WHAT, "Messages"),
    (WHO, "Sender"),
];

/// The legend of a terminal explains these, and the page only adds its remark.
#[rustfmt::skip]
const SAME_MEANING: [Heading; 13] = [
    APPLIED, ESTIMATED_MESSAGES, FROM, LARGEST, LIMIT, MESSAGES_NOW, NOW, OVER, PER_SECOND, RECEIVED, SENDERS, SENT, SHARE,
];

#[rustfmt::skip]
const COLUMNS: [(Heading, Layout, &str); 38] = [
    (ADDRESS, Prose, "The topic, queue or exchange. A final … stands for several addresses, or for the rest of a long one."),
    (AGO, Number, "The time since it last happened, or for which an outage has lasted."),
    (APPLIED, Text, "An address rule is only “not seen”, because small messages are sampled."),
    (CLIENT, Prose, "The user name, and after › the client id. A client without either is named by its IP address. Anybody can claim the names in a login that was refused, held or denied."),
    (CONNECTIONS, Number, "Its open connections."),
    (COUNT, Number, "How often it happened."),
    (DETAIL, Prose, "The error, the rule or the address."),
    (DIRECTION, Text, "Whether the client was to send or to receive the message."),
    (ESTIMATED_BYTES, Number, "An estimate of the bytes within an hour. A row of several addresses has none, and a quiet one only its share of all traffic."),
    (ESTIMATED_MESSAGES, Number, "A row of several addresses has none, and a quiet one only its share of all traffic."),
    (FROM, Text, ""),
    (LARGEST, Number, "Sizes are rounded up. ≥ marks one from a sample, and – means no such message."),
    (LIMIT, Number, "1 MiB is 1,048,576 bytes, and 1 MB is 1,000,000."),
    (LOGINS, Number, "Its logins within an hour. Sort by them to find a reconnect loop."),
    (MESSAGES, Number, "The messages in the chosen direction and period, including those over their limit."),
    (MESSAGES_NOW, Number, ""),
    (MESSAGE_ID, Text, "The id of an AMQP message. Its correlation id follows if that is another one."),
    (NOW, Number, ""),
    (OVER, Number, "An address counts them since the start."),
    (OVER_IN_WORDS, Prose, "The messages over this limit, also in a dry run. For a rate or a connection limit, how often a client had to wait."),
    (PER_SECOND, Number, ""),
    (PROBLEM, Prose, "Most problems are also in the log, with this text as their message."),
    (PROTOCOL, Short, "The protocol, as in the log."),
    (RECEIVED, Number, ""),
    (REFUSED, Number, "The messages that sizegate has refused in the chosen direction and period."),
    (RESULT, Text, "What sizegate did. After ten refusals of one size, the client may be repeating one message. In a record, choose it for the further fields of the log line. Equal messages of one second share a record."),
    (RULE, Prose, "The flag that sets the limit. --max-message-size and --max-receive-size are the defaults."),
    (SENDERS, Prose, "Up to five are listed."),
    (SENT, Number, ""),
    (SHARE, Short, "Sort by it to see who will reach a limit next."),
    (SIZE, Number, "The size of the message, or of the largest of several. Sizes are rounded up, and 1 KiB is 1,024 bytes."),
    (TIME, Number, "When it happened, in your time zone."),
    (USER, Text, "The user name. (no user) stands for all clients without one."),
    (USERS, Text, "The sender of the largest message comes first. No broker has checked an (unverified user)."),
    (VHOST, Text, "The virtual host at the broker."),
    (WARNING, Prose, "A forwarded message of the last 35 days came close if it reached 80 % of the limit. Over 100 %, the limit is too low."),
    (WHAT, Text, "Its messages over their limit within an hour, including those that the list below lacks."),
    (WHO, Text, "The user, and after › the client id if all messages are from one client. For deliveries, it is the receiver."),
];
