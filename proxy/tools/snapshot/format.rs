//! The stored format of a snapshot: one JSON object in ASCII, which no shell and no code page can spoil.
//!
//! **Users keep these files, so every later version must read them.** A new field needs `#[serde(default)]`. Any other
//! change needs a new [`VERSION`], and a migration from this one. `tests/program/released` has a file of each version.
//!
//! No type of the running program appears here, so its tables are free to change. Sizes are in bytes, and an age is the
//! number of seconds before the snapshot was taken.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::services::traffic::is_zero;

/// The value of the key `format`.
pub(super) const FORMAT: &str = "sizegate-snapshot";
pub(super) const VERSION: u64 = 1;

/// The keys that all versions have.
#[derive(Debug, Deserialize)]
pub(super) struct Header {
    pub(super) format: String,
    pub(super) version: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Snapshot {
    pub(super) format: String,
    pub(super) version: u64,
    pub(super) source: Source,
    pub(super) limits: Limits,
    pub(super) all: Ways<Spans<Sums>>,
    /// The messages over the default since the last reload.
    pub(super) over_default: Ways<Spans<Sums>>,
    pub(super) classes: Vec<Class>,
    /// What AMQP consumers may send if a job fails.
    pub(super) job_copies: Vec<Class>,
    /// What clients have received; none before 0.1.8.
    #[serde(default)]
    pub(super) deliveries: Option<Vec<Class>>,
    pub(super) clients: Vec<Client>,
    pub(super) users: Vec<User>,
    /// What these two lists lack; none up to 0.3.0.
    #[serde(default)]
    pub(super) omitted: Option<OmittedRows>,
    pub(super) oversized: Vec<Oversized>,
    pub(super) largest: Vec<Message>,
    pub(super) problems: Vec<Problem>,
    pub(super) rules: Vec<Rule>,
    pub(super) unlisted_rules: u32,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct OmittedRows {
    pub(super) clients: Omitted,
    pub(super) users: Omitted,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Omitted {
    /// The further rows that the sizegate had.
    pub(super) unlisted: u32,
    /// Whether it has dropped a departed row within a day.
    pub(super) dropped: bool,
    /// Whether a missing row has ever had messages.
    pub(super) with_sizes: bool,
}

/// The sizegate that has made the observations.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Source {
    /// Random, and the same in all snapshots of one process.
    pub(super) process: String,
    pub(super) host: String,
    pub(super) listen: Vec<String>,
    pub(super) sizegate: String,
    /// In milliseconds since 1970.
    pub(super) taken_ms: u64,
    /// It includes the time of the earlier starts.
    pub(super) watched_ms: u64,
    /// None unless the process has loaded a state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) earlier: Option<EarlierStarts>,
    /// The seconds that the sums really cover.
    pub(super) covered: Spans<u32>,
    pub(super) reload_age: Option<u32>,
    pub(super) connections: u32,
    pub(super) broker_reachable: bool,
}

/// The starts whose sizes and samples a snapshot includes. It has none of their other counts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct EarlierStarts {
    /// The `process` of the first of them.
    pub(super) first: String,
    pub(super) watched_ms: u64,
    /// The age of their latest problem of each kind that matters for a first limit.
    #[serde(default)]
    pub(super) problem_ages: BTreeMap<String, u32>,
    /// The time since the last of them ended that had another `--mqtt-size`, `--amqp-size` or `--mqtt-vhost`.
    #[serde(default)]
    pub(super) counting_change_age: Option<u32>,
}

/// The limits in force.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Limits {
    pub(super) digest: String,
    pub(super) dry_run: bool,
    /// Those on the command line, each as one word.
    pub(super) flags: Vec<String>,
    /// The text of the limits file, if there is one.
    pub(super) file: Option<String>,
    /// Whether the signature of a token was removed from them.
    pub(super) lacks_signatures: bool,
    /// Whether the file on the disk has an edit that is not reloaded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) edited_on_disk: bool,
    /// The value of `--protocol`, if it was typed; none before 0.1.9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) protocol: Option<String>,
}

/// A value for each direction.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Ways<T> {
    pub(super) sent: T,
    pub(super) received: T,
}

