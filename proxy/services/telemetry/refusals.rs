//! The one place to which each [`Record`] goes. It adds the record to the table, and logs it at once or later.
//!
//! The first record for a client and an address is logged at once. Further ones within a minute are counted and logged in
//! one line, with their number and the largest size. A client that reconnects counts as the same client. A developer
//! searches the log for the id of a message, so messages with ids each get a line, up to a large batch.
//!
//! Messages that are dropped on a closed channel or link come in bursts, and their number is the news. So their second
//! line follows after a second, and the pause then doubles up to that minute.
//!
//! A client, an account and the whole table each have room for so many [`Scope`]s. Further records share the line of the
//! next wider one, so a fleet beyond its rate neither fills the log nor takes the lines of other users.

use std::hash::{BuildHasher, RandomState};
use std::sync::Mutex;
use std::time::Duration;

use policy::VerdictKind;
use tokio::time::Instant;
use tracing::warn;

use super::records::{Cause, Record, Records};
use crate::services::hashed::HashedMap;
use crate::services::lock::lock;

#[derive(Debug, Default)]
pub(crate) struct RefusalLog {
    /// The lines of the last minute.
    table: Mutex<LineTable>,
    records: Records,
}

#[derive(Debug, Default)]
struct LineTable {
    /// By a hash of their scope, and of what has happened to their messages.
    entries: HashedMap<u64, Repeats>,
    /// What the entries add up to: for each client, for each account, and for all refusals of a rate or all others.
    sums: HashedMap<u64, Sum>,
    hasher: RandomState,
}

/// The records that share a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Scope {
    /// Those of one client and one address.
    Address,
    Client,
    Account,
    All,
}

/// The keys in [`LineTable::sums`] to which an entry adds: those of its client, of its account, and of all.
type SumKeys = [u64; 3];

#[derive(Clone, Copy, Debug, Default)]
struct Sum {
    entries: usize,
    id_lines: usize,
}

/// The records since the last line of a scope.
#[derive(Debug)]
struct Repeats {
    scope: Scope,
    sum_keys: SumKeys,
    /// When the last line was written.
    since: Instant,
    /// The time from then until the next line; at most [`INTERVAL`].
    pause: Duration,
    /// The largest of the further records, with the messages of all.
    next: Option<Record>,
    /// The hashes of the latest ids that have had a line since then; at most [`MIN_ID_LINES`].
    logged_ids: Vec<u64>,
    /// The number of all such lines.
    id_lines: usize,
}

/// Selects the counted refusals to log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flush {
    /// Those whose last line is old enough, which usually means a minute.
    Due,
    /// All counted refusals.
    All,
}

impl RefusalLog {
    /// Keeps a record, and logs it or counts it for a later line. Returns whether it has logged it.
    pub(crate) fn add(&self, now: Instant, record: Record) -> bool {
        // The line `connection closed` has these bytes.
        let has_line = !matches!(record.event.reason, Cause::Backlog | Cause::Disconnected);
        let is_due = has_line && lock(&self.table).count(now, &record);
        // The lock has been released, because standard error may be slow.
        if is_due {
            write(&record, Scope::Address);
        }
        self.records.add(record);
        is_due && tracing::enabled!(tracing::Level::WARN)
    }

    /// Logs the counted refusals that `due` selects.
    pub(crate) fn flush(&self, now: Instant, due: Flush) {
        let lines = lock(&self.table).take(now, due);
        lines
            .iter()
            .for_each(|(record, scope)| write(record, *scope));
    }

    pub(crate) fn records(&self) -> &Records {
        &self.records
    }

    /// The number of entries in the table.
    #[cfg(test)]
    pub(super) fn entries(&self) -> usize {
        lock(&self.table).entries.len()
    }
}

