//! The keys of `top --json` and of `/live.json`. Each field is a key.
//!
//! `sizegate top` reads the report only from its own version, so a field has a default only if an empty value is left out.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use policy::{Direction, RuleLabel};
use serde::{Deserialize, Serialize};

use super::attention::Attention;
use super::busiest::BusiestNow;
use super::marks::{Closeness, Enforcement};
use super::records::FoundRecords;
use super::row_search::FurtherRows;
use super::search::{FoundBy, Search};
use super::selector::RowSelector;
use super::timeline::{SlotReport, TrafficRate};
use crate::services::traffic::{
    ByDirection, Count, Latest, Load, Outdated, ProblemReport, RuleSizes,
};
use crate::tools::shared::text::json_text;

/// What an operator wants to know.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Report {
    /// The version of sizegate.
    pub(crate) version: String,
    /// The addresses for clients.
    pub(crate) listen: Vec<String>,
    /// Seconds since the start.
    pub(crate) uptime_seconds: u64,
    /// The seconds that all sums cover: at least an hour or a day, once sizegate has run for so long.
    pub(crate) covered_seconds: Latest<u64>,
    /// Whether the last attempt to reach the broker succeeded.
    pub(crate) broker_reachable: bool,
    /// Whether any attempt has ended, so that `broker_reachable` is more than an assumption.
    pub(crate) broker_checked: bool,
    /// Whether the shutdown has begun.
    pub(crate) shutting_down: bool,
    /// Whether limits are only observed.
    pub(crate) dry_run: bool,
    /// The open connections whose login the broker has accepted.
    pub(crate) connections: u64,
    /// The other open connections, such as logins that are denied or wait for the broker.
    pub(crate) waiting_logins: u64,
    /// The largest messages of the last day, the largest first.
    pub(crate) largest: Vec<MessageReport>,
    /// The messages that clients send.
    pub(crate) sent: DirectionReport,
    /// The messages that clients receive.
    pub(crate) received: DirectionReport,
    pub(crate) problems: Vec<ProblemReport>,
    /// Whether a limit is advertised, so that some clients withhold a larger message themselves.
    pub(crate) advertises_limits: bool,
    /// The messages over their limit in the last hour, the newest first.
    pub(crate) oversized: Vec<OversizedReport>,
    /// At least this many further ones are missing there, because the list is full.
    pub(crate) unlisted_oversized: u64,
    /// The newest records of refusals. A snapshot has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) records: Option<FoundRecords>,
    /// Whether any client has a user name, so that the others are marked.
    pub(crate) has_users: bool,
    /// Whether the clients are in several vhosts, so that the rows name these.
    pub(crate) has_vhosts: bool,
    /// The messages that were really refused. `refused` also counts those that a dry run has forwarded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(type = "ByDirection<Latest<Load>>"))]
    pub(crate) denied: Option<ByDirection<Latest<Load>>>,
    /// Why the broker blocks publishers, while it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) blocked_reason: Option<String>,
    pub(crate) search: Search,
    /// The rates of all clients together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(type = "ByDirection<TrafficRate>"))]
    pub(crate) now: Option<ByDirection<TrafficRate>>,
    #[cfg_attr(test, ts(type = "ByDirection<BusiestNow>"))]
    pub(crate) busiest_now: ByDirection<BusiestNow>,
    /// When sizegate started, in seconds since 1970. None for snapshots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) started_at: Option<u64>,
    /// Whether the largest sizes include those of earlier starts.
    pub(crate) has_earlier_sizes: bool,
    /// The oldest slot comes first, and the current one last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) timeline: Option<Latest<Vec<SlotReport>>>,
    pub(crate) enforcement: Enforcement,
    pub(crate) attention: Vec<Attention>,
    /// The tables in which even a filter may miss a row.
    pub(crate) full_tables: Vec<String>,
    /// Why a filter may find nothing although its client exists.
    pub(crate) no_match_notes: Vec<String>,
    pub(crate) by_user: Vec<GroupReport>,
    pub(crate) by_address: Vec<AddressReport>,
    pub(crate) by_client: Vec<GroupReport>,
    /// The further rows that sizegate has. A filter finds them.
    pub(crate) unlisted_users: usize,
    pub(crate) unlisted_clients: usize,
    /// None unless sizegate has searched all its rows for a filter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) further: Option<FurtherRows>,
    pub(crate) rules: Vec<RuleReport>,
    pub(crate) unlisted_rules: usize,
    /// For sent and received messages, the other limit below which the refusals are an upper bound.
    pub(crate) exact_from: [u64; 2],
    /// The time since the last reload. Unless `exact_from` is 0, the refusals above it count only from then on.
    pub(crate) reload_age_seconds: Option<u64>,
    /// It changes with the text of the limits in force, on which the suggestion builds.
    pub(crate) limits_revision: String,
    /// A limits file; empty if the caller does not show it.
    pub(crate) suggestion: String,
    /// Those of its comments that the operator must see before the file is replaced.
    pub(crate) suggestion_warnings: Vec<String>,
    /// The limits that it adds or raises, as comments.
    pub(crate) suggestion_summary: Vec<String>,
    /// The snapshots that the facts come from, the oldest first; none for a running sizegate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) sources: Vec<SourceReport>,
}

