//! All that the page shows for one question. It has each tab, so that the reader can change these without sizegate.

use std::collections::BTreeMap;

use serde::Serialize;

use super::blocks::{Block, Card, capitalized, paragraph};
use super::details::details;
use super::histogram::Histogram;
use super::overview::Overview;
use super::question::PageQuestion;
use super::tabs::{self, TrafficChoice};
use crate::services::traffic::Recency;
use crate::tools::report::Report;
use crate::tools::report::attention::{Attention, Concern};
use crate::tools::report::records::FoundRecords;
use crate::tools::shared::rich::{Emphasis, Text};
use crate::tools::shared::text::count;
use crate::tools::top::tables::{Notation, TableScope, outage};

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Answer {
    listener: String,
    shutting_down: bool,
    /// With other limits, the page loads the suggestion anew.
    limits_revision: String,
    outage: Option<Outage>,
    tabs: BTreeMap<Tab, TabLabel>,
    overview: Overview,
    traffic: Vec<TrafficChoice>,
    /// The one of these that answers the filter best.
    best_traffic: &'static str,
    refusals: Vec<Card>,
    rules: Card,
    histogram: Histogram,
    problems: Card,
    details: Option<Card>,
    about: Vec<Block>,
}

/// Why no client can log in.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct Outage {
    kind: String,
    text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub(super) enum Tab {
    Overview,
    Traffic,
    Refusals,
    Limits,
    Problems,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct TabLabel {
    name: String,
    badge: Option<(String, Emphasis)>,
}

impl Answer {
    /// `found` has the results of the question's searches.
    pub(super) fn new(
        report: &Report,
        question: &PageQuestion,
        found: &[Option<FoundRecords>; 2],
    ) -> Self {
        let [for_filter, for_details] = found.each_ref().map(Option::as_ref);
        let scope = &TableScope {
            found: for_filter,
            ..TableScope::new(report, &question.query, Notation::Page)
        };
        let outage = outage(report).map(|problem| {
            let lasted = scope.notation.duration(problem.age_seconds);
            Outage {
                kind: capitalized(problem.kind.name()),
                text: format!(" for {lasted}: {}", problem.text),
            }
        });
        let opened = question.details.as_ref();

        Self {
            listener: report.listen.first().cloned().unwrap_or_default(),
            shutting_down: report.shutting_down,
            limits_revision: report.limits_revision.clone(),
            outage,
            tabs: Tab::ALL.map(|tab| (tab, tab.label(scope))).into(),
            overview: Overview::new(scope),
            traffic: tabs::traffic(scope),
            best_traffic: scope.filter.best_table().name(),
            refusals: tabs::refusals(scope),
            rules: tabs::rules(scope),
            histogram: Histogram::new(scope),
            problems: tabs::problems(scope),
            details: opened.map(|row| details(report, &question.query, for_details, row)),
            about: about(report),
        }
    }
}

impl Tab {
    const ALL: [Self; 5] = [
        Self::Overview,
        Self::Traffic,
        Self::Refusals,
        Self::Limits,
        Self::Problems,
    ];

    /// The tab that explains an entry.
    pub(super) fn of(entry: &Attention) -> Self {
        match entry.kind {
            Concern::Refused | Concern::DryRun => Self::Refusals,
            Concern::Problem => Self::Problems,
            Concern::TooLow | Concern::Near => Self::Limits,
        }
    }

    /// As in the page's URL.
    pub(super) fn key(self) -> &'static str {
        match self {
            Self::Overview => "overview",
            Self::Traffic => "traffic",
            Self::Refusals => "refusals",
            Self::Limits => "limits",
            Self::Problems => "problems",
        }
    }

    pub(super) fn name(self, report: &Report) -> String {
        match self {
            // A dry run refuses nothing.
            Self::Refusals if report.dry_run => "Over limit".to_owned(),
            _ => capitalized(self.key()),
        }
    }

    fn label(self, scope: &TableScope<'_>) -> TabLabel {
        let report = scope.report;
        let (entries, colour): (Vec<_>, _) = match self {
            Self::Refusals => {
                let entries = scope.filter.attention(&report.attention).into_iter();
                let counts = |it: &&Attention| {
                    it.kind == Concern::Refused || report.dry_run && it.kind == Concern::DryRun
                };
                let entries = entries.filter(counts).map(|it| (it.count, it.recency));
                let colour = if report.dry_run {
                    Emphasis::Warning
                } else {
                    Emphasis::Alarm
                };
                (entries.collect(), colour)
            }
            Self::Problems => {
                let problems = scope.filter.rows(&report.problems, &report.search.problems);
                (
                    problems.iter().map(|it| (1, it.recency)).collect(),
                    Emphasis::Alarm,
                )
            }
            Self::Overview | Self::Traffic | Self::Limits => (Vec::new(), Emphasis::Quiet),
        };

        let number = entries
            .iter()
            .map(|(count, _)| *count)
            .fold(0, u64::saturating_add);
        let has_ended = entries
            .iter()
            .all(|(_, recency)| *recency == Recency::Ended);
        let colour = if has_ended { Emphasis::Quiet } else { colour };
        TabLabel {
            name: self.name(report),
            badge: (number > 0).then(|| (count(number), colour)),
        }
    }
}

fn about(report: &Report) -> Vec<Block> {
    let flag = Text::of("--no-advertise").marked(Emphasis::Code);
    let advertised = Text::of(ADVERTISED) + flag + " turns that off.";
    let program = format!(
        "Version {} on {}, up {}{}.",
        report.version,
        report.listen.join(", "),
        Notation::Page.duration(report.uptime_seconds),
        if report.dry_run { ", in a dry run" } else { "" }
    );
    let advertised = report.advertises_limits.then(|| paragraph(advertised));
    advertised.into_iter().chain([paragraph(program)]).collect()
}

const ADVERTISED: &str = "Limits are advertised, so a client may hold back a larger message itself, which sizegate cannot see. ";
