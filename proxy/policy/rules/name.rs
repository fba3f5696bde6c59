//! How a limit, a quota or a denial names its rule.
//!
//! A [`RuleLabel`] is made while a rule is parsed, and outlives its policy in notes and reports. It keeps the parts of its
//! rule, so its text need not be split again. Only a snapshot and a report in JSON hold the bare text, which
//! [`RuleLabel::of_stored`] reads.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, Range};
use std::sync::Arc;

use super::limit_spec::selectors;
use super::rule::{Selector, address_of};

/// The text of a rule as it was typed, and what that text means. Labels are compared by their text. A clone is cheap.
#[derive(Clone)]
pub struct RuleLabel(Arc<Label>);

#[derive(Clone)]
struct Label {
    /// `FLAG SELECTORS=VALUE`, in which the selectors or the value may be missing.
    text: Box<str>,
    flag_len: usize,
    /// The range of the selectors in the text.
    typed: Option<Range<usize>>,
    value_start: Option<usize>,
    selectors: Box<[Selector]>,
}

impl RuleLabel {
    /// The label of a rule. `typed` is the text of its `selectors`, which run from the highest rank to the lowest.
    ///
    /// A default such as `--rate 5msg/s` has no selectors, and a denial has no value.
    pub fn new(
        flag: &str,
        typed: Option<&str>,
        value: Option<&str>,
        selectors: Vec<Selector>,
    ) -> Self {
        let text = match (typed, value) {
            (Some(typed), Some(value)) => format!("{flag} {typed}={value}"),
            (Some(only), None) | (None, Some(only)) => format!("{flag} {only}"),
            (None, None) => flag.to_owned(),
        };
        let start = flag.len() + " ".len();
        Self(Arc::new(Label {
            flag_len: flag.len(),
            typed: typed.map(|typed| start..start + typed.len()),
            value_start: value.map(|value| text.len() - value.len()),
            text: text.into(),
            selectors: selectors.into(),
        }))
    }

    /// Reads the text of a label.
    pub fn of_stored(text: &str) -> Self {
        let Some((flag, rest)) = text.split_once(' ').filter(|_| text.starts_with("--")) else {
            return text.into();
        };
        let (typed, value) = match rest.rsplit_once('=') {
            // A denial has no value, so an equals sign belongs to the subject of a certificate.
            _ if flag == Self::DENY => (Some(rest), None),
            Some((typed, value)) => (Some(typed), Some(value)),
            None => (None, Some(rest)),
        };
        let selectors = typed.and_then(|typed| selectors(typed).ok());
        Self::new(flag, typed, value, selectors.unwrap_or_default())
    }

    /// This label with other selectors, which its text does not show.
    pub(super) fn with_selectors(mut self, selectors: Vec<Selector>) -> Self {
        Arc::make_mut(&mut self.0).selectors = selectors.into();
        self
    }

    /// This label with another text for its selectors.
    pub fn retyped(&self, retype: impl FnOnce(&str) -> String) -> Self {
        match self.typed().map(retype) {
            Some(typed) if Some(&*typed) != self.typed() => {
                let selectors = self.selectors().to_vec();
                Self::new(self.flag(), Some(&typed), self.value(), selectors)
            }
            _ => self.clone(),
        }
    }

