//! Words with marks and links. The page draws these, and a terminal prints only the words.

use std::fmt;
use std::ops::Add;
use std::time::{Duration, UNIX_EPOCH};

use serde::Serialize;

use super::text::{AFTER_USER, time_of_day};

#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Words"))]
pub(crate) struct Text(Vec<Run>);

#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(untagged)]
pub(crate) enum Run {
    Plain(String),
    Marked {
        mark: Emphasis,
        text: Text,
    },
    /// Its title appears under the pointer.
    Titled {
        title: String,
        text: Text,
    },
    /// A name, or a user and a client id. It may open its details.
    Name {
        parts: Vec<String>,
        opens: Option<Box<Named>>,
    },
    /// A link that sets one field of the page's URL.
    Choice {
        field: &'static str,
        value: &'static str,
        text: Text,
    },
    /// Words that the reader can open for further lines.
    Fold {
        text: Text,
        lines: Vec<Text>,
    },
    /// A bar without words.
    Meter {
        percent: u64,
        colour: &'static str,
    },
    /// A day and a time, in seconds since 1970. Only the browser knows the reader's time zone.
    Moment {
        moment: u64,
    },
    /// An hour and a minute, in seconds since 1970.
    Minute {
        minute: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub(crate) enum Emphasis {
    Quiet,
    Good,
    Warning,
    Alarm,
    Strong,
    Code,
    /// Never broken into lines.
    Short,
    /// On a line of its own.
    Line,
}

/// The row whose details a name opens, with the fields of the page's URL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Named {
    pub(crate) details: RowKind,
    pub(crate) name: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) vhost: String,
    /// Two clients can have one name, such as `b c` of the user `a`, and `c` of the user `a b`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) user: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) id: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub(crate) enum RowKind {
    User,
    Client,
    Address,
    Rule,
}

impl Text {
    pub(crate) fn of(words: impl Into<Self>) -> Self {
        words.into()
    }

    /// The items that are not empty, with a separator between them.
    pub(crate) fn joined(items: impl IntoIterator<Item: Into<Self>>, separator: &str) -> Self {
        let items = items.into_iter().map(Self::of).filter(|it| !it.is_empty());
        let all = items.reduce(|all, item| all + separator + item);
        all.unwrap_or_default()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn marked(self, mark: Emphasis) -> Self {
        match self.is_empty() {
            true => self,
            false => Run::Marked { mark, text: self }.into(),
        }
    }

    /// These words as a link that sets a field of the page's URL.
    pub(crate) fn choosing(self, field: &'static str, value: &'static str) -> Self {
        let text = self;
        Run::Choice { field, value, text }.into()
    }
}

pub(crate) fn quiet(words: impl Into<Text>) -> Text {
    words.into().marked(Emphasis::Quiet)
}

/// Bold words in a colour.
pub(crate) fn strong(colour: Emphasis, words: impl Into<Text>) -> Text {
    words.into().marked(colour).marked(Emphasis::Strong)
}

impl RowKind {
    pub(crate) const ALL: [Self; 4] = [Self::User, Self::Client, Self::Address, Self::Rule];

    /// As in the page's URL.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Client => "client",
            Self::Address => "address",
            Self::Rule => "rule",
        }
    }

    /// The row of a user, an address or a rule.
    pub(crate) fn named(self, name: &str) -> Named {
        Named {
            details: self,
            name: name.to_owned(),
            vhost: String::new(),
            user: String::new(),
            id: String::new(),
        }
    }

    /// The name of a user, an address or a rule, which opens its details.
    pub(crate) fn link(self, name: &str) -> Text {
        let (parts, opens) = (vec![name.to_owned()], Some(self.named(name).into()));
        Run::Name { parts, opens }.into()
    }
}

impl<T: Into<Self>> Add<T> for Text {
    type Output = Self;

    fn add(mut self, more: T) -> Self {
        let more = more.into();
        if self.is_empty() {
            return more;
        }

        for run in more.0 {
            match (self.0.last_mut(), run) {
                (Some(Run::Plain(last)), Run::Plain(words)) => last.push_str(&words),
                (_, run) => self.0.push(run),
            }
        }
        self
    }
}

impl From<Run> for Text {
    fn from(run: Run) -> Self {
        Self(vec![run])
    }
}

impl From<String> for Text {
    fn from(words: String) -> Self {
        match words.is_empty() {
            true => Self::default(),
            false => Run::Plain(words).into(),
        }
    }
}

impl From<&str> for Text {
    fn from(words: &str) -> Self {
        words.to_owned().into()
    }
}

impl From<&String> for Text {
    fn from(words: &String) -> Self {
        words.clone().into()
    }
}

impl<T: Into<Self>> From<Option<T>> for Text {
    fn from(words: Option<T>) -> Self {
        words.map(Into::into).unwrap_or_default()
    }
}

/// The words for a terminal. Times are in UTC, as in the log.
impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|run| match run {
            Run::Plain(words) => f.write_str(words),
            Run::Marked { text, .. }
            | Run::Titled { text, .. }
            | Run::Choice { text, .. }
            | Run::Fold { text, .. } => text.fmt(f),
            Run::Name { parts, .. } => f.write_str(&parts.join(AFTER_USER)),
            Run::Meter { .. } => Ok(()),
            Run::Moment { moment } => {
                humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(*moment)).fmt(f)
            }
            Run::Minute { minute } => write!(f, "{} UTC", time_of_day(*minute)),
        })
    }
}
