//! Who sends what: facts for `sizegate top` and the live page, in a fixed amount of memory.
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
//! | `senders/clients` | the clients with the most bytes or messages | the view of clients |
//! | `senders/users` | the users with the largest messages, and those with the most bytes or messages | the view of users |
//! | `sizes/classes` | the largest size for each user and address | the view of addresses, and `sizegate suggest` |
//! | `addresses` | an estimate of the messages and bytes of the busiest addresses | the view of addresses |
//! | `sizes/messages` | the latest refusals, and the largest messages of a day | the lists of single messages |
//! | `timeline` | the totals and the busiest names of each slot | the view of the timeline |
//! | `senders/logins` | all connected clients and users, and the departed ones with the most logins | the views of clients and users |
//! | `problems/loops` | the client ids and IP addresses with brief connections | the problems about login loops |
//! | `problems` | events that are not messages | the view of problems |
//!
//! Together, the tables take at most 9 MiB.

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
pub(crate) use figures::{Count, Figures, Loads, join_figures};
pub(crate) use intake::note::{COPY_FACTOR, ClientRoute, Note};
pub(crate) use intake::sampler::{MAX_UNSAMPLED, RULE_PERIOD};
pub(crate) use policy::{ByDirection, Load};
pub(crate) use problems::kind::ProblemKind;
pub(crate) use problems::loops::MAX_SHARERS;
pub(crate) use problems::{
    MAX_COUNTED, MAX_LINKED, MAX_OF_KIND, Outdated, ProblemReport, Recency, client_hash,
};
pub(crate) use senders::clients::ClientSums;
pub(crate) use senders::clients::{ClientRow, MOST_CLIENTS};
pub(crate) use senders::logins::{LoginFigures, Returning};
pub(crate) use senders::peaks::{Peak, Peaks, Sighting};
pub(crate) use senders::row_history::{Busiest, Recent};
pub(crate) use senders::users::{MAX_USERS, UserSums};
pub(crate) use sizes::class::{SizeClass, is_sampled};
pub(crate) use sizes::classes::{
    MIN_SUGGESTED, sender_hash, smallest_similar, unite, with_room, with_room_below_floor,
};
pub(crate) use sizes::earlier::{EarlierStarts, EarlierTables};
pub(crate) use sizes::messages::{MOST_MESSAGES, NotedMessage};
pub(crate) use sizes::rule_sizes::{DatedSize, MARKED, RuleSizes};
pub(crate) use timeline::{Party, Slot, TimelineCopy};

use addresses::{AddressLoads, AddressSampler};
use figures::SharedLoads;
use figures::histogram::plausible;
use figures::history::Period;
use figures::totals::Totals;
use intake::note::SampledMessage;
use intake::sampler::{Sampler, SharedSampling};
use problems::ProblemList;
use problems::loops::{Departure, LoopDetector};
use senders::clients::{KnownCounters, ListedClients, RowState};
use senders::logins::{AcceptedLogin, LoginTables, OpenConnection};
use senders::user_counters::UserCounters;
use senders::users::ListedUsers;
use sizes::classes::SizeClasses;
use sizes::earlier;
use sizes::messages::{NotedMessages, Refusals};
use sizes::replay::{self, Reassignment};
use timeline::clock::WallClock;
use timeline::{Rankings, Timeline, TotalsReading, Visit};

use crate::services::lock::lock;
use crate::services::names::ConnectionFields;

/// The traffic of all clients.
#[derive(Debug)]
pub(crate) struct Traffic {
    totals: Mutex<Totals>,
    /// The refused messages since the start.
    denied: SharedLoads,
    logins: Mutex<LoginTables>,
    loops: Mutex<LoopDetector>,
    /// It is locked before the clients and the users, so that a report sees all three in the same slot.
    timeline: Mutex<Timeline>,
    clients: ListedClients,
    users: Mutex<ListedUsers>,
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
    earlier: OnceLock<earlier::Earlier>,
}

/// What only a running sizegate knows about all clients.
#[derive(Debug)]
pub(crate) struct LiveFigures {
    /// The messages that were really refused, and not forwarded by a dry run.
    pub(crate) denied: Figures<Load>,
    pub(crate) returning_users: Vec<Returning>,
    pub(crate) returning_clients: Vec<Returning>,
    pub(crate) addresses: Option<Vec<AddressLoad>>,
}

/// What a connection keeps from one turn to the next.
#[derive(Debug, Default)]
pub(crate) struct ConnectionTraffic {
    counters: KnownCounters,
    user: UserCounters,
    /// None until the broker has accepted it.
    open: Option<OpenConnection>,
    /// None while its client has always had a row.
    visit: Option<Box<Visit>>,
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

