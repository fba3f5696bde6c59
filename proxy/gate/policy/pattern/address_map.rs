//! A map from address patterns to values, which knows every way to write an address.
//!
//! RabbitMQ can deliver a message for an AMQP address to subscribers of an MQTT topic, and the reverse.
//! So each pattern is translated to the kind of addresses that a map is searched with.

use std::collections::HashMap;

use super::spelling::{MQTT_EXCHANGE, as_delivered, each_name, split_key};
use super::{AddressPattern, Glob, PatternMap, TopicFilter, VhostPattern};
use crate::policy::AddressSyntax;

/// Values for many address patterns.
#[derive(Debug)]
pub(crate) struct AddressMap<V> {
    globs: PatternMap<Glob, V>,
    filters: PatternMap<TopicFilter, V>,
    /// The patterns for routing keys, by their exchange with its slash.
    bindings: HashMap<Box<[u8]>, PatternMap<VhostPattern, V>>,
}

impl<V: Copy> AddressMap<V> {
    /// Adds a pattern for addresses of this syntax.
    pub(crate) fn insert(&mut self, pattern: &AddressPattern, syntax: AddressSyntax, value: V) {
        let (written, canonical) = (pattern.with_hash(), pattern.canonical());
        let is_glob = written.contains('*');
        if syntax == AddressSyntax::Topic {
            let key = canonical
                .strip_prefix(MQTT_EXCHANGE)
                .map(|key| key.replace('.', "/"));
            let levels = key.unwrap_or_else(|| written.replace('.', "/"));
            for text in distinct(&written, &levels) {
                if pattern.has_word_wildcards() {
                    self.filters.insert(TopicFilter::of_levels(text), value);
                } else {
                    self.insert_glob(text, value);
                }
            }
            return;
        }
        for text in distinct(&written, &canonical) {
            self.insert_glob(text, value);
            if pattern.has_word_wildcards() {
                self.filters.insert(TopicFilter::of_levels(text), value);
            }
        }
        let key = written.replace('/', ".");
        if pattern.has_word_wildcards() {
            match canonical.split_at(split_key(canonical.as_bytes()).0.len()) {
                (exchange, key) if written.contains('/') && exchange != "+/" => {
                    self.bind(exchange, key, value)
                }
                (_, key) => self.bind(ANY_EXCHANGE, key, value),
            }
        }
        if is_glob && !pattern.has_word_wildcards() {
            self.insert_glob(&format!("{MQTT_EXCHANGE}{key}"), value);
        } else {
            self.bind(MQTT_EXCHANGE, &key, value);
        }
    }

    /// Calls `found` with the value of each pattern that matches any name of an address.
    pub(crate) fn find(&self, address: &[u8], syntax: AddressSyntax, mut found: impl FnMut(V)) {
        let mut find = |name: &[u8]| {
            self.globs.find(name, &mut found);
            self.filters.find(name, &mut found);
            let (exchange, key) = split_key(name);
            for exchange in [exchange, ANY_EXCHANGE.as_bytes()] {
                if let Some(keys) = self.bindings.get(exchange) {
                    keys.find(key, &mut found);
                }
            }
        };
        match syntax {
            AddressSyntax::Node => each_name(address, find),
            AddressSyntax::Topic if address.contains(&b'.') => {
                find(address);
                as_delivered(address, find);
            }
            AddressSyntax::Name | AddressSyntax::Topic => find(address),
        }
    }

    /// See [`PatternMap::cost`].
    pub(crate) fn cost(&self) -> usize {
        let bindings = self.bindings.values().map(PatternMap::cost).max();
        self.globs.cost() + self.filters.cost() + bindings.unwrap_or(0)
    }

    fn insert_glob(&mut self, text: &str, value: V) {
        if let Ok(glob) = Glob::new(text) {
            self.globs.insert(glob, value);
        }
    }

    fn bind(&mut self, exchange: &str, key: &str, value: V) {
        if let Ok(key) = VhostPattern::new(key.replace('+', "*")) {
            let keys = self.bindings.entry(exchange.as_bytes().into()).or_default();
            keys.insert(key, value);
        }
    }
}

impl<V> Default for AddressMap<V> {
    fn default() -> Self {
        Self {
            globs: PatternMap::default(),
            filters: PatternMap::default(),
            bindings: HashMap::new(),
        }
    }
}

fn distinct<'a>(one: &'a str, other: &'a str) -> impl Iterator<Item = &'a str> {
    [one].into_iter().chain((other != one).then_some(other))
}

const ANY_EXCHANGE: &str = "*/";
