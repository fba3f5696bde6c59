//! The completions, in a real shell.

use std::process::Command;

use crate::support::program;

#[test]
fn bash_completes_the_subcommands_and_their_own_flags() {
    for (words, offered) in [
        ("t", "top"),
        ("--lin", "--linger"),
        (
            "help ''",
            "top refusals suggest snapshot plan verify explain",
        ),
        ("top ''", "--help --once --json --filter --from"),
        ("suggest --m", "--merge"),
        ("explain --limits", "--limits-file"),
        ("--check t", ""),
        ("--check --js", ""),
        ("--on-oversize d", "detach"),
        ("--on-oversize = d", "detach"),
    ] {
        assert_eq!(completed_by_bash(words), offered, "{words}");
    }
}

/// What bash offers for the last of some words.
fn completed_by_bash(words: &str) -> String {
    let printed = program().args(["--completions", "bash"]).output().unwrap();
    let script = String::from_utf8(printed.stdout).unwrap();
    let ask = "COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _sizegate; echo -n \"${COMPREPLY[*]}\"";
    let script = format!("{script}\nCOMP_WORDS=(sizegate {words}); {ask}");
    let output = Command::new("bash").args(["-c", &script]).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}
