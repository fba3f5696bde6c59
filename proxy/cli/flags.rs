//! The list of flags and the help text.

use std::sync::LazyLock;

use super::args::definitions;
use super::argv::TypedFlag;
use super::table::{Definition, FlagPlace};
use super::values;

/// The definition of a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flag {
    /// Its name with the dashes.
    pub name: &'static str,
    /// The form of its value; none for a switch.
    pub value: Option<&'static str>,
    /// Its heading in the help text.
    pub topic: &'static str,
    /// Its description.
    pub meaning: &'static str,
    /// Its default as it would be typed; none for a switch or a required flag.
    pub default: Option<&'static str>,
    /// Whether it may be repeated.
    pub repeats: bool,
}

impl Flag {
    /// The flag with a value. Sizes are written in bytes, and durations in their usual form.
    fn with(&self, value: Option<&str>) -> String {
        let Some(value) = value else {
            return self.name.to_owned();
        };
        let usual = match self.value {
            Some("SIZE") => values::size(value).map(|size| size.to_string()).ok(),
            Some("DURATION") => values::duration(value)
                // The parts are separated by spaces, which a shell would split.
                .map(|it| humantime::format_duration(it).to_string().replace(' ', ""))
                .ok(),
            _ => None,
        };
        format!("{} {}", self.name, usual.unwrap_or_else(|| quoted(value)))
    }
}

/// The flag for the help text, which has no field.
pub(super) const HELP: &str = "--help";

/// All flags, including deprecated ones.
pub(super) static DEFINITIONS: LazyLock<Vec<Definition>> = LazyLock::new(|| {
    let help = Definition {
        flag: Flag {
            name: HELP,
            value: None,
            topic: "operation",
            meaning: "print the flags and exit",
            default: None,
            repeats: false,
        },
        place: FlagPlace::CommandLine,
        set: |_, _| Ok(()),
    };
    // A new field would break programs that build or match `Args`, so these flags are only in `CommandLine::typed`.
    let on_oversize_for = Definition {
        flag: Flag {
            name: ON_OVERSIZE_FOR,
            value: Some("SELECTORS=MODE"),
            topic: "refusals",
            meaning: "the same for certain clients, such as user:celery=detach. Repeatable",
            default: None,
            repeats: true,
        },
        place: FlagPlace::LimitsFile,
        set: |_, value| values::text(value).map(drop),
    };
    let tcp_keepalive = Definition {
        flag: Flag {
            name: TCP_KEEPALIVE,
            value: Some("DURATION"),
            topic: "timeouts",
            meaning: "send a TCP keepalive probe to each client that has been idle for this time, so that load \
                      balancers keep its connection",
            default: None,
            repeats: false,
        },
        place: FlagPlace::CommandLine,
        set: |_, value| values::keepalive(value).map(drop),
    };
    let tls_client_auth = Definition {
        flag: Flag {
            name: TLS_CLIENT_AUTH,
            value: Some("required|optional"),
            topic: "TLS",
            meaning: "whether a listener with --tls-client-ca also admits clients without a certificate; a \
                      certificate that is presented must be valid",
            default: Some("required"),
            repeats: false,
        },
        place: FlagPlace::CommandLine,
        set: |_, value| values::tls_client_auth(value).map(drop),
    };
    let mut all = definitions();
    for (previous, definition) in [
        ("--on-oversize", on_oversize_for),
        ("--drain-timeout", tcp_keepalive),
        ("--tls-client-ca", tls_client_auth),
    ] {
        let previous = all.iter().position(|it| it.flag.name == previous);
        all.insert(previous.expect("a defined flag") + 1, definition);
    }
    all.push(help);
    all
});

pub(crate) const ON_OVERSIZE_FOR: &str = "--on-oversize-for";
pub(super) const TCP_KEEPALIVE: &str = "--tcp-keepalive";
pub(crate) const TLS_CLIENT_AUTH: &str = "--tls-client-auth";

pub(super) fn definition(name: &str) -> Option<&'static Definition> {
    DEFINITIONS.iter().find(|it| it.flag.name == name)
}

/// All flags of the help text, in its order.
pub fn flags() -> Vec<Flag> {
    let listed = DEFINITIONS
        .iter()
        .filter(|it| it.place != FlagPlace::Hidden);
    listed.map(|it| it.flag).collect()
}

/// Every setting as a flag for a shell: the typed ones, and the defaults of all others.
pub fn in_effect(typed: &[TypedFlag]) -> Vec<String> {
    let mut lines = Vec::new();
    for flag in flags() {
        let all = typed.iter().filter(|typed| typed.flag == flag.name);
        let all: Vec<_> = all.map(|typed| flag.with(typed.value.as_deref())).collect();
        let default = flag.default.filter(|_| all.is_empty());
        lines.extend(default.map(|value| flag.with(Some(value))));
        lines.extend(all);
    }
    lines
}

/// The typed flags, for a shell.
pub fn typed_flags(typed: &[TypedFlag]) -> Vec<String> {
    let all = flags();
    let flag = |typed: &TypedFlag| {
        let flag = all.iter().find(|flag| flag.name == typed.flag)?;
        Some(flag.with(typed.value.as_deref()))
    };
    typed.iter().filter_map(flag).collect()
}

/// A word, quoted for a shell if necessary.
fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || ":/@._,=+%[]-".contains(c);
    if word.chars().all(is_plain) && !word.is_empty() {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}

/// The help text, without the last line feed.
pub(super) fn help() -> String {
    let mut text = vec![USAGE.to_owned(), String::new(), ABOUT.to_owned()];
    let mut topic = "";
    for flag in flags() {
        if flag.topic != topic {
            topic = flag.topic;
            text.extend([String::new(), format!("{topic}:")]);
        }
        text.push(match flag.value {
            Some(value) => format!("  {} {value}", flag.name),
            None => format!("  {}", flag.name),
        });
        let default = flag.default.map(|value| format!("[default: {value}]"));
        let words = flag.meaning.split(' ').map(str::to_owned).chain(default);
        wrap(words, &mut text);
    }
    text.extend([String::new(), NOTES.to_owned()]);
    text.join("\n")
}

/// Wraps words to lines without breaking a word.
fn wrap(words: impl Iterator<Item = String>, lines: &mut Vec<String>) {
    let mut line = String::new();
    for word in words {
        if !line.is_empty() && INDENT.len() + line.len() + 1 + word.len() > WIDTH {
            lines.push(format!("{INDENT}{line}"));
            line.clear();
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(&word);
    }
    lines.push(format!("{INDENT}{line}"));
}

const INDENT: &str = "        ";
const WIDTH: usize = 80;

pub(super) const ABOUT: &str =
    "A transparent proxy that keeps oversized messages away from a broker.";

pub(super) const USAGE: &str =
    "Usage: sizegate --listen ADDR:PORT --upstream HOST:PORT [FLAG [VALUE]]...";

pub(super) const NOTES: &str = "\
sizegate top shows who sends what through a running sizegate; see
sizegate top --help.
sizegate suggest prints a limits file for the traffic seen so far, or merges
several; see sizegate suggest --help.
sizegate explain shows which rule applies to a message; see
sizegate explain --help.

A flag and its value may also be joined: --flag=value.
A SIZE is a number of bytes, with Ki, Mi and Gi for powers of 1024, k, M and G
for powers of 1000: 512B, 1.5MiB, 2MB.
A DURATION has a unit: 500ms, 10s, 2m, 1h.

Exit codes: 0 done; 1 failed, or connections were cut at the end; 64 the command
line is not understood; 78 the configuration can't be run.";
