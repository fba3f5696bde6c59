//! Problems other than oversized messages, such as rejected clients and a faulty limits file.
//!
//! The problem of a client is forgotten after an hour. The problem of a file stays until the file is repaired,
//! and a block until its last connection is free.
//! Each kind has a maximum of its own, so a flood of one kind hides no other.

pub(super) mod kind;
pub(super) mod loops;

use std::collections::BTreeSet;
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, Weak};
use std::time::Duration;

use policy::RuleLabel;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use self::loops::{FLOOD_RATE, Loop, LoopKind};
use super::ProblemKind::{self, Blocked, BrokerRefusedLogin, DroppedAfterDetach};
use crate::services::lock::lock;
use crate::services::names::{
    ClientKey, ConnectionFields, bounded, claimed_client, names, stable_hash, without_signatures,
};

/// The problems, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct ProblemList(Mutex<Vec<ListedProblem>>);

#[derive(Debug)]
struct ListedProblem {
    report: ProblemReport,
    /// When it last happened.
    at: Instant,
    /// When a warning was last due. Most kinds ignore this, and are logged each time.
    logged_at: Option<Instant>,
    /// The waiting bytes of each delayed connection. Each entry belongs to an open connection, or to one that has ended
    /// since the problem last happened.
    backlogs: Vec<Weak<AtomicUsize>>,
    /// Hashes of the client ids and of the IP addresses that its rule has denied; at most [`MAX_COUNTED`] of each.
    denied_ids: BTreeSet<u64>,
    denied_peers: BTreeSet<u64>,
}

impl ListedProblem {
    fn new(report: ProblemReport) -> Self {
        Self {
            report,
            at: Instant::now(),
            logged_at: None,
            backlogs: Vec::new(),
            denied_ids: BTreeSet::new(),
            denied_peers: BTreeSet::new(),
        }
    }

    /// None unless bytes wait.
    fn waiting_bytes(&self) -> Option<u64> {
        let open = self.backlogs.iter().filter_map(Weak::upgrade);
        let sum: usize = open.map(|bytes| bytes.load(Relaxed)).sum();
        (sum > 0).then_some(sum as u64)
    }

    /// Whether a warning is due. If so, it counts as logged.
    fn take_warning(&mut self) -> bool {
        let recent = self.logged_at.filter(|&at| self.at < at + WARNING_INTERVAL);
        self.logged_at = recent.or(Some(self.at));
        recent.is_none()
    }
}

/// A problem as `sizegate top` shows it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Problem"))]
pub(crate) struct ProblemReport {
    /// The message of its log line, such as `client rejected`.
    #[cfg_attr(test, ts(as = "String"))]
    pub(crate) kind: ProblemKind,
    /// The user, or else the client id, of a client that the broker has accepted.
    pub(crate) client: Option<String>,
    /// The client id, if the problem concerns only one client of that user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) client_id: Option<String>,
    /// The client id, for as long as only one client of that user, or of that IP address, has had this problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) sole_id: Option<String>,
    /// The [`client_hash`] of each client with a name that has had it. None if these are over [`MAX_LINKED`], or unknown.
    #[serde(skip)]
    pub(crate) clients: Option<BTreeSet<u64>>,
    /// The vhost of that client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) vhost: Option<String>,
    /// The name in a refused, held or denied login. Anybody can claim it, so the problem belongs to no user's row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) claimed_name: Option<String>,
    /// The client id of the latest client, if that has claimed a user too and the broker has not accepted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) claimed_client: Option<String>,
    /// Up to [`MAX_OF_KIND`] such ids of the clients before it, so that a filter finds them too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) earlier_clients: Vec<String>,
    /// The IP address of the latest client.
    pub(crate) peer: Option<IpAddr>,
    /// The IP addresses that share a client id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) peers: Vec<IpAddr>,
    /// An error, a rule or an address. Scripts compare it with their rules, so further words belong in `hint`.
    pub(crate) text: String,
    /// The rate, the connection limit or the denial that has caused it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(as = "Option<String>"))]
    pub(crate) rule: Option<RuleLabel>,
    /// Why that rule has applied the last time, or what to change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) hint: Option<String>,
    /// How often it happened.
    pub(crate) count: u64,
    /// The different client ids and IP addresses of a denial, up to [`MAX_COUNTED`]. `count` also grows with each retry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) id_count: Option<usize>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) peer_count: Option<usize>,
    /// What the views show instead of the latest client, if there are several of either.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) who: Option<String>,
    /// The bytes of a delayed client that wait in sizegate now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) waiting_bytes: Option<u64>,
    /// The time since it last happened, or since a present outage began.
    pub(crate) age_seconds: u64,
    /// The node that has had it, if the facts are from snapshots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) node: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) outdated: Option<Outdated>,
    pub(crate) recency: Recency,
}