impl LineTable {
    /// Returns whether the record gets a line at once. Otherwise it is counted for a later one.
    fn count(&mut self, now: Instant, record: &Record) -> bool {
        let (sender, event) = (&record.sender, &record.event);
        let is_rate = event.reason == Cause::Rate;
        // Without a user, the IP address is the account. A client with an id stays the same at another one.
        let peer = (sender.user.is_none()).then_some(sender.peer.ip());
        let account = self
            .hasher
            .hash_one((&sender.vhost, &sender.user, peer, is_rate));
        let client = match (&sender.client, peer) {
            (Some(id), Some(_)) => self.hasher.hash_one((&sender.vhost, id, is_rate)),
            (id, _) => self.hasher.hash_one((account, id)),
        };
        let sum_keys = [client, account, self.hasher.hash_one(is_rate)];
        let sums = sum_keys.map(|key| self.sums.get(&key).copied().unwrap_or_default());

        let what = (event.direction, event.reason, event.verdict, event.action);
        let what = self.hasher.hash_one((what, &event.rule, &event.outcome));
        let ids = (record.message.ids().next().is_some() && !is_rate).then(|| {
            self.hasher
                .hash_one((&record.message.message_id, &record.message.correlation_id))
        });

        for scope in [Scope::Address, Scope::Client, Scope::Account, Scope::All] {
            let key = self.hasher.hash_one(match scope {
                Scope::Address => (scope, what, client, record.message.address.as_deref()),
                Scope::Client => (scope, what, client, None),
                Scope::Account => (scope, what, account, None),
                Scope::All => (scope, what, 0, None),
            });

            let is_new = !self.entries.contains_key(&key);
            if is_new && !scope.has_room(sums, is_rate) {
                continue;
            }
            let repeats = (self.entries.entry(key))
                .or_insert_with(|| Repeats::new(scope, sum_keys, record, now));
            let [of_client, _, of_all] = sums;
            let has_room = repeats.id_lines < MIN_ID_LINES
                || of_client.id_lines < MAX_ID_LINES && of_all.id_lines < MAX_ID_LINES_OF_ALL;
            let has_id_line = has_room && ids.is_some_and(|ids| repeats.admit_ids(ids));
            if !is_new && !has_id_line {
                repeats.add(record);
                return false;
            }

            for key in repeats.sum_keys {
                let sum = self.sums.entry(key).or_default();
                sum.entries += usize::from(is_new);
                sum.id_lines += usize::from(has_id_line);
            }
            break;
        }
        true
    }

    /// Removes and returns the lines that are due, and removes entries without new refusals.
    fn take(&mut self, now: Instant, due: Flush) -> Vec<(Record, Scope)> {
        let mut lines = Vec::new();
        self.entries.retain(|_, repeats| {
            // An entry without repeats stays for the whole interval, so that a slow sender's pause grows too.
            let pause = repeats.next.as_ref().map_or(INTERVAL, |_| repeats.pause);
            if due == Flush::Due && now.saturating_duration_since(repeats.since) < pause {
                return true;
            }
            let record = repeats.next.take();
            let has_repeated = record.is_some();
            lines.extend(record.map(|record| (record, repeats.scope)));
            repeats.since = now;
            repeats.logged_ids.clear();
            repeats.id_lines = 0;
            repeats.pause = INTERVAL.min(2 * repeats.pause);
            has_repeated
        });

        self.sums.clear();
        for repeats in self.entries.values() {
            for key in repeats.sum_keys {
                let sum = self.sums.entry(key).or_default();
                sum.entries += 1;
                sum.id_lines += repeats.id_lines;
            }
        }
        lines
    }
}

impl Scope {
    /// Whether the table has room for another entry of this scope.
    fn has_room(self, [client, account, all]: [Sum; 3], is_rate: bool) -> bool {
        // The lines of a flood say less than those of oversized messages.
        let share = if is_rate { 4 } else { 1 };
        let has_room = |most: usize| all.entries < most / share;
        match self {
            Self::Address if client.entries >= MOST_ADDRESSES => false,
            Self::Address | Self::Client => {
                account.entries < MOST_OF_ACCOUNT / share
                    && has_room(MOST_ENTRIES - MOST_OF_ACCOUNT)
            }
            Self::Account => has_room(MOST_ENTRIES),
            // There are only a few of these for each rule.
            Self::All => true,
        }
    }
}

