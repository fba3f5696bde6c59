//! Patterns for names.
//!
//! There are three kinds: a [`Glob`] for plain names, a [`VhostPattern`] for virtual hosts, and an
//! [`AddressPattern`], which is a glob, a topic filter or a binding key. All of them are
//! case-sensitive. A [`PatternMap`] searches thousands of patterns. `precedence` defines which of
//! several matching patterns applies.

mod address;
pub(super) mod address_map;
mod fit;
mod glob;
mod map;
pub(super) mod masked;
pub(super) mod spelling;
mod user;
mod vhost;

pub use address::AddressPattern;
pub(crate) use address_map::{AddressMap, with_key};
pub(crate) use fit::Fit;
pub use glob::Glob;
#[cfg(test)]
pub(crate) use map::probes;
pub(crate) use map::{Pattern, PatternMap, Shape};
pub(crate) use spelling::{MQTT_EXCHANGE, destination};
pub use user::is_attribute;
pub(crate) use user::{UserMap, matches_user};
pub use vhost::VhostPattern;

/// An invalid pattern.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    /// The text is empty.
    #[error("the pattern is empty")]
    Empty,
    /// A word contains a wildcard and other characters.
    #[error(
        "`{token}` mixes a wildcard with other characters; `*` and `#` match whole words between dots"
    )]
    PartOfToken {
        /// The invalid word.
        token: String,
    },
    /// The pattern is a shared subscription. A message does not contain the name of its subscription.
    #[error("a rule cannot match a shared subscription; use the topic filter `{filter}`")]
    SharedSubscription {
        /// The topic filter of the subscription.
        filter: String,
    },
}

/// Checks that a pattern matches the first names and none of the others. Names are separated by spaces.
#[cfg(test)]
fn assert_matches(pattern: &impl Pattern, matching: &str, others: &str) {
    for (names, expected) in [(matching, true), (others, false)] {
        for name in names.split_whitespace() {
            let matches = pattern.matches(name.as_bytes());
            assert_eq!(matches, expected, "{} {name}", pattern.text());
        }
    }
}
