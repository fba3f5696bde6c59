//! Decides what a command line asks for: a subcommand, a check, or the proxy itself.

use std::ffi::OsString;

use argh::{FromArgs, SubCommands};

use crate::cli::{self, Command, EarlyExit};
use crate::config::{self, Config};
use crate::memory::Container;
use crate::telemetry::MemoryLimit;

/// Carries out a command line, with the program's name first. Returns the configuration if the proxy is to run.
pub fn dispatch(argv: &[OsString]) -> Result<Option<Config>, EarlyExit> {
    let words: Vec<_> = argv.iter().skip(1).map(|it| it.to_string_lossy()).collect();
    let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
    let is_command = |name: &str| Command::COMMANDS.iter().any(|it| it.name == name);
    let (name, words) = match words[..] {
        // `explain` takes the flags of the proxy, which argh does not know.
        ["explain", ..] => return Err(EarlyExit::done(config::explain(argv.split_at(2).1)?)),
        ["help", "explain"] => return Err(EarlyExit::done(config::EXPLAIN_HELP)),
        ["help", name] if is_command(name) => (name, &["--help"][..]),
        [name, ref rest @ ..] if is_command(name) => (name, rest),
        _ => return configure(argv).map(Some),
    };
    // argh does not know --flag=value.
    let words = words
        .iter()
        .flat_map(|it| it.splitn(if it.starts_with("--merge=") { 2 } else { 1 }, '='));
    match Command::from_args(&["sizegate", name], &Vec::from_iter(words))
        .map_err(EarlyExit::of_argh)?
    {
        Command::Top(top) => top.run()?,
        Command::Suggest(suggest) => suggest.run()?,
    }
    Ok(None)
}

fn configure(argv: &[OsString]) -> Result<Config, EarlyExit> {
    let (line, mut faults) = cli::read(argv.iter().skip(1).cloned());
    if !faults.is_empty() {
        // The flags that were understood may have problems too.
        faults.extend(
            config::value_problems(&line)
                .iter()
                .map(ToString::to_string),
        );
    }
    let line = cli::conclude(line, faults)?;
    let config = Config::new(&line)?;
    if !line.args.check {
        return Ok(config);
    }
    let mut report = config.report();
    let limit = Container::find().map(|it| MemoryLimit::new(it, config.client_cost()));
    if let Some(forecast) = limit.and_then(|it| it.forecast()) {
        report = format!("{report}\n\n{forecast}");
    }
    Err(EarlyExit::done(report))
}
