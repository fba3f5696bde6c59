//! The report's rows for users and clients.
//!
//! A user with several vhosts also gets a row for each of them, which a filter shows instead.
//! These are the sums of its listed clients.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use policy::{
    AddressSyntax, ClientNames, Direction, Identity, Limit, PROTOCOL_SYNTAXES, VerdictKind,
    VhostSource, split_user,
};

use super::collect::{Reporter, name};
use super::marks::{NO_USER, are_several};
use super::selector::SelectorWriter;
use super::timeline::TrafficRate;
use super::{ClientDirection, ClientName, GroupDirection, GroupReport};
use crate::services::names::without_signatures;
use crate::services::traffic::Count;
use crate::services::traffic::{
    Busiest, ClientRow, Figures, Latest, Load, LoginFigures, Note, Peaks, Recent, Sighting, Sums,
    UserSums, join_figures,
};
use crate::settings::cli::counted;

pub(super) struct Rows<'a> {
    reporter: &'a Reporter<'a>,
    selectors: SelectorWriter<'a>,
}

/// The figures of a client, a user, or a user in one vhost.
#[derive(Default)]
struct Usage {
    peaks: Peaks,
    counts: Figures<Count>,
    busiest: Option<Busiest>,
    recent: Recent,
}

impl<'a> Rows<'a> {
    pub(super) fn new(reporter: &'a Reporter<'a>, mqtt_vhost: VhostSource) -> Self {
        let observed = reporter.observed;
        let of_clients = observed.clients.iter().filter_map(ClientRow::names);
        let of_users = observed.users.iter().filter_map(UserSums::names);
        let notes = of_clients.chain(of_users).map(|note| &**note);
        Self {
            reporter,
            selectors: SelectorWriter::new(notes, mqtt_vhost),
        }
    }

    pub(super) fn clients(&self) -> Vec<GroupReport> {
        let observed = self.reporter.observed;
        let groups = Vec::from_iter(observed.clients.iter().filter_map(|row| {
            let names = name(row.sums.client.clone(), row.sums.peer);
            let nodes = observed.nodes_of_clients.get(&row.sums.client);
            Some(GroupReport {
                nodes: nodes.cloned().unwrap_or_default(),
                ..self.client(names, &Usage::of_client(row))?
            })
        }));
        sorted(groups)
    }

    pub(super) fn users(&self) -> Vec<GroupReport> {
        let observed = self.reporter.observed;
        let mut by_user = HashMap::<_, Vec<_>>::new();
        for row in &observed.clients {
            let name = row.sums.client.user.as_deref().unwrap_or_default();
            by_user.entry(name).or_default().push(row);
        }

        let rows = observed.users.iter().filter_map(|user| {
            let clients = by_user.remove(&*user.name).unwrap_or_default();
            let name = if user.name.is_empty() {
                NO_USER
            } else {
                &user.name
            };
            self.user(name, &Usage::of_user(user), &clients)
        });
        sorted(rows.collect())
    }

    fn client(&self, names: ClientName, usage: &Usage) -> Option<GroupReport> {
        let note = usage.peaks.note()?;
        let policy = self.reporter.policy;
        let limits = note.limits(policy);

        // These rules also apply to a user name that no broker has checked.
        let who = Identity {
            peer: Some(names.peer),
            user: note.client.user.as_deref(),
            ..note.identity()
        };
        let known_as = split_user(&who, note.syntax);
        let denial = policy.denying_rule(&note.names_with(who));
        let further = known_as
            .iter()
            .flat_map(|other| policy.further_shares(other));
        let quotas = policy.shares(&who, note.syntax).into_iter().chain(further);

        Some(GroupReport {
            selector: Some(self.selectors.of_client(note)),
            denied_by: denial.map(|rule| rule.retyped(without_signatures)),
            quotas: quotas
                .map(|share| share.quota.rule.retyped(without_signatures))
                .collect(),
            from: names.peer.to_string(),
            is_anonymous: names.user.is_none(),
            user: names.user,
            client: names.client,
            group: limits.group().map(str::to_owned),
            ..self.group(&names.name, usage, &[])?
        })
    }

