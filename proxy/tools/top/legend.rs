//! What the columns and marks of `sizegate top` mean. The page has other columns, and its own legend in `page.html`.

use crate::tools::shared::text::TitledTable;

/// The legend for a terminal.
pub(super) fn table() -> TitledTable {
    let rows = LEGEND
        .iter()
        .map(|(term, meaning)| [term, meaning].map(|it| (*it).to_owned()));
    TitledTable::new("LEGEND", "TERM,MEANING", rows)
}

/// Each row fits a line of 80 characters.
const LEGEND: [(&str, &str); 19] = [
    (
        "LARGEST",
        "the largest message; for a rule, the largest that it has allowed",
    ),
    (
        "LIMIT",
        "the limit of that message, or the amount of a rule",
    ),
    (
        "OVER",
        "messages over their limit, also in a dry run; for a rate, waits",
    ),
    ("MESSAGES", "all messages, sent and received together"),
    (
        "MSG/S",
        "the most messages in one second; choose a rate above it",
    ),
    (
        "SENT",
        "bytes that the client has sent, including refused messages",
    ),
    (
        "RECEIVED",
        "bytes that the broker has sent to it, including refused ones",
    ),
    ("FROM", "the IP address, or the number of a user's clients"),
    (
        "AGO, COUNT",
        "the time since it last happened, and how often it did",
    ),
    (
        "APPLIED",
        "whether a rule has matched; if not, look for a misspelt name",
    ),
    (
        "HOUR, DAY",
        "the messages that this default would have refused in that time",
    ),
    (
        "MOST FROM",
        "the senders of most of these messages, each with its count",
    ),
    (
        "0, but near",
        "no refusal yet, but a message reached 80 % (too low: over 100 %)",
    ),
    ("at most", "includes messages that a rule may allow"),
    (
        "since reload",
        "messages over the default from before the reload are missing",
    ),
    ("-", "no such message in this time"),
    (
        "cam/…",
        "several addresses with this beginning, or a name that is cut",
    ),
    (
        "(no user)",
        "no user name; (unverified user) is one that no broker has checked",
    ),
    (
        "Ki, Mi, k, M",
        "1024 and 1024² bytes, a thousand and a million; all rounded up",
    ),
];
