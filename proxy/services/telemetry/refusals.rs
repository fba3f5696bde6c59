//! The log lines of refused messages, for all connections together.
//!
//! The first refusal for a client and an address is logged at once. Further ones within a minute are
//! counted and logged in one line, with their number and the largest size. The same applies to
//! pre-settled messages that the broker did not accept. A client that reconnects counts as the same
//! client. A developer searches the log for the id of a message, so messages with ids each get a line, up to a large batch.
//!
//! Messages that are dropped on a closed channel or link come in bursts, and their number is the news. So their second
//! line follows after a second, and the pause then doubles up to that minute.
//!
//! The table has a maximum size. A client with many addresses shares one entry for the further ones.
//! When the table is full, each refusal is logged on its own, within the rate limit for all lines.

use std::borrow::Cow;
use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash, Hasher};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use gate::{NotAccepted, Refusal, RefusalReason};
use policy::{Action, Direction, RuleLabel, VerdictKind};
use tokio::time::Instant;
use tracing::warn;

use super::records::{Record, RecordContext, RecordedMessage, Records, Timestamp};
use crate::services::lock::lock;
use crate::services::names::{
    ClientKey, ConnectionFields, bounded_ids, into_bounded, names, without_signatures,
};

#[derive(Debug, Default)]
pub(crate) struct RefusalLog {
    /// The refusals of the last minute, by client and address.
    table: Mutex<RefusalTable>,
    records: Records,
}

#[derive(Debug, Default)]
struct RefusalTable {
    clients: HashMap<ClientKey, HashMap<RefusalKey, RepeatedRefusals>>,
    /// The number of entries for all clients; at most [`MOST_ENTRIES`].
    entries: usize,
    /// The sum of their `id_lines`.
    id_lines: usize,
}

/// Refusals with the same key are counted together.
#[derive(Debug, PartialEq, Eq)]
struct RefusalKey {
    /// None for messages without an address, and for the shared entry of a client with many addresses.
    address: Option<String>,
    /// The rule of a refused message, and what sizegate did with it.
    refusal: Option<(RuleLabel, VerdictKind, Action)>,
    /// The outcome of a pre-settled message.
    outcome: Option<&'static str>,
    direction: Direction,
}

/// One address has few keys, and a rule's text would cost more to hash than all other work on this table.
impl Hash for RefusalKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.address.hash(state);
    }
}

/// The refusals since the last line.
#[derive(Debug)]
struct RepeatedRefusals {
    /// When the last line was written.
    since: Instant,
    /// The time from then until the next line; at most [`INTERVAL`].
    pause: Duration,
    /// The next line, if there were further refusals.
    next: Option<RefusalLine>,
    /// The hashes of the latest ids that have had a line since then; at most [`MIN_ID_LINES`].
    logged_ids: Vec<u64>,
    /// The number of all such lines.
    id_lines: usize,
}

/// A log line for one or more messages.
#[derive(Debug)]
struct RefusalLine {
    connection: u64,
    peer: SocketAddr,
    protocol: Option<&'static str>,
    /// Virtual host, user, group, client id, and an unconfirmed name.
    names: [Option<String>; 5],
    address: Option<String>,
    messages: u64,
    event: RefusalEvent,
}

/// What happened to the messages. For several refusals, this is the one with the largest size.
#[derive(Debug)]
pub(crate) enum RefusalEvent {
    Refused(Refusal, RefusalRemarks),
    NotAccepted(NotAccepted),
    Dropped(DroppedMessages),
}

/// Messages that have arrived on a channel or link that was closed.
#[derive(Debug)]
pub(crate) struct DroppedMessages {
    pub(crate) closed_by: ClosedBy,
    pub(crate) direction: Direction,
    pub(crate) address: Option<String>,
    pub(crate) messages: u64,
}

/// Who has closed the channel or link of a dropped message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClosedBy {
    Sizegate,
    Sender,
}

impl ClosedBy {
    fn hint(self) -> &'static str {
        match self {
            Self::Sizegate => {
                "sizegate has closed this channel or link after a refusal; \
                 if this repeats, the client has not noticed that, so restart it"
            }
            Self::Sender => {
                "the client has closed this link or session itself, and no broker accepts a later message; \
                 let it wait for the outcomes of its messages before it closes"
            }
        }
    }
}

