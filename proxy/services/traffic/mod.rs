//! Who sends what: facts for `sizegate top` and the live page.
//!
//! This is the one observer between a message and the `tools`. The relay feeds it from `relay/record`, and no
//! verdict depends on it.
//!
//! The gate counts each message in a [`Meter`], and shows a few with their address. `intake/sampler` chooses among these,
//! and `intake` takes them to the tables. Each table keeps another part of the traffic when it is full:
//!
//! | table | keeps | for |
//! | --- | --- | --- |
//! | `figures/totals` | the counts of all messages | the view of sizes, and what another default would refuse |
//! | `senders` | each connected client and user, and the heaviest departed ones | the views of clients and users |
//! | `sizes/classes` | the largest size for each user and address | the view of addresses, and `sizegate suggest` |
//! | `addresses` | an estimate of the messages and bytes of the busiest addresses | the view of addresses |
//! | `sizes/messages` | the latest refusals, and the largest messages of a day | the lists of single messages |
//! | `timeline` | the totals and the busiest names of each slot | the view of the timeline |
//! | `problems/loops` | the client ids and IP addresses with brief connections | the problems about login loops |
//! | `problems` | events that are not messages | the view of problems |
//!
//! The rows of connected clients count towards their connections. All other tables have a fixed size.

mod addresses;
mod figures;
#[cfg(test)]
mod fleet_tests;
mod intake;
mod problems;
mod senders;
pub(crate) mod sizes;
#[cfg(test)]
pub(crate) mod tests;
mod timeline;

use std::cell::LazyCell;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, SystemTime};

use gate::{Meter, PeerClose, Side};
use policy::{AddressSyntax, Direction, Limits, Policy, VerdictKind};
use tokio::time::Instant;

pub(crate) use addresses::AddressLoad;
pub(crate) use figures::Latest;
pub(crate) use figures::histogram::SizeHistogram;
pub(crate) use figures::history::Sums;
pub(crate) use figures::{Count, Figures, Loads, is_zero, join_figures};
pub(crate) use intake::note::{COPY_FACTOR, ClientRoute, Note};
pub(crate) use intake::sampler::{MAX_UNSAMPLED, RULE_PERIOD};
pub(crate) use policy::{ByDirection, Load};
pub(crate) use problems::kind::ProblemKind;
pub(crate) use problems::loops::MAX_SHARERS;
pub(crate) use problems::{
    MAX_COUNTED, MAX_LINKED, MAX_OF_KIND, Outdated, ProblemReport, Recency, client_hash,
};
pub(crate) use senders::copies::{
    ClientRow, ClientSums, Demand, LoginFigures, Omitted, Recent, UserSums,
};
pub(crate) use senders::listing::{
    Finding, FurtherMatches, Listed, MAX_LISTED, RowNames, RowQuery, RowSearch,
};
pub(crate) use senders::peaks::{Peak, Peaks, Sighting};
pub(crate) use senders::row_history::Busiest;
pub(crate) use sizes::class::{SizeClass, is_sampled};
pub(crate) use sizes::classes::{
    MIN_SUGGESTED, sender_hash, smallest_similar, unite, with_room, with_room_below_floor,
};
pub(crate) use sizes::earlier::{EarlierStarts, EarlierTables};
pub(crate) use sizes::messages::{MOST_MESSAGES, NotedMessage};
pub(crate) use sizes::rule_sizes::{DatedSize, MARKED, RuleSizes};
pub(crate) use timeline::{Busy, Party, Slot, TimelineCopy};

use addresses::{AddressLoads, AddressSampler};
use figures::SharedLoads;
use figures::histogram::plausible;
use figures::history::Period;
use figures::totals::Totals;
use intake::note::SampledMessage;
use intake::sampler::{Sampler, SharedSampling};
use problems::ProblemList;
use problems::loops::{Departure, LoopDetector};
use senders::counters::Tally;
use senders::{Presence, Senders};
use sizes::classes::SizeClasses;
use sizes::messages::{NotedMessages, Refusals};
use sizes::replay::{self, Reassignment};
use timeline::clock::WallClock;
use timeline::{Timeline, TotalsReading};

