//! The routing keys of the MQTT exchange that a pattern matches in AMQP, although it does not match their topics.
//!
//! ```text
//! shop           matches  amq.topic/shop.*   but not the topics shop/*
//! amq.*          matches  amq.topic/*        but not all topics
//! amq.*/shop.#   matches  amq.topic/shop.#   but not the topics shop/#
//! ```
//!
//! No pattern names such keys alone, because each pattern for the MQTT exchange matches the topics too. So `addresses`
//! leaves them out, and only a union looks at them, which must not refuse what one of its lists permits.

use super::patterns::glob_covers;
use crate::policy::AddressPattern;
use crate::policy::pattern::MQTT_EXCHANGE;

/// A pattern for these keys and their topics; `None` if there are none.
///
/// A glob such as `a*` matches the MQTT exchange too, but by accident. It must not raise the limits of all topics.
pub(super) fn keys_without_topics(pattern: &AddressPattern) -> Option<AddressPattern> {
    let text = pattern.text();
    let is_for_mqtt_exchange = |exchange: &str| {
        exchange.starts_with("amq.")
            && exchange.contains(['*', '+'])
            && glob_covers(&exchange.replace('+', "*"), "amq.topic")
    };
    let keys = match text.split_once('/') {
        None if pattern.wildcard().is_none() => format!("{text}.*"),
        // The last star of a glob may reach from the exchange into the key.
        None if !pattern.has_word_wildcards() => {
            let (start, end) = text.rsplit_once('*')?;
            is_for_mqtt_exchange(&format!("{start}*")).then(|| format!("*{end}"))?
        }
        Some((exchange, keys)) if is_for_mqtt_exchange(exchange) => keys.to_owned(),
        _ => return None,
    };
    AddressPattern::new(format!("{MQTT_EXCHANGE}{keys}")).ok()
}
