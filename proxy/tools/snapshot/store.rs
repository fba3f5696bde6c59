//! Writes the observations of a running sizegate as a snapshot.

use std::convert::identity;
use std::fmt::Write;
use std::net::IpAddr;
use std::time::{Duration, UNIX_EPOCH};

use policy::{AddressSyntax, Direction, Mode, Policy, SelectorKind, VerdictKind};
use tokio::time::Instant;

use super::format::{self, Spans, Ways};
use crate::services::names::{ClientKey, without_signatures};
use crate::services::traffic::{
    Count, Demand, Figures, Latest, Load, Note, NotedMessage, Omitted, Peaks, ProblemReport,
    SizeClass, Sums,
};
use crate::settings::config::differs_on_disk;
use crate::tools::report::RuleReport;
use crate::tools::report::observed::Observed;

/// The snapshot of the process with this id.
pub(crate) fn write(observed: &Observed, policy: &Policy, process: u64) -> String {
    let reloads = observed.reloads;
    let classes = |all: &[SizeClass]| all.iter().map(|it| class(it, reloads)).collect();
    let peaks = |peaks: &Peaks| {
        peaks
            .sightings()
            .map(|sighting| note(&sighting.note, sighting.last_seen, reloads))
            .collect()
    };

    let clients = observed.clients.iter().map(|row| format::Client {
        names: names(&row.sums.client, row.sums.peer),
        peers: row.peers.iter().collect(),
        sums: sums(row.sums.figures),
        busiest: ways(row.busiest, identity),
        peaks: peaks(&row.peaks),
        login: row.login.as_ref().map(|it| note(it, it.at, reloads)),
        demand: demand(row.demand),
    });
    let users = observed.users.iter().map(|user| format::User {
        name: user.name.clone(),
        counts: counts(user.counts),
        busiest: ways(user.busiest, identity),
        peaks: peaks(&user.peaks),
        login: user.login.as_ref().map(|it| note(it, it.at, reloads)),
        demand: demand(user.demand),
    });
    let oversized = observed.oversized.iter().map(|entry| format::Oversized {
        message: message(&entry.message),
        verdict: verdict(entry.verdict),
        several_clients: entry.has_several_clients,
        ids: Vec::from_iter(entry.ids.iter().cloned().map(|it| format::Ids {
            message_id: it.ids.message_id,
            correlation_id: it.ids.correlation_id,
            size: it.size,
        })),
    });

    let snapshot = format::Snapshot {
        format: format::FORMAT.to_owned(),
        version: format::VERSION,
        source: source(observed, process),
        limits: limits(policy),
        all: sums(observed.all),
        over_default: sums(observed.over_default),
        classes: classes(&observed.classes),
        job_copies: classes(&observed.job_copies),
        deliveries: Some(classes(&observed.deliveries)),
        clients: clients.collect(),
        users: users.collect(),
        omitted: Some(format::OmittedRows {
            clients: omitted(observed.omitted_clients),
            users: omitted(observed.omitted_users),
        }),
        oversized: oversized.collect(),
        largest: observed.largest.iter().map(message).collect(),
        problems: observed.problems.iter().map(problem).collect(),
        rules: observed.rules.iter().map(rule).collect(),
        unlisted_rules: u32::try_from(observed.unlisted_rules).unwrap_or(u32::MAX),
    };
    in_ascii(serde_json::to_string(&snapshot).expect("all keys are strings"))
}

fn omitted(omitted: Omitted) -> format::Omitted {
    format::Omitted {
        unlisted: u32::try_from(omitted.unlisted).unwrap_or(u32::MAX),
        dropped: omitted.has_dropped,
        with_sizes: omitted.lacks_sizes,
    }
}

fn demand(it: Demand) -> format::Demand {
    format::Demand {
        connections: it.connections,
        messages: it.messages,
        bytes: it.bytes,
        all_bytes: it.all_bytes,
    }
}

