//! Finds selectors that are valid, but do not mean what they look like.

use super::pattern::Pattern;
use super::{AddressPattern, AddressSyntax, Group, Rule, Selector};

impl Rule {
    /// A likely mistake for connections with these syntaxes, and what to write instead.
    #[doc(hidden)]
    pub fn mistake(&self, syntaxes: &[AddressSyntax]) -> Option<String> {
        self.selectors().iter().find_map(|selector| match selector {
            Selector::Address(it) => in_any(it.text()).or_else(|| in_address(it, syntaxes)),
            Selector::Client(it) | Selector::User(it) => in_name(it.text()),
            Selector::Vhost(it) => in_any(it.text()).or_else(|| in_vhost(it.text())),
            Selector::Peer(_) | Selector::Group(_) => None,
        })
    }
}

impl Group {
    /// A likely mistake in its list of users, and what to write instead.
    #[doc(hidden)]
    pub fn mistake(&self) -> Option<String> {
        self.users
            .iter()
            .find_map(|user| match user.text().strip_prefix("user:") {
                Some(name) => Some(format!("a group lists names, not selectors; write {name}")),
                None => in_name(user.text()),
            })
    }
}

fn in_any(text: &str) -> Option<String> {
    let has_selector = ["peer:", "address:", "client:", "user:", "group:", "vhost:"]
        .iter()
        .any(|name| {
            text.split([' ', ';'])
                .skip(1)
                .any(|word| word.starts_with(name))
        });
    Some(if text.starts_with(QUOTES) && text.ends_with(QUOTES) {
        format!(
            "the quotes are part of the name; write {}",
            text.trim_matches(QUOTES)
        )
    } else if text.starts_with('^') || text == ".*" {
        let glob = text
            .trim_matches(['^', '$'])
            .replace(".*", "*")
            .replace("\\.", ".");
        format!(
            "`{text}` is not read as a regular expression; write {glob}, with * for any characters"
        )
    } else if text.contains("${") || text.trim().is_empty() {
        format!("`{text}` is matched literally; write the name itself, or *")
    } else if has_selector {
        format!("`{text}` is read as one name; write a comma between selectors")
    } else {
        return None;
    })
}

fn in_name(text: &str) -> Option<String> {
    if text.ends_with(['#', '?']) || text == "+" || text.ends_with("-+") || text.ends_with("/+") {
        let start = text.trim_end_matches(['#', '?', '+']);
        return Some(format!(
            "the only wildcard for users and clients is *; write {start}*"
        ));
    }
    if let Some((_, rest)) = text.split_once("/CN=").or(text.split_once("CN = ")) {
        let name = rest.split('/').next().unwrap_or(rest);
        return Some(format!(
            "subjects are not written as OpenSSL prints them; write CN={name}"
        ));
    }
    in_any(text)
}

fn in_vhost(text: &str) -> Option<String> {
    let meant = text.trim_start_matches("vhost:").split('.');
    let meant = Vec::from_iter(meant.map(|word| if word == "+" { "*" } else { word })).join(".");
    (meant != text).then(|| format!("`{text}` is matched literally; write vhost:{meant}"))
}

fn in_address(pattern: &AddressPattern, syntaxes: &[AddressSyntax]) -> Option<String> {
    let text = pattern.text();
    let is_mqtt = syntaxes == [AddressSyntax::Topic];
    let words = || text.split(['/', '.']);
    // AMQP names may contain these characters, as in `c++` and `a#b`.
    let is_meant_as_wildcard = |word: &str| word.ends_with(['#', '+']) && !word.ends_with("++");
    if !pattern.can_match_topics() && (is_mqtt || words().any(is_meant_as_wildcard)) {
        let glob = text.replace(['#', '+'], "*");
        return Some(format!(
            "the address matches no MQTT topic, and + and # match only themselves in AMQP: as wildcards they \
             need whole words, and # the last level; write address:{glob}"
        ));
    }
    let is_placeholder =
        |word: &&str| matches!(*word, "%u" | "%c") || word.starts_with('{') && word.ends_with('}');
    if let Some(word) = words().find(is_placeholder) {
        return Some(format!(
            "`{word}` is not replaced; write address:{}",
            text.replace(word, "+")
        ));
    }
    if let Some(filter) = text.strip_prefix("$queue/") {
        return Some(format!(
            "a rule cannot match a shared subscription; write address:{filter}"
        ));
    }
    if is_mqtt && pattern.is_amqp_only() {
        return Some("this is an AMQP address, but --protocol is mqtt; write the MQTT topic, such as address:sensors/#".to_owned());
    }
    let (_, name) = text
        .split_once("://")
        .filter(|_| syntaxes == [AddressSyntax::Name])?;
    Some(format!(
        "this is an AMQP 1.0 address, but --protocol is amqp091; write address:{name}"
    ))
}

const QUOTES: [char; 7] = ['"', '\'', '`', '“', '”', '‘', '’'];