use crate::services::lock::lock;
use crate::services::names::ConnectionFields;

/// The traffic of all clients.
#[derive(Debug)]
pub(crate) struct Traffic {
    totals: Mutex<Totals>,
    /// The refused messages since the start.
    denied: SharedLoads,
    /// Those of them that a rate has refused. The metrics of sizes lack these.
    over_rate: SizeHistogram,
    loops: Mutex<LoopDetector>,
    /// It is locked before the senders, so that a report sees both in the same slot.
    timeline: Mutex<Timeline>,
    senders: Arc<Senders>,
    classes: Mutex<SizeClasses>,
    addresses: AddressLoads,
    /// The classes of the messages that clients receive.
    deliveries: Mutex<SizeClasses>,
    /// The copies of failed jobs that AMQP consumers may send.
    copies: Mutex<SizeClasses>,
    noted: Mutex<NotedMessages>,
    problems: ProblemList,
    sampling: SharedSampling,
    started: Instant,
    clock: Mutex<WallClock>,
    /// A random number that tells these observations from those of every other start.
    id: u64,
    /// The number of the current second, from 1.
    second: AtomicU64,
    second_began: Mutex<Instant>,
    reloads: AtomicU32,
    earlier: OnceLock<EarlierStarts>,
}

/// What only a running sizegate knows about all clients.
#[derive(Debug)]
pub(crate) struct LiveFigures {
    /// The messages that were really refused, and not forwarded by a dry run.
    pub(crate) denied: Figures<Load>,
    pub(crate) addresses: Option<Vec<AddressLoad>>,
}

/// What a connection keeps from one turn to the next.
#[derive(Debug, Default)]
pub(crate) struct ConnectionTraffic {
    /// None until the broker has accepted it.
    presence: Option<Presence>,
    /// The refusals of the current turn, and all messages until it has a presence.
    tally: Tally,
    sampler: Sampler,
    addresses: AddressSampler,
    /// The samples of the current turn.
    samples: Vec<SampledMessage>,
    /// Its notes until the broker accepts it.
    early: Vec<Arc<Note>>,
    /// The reloads of the limits before its latest turn.
    reloads: u32,
    /// The highest limit that the broker has named to it; 0 before it could name one, and the maximum for no limit.
    broker_limit: u32,
    /// The upstream that has accepted it.
    upstream: Option<Arc<str>>,
}

impl ConnectionTraffic {
    /// Records the limit in a CONNACK, or in the attach of one link.
    pub(crate) fn broker_has_named(&mut self, limit: Option<u64>) {
        let limit = limit.and_then(|it| it.try_into().ok()).unwrap_or(u32::MAX);
        self.broker_limit = self.broker_limit.max(limit);
    }

    pub(crate) fn accepted_by(&mut self, upstream: &Arc<str>) {
        self.upstream = Some(Arc::clone(upstream));
    }

    #[cold]
    fn add_to_tally(&mut self, meter: &Meter, carried: u64) {
        self.tally.add_turn(meter, carried);
        if let Some(presence) = &self.presence {
            // Taking the tally also frees it, so that an idle connection keeps no memory.
            presence.add_tally(&std::mem::take(&mut self.tally));
        }
    }

    fn route(&self) -> Option<ClientRoute> {
        Some(ClientRoute {
            upstream: self.upstream.clone()?,
            is_unlimited: self.broker_limit == u32::MAX,
        })
    }

    fn broker_limit(&self) -> Option<u64> {
        (1..u32::MAX)
            .contains(&self.broker_limit)
            .then_some(self.broker_limit.into())
    }
}