impl Report {
    pub(crate) fn json(&self) -> String {
        json_text(self)
    }

    pub(crate) fn has_all_clients(&self) -> bool {
        self.unlisted_clients == 0 && !self.full_tables.iter().any(|it| it == "clients")
    }
}

/// The least that each span covers, in seconds, once sizegate has run for so long.
pub(crate) const SPAN_SECONDS: Latest<u64> = Latest {
    hour: 3_600,
    day: 86_400,
};

/// A client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct ClientName {
    /// Its names for people, or its address if it has none.
    pub(crate) name: String,
    /// The virtual host.
    pub(crate) vhost: Option<String>,
    /// The user name.
    pub(crate) user: Option<String>,
    /// The client id.
    pub(crate) client: Option<String>,
    /// The IP address of its latest connection.
    pub(crate) peer: IpAddr,
}

/// A message, or several of the same user and address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Message"))]
pub(crate) struct MessageReport {
    /// The client.
    #[serde(flatten)]
    pub(crate) client: ClientName,
    /// `send` or `receive`.
    #[cfg_attr(test, ts(type = r#""send" | "receive""#))]
    pub(crate) direction: String,
    /// The address of the message.
    pub(crate) address: String,
    /// The size of the largest message, in bytes.
    pub(crate) size: u64,
    /// Its limit; 0 is no limit.
    pub(crate) limit: u64,
    /// The flag that set the limit.
    #[cfg_attr(test, ts(as = "String"))]
    pub(crate) rule: RuleLabel,
    /// The number of messages.
    pub(crate) messages: u64,
    /// Whether the last ten or more had the same size, and no different ids: the client may be sending one message again and again.
    pub(crate) is_repeated: bool,
    /// The time since the latest message.
    pub(crate) age_seconds: u64,
}

impl MessageReport {
    pub(crate) fn way(&self) -> Direction {
        match self.direction == Direction::ToClient.as_str() {
            true => Direction::ToClient,
            false => Direction::ToBroker,
        }
    }
}

/// The messages of a client in one direction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct ClientDirection {
    /// Its limit for messages without an address; 0 is no limit.
    pub(crate) limit: u64,
    /// The flag that set the limit.
    #[cfg_attr(test, ts(as = "String"))]
    pub(crate) rule: RuleLabel,
    /// Its messages.
    #[serde(flatten)]
    pub(crate) latest: Latest<Count>,
}

/// All messages in one direction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Totals"))]
pub(crate) struct DirectionReport {
    /// The limit for most clients; 0 is no limit.
    pub(crate) limit: u64,
    /// The flag that sets it.
    #[cfg_attr(test, ts(as = "String"))]
    pub(crate) rule: RuleLabel,
    /// The messages.
    #[serde(flatten)]
    pub(crate) latest: Latest<Count>,
    /// What other limits would do.
    pub(crate) other_limits: Vec<OtherLimit>,
}

/// What happens with another value for `--max-message-size` or `--max-receive-size`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct OtherLimit {
    /// The limit in bytes.
    pub(crate) limit: u64,
    /// The messages with this size or less, but more than the next smaller limit.
    pub(crate) sizes: Latest<u64>,
    /// The messages that would be refused.
    #[serde(flatten)]
    pub(crate) refused: Latest<OtherRefusals>,
}

/// The messages that another limit would refuse. A message with a rule keeps its limit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct OtherRefusals {
    /// Their number.
    pub(crate) messages: u64,
    /// The clients with the most refused messages.
    pub(crate) clients: Vec<OtherRefusal>,
}

