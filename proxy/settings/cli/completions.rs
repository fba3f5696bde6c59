//! The shell completions, created from the same list of flags as the help text.
//!
//! A subcommand is only valid as the first word. So each script looks at that word, and then offers either the
//! flags of this subcommand or those of the proxy.

use super::Shell;
use super::definitions::{Flag, flags};
use super::per_listener::PREFIX;
use super::subcommands::{Subcommand, subcommands};

/// The completions for a shell.
pub(super) fn completions(shell: Shell) -> String {
    let (flags, commands) = (flags(), subcommands());
    match shell {
        Shell::Bash => bash(&flags, &commands),
        Shell::Zsh => zsh(&flags, &commands),
        Shell::Fish => fish(&flags, &commands),
    }
}

fn bash(flags: &[Flag], commands: &[Subcommand]) -> String {
    let mut values = Vec::new();
    for flag in flags.iter().chain(commands.iter().flat_map(|it| &it.flags)) {
        let action = match Value::of(flag) {
            None => continue,
            // `-o default` completes file names, with the quoting that they need.
            Some(Value::File) => "compopt -o default; COMPREPLY=()".to_owned(),
            Some(Value::OneOf(words)) => {
                format!("COMPREPLY=($(compgen -W '{words}' -- \"$word\"))")
            }
        };
        let case = format!("        {}) {action}; return ;;\n", flag.name);
        if !values.contains(&case) {
            values.push(case);
        }
    }

    let flag_names = |flags: &[Flag]| Vec::from_iter(flags.iter().map(|it| it.name)).join(" ");
    let cases = commands.iter().map(|command| {
        format!(
            "        *:{}) offered='{}' ;;\n",
            command.name,
            flag_names(&command.flags)
        )
    });
    let values = values.concat();
    let cases = String::from_iter(cases);
    let flags = flag_names(flags);
    let commands = names(commands);

    format!(
        r#"_sizegate() {{
    local word=${{COMP_WORDS[COMP_CWORD]}} flag=${{COMP_WORDS[COMP_CWORD - 1]}} offered
    # bash splits --flag=value into three words.
    if [[ $word == = ]]; then word=; elif [[ $flag == = ]]; then flag=${{COMP_WORDS[COMP_CWORD - 2]}}; fi
    case $flag in
{values}    esac
    case $COMP_CWORD:${{COMP_WORDS[1]}} in
        1:*) offered='{commands} help {flags}' ;;
        2:help) offered='{commands}' ;;
        *:help) ;;
{cases}        *) offered='{flags}' ;;
    esac
    COMPREPLY=($(compgen -W "$offered" -- "$word"))
}}
complete -F _sizegate sizegate"#
    )
}

fn zsh(flags: &[Flag], commands: &[Subcommand]) -> String {
    let described =
        meanings(commands).map(|(name, meaning)| format!("    '{name}:{}'\n", zsh_quoted(meaning)));

    let cases = commands.iter().map(|command| {
        format!(
            "*:{})\n    shift words; (( CURRENT-- ))\n{} ;;\n",
            command.name,
            zsh_arguments(&command.flags)
        )
    });

    let described = String::from_iter(described);
    let cases = String::from_iter(cases);
    let flags = zsh_arguments(flags);
    let commands = names(commands);
    format!(
        "#compdef sizegate
local -a subcommands=(
{described})
case $CURRENT:$words[2] in
2:|2:[^-]*) _describe command subcommands ;;
3:help) compadd {commands} ;;
*:help) ;;
{cases}*)
{flags} ;;
esac"
    )
}

