//! Compares a rate or a connection limit with the figures of the clients that would share it.
//!
//! A row has its sums and its busiest second, but not which messages came within one period. So these figures bound what
//! the clients need from both sides, and a quota between the two bounds causes doubt.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use policy::{AddressSyntax, Direction, Quota, QuotaKind};

use crate::services::traffic::{ClientRow, Count, Demand, Latest, Sighting, Sums, UserSums};
use crate::settings::cli::counted;
use crate::tools::report::observed::Observed;
use crate::tools::shared::text::{age, bytes};

/// The figures of one process.
pub(super) struct Usage<'a> {
    observed: &'a Observed,
    /// Empty if one of them may lack the figures of a dropped row.
    users: HashMap<&'a str, &'a UserSums>,
    /// Whether a client is under a rate that anybody has exceeded.
    was_restrained: &'a dyn Fn(&ClientRow) -> bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Exceeds,
    MayExceed,
}

impl<'a> Usage<'a> {
    pub(super) fn new(
        observed: &'a Observed,
        was_restrained: &'a dyn Fn(&ClientRow) -> bool,
    ) -> Self {
        let users = observed
            .users
            .iter()
            .filter(|_| !observed.omitted_users.has_dropped);
        Self {
            observed,
            was_restrained,
            users: users.map(|user| (&*user.name, user)).collect(),
        }
    }

    /// The name and the evidence of each client that the quota may restrain, or of all of them together.
    pub(super) fn compare(
        &self,
        quota: &Quota,
        rows: &[&ClientRow],
    ) -> Vec<(Outcome, String, String)> {
        let alone = rows.iter().filter_map(|row| {
            let evidence = self.excess(quota, &[row])?;
            Some((Outcome::Exceeds, name(row), evidence))
        });
        let alone = Vec::from_iter(alone);
        if !alone.is_empty() {
            return alone;
        }

        let certain = self.excess(quota, rows).map(|it| (Outcome::Exceeds, it));
        let found = certain.or_else(|| Some((Outcome::MayExceed, self.doubt(quota, rows)?)));
        Vec::from_iter(found.map(|(outcome, evidence)| (outcome, joint_name(rows), evidence)))
    }

    /// What the clients have done that the quota and its burst do not allow.
    fn excess(&self, quota: &Quota, rows: &[&ClientRow]) -> Option<String> {
        let (sent, covered) = (sent(rows), self.observed.covered);
        let mut spans = [(sent.hour, covered.hour), (sent.day, covered.day)].into_iter();
        let exceeds =
            |amount: u64, time| amount as f64 > quota.amount as f64 + allowed(quota, time);
        let highest = |figure: fn(&ClientRow) -> u64| rows.iter().map(|row| figure(row)).max();

        // The messages of one second may have come at once.
        let busiest = highest(|row| row.busiest.sent.day)?;
        match quota.kind {
            QuotaKind::Connections => {
                let most = highest(connections)?;
                (most > quota.amount).then(|| format!("{most} connections"))
            }
            QuotaKind::Messages if busiest as f64 > allowed(quota, SECOND.max(quota.period)) => {
                Some(format!("{busiest} messages in a second"))
            }
            QuotaKind::Messages => {
                let (sums, time) = spans.find(|(sums, time)| exceeds(sums.messages, *time))?;
                Some(format!(
                    "{} messages in {}",
                    sums.messages,
                    age(time.as_secs())
                ))
            }
            QuotaKind::Bytes => {
                let (sums, time) = spans.find(|(sums, time)| exceeds(sums.bytes, *time))?;
                Some(format!("{} in {}", bytes(sums.bytes), age(time.as_secs())))
            }
        }
    }

