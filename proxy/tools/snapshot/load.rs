//! Reads the observations of one snapshot.
//!
//! Anybody may have edited the file. So each text is bounded again, and each count is kept so small that no sum of counts
//! can overflow. What the file of an earlier version lacks is filled in here, so that no other module has to know.

use std::convert::identity;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use gate::RefusedIds;
use policy::{AddressSyntax, Alias, Direction, KindSet, RuleLabel, SelectorKind, VerdictKind};
use tokio::time::Instant;

use super::format::{self, Spans, Ways};
use crate::services::names::{ClientKey, bounded};
use crate::services::traffic::{
    ClientRow, ClientSums, Count, DatedSize, Demand, EarlierStarts, Figures, Latest, Load,
    MAX_LINKED, MAX_OF_KIND, MAX_SHARERS, Note, NotedMessage, Omitted, Peaks, ProblemReport,
    RuleSizes, Sighting, SizeClass, Sums, UserSums,
};
use crate::tools::report::RuleReport;
use crate::tools::report::latest_ids::{MAX_IDS, NamedRefusal};
use crate::tools::report::observed::{Observed, Oversized};

/// What the other snapshots and the clock add to one snapshot.
pub(super) struct Loader<'a> {
    pub(super) node: &'a str,
    /// The time since it was taken.
    pub(super) age: Duration,
    /// Whether it has the limits of the newest snapshot.
    pub(super) has_newest_limits: bool,
}

/// The [`Observed::reloads`] of all snapshots. A note that other limits have judged has 0.
pub(super) const CURRENT: u32 = 1;

/// The warning about `--since` for a snapshot without dates.
pub(crate) const UNDATED: &str = "A sizegate before 0.1.8 is too old to date its sizes, so they all count as seen at the time of its snapshot.";