/// Whether a problem or a refusal is still happening. The most urgent comes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub(crate) enum Recency {
    /// It lasts, or has just happened.
    Now,
    /// It may well happen again.
    #[default]
    Recent,
    Ended,
}

/// Why a problem or a refusal no longer describes the present. Only the maker of a whole report can tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) enum Outdated {
    #[serde(rename = "ended")]
    Ended,
    #[serde(rename = "rule deleted")]
    RuleDeleted,
    /// The same selectors, or the default, have another limit now.
    #[serde(rename = "rule changed")]
    RuleChanged,
}

impl fmt::Display for Outdated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl ProblemReport {
    /// A current problem without a client.
    pub(crate) fn new(kind: ProblemKind, text: &str) -> Self {
        Self {
            kind,
            text: bounded(text).into_owned(),
            count: 1,
            ..Self::default()
        }
    }

    fn of_client(kind: ProblemKind, fields: &ConnectionFields<'_>, text: &str) -> Self {
        let [vhost, user, _, id, _] =
            names(fields).map(|name| name.filter(|name| !name.is_empty()));
        let second_name = id
            .as_ref()
            .filter(|id| user.as_ref().is_some_and(|user| user != *id));
        // Anybody can claim the names in a login.
        let own = named_client(fields).filter(|_| fields.is_accepted);
        Self {
            clients: Some(BTreeSet::from_iter(own)),
            sole_id: second_name.map(|id| id.to_string()),
            client: user.or(id).map(Into::into),
            vhost: vhost.map(Into::into),
            claimed_client: claimed_client(fields).map(Into::into),
            peer: Some(fields.peer.ip()),
            ..Self::new(kind, text)
        }
    }

    /// A problem that a rule causes. Its text is that rule.
    pub(crate) fn of_rule(
        kind: &ProblemKind,
        fields: &ConnectionFields<'_>,
        rule: &RuleLabel,
    ) -> Self {
        let mut problem = Self::of_client(kind.clone(), fields, rule);
        let claimed_name = claimed_name(fields);
        // The logins from one IP address share a problem, which keeps only the latest claim.
        if !fields.is_accepted && fields.identity.user.is_none() {
            problem.sole_id.clone_from(&claimed_name);
        }
        Self {
            // A rule applies to the names that a login claims.
            clients: Some(BTreeSet::from_iter(named_client(fields))),
            claimed_name,
            rule: Some(rule.retyped(without_signatures)),
            ..problem
        }
    }

    /// Whether it concerns the configuration, and so does not pass by itself.
    pub(crate) fn is_lasting(&self) -> bool {
        self.peer.is_none()
    }

    /// The id of its latest client, unless that is the client's only name.
    pub(crate) fn id(&self) -> Option<&String> {
        let id = self.client_id.as_ref().or(self.claimed_client.as_ref());
        id.filter(|_| self.client_id.is_none() || self.client_id != self.client)
    }

    fn is_like(&self, other: &Self) -> bool {
        let spans_peers = self.client.is_some() || self.is_denial();
        (&self.kind, &self.client, &self.text) == (&other.kind, &other.client, &other.text)
            && self.vhost == other.vhost
            && (spans_peers || self.peer == other.peer)
    }

    fn is_denial(&self) -> bool {
        self.kind == ProblemKind::Denied
    }
}

impl ProblemList {
    /// Records a problem of a client. Problems with the same kind, client, vhost and text are counted together.
    #[cold]
    pub(crate) fn add(&self, kind: ProblemKind, fields: &ConnectionFields<'_>, text: &str) {
        self.count(ProblemReport::of_client(kind, fields, text));
    }

    /// Records a problem from [`ProblemReport::of_rule`]. With the `backlog` of a delay, it follows the bytes that wait.
    /// Returns whether a warning is due.
    pub(crate) fn add_restraint(
        &self,
        report: &ProblemReport,
        backlog: Option<&Weak<AtomicUsize>>,
    ) -> bool {
        let is_due = self.count(report.clone());
        let Some(backlog) = backlog else {
            return is_due;
        };

        // A connection's bytes belong only to its latest problem.
        for known in lock(&self.0).iter_mut() {
            let is_other = |other: &Weak<_>| other.strong_count() > 0 && !other.ptr_eq(backlog);
            known.backlogs.retain(is_other);
            if known.report.is_like(report) {
                known.backlogs.push(Weak::clone(backlog));
            }
        }
        is_due
    }

