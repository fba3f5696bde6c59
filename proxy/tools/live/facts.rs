//! Reads the counters and the tables of a running sizegate, and answers the questions of `top` and of the page.

use std::sync::Arc;

use policy::{ClientRule, Direction, Mode, Policy, Quota, QuotaKind, RuleLabel, RuleUsage};
use serde_json::json;

use super::outages;
use crate::services::Services;
use crate::services::blocking::{BlockingError, Turns, run_blocking};
use crate::services::brokers::{RepeatedCut, RuleUse};
use crate::services::names::without_signatures;
use crate::services::telemetry::records::RecordList;
use crate::services::traffic::{
    ClientRow, Listed, MAX_LISTED, ProblemKind, ProblemReport, RowQuery, RowSearch, UserSums,
};
use crate::settings::cli::subcommands::checked_filter;
use crate::sockets::upstream::BrokerProbes;
use crate::tools::report::collect::{Suggestion, make_report};
use crate::tools::report::observed::{Observed, Oversized};
use crate::tools::report::records::{FoundRecords, MAX_FOUND, MAX_NEWEST};
use crate::tools::report::row_search::{FurtherRows, FurtherSums, finder};
use crate::tools::report::{Report, RuleReport};
use crate::tools::shared::draft::size_text;
use crate::tools::shared::state_caveats;
use crate::tools::shared::text::json_text;
use crate::tools::snapshot;

/// The key of a search in the query of a URL.
pub(crate) const FILTER: &str = "filter";

/// The search in a URL; empty without one.
pub(crate) fn filter_in(uri: &hyper::Uri) -> Result<String, &'static str> {
    let mut query = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    let (_, filter) = query.find(|(key, _)| key == FILTER).unwrap_or_default();
    checked_filter(&filter)
}

/// Searches the records on another thread, after all earlier searches. Many at once would take the memory and the
/// processors of the clients.
pub(crate) async fn search_in_turn<T: Send + 'static>(
    search: impl FnOnce() -> T + Send + 'static,
) -> Result<T, BlockingError> {
    static SEARCHES: Turns = Turns::new();
    SEARCHES.run(search).await
}

/// Where the facts come from.
#[derive(Clone, Debug)]
pub(crate) struct Facts {
    pub(crate) services: Arc<Services>,
    /// The addresses for clients.
    pub(crate) listen: Vec<String>,
    pub(crate) probes: Arc<BrokerProbes>,
}

/// What a caller asks a running sizegate for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LiveQuestion {
    Report(Suggestion),
    Snapshot,
    /// With all clients and users for which the memory has room.
    WholeSnapshot,
    Refusals,
    /// Only the keys `version` and `listen` of the report.
    Listeners,
    /// The part of `sizegate verify` that only the running program knows.
    Checks,
}

/// What a caller wants for a filter, which follows the question.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LiveSearch {
    /// The first records that match it.
    Records,
    /// The report, with the heaviest matches beside the heaviest of all rows.
    Report,
    /// The report with only the matching clients and users, but with all for which the memory has room.
    AllMatches,
}

impl Facts {
    /// The answer as JSON. It is made on another thread, because that takes several milliseconds.
    pub(crate) async fn answer(self, question: LiveQuestion) -> Result<String, BlockingError> {
        if let LiveQuestion::Report(_) = question {
            self.check_brokers().await;
        }

        run_blocking(move || match question {
            LiveQuestion::Report(suggestion) => self.report(suggestion).json(),
            LiveQuestion::Listeners => {
                json!({ "version": VERSION, "listen": self.listen }).to_string()
            }
            LiveQuestion::Snapshot => self.snapshot(),
            LiveQuestion::WholeSnapshot => self.snapshot_of(RowQuery {
                most: self.most_rows(),
                ..RowQuery::HEAVIEST
            }),
            LiveQuestion::Refusals => {
                let records = self.services.refusals.records();
                match self.services.memory.lacks_room_for(records.json_len()) {
                    true => MEMORY_SHORT.to_owned(),
                    false => records.list().json(),
                }
            }
            LiveQuestion::Checks => unreachable!("the socket lets its `Site` answer"),
        })
        .await
    }