    /// The refused messages of the current turn. Each of them is a sample.
    fn denied(&self) -> Loads {
        let mut denied = Loads::default();
        for sample in &self.samples {
            if sample.verdict == VerdictKind::Denied {
                let load = denied.of_mut(sample.direction);
                load.messages += 1;
                load.bytes = plausible(load.bytes.saturating_add(sample.size));
            }
        }
        denied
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
            logins: Mutex::default(),
            loops: Mutex::default(),
            timeline: Mutex::default(),
            clients: ListedClients::default(),
            users: Mutex::default(),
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
        let login = AcceptedLogin {
            fields,
            // AMQP 1.0 advertises a limit later, for each link.
            can_be_told: advertised.is_some() || limits.syntax() == AddressSyntax::Node,
            minute: self.clients.minute(),
            note: &|| Note::of_sender(fields, limits, ""),
        };
        connection.open = Some(lock(&self.logins).add(&login));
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

    /// Adds the messages of a turn.
    #[inline]
    pub(crate) fn add<'a>(
        &self,
        connection: &mut ConnectionTraffic,
        meter: &Meter,
        fields: impl FnOnce() -> ConnectionFields<'a>,
    ) {
        let fields = LazyCell::new(fields);
        // A message is judged by its head but counted with its last byte, and its sample needs a row before that.
        let has_samples =
            !(connection.samples.is_empty() && connection.early.is_empty()) && fields.is_accepted;
        let has_messages = meter.messages.as_flattened().iter().any(|&count| count > 0);

        if has_messages || has_samples {
            let row = self.clients.add(connection, meter, || *fields);
            let may_need_row = connection.user.add(meter);
            connection.addresses.lottery.end_turn(meter);
            if !connection.samples.is_empty() {
                self.add_denied(connection);
            }
            if row == RowState::Found {
                // A new row may lack the earlier messages of this connection, so it needs a sample.
                connection.sampler.begin_anew(&self.sampling);
            } else if may_need_row {
                connection.sampler.take_next();
            }
        }

        if !connection.early.is_empty() && fields.is_accepted {
            self.add_early(connection, &fields);
        }
        if connection.addresses.has_newcomers() {
            self.addresses
                .admit(&mut connection.addresses, &fields, connection.reloads);
        }
    }

    #[cold]
    fn add_denied(&self, connection: &mut ConnectionTraffic) {
        let denied = connection.denied();
        self.denied.add(denied);
        connection.user.0.get_or_insert_default().denied.add(denied);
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
        let minute = clock.minute(uptime);
        let all = self.reading(sums());
        self.clients.end_second(lasted, minute);
        lock(&self.users).end_second(lasted, minute);
        lock(&self.timeline).end_second(uptime, clock, all, |period| {
            Rankings::new(
                &self.clients.end_slot(period),
                lock(&self.users).end_slot(period),
            )
        });

        for period in Period::ALL {
            if period.number(uptime) == period.number(earlier) {
                continue;
            }
            self.clients.begin(period);
            lock(&self.users).begin(period);
            lock(&self.totals).begin(period, all.sums, all.denied);
            if period == Period::Hour {
                lock(&self.logins).begin_period();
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
            Rankings::new(
                &self.clients.in_slot(period),
                lock(&self.users).in_slot(period),
            )
        })
    }

    fn reading(&self, sums: [Sums; 2]) -> TotalsReading {
        TotalsReading {
            sums,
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
        let logins = lock(&self.logins);
        LiveFigures {
            addresses,
            denied,
            returning_users: logins.users.returning(),
            returning_clients: logins.clients.returning(),
        }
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
        lock(&self.logins).users.connections()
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
        lock(&self.totals).all(now)
    }

    /// The listed clients with their largest sizes and their busiest seconds.
    pub(crate) fn clients_with_largest(&self) -> Vec<ClientRow> {
        let mut rows = self.with_earlier_clients(self.clients.latest());
        let logins = lock(&self.logins);
        for row in &mut rows {
            row.recent.logins = logins.of_client(&row.sums.client, row.sums.peer);
        }
        rows
    }

    /// The listed users, in no order.
    pub(crate) fn users(&self) -> Vec<UserSums> {
        let listed = lock(&self.users).latest();
        let mut rows = self.with_earlier_users(listed);
        let logins = lock(&self.logins);
        for row in &mut rows {
            row.recent.logins = logins.of_user(&row.name);
        }
        rows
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
        let clients = self.clients_with_largest();
        let users = self.users();
        Reassignment::new(replay::notes(&classes, &clients, &users), old, new)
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
