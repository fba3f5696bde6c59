//! Patterns in which `*` matches any characters, or none.

use std::fmt;
use std::sync::Arc;

use super::masked::is_same_name;
use super::{Pattern, PatternError, Shape};

/// A name, or a pattern in which `*` matches any characters or none. No other character is special.
/// A name also matches its masked form, and the reverse.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Glob {
    /// The pattern as written; not empty.
    text: Arc<str>,
}

impl Glob {
    /// Parses a pattern.
    pub fn new(text: impl Into<Arc<str>>) -> Result<Self, PatternError> {
        let text = text.into();
        if text.is_empty() {
            return Err(PatternError::Empty);
        }
        Ok(Self { text })
    }

    /// Whether it matches a whole text.
    pub fn fits(&self, text: &str) -> bool {
        self.matches(text.as_bytes())
    }
}

impl fmt::Display for Glob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Pattern for Glob {
    fn text(&self) -> &str {
        &self.text
    }

    fn wildcard(&self) -> Option<usize> {
        self.text.find('*')
    }

    fn shape(&self) -> Shape {
        Shape::ends(&self.text)
    }

    fn matches(&self, name: &[u8]) -> bool {
        glob_matches(self.text.as_bytes(), name)
            || self.wildcard().is_none() && is_same_name(&self.text, name)
    }
}

pub(super) fn glob_matches(glob: &[u8], name: &[u8]) -> bool {
    let mut pieces = glob.split(|&byte| byte == b'*');
    let (Some(head), Some(tail)) = (pieces.next(), pieces.next_back()) else {
        return glob == name;
    };
    let inner = name.strip_circumfix(head, tail);
    // Take the first match of each piece, which leaves the longest rest for the following pieces.
    let mut pieces = pieces.filter(|piece| !piece.is_empty());
    inner.and_then(|it| pieces.try_fold(it, after)).is_some()
}

/// The rest of `name` after the first `piece`, which is not empty.
fn after<'a>(name: &'a [u8], piece: &[u8]) -> Option<&'a [u8]> {
    let at = name
        .windows(piece.len())
        .position(|window| window == piece)?;
    name.get(at + piece.len()..)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pattern::assert_matches;

    #[test]
    fn a_star_is_any_run_of_characters_also_none() {
        for (pattern, matching, others) in [
            ("*", "a/b.c", ""),
            ("a", "a", "A aa"),
            ("a*", "a a/b", "ba"),
            ("*a", "a ba", "ab"),
            ("a*a", "aa aba", "a"),
            ("ab*ba", "abba", "aba"),
            ("a*b*c", "abc a-b-b-c", "acb"),
            ("a*b*b*c", "abbc", "a-b-c"),
            ("*ab*ab*", "aabab", "aba"),
            ("sensors/#", "sensors/#", "sensors/a"),
            ("größe*", "größer", "groß"),
        ] {
            assert_matches(&Glob::new(pattern).unwrap(), matching, others);
        }
        assert!(Glob::new("*").unwrap().matches(b""));
    }
}
