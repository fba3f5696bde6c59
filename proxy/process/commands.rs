//! Decides what a command line asks for: a subcommand, a check, or the proxy itself.

use std::ffi::OsString;
use std::io::{Write, stderr};

use argh::SubCommands;

use crate::services::memory::Container;
use crate::services::telemetry::MemoryLimit;
use crate::settings::cli::subcommands::{
    Command, SuggestArgs, parse, refuse_address_beside_snapshots,
};
use crate::settings::cli::{self, EarlyExit};
use crate::settings::config::{self, Config};
use crate::tools::{self, IDLE, live};

/// Carries out a command line, with the program's name first. Returns the configuration if the proxy is to run.
pub(crate) fn carry_out(argv: &[OsString]) -> Result<Option<Config>, EarlyExit> {
    let words: Vec<_> = argv.iter().skip(1).map(|it| it.to_string_lossy()).collect();
    let mut words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
    with_usual_command(&mut words);
    let is_command = |name: &str| Command::COMMANDS.iter().any(|it| it.name == name);

    let (name, words) = match words[..] {
        // `explain` takes the flags of the proxy, which argh does not know.
        ["explain", ..] => {
            let answer = tools::explain(argv.split_at(2).1)?;
            return Err(EarlyExit::done(printable(&answer)));
        }
        ["version"] => return configure(&["sizegate", "--version"].map(OsString::from)).map(Some),
        ["help", "explain"] => return Err(EarlyExit::done(tools::EXPLAIN_HELP)),
        ["help", name] if is_command(name) => (name, &["--help"][..]),
        [name, ref rest @ ..] if is_command(name) => (name, rest),
        ["help", word] | [word, ..] => match cli::unknown_command(word) {
            Some(fault) => return Err(EarlyExit::usage([fault])),
            None => return configure(argv).map(Some),
        },
        [] => return configure(argv).map(Some),
    };

    match parse(name, words)? {
        Command::Top(args) => tools::top::show(&args)?,
        Command::Refusals(args) => return Err(tools::refusals(&args)?),
        Command::Suggest(args) => suggest(&args)?,
        Command::Verify(args) => return Err(tools::verify(&args)?),
        Command::Plan(args) => return Err(tools::plan(&args)?),
        Command::Snapshot(args) => {
            let (json, warning) = live::ask_for_snapshot("snapshot", args.listen.as_deref())?;
            if let Some(warning) = warning {
                _ = writeln!(stderr(), "{warning}");
            }
            return Err(EarlyExit::done(json));
        }
    }
    Ok(None)
}

/// Writes the name of a command in lower case, also after `help`.
fn with_usual_command(words: &mut [&str]) {
    for word in words.iter_mut().take(2) {
        let commands = Command::COMMANDS.iter().map(|it| it.name);
        let mut names = commands.chain(["explain", "version", "help"]);
        if let Some(name) = names.find(|name| word.eq_ignore_ascii_case(name)) {
            *word = name;
        }
        if *word != "help" {
            break;
        }
    }
}

/// Prints the suggestion of a running sizegate or of snapshots, or the merge of several files.
fn suggest(args: &SuggestArgs) -> Result<(), EarlyExit> {
    refuse_address_beside_snapshots(args.listen.as_deref(), &args.from)?;
    let (file, remarks) = match (args.listen.as_deref(), &args.merge[..]) {
        (listen, []) => live::ask_for_suggestion(listen, &args.from, args.since)?,
        _ if args.since.is_some() => {
            return Err(EarlyExit::usage([
                "--merge reads limits files, which have no times; use --since with --from",
            ]));
        }
        _ if !args.from.is_empty() => {
            return Err(EarlyExit::usage([
                "use either --from for snapshots, or --merge for limits files",
            ]));
        }
        (None, files) => match tools::merge(files)? {
            Some(merged) => (merged.file, merged.remarks),
            None => (IDLE.to_owned(), vec![IDLE.to_owned()]),
        },
        (Some(word), _) => {
            return Err(EarlyExit::usage([format!(
                "{word:?}: write --merge before each file"
            )]));
        }
    };

    // The output is usually redirected, so its reader would miss these. They are comments, because a
    // terminal such as that of `docker exec -t` mixes both streams.
    for remark in remarks {
        _ = writeln!(stderr(), "{}", printable(&remark));
    }
    Err(EarlyExit::done(printable(file.trim_end())))
}

/// A text with rules, without the characters that move the cursor or reverse a line. Other invisible ones can be part of a name.
fn printable(text: &str) -> String {
    let reverses = |c| matches!(c, '\u{202A}'..='\u{202E}' | '\u{2066}'..='\u{2069}');
    text.replace(
        |c: char| c.is_control() && !"\n\t".contains(c) || reverses(c),
        "\u{FFFD}",
    )
}

fn configure(argv: &[OsString]) -> Result<Config, EarlyExit> {
    let (line, mut faults) = cli::read(argv.iter().skip(1).cloned());
    if !faults.is_empty() {
        // The flags that were understood may have problems too.
        let problems = config::value_problems(&line);
        faults.extend(problems.iter().map(ToString::to_string));
    } else if argv.contains(&"-h".into()) && !argv.contains(&"--help".into()) {
        return Err(EarlyExit::done(cli::help::summary()));
    }
    let line = cli::conclude(line, faults)?;
    let config = Config::new(&line)?;
    if !line.flags.check {
        return Ok(config);
    }
    let mut report = config.report();
    let cost = config::client_cost(&config.listeners);
    let limit = Container::find().map(|it| MemoryLimit::new(it, cost));
    if let Some(forecast) = limit.and_then(|it| it.forecast()) {
        report = format!("{report}\n\n{forecast}");
    }
    Err(EarlyExit::done(report))
}