/// What a gate knows about a refusal, beyond its [`Refusal`].
#[derive(Debug, Default)]
pub(crate) struct RefusalRemarks {
    /// The further messages that are equal to this one.
    pub(crate) repeats: u64,
    /// Whether the message may be larger than its reported size.
    pub(crate) is_lower_bound: bool,
    /// The product and the version that the client has announced.
    pub(crate) library: Option<String>,
    /// The advice from the gate's `Hints`: a remedy, a warning that the sender may miss the refusal, or both.
    pub(crate) hint: Option<String>,
}

impl RefusalLog {
    /// Logs the counted refusals that `due` selects.
    pub(crate) fn flush(&self, now: Instant, due: Flush) {
        let lines = lock(&self.table).take(now, due);
        lines.iter().for_each(RefusalLine::write);
    }

    /// Logs messages, or counts them for a later line. Returns whether it has logged them.
    pub(crate) fn add(
        &self,
        now: Instant,
        fields: &ConnectionFields<'_>,
        event: RefusalEvent,
    ) -> bool {
        let line = RefusalLine::new(fields, event);
        if let Some(record) = line.record(&self.records) {
            self.records.add(record);
        }

        let [vhost, user, _, client, _] =
            line.names.each_ref().map(|it| it.as_deref().map(Cow::from));
        let client = ClientKey::of([vhost, user, client], line.peer.ip());
        let at_once = lock(&self.table).count_or_log(now, client, line);
        // The lock has been released, because standard error may be slow.
        if let Some(line) = &at_once {
            line.write();
        }
        at_once.is_some() && tracing::enabled!(tracing::Level::WARN)
    }

    pub(crate) fn records(&self) -> &Records {
        &self.records
    }

    /// The number of entries in the table.
    #[cfg(test)]
    pub(super) fn entries(&self) -> usize {
        lock(&self.table).entries
    }
}

/// Selects the counted refusals to log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flush {
    /// Those whose last line is old enough, which usually means a minute.
    Due,
    /// All counted refusals.
    All,
}

impl RefusalTable {
    /// Counts a line, or returns it to be written at once.
    fn count_or_log(
        &mut self,
        now: Instant,
        client: ClientKey,
        mut line: RefusalLine,
    ) -> Option<RefusalLine> {
        let is_full = self.entries >= MOST_ENTRIES;
        if is_full && !self.clients.contains_key(&client) {
            return Some(line);
        }

        let addresses = self.clients.entry(client).or_default();
        let mut key = line.key();
        if addresses.len() >= MOST_ADDRESSES && !addresses.contains_key(&key) {
            key.address = None;
        }
        let id_lines: usize = addresses.values().map(|it| it.id_lines).sum();
        if let Some(repeats) = addresses.get_mut(&key) {
            let has_room = repeats.id_lines < MIN_ID_LINES
                || id_lines < MAX_ID_LINES && self.id_lines < MAX_ID_LINES_OF_ALL;
            if has_room && repeats.admit_ids(&line) {
                self.id_lines += 1;
                return Some(line);
            }
            line.address.clone_from(&key.address);
            repeats.add(line);
            return None;
        }

        if !is_full {
            let mut repeats = RepeatedRefusals {
                since: now,
                pause: line.first_pause(),
                next: None,
                logged_ids: Vec::new(),
                id_lines: 0,
            };
            repeats.admit_ids(&line);
            addresses.insert(key, repeats);
            self.entries += 1;
        }
        Some(line)
    }

    /// Removes and returns the lines that are due, and removes entries without new refusals.
    fn take(&mut self, now: Instant, due: Flush) -> Vec<RefusalLine> {
        let mut lines = Vec::new();
        self.clients.retain(|_, addresses| {
            addresses.retain(|_, repeats| {
                // An entry without repeats stays for the whole interval, so that a slow sender's pause grows too.
                let pause = repeats.next.as_ref().map_or(INTERVAL, |_| repeats.pause);
                if due == Flush::Due && now.saturating_duration_since(repeats.since) < pause {
                    return true;
                }
                let line = repeats.next.take();
                let has_repeated = line.is_some();
                lines.extend(line);
                repeats.since = now;
                repeats.logged_ids.clear();
                repeats.id_lines = 0;
                repeats.pause = INTERVAL.min(2 * repeats.pause);
                has_repeated
            });
            !addresses.is_empty()
        });
        self.entries = self.clients.values().map(HashMap::len).sum();
        let entries = self.clients.values().flat_map(HashMap::values);
        self.id_lines = entries.map(|repeats| repeats.id_lines).sum();
        lines
    }
}

