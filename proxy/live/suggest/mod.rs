//! `sizegate suggest`: a limits file for the traffic seen so far.
//!
//! The running sizegate writes the file, so that its own parser and policy can check each rule.

mod plan;
mod scope;
#[cfg(test)]
mod tests;

use argh::FromArgs;
use gate::policy::AddressSyntax;

use self::plan::{Plan, is_untracked, with_room};
use super::ask::Instance;
use super::text::{age, limit, printable};
use crate::cli::EarlyExit;
use crate::telemetry::traffic::{Flow, SeenFlows, Sender};

/// Print a limits file for the traffic that a running sizegate has seen.
#[derive(Debug, FromArgs)]
#[argh(subcommand, name = "suggest", help_triggers("-h", "--help", "help"))]
pub(crate) struct SuggestArgs {
    /// the address of the first listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    listen: Option<String>,
}

impl SuggestArgs {
    pub(crate) fn run(self) -> Result<(), EarlyExit> {
        let report = Instance::find("suggest", self.listen.as_deref())?.report()?;
        let lines: Vec<_> = report.suggestion.lines().map(printable).collect();
        Err(EarlyExit::done(lines.join("\n")))
    }
}

/// The limits file for this many messages, which were sent in this many seconds.
pub(super) fn limits_file(seen: &SeenFlows, messages: u64, seconds: u64) -> String {
    if seen.flows.is_empty() {
        return "# No messages seen yet, so there is no limit to suggest.\n".to_owned();
    }
    let plan = Plan::new(seen);
    let ordinary: Vec<_> = seen
        .flows
        .iter()
        .filter(|it| with_room(it.largest) <= plan.default)
        .collect();
    let largest = ordinary
        .iter()
        .map(|it| it.largest)
        .fold(seen.largest_small, u64::max);
    let mut lines = vec![
        format!(
            "# Suggested by sizegate after {}. Messages seen: {messages}.",
            age(seconds)
        ),
        "# This replaces the limits for sending. Keep your other flags.".to_owned(),
        String::new(),
        format!("# Largest message without an exception: {largest} bytes."),
    ];
    lines.extend(ordinary.iter().find(|it| is_untracked(it)).map(|it| {
        format!("# sizegate could not keep track of all users and addresses. The default allows their {} bytes.", it.largest)
    }));
    lines.push(format!("--max-message-size {}", limit(plan.default)));
    for exception in &plan.exceptions {
        lines.push(String::new());
        lines.extend(evidence(&exception.flows));
        lines.push(exception.scope.line(exception.size()));
    }
    let by_address = plan
        .exceptions
        .iter()
        .filter(|it| it.scope.address.is_some());
    if by_address
        .flat_map(|it| &it.flows)
        .any(|it| it.syntax == AddressSyntax::Name)
    {
        lines.push(
            "\n# If publishers set the headers CC or BCC, add rules for those routing keys."
                .to_owned(),
        );
    }
    if !plan.uncovered.is_empty() {
        lines.push("\n# WARNING: this file may refuse the following messages. sizegate could not keep track of".to_owned());
        lines.push("# them by a name that is safe in a rule. Add a rule by client or peer if they are wanted.".to_owned());
        lines.extend(
            plan.uncovered
                .iter()
                .map(|it| format!("#   {}", describe(it))),
        );
    }
    lines.join("\n") + "\n"
}

/// The comment above a rule.
fn evidence(flows: &[&Flow]) -> Vec<String> {
    let largest = flows.iter().rev().max_by_key(|it| it.largest);
    let mut lines = Vec::from_iter(largest.map(|it| format!("# Largest: {}.", describe(it))));
    let addresses: std::collections::HashSet<_> = flows.iter().map(|it| &it.address).collect();
    if flows.iter().any(|it| it.is_prefix) {
        lines.push(
            "# sizegate could not keep track of each address; this rule allows them all."
                .to_owned(),
        );
    } else if addresses.len() > 1 {
        lines.push(format!("# {} addresses need this rule.", addresses.len()));
    }
    let over_limit: u64 = flows.iter().map(|it| it.over_limit).sum();
    if over_limit > 0 {
        lines.push(format!(
            "# Messages over their limit so far: {over_limit}. Check that they are wanted."
        ));
    }
    lines
}

/// The largest message of a flow, with escaped names.
fn describe(flow: &Flow) -> String {
    let sender = match &flow.sender {
        Sender::User(name) => format!(" from {name:?}"),
        Sender::Unverified => " from an unverified user".to_owned(),
        Sender::Anonymous | Sender::Many => String::new(),
    };
    let address = match &*flow.address {
        "" => String::new(),
        prefix if flow.is_prefix => format!(" to an address under {prefix:?}"),
        address => format!(" to {address:?}"),
    };
    format!("{} bytes{sender}{address}", flow.largest)
}
