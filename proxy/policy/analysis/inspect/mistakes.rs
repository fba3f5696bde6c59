//! Finds selectors that are valid, but do not mean what they look like.

use crate::pattern::Pattern;
use crate::{AddressPattern, AddressSyntax, Group, Rule, Selector, SelectorKind};

impl Rule {
    /// A likely mistake for connections with these syntaxes, and what to write instead.
    pub fn mistake(&self, syntaxes: &[AddressSyntax]) -> Option<String> {
        mistake(self.selectors(), syntaxes)
    }
}

/// A likely mistake in the selectors of any kind of rule, and what to write instead.
pub fn mistake(selectors: &[Selector], syntaxes: &[AddressSyntax]) -> Option<String> {
    if let Some(repeated) = selectors.iter().find_map(|it| repeated_kind(it, selectors)) {
        return Some(repeated);
    }
    selectors.iter().find_map(|selector| match selector {
        Selector::Address(it) => in_any(it.text()).or_else(|| in_address(it, syntaxes)),
        Selector::Client(it) | Selector::User(it) => in_name(it.text()),
        Selector::Vhost(it) => in_any(it.text()).or_else(|| in_vhost(it.text())),
        Selector::Peer(_) | Selector::Group(_) => None,
    })
}

impl Group {
    /// A likely mistake in its list of users, and what to write instead.
    pub fn mistake(&self) -> Option<String> {
        let names = || self.users.iter().map(Pattern::text);
        let kinds = || names().filter_map(|it| Some(it.split_once('=')?.0));
        if kinds().any(|it| it == "CN") && kinds().any(|it| ["O", "C", "DC"].contains(&it)) {
            return Some("a comma separates users, so each attribute of this subject matches by itself; write only \
                         its CN, or repeat --group for each attribute".to_owned());
        }
        let in_users = names().find_map(|user| match user.split_once(':') {
            Some((kind, name)) if kind.parse().is_ok_and(names_clients) => Some(format!(
                "a group lists user names, not selectors; write {name}"
            )),
            _ if user.contains(';') => Some(format!(
                "`{user}` is read as one name; write a comma between users"
            )),
            _ => in_name(user),
        });
        in_users.or_else(|| in_vhost(self.name.vhost()?.text()))
    }
}

/// Whether a word before a colon is rather a selector than the vhost of a RabbitMQ user, or a part of a name.
fn names_clients(kind: SelectorKind) -> bool {
    ![SelectorKind::Address, SelectorKind::Vhost].contains(&kind)
}

/// The kinds of the further selectors that a name seems to hold, as in `cam&address:a`.
fn hidden_kinds(text: &str) -> impl Iterator<Item = SelectorKind> {
    let later_words = text.split([' ', ';', '&', '+', '|']).skip(1);
    later_words.filter_map(|word| word.split_once(':')?.0.parse().ok())
}

/// The mistake in `client:a;client:b`. A comma would not mend it, because a rule has each kind only once.
fn repeated_kind(selector: &Selector, rule: &[Selector]) -> Option<String> {
    let text = selector.to_string();
    let (_, name) = text.split_once(':')?;
    let mut kinds = Vec::from_iter(rule.iter().map(Selector::kind).chain(hidden_kinds(name)));
    kinds.sort_unstable();
    let has_twins = kinds.array_windows().any(|[one, next]| one == next);
    (has_twins && kinds.len() > rule.len())
        .then(|| format!("`{name}` is read as one name; write a rule for each name"))
}

fn in_any(text: &str) -> Option<String> {
    let has_selector = hidden_kinds(text).next().is_some();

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
    } else if text.contains('[') && text.contains("-9]")
        || text.contains("[a-")
        || text.ends_with("\\d+")
    {
        format!("`{text}` is not read as a regular expression; write * for any characters")
    } else if text.contains('|') && !text.contains(|c: char| c.is_ascii_digit())
        || text.starts_with('!')
    {
        // OAuth providers have subjects such as auth0|1234.
        format!("`{text}` is read as one name; write a rule for each name")
    } else if has_selector {
        format!("`{text}` is read as one name; write a comma between selectors")
    } else if text.contains(';') && !text.contains('=') {
        format!("`{text}` is read as one name; write a rule for each name")
    } else {
        return None;
    })
}