impl Loader<'_> {
    pub(super) fn load(&self, snapshot: format::Snapshot) -> Observed {
        let source = snapshot.source;
        let classes =
            |all: Vec<format::Class>| all.into_iter().map(|class| self.class(class)).collect();
        let oversized = snapshot.oversized.into_iter().map(|entry| Oversized {
            message: self.message(&entry.message),
            verdict: verdict(entry.verdict),
            has_several_clients: entry.several_clients,
            ids: Vec::from_iter(entry.ids.iter().take(MAX_IDS).map(named_refusal)),
            node: Some(self.node.to_owned()),
        });
        let clients = Vec::from_iter(snapshot.clients.into_iter().map(|it| self.client(it)));
        let on_this_node =
            |row: &ClientRow| (row.sums.client.clone(), [self.node.to_owned()].into());
        let mut job_copies: Vec<SizeClass> = classes(snapshot.job_copies);
        for copy in &mut job_copies {
            Arc::make_mut(&mut copy.largest).is_job_copy = true;
        }

        let problems = Vec::from_iter(snapshot.problems.iter().map(|it| self.problem(it)));
        let stored = snapshot.omitted.as_ref();

        Observed {
            omitted_clients: omitted(stored.map(|it| &it.clients), clients.len() >= 512),
            omitted_users: omitted(stored.map(|it| &it.users), snapshot.users.len() >= 320),
            has_only_peaks: snapshot.deliveries.is_none(),
            deliveries: snapshot
                .deliveries
                .map_or_else(|| largest_deliveries(&clients), classes),
            version: text(&source.sizegate),
            listen: source.listen.iter().map(|it| text(it)).collect(),
            uptime: Duration::from_millis(source.uptime_ms()),
            earlier_starts: source.earlier.map(|starts| self.earlier_starts(starts)),
            covered: latest(source.covered).map(seconds),
            is_broker_reachable: source.broker_reachable,
            is_dry_run: snapshot.limits.dry_run,
            connections: source.connections.into(),
            reloads: CURRENT,
            since_reload: source.reload_age.map(|age| self.age + seconds(age)),
            all: sums(snapshot.all),
            over_default: sums(snapshot.over_default),
            nodes_of_clients: clients.iter().map(on_this_node).collect(),
            clients,
            users: snapshot.users.into_iter().map(|it| self.user(it)).collect(),
            classes: classes(snapshot.classes),
            job_copies,
            oversized: oversized.collect(),
            largest: snapshot
                .largest
                .into_iter()
                .map(|it| self.message(&it))
                .collect(),
            problems,
            rules: snapshot.rules.into_iter().map(|it| self.rule(it)).collect(),
            unlisted_rules: snapshot.unlisted_rules as usize,
            ..Observed::default()
        }
    }

    fn earlier_starts(&self, starts: format::EarlierStarts) -> EarlierStarts {
        let problems = starts.problem_ages.into_iter();
        EarlierStarts {
            first: text(&starts.first),
            watched: Duration::from_millis(starts.watched_ms),
            problems: problems
                .map(|(kind, age)| (text(&kind), self.time(age)))
                .collect(),
            counting_changed_at: starts.counting_change_age.map(|age| self.time(age)),
        }
    }

    fn client(&self, client: format::Client) -> ClientRow {
        let (key, peer) = names(&client.names);
        ClientRow {
            sums: ClientSums {
                client: key,
                peer,
                figures: sums(client.sums),
            },
            peers: client.peers.into_iter().collect(),
            peaks: self.peaks(client.peaks),
            login: client.login.map(|it| self.note(&it)),
            demand: demand(&client.demand),
            busiest: figures(client.busiest, identity),
            recent: Default::default(),
        }
    }

    fn user(&self, user: format::User) -> UserSums {
        let tally = |it: format::Count| Count {
            messages: count(it.messages),
            bytes: it.bytes,
            refused: count(it.over_limit) + count(it.over_rate),
            over_rate: count(it.over_rate),
        };
        let Spans { hour, day } = user.counts;
        let spans = |hour, day| Latest { hour, day }.map(tally);
        UserSums {
            name: text(&user.name),
            peaks: self.peaks(user.peaks),
            login: user.login.map(|it| self.note(&it)),
            demand: demand(&user.demand),
            counts: Figures {
                sent: spans(hour.sent, day.sent),
                received: spans(hour.received, day.received),
            },
            busiest: figures(user.busiest, identity),
            recent: Default::default(),
        }
    }

    fn peaks(&self, notes: Vec<format::Note>) -> Peaks {
        let mut peaks = Peaks::default();
        for note in notes {
            peaks.add(&Sighting {
                last_seen: self.time(note.last_age),
                note: self.note(&note),
            });
        }
        peaks
    }

    fn class(&self, class: format::Class) -> SizeClass {
        let mut senders = Vec::from_iter(hashes(&class.senders));
        senders.sort_unstable();
        senders.dedup();
        // Each class has a sender.
        senders.resize(senders.len().max(1), 0);

        let last_seen = self.time(class.largest.last_age);
        let largest = self.note(&class.largest);
        let is_shared = class.several_users || class.prefix.is_some();
        // An older snapshot does not say how its messages differ, so this assumes the most.
        let spread = class.spread.unwrap_or(format::Spread {
            smallest: 0,
            limits: true,
            vhost: is_shared,
            user: class.several_users,
            id: senders.len() > 1,
            peer: class.samples > 1,
            aliases: false,
            copies: false,
        });
        // A kind that a snapshot does not store is unknown.
        let stored = KindSet::with(|kind| match kind {
            SelectorKind::Peer => !spread.peer,
            SelectorKind::Client => !spread.id,
            SelectorKind::User => !spread.user,
            SelectorKind::Vhost => !spread.vhost,
            SelectorKind::Address => !spread.copies,
            SelectorKind::Group => true,
        });

        SizeClass {
            last_seen,
            smallest: spread.smallest.min(largest.size),
            smallest_sample: spread.smallest.min(largest.size),
            routes: Vec::new(),
            first_reloads: if spread.limits { 0 } else { largest.reloads },
            broker_limit: class.broker_limit.filter(|it| *it > 0),
            known: largest.known() & stored,
            has_aliases: largest.has_aliases() || spread.aliases,
            largest,
            recent: None,
            prefix: class.prefix.as_deref().map(text),
            has_several_shapes: class.several_shapes,
            has_several_users: class.several_users,
            senders,
            over_limit: count(class.over_limit),
            samples: count(class.samples),
        }
    }

    fn note(&self, note: &format::Note) -> Arc<Note> {
        Arc::new(Note {
            message: self.message(&note.message),
            verdict: verdict(note.verdict),
            syntax: match note.syntax {
                format::Syntax::Topic => AddressSyntax::Topic,
                format::Syntax::Name => AddressSyntax::Name,
                format::Syntax::Node => AddressSyntax::Node,
            },
            has_rule: note.has_rule,
            is_verified: note.verified_user,
            has_own_id: note.own_id,
            aliases: (note.aliases.as_ref())
                .filter(|all| all.len() <= MAX_ALIASES)
                .map(|all| all.iter().map(alias).collect()),
            broker_limit: None,
            route: None,
            is_job_copy: false,
            has_copies: false,
            reloads: if note.current && self.has_newest_limits {
                CURRENT
            } else {
                0
            },
        })
    }

    fn message(&self, message: &format::Message) -> NotedMessage {
        let (client, peer) = names(&message.client);
        NotedMessage {
            client,
            peer,
            direction: match message.direction {
                format::Direction::Send => Direction::ToBroker,
                format::Direction::Receive => Direction::ToClient,
            },
            address: text(&message.address),
            size: message.size,
            limit: message.limit,
            rule: RuleLabel::of_stored(&message.rule),
            messages: count(message.messages),
            same_size: count(message.same_size),
            at: self.time(message.age),
        }
    }

    pub(super) fn time(&self, age: u32) -> Instant {
        let now = Instant::now();
        now.checked_sub(self.age + seconds(age)).unwrap_or(now)
    }

    fn rule(&self, rule: format::Rule) -> RuleReport {
        let volume = |volume: format::Volume| Load {
            messages: count(volume.messages),
            bytes: volume.bytes,
        };

        let undated = (rule.sizes.is_empty() && rule.largest > 0).then_some(format::DatedSize {
            size: rule.largest,
            age: 0,
        });
        let mut sizes = RuleSizes::default();
        for dated in rule.sizes.into_iter().chain(undated) {
            sizes.add(DatedSize {
                size: dated.size,
                at: self.time(dated.age),
            });
        }

        RuleReport {
            rule: RuleLabel::of_stored(&rule.text),
            kind: rule.kind,
            direction: rule.direction,
            limit: rule.limit,
            amount: rule.amount,
            has_applied: rule.applied,
            largest: rule.largest,
            refused: volume(rule.refused),
            would_refuse: volume(rule.would_refuse),
            throttled: rule.throttled,
            sizes,
            ..RuleReport::default()
        }
    }

    fn problem(&self, problem: &format::Problem) -> ProblemReport {
        let earlier_clients = problem.earlier_clients.iter().take(MAX_OF_KIND);
        let clients = problem
            .clients
            .as_deref()
            .filter(|all| all.len() <= MAX_LINKED);
        ProblemReport {
            kind: text(&problem.kind).into(),
            client: problem.client.as_deref().map(text),
            client_id: problem.client_id.as_deref().map(text),
            sole_id: problem.sole_id.as_deref().map(text),
            clients: clients.map(|all| hashes(all).collect()),
            vhost: problem.vhost.as_deref().map(text),
            claimed_name: problem.claimed_name.as_deref().map(text),
            claimed_client: problem.claimed_client.as_deref().map(text),
            earlier_clients: earlier_clients.map(|id| text(id)).collect(),
            peer: problem.peer,
            peers: problem.peers.iter().copied().take(MAX_SHARERS).collect(),
            text: text(&problem.text),
            rule: problem.rule.as_deref().map(RuleLabel::of_stored),
            hint: problem.hint.as_deref().map(text),
            count: count(problem.count),
            id_count: problem.id_count,
            peer_count: problem.peer_count,
            age_seconds: self.age.as_secs() + u64::from(problem.age),
            node: Some(self.node.to_owned()),
            ..ProblemReport::default()
        }
    }
}