    /// Records a client that a rule of `--deny` matches. All clients of one rule are one problem. If a warning is due,
    /// returns the count of that problem.
    pub(crate) fn add_denied(
        &self,
        kind: &ProblemKind,
        fields: &ConnectionFields<'_>,
        rule: &RuleLabel,
    ) -> Option<u64> {
        // A reload denies accepted clients, and then their logins. Both belong to the rule, and not to a user's row.
        let login = ConnectionFields {
            is_accepted: false,
            ..*fields
        };
        let report = ProblemReport::of_rule(kind, &login, rule);
        let is_due = self.count(report.clone());

        let mut list = lock(&self.0);
        let Some(known) = list.iter_mut().find(|known| known.report.is_like(&report)) else {
            return is_due.then_some(1);
        };
        if let Some(id) = fields.identity.client.filter(|id| !id.is_empty()) {
            count_once(&mut known.denied_ids, id);
        }
        count_once(&mut known.denied_peers, report.peer);
        is_due.then_some(known.report.count)
    }

    /// Records a login that the broker has refused. Its text has the claimed name, so that each view shows that. It has
    /// no client id, because a fleet with an old password would push all other problems out.
    /// Returns whether a warning is due.
    pub(crate) fn add_refused_login(&self, fields: &ConnectionFields<'_>, why: &str) -> bool {
        let claimed_name = claimed_name(fields);
        let text = match &claimed_name {
            Some(name) => format!("as {name}: {why}"),
            None => format!("without a name: {why}"),
        };

        let problem = ProblemReport {
            claimed_name,
            ..ProblemReport::of_client(BrokerRefusedLogin, fields, &text)
        };
        self.count(problem)
    }

    /// Records the connections of a login loop. Its text has the id and the addresses, so that each view shows them.
    pub(super) fn add_loop(&self, fields: &ConnectionFields<'_>, found: Loop) {
        let [_, user, _, id, _] = names(fields);
        let id = id.unwrap_or_default();
        let (kind, text, peers) = match found.kind {
            LoopKind::Reconnects => {
                let text =
                    format!("{id} keeps logging in; devices at one address may share this id");
                (ProblemKind::ReconnectLoop, text, Vec::new())
            }
            LoopKind::SharedId(peers) => {
                let addresses = Vec::from_iter(peers.iter().map(IpAddr::to_string)).join(" and ");
                (
                    ProblemKind::SharedClientId,
                    format!("{addresses} take turns as {id}"),
                    peers,
                )
            }
            LoopKind::Flood => {
                let user = user
                    .filter(|name| !name.is_empty())
                    .map(|name| format!(" as {name}"));
                let text = format!(
                    "{FLOOD_RATE} or more brief connections a second{}",
                    user.unwrap_or_default()
                );
                (ProblemKind::LoginFlood, text, Vec::new())
            }
        };

        let mut problem = ProblemReport {
            peers,
            count: found.connections,
            sole_id: None,
            ..ProblemReport::of_client(kind.clone(), fields, &text)
        };
        if kind == ProblemKind::LoginFlood {
            // The address is to blame, and not the fleet whose user it has.
            problem.client = None;
            problem.clients = None;
        } else {
            problem.client_id = Some(id.into_owned());
        }
        self.count(problem);
    }

    /// Records messages that have arrived on a channel or link that sizegate had closed.
    pub(crate) fn add_dropped(
        &self,
        fields: &ConnectionFields<'_>,
        address: Option<&str>,
        messages: u64,
    ) {
        let problem = ProblemReport {
            count: messages,
            ..ProblemReport::of_client(DroppedAfterDetach, fields, address.unwrap_or_default())
        };
        self.count(problem);
    }

    /// Counts a blocked connection until [`Self::remove_blocked`] gets the text of the returned problem.
    pub(crate) fn add_blocked(&self, reason: &str) -> ProblemReport {
        let new = ProblemReport::new(Blocked, reason);
        let mut list = self.current();

        // With too many reasons, the last one stands for all further ones.
        let blocks = list.iter_mut().filter(|known| known.report.kind == Blocked);
        for (number, known) in (1..).zip(blocks) {
            if known.report.text == new.text || number == MAX_OF_KIND {
                known.report.count += 1;
                return known.report.clone();
            }
        }

        list.push(ListedProblem::new(new.clone()));
        new
    }

    pub(crate) fn remove_blocked(&self, text: &str) {
        lock(&self.0).retain_mut(|known| {
            if known.report.kind == Blocked && known.report.text == text {
                known.report.count -= 1;
            }
            known.report.count > 0
        });
    }