/// A value for the last hour and one for the last day.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Spans<T> {
    pub(super) hour: T,
    pub(super) day: T,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Sums {
    /// The messages up to 64 bytes, up to 128 bytes, and so on. Zeros at the end are left out.
    pub(super) counts: Vec<u64>,
    pub(super) bytes: u64,
    pub(super) over_limit: u64,
    /// The messages that a rate has refused.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) over_rate: u64,
}

/// The names of a client.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Names {
    pub(super) vhost: Option<String>,
    pub(super) user: Option<String>,
    pub(super) id: Option<String>,
    pub(super) peer: IpAddr,
}

/// A message, or several of one user to one address.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Message {
    pub(super) client: Names,
    pub(super) direction: Direction,
    pub(super) address: String,
    pub(super) size: u64,
    pub(super) limit: u64,
    pub(super) rule: String,
    pub(super) messages: u64,
    /// How many of the latest ones had the same size.
    pub(super) same_size: u64,
    pub(super) age: u32,
}

/// A message with all that is needed to judge it again.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Note {
    pub(super) message: Message,
    pub(super) verdict: Verdict,
    pub(super) syntax: Syntax,
    /// Whether a rule has set its limit, and not the default.
    pub(super) has_rule: bool,
    /// Whether a rule for its user can raise the limit.
    pub(super) verified_user: bool,
    /// Whether rules match its client id.
    pub(super) own_id: bool,
    /// The vhost and the user of each other name by which rules have seen its client; none if these are unknown.
    #[serde(default)]
    pub(super) aliases: Option<Vec<[Option<Box<str>>; 2]>>,
    /// Whether it was judged by the limits of the snapshot.
    pub(super) current: bool,
    /// The age of the latest message that it stands for. Without it, that counts as seen when the snapshot was taken.
    #[serde(default)]
    pub(super) last_age: u32,
}

/// The messages of similar size from one user to one address, or from several if a table was full.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Class {
    pub(super) largest: Note,
    /// The beginning of all addresses, if there are several.
    pub(super) prefix: Option<String>,
    pub(super) several_shapes: bool,
    pub(super) several_users: bool,
    /// The smallest hashes of its senders. They are hexadecimal, because many tools round large numbers.
    pub(super) senders: Vec<String>,
    pub(super) over_limit: u64,
    pub(super) samples: u64,
    /// None before 0.1.8.
    #[serde(default)]
    pub(super) spread: Option<Spread>,
    /// The highest limit that the broker has named to its clients, if it has named one to each.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) broker_limit: Option<u64>,
    /// None up to 0.1.9, and if they are unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) upstreams: Option<Upstreams>,
}

/// What the next start needs to compare a class with the broker's own limit. It means nothing on another node.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Upstreams {
    pub(super) routes: Vec<Route>,
    /// The limit that the broker has named to the client of the largest message.
    pub(super) named_limit: Option<u64>,
    pub(super) smallest_sample: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Route {
    pub(super) upstream: String,
    /// Whether the broker could have named a limit, and has named none.
    pub(super) unlimited: bool,
}

