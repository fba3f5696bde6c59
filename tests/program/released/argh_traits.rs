//! What a program gets that reaches `Args` through argh's traits.

use argh::{ArgsInfo, EarlyExit, FromArgs, TopLevelCommand};
use sizegate::cli::{self, Args};

/// Parses words with the bound and the call of `argh::from_env`.
fn parse<T: TopLevelCommand>(words: &[&str]) -> Result<T, EarlyExit> {
    T::from_args(&["sizegate"], words)
}

#[test]
fn from_args_accepts_all_flags_and_spellings() {
    let line = "--listen=:1 --tls-cert a --upstream=amqps://b --tcp-keepalive 5s --linger 1 m \
                --tls-reload-interval 7s";
    let args: Args = parse(&Vec::from_iter(line.split(' '))).unwrap();
    let tls: Args = parse(&["--listen", "tls://:1"]).unwrap();
    assert_eq!((args.listen, args.upstream_tls), (tls.listen, true));
    let seconds = [args.linger, args.reload_interval].map(|it| it.as_secs());
    assert_eq!(seconds, [60, 7]);
}

#[test]
fn from_args_returns_the_help_of_the_program() {
    let help = cli::parse(["sizegate", "--help"].map(Into::into).into_iter()).unwrap_err();
    for word in ["--help", "-h", "help"] {
        let exit = parse::<Args>(&[word]).unwrap_err();
        assert_eq!((&exit.output, exit.status), (&help.text, Ok(())));
    }
}

#[test]
fn from_args_reports_all_errors_without_a_password() {
    let url = "amqp://alice:hunter2@broker:x";
    let (joined, short) = (format!("--upstram={url}"), format!("-u{url}"));
    for words in [
        &["--upstream", url][..],
        &["--linger", url],
        &["--dry-run", url],
        &[&joined],
        &[&short],
    ] {
        let exit = parse::<Args>(&[words, &["--threads", "two"]].concat()).unwrap_err();
        assert_eq!((exit.status, exit.output.lines().count()), (Err(()), 2));
        assert!(!exit.output.contains("hunter2"), "{}", exit.output);
    }
}

#[test]
fn redact_arg_values_accepts_every_line_and_shows_no_value() {
    let redacted = |words| <Args as FromArgs>::redact_arg_values(&["sizegate"], words).unwrap();
    assert_eq!(
        redacted(&["--upstream", "amqp://alice:hunter2@broker", "--dry-run"]),
        ["sizegate", "--upstream", "--dry-run"]
    );
    assert_eq!(
        redacted(&["--upstream=amqp://alice:hunter2@broker"]),
        ["<<REDACTED>>"]
    );
}

#[test]
fn get_args_info_lists_the_flags_of_the_help() {
    let flags = <Args as ArgsInfo>::get_args_info().flags.iter();
    let listed = Vec::from_iter(flags.filter(|it| !it.hidden).map(|it| it.long));
    assert!(listed.contains(&"--tcp-keepalive"));
    assert_eq!(
        listed,
        Vec::from_iter(cli::flags().iter().map(|it| it.name))
    );
}
