//! Reads the rules that choose the action for certain clients, and those that advertise no limit to them.

use gate::internal::ClientRule;
use gate::policy::{ByteSize, Group, OnOversize, Selector, unadvertised_spec};

use super::limits::parse_each;
use super::quotas::for_clients;
use super::{Problem, Warning};
use crate::cli::{self, CommandLine, ON_OVERSIZE_FOR};

/// All valid rules of `--on-oversize-for`. Adds the problems with the others to `problems`.
pub(super) fn read(
    line: &CommandLine,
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
    let texts = line.extra_args().on_oversize_for;
    parse_each(line, ON_OVERSIZE_FOR, &texts, problems, |text| {
        rule(text).map_err(|fault: String| Problem::Setting {
            flag: ON_OVERSIZE_FOR,
            value: text.to_owned(),
            expected: format!("a rule such as user:celery=detach; {fault}"),
        })
    })
}

/// All valid rules of `--no-advertise-to`. Adds the problems with the others to `problems`.
pub(super) fn read_unadvertised(
    line: &CommandLine,
    groups: &[Group],
    problems: &mut Vec<Problem>,
    warnings: &mut Vec<Warning>,
) -> Vec<ClientRule<()>> {
    let texts = &line.args.no_advertise_to;
    parse_each(line, NO_ADVERTISE_TO, texts, problems, |text| {
        let rule = unadvertised_spec(text)?;
        if let Some(expected) = rule.selectors().iter().find_map(|it| expected(it, groups)) {
            return Err(Problem::Setting {
                flag: NO_ADVERTISE_TO,
                value: text.to_owned(),
                expected: expected.to_owned(),
            });
        }
        if ends_with_size(text) {
            let hint = "the size is read as part of the name; remove it";
            warnings.push(Warning::rule(&rule.limit().rule, hint.to_owned()));
        }
        Ok(ClientRule::like(&rule, ()))
    })
}

/// What is expected instead of a selector that `--no-advertise-to` cannot have.
fn expected(selector: &Selector, groups: &[Group]) -> Option<&'static str> {
    match selector {
        Selector::Address(_) => {
            Some("selectors for clients: peer:, client:, user:, group: or vhost:")
        }
        Selector::Group(name) if groups.iter().all(|it| it.name != *name) => {
            Some("a group that --group declares")
        }
        _ => None,
    }
}

fn ends_with_size(text: &str) -> bool {
    text.rsplit_once('=').is_some_and(|(start, size)| {
        // An attribute of a subject may be a number.
        !start.ends_with(char::is_uppercase) && size.parse::<ByteSize>().is_ok()
    })
}

const NO_ADVERTISE_TO: &str = "--no-advertise-to";