fn in_name(text: &str) -> Option<String> {
    let has_plus = text == "+" || ["-+", "/+", ".+"].iter().any(|it| text.ends_with(it));
    if text.ends_with(['#', '?', '%']) || has_plus {
        let start = text
            .trim_end_matches(".+")
            .trim_end_matches(['#', '?', '%', '+']);
        return Some(format!(
            "the only wildcard for users and clients is *; write {start}*"
        ));
    }
    if text.contains('?') {
        return Some(format!(
            "? matches only itself; write {}",
            text.replace('?', "*")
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

    if let Some(rest) = text.strip_prefix("$queue/") {
        let shared = format!("a rule cannot match a shared subscription; write address:{rest}");
        return Some(match rest.split_once('/') {
            Some((name, filter)) => format!(
                "{shared} for EMQX 5, or address:{filter} if {name} names a queue of EMQX 6"
            ),
            None => shared,
        });
    }
    if let Some(rest) = text.strip_prefix("$stream/") {
        let filter = rest
            .split_once('/')
            .map_or("FILTER", |(_name, filter)| filter);
        return Some(format!(
            "a rule cannot match $stream/ or the name of a stream of EMQX; write address:{filter}"
        ));
    }
    // EMQX removes these prefixes from a subscription, so no message has them.
    if let Some(filter) = text
        .strip_prefix("$q/")
        .or(text.strip_prefix("$exclusive/"))
    {
        return Some(format!(
            "a rule cannot match the prefix of a subscription; write address:{filter}"
        ));
    }

    if let Some(mistake) = in_spelling(pattern, syntaxes) {
        return Some(mistake);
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

/// An address that matches more or less than it does for the users of some broker.
fn in_spelling(pattern: &AddressPattern, syntaxes: &[AddressSyntax]) -> Option<String> {
    let text = pattern.text();
    let has_mqtt = syntaxes.contains(&AddressSyntax::Topic);
    let has_amqp = syntaxes != [AddressSyntax::Topic];

    if let Some(key) = text.strip_prefix("/topic/").filter(|_| has_mqtt) {
        return match pattern.routed_topics() {
            Some(topics) if key.starts_with(['*', '#', '+']) || !has_amqp => Some(format!(
                "/topic/ is RabbitMQ's name for amq.topic, so this also matches the MQTT topics {topics}; write \
                 address:amq.topic/{key} for that, or a filter with + or # for the topics under /topic"
            )),
            None if has_amqp && key == "#" => Some(
                "this matches only the MQTT topics under /topic, but all AMQP messages to amq.topic; write \
                 address:amq.topic/# for all topics, or add --protocol mqtt".to_owned(),
            ),
            _ => None,
        };
    }

    let exchange = text
        .strip_prefix("/exchanges/")
        .or(text.strip_prefix("/exchange/"));
    if let Some(name) =
        exchange.filter(|it| has_amqp && !it.contains('/') && pattern.wildcard().is_some())
    {
        let name = name.replace(['#', '+', '>'], "*");
        return Some(format!(
            "this matches only messages without a routing key; write address:{name}/*"
        ));
    }

    let is_binding = pattern.is_bare_pattern() && text.split('.').any(|it| it == "*");
    if has_amqp && is_binding && !pattern.has_word_wildcards() && !text.starts_with('*') {
        let words = text.replace('*', "+");
        return Some(format!(
            "this matches topics, queues and exchanges, but routing keys only of amq.topic; write address:{words} \
             for the routing keys of any exchange, or address:/{text} for queues"
        ));
    }

    (text.contains('?') || text.contains(".>.")).then(|| {
        "? matches only itself, and so does > before the last word; write * for any characters"
            .to_owned()
    })
}

const QUOTES: [char; 7] = ['"', '\'', '`', '“', '”', '‘', '’'];