fn zsh_arguments(flags: &[Flag]) -> String {
    let lines = flags.iter().map(|flag| {
        let meaning = zsh_quoted(flag.meaning)
            .replace('[', "\\[")
            .replace(']', "\\]");
        let is_per_listener = flag.value.is_some_and(|form| form.starts_with(PREFIX));
        let repeats = if flag.repeats || is_per_listener {
            "*"
        } else {
            ""
        };

        let form = flag.value.unwrap_or_default().replace(':', "\\:");
        let (joins, value) = match Value::of(flag) {
            None => ("", String::new()),
            Some(Value::File) => ("=", format!(":{form}:_files")),
            Some(Value::OneOf(words)) => ("=", format!(":{form}:({words})")),
        };
        format!(
            " \\\n        '{repeats}{}{joins}[{meaning}]{value}'",
            flag.name
        )
    });

    // Without the pattern for other arguments, zsh offers no more flags after an address or a selector.
    format!("    _arguments '*:argument:()'{}", String::from_iter(lines))
}

/// A text for use between single quotation marks.
fn zsh_quoted(text: &str) -> String {
    text.replace('\'', "'\\''")
}

fn fish(flags: &[Flag], commands: &[Subcommand]) -> String {
    let names = names(commands);
    let mut lines = vec![
        "function __sizegate_runs".to_owned(),
        "    set -l words (commandline -opc)".to_owned(),
        "    contains -- \"$words[2]\" $argv".to_owned(),
        "end".to_owned(),
        "complete -c sizegate -f".to_owned(),
    ];

    let is_word = |number: usize| format!("test (count (commandline -opc)) = {number}");
    for (name, meaning) in meanings(commands) {
        let when = is_word(1);
        let meaning = fish_quoted(meaning);
        lines.push(format!(
            "complete -c sizegate -n '{when}' -a {name} -d '{meaning}'"
        ));
    }

    let when = is_word(2);
    lines.push(format!(
        "complete -c sizegate -n '__sizegate_runs help; and {when}' -a '{names}'"
    ));

    let when = format!("not __sizegate_runs {names} help");
    lines.extend(flags.iter().map(|flag| fish_flag(flag, &when)));
    for command in commands {
        let when = format!("__sizegate_runs {}", command.name);
        lines.extend(command.flags.iter().map(|flag| fish_flag(flag, &when)));
    }

    lines.join("\n")
}

fn fish_flag(flag: &Flag, when: &str) -> String {
    let value = match Value::of(flag) {
        None => String::new(),
        Some(Value::File) => " -r -F".to_owned(),
        Some(Value::OneOf(words)) => format!(" -x -a '{words}'"),
    };
    let (name, meaning) = (flag.name.trim_start_matches('-'), fish_quoted(flag.meaning));
    format!("complete -c sizegate -n '{when}' -l {name}{value} -d '{meaning}'")
}

/// A text for use between single quotation marks.
fn fish_quoted(text: &str) -> String {
    text.replace('\'', "\\'")
}

/// The name and the meaning of each subcommand, and of `help`.
fn meanings(commands: &[Subcommand]) -> impl Iterator<Item = (&str, &str)> {
    let own = commands.iter().map(|it| (it.name, it.meaning));
    own.chain([("help", HELP_MEANING)])
}

fn names(commands: &[Subcommand]) -> String {
    Vec::from_iter(commands.iter().map(|it| it.name)).join(" ")
}

/// What a shell can offer as the value of a flag.
enum Value {
    File,
    /// These words, separated by spaces. There are none for a size or an address.
    OneOf(String),
}

impl Value {
    /// None for a switch.
    fn of(flag: &Flag) -> Option<Self> {
        let form = flag
            .value?
            .trim_start_matches(PREFIX)
            .trim_start_matches("[SELECTORS=]");
        if form.ends_with("FILE") || form == "DIR" {
            return Some(Self::File);
        }
        // Forms such as `ADDR:PORT` are in upper case.
        let words = form
            .split('|')
            .filter(|word| !word.contains(char::is_uppercase));
        Some(Self::OneOf(Vec::from_iter(words).join(" ")))
    }
}

const HELP_MEANING: &str = "Print the flags of sizegate or of a subcommand.";