    /// What the rule keeps when its size changes.
    pub fn name(&self) -> RuleName<'_> {
        match (self.flag(), self.typed()) {
            (flag, Some(selectors)) => RuleName::Rule { flag, selectors },
            ("--max-message-size" | "--max-receive-size", None) => RuleName::Default(self),
            (_, None) => RuleName::Other(self),
        }
    }

    /// Its flag. A limit that no flag has set has only its text.
    pub fn flag(&self) -> &str {
        self.split_at(self.0.flag_len).0
    }

    /// Its selectors as they were typed.
    pub fn typed(&self) -> Option<&str> {
        self.get(self.0.typed.clone()?)
    }

    /// Its size, rate, number or mode as it was typed.
    pub fn value(&self) -> Option<&str> {
        self.get(self.0.value_start?..)
    }

    /// Its text behind the flag.
    pub fn argument(&self) -> Option<&str> {
        self.get(self.0.flag_len + " ".len()..)
    }

    /// Its selectors, from the highest rank to the lowest.
    pub fn selectors(&self) -> &[Selector] {
        &self.0.selectors
    }

    /// The rank of its highest selector; 0 without one.
    pub fn rank(&self) -> u8 {
        self.selectors().first().map_or(0, Selector::rank)
    }

    /// Whether it applies only to some addresses.
    pub fn has_address(&self) -> bool {
        address_of(self.selectors()).is_some()
    }

    /// Whether it is the default size of a direction.
    pub fn is_default_size(&self) -> bool {
        matches!(self.name(), RuleName::Default(_))
    }

    /// Whether it keeps clients out.
    pub fn is_denial(&self) -> bool {
        self.flag() == Self::DENY
    }

    const DENY: &str = "--deny";
}

/// A label without selectors, such as the flag of a default.
impl From<&str> for RuleLabel {
    fn from(text: &str) -> Self {
        Self::new(text, None, None, Vec::new())
    }
}

impl From<String> for RuleLabel {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl Default for RuleLabel {
    fn default() -> Self {
        "".into()
    }
}

impl PartialEq for RuleLabel {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || **self == **other
    }
}

impl Eq for RuleLabel {}

impl PartialOrd for RuleLabel {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for RuleLabel {
    fn cmp(&self, other: &Self) -> Ordering {
        (**self).cmp(&**other)
    }
}

impl Hash for RuleLabel {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}

impl Borrow<str> for RuleLabel {
    fn borrow(&self) -> &str {
        self
    }
}

#[cfg(feature = "serde")]
impl serde::Serialize for RuleLabel {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self)
    }
}

#[cfg(feature = "serde")]
impl<'de> serde::Deserialize<'de> for RuleLabel {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|text| Self::of_stored(&text))
    }
}

impl Deref for RuleLabel {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0.text
    }
}

impl fmt::Display for RuleLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&**self, f)
    }
}

impl fmt::Debug for RuleLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}

/// A rule without its value: `--limit user:cam` of `--limit user:cam=8Mi`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RuleName<'a> {
    /// The default size of a direction, by its flag.
    Default(&'a str),
    /// A rule with selectors.
    Rule {
        /// Its flag.
        flag: &'a str,
        /// Its selectors as they were typed.
        selectors: &'a str,
    },
    /// Anything else, such as a default rate, or the maximum that a receiver has announced.
    Other(&'a str),
}

impl fmt::Display for RuleName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default(text) | Self::Other(text) => f.write_str(text),
            Self::Rule { flag, selectors } => write!(f, "{flag} {selectors}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{clients_spec, limit_spec};

    fn parts(label: &RuleLabel) -> (&str, Option<&str>, Option<&str>, &[Selector]) {
        (
            label.flag(),
            label.typed(),
            label.value(),
            label.selectors(),
        )
    }

    #[test]
    fn a_stored_label_has_the_parts_that_the_parser_has_found() {
        let size = limit_spec("--limit", "user:CN=a address:b,peer :10.0.0.1=1Mi").unwrap();
        let size = &size.limit().rule;
        let typed = "user:CN=a address:b,peer :10.0.0.1";
        assert_eq!((size.typed(), size.value()), (Some(typed), Some("1Mi")));
        assert_eq!((size.rank(), size.has_address()), (6, false));

        let denial = clients_spec("--deny", "user:CN=a").unwrap();
        let default_rate = RuleLabel::new("--rate", None, Some("5msg/s"), Vec::new());
        let others = ["--max-message-size", "the maximum of a receiver"].map(RuleLabel::from);
        for label in [size, &denial, &default_rate].into_iter().chain(&others) {
            assert_eq!(parts(&RuleLabel::of_stored(label)), parts(label));
        }
    }
}
