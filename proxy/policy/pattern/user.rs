//! Patterns for users. A pattern such as `CN=camera*` also matches one attribute of a certificate's
//! subject, wherever it stands.

use super::{Glob, Pattern, PatternMap};

/// Values for many patterns for users.
#[derive(Debug)]
pub(crate) struct UserMap<V> {
    names: PatternMap<Glob, V>,
    /// The patterns that begin with the type of an attribute.
    attributes: PatternMap<Glob, V>,
}

impl<V: Copy> UserMap<V> {
    pub(crate) fn insert(&mut self, pattern: Glob, value: V) {
        match is_attribute(pattern.text()) {
            true => self.attributes.insert(pattern, value),
            false => self.names.insert(pattern, value),
        }
    }

    /// Calls `found` at least once with the value of each pattern that matches a user.
    pub(crate) fn find(&self, user: &str, mut found: impl FnMut(V)) {
        self.names.find(user.as_bytes(), &mut found);
        for name in [user].into_iter().chain(attributes(user)) {
            self.attributes.find(name.as_bytes(), &mut found);
        }
    }

    /// See [`PatternMap::cost`].
    pub(crate) fn cost(&self) -> usize {
        self.names.cost() + self.attributes.cost()
    }
}

impl<V> Default for UserMap<V> {
    fn default() -> Self {
        Self {
            names: PatternMap::default(),
            attributes: PatternMap::default(),
        }
    }
}

/// Whether one pattern matches a user.
pub(crate) fn matches_user(pattern: &Glob, user: &str) -> bool {
    let matches = |name: &str| pattern.matches(name.as_bytes());
    matches(user) || is_attribute(pattern.text()) && attributes(user).any(matches)
}

/// Whether a text begins with `TYPE=`.
pub fn is_attribute(text: &str) -> bool {
    let value = text.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '.');
    value.starts_with('=') && value.len() < text.len()
}

/// The attributes of a subject. A backslash escapes a separator within a value (RFC 4514 §2.4).
fn attributes(user: &str) -> impl Iterator<Item = &str> {
    let mut is_escaped = false;
    let is_separator = move |c| {
        let separates = !is_escaped && matches!(c, ',' | '+');
        is_escaped = !is_escaped && c == '\\';
        separates
    };
    user.split(is_separator).take(if is_attribute(user) {
        MAX_ATTRIBUTES
    } else {
        0
    })
}

/// Limits the lookups that a client can cause with its name.
const MAX_ATTRIBUTES: usize = 64;
