//! Reads the rules that choose the action for certain clients, and those that only select clients.

use policy::{
    ByteSize, ClientAction, ClientRule, Group, OnExcess, RuleLabel, Selector, SelectorKind,
    clients_spec, network,
};

use super::problem::parse_each;
use super::quotas::for_clients;
use super::{Problem, Warning};
use crate::settings::cli::{self, CommandLine, ON_EXCESS, ON_OVERSIZE_FOR};

/// All valid rules of `--on-oversize-for`. Adds the problems with the others to `problems`.
pub(super) fn read(
    line: &CommandLine,
    groups: &[Group],
    problems: &mut Vec<Problem>,
) -> Vec<ClientRule<ClientAction>> {
    let rule = |text: &str| {
        let (typed, word) = text.rsplit_once('=').ok_or("`=MODE` is missing")?;
        let value = client_action(word.trim())
            .ok_or_else(|| format!("`{word}` is not a mode; use reject, detach, close or warn"))?;
        let selectors = for_clients(typed, groups)?;
        let rule = RuleLabel::new(ON_OVERSIZE_FOR, Some(typed), Some(word), selectors);
        Ok(ClientRule { rule, value })
    };
    let expected = |fault: String| format!("a rule such as user:celery=detach; {fault}");
    let texts = &line.flags.on_oversize_for;
    parse_each(line, ON_OVERSIZE_FOR, texts, problems, |text| {
        rule(text).map_err(|fault| Problem::new(ON_OVERSIZE_FOR, text, expected(fault)))
    })
}

fn client_action(word: &str) -> Option<ClientAction> {
    match word {
        "warn" => Some(ClientAction::Warn),
        _ => cli::on_oversize(word).ok().map(ClientAction::Refuse),
    }
}

/// All valid rules of `--on-excess`. Adds the problems with the others to `problems`.
pub(super) fn read_on_excess(
    line: &CommandLine,
    groups: &[Group],
    problems: &mut Vec<Problem>,
) -> Vec<ClientRule<OnExcess>> {
    let rule = |text: &str| {
        let (typed, word) = match text.rsplit_once('=') {
            Some((typed, word)) => (Some(typed), word),
            None if text.contains(':') => return Err("`=refuse` or `=delay` is missing".to_owned()),
            None => (None, text),
        };
        let value = cli::on_excess(word.trim())
            .map_err(|_| format!("`{word}` is not a mode; use delay or refuse"))?;
        let selectors = typed.map_or(Ok(Vec::new()), |text| for_clients(text, groups))?;
        let rule = RuleLabel::new(ON_EXCESS, typed, Some(word), selectors);
        Ok(ClientRule { rule, value })
    };
    let expected = |fault| format!("a mode, or a rule such as client:meter7=refuse; {fault}");
    parse_each(line, ON_EXCESS, &line.flags.on_excess, problems, |text| {
        rule(text).map_err(|fault| Problem::new(ON_EXCESS, text, expected(fault)))
    })
}

/// All valid rules of `--no-advertise-to`, `--debug-for` or `--deny`. Adds the problems with the others to `problems`.
pub(super) fn read_clients(
    line: &CommandLine,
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
        if let Some(value) = rule.selectors().iter().find_map(copied_value) {
            let hint = format!(
                "`={value}` is read as part of the name; remove it, because {flag} has no size, rate or duration"
            );
            warnings.push(Warning::rule(&rule, hint).certain());
        } else if let Some(comment) = attached_comment(text) {
            let hint =
                format!("`#{comment}` is read as part of the name; write a space before a comment");
            warnings.push(Warning::rule(&rule, hint));
        }
        Ok(ClientRule { rule, value: () })
    })
}

/// What is expected instead of a selector that these flags cannot have.
fn expected(flag: &str, selector: &Selector, groups: &[Group]) -> Option<String> {
    let kinds = SelectorKind::listed(&[SelectorKind::Address]);
    let for_clients = format!("selectors for clients: {kinds}");
    let text = selector.to_string();
    let name = text.trim_start_matches("address:");
    Some(match selector {
        Selector::Address(_) if network(name).is_ok() => format!("peer:{name} for an IP address"),
        Selector::Address(_) if flag == DENY => {
            format!("{for_clients}; to block a topic or a queue, write --limit address:TOPIC=16")
        }
        Selector::Address(_) => for_clients,
        Selector::Group(name) if groups.iter().all(|it| it.name != *name) => {
            "a group that --group declares".to_owned()
        }
        _ => return None,
    })
}

/// The end of a name that looks like the value of a rule. The line may be a copy of a `--limit` or a `--rate`, or a
/// denial may be meant to expire.
pub(crate) fn copied_value(selector: &Selector) -> Option<String> {
    let text = selector.to_string();
    let (name, value) = text.rsplit_once('=')?;

    // An attribute of a subject may be a number, as in `user:CN=7`, and ids can look alike.
    let attribute = name.rsplit([':', '+']).next()?;
    let is_number = value.parse::<u64>().is_ok_and(|number| number > 0);
    if is_number && attribute.chars().all(char::is_uppercase) {
        return None;
    }

    let amount = value.trim();
    let is_value = amount.parse::<ByteSize>().is_ok()
        || super::quotas::is_rate(amount)
        || cli::duration(amount).is_ok()
        || cli::on_excess(amount).is_ok()
        || client_action(amount).is_some();
    is_value.then(|| value.to_owned())
}

/// The end of a rule that looks like a comment. Spring's names of connections have a number sign, and a colon after it.
fn attached_comment(text: &str) -> Option<&str> {
    let (_, comment) = text.split_once('#')?;
    let is_text = comment.starts_with(char::is_alphanumeric) && !comment.contains([':', '*']);
    is_text.then_some(comment)
}

pub(super) const DENY: &str = "--deny";
