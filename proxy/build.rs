//! Finds the commit for `--version`.
//!
//! A build without a repository, such as that of the image, can set `SIZEGATE_COMMIT`. Only release builds ask git,
//! so that a commit does not make developers compile again.

use std::env::var;
use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=SIZEGATE_COMMIT");
    let given = var("SIZEGATE_COMMIT").ok().filter(|it| !it.is_empty());
    let commit = given.or_else(checked_out).map(|it| format!(" ({it})"));
    let [version, commit] = [var("CARGO_PKG_VERSION").ok(), commit].map(Option::unwrap_or_default);
    println!("cargo::rustc-env=SIZEGATE_VERSION={version}{commit}");
}

fn checked_out() -> Option<String> {
    // An unpacked crate may lie within another project's repository.
    if var("PROFILE").ok()? != "release" || !Path::new(".git").exists() {
        return None;
    }
    let log = git(&["rev-parse", "--git-path", "logs/HEAD"])?;
    for path in [&*log, "Cargo.lock", "certs", "parsers", "proxy"] {
        println!("cargo::rerun-if-changed={path}");
    }
    git(&["describe", "--always", "--dirty", "--exclude=*"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
