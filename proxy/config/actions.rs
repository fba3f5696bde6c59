//! Reads the rules that choose the action for certain clients, and those that only select clients.

use gate::internal::{ClientRule, clients_spec};
use gate::policy::{ByteSize, Group, OnOversize, Selector};

use super::problem::parse_each;
use super::quotas::for_clients;
use super::{Problem, Warning};
use crate::cli::{self, Invocation, ON_OVERSIZE_FOR};

/// All valid rules of `--on-oversize-for`. Adds the problems with the others to `problems`.
pub(super) fn read(
    line: &Invocation,
    groups: &[Group],
    problems: &mut Vec<Problem>,
) -> Vec<ClientRule<OnOversize>> {
    let rule = |text: &str| {
        let (selectors, word) = text.rsplit_once('=').ok_or("`=MODE` is missing")?;
        let value = cli::on_oversize(word.trim())
            .map_err(|_| format!("`{word}` is not a mode; use reject, detach or close"))?;
        Ok(ClientRule {
            selectors: for_clients(selectors, groups)?,
            text: format!("{ON_OVERSIZE_FOR} {text}").into(),
            value,
        })
    };
    let expected = |fault: String| format!("a rule such as user:celery=detach; {fault}");
    let texts = &line.flags.on_oversize_for;
    parse_each(line, ON_OVERSIZE_FOR, texts, problems, |text| {
        rule(text).map_err(|fault| Problem::new(ON_OVERSIZE_FOR, text, expected(fault)))
    })
}

/// All valid rules of `--no-advertise-to`, `--debug-for` or `--deny`. Adds the problems with the others to `problems`.
pub(super) fn read_clients(
    line: &Invocation,
    flag: &'static str,
    texts: &[String],
    groups: &[Group],
    problems: &mut Vec<Problem>,
    warnings: &mut Vec<Warning>,
) -> Vec<ClientRule<()>> {
    parse_each(line, flag, texts, problems, |text| {
        let rule = clients_spec(flag, text)?;
        let mut selectors = rule.selectors().iter();
        if let Some(expected) = selectors.find_map(|it| expected(flag, it, groups)) {
            return Err(Problem::new(flag, text, expected));
        }
        if ends_with_amount(text) {
            let hint = "the size or rate is read as part of the name; remove it";
            warnings.push(Warning::rule(&rule.limit().rule, hint.to_owned()));
        }
        Ok(ClientRule::like(&rule, ()))
    })
}

/// What is expected instead of a selector that these flags cannot have.
fn expected(flag: &str, selector: &Selector, groups: &[Group]) -> Option<&'static str> {
    match selector {
        Selector::Address(_) if flag == DENY => Some(
            "selectors for clients: peer:, client:, user:, group: or vhost:; \
             to block a topic or a queue, write --limit address:TOPIC=16",
        ),
        Selector::Address(_) => {
            Some("selectors for clients: peer:, client:, user:, group: or vhost:")
        }
        Selector::Group(name) if groups.iter().all(|it| it.name != *name) => {
            Some("a group that --group declares")
        }
        _ => None,
    }
}

/// Whether a rule still has the end of the `--limit`, `--rate` or `--connections` from which it was copied.
fn ends_with_amount(text: &str) -> bool {
    let Some((start, value)) = text.rsplit_once('=') else {
        return false;
    };

    // An attribute of a subject may be a number, as in `CN=7`.
    let is_exemption = matches!(value, "0" | "none");
    if start.ends_with(char::is_uppercase) && !is_exemption {
        return false;
    }

    value.parse::<ByteSize>().is_ok() || super::quotas::is_rate(value)
}

pub(super) const DENY: &str = "--deny";
