//! A limits file that is being edited. All other lines and comments stay as their author wrote them.

use std::fmt;

use certs::text::clean;

use crate::cli::{self, TypedFlag};

/// A limits file without errors.
#[derive(Debug, Default)]
pub(crate) struct Draft {
    pub(super) lines: Vec<Line>,
    /// The comments after the last flag.
    pub(super) tail: Vec<String>,
}

/// A flag with the comments and empty lines above it.
#[derive(Clone, Debug, Default)]
pub(super) struct Line {
    pub(super) above: Vec<String>,
    pub(super) text: String,
    pub(super) flag: &'static str,
    pub(super) value: String,
}

impl Draft {
    pub(crate) fn read(text: &str) -> Self {
        let (line, _) = cli::with_limits_file(&cli::read(std::iter::empty()).0, text);
        let (mut draft, mut flags) = (Self::default(), line.typed.into_iter().peekable());
        for (number, text) in (1..).zip(clean(text).lines().map(str::to_owned)) {
            match flags.next_if(|it| it.line == Some(number)) {
                Some(TypedFlag { flag, value, .. }) => draft.lines.push(Line {
                    above: std::mem::take(&mut draft.tail),
                    text,
                    flag,
                    value: value.unwrap_or_default(),
                }),
                None => draft.tail.push(text),
            }
        }
        draft
    }

    /// The values of a flag.
    pub(crate) fn values(&self, flag: &str) -> impl Iterator<Item = &str> {
        self.lines
            .iter()
            .filter(move |it| it.flag == flag)
            .map(|it| &*it.value)
    }

    /// Sets the size of the rule with these selectors, or of the default if there are none.
    pub(crate) fn set(&mut self, selectors: &str, size: u64, evidence: Option<u64>) {
        let found = self
            .lines
            .iter()
            .position(|it| it.selectors() == Some(selectors));
        if found.is_none() {
            let mut above = std::mem::take(&mut self.tail);
            if above.last().is_none_or(|it| !it.is_empty()) {
                above.push(String::new());
            }
            self.lines.push(Line {
                above,
                ..Line::default()
            });
        }
        let at = found.unwrap_or(self.lines.len() - 1);
        let line = self.lines.get_mut(at).expect("found or added");
        line.resize(selectors, size);
        line.above
            .extend(evidence.map(|it| format!("{EVIDENCE}{it} bytes.")));
    }

    /// Removes the comments that contain a text.
    pub(crate) fn remove_comments(&mut self, mark: &str) {
        for comments in self
            .lines
            .iter_mut()
            .map(|it| &mut it.above)
            .chain([&mut self.tail])
        {
            comments.retain(|it| !it.contains(mark));
        }
    }
}

impl Line {
    /// The selectors of a limit for sending; empty for the default.
    pub(super) fn selectors(&self) -> Option<&str> {
        match self.flag {
            "--max-message-size" => Some(""),
            "--limit" => Some(self.value.rsplit_once('=')?.0),
            _ => None,
        }
    }

    /// Makes it a limit of this size, without the evidence for an earlier one.
    pub(super) fn resize(&mut self, selectors: &str, size: u64) {
        self.above
            .retain(|it| !it.starts_with(EVIDENCE) && !it.starts_with(EARLIER_EVIDENCE));
        let known = self.value.rsplit('=').next().and_then(|it| it.parse().ok());
        if known == Some(gate::policy::ByteSize(size)) {
            return;
        }
        let hashes = self.value.matches('#').count();
        let comment = self.text.splitn(hashes + 2, '#').nth(hashes + 1);
        let text =
            rule_line(selectors, size) + &comment.map(|it| format!("  #{it}")).unwrap_or_default();
        (self.text, self.value) = (text, format!("{selectors}={size}"));
        self.flag = if selectors.is_empty() {
            "--max-message-size"
        } else {
            "--limit"
        };
    }
}

impl fmt::Display for Draft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = self
            .lines
            .iter()
            .flat_map(|it| it.above.iter().chain([&it.text]));
        let lines = Vec::from_iter(lines.chain(&self.tail).map(String::as_str));
        f.write_str(lines.join("\n").trim_matches('\n'))
    }
}

/// The line for a rule, or for the default if there are no selectors.
pub(crate) fn rule_line(selectors: &str, size: u64) -> String {
    let size = if size == 0 {
        "0".to_owned()
    } else {
        size_text(size)
    };
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,=@".contains(c);
    match selectors {
        "" => format!("--max-message-size {size}"),
        _ if selectors.chars().all(is_plain) => format!("--limit {selectors}={size}"),
        _ => format!("--limit '{}={size}'", selectors.replace('\'', r"'\''")),
    }
}

/// A limit as it would be typed, without rounding.
pub(crate) fn size_text(size: u64) -> String {
    let mut units = [(30, "Gi"), (20, "Mi"), (10, "Ki")].into_iter();
    match units.find(|(bits, _)| size.trailing_zeros() >= *bits) {
        _ if size == 0 => "none".to_owned(),
        Some((bits, unit)) => format!("{}{unit}", size >> bits),
        None => size.to_string(),
    }
}

/// Marks a comment that the next suggestion replaces.
pub(crate) const REMARK: &str = "# suggest:";
/// The remark of a sizegate without traffic.
pub(crate) const IDLE: &str = "# suggest: No messages seen yet, so nothing is changed.";
const EVIDENCE: &str = "# Largest: ";
const EARLIER_EVIDENCE: &str = "# Largest message without an exception: ";