    fn user(&self, name: &str, usage: &Usage, clients: &[&ClientRow]) -> Option<GroupReport> {
        let listed = Usage::of_clients(clients);
        let is_full = self.reporter.observed.omitted_clients.lacks_sizes;
        let lacks = |span: fn(Latest<Count>) -> Count| {
            let messages = |usage: &Usage| {
                span(usage.counts.sent).messages + span(usage.counts.received).messages
            };
            is_full && (usage.recent.is_partial.day || messages(&listed) < messages(usage))
        };
        let lacks_clients = Latest {
            hour: lacks(|counts| counts.hour),
            day: lacks(|counts| counts.day),
        };

        let from = |clients: &[&ClientRow]| match clients {
            [] => String::new(),
            all if lacks_clients.day => format!("at least {}", counted(all.len(), "client")),
            [one] => one.sums.peer.to_string(),
            all => counted(all.len(), "client"),
        };

        let mut row = GroupReport {
            from: match usage.recent {
                Recent { clients: 0, .. } => from(clients),
                Recent {
                    clients,
                    has_lost_clients: true,
                    ..
                } => format!("at least {}", counted(clients, "client")),
                Recent {
                    clients: 1,
                    peer: Some(peer),
                    ..
                } => peer.to_string(),
                Recent { clients, .. } => counted(clients, "client"),
            },
            selector: self.selectors.of_user(usage.peaks.note()?),
            ..self.group(name, usage, clients)?
        };

        let vhosts = BTreeSet::from_iter(notes(usage, clients).map(|note| &note.client.vhost));
        if !are_several(vhosts.iter().map(|vhost| vhost.as_deref()))
            && !usage.recent.has_several_vhosts
        {
            return Some(row);
        }

        let mut by_vhost = HashMap::<_, Vec<_>>::new();
        for &client in clients {
            by_vhost
                .entry(&client.sums.client.vhost)
                .or_default()
                .push(client);
        }

        for vhost in vhosts {
            let own = by_vhost.remove(vhost).unwrap_or_default();
            let mut part = Usage::of_clients(&own);
            part.recent.is_partial = lacks_clients;
            for sighting in usage.peaks.sightings() {
                if sighting.note.client.vhost == *vhost {
                    part.peaks.add(sighting);
                }
            }

            let mut report = self.group(name, &part, &own)?;
            report.from = from(&own);
            report.sent.over_other_limits =
                Some(self.reporter.over_other_limits(&own, Direction::ToBroker));
            report.received.over_other_limits =
                Some(self.reporter.over_other_limits(&own, Direction::ToClient));
            row.by_vhost.push(report);
        }
        Some(row)
    }

    /// What the rows of users and clients have in common. None for a row of an older snapshot without a note.
    fn group(&self, name: &str, usage: &Usage, clients: &[&ClientRow]) -> Option<GroupReport> {
        let sent = self.way(usage, Direction::ToBroker)?;
        let logins = usage.recent.logins;
        let is_told = match clients {
            [] => self.is_told(&usage.peaks, logins),
            all => all.iter().any(|client| {
                self.is_told(
                    &peaks_or_login(&client.peaks, client.names()),
                    client.recent.logins,
                )
            }),
        };
        let protocols = PROTOCOL_SYNTAXES
            .iter()
            .filter(|(_, syntax)| notes(usage, clients).any(|note| note.syntax == *syntax));

        Some(GroupReport {
            name: name.to_owned(),
            from: String::new(),
            is_anonymous: false,
            vhosts: notes(usage, clients)
                .filter_map(|note| note.client.vhost.clone())
                .collect(),
            user: None,
            client: None,
            group: None,
            selector: None,
            denied_by: None,
            nodes: BTreeSet::new(),
            quotas: Vec::new(),
            protocol: Vec::from_iter(protocols.map(|(name, _)| *name)).join(","),
            connections: logins.map(|figures| figures.connections),
            logins: logins.map(|figures| figures.logins),
            logins_is_lower_bound: logins.is_some() && usage.recent.is_partial.hour,
            is_lower_bound: usage.recent.is_partial,
            may_withhold: self.reporter.advertises_limits && is_told && sent.traffic.limit > 0,
            by_vhost: Vec::new(),
            found_by: Vec::new(),
            refusals: Vec::new(),
            problems: Vec::new(),
            sent,
            received: self.way(usage, Direction::ToClient)?,
        })
    }