/// Up to 0.3.0, a table had a fixed number of rows, and only for senders and receivers.
fn omitted(stored: Option<&format::Omitted>, would_be_full: bool) -> Omitted {
    Omitted {
        unlisted: stored.map_or(0, |it| it.unlisted as usize),
        has_dropped: stored.map_or(would_be_full, |it| it.dropped),
        lacks_sizes: stored.map_or(would_be_full, |it| it.with_sizes),
        lacks_idle: stored.is_none(),
    }
}

fn demand(it: &format::Demand) -> Demand {
    Demand {
        connections: it.connections,
        messages: it.messages,
        bytes: it.bytes,
        all_bytes: it.all_bytes,
    }
}

fn sums(sums: Ways<Spans<format::Sums>>) -> Figures<Sums> {
    let loaded = |sums: format::Sums| Sums {
        counts: std::array::from_fn(|bucket| sums.counts.get(bucket).map_or(0, |&it| count(it))),
        bytes: sums.bytes,
        refused: count(sums.over_limit) + count(sums.over_rate),
        over_rate: count(sums.over_rate),
    };
    figures(sums, loaded)
}

fn figures<T, S>(stored: Ways<Spans<T>>, load: impl Fn(T) -> S) -> Figures<S> {
    let [sent, received] = stored.map(|spans| latest(spans).map(&load));
    Figures { sent, received }
}