impl RepeatedRefusals {
    /// Remembers the ids of a line if they are new. Returns whether it has.
    fn admit_ids(&mut self, line: &RefusalLine) -> bool {
        // A flood must not use up these lines. Its ids are in the records.
        let Some(ids) = line
            .oversized()
            .map(|it| &it.ids)
            .filter(|it| !it.is_empty())
        else {
            return false;
        };
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(ids);
        let is_new = !self.logged_ids.contains(&hash);
        if is_new {
            self.logged_ids.truncate(MIN_ID_LINES - 1);
            self.logged_ids.insert(0, hash);
            self.id_lines += 1;
        }
        is_new
    }

    fn add(&mut self, later: RefusalLine) {
        let Some(line) = &mut self.next else {
            self.next = Some(later);
            return;
        };
        let messages = line.messages.saturating_add(later.messages);
        if later.size() >= line.size() {
            *line = later;
        }
        line.messages = messages;
    }
}

impl RefusalLine {
    fn new(fields: &ConnectionFields<'_>, mut event: RefusalEvent) -> Self {
        let (address, messages) = match &mut event {
            RefusalEvent::Refused(refusal, remarks) => {
                refusal.ids = bounded_ids(&refusal.ids);
                (refusal.address.take(), 1 + remarks.repeats)
            }
            RefusalEvent::NotAccepted(several) => (several.address.take(), several.messages),
            RefusalEvent::Dropped(several) => (several.address.take(), several.messages),
        };
        Self {
            connection: fields.connection,
            peer: fields.peer,
            protocol: fields.protocol,
            names: names(fields).map(|name| name.map(Cow::into_owned)),
            address: address.map(into_bounded),
            messages,
            event,
        }
    }

    fn record(&self, earlier: &Records) -> Option<Record> {
        let RefusalEvent::Refused(refusal, remarks) = &self.event else {
            return None;
        };
        let latest = earlier.latest_context();
        let context = latest.filter(|it| self.has_context(refusal, remarks, it));
        Some(Record {
            timestamp: Timestamp(SystemTime::now()),
            messages: self.messages,
            context: context.unwrap_or_else(|| Arc::new(self.context(refusal, remarks))),
            message: RecordedMessage {
                address: self.address.clone(),
                message_id: refusal.ids.message_id.clone(),
                correlation_id: refusal.ids.correlation_id.clone(),
                size: self.oversized().map(|it| it.size),
                size_is_lower_bound: remarks.is_lower_bound,
            },
        })
    }

    fn context(&self, refusal: &Refusal, remarks: &RefusalRemarks) -> RecordContext {
        let [vhost, user, group, client, claimed_name] = self.names.clone();
        RecordContext {
            connection: self.connection,
            peer: self.peer,
            protocol: self.protocol.map(str::to_owned),
            vhost,
            user,
            group,
            client,
            claimed_name,
            library: remarks.library.clone(),
            direction: refusal.direction.as_str().to_owned(),
            reason: self.reason().map(str::to_owned),
            limit: self.oversized().map(|it| it.limit),
            rule: without_signatures(&refusal.rule),
            action: refusal.action.as_str().to_owned(),
            verdict: refusal.verdict.as_str().to_owned(),
            hint: remarks.hint.clone(),
        }
    }

    /// Whether [`Self::context`] would return this one. That function allocates each text.
    fn has_context(
        &self,
        refusal: &Refusal,
        remarks: &RefusalRemarks,
        context: &RecordContext,
    ) -> bool {
        let RecordContext {
            connection,
            peer,
            protocol,
            vhost,
            user,
            group,
            client,
            claimed_name,
            library,
            direction,
            reason,
            limit,
            rule,
            action,
            verdict,
            hint,
        } = context;
        (*connection, *peer, protocol.as_deref()) == (self.connection, self.peer, self.protocol)
            && [vhost, user, group, client, claimed_name] == self.names.each_ref()
            && (library, hint) == (&remarks.library, &remarks.hint)
            && (reason.as_deref(), *limit) == (self.reason(), self.oversized().map(|it| it.limit))
            && *rule == *refusal.rule
            && direction == refusal.direction.as_str()
            && action == refusal.action.as_str()
            && verdict == refusal.verdict.as_str()
    }

    fn key(&self) -> RefusalKey {
        let (refusal, outcome) = self.parts();
        RefusalKey {
            address: self.address.clone(),
            refusal: refusal.map(|it| (it.rule.clone(), it.verdict, it.action)),
            outcome,
            direction: self.direction(),
        }
    }

