//! The headings and marks of `sizegate top`, and what they mean. `tables` chooses the columns and fills them.
//!
//! The page has more room, so `page/columns.rs` has longer names and meanings for some headings.

use crate::services::traffic::ProblemKind;
use crate::tools::report::marks::NO_USER;
use crate::tools::shared::text::Heading;

pub(super) const LARGEST: Heading = Heading::number("Largest");
pub(super) const SIZE: Heading = Heading::number("Size");
pub(super) const LIMIT: Heading = Heading::number("Limit");
pub(super) const OVER: Heading = Heading::number("Over");
pub(super) const REFUSED: Heading = Heading::number("Refused");
pub(super) const MESSAGES: Heading = Heading::number("Messages");
pub(super) const SENT: Heading = Heading::number("Sent");
pub(super) const RECEIVED: Heading = Heading::number("Received");
pub(super) const COUNT: Heading = Heading::number("Count");
pub(super) const AGO: Heading = Heading::number("Ago");
pub(super) const APPLIED: Heading = Heading::number("Applied");
pub(super) const WATCHED: Heading = Heading::number("Watched");
pub(super) const HOUR: Heading = Heading::number("Hour");
pub(super) const DAY: Heading = Heading::number("Day");
pub(super) const PER_SECOND: Heading = Heading::number("Msg/s");
/// It stands among the numbers, so that it is never shortened.
pub(super) const NODE: Heading = Heading::number("Node");
pub(super) const NOW: Heading = Heading::number("Now");
pub(super) const MESSAGES_NOW: Heading = Heading::number("Msg now");
pub(super) const SHARE: Heading = Heading::number("Of limit");
pub(super) const CONNECTIONS: Heading = Heading::number("Conns");
pub(super) const LOGINS: Heading = Heading::number("Logins");
pub(super) const ESTIMATED_MESSAGES: Heading = Heading::number("Est. msgs");
pub(super) const ESTIMATED_BYTES: Heading = Heading::number("Est. bytes");
pub(super) const PROTOCOL: Heading = Heading::text("Protocol");
pub(super) const OVER_RATE: Heading = Heading::number("Over rate");
pub(super) const UTC: Heading = Heading::number("UTC");
pub(super) const BYTE_RATE: Heading = Heading::number("Rate");
pub(super) const MESSAGE_RATE: Heading = Heading::number("Msg rate");
pub(super) const MOST_BYTES: Heading = Heading::text("Most bytes");
pub(super) const MOST_MESSAGES: Heading = Heading::text("Most messages");
pub(super) const OVER_IN_WORDS: Heading = Heading::text("Over");
pub(super) const WHO: Heading = Heading::text("Who");
pub(super) const WHAT: Heading = Heading::text("What");
pub(super) const MOST_FROM: Heading = Heading::text("Most from");
pub(super) const USER: Heading = Heading::text("User");
pub(super) const USERS: Heading = Heading::text("Users");
pub(super) const SENDERS: Heading = Heading::text("Senders");
pub(super) const CLIENT: Heading = Heading::text("Client");
pub(super) const FROM: Heading = Heading::text("From");
pub(super) const VHOST: Heading = Heading::text("Vhost");
pub(super) const ADDRESS: Heading = Heading::text("Address");
pub(super) const MESSAGE_ID: Heading = Heading::text("Message id");
pub(super) const CORRELATION_ID: Heading = Heading::text("Correlation id");
pub(super) const TIME: Heading = Heading::text("Time");
pub(super) const RULE: Heading = Heading::text("Rule");
pub(super) const RESULT: Heading = Heading::text("Result");
pub(super) const WARNING: Heading = Heading::text("Warning");
pub(super) const PROBLEM: Heading = Heading::text("Problem");
pub(super) const DETAIL: Heading = Heading::text("Detail");
pub(super) const DIRECTION: Heading = Heading::text("Direction");

/// Follows the name of a user whose clients share an entry.
pub(super) const SEVERAL: &str = " (several clients)";
/// Follows the latest client id of a problem.
pub(super) const SEVERAL_IDS: &str = " (several ids)";
pub(super) const ALL_CLEAR: &str = "Nothing needs attention";

/// The kinds of problems with which no client can log in. Their age is the time since they began.
pub(super) const OUTAGES: [ProblemKind; 2] = [
    ProblemKind::BrokerUnreachable,
    ProblemKind::LoginsUnanswered,
];

