//! The routing keys that a pattern matches in AMQP, beyond those that its words suggest.
//!
//! | pattern | further keys | why |
//! | --- | --- | --- |
//! | `shop` | `amq.topic/shop.*` | the name stands for the exchange `shop/*`, which is also read as topics |
//! | `amq.*/shop.#` | `amq.topic/shop.#` | the MQTT exchange is an exchange too |
//! | `shop/+` | `/exchanges/shop/+/+/#` | a word of a routing key may contain slashes |
//!
//! No pattern names just these keys: the first two examples also match MQTT topics, and the third one keys with dots.
//! So the comparisons in `addresses` leave them out. Only a union looks at them, because it must not refuse what one
//! of its lists permits.

use super::patterns::glob_covers;
use crate::policy::AddressPattern;
use crate::policy::pattern::MQTT_EXCHANGE;

/// A pattern that matches the further keys, and a little more; `None` if there are none.
pub(super) fn further_keys(pattern: &AddressPattern) -> Option<AddressPattern> {
    let text = match keys_of_mqtt_exchange(pattern) {
        Some(keys) => format!("{MQTT_EXCHANGE}{keys}"),
        None => format!("/exchanges/{}/+/+/#", exchange_of_any_word(pattern)?),
    };
    AddressPattern::new(text).ok()
}

/// The keys of the MQTT exchange whose topics the pattern does not match.
///
/// A glob such as `a*` matches that exchange too, but by accident. It must not raise the limits of all topics.
fn keys_of_mqtt_exchange(pattern: &AddressPattern) -> Option<String> {
    let text = pattern.text();
    let is_for_mqtt_exchange = |exchange: &str| {
        exchange.starts_with("amq.")
            && exchange.contains(['*', '+'])
            && glob_covers(&exchange.replace('+', "*"), "amq.topic")
    };
    match text.split_once('/') {
        None if pattern.wildcard().is_none() => Some(format!("{text}.*")),
        // The last star of a glob may reach from the exchange into the key.
        None if !pattern.has_word_wildcards() => {
            let (start, end) = text.rsplit_once('*')?;
            is_for_mqtt_exchange(&format!("{start}*")).then(|| format!("*{end}"))
        }
        Some((exchange, keys)) if is_for_mqtt_exchange(exchange) => Some(keys.to_owned()),
        _ => None,
    }
}

/// The exchange of a pattern whose key is one wildcard for a word.
fn exchange_of_any_word(pattern: &AddressPattern) -> Option<String> {
    let canonical = pattern.canonical();
    let (exchange, key) = canonical.split_once('/')?;
    let is_any_word = pattern.has_word_wildcards() && matches!(key, "+" | "*");
    // A pattern without a slash is for the keys of all exchanges.
    let exchange = if pattern.is_bare_pattern() {
        "+"
    } else {
        exchange
    };
    // Each pattern for the MQTT exchange would match topics too.
    (is_any_word && !exchange.is_empty() && exchange != "amq.topic").then(|| exchange.to_owned())
}