    fn direction(&self) -> Direction {
        match &self.event {
            RefusalEvent::Refused(refusal, _) => refusal.direction,
            RefusalEvent::NotAccepted(_) => Direction::ToBroker,
            RefusalEvent::Dropped(dropped) => dropped.direction,
        }
    }

    /// The time between this line and the next one of its kind.
    fn first_pause(&self) -> Duration {
        match &self.event {
            RefusalEvent::Dropped(_)
            | RefusalEvent::NotAccepted(NotAccepted {
                outcome: "dropped", ..
            }) => FIRST_PAUSE_OF_DROPS,
            RefusalEvent::Refused(..) | RefusalEvent::NotAccepted(_) => INTERVAL,
        }
    }

    fn size(&self) -> u64 {
        self.parts().0.map_or(0, |it| it.size)
    }

    /// The refusal, unless a rate has caused it.
    fn oversized(&self) -> Option<&Refusal> {
        self.parts().0.filter(|it| it.reason == RefusalReason::Size)
    }

    /// The field `reason`, which only the refusals of a rate have.
    fn reason(&self) -> Option<&'static str> {
        (self.parts().0?.reason != RefusalReason::Size).then_some("rate")
    }

    /// The refusal, or else the broker's outcome.
    fn parts(&self) -> (Option<&Refusal>, Option<&'static str>) {
        match &self.event {
            RefusalEvent::Refused(it, _) => (Some(it), None),
            RefusalEvent::NotAccepted(messages) => (None, Some(messages.outcome)),
            RefusalEvent::Dropped(_) => (None, None),
        }
    }

    fn write(&self) {
        let [vhost, user, group, client, claimed_name] =
            self.names.each_ref().map(Option::as_deref);
        let (refusal, outcome) = self.parts();
        let remarks = match &self.event {
            RefusalEvent::Refused(_, remarks) => remarks,
            RefusalEvent::NotAccepted(_) => &RefusalRemarks::default(),
            RefusalEvent::Dropped(dropped) => &RefusalRemarks {
                hint: Some(dropped.closed_by.hint().to_owned()),
                ..RefusalRemarks::default()
            },
        };
        let message = match refusal.map(|it| it.verdict) {
            Some(VerdictKind::WouldDeny) => "message would be refused",
            Some(VerdictKind::Denied | VerdictKind::Allowed) => "message refused",
            None if outcome.is_some() => "pre-settled messages not accepted",
            None => "messages dropped after detach",
        };

        warn!(
            connection = self.connection,
            peer = %self.peer,
            protocol = self.protocol,
            vhost,
            user,
            group,
            client,
            claimed_name,
            library = remarks.library.as_deref(),
            address = self.address.as_deref(),
            message_id = refusal.and_then(|it| it.ids.message_id.as_deref()),
            correlation_id = refusal.and_then(|it| it.ids.correlation_id.as_deref()),
            direction = self.direction().as_str(),
            messages = self.messages,
            reason = self.reason(),
            size = self.oversized().map(|it| it.size),
            size_is_lower_bound = remarks.is_lower_bound.then_some(true),
            limit = self.oversized().map(|it| it.limit),
            rule = refusal.map(|it| &*it.rule),
            action = refusal.map(|it| it.action.as_str()),
            verdict = refusal.map(|it| it.verdict.as_str()),
            outcome,
            hint = remarks.hint.as_deref(),
            "{message}"
        );
    }
}

const FIRST_PAUSE_OF_DROPS: Duration = Duration::from_secs(1);
/// The time over which the refusals for one client and address are counted.
pub(super) const INTERVAL: Duration = Duration::from_mins(1);
/// The lines of their own that the messages of one entry get in that time, if their ids differ.
const MIN_ID_LINES: usize = 16;
/// An entry gets further lines until its client has had so many.
const MAX_ID_LINES: usize = 1_200;
/// Or until all clients have had so many. That leaves most of the [`ceiling`](super::ceiling) to other lines.
const MAX_ID_LINES_OF_ALL: usize = 2_400;
/// The maximum number of addresses with an entry of their own, for each client.
pub(super) const MOST_ADDRESSES: usize = 64;
/// The maximum number of entries for all clients. With the longest names and addresses they take 9 MiB.
pub(super) const MOST_ENTRIES: usize = 2048;
