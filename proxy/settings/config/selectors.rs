//! Finds the rule that was meant by one with a selector that does not exist, such as `topic:`.

use policy::{LimitSpecError, Selector, clients_spec, limit_spec, network};

use crate::settings::cli::{meant, quoted};

/// The text of an error. If its fault is a guessed selector, it ends with the rule that was meant.
pub(super) fn describe(error: &LimitSpecError) -> String {
    let LimitSpecError { flag, text, .. } = error;
    let meant = corrected(text, "#").filter(|rule| match *flag {
        "--group" => false,
        "--limit" | "--receive-limit" => limit_spec(flag, rule).is_ok(),
        _ => clients_spec(flag, rule).is_ok(),
    });
    match meant.as_deref().map(quoted) {
        Some(rule) => format!("{flag} {text}: unknown selector; write {flag} {rule}"),
        None => error.to_string(),
    }
}

/// The text with the selectors that were meant; none if it has no such mistake. `any_key` follows an exchange that has
/// no routing key.
pub(crate) fn corrected(text: &str, any_key: &str) -> Option<String> {
    let parts = text
        .split(',')
        .map(|part| corrected_part(part, any_key).unwrap_or_else(|| part.to_owned()));
    // An exchange and the routing key after it are one address.
    let rule = Vec::from_iter(parts).join(",");
    (rule != text).then(|| rule.replace(&format!("/{any_key},address:*/"), "/"))
}

fn corrected_part(part: &str, any_key: &str) -> Option<String> {
    // With `=`, the part belongs to the subject of a certificate.
    let (word, rest) = part
        .split_once(':')
        .filter(|halves| !halves.0.contains('='))?;
    let (name, amount) = rest.split_at(rest.rfind('=').unwrap_or(rest.len()));
    let name = Some(name.trim()).filter(|name| !name.is_empty())?;

    let words = Selector::KINDS
        .iter()
        .copied()
        .chain(OTHER_WORDS.split(' '));
    let selector = match meant(word.trim(), &Vec::from_iter(words))? {
        "topic" | "queue" if name.starts_with("//") => format!("address:{word}:{name}"),
        "queue" => format!("address:/{}", name.trim_start_matches('/')),
        "exchange" if !name.contains('/') => format!("address:{name}/{any_key}"),
        "routing-key" => format!("address:*/{name}"),
        "topic" | "exchange" | "destination" => format!("address:{name}"),
        "network" | "subnet" | "cidr" | "ip" => format!("peer:{name}"),
        "host" | "address" if word.trim() != "address" && network(name).is_ok() => {
            format!("peer:{name}")
        }
        // This may be the client's host name, which no rule can select.
        "host" if name.contains('.') => return None,
        "host" | "virtual-host" => format!("vhost:{name}"),
        "client-id" => format!("client:{name}"),
        "user-name" | "login" => format!("user:{name}"),
        selector if selector == word.trim() => return None,
        selector => format!("{selector}:{name}"),
    };

    Some(selector + amount)
}

/// What users write instead of a selector.
const OTHER_WORDS: &str = "topic queue exchange routing-key destination \
                           network subnet cidr ip host virtual-host client-id user-name login";