/// The labels of `sizegate_throttled_total` that are no plain words.
pub(super) const EVENT_TEXTS: [(&str, &str); 7] = [
    ("would-refuse", "would be refused"),
    ("would-delay", "would be delayed"),
    ("would-hold", "would be held"),
    ("full", "with a full read-ahead"),
    ("would-fill", "would fill the read-ahead"),
    ("closed", "closed after a hold"),
    ("ended-delayed", "ended while delayed"),
];

/// Each row fits a line of 80 characters.
#[rustfmt::skip]
const MEANINGS: [(&[Heading], &str); 16] = [
    (&[LARGEST], "the largest message (and its age); for a rule, the largest allowed"),
    (&[LIMIT], "the limit of that message, or the amount of a rule"),
    (&[OVER], "messages over their limit, also in a dry run; for a rate, waits"),
    (&[OVER_RATE], "those of them that a rate has refused"),
    (&[MESSAGES], "all messages; a terminal adds up sent and received ones"),
    (&[PER_SECOND], "the most messages in one second; choose a rate above it"),
    (&[SENT], "bytes that the client has sent, including refused messages"),
    (&[RECEIVED], "bytes that the broker has sent to it, including refused ones"),
    (&[ESTIMATED_MESSAGES], "messages to an address within an hour, estimated from a sample"),
    (&[ESTIMATED_BYTES], "their bytes; a row of several addresses has no estimate"),
    (&[FROM], "the IP address, or the number of a user's clients"),
    (&[CONNECTIONS, LOGINS], "open connections, and logins within an hour"),
    (&[AGO, COUNT], "the time since it last happened, and how often it did"),
    (&[APPLIED], "whether a rule has matched; if not, look for a misspelt name"),
    (&[HOUR, DAY], "the messages that this default would have refused in that time"),
    (&[MOST_FROM], "the senders of most of these messages, each with its count"),
];

#[rustfmt::skip]
const MARKS: [(&str, &str); 10] = [
    ("0, but near", "a message of the last 35 days reached 80 % (too low: over 100 %)"),
    ("ended", "it has not happened for over two minutes, but stays listed for an hour"),
    ("at most", "includes messages that a rule may allow"),
    ("≥, at least", "may be too low: a row was dropped, or small messages are sampled"),
    ("since reload", "messages over the default from before the reload are missing"),
    ("-", "no such message in this time"),
    ("<1%", "a share of all sent messages and bytes that is too small to estimate"),
    ("cam/…", "several addresses with this beginning, or a name that is cut"),
    (NO_USER, "no user name; (unverified user) is one that no broker has checked"),
    ("Ki, Mi, k, M", "1024 and 1024² bytes, a thousand and a million; all rounded up"),
];

/// The columns that `--once` lacks.
#[rustfmt::skip]
pub(super) const ON_SCREEN: [(Heading, &str); 4] = [
    (NOW, "forwarded bytes a second, over the last ten seconds"),
    (MESSAGES_NOW, "forwarded messages a second, over the last ten seconds"),
    (SHARE, "the largest message as a share of its limit"),
    (SENDERS, "clients that are known to send to an address; there may be more"),
];

#[rustfmt::skip]
const OF_TIMELINE: [(&[Heading], &str); 4] = [
    (&[UTC], "the time of day at which a slot of the timeline began"),
    (&[BYTE_RATE], "forwarded bytes a second, on average in a slot of the timeline"),
    (&[MESSAGE_RATE], "forwarded messages a second in that slot"),
    (&[MOST_BYTES], "its busiest user or client; likewise MOST MESSAGES"),
];

/// The terms of a terminal, each with its meaning.
pub(super) fn legend() -> impl Iterator<Item = (String, &'static str)> {
    let columns = MEANINGS
        .into_iter()
        .chain(OF_TIMELINE)
        .map(|(headings, meaning)| {
            let names = Vec::from_iter(headings.iter().map(|it| it.name.to_uppercase()));
            (names.join(", "), meaning)
        });
    columns.chain(MARKS.map(|(mark, meaning)| (mark.to_owned(), meaning)))
}

/// What the legend says about a column that has a line of its own there.
pub(super) fn meaning_of(heading: Heading) -> &'static str {
    let of_screen = ON_SCREEN.into_iter().find(|(it, _)| *it == heading);
    let printed = MEANINGS.into_iter().find(|(its, _)| *its == [heading]);
    let meaning = of_screen.map(|(_, it)| it).or(printed.map(|(_, it)| it));
    meaning.expect("a column with a line in the legend")
}