impl Traffic {
    /// No traffic yet.
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            totals: Mutex::default(),
            denied: SharedLoads::default(),
            over_rate: SizeHistogram::default(),
            loops: Mutex::default(),
            timeline: Mutex::default(),
            senders: Arc::default(),
            classes: Mutex::default(),
            addresses: AddressLoads::default(),
            deliveries: Mutex::default(),
            copies: Mutex::default(),
            noted: Mutex::default(),
            problems: ProblemList::default(),
            sampling: SharedSampling::default(),
            started: now,
            clock: Mutex::new(WallClock::new(SystemTime::now(), now.elapsed())),
            id: RandomState::new().hash_one(SystemTime::now()),
            second: AtomicU64::new(1),
            second_began: Mutex::new(now),
            reloads: AtomicU32::new(0),
            earlier: OnceLock::new(),
        }
    }

    /// Counts a login that the broker has accepted, with the limit that its answer has advertised.
    pub(crate) fn log_in(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        limits: &Limits,
        advertised: Option<u64>,
    ) {
        // AMQP 1.0 advertises a limit later, for each link.
        let can_be_told = advertised.is_some() || limits.syntax() == AddressSyntax::Node;
        let note = || Arc::new(Note::of_sender(fields, limits, ""));
        connection.presence = Some(self.senders.log_in(fields, can_be_told, note));
        self.addresses
            .log_in(&mut connection.addresses, fields.identity.vhost);
    }

    /// Records the end of a connection that the broker had accepted, and lists the loop that it belongs to.
    pub(crate) fn log_out(
        &self,
        fields: &ConnectionFields<'_>,
        limits: &Limits,
        lasted: Duration,
        close: Option<&PeerClose>,
    ) {
        let who = fields.identity;
        let id = who
            .client
            .filter(|id| !id.is_empty() && limits.syntax() == AddressSyntax::Topic);
        let found = lock(&self.loops).add(&Departure {
            id: id.map(|id| (who.vhost, id)),
            peer: fields.peer.ip(),
            lasted,
            is_intended: close
                .is_some_and(|close| close.side == Side::Client && close.why.is_none()),
            second: self.second.load(Relaxed),
        });
        if let Some(found) = found {
            self.problems.add_loop(fields, found);
        }
    }

    /// Begins a turn of a connection, and returns its [`Meter::noted_from`].
    #[inline(always)]
    pub(crate) fn begin_turn(&self, connection: &mut ConnectionTraffic) -> [u64; 2] {
        let [sent, received] = self.begin_sampling(connection);
        self.addresses
            .begin_turn(&mut connection.addresses, self.second.load(Relaxed) as u32);
        let drawn_from = connection.addresses.lottery.shown_from();
        [sent.min(drawn_from), received]
    }

    /// The part of [`Traffic::begin_turn`] that asks for sizes and new addresses.
    #[inline]
    fn begin_sampling(&self, connection: &mut ConnectionTraffic) -> [u64; 2] {
        let sampler = &mut connection.sampler;
        if connection.reloads != self.reloads() {
            connection.reloads = self.reloads();
            sampler.begin_anew(&self.sampling);
            sampler.show_rules_again();
        }
        sampler.begin_turn(self.second.load(Relaxed) as u32, &self.sampling);
        Direction::ALL.map(|direction| sampler.threshold(direction, &self.sampling))
    }

    /// Adds the messages of a turn, in which the broker has got the `carried` bytes. Returns the largest sample that
    /// was forwarded to the broker.
    #[inline]
    pub(crate) fn add<'a>(
        &self,
        connection: &mut ConnectionTraffic,
        meter: &Meter,
        carried: u64,
        fields: impl FnOnce() -> ConnectionFields<'a>,
    ) -> Option<Arc<Note>> {
        let fields = LazyCell::new(fields);
        if !connection.early.is_empty() && fields.is_accepted {
            self.add_early(connection, &fields);
        }
        // The samples come first, because they tell the refused bytes.
        let largest = match connection.samples.is_empty() {
            true => None,
            false => self.add_samples(connection, &fields),
        };

        let [[sent, sent_over @ ..], [received, received_over @ ..]] = meter.messages;
        let is_plain = [sent_over, received_over] == [[0; 2]; 2] && connection.tally.is_empty();
        let has_messages = sent | received != 0 || !is_plain;
        if has_messages {
            connection.addresses.lottery.end_turn(meter);
        }
        match &connection.presence {
            Some(presence) if is_plain => presence.add(meter, carried),
            _ if has_messages => connection.add_to_tally(meter, carried),
            _ => {}
        }

        if connection.addresses.has_newcomers() {
            self.addresses
                .admit(&mut connection.addresses, &fields, connection.reloads);
        }
        largest
    }

    /// Counts a message that a rate has refused. Its row gets it with the turn.
    pub(crate) fn add_over_rate(&self, connection: &mut ConnectionTraffic, size: u64) {
        self.over_rate.add_one(size);
        self.add_denied(Direction::ToBroker, size);
        connection.tally.add_over_rate(size);
    }

    /// Counts a refused message for all clients, and returns its load.
    fn add_denied(&self, direction: Direction, size: u64) -> Load {
        let load = Load {
            messages: 1,
            bytes: plausible(size),
        };
        self.denied.add(direction, load);
        load
    }

    fn add_oversized(&self, message: NotedMessage, verdict: VerdictKind) {
        self.add_large(message.clone());
        lock(&self.noted).refuse(message, verdict);
    }

    fn add_large(&self, large: NotedMessage) {
        let smallest = lock(&self.noted).add_large(large);
        self.sampling.follow_largest(smallest);
    }

    /// Records what the system's clock shows now.
    pub(crate) fn set_time(&self, now: SystemTime) {
        lock(&self.clock).follow(WallClock::new(now, self.uptime()));
    }

    /// The time until the next second of the clock begins.
    pub(crate) fn rest_of_second(&self) -> Duration {
        let second = Duration::from_secs(1);
        second - lock(&self.clock).part_of(second, self.uptime())
    }

    /// Begins a new second. `sums` returns the messages of all clients since the start, by direction.
    // The count of instructions finds this function by its name.
    #[inline(never)]
    pub(crate) fn begin_second(&self, now: Instant, sums: impl Fn() -> [Sums; 2]) {
        let earlier = Duration::from_secs(self.second.load(Relaxed) - 1);
        let uptime = now.saturating_duration_since(self.started);
        self.second.store(uptime.as_secs() + 1, Relaxed);
        self.sampling.begin_second();
        self.addresses.begin_second();
        let began = std::mem::replace(&mut *lock(&self.second_began), now);
        let lasted = now.saturating_duration_since(began);

        let clock = *lock(&self.clock);
        let all = self.reading(sums());
        self.senders.end_second(lasted);
        lock(&self.timeline).end_second(uptime, clock, all, |period| self.senders.end_slot(period));

        for period in Period::ALL {
            if period.number(uptime) == period.number(earlier) {
                continue;
            }
            self.senders.begin(period);
            lock(&self.totals).begin(period, all.sums, all.denied);
            if period == Period::Hour {
                self.addresses.begin_period();
            }
            let smallest = lock(&self.noted).forget(now);
            self.sampling.follow_largest(smallest);
        }
    }

    /// The timeline until now. `all` are the messages of all clients since the start, by direction.
    pub(crate) fn timeline(&self, all: [Sums; 2]) -> TimelineCopy {
        let clock = *lock(&self.clock);
        lock(&self.timeline).copy(self.uptime(), clock, self.reading(all), |period| {
            self.senders.in_slot(period)
        })
    }

    fn reading(&self, [sent, received]: [Sums; 2]) -> TotalsReading {
        let mut over_rate = Sums {
            counts: self.over_rate.counts(),
            bytes: self.over_rate.sum(),
            ..Sums::default()
        };
        over_rate.over_rate = over_rate.messages();
        over_rate.refused = over_rate.over_rate;
        TotalsReading {
            sums: [sent + over_rate, received],
            denied: self.denied.read(),
        }
    }

    /// The figures of all clients together that a snapshot lacks.
    pub(crate) fn live_figures(&self) -> LiveFigures {
        let denied = lock(&self.totals).denied(self.denied.read());
        let addresses = self
            .addresses
            .has_estimates()
            .then(|| self.addresses.latest());
        LiveFigures { denied, addresses }
    }

    /// Records that earlier verdicts were made under other limits.
    pub(crate) fn limits_reloaded(&self) {
        self.reloads.fetch_add(1, Relaxed);
        lock(&self.totals).forget_over_default(Instant::now());
    }

    #[inline]
    pub(crate) fn reloads(&self) -> u32 {
        self.reloads.load(Relaxed)
    }

    /// The messages over the default limit in the last hour and the last day, by direction.
    pub(crate) fn over_default(&self) -> Figures<Sums> {
        lock(&self.totals).over_default()
    }

    /// The time since the last reload, from which [`Traffic::over_default`] counts.
    pub(crate) fn since_reload(&self) -> Option<Duration> {
        lock(&self.totals).reloaded().map(|at| at.elapsed())
    }

    /// The open connections whose login the broker has accepted.
    pub(crate) fn accepted_connections(&self) -> u64 {
        self.senders.connections()
    }

    /// The problems other than oversized messages.
    pub(crate) fn problems(&self) -> &ProblemList {
        &self.problems
    }

    pub(crate) fn id(&self) -> u64 {
        self.id
    }

    /// The time since the start.
    pub(crate) fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    /// What the sums of the last hour and the last day cover: at least that time, and at most a third or a
    /// sixth more.
    pub(crate) fn covered_spans(&self) -> Latest<Duration> {
        Latest::new(|period| period.covered(self.uptime()))
    }

    /// The messages of all clients in the last hour and the last day, by direction, from those since the
    /// start.
    pub(crate) fn latest(&self, now: [Sums; 2]) -> Figures<Sums> {
        lock(&self.totals).all(self.reading(now).sums)
    }

    /// Copies some clients and users.
    pub(crate) fn rows(&self, query: RowQuery<'_>) -> (Listed<ClientRow>, Listed<UserSums>) {
        self.senders.list(query)
    }

    /// The largest sizes by user and address.
    pub(crate) fn size_classes(&self) -> Vec<SizeClass> {
        lock(&self.classes).seen()
    }

    /// The largest sizes that clients have received, by user and address.
    pub(crate) fn deliveries(&self) -> Vec<SizeClass> {
        lock(&self.deliveries).seen()
    }

    /// Assigns the noted messages to the rules of a new policy.
    pub(crate) fn reassign(&self, old: &Arc<Policy>, new: &Arc<Policy>) -> Reassignment {
        let classes = self.size_classes();
        let (clients, users) = self.rows(RowQuery::HEAVIEST);
        Reassignment::new(
            replay::notes(&classes, &clients.rows, &users.rows),
            old,
            new,
        )
    }

    /// The largest copy of a failed job that each AMQP consumer may send.
    pub(crate) fn job_copies(&self) -> Vec<SizeClass> {
        lock(&self.copies).seen()
    }

    /// The oversized messages of the last hour with their verdicts, the newest first.
    pub(crate) fn latest_oversized(&self) -> Vec<Refusals> {
        lock(&self.noted).refused.iter().rev().cloned().collect()
    }

    /// The largest messages of the last day, the largest first.
    pub(crate) fn largest(&self) -> Vec<NotedMessage> {
        let mut largest = lock(&self.noted).largest.clone();
        largest.sort_by_key(|large| std::cmp::Reverse(large.size));
        largest
    }
}