    /// Without this check, an outage would stay unknown until a client tries to connect.
    pub(crate) async fn check_brokers(&self) {
        self.probes.are_reachable().await;
    }

    /// The answer as JSON. The search runs on another thread too.
    pub(crate) async fn answer_search(
        self,
        search: LiveSearch,
        filter: String,
    ) -> Result<String, BlockingError> {
        if search == LiveSearch::Records {
            return search_in_turn(move || json_text(&self.search(&filter))).await;
        }

        self.check_brokers().await;
        run_blocking(move || match search {
            LiveSearch::AllMatches => self.all_matches(&filter).json(),
            _ => self.report_for(&[&filter]).json(),
        })
        .await
    }

    pub(crate) fn search(&self, filter: &str) -> FoundRecords {
        FoundRecords::search(&self.services.refusals.records().list(), filter, MAX_FOUND)
    }

    pub(crate) fn report(&self, suggestion: Suggestion) -> Report {
        self.report_with(suggestion, &[], RowQuery::HEAVIEST)
    }

    /// The report for a view with some filters. The first one is that of its tables, and may be empty.
    pub(crate) fn report_for(&self, filters: &[&str]) -> Report {
        self.report_with(Suggestion::Omitted, filters, RowQuery::HEAVIEST)
    }

    pub(crate) fn all_matches(&self, filter: &str) -> Report {
        let query = RowQuery {
            has_heaviest: false,
            searches: &[],
            most: self.most_rows(),
        };
        Report {
            records: Some(self.search(filter)),
            ..self.report_with(Suggestion::Omitted, &[filter], query)
        }
    }

    /// The clients that a report or a snapshot may have without making the memory short.
    fn most_rows(&self) -> usize {
        let lacks_room = |rows: usize| self.services.memory.lacks_room_for(rows * LISTED_ROW_BYTES);
        let mut halves = std::iter::successors(Some(MAX_ROWS), |rows| Some(rows / 2));
        let most = halves.find(|rows| *rows <= MAX_LISTED || !lacks_room(*rows));
        most.unwrap_or(MAX_LISTED)
    }

