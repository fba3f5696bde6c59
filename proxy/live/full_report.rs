//! The facts that are sent in JSON, but are not part of the library's interface.

use gate::VerdictKind;
use gate::policy::{Policy, Volume};
use serde::{Deserialize, Serialize};

use super::groups::{self, AddressReport, GroupReport};
use super::report::{LiveFacts, LiveReport, MessageReport};
use super::suggest;
use crate::telemetry::traffic::{ProblemReport, RemoteGuestReport};

/// A [`LiveReport`] with all other facts.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct FullReport {
    #[serde(flatten)]
    pub(super) report: LiveReport,
    /// The remote clients that a loopback broker accepted as `guest`.
    #[serde(skip_serializing_if = "Option::is_none")]
    remote_guest: Option<RemoteGuestReport>,
    pub(super) problems: Vec<ProblemReport>,
    /// The messages over their limit in the last hour, the newest first.
    pub(super) oversized: Vec<OversizedReport>,
    pub(super) by_user: Vec<GroupReport>,
    pub(super) by_address: Vec<AddressReport>,
    pub(super) by_client: Vec<GroupReport>,
    pub(super) rules: Vec<RuleReport>,
    pub(super) unlisted_rules: usize,
    /// A limits file.
    pub(super) suggestion: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct OversizedReport {
    #[serde(flatten)]
    pub(super) message: MessageReport,
    /// Whether the messages were forwarded.
    pub(super) dry_run: bool,
}

/// What a rule or a default limit has done.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RuleReport {
    pub(super) rule: String,
    direction: String,
    pub(super) limit: u64,
    pub(super) has_applied: bool,
    pub(super) refused: VolumeReport,
    /// The messages over its limit in a dry run.
    pub(super) would_refuse: VolumeReport,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct VolumeReport {
    pub(super) messages: u64,
    pub(super) bytes: u64,
}

impl LiveFacts {
    /// All facts of this moment.
    pub(super) fn full_report(&self) -> FullReport {
        let replacement = self.settings.replacement();
        let policy = &replacement.as_ref().unwrap_or(&self.settings).policy;
        let traffic = self.metrics.traffic();
        let (report, seen) = (self.report(), traffic.flows());
        let oversized = traffic
            .latest_oversized()
            .into_iter()
            .map(|(message, verdict)| OversizedReport {
                message: MessageReport::new(message),
                dry_run: verdict == VerdictKind::WouldDeny,
            });
        let [sent, _] = self.metrics.sums();
        let mut suggestion = suggest::limits_file(&seen, sent.messages(), report.uptime_seconds);
        let problems = self.problems();
        if problems
            .iter()
            .any(|it| it.kind == "malformed data received")
        {
            suggestion += "\n# sizegate could not keep track of connections with malformed data: see sizegate top.\n";
        }
        FullReport {
            remote_guest: traffic.remote_guests().report(),
            problems,
            oversized: oversized.collect(),
            by_user: groups::by_user(traffic, policy, &report.clients),
            by_address: groups::by_address(&seen.flows),
            by_client: groups::by_client(traffic, policy),
            rules: rules(policy),
            unlisted_rules: policy.usage().count().saturating_sub(MAX_RULES),
            suggestion,
            report,
        }
    }

    fn problems(&self) -> Vec<ProblemReport> {
        let traffic = self.metrics.traffic();
        let brokers = self.metrics.brokers().unreachable().into_iter();
        let brokers = brokers.map(|it| ProblemReport::new("broker unreachable", &it));
        let guest = traffic.remote_guests().report().map(|it| ProblemReport {
            peer: Some(it.peer),
            count: it.logins,
            age_seconds: it.age_seconds,
            ..ProblemReport::new("remote guest accepted", "add --local-user guest")
        });
        brokers
            .chain(guest)
            .chain(traffic.problems().report())
            .collect()
    }
}

/// The rules that messages have exceeded, and then the others, each in their configured order.
fn rules(policy: &Policy) -> Vec<RuleReport> {
    let rules = [true, false].into_iter().flat_map(|is_exceeded| {
        policy
            .usage()
            .filter(move |it| is_exceeded == (it.refused.messages + it.would_refuse.messages > 0))
    });
    let volume = |Volume { messages, bytes }| VolumeReport { messages, bytes };
    let rules = rules.take(MAX_RULES).map(|it| RuleReport {
        rule: it.limit.rule.to_string(),
        direction: it.direction.as_str().to_owned(),
        limit: it.limit.size.0,
        has_applied: it.has_applied,
        refused: volume(it.refused),
        would_refuse: volume(it.would_refuse),
    });
    rules.collect()
}

const MAX_RULES: usize = 2000;