/// The messages of one client that another limit would refuse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct OtherRefusal {
    /// The name of the client.
    pub(crate) name: String,
    /// The number of messages.
    pub(crate) messages: u64,
}

/// One snapshot.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Source"))]
pub(crate) struct SourceReport {
    /// The host, with the first listener if several sizegates have that host.
    pub(crate) node: String,
    pub(crate) file: String,
    /// When it was taken, as in RFC 3339.
    pub(crate) taken: String,
    pub(crate) age_seconds: u64,
    pub(crate) watched_seconds: u64,
    /// The digest of its limits.
    pub(crate) digest: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Oversized"))]
pub(crate) struct OversizedReport {
    #[serde(flatten)]
    pub(crate) message: MessageReport,
    /// Whether the messages were forwarded.
    pub(crate) dry_run: bool,
    /// Whether they are from several clients of the user.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) several_clients: bool,
    /// The ids of the latest ones that have any, the newest first. The views show them only for a snapshot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) ids: Vec<IdsReport>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) outdated: Option<Outdated>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) found_by: FoundBy,

    /// The node that has seen them, if the facts are from snapshots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) node: Option<String>,
}

/// The ids of one AMQP message.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Ids"))]
pub(crate) struct IdsReport {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) message_id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) correlation_id: Option<String>,
    /// The size of this message in bytes.
    pub(crate) size: u64,
}

/// The messages of a user or of a client.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Group"))]
pub(crate) struct GroupReport {
    pub(crate) name: String,
    /// The IP address of a client, or the number of clients of a user.
    pub(crate) from: String,
    /// Whether it is a client without a user name.
    pub(crate) is_anonymous: bool,
    /// Its vhosts, as far as they are known.
    pub(crate) vhosts: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) user: Option<String>,
    /// The client id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) client: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) group: Option<String>,
    /// None for the row of all clients without a user, and for a user's part in one vhost.
    #[serde(flatten)]
    #[cfg_attr(test, ts(skip))]
    pub(crate) selector: Option<RowSelector>,
    /// The rule of `--deny` that matches a client now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(as = "Option<String>"))]
    pub(crate) denied_by: Option<RuleLabel>,
    /// The nodes that have seen a client, if the facts are from snapshots.
    #[serde(skip)]
    pub(crate) nodes: BTreeSet<String>,
    /// The rates and connection limits of a client, as its problems name them.
    #[serde(skip)]
    pub(crate) quotas: Vec<RuleLabel>,
    /// As in the log. Several are joined with commas.
    pub(crate) protocol: String,
    /// The open ones; none in a snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) connections: Option<u64>,
    /// Those of the last hour; none in a snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) logins: Option<u64>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) logins_is_lower_bound: bool,
    /// Whether its figures may lack messages, because sizegate has dropped a row while it was away.
    pub(crate) is_lower_bound: Latest<bool>,
    /// Its figures in each vhost, if it has several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) by_vhost: Vec<Self>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) found_by: FoundBy,

    /// Whether it may be told its limit, so that its library may hold back a larger message.
    /// A snapshot does not know the MQTT version, and only 5.0 advertises a limit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_withhold: bool,
    /// Indexes into `oversized`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) refusals: Vec<usize>,
    /// Indexes into `problems`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) problems: Vec<usize>,
    pub(crate) sent: GroupDirection,
    pub(crate) received: GroupDirection,
}

impl GroupReport {
    /// The vhost of a client, or of a user's part.
    pub(crate) fn vhost(&self) -> Option<&str> {
        self.vhosts.first().map(String::as_str)
    }

    pub(crate) fn way(&self, direction: Direction) -> &GroupDirection {
        match direction {
            Direction::ToBroker => &self.sent,
            Direction::ToClient => &self.received,
        }
    }
}

/// Its messages in one direction, with the limit of the largest one.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "GroupWay"))]
pub(crate) struct GroupDirection {
    pub(crate) largest: u64,
    /// The time since a message of about that size was last seen.
    pub(crate) largest_age_seconds: Option<u64>,
    /// Whether it was refused before each span, so that the row does not compare it with its limit.
    pub(crate) largest_is_earlier: Latest<bool>,
    /// Whether that message was over the limit that was in force then.
    pub(crate) largest_was_over: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) largest_address: Option<String>,
    /// That message as a share of its limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) limit_percent: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) standing: Option<Closeness>,
    #[serde(flatten)]
    #[cfg_attr(test, ts(skip))]
    pub(crate) now: Option<TrafficRate>,
    /// See [`Report::denied`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(type = "Latest<Load>"))]
    pub(crate) denied: Option<Latest<Load>>,
    /// The messages in its busiest second; none for a sum of several clients.
    pub(crate) peak_messages_per_second: Option<Latest<u64>>,
    /// Only in a user's part for one vhost: its messages that each of the `other_limits` would refuse.
    /// Zeros at the end are left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) over_other_limits: Option<Latest<Vec<u64>>>,
    #[serde(flatten)]
    pub(crate) traffic: ClientDirection,
}