    fn report_with(&self, suggestion: Suggestion, filters: &[&str], query: RowQuery<'_>) -> Report {
        let settings = self.services.settings.current();
        let filters = filters.iter().map(|it| it.trim());
        let given = filters.clone().filter(|it| !it.is_empty());
        let finders = Vec::from_iter(given.map(|it| finder(it, &settings.policy)));
        let searches = &Vec::from_iter(finders.iter().map(|it| it as &RowSearch<'_>));
        let (clients, users) = self.services.traffic.rows(RowQuery { searches, ..query });
        let matches = [users.further, clients.further];

        let records = self.services.refusals.records().list();
        let mut observed = self.observe(&settings.policy, (clients, users), &records);
        let filter = filters.take(1).find(|it| !it.is_empty());
        let further = filter
            .zip(observed.timeline.as_ref())
            .map(|(filter, timeline)| {
                let [users, clients] = matches.map(|it| FurtherSums::new(it, timeline));
                let filter = filter.to_owned();
                FurtherRows {
                    filter,
                    users,
                    clients,
                }
            });
        observed.warnings = state_caveats::all(&observed, &settings.policy);

        // The state that is saved at the end of a shutdown must not have this problem.
        observed.is_shutting_down = self.services.lifecycle.is_draining();
        if observed.is_shutting_down {
            let text = "sizegate accepts no further client, and ends the open connections";
            let problem = ProblemReport::new(ProblemKind::ShutdownRequested, text);
            observed.problems.insert(0, problem);
        }

        // Nor has a snapshot these, which say nothing about the traffic.
        let brokers = &self.services.brokers;
        let silence = outages::silence(brokers, observed.waiting_logins);
        if let Some(problem) = silence.filter(|_| observed.is_broker_reachable) {
            observed.problems.insert(0, problem);
        }
        observed.problems.extend(outages::ended(brokers));

        Report {
            records: Some(FoundRecords::search(&records, "", MAX_NEWEST)),
            further,
            ..make_report(observed, &settings, suggestion)
        }
    }

    pub(crate) fn snapshot(&self) -> String {
        self.snapshot_of(RowQuery::HEAVIEST)
    }

    fn snapshot_of(&self, query: RowQuery<'_>) -> String {
        let services = &self.services;
        let policy = &services.settings.current().policy;
        let records = services.refusals.records().list();
        let observed = self.observe(policy, services.traffic.rows(query), &records);
        snapshot::write(&observed, policy, services.traffic.id())
    }

    /// Copies the tables of the running proxy. The report and the snapshot are both made from this copy.
    fn observe(
        &self,
        policy: &Arc<Policy>,
        (clients, users): (Listed<ClientRow>, Listed<UserSums>),
        records: &RecordList,
    ) -> Observed {
        let traffic = &self.services.traffic;
        let brokers = &self.services.brokers;
        let reloads = traffic.reloads();

        // A broker names its own limit only to some clients, such as those with MQTT 5.0. That limit applies to the
        // other clients too, so it is added to all size classes before the rules are compared with the broker's limit.
        let classes = brokers.share_limits(traffic.size_classes());
        let job_copies = brokers.share_limits(traffic.job_copies());
        let problems = self.problems(&RuleUse::new(classes.iter().chain(&job_copies), policy));

        let (rules, unlisted_rules) = self.rules(policy);
        let oversized = traffic.latest_oversized().into_iter();
        let oversized = oversized.map(|entry| Oversized {
            message: entry.message,
            verdict: entry.verdict,
            has_several_clients: entry.has_several_clients,
            ids: Vec::new(),
            node: None,
        });

        let states = brokers.required();
        let connections = traffic.accepted_connections();
        let open = self.services.metrics.active_connections();

        Observed {
            version: VERSION.to_owned(),
            listen: self.listen.clone(),
            // A slot may begin while the tables are copied. The uptime is read after the timeline, so that no slot
            // seems to begin in the future.
            timeline: Some(traffic.timeline(self.services.metrics.sums())),
            live: Some(traffic.live_figures()),
            uptime: traffic.uptime(),
            earlier_starts: traffic.earlier_starts(),
            covered: traffic.covered_spans(),
            is_broker_reachable: self.services.metrics.is_upstream_up(),
            is_broker_checked: !states.is_empty() && states.values().all(|it| it.is_up.is_some()),
            is_dry_run: policy.mode() == Mode::DryRun,
            connections,
            waiting_logins: open.saturating_sub(connections),
            reloads,
            since_reload: traffic.since_reload(),
            all: traffic.latest(self.services.metrics.sums()),
            over_default: traffic.over_default(),
            clients: clients.rows,
            users: users.rows,
            omitted_clients: clients.omitted,
            omitted_users: users.omitted,
            classes,
            deliveries: brokers.share_limits(traffic.deliveries()),
            job_copies,
            oversized: oversized
                .map(|sum| sum.with_ids(&records.records))
                .collect(),
            largest: traffic.largest(),
            problems,
            rules,
            unlisted_rules,
            ..Observed::default()
        }
    }

    fn problems(&self, rules: &RuleUse<'_>) -> Vec<ProblemReport> {
        let brokers = &self.services.brokers;
        let mut problems = Vec::new();
        for (listen, reason) in brokers.closed_ports() {
            let text = format!("{listen} refuses clients; {reason}");
            problems.push(ProblemReport::new(ProblemKind::PortClosed, &text));
        }
        problems.extend(outages::unreachable(brokers));
        for (conflict, age) in rules.conflicts(brokers.limits()) {
            problems.extend((!rules.excuses(&conflict)).then(|| conflict.problem(age)));
        }
        problems.extend(brokers.cuts().repeated().iter().map(RepeatedCut::problem));
        problems.extend(self.services.traffic.problems().report());
        problems
    }

    /// The first [`MAX_RULES`] rules, and the number of further ones. Those that were exceeded come first.
    fn rules(&self, policy: &Policy) -> (Vec<RuleReport>, usize) {
        let dated = self.services.dated_sizes();
        let size_rule = |usage: RuleUsage<'_>| RuleReport {
            rule: usage.limit.rule.clone(),
            kind: "size".to_owned(),
            direction: usage.direction.as_str().to_owned(),
            limit: usage.limit.size.0,
            has_applied: usage.has_applied,
            largest: policy.largest_passed(usage.direction, &usage.limit.rule),
            refused: usage.refused,
            would_refuse: usage.would_refuse,
            sizes: dated
                .get(&usage.limit.rule.name().to_string())
                .filter(|_| usage.has_applied)
                .cloned()
                .unwrap_or_default(),
            ..RuleReport::default()
        };

        let events = self.services.metrics.throttled_by_rule();
        let client_rule = |rule: &RuleLabel, has_applied| RuleReport {
            rule: rule.clone(),
            direction: Direction::ToBroker.as_str().to_owned(),
            has_applied,
            throttled: events
                .get(&without_signatures(rule))
                .cloned()
                .unwrap_or_default(),
            ..RuleReport::default()
        };
        let quota_rule = |(quota, has_applied): (&Quota, bool)| RuleReport {
            kind: quota.kind.name().to_owned(),
            limit: quota.amount,
            amount: Some(amount_text(quota)),
            ..client_rule(&quota.rule, has_applied)
        };
        let denial_rule = |(rule, has_applied): (&ClientRule<()>, bool)| RuleReport {
            kind: "deny".to_owned(),
            amount: Some("denied".to_owned()),
            ..client_rule(&rule.rule, has_applied)
        };

        let quotas = || policy.quotas().into_iter().flat_map(|it| it.usage());
        let denied = || policy.denials().into_iter().flat_map(|it| it.usage());

        let mut rules = Vec::new();
        for is_exceeded in [true, false] {
            let has_excess =
                |usage: &RuleUsage<'_>| usage.refused.messages + usage.would_refuse.messages > 0;
            let sizes = policy
                .usage()
                .filter(|usage| has_excess(usage) == is_exceeded);
            let for_clients = denied().map(denial_rule).chain(quotas().map(quota_rule));
            let for_clients = for_clients.filter(|rule| rule.throttled.is_empty() != is_exceeded);

            let room = MAX_RULES - rules.len();
            rules.extend(sizes.map(size_rule).chain(for_clients).take(room));
        }

        let all = policy.usage().count() + quotas().count() + denied().count();
        let unlisted = all.saturating_sub(rules.len());
        (rules, unlisted)
    }
}

/// The amount of a quota as it would be typed, such as `20msg/s`.
fn amount_text(quota: &Quota) -> String {
    let amount = match quota.kind {
        _ if quota.amount == 0 => return size_text(0),
        QuotaKind::Connections => return quota.amount.to_string(),
        QuotaKind::Messages => format!("{}msg", quota.amount),
        // A rate needs a unit, which a size of a few bytes does not.
        QuotaKind::Bytes if !quota.amount.is_multiple_of(1_024) => format!("{}B", quota.amount),
        QuotaKind::Bytes => size_text(quota.amount),
    };
    let period = humantime::format_duration(quota.period).to_string();
    let unit = period.strip_prefix('1');
    let unit = unit.filter(|it| it.chars().all(char::is_alphabetic));
    format!("{amount}/{}", unit.unwrap_or(&period))
}

/// The version of this program. Each answer but a snapshot and the records has it as its key `version`.
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The answer instead of the records.
pub(crate) const MEMORY_SHORT: &str = "memory is short, so sizegate cannot list its records now; try again, or raise its memory limit";
const MAX_RULES: usize = 2000;
/// A power of two, so that halving it leads to [`MAX_LISTED`].
const MAX_ROWS: usize = 1 << 18;
/// What a listed client and its user take while they become JSON, and in the command, which may share the container.
const LISTED_ROW_BYTES: usize = 16 << 10;