/// How the messages of a class may differ from its largest.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Spread {
    pub(super) smallest: u64,
    /// Whether other limits than those of the snapshot have judged some.
    pub(super) limits: bool,
    pub(super) vhost: bool,
    pub(super) user: bool,
    pub(super) id: bool,
    pub(super) peer: bool,
    /// Whether rules have seen further names, such as the subject of a token.
    pub(super) aliases: bool,
    /// Whether any has had further routing keys.
    #[serde(default)]
    pub(super) copies: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Client {
    pub(super) names: Names,
    /// Its latest IP addresses, the oldest first; none up to 0.1.11.
    #[serde(default)]
    pub(super) peers: Vec<IpAddr>,
    pub(super) sums: Ways<Spans<Sums>>,
    /// The most messages in one second.
    pub(super) busiest: Ways<Spans<u64>>,
    /// Its largest messages.
    pub(super) peaks: Vec<Note>,
    /// A note without a message, if it has no `peaks`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) login: Option<Note>,
    #[serde(default)]
    pub(super) demand: Demand,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct User {
    /// Empty for the clients without a user name.
    pub(super) name: String,
    pub(super) counts: Spans<Ways<Count>>,
    pub(super) busiest: Ways<Spans<u64>>,
    pub(super) peaks: Vec<Note>,
    /// A note without a message, if it has no `peaks`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) login: Option<Note>,
    #[serde(default)]
    pub(super) demand: Demand,
}

/// What a row has needed since the start; all 0 up to 0.3.0.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Demand {
    /// The most at once.
    pub(super) connections: u32,
    /// The most in one second.
    pub(super) messages: u32,
    /// With headers and acknowledgements: the most in one second, and all.
    pub(super) bytes: u64,
    pub(super) all_bytes: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Count {
    pub(super) messages: u64,
    pub(super) bytes: u64,
    pub(super) over_limit: u64,
    /// The messages that a rate has refused.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) over_rate: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Oversized {
    pub(super) message: Message,
    pub(super) verdict: Verdict,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) several_clients: bool,
    /// The newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) ids: Vec<Ids>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Ids {
    pub(super) message_id: Option<String>,
    pub(super) correlation_id: Option<String>,
    pub(super) size: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Problem {
    pub(super) kind: String,
    pub(super) client: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) client_id: Option<String>,
    /// None up to 0.1.12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) sole_id: Option<String>,
    /// The hashes of its clients, in hexadecimal; none up to 0.1.14, and if there were too many.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) clients: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) vhost: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) claimed_name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) claimed_client: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) earlier_clients: Vec<String>,
    pub(super) peer: Option<IpAddr>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) peers: Vec<IpAddr>,
    pub(super) text: String,
    /// Up to 0.1.11 these two are missing, and the text contains both.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) rule: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) hint: Option<String>,
    pub(super) count: u64,
    /// The different client ids and IP addresses of a denial; none up to 0.1.11.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) id_count: Option<usize>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) peer_count: Option<usize>,
    pub(super) age: u32,
}

/// What a rule or a default has done.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Rule {
    pub(super) text: String,
    pub(super) kind: String,
    pub(super) direction: String,
    pub(super) limit: u64,
    pub(super) amount: Option<String>,
    pub(super) applied: bool,
    pub(super) largest: u64,
    pub(super) refused: Volume,
    pub(super) would_refuse: Volume,
    pub(super) throttled: BTreeMap<String, u64>,
    /// The sizes that no later message has reached. Without any, `largest` counts as seen when the snapshot was taken.
    #[serde(default)]
    pub(super) sizes: Vec<DatedSize>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct DatedSize {
    pub(super) size: u64,
    pub(super) age: u32,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Volume {
    pub(super) messages: u64,
    pub(super) bytes: u64,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Direction {
    Send,
    Receive,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Verdict {
    Allowed,
    Denied,
    WouldDeny,
}

/// How the protocol of a message writes addresses.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Syntax {
    Topic,
    Name,
    Node,
}

impl Snapshot {
    /// The classes of sent messages, of copies and of deliveries, in this order.
    pub(super) fn classes_mut(&mut self) -> impl Iterator<Item = &mut Class> {
        let sent = self.classes.iter_mut().chain(&mut self.job_copies);
        sent.chain(self.deliveries.iter_mut().flatten())
    }
}

impl Source {
    pub(super) fn uptime_ms(&self) -> u64 {
        let earlier = self.earlier.as_ref().map_or(0, |starts| starts.watched_ms);
        self.watched_ms.saturating_sub(earlier)
    }

    /// It is the same for all starts that continue one state.
    pub(super) fn first_process(&self) -> &str {
        self.earlier
            .as_ref()
            .map_or(&self.process, |starts| &starts.first)
    }
}

impl<T> Ways<T> {
    pub(super) fn of<S>(values: [S; 2], store: impl Fn(S) -> T) -> Self {
        let [sent, received] = values.map(store);
        Self { sent, received }
    }

    pub(super) fn map<S>(self, load: impl Fn(T) -> S) -> [S; 2] {
        [self.sent, self.received].map(load)
    }
}