impl GroupDirection {
    /// The oversized messages of the last hour that were really refused; none in a snapshot.
    pub(crate) fn denied_for_size(&self) -> Option<u64> {
        let denied = self.denied?.hour.messages;
        Some(denied.saturating_sub(self.traffic.latest.hour.over_rate))
    }
}

/// The messages that clients have sent to an address since the start.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Address"))]
pub(crate) struct AddressReport {
    /// Ends with `…` if it stands for several addresses, or was shortened.
    pub(crate) address: String,
    /// The sender of the largest message comes first.
    pub(crate) users: Vec<String>,
    /// Some of the clients that have sent to it.
    pub(crate) senders: Vec<ClientName>,
    /// Whether a full table has made it the row of several addresses or users.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_shared: bool,
    pub(crate) vhosts: BTreeSet<String>,
    pub(crate) largest: u64,
    /// Whether it may have had a larger message, which was not sampled or is in a shared row.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) largest_is_lower_bound: bool,
    /// The time since a message of about that size was last seen.
    pub(crate) largest_age_seconds: Option<u64>,
    /// The limit of that message; 0 is no limit.
    pub(crate) limit: u64,
    #[cfg_attr(test, ts(as = "String"))]
    pub(crate) rule: RuleLabel,
    /// That message as a share of its limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) limit_percent: Option<u64>,
    pub(crate) over_limit: u64,
    /// Whether only its load has earned it a row, so that it lacks the sizes and refusals that a shared row has.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_lower_bound: bool,
    /// Its messages and bytes in the last hour. None in a snapshot, and for a row of several addresses.
    #[serde(flatten)]
    #[cfg_attr(test, ts(skip))]
    pub(crate) load: Option<Load>,
    /// Marks `load`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_estimate: bool,
    /// Whether `load` is below 1 % of a sampled site. It then rests on a few messages, and may be far off.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_quiet: bool,
    /// Its figures in each vhost, if it has several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) by_vhost: Vec<Self>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) found_by: FoundBy,

    /// Indexes into `oversized`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) refusals: Vec<usize>,
}

/// What a rule or a default limit has done.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Rule"))]
pub(crate) struct RuleReport {
    #[cfg_attr(test, ts(as = "String"))]
    pub(crate) rule: RuleLabel,
    /// `size`, or the name of a quota.
    pub(crate) kind: String,
    pub(crate) direction: String,
    pub(crate) limit: u64,
    /// The limit of a quota with its unit, such as `20msg/s`.
    pub(crate) amount: Option<String>,
    pub(crate) has_applied: bool,
    /// The largest message within its limit.
    pub(crate) largest: u64,
    /// Whether it may have allowed a larger message, whose address was not sampled.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) largest_is_lower_bound: bool,
    /// The time since a message of about that size was last seen.
    pub(crate) largest_age_seconds: Option<u64>,
    /// The largest message that it has forwarded in the last 35 days, also in a dry run.
    pub(crate) recent_largest: Option<u64>,
    /// The source of these two fields.
    #[serde(skip)]
    pub(crate) sizes: RuleSizes,
    pub(crate) mark: Option<Mark>,
    /// `has_applied` in words.
    pub(crate) applied: String,
    /// Whether an earlier row would look the same.
    pub(crate) is_duplicate: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) found_by: FoundBy,

    #[cfg_attr(test, ts(type = "Load"))]
    pub(crate) refused: Load,
    /// The messages over its limit in a dry run.
    #[cfg_attr(test, ts(type = "Load"))]
    pub(crate) would_refuse: Load,
    /// The events of a quota, as in `sizegate_throttled_total`.
    pub(crate) throttled: BTreeMap<String, u64>,
}

/// How a rule compares with the recent messages that it has forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) enum Mark {
    #[serde(rename = "near")]
    Near,
    #[serde(rename = "too low")]
    TooLow,
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}