    /// Why the clients may have needed more than the quota. None if they cannot have.
    fn doubt(&self, quota: &Quota, rows: &[&ClientRow]) -> Option<String> {
        if rows.iter().any(|row| self.lacks_demand(row, quota.kind)) {
            return Some("seen only before the counts began".to_owned());
        }
        if quota.kind == QuotaKind::Connections {
            let most = self.at_most(rows, connections, |user| user.connections.into());
            return (most > quota.amount).then(|| format!("up to {most} connections"));
        }

        let messages = sent(rows).day.messages;
        if messages == 0 || quota.kind == QuotaKind::Messages && messages <= quota.amount {
            return None;
        }
        if rows.iter().any(|row| (self.was_restrained)(row)) {
            return Some("today's rate has been exceeded, which may hide a burst".to_owned());
        }

        // The traffic of two seconds may have come at once, around the end of the first.
        let fits = |in_a_second: u64| {
            in_a_second.saturating_mul(2) <= quota.amount
                && in_a_second as f64 <= allowed(quota, SECOND)
        };
        if quota.kind == QuotaKind::Messages {
            let most = self.at_most(
                rows,
                |row| row.demand.messages.into(),
                |user| user.messages.into(),
            );
            return (!fits(most))
                .then(|| format!("up to {} in a second", counted(most as usize, "message")));
        }

        // A refusing rate counts a message at its head, however slowly the rest arrives.
        let largest = rows
            .iter()
            .map(|row| row.peaks.sizes())
            .map(|[sent, _]| sent)
            .max()?;
        let most = self
            .at_most(rows, |row| row.demand.bytes, |user| user.bytes)
            .saturating_add(largest);
        let all = self.at_most(rows, |row| row.demand.all_bytes, |user| user.all_bytes);
        (all > quota.amount && !fits(most)).then(|| format!("up to {} in a second", bytes(most)))
    }

    /// The highest figure that some clients can have had together. Their own peaks need not have come at the same time, so
    /// those of their users may be lower.
    fn at_most(
        &self,
        rows: &[&ClientRow],
        of_client: fn(&ClientRow) -> u64,
        of_user: fn(Demand) -> u64,
    ) -> u64 {
        let own = rows.iter().map(|row| of_client(row));
        let names = rows
            .iter()
            .map(|row| row.sums.client.user.as_deref().unwrap_or_default());
        let shared = HashSet::<_>::from_iter(names).into_iter().map(|name| {
            let user = self.users.get(name);
            user.map_or(u64::MAX, |it| of_user(it.demand))
        });
        own.fold(0, u64::saturating_add)
            .min(shared.fold(0, u64::saturating_add))
    }

    /// Whether all that is known of its connections, or of its sent messages, is older than its counts.
    fn lacks_demand(&self, row: &ClientRow, kind: QuotaKind) -> bool {
        let is_in_period =
            |seen: &Sighting| self.observed.window.is_none_or(|time| seen.is_within(time));
        let is_earlier = row.demand.connections == 0;
        match (kind, row.peaks.of(Direction::ToBroker)) {
            (QuotaKind::Connections, _) => {
                is_earlier && (row.login.is_some() || row.peaks.sightings().any(is_in_period))
            }
            (_, Some(peak)) => {
                (is_earlier || row.sums.figures.sent.day.messages() == 0)
                    && is_in_period(&peak.recent)
            }
            (_, None) => false,
        }
    }
}

/// The most that a connection limit would have counted at once. An MQTT client may always replace its own connection.
fn connections(row: &ClientRow) -> u64 {
    let has_mqtt_id = row
        .names()
        .is_some_and(|it| it.syntax == AddressSyntax::Topic && it.client_id().is_some());
    u64::from(row.demand.connections).min(if has_mqtt_id { 1 } else { u64::MAX })
}

/// What a rate adds to its allowance in some time.
fn allowed(quota: &Quota, time: Duration) -> f64 {
    quota.amount as f64 * time.div_duration_f64(quota.period)
}

fn sent(rows: &[&ClientRow]) -> Latest<Count> {
    let own = rows
        .iter()
        .map(|row| row.sums.figures.sent.map(Sums::count));
    own.fold(Latest::default(), |all: Latest<Count>, more| Latest {
        hour: all.hour.plus(more.hour),
        day: all.day.plus(more.day),
    })
}

/// The user and the client id, or else the IP address.
pub(super) fn name(row: &ClientRow) -> String {
    let names = [&row.sums.client.user, &row.sums.client.client];
    match Vec::from_iter(names.into_iter().filter_map(|name| name.as_deref())) {
        names if names.is_empty() => row.sums.peer.to_string(),
        names => names.join(" "),
    }
}

/// The client with the most messages, and the number of the others.
fn joint_name(rows: &[&ClientRow]) -> String {
    let busiest = rows
        .iter()
        .max_by_key(|row| row.sums.figures.sent.day.messages());
    let first = busiest.map(|row| name(row)).unwrap_or_default();
    match rows.len().saturating_sub(1) {
        0 => first,
        others => format!("{first} together with {}", counted(others, "other client")),
    }
}

const SECOND: Duration = Duration::from_secs(1);