fn source(observed: &Observed, process: u64) -> format::Source {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);

    format::Source {
        process: format!("{process:016x}"),
        host: rustix::system::uname()
            .nodename()
            .to_string_lossy()
            .into_owned(),
        listen: observed.listen.clone(),
        sizegate: observed.version.clone(),
        taken_ms: millis(UNIX_EPOCH.elapsed().unwrap_or_default()),
        watched_ms: millis(observed.watched()),
        earlier: observed
            .earlier_starts
            .as_ref()
            .map(|starts| format::EarlierStarts {
                first: starts.first.clone(),
                watched_ms: millis(starts.watched),
                problem_ages: starts
                    .problems
                    .iter()
                    .map(|(kind, at)| (kind.clone(), seconds(at.elapsed())))
                    .collect(),
                counting_change_age: starts.counting_changed_at.map(|at| seconds(at.elapsed())),
            }),
        covered: spans(observed.covered.map(seconds)),
        reload_age: observed.since_reload.map(seconds),
        connections: u32::try_from(observed.connections).unwrap_or(u32::MAX),
        broker_reachable: observed.is_broker_reachable,
    }
}

pub(super) fn limits(policy: &Policy) -> format::Limits {
    let provenance = policy.provenance();
    let text = provenance.file.as_deref();
    let flags = Vec::from_iter(provenance.flags.iter().map(|it| without_signatures(it)));
    let file =
        text.map(|text| String::from_iter(text.split_inclusive('\n').map(without_signatures)));
    format::Limits {
        digest: provenance.digest.clone(),
        dry_run: policy.mode() == Mode::DryRun,
        lacks_signatures: flags != provenance.flags || file.as_deref() != text,
        protocol: provenance.protocol.map(str::to_owned),
        edited_on_disk: provenance
            .path
            .as_deref()
            .zip(text)
            .is_some_and(|(path, text)| differs_on_disk(path, text)),
        flags,
        file,
    }
}

/// The format has these by span first, unlike all other figures.
fn counts(Figures { sent, received }: Figures<Count>) -> Spans<Ways<format::Count>> {
    let stored = |it: Count| format::Count {
        messages: it.messages,
        bytes: it.bytes,
        over_limit: it.oversized(),
        over_rate: it.over_rate,
    };
    Spans {
        hour: Ways::of([sent.hour, received.hour], stored),
        day: Ways::of([sent.day, received.day], stored),
    }
}

fn sums(sums: Figures<Sums>) -> Ways<Spans<format::Sums>> {
    let stored = |sums: Sums| {
        let len = sums
            .counts
            .iter()
            .rposition(|&count| count > 0)
            .map_or(0, |last| last + 1);
        format::Sums {
            counts: sums.counts.into_iter().take(len).collect(),
            bytes: sums.bytes,
            over_limit: sums.count().oversized(),
            over_rate: sums.over_rate,
        }
    };
    ways(sums, stored)
}

fn ways<T, S>(Figures { sent, received }: Figures<T>, store: impl Fn(T) -> S) -> Ways<Spans<S>> {
    Ways::of([sent, received], |latest| spans(latest.map(&store)))
}

fn spans<T>(Latest { hour, day }: Latest<T>) -> Spans<T> {
    Spans { hour, day }
}

fn class(class: &SizeClass, reloads: u32) -> format::Class {
    format::Class {
        largest: note(&class.largest, class.last_seen, reloads),
        prefix: class.prefix.clone(),
        several_shapes: class.has_several_shapes,
        several_users: class.has_several_users,
        senders: class
            .senders
            .iter()
            .map(|hash| format!("{hash:x}"))
            .collect(),
        over_limit: class.over_limit,
        samples: class.samples,
        spread: Some(format::Spread {
            smallest: class.smallest,
            limits: class.first_reloads != reloads,
            vhost: !class.known.has(SelectorKind::Vhost),
            user: !class.known.has(SelectorKind::User),
            id: !class.known.has(SelectorKind::Client),
            peer: !class.known.has(SelectorKind::Peer),
            aliases: class.has_aliases,
            copies: !class.known.has(SelectorKind::Address),
        }),
        broker_limit: class.broker_limit,
        upstreams: upstreams(class),
    }
}

fn upstreams(class: &SizeClass) -> Option<format::Upstreams> {
    let routes = class.routes.iter().map(|route| format::Route {
        upstream: route.upstream.to_string(),
        unlimited: route.is_unlimited,
    });
    (!class.routes.is_empty()).then(|| format::Upstreams {
        routes: routes.collect(),
        named_limit: class.largest.broker_limit,
        smallest_sample: class.smallest_sample,
    })
}

