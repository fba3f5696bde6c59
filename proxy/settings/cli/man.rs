//! The man page, created from the same list of flags as the help text.

use super::definitions::flags;
use super::help::{ABOUT, INTRODUCTION, NOTES, USAGE};

/// The man page, for `man -l` or a folder `man1`.
pub(super) fn man() -> String {
    let usage = USAGE.trim_start_matches("Usage: ");
    let mut page = vec![
        format!(
            ".TH SIZEGATE 1 \"\" \"sizegate {}\"",
            env!("CARGO_PKG_VERSION")
        ),
        ".SH NAME".to_owned(),
        format!("sizegate \\- {}", roff(ABOUT.trim_end_matches('.'))),
        ".SH SYNOPSIS".to_owned(),
        roff(usage),
    ];

    for (heading, lines) in INTRODUCTION {
        // Between .nf and .fi, roff keeps the lines as they are.
        page.push(format!(".SH {}\n.nf", heading.to_uppercase()));
        page.extend(lines.lines().map(roff));
        page.push(".fi".to_owned());
    }

    let mut topic = "";
    for flag in flags() {
        if flag.topic != topic {
            topic = flag.topic;
            page.push(format!(".SH {}", topic.to_uppercase()));
        }

        page.push(".TP".to_owned());
        page.push(match flag.value {
            Some(value) => format!("\\fB{}\\fR \\fI{}\\fR", roff(flag.name), roff(value)),
            None => format!("\\fB{}\\fR", roff(flag.name)),
        });
        page.push(roff(flag.meaning));
        page.extend(
            flag.default
                .map(|value| format!("[default: {}]", roff(value))),
        );
    }

    page.push(".SH NOTES".to_owned());
    page.extend(NOTES.lines().map(|line| match line {
        "" => ".PP".to_owned(),
        line => roff(line),
    }));
    page.join("\n")
}

/// A text for roff, in which a minus sign, a backslash and a dot at the beginning have a meaning.
fn roff(text: &str) -> String {
    let text = text.replace('\\', "\\e").replace('-', "\\-");
    if text.starts_with(['.', '\'']) {
        format!("\\&{text}")
    } else {
        text
    }
}