    fn way(&self, usage: &Usage, direction: Direction) -> Option<GroupDirection> {
        let peak = usage.peaks.of(direction);
        let limit = match peak {
            Some(peak) => self.reporter.peak_limit(peak),
            None => self.reporter.general(&usage.peaks, direction)?.0,
        };
        let largest = peak.map(|peak| &peak.largest);
        let timeline = self.reporter.observed.timeline.as_ref();

        Some(GroupDirection {
            largest: largest.map_or(0, |seen| seen.note.size),
            largest_age_seconds: largest.map(|seen| seen.last_seen.elapsed().as_secs()),
            largest_is_earlier: Latest::default(),
            largest_address: largest
                .map(|seen| seen.note.address.clone())
                .filter(|address| !address.is_empty()),
            largest_was_over: largest.is_some_and(|seen| seen.note.verdict != VerdictKind::Allowed),
            limit_percent: None,
            standing: None,
            now: timeline
                .map(|timeline| TrafficRate::of(*usage.recent.loads.of(direction), timeline)),
            denied: timeline.map(|_| *usage.recent.denied.of(direction)),
            peak_messages_per_second: usage.busiest.map(|busiest| *busiest.of(direction)),
            over_other_limits: None,
            traffic: with_limit(&limit, *usage.counts.of(direction)),
        })
    }

    /// Whether a limit is advertised to the client of these messages. AMQP 0-9-1 and MQTT 3 cannot do that.
    fn is_told(&self, peaks: &Peaks, logins: Option<LoginFigures>) -> bool {
        let is_snapshot = self.reporter.observed.live.is_none();
        logins.map_or(is_snapshot, |figures| figures.can_be_told)
            && peaks.sightings().any(|Sighting { note, .. }| {
                let flags = &self.reporter.policy.options();
                (note.syntax == AddressSyntax::Node
                    || note.syntax == AddressSyntax::Topic && !flags.is_mqtt_unadvertised)
                    && !self.reporter.policy.is_unadvertised(&ClientNames::new(
                        note.identity(),
                        None,
                        note.syntax,
                    ))
            })
    }
}

impl Usage {
    fn of_client(row: &ClientRow) -> Self {
        Self {
            peaks: peaks_or_login(&row.peaks, row.names()),
            counts: Figures::new(|direction| row.sums.figures.of(direction).map(Sums::count)),
            busiest: Some(row.busiest),
            recent: row.recent,
        }
    }

    fn of_user(user: &UserSums) -> Self {
        Self {
            peaks: peaks_or_login(&user.peaks, user.names()),
            counts: user.counts,
            busiest: Some(user.busiest),
            recent: user.recent,
        }
    }

    /// The sums of some clients. Their logins would lack the clients without messages, so these are left out.
    fn of_clients(rows: &[&ClientRow]) -> Self {
        let mut all = Self::default();
        for more in rows.iter().copied().map(Self::of_client) {
            more.peaks
                .sightings()
                .for_each(|sighting| all.peaks.add(sighting));
            all.counts = join_figures(all.counts, more.counts, Count::plus);
            all.recent.loads = all.recent.loads.plus(more.recent.loads);
            all.recent.denied = join_figures(all.recent.denied, more.recent.denied, Load::plus);
            // The busiest seconds of several clients need not be the same.
            all.busiest = more.busiest.filter(|_| rows.len() == 1);
        }
        all
    }
}

/// A row without a message gets its limits from the note of its login.
fn peaks_or_login(peaks: &Peaks, names: Option<&Arc<Note>>) -> Peaks {
    let mut peaks = peaks.clone();
    if let Some(login) = names.filter(|_| peaks.note().is_none()) {
        peaks.add(&Sighting::of(login));
    }
    peaks
}

fn notes<'a>(usage: &'a Usage, clients: &'a [&ClientRow]) -> impl Iterator<Item = &'a Note> {
    let peaks = clients.iter().map(|client| &client.peaks);
    let noted = peaks.chain([&usage.peaks]).flat_map(Peaks::sightings);
    let logins = clients.iter().flat_map(|client| &client.login);
    noted.map(|it| &it.note).chain(logins).map(|note| &**note)
}

fn with_limit(limit: &Limit, counts: Latest<Count>) -> ClientDirection {
    ClientDirection {
        limit: limit.size.0,
        rule: limit.rule.clone(),
        latest: counts,
    }
}

fn sorted(mut groups: Vec<GroupReport>) -> Vec<GroupReport> {
    groups.sort_by_cached_key(|group| (Reverse(group.sent.largest), group.name.clone()));
    groups
}
