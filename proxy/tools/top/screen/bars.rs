//! The lines above and below each view.

use std::time::Duration;

use policy::Direction;
use ratatui::style::Stylize;
use ratatui::text::{Line, Span};

use super::controls::Controls;
use super::views::{VIEWS, View};
use crate::tools::report::Report;
use crate::tools::report::marks::Enforcement;
use crate::tools::shared::text::{age, printable};
use crate::tools::top::query::{self, Sort};
use crate::tools::top::tables::{alarms, clients, headline};

pub(super) fn state(report: &Report, width: u16) -> Line<'static> {
    if !report.sources.is_empty() {
        return headline(report).bold().into();
    }

    let alarms = alarms(report);
    if !alarms.is_empty() {
        // The reasons come before all that a narrow screen may cut.
        let reasons = alarms.join("   ");
        let rest = format!(
            "   {}   {}   version {}",
            instance(report),
            clients(report),
            printable(&report.version)
        );
        return reasons.red().bold() + rest.into();
    }

    let further = report.listen.iter().skip(1);
    let parts = [
        instance(report).bold(),
        match report.broker_reachable {
            // A frozen broker has an open port too.
            true if report.broker_checked => "broker's port open".green(),
            true => "broker not checked".yellow(),
            false => "broker unreachable".red().bold(),
        },
        match report.enforcement {
            Enforcement::Enforced => "limits enforced".green(),
            Enforcement::DryRun => "dry run".yellow(),
            Enforcement::NoLimits => "no limits".yellow(),
        },
        clients(report).into(),
        format!("up {}", age(report.uptime_seconds)).into(),
        format!("version {}", printable(&report.version)).into(),
    ];
    let further = further.map(|listen| format!("also on {}", printable(listen)).into());
    spaced(parts.into_iter().chain(further), "   ", width.into())
}

/// Its first listener tells a sizegate from the others on its host.
fn instance(report: &Report) -> String {
    let first = report.listen.first().map_or("", String::as_str);
    format!("sizegate on {}", printable(first))
}

/// Replaces the state, which is no longer known.
pub(super) fn no_answer(report: &Report, since: Duration) -> Line<'static> {
    let text = format!(
        "{} does not answer. The figures are {} old. Retrying.",
        instance(report),
        age(since.as_secs())
    );
    Line::from(text).red().bold().reversed()
}

pub(super) fn tabs(chosen: View) -> Line<'static> {
    let mut line = Line::default();
    // The brackets take the place of spaces, so that all tabs fit into 80 columns.
    let mut gap = " ";
    for (view, keys, name) in VIEWS {
        if view == chosen {
            line.push_span(format!("[{keys:.1} {name}]").reversed());
            gap = "";
        } else {
            line.extend([format!("{gap}{keys:.1}").bold(), format!(" {name}").into()]);
            gap = " ";
        }
    }
    line
}

/// The pause and the filter, which both hide something.
pub(super) fn choices(controls: &Controls, since: Duration) -> Line<'static> {
    let mut line = Line::default();
    if controls.is_paused {
        line.push_span(
            format!("PAUSED for {}   ", age(since.as_secs()))
                .yellow()
                .bold(),
        );
    }
    let filter = printable(&controls.query.filter);
    if controls.is_typing {
        line.push_span(format!("Filter: {filter}█").bold());
    } else if !filter.is_empty() {
        line.extend([
            format!("Filter: {filter}").cyan().bold(),
            "   Esc clears it".dim(),
        ]);
    }
    line
}

/// The keys that matter most in this view. A wider screen names more of them.
pub(super) fn keys(controls: &Controls, width: u16) -> Line<'static> {
    if controls.is_typing {
        return "Type a message id, user, client id, vhost or address.  Enter keep  Esc clear"
            .dim()
            .into();
    }

    let measure = controls.next_measure().pick("n by bytes", "n by messages");
    let span = match controls.query.span {
        query::Span::Hour => "d day",
        query::Span::Day => "h hour",
    };
    let direction = match controls.query.direction {
        Direction::ToBroker => "r received",
        Direction::ToClient => "s sent",
    };
    let order = match controls.view {
        View::Clients => "i by logins",
        _ => "% by limit",
    };
    let filter = "/ filter";
    let details = "Enter details";

    let own = match controls.view {
        _ if controls.overlay.is_some() => vec!["Esc back", "↑↓ scroll"],
        View::Overview | View::Users | View::Clients => {
            vec![
                filter,
                details,
                measure,
                order,
                span,
                direction,
                "l largest",
                "x over",
                "→ more columns",
            ]
        }
        View::Timeline => vec!["←→ time", span, measure, details, filter, direction],
        View::Sizes => vec![filter, details, direction, "→ more columns"],
        View::Addresses => vec![
            filter,
            details,
            measure,
            "l largest",
            "x over",
            "→ more columns",
        ],
        View::Problems | View::Rules => vec![filter, details, "→ more columns"],
    };

    let last = match controls.is_paused {
        true => "p resume  ? help  q quit",
        false => "p pause  ? help  q quit",
    };
    // A key for the present order would change nothing.
    let present = match controls.query.sort {
        Sort::Share => "% by limit",
        Sort::Logins => "i by logins",
        Sort::Largest => "l largest",
        Sort::OverLimit => "x over",
        _ => controls.query.measure().pick("", "n by messages"),
    };
    let own = own.into_iter().filter(|key| *key != present);
    let room = usize::from(width).saturating_sub(last.len() + 2);
    (spaced(own.map(Span::from), "  ", room) + Span::from(last)).dim()
}

/// The first parts that fit, each followed by a gap.
fn spaced(
    parts: impl IntoIterator<Item = Span<'static>>,
    gap: &'static str,
    room: usize,
) -> Line<'static> {
    let mut line = Line::default();
    for part in parts {
        if line.width() + part.width() > room {
            break;
        }
        line.extend([part, gap.into()]);
    }
    line
}
