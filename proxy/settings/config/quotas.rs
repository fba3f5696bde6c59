//! Reads the rules for rates and connections. A value without selectors is a default.

use std::time::Duration;

use policy::{ByteSize, Group, Quota, QuotaKind, RuleLabel, Selector, SelectorKind};

use super::problem::parse_each;
use super::{Problem, Warning};
use crate::settings::cli::{CommandLine, ambiguous_month, duration, quoted};

/// All valid rules. Adds the problems with the others to `problems`.
pub(super) fn read(
    line: &CommandLine,
    groups: &[Group],
    problems: &mut Vec<Problem>,
    warnings: &mut Vec<Warning>,
) -> Vec<Quota> {
    let mut quotas = Vec::new();
    for (flag, texts, amount, example) in [
        (
            "--rate",
            &line.flags.rate,
            rate as fn(&str) -> _,
            "user:*=1Mi/s, or a default such as 20msg/s",
        ),
        (
            "--connections",
            &line.flags.connections,
            connections,
            "user:*=100, or a default such as 10",
        ),
    ] {
        let mut rule = |text: &str| {
            let (typed, value) = match text.rsplit_once('=') {
                Some((typed, value)) => (Some(typed), value),
                // Each selector has a colon, and no amount has one.
                None if text.contains(':') => return Err("the `=` is missing".to_owned()),
                None => (None, text),
            };
            let amount = amount(value.trim())?;
            let selectors = typed.map_or(Ok(Vec::new()), |text| for_clients(text, groups))?;

            let rule = RuleLabel::new(flag, typed, Some(value), selectors);
            warnings.extend(
                amount
                    .hint
                    .map(|hint| Warning::effect(&rule, &hint).certain()),
            );
            let is_zero = amount.most == 0 && value.trim() != "none";
            if let Some(typed) = typed.filter(|_| is_zero && flag == "--connections") {
                warnings.push(Warning::effect(&rule, &zero_connections(typed)).certain());
            }

            let quota = |&kind| Quota {
                kind,
                amount: amount.most,
                period: amount.period,
                rule: rule.clone(),
            };
            Ok(amount.kinds.iter().map(quota).collect::<Vec<_>>())
        };

        let expected = |fault: String| format!("a rule such as {example}; {fault}");
        let rules = parse_each(line, flag, texts, problems, |text| {
            rule(text).map_err(|fault| Problem::new(flag, text, expected(fault)))
        });
        quotas.extend(rules.into_iter().flatten());
    }

    quotas
}

/// The value of a rule.
struct QuotaValue {
    /// What it counts.
    kinds: &'static [QuotaKind],
    /// How much it allows in each period; 0 is no limit.
    most: u64,
    period: Duration,
    /// What to write instead, if the value is ambiguous.
    hint: Option<String>,
}

pub(super) fn is_rate(value: &str) -> bool {
    rate(value).is_ok()
}

/// `SIZE/PERIOD` or `Nmsg/PERIOD`. A plain 0 lifts both kinds of rate.
fn rate(value: &str) -> Result<QuotaValue, String> {
    use QuotaKind::{Bytes, Messages};
    let (amount, period) = match value.split_once('/') {
        Some((amount, period)) => (amount.trim(), period.trim()),
        None if is_none(value) => (value, "s"),
        None => {
            if value.ends_with("bps") {
                return Err(format!(
                    "`{value}` counts bits; write bytes and a period, such as 1MB/s for 8Mbps"
                ));
            }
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

    let hint = with_units(amount, period)
        .map(|choice| format!("a number without a unit means bytes; write {choice}"))
        .or_else(|| like_bits(amount, period));

    let period =
        duration(&format!("{one}{period}")).map_err(|fault| format!("for the period, {fault}"))?;
    if period < MIN_PERIOD {
        return Err("the period must be at least 1ms".to_owned());
    }

    let lower = amount.to_ascii_lowercase();
    let mut units = ["msg", "msgs", "message", "messages"].into_iter();
    let (kinds, most): (&[_], _) = match units.find_map(|unit| lower.strip_suffix(unit)) {
        _ if is_none(amount) => (&[Messages, Bytes], 0),
        Some(messages) => (&[Messages], count(messages)?),
        None => {
            let size = amount.parse::<ByteSize>();
            (&[Bytes], size.map_err(|fault| fault.to_string())?.0)
        }
    };

    Ok(QuotaValue {
        kinds,
        most,
        period,
        hint,
    })
}

/// Both meanings of a plain number.
fn with_units(amount: &str, period: &str) -> Option<String> {
    let is_plain = amount.ends_with(|c: char| c.is_ascii_digit()) && !is_none(amount);
    is_plain.then(|| format!("{amount}B/{period} for bytes or {amount}msg/{period} for messages"))
}

/// `10Mb` is ten million bytes, as in a size, but a network's speed is written like this in bits.
fn like_bits(amount: &str, period: &str) -> Option<String> {
    let start = amount.strip_suffix('b')?;
    let bytes = amount.parse::<ByteSize>().ok().filter(|it| it.0 > 0)?.0;
    Some(format!(
        "`{amount}` means {bytes} bytes, not bits; write {start}B/{period} for bytes or {}B/{period} for bits",
        bytes.div_ceil(8)
    ))
}

fn connections(value: &str) -> Result<QuotaValue, String> {
    let amount = if is_none(value) { 0 } else { count(value)? };
    Ok(QuotaValue {
        kinds: &[QuotaKind::Connections],
        most: amount,
        period: Duration::ZERO,
        hint: None,
    })
}

/// In RabbitMQ, a limit of 0 connections shuts a user out.
fn zero_connections(selectors: &str) -> String {
    format!(
        "0 means no limit; to keep these clients out, write --deny {}, and to lift their limit, \
         write =none",
        quoted(selectors.trim())
    )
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
pub(super) fn for_clients(text: &str, groups: &[Group]) -> Result<Vec<Selector>, String> {
    let selectors = policy::selectors(text).map_err(|fault| policy::in_client_rule(&fault))?;
    let checked = selectors.iter().map(|selector| match selector {
        Selector::Address(_) => Err(format!(
            "address: is not possible here; use {}",
            SelectorKind::listed(&[SelectorKind::Address])
        )),
        Selector::Group(name) if groups.iter().all(|it| it.name != *name) => Err(format!(
            "there is no group `{name}`; declare it with --group"
        )),
        selector => Ok(selector.clone()),
    });
    checked.collect()
}

/// Timers are no finer than this.
const MIN_PERIOD: Duration = Duration::from_millis(1);
