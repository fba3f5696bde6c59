//! Reads the rules that choose the action for certain clients.

use gate::policy::{Group, Rule};

use super::Problem;
use super::limits::parse_each;
use super::quotas::for_clients;
use crate::cli::{self, CommandLine, ON_OVERSIZE_FOR};

/// All valid rules. Adds the problems with the others to `problems`.
pub(super) fn read(line: &CommandLine, groups: &[Group], problems: &mut Vec<Problem>) -> Vec<Rule> {
    let rule = |text: &str| {
        let (selectors, word) = text.rsplit_once('=').ok_or("`=MODE` is missing")?;
        let action = cli::on_oversize(word.trim())
            .map_err(|_| format!("`{word}` is not a mode; use reject, detach or close"))?;
        let selectors = for_clients(ON_OVERSIZE_FOR, selectors, groups)?;
        Ok(action.rule(&selectors, &format!("{ON_OVERSIZE_FOR} {text}")))
    };
    let texts = Vec::from_iter(line.values_of(ON_OVERSIZE_FOR).map(str::to_owned));
    parse_each(line, ON_OVERSIZE_FOR, &texts, problems, |text| {
        rule(text).map_err(|fault: String| Problem::Setting {
            flag: ON_OVERSIZE_FOR,
            value: text.to_owned(),
            expected: format!("a rule such as user:celery=detach; {fault}"),
        })
    })
}