    /// Returns whether a warning is due. A problem inherits that from the one that it pushes out, so ever new names
    /// do not fill the log either.
    fn count(&self, mut report: ProblemReport) -> bool {
        let mut list = self.current();
        let mut problem = match list.iter().position(|known| known.report.is_like(&report)) {
            Some(at) => {
                let earlier = list.remove(at);
                report.count += earlier.report.count;
                if report.sole_id != earlier.report.sole_id {
                    report.sole_id = None;
                }
                let both = report.clients.zip(earlier.report.clients);
                let clients = both.map(|(own, others)| &own | &others);
                report.clients = clients.filter(|all| all.len() <= MAX_LINKED);

                let ids = earlier.report.claimed_client.into_iter();
                let ids = ids.chain(earlier.report.earlier_clients);
                let others = ids.filter(|id| Some(id) != report.claimed_client.as_ref());
                report.earlier_clients = others.take(MAX_OF_KIND).collect();
                ListedProblem {
                    report,
                    at: Instant::now(),
                    ..earlier
                }
            }
            None => {
                let is_of_kind = |known: &ListedProblem| known.report.kind == report.kind;
                let is_full = list.iter().filter(|known| is_of_kind(known)).count() >= MAX_OF_KIND;
                let oldest = list.iter().position(is_of_kind).filter(|_| is_full);
                ListedProblem {
                    logged_at: oldest.and_then(|at| list.remove(at).logged_at),
                    ..ListedProblem::new(report)
                }
            }
        };

        let is_due = problem.take_warning();
        list.push(problem);
        is_due
    }

    /// Replaces all problems of a kind that concerns no client.
    pub(crate) fn replace(&self, kind: &ProblemKind, errors: impl Iterator<Item = String>) {
        let errors: Vec<_> = errors.take(MAX_OF_KIND).collect();
        let mut list = self.current();
        list.retain(|known| known.report.kind != *kind);
        for error in errors.iter().rev() {
            let report = ProblemReport::new(kind.clone(), error);
            list.push(ListedProblem::new(report));
        }
    }

    /// The problems without a client, and then all others, the newest first.
    pub(crate) fn report(&self) -> Vec<ProblemReport> {
        let mut problems = Vec::new();
        for problem in self.current().iter().rev() {
            let mut report = problem.report.clone();
            report.age_seconds = problem.at.elapsed().as_secs();
            report.waiting_bytes = problem.waiting_bytes();
            if report.is_denial() {
                report.id_count = Some(problem.denied_ids.len());
                report.peer_count = Some(problem.denied_peers.len());
            }
            problems.push(report);
        }

        problems.sort_by_key(|it| it.peer.is_some());
        problems
    }

    fn current(&self) -> MutexGuard<'_, Vec<ListedProblem>> {
        let mut list = lock(&self.0);
        let now = Instant::now();
        list.retain(|problem| problem.report.is_lasting() || now < problem.at + KEPT);
        list
    }
}

/// Identifies a client by its vhost, its user and its id, also in a snapshot.
pub(crate) fn client_hash(names: [Option<&str>; 3]) -> u64 {
    stable_hash(&names.map(Option::unwrap_or_default))
}

/// The hash of a connection's client, as if the broker had accepted it. None without a user and an id.
fn named_client(fields: &ConnectionFields<'_>) -> Option<u64> {
    let key = ClientKey::new(&ConnectionFields {
        is_accepted: true,
        ..*fields
    });
    let names = [&key.vhost, &key.user, &key.client].map(Option::as_deref);
    (key.user.is_some() || key.client.is_some()).then(|| client_hash(names))
}

fn count_once(hashes: &mut BTreeSet<u64>, value: impl Hash) {
    if hashes.len() < MAX_COUNTED {
        hashes.insert(BuildHasherDefault::<DefaultHasher>::default().hash_one(value));
    }
}

fn claimed_name(fields: &ConnectionFields<'_>) -> Option<String> {
    let [.., claimed] = names(fields);
    claimed.filter(|name| !name.is_empty()).map(String::from)
}

/// A client that reconnects must not fill the log.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);
/// The most problems of one kind. With the longest texts, they take 11 KiB.
pub(crate) const MAX_OF_KIND: usize = 16;
/// The most ids, and the most addresses, that a denial counts. Their hashes take about 32 KiB.
pub(crate) const MAX_COUNTED: usize = 1_000;
/// The most clients that a problem tells from the others of their user. Their hashes take about 1 KiB.
pub(crate) const MAX_LINKED: usize = 64;
const KEPT: Duration = Duration::from_hours(1);