fn latest<T>(Spans { hour, day }: Spans<T>) -> Latest<T> {
    Latest { hour, day }
}

fn names(names: &format::Names) -> (ClientKey, IpAddr) {
    let texts = [&names.vhost, &names.user, &names.id].map(|it| it.as_deref().map(bounded));
    (ClientKey::of(texts, names.peer), names.peer)
}

fn alias(names: &[Option<Box<str>>; 2]) -> Alias {
    let [vhost, user] = names.each_ref().map(|it| Some(text(it.as_ref()?).into()));
    Alias { vhost, user }
}

/// More than any login has.
const MAX_ALIASES: usize = 16;

fn named_refusal(stored: &format::Ids) -> NamedRefusal {
    NamedRefusal {
        ids: RefusedIds {
            message_id: stored.message_id.as_deref().map(text),
            correlation_id: stored.correlation_id.as_deref().map(text),
        },
        size: stored.size,
    }
}

fn hashes(texts: &[String]) -> impl Iterator<Item = u64> {
    texts
        .iter()
        .filter_map(|hex| u64::from_str_radix(hex, 16).ok())
}

fn verdict(verdict: format::Verdict) -> VerdictKind {
    match verdict {
        format::Verdict::Allowed => VerdictKind::Allowed,
        format::Verdict::Denied => VerdictKind::Denied,
        format::Verdict::WouldDeny => VerdictKind::WouldDeny,
    }
}

/// What an older snapshot knows of the deliveries: the largest of each listed client, which stands for any address.
fn largest_deliveries(clients: &[ClientRow]) -> Vec<SizeClass> {
    let peaks = clients
        .iter()
        .filter_map(|row| row.peaks.of(Direction::ToClient));
    Vec::from_iter(peaks.map(|peak| {
        let Sighting { note, last_seen } = &peak.largest;
        SizeClass {
            last_seen: *last_seen,
            smallest: 0,
            first_reloads: 0,
            known: note.known() & (ClientKey::KINDS | KindSet::of(&[SelectorKind::Address])),
            ..SizeClass::of(note, 0)
        }
    }))
}

pub(super) fn text(text: &str) -> String {
    bounded(text).into_owned()
}

fn seconds(seconds: u32) -> Duration {
    Duration::from_secs(seconds.into())
}

/// A number of messages. No sizegate reaches the maximum, and a million of them can be added.
pub(super) fn count(count: u64) -> u64 {
    count.min(1 << 43)
}
