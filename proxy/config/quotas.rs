//! Reads the rules for rates and connections.

use std::time::Duration;

use gate::policy::{ByteSize, Group, Quota, QuotaKind, Selector, limit_spec};

use super::Problem;
use super::limits::parse_each;
use crate::cli::{CommandLine, ambiguous_month, duration};

/// All valid rules. Adds the problems with the others to `problems`.
pub(super) fn read(
    line: &CommandLine,
    groups: &[Group],
    problems: &mut Vec<Problem>,
) -> Vec<Quota> {
    let mut quotas = Vec::new();
    for (flag, texts, amount, example) in [
        (
            "--rate",
            &line.args.rate,
            rate as fn(&str) -> _,
            "user:*=1Mi/s or client:*=20msg/s",
        ),
        (
            "--connections",
            &line.args.connections,
            connections,
            "user:*=100",
        ),
    ] {
        let rule = |text: &str| {
            let (selectors, value) = text.rsplit_once('=').ok_or("the `=` is missing")?;
            let (kinds, amount, period) = amount(value.trim())?;
            let selectors = for_clients(flag, selectors, groups)?;
            let quota = |&kind| Quota {
                kind,
                selectors: selectors.clone(),
                amount,
                period,
                rule: format!("{flag} {text}").into(),
            };
            Ok(kinds.iter().map(quota).collect::<Vec<_>>())
        };
        let rules = parse_each(line, flag, texts, problems, |text| {
            rule(text).map_err(|fault: String| Problem::Setting {
                flag,
                value: text.to_owned(),
                expected: format!("a rule such as {example}; {fault}"),
            })
        });
        quotas.extend(rules.into_iter().flatten());
    }
    quotas
}

/// What a rule counts, how much it allows, and in which period.
type Amount = (&'static [QuotaKind], u64, Duration);

/// `SIZE/PERIOD` or `Nmsg/PERIOD`. A plain 0 lifts both kinds of rate.
fn rate(value: &str) -> Result<Amount, String> {
    use QuotaKind::{Bytes, Messages};
    let (amount, period) = match value.split_once('/') {
        Some((amount, period)) => (amount.trim(), period.trim()),
        None if is_none(value) => (value, "s"),
        None => {
            let example = with_units(value, "s").unwrap_or_else(|| format!("{value}/s"));
            return Err(format!(
                "`{value}` has no period; add one, such as {example}"
            ));
        }
    };
    if let Some(fault) = ambiguous_month(period) {
        return Err(format!("for the period, {fault}"));
    }
    let one = if period.starts_with(char::is_alphabetic) {
        "1"
    } else {
        ""
    };
    let period =
        duration(&format!("{one}{period}")).map_err(|fault| format!("for the period, {fault}"))?;
    if period < MIN_PERIOD {
        return Err("the period must be at least 1ms".to_owned());
    }
    let lower = amount.to_ascii_lowercase();
    let mut units = ["msg", "msgs", "message", "messages"].into_iter();
    Ok(match units.find_map(|unit| lower.strip_suffix(unit)) {
        _ if is_none(amount) => (&[Messages, Bytes], 0, period),
        Some(messages) => (&[Messages], count(messages)?, period),
        None => (
            &[Bytes],
            amount
                .parse::<ByteSize>()
                .map_err(|fault| fault.to_string())?
                .0,
            period,
        ),
    })
}

/// The warning for a rule such as `user:*=100/s`.
pub(super) fn missing_unit(rule: &str) -> Option<String> {
    let (amount, period) = rule.rsplit_once('=')?.1.split_once('/')?;
    let choice = with_units(amount.trim(), period.trim())?;
    Some(format!(
        "a number without a unit means bytes; write {choice}"
    ))
}

/// Both meanings of a plain number.
fn with_units(amount: &str, period: &str) -> Option<String> {
    let is_plain = amount.ends_with(|c: char| c.is_ascii_digit()) && !is_none(amount);
    is_plain.then(|| format!("{amount}B/{period} for bytes or {amount}msg/{period} for messages"))
}

fn connections(value: &str) -> Result<Amount, String> {
    let amount = if is_none(value) { 0 } else { count(value)? };
    Ok((&[QuotaKind::Connections], amount, Duration::ZERO))
}

fn is_none(value: &str) -> bool {
    matches!(value, "0" | "none")
}

fn count(text: &str) -> Result<u64, String> {
    text.trim()
        .parse()
        .map_err(|_| format!("`{text}` is not a whole number"))
}

/// Selectors that name clients.
pub(super) fn for_clients(
    flag: &'static str,
    text: &str,
    groups: &[Group],
) -> Result<Vec<Selector>, String> {
    let rule = limit_spec(flag, &format!("{text}=0")).map_err(|error| error.fault.to_string())?;
    let checked = rule.selectors().iter().map(|selector| match selector {
        Selector::Address(_) => Err(
            "address: is not possible here; use peer:, client:, user:, group: or vhost:".to_owned(),
        ),
        Selector::Group(name) if groups.iter().all(|it| it.name != *name) => Err(format!(
            "there is no group `{name}`; declare it with --group"
        )),
        selector => Ok(selector.clone()),
    });
    checked.collect()
}

/// Timers are no finer than this.
const MIN_PERIOD: Duration = Duration::from_millis(1);
