//! Compares a rate or a connection limit with the figures of the clients that would share it.
//!
//! A row has its sums and its busiest second, but not which messages came within one period. So these figures bound what
//! the clients need from both sides, and a quota between the two bounds causes doubt.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use policy::{Direction, Quota, QuotaKind};

use crate::services::traffic::{ClientRow, Count, Latest, Sums, UserSums};
use crate::settings::cli::counted;
use crate::tools::report::observed::Observed;
use crate::tools::shared::text::{age, bytes};

/// The figures of one process.
pub(super) struct Usage<'a> {
    observed: &'a Observed,
    /// Empty if one of them may lack the figures of a dropped row.
    users: HashMap<&'a str, &'a UserSums>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Exceeds,
    MayExceed,
}

impl<'a> Usage<'a> {
    pub(super) fn new(observed: &'a Observed) -> Self {
        let users = observed
            .users
            .iter()
            .filter(|_| !observed.omitted_users.has_dropped);
        Self {
            observed,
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
                let most = highest(|row| row.most_connections.into())?;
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
        if quota.kind == QuotaKind::Connections {
            let most = self.at_most(
                rows,
                |it| it.most_connections.into(),
                |it| it.most_connections.into(),
            );
            return (most > quota.amount).then(|| format!("up to {most} connections"));
        }
        if rows.iter().any(|row| self.has_only_earlier_messages(row)) {
            return Some("sent before the counts began".to_owned());
        }

        let day = sent(rows).day;
        let busiest = self.at_most(rows, |it| it.busiest.sent.day, |it| it.busiest.sent.day);
        let largest = rows
            .iter()
            .map(|row| row.peaks.sizes())
            .map(|[sent, _]| sent)
            .max()?;
        let (in_all, in_a_second) = match quota.kind {
            QuotaKind::Bytes => (day.bytes, busiest.saturating_mul(largest).min(day.bytes)),
            _ => (day.messages, busiest),
        };
        // The messages of two seconds may have come at once, around the end of the first.
        let fits = in_a_second.saturating_mul(2) <= quota.amount
            && in_a_second as f64 <= allowed(quota, SECOND);
        (in_all > quota.amount && !fits).then(|| match quota.kind {
            QuotaKind::Bytes => format!("up to {} in a second", bytes(in_a_second)),
            _ => format!(
                "up to {} in a second",
                counted(in_a_second as usize, "message")
            ),
        })
    }

    /// The highest figure that some clients can have had together. Their own peaks need not have come at the same time, so
    /// those of their users may be lower.
    fn at_most(
        &self,
        rows: &[&ClientRow],
        of_client: fn(&ClientRow) -> u64,
        of_user: fn(&UserSums) -> u64,
    ) -> u64 {
        let own = rows
            .iter()
            .map(|row| of_client(row))
            .fold(0, u64::saturating_add);
        let names = rows
            .iter()
            .map(|row| row.sums.client.user.as_deref().unwrap_or_default());
        let users = HashSet::<_>::from_iter(names)
            .into_iter()
            .map(|name| self.users.get(name));
        let shared = users.map(|user| user.map_or(u64::MAX, |it| of_user(it)));
        own.min(shared.fold(0, u64::saturating_add))
    }

    /// Whether it has sent messages, but none that the counts cover.
    fn has_only_earlier_messages(&self, row: &ClientRow) -> bool {
        let peak = row.peaks.of(Direction::ToBroker);
        let is_in_period = |time| peak.is_some_and(|it| it.recent.is_within(time));
        peak.is_some()
            && self.observed.window.is_none_or(is_in_period)
            && row.sums.figures.sent.day.messages() == 0
    }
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
