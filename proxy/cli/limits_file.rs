//! The flags of a limits file (`--limits-file`).
//!
//! Each line is read like a command line, with the quotation marks and comments of a shell. What editors and
//! web pages do to such a line is undone first.

use std::ffi::OsString;

use certs::text::{clean, is_dash};

use super::argv::Splitter;
use super::derived::{check, holder, parse_alone};
use super::flags::{Holder, Scope, definition};
use super::{Args, CommandLine, TypedFlag, without_url_password};

/// Adds the valid flags of a limits file to a command line. Describes every error, with its line.
pub fn with_limits_file(line: &CommandLine, text: &str) -> (CommandLine, Vec<String>) {
    let (mut merged, mut splitter, mut all) = (line.clone(), Splitter::for_file(), Vec::new());
    for (number, text) in (1..).zip(clean(text).lines()) {
        let (flags, mut faults) = match shlex::split(&for_shell(text)) {
            Some(words) => splitter.split(words.into_iter().map(OsString::from)),
            None => (
                Vec::new(),
                vec![format!(
                    "{:?}: a quotation mark is not closed",
                    without_url_password(text)
                )],
            ),
        };
        if flags.len() > 1 {
            faults.push("there are several flags: use one line for each".to_owned());
        }
        for mut flag in flags {
            let name = flag.flag;
            let is_typed = || line.typed.iter().any(|typed| typed.flag == name);
            flag.line = Some(number);
            faults.extend(match definition(name).filter(|it| it.scope == Scope::LimitsFile) {
                None => Some(format!(
                    "{name} is not allowed here: use it on the command line, and only flags of the sections \
                     \"limits\" and \"refusals\" in this file"
                )),
                Some(known) if !known.flag.repeats && is_typed() => Some(format!(
                    "{name} is also on the command line: remove one of the two"
                )),
                Some(_) => add(&mut merged, flag).err(),
            });
        }
        all.extend(faults.iter().map(|fault| format!("line {number}: {fault}")));
    }
    (merged, all)
}

/// Adds a flag to a command line, or describes what is wrong with its value.
fn add(line: &mut CommandLine, typed: TypedFlag) -> Result<(), String> {
    match holder(&typed) {
        Holder::Args => take_field(&mut line.args, typed.flag, parse_alone(&typed)?),
        Holder::ExtraArgs | Holder::None => check(&typed)?,
    }
    line.typed.push(typed);
    Ok(())
}

/// Takes the field of one flag from `parsed`. argh can only fill a new struct, and parsing the command line again
/// would undo the changes that a program has made to `args`.
fn take_field(args: &mut Args, flag: &str, parsed: Args) {
    match flag {
        "--max-message-size" => args.max_message_size = parsed.max_message_size,
        "--max-receive-size" => args.max_receive_size = parsed.max_receive_size,
        "--limit" => args.limit.extend(parsed.limit),
        "--receive-limit" => args.receive_limit.extend(parsed.receive_limit),
        "--rate" => args.rate.extend(parsed.rate),
        "--connections" => args.connections.extend(parsed.connections),
        "--group" => args.group.extend(parsed.group),
        "--mqtt-vhost" => args.mqtt_vhost = parsed.mqtt_vhost,
        "--max-control-size" => args.max_control_size = parsed.max_control_size,
        "--mqtt-size" => args.mqtt_size = parsed.mqtt_size,
        "--on-oversize" => args.on_oversize = parsed.on_oversize,
        "--presettled" => args.presettled = parsed.presettled,
        "--dry-run" => args.dry_run = parsed.dry_run,
        "--no-advertise" => args.no_advertise = parsed.no_advertise,
        "--no-advertise-to" => args.no_advertise_to.extend(parsed.no_advertise_to),
        _ => unreachable!("{flag} is not a flag of the limits file"),
    }
}

/// A line with plain dashes, spaces and quotation marks around its value. Names within the value stay as they are.
fn for_shell(line: &str) -> String {
    let line = line.trim();
    // The line may come from a command that continued on the next one.
    let line = line.strip_suffix(" \\").unwrap_or(line);
    let is_gap = |c: char| c == '=' || c.is_whitespace();
    let (name, rest) = line.split_at(line.find(is_gap).unwrap_or(line.len()));
    let name = match name.trim_start_matches(is_dash) {
        bare if bare.len() < name.len() => format!("--{}", bare.replace(is_dash, "-")),
        _ if name.contains(['\'', '"']) => return line.to_owned(),
        _ => name.to_owned(),
    };
    let (gap, value) = match rest.trim_start().strip_prefix('=') {
        Some(value) => ('=', value.trim_start()),
        None => (' ', rest.trim_start()),
    };
    let value = match curly_quoted(value) {
        Some((value, rest)) => format!("'{}' {}", value.replace('\'', r"'\''"), rest.trim_start()),
        None => keep_backslashes(value),
    };
    format!("{name}{gap}{value}")
}

/// The text between typographic quotation marks at the beginning, and the text after them.
fn curly_quoted(text: &str) -> Option<(&str, &str)> {
    const MARKS: [char; 6] = ['‘', '’', '‚', '“', '”', '„'];
    let text = text.strip_prefix(MARKS)?;
    text.match_indices(MARKS).find_map(|(at, mark)| {
        let rest = text.get(at + mark.len()..)?;
        let is_last = rest.is_empty() || rest.trim_start().starts_with('#');
        text.get(..at).zip(is_last.then_some(rest))
    })
}

/// Protects the backslash in a name such as `CORP\bob`, which a shell would drop. Also lets a comment begin
/// after any kind of space.
fn keep_backslashes(value: &str) -> String {
    let (mut kept, mut quote) = (String::new(), None);
    let mut rest = value.chars();
    while let Some(c) = rest.next() {
        match (quote, c) {
            (None, '\\') if rest.as_str().starts_with(char::is_alphanumeric) => kept.push(c),
            (None | Some('"'), '\\') => {
                kept.push(c);
                kept.extend(rest.next());
                continue;
            }
            (None, '\'' | '"') => quote = Some(c),
            (None, _) if c.is_whitespace() && rest.as_str().starts_with('#') => {
                return kept.trim_end().to_owned();
            }
            (Some(open), _) if c == open => quote = None,
            _ => {}
        }
        kept.push(c);
    }
    kept
}