fn note(note: &Note, last_seen: Instant, reloads: u32) -> format::Note {
    format::Note {
        message: message(note),
        verdict: verdict(note.verdict),
        syntax: match note.syntax {
            AddressSyntax::Topic => format::Syntax::Topic,
            AddressSyntax::Name => format::Syntax::Name,
            AddressSyntax::Node => format::Syntax::Node,
        },
        has_rule: note.has_rule,
        verified_user: note.is_verified,
        own_id: note.has_own_id,
        aliases: (note.aliases.clone())
            .map(|all| Vec::from_iter(all.into_iter().map(|it| [it.vhost, it.user]))),
        current: note.reloads == reloads,
        last_age: seconds(last_seen.elapsed()),
    }
}

fn message(message: &NotedMessage) -> format::Message {
    format::Message {
        client: names(&message.client, message.peer),
        direction: match message.direction {
            Direction::ToBroker => format::Direction::Send,
            Direction::ToClient => format::Direction::Receive,
        },
        address: message.address.clone(),
        size: message.size,
        limit: message.limit,
        rule: without_signatures(&message.rule),
        messages: message.messages,
        same_size: message.same_size,
        age: seconds(message.at.elapsed()),
    }
}

fn names(client: &ClientKey, peer: IpAddr) -> format::Names {
    format::Names {
        vhost: client.vhost.clone(),
        user: client.user.clone(),
        id: client.client.clone(),
        peer,
    }
}

fn verdict(verdict: VerdictKind) -> format::Verdict {
    match verdict {
        VerdictKind::Allowed => format::Verdict::Allowed,
        VerdictKind::Denied => format::Verdict::Denied,
        VerdictKind::WouldDeny => format::Verdict::WouldDeny,
    }
}

fn problem(problem: &ProblemReport) -> format::Problem {
    format::Problem {
        kind: problem.kind.to_string(),
        client: problem.client.clone(),
        client_id: problem.client_id.clone(),
        sole_id: problem.sole_id.clone(),
        clients: (problem.clients.as_ref())
            .map(|all| all.iter().map(|hash| format!("{hash:x}")).collect()),
        vhost: problem.vhost.clone(),
        claimed_name: problem.claimed_name.clone(),
        claimed_client: problem.claimed_client.clone(),
        earlier_clients: problem.earlier_clients.clone(),
        peer: problem.peer,
        peers: problem.peers.clone(),
        text: problem.text.clone(),
        rule: problem.rule.as_deref().map(str::to_owned),
        hint: problem.hint.clone(),
        count: problem.count,
        id_count: problem.id_count,
        peer_count: problem.peer_count,
        age: seconds(Duration::from_secs(problem.age_seconds)),
    }
}

fn rule(rule: &RuleReport) -> format::Rule {
    let volume = |Load { messages, bytes }| format::Volume { messages, bytes };
    format::Rule {
        text: without_signatures(&rule.rule),
        kind: rule.kind.clone(),
        direction: rule.direction.clone(),
        limit: rule.limit,
        amount: rule.amount.clone(),
        applied: rule.has_applied,
        largest: rule.largest,
        refused: volume(rule.refused),
        would_refuse: volume(rule.would_refuse),
        throttled: rule.throttled.clone(),
        sizes: Vec::from_iter(rule.sizes.iter().map(|it| format::DatedSize {
            size: it.size,
            age: seconds(it.at.elapsed()),
        })),
    }
}

fn seconds(time: Duration) -> u32 {
    u32::try_from(time.as_secs()).unwrap_or(u32::MAX)
}

/// JSON with an escape for each character beyond printable ASCII. Windows PowerShell reads the output of a program in the
/// console's code page, which would garble the others.
fn in_ascii(json: String) -> String {
    let is_plain = |character: char| character < '\x7F';
    if json.chars().all(is_plain) {
        return json;
    }
    let mut ascii = String::with_capacity(json.len());
    for character in json.chars() {
        if is_plain(character) {
            ascii.push(character);
        } else {
            for unit in character.encode_utf16(&mut [0; 2]) {
                _ = write!(ascii, "\\u{unit:04x}");
            }
        }
    }
    ascii
}