impl Repeats {
    fn new(scope: Scope, sum_keys: SumKeys, first: &Record, now: Instant) -> Self {
        Self {
            scope,
            sum_keys,
            since: now,
            pause: match first.event.reason {
                Cause::Detached | Cause::Rollback => FIRST_PAUSE_OF_DROPS,
                _ => INTERVAL,
            },
            next: None,
            logged_ids: Vec::new(),
            id_lines: 0,
        }
    }

    /// Remembers the hash of some ids if it is new. Returns whether it has.
    fn admit_ids(&mut self, hash: u64) -> bool {
        let is_new = !self.logged_ids.contains(&hash);
        if is_new {
            self.logged_ids.truncate(MIN_ID_LINES - 1);
            self.logged_ids.insert(0, hash);
            self.id_lines += 1;
        }
        is_new
    }

    fn add(&mut self, later: &Record) {
        let Some(next) = &mut self.next else {
            self.next = Some(later.clone());
            return;
        };
        let messages = next.messages.saturating_add(later.messages);
        if later.message.size > next.message.size {
            next.clone_from(later);
        }
        next.messages = messages;
    }
}

/// Writes the line of a record. It omits the names that the other messages of its scope may not share.
pub(super) fn write(record: &Record, scope: Scope) {
    let (sender, event, message) = (&record.sender, &record.event, &record.message);
    let up_to = |widest, name| Option::as_deref(name).filter(|_| scope <= widest);
    let text = match (event.reason, event.verdict) {
        (_, VerdictKind::WouldDeny) => "message would be refused",
        (_, VerdictKind::Denied) => "message refused",
        _ if event.outcome.is_some() => "pre-settled messages not accepted",
        (Cause::Rollback, _) => "messages rolled back",
        _ => "messages dropped after detach",
    };

    // The text of a loss says what has happened.
    let refusal = (event.verdict != VerdictKind::Allowed).then_some(event);

    warn!(
        connection = sender.connection,
        peer = %sender.peer,
        protocol = sender.protocol.map(<&str>::from),
        vhost = up_to(Scope::Account, &sender.vhost),
        user = up_to(Scope::Account, &sender.user),
        group = up_to(Scope::Account, &sender.group),
        client = up_to(Scope::Client, &sender.client),
        claimed_name = up_to(Scope::Client, &sender.claimed_name),
        claimed_client = up_to(Scope::Client, &sender.claimed_client),
        several_clients = (scope > Scope::Client).then_some(true),
        library = sender.library.as_deref(),
        address = up_to(Scope::Address, &message.address),
        message_id = message.message_id.as_deref(),
        correlation_id = message.correlation_id.as_deref(),
        direction = event.direction.as_str(),
        messages = record.messages,
        reason = refusal.and_then(|it| it.reason.field()),
        over_burst = event.over_burst.then_some(true),
        size = message.size,
        size_is_lower_bound = message.size_is_lower_bound.then_some(true),
        limit = event.limit,
        rule = event.rule.as_deref(),
        action = refusal.map(|it| it.action.as_str()),
        verdict = refusal.map(|it| it.verdict.as_str()),
        rolls_back = event.rolls_back.then_some(true),
        outcome = event.outcome.as_deref(),
        hint = event.hint.as_deref(),
        "{text}"
    );
}

const FIRST_PAUSE_OF_DROPS: Duration = Duration::from_secs(1);
/// The time over which the refusals for one client and address are counted.
pub(super) const INTERVAL: Duration = Duration::from_mins(1);
/// The lines of their own that the messages of one entry get in that time, if their ids differ. A flood gets none.
const MIN_ID_LINES: usize = 16;
/// An entry gets further lines until its client has had so many.
const MAX_ID_LINES: usize = 1_200;
/// Or until all clients have had so many. That leaves most of the [`ceiling`](super::ceiling) to other lines.
const MAX_ID_LINES_OF_ALL: usize = 2_400;
/// The most addresses of a client with an entry of their own.
pub(super) const MOST_ADDRESSES: usize = 64;
/// The most entries for the clients of one account. As many are kept free for whole accounts.
pub(super) const MOST_OF_ACCOUNT: usize = 1_024;
/// The most entries for all clients, and a quarter as many for rates. With the longest names and addresses they take 12 MiB.
pub(super) const MOST_ENTRIES: usize = 3_072;
