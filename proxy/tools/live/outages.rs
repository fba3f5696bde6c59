//! The problems about brokers that do not serve their clients, each with its age.

use std::time::Duration;

use tokio::time::Instant;

use crate::services::brokers::{BrokerStates, Outage};
use crate::services::traffic::{ProblemKind, ProblemReport};
use crate::tools::shared::text::age;

/// The brokers that are unreachable now.
pub(super) fn unreachable(brokers: &BrokerStates) -> Vec<ProblemReport> {
    let outages = brokers.outages().into_iter();
    let present = outages.filter(|(_, outage)| outage.ended.is_none());
    let problems = present.map(|(broker, outage)| ProblemReport {
        age_seconds: outage.began.elapsed().as_secs(),
        ..ProblemReport::new(ProblemKind::BrokerUnreachable, &broker)
    });
    problems.collect()
}

/// The outages that have ended within the last hour.
pub(super) fn ended(brokers: &BrokerStates) -> Vec<ProblemReport> {
    let problem = |(broker, outage): (String, Outage)| {
        let ended = outage.ended.filter(|at| at.elapsed() < KEPT)?;
        let lasted = ended.duration_since(outage.began).as_secs();
        Some(ProblemReport {
            hint: Some(format!("for {}", age(lasted))),
            age_seconds: ended.elapsed().as_secs(),
            ..ProblemReport::new(ProblemKind::BrokerWasUnreachable, &broker)
        })
    };
    brokers.outages().into_iter().filter_map(problem).collect()
}

/// The problem of a reachable broker that answers no login.
pub(super) fn silence(brokers: &BrokerStates, waiting_logins: u64) -> Option<ProblemReport> {
    let lasted = brokers.silence().duration(Instant::now(), waiting_logins)?;
    let text = "the broker's port is open, but the broker sends nothing; it may be frozen";
    Some(ProblemReport {
        age_seconds: lasted.as_secs(),
        ..ProblemReport::new(ProblemKind::LoginsUnanswered, text)
    })
}

const KEPT: Duration = Duration::from_hours(1);
