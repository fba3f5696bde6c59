//! The paths of the programs that `tests/run tools` installs.

use std::path::Path;

/// The script that runs a class of `tests/clients/java`.
pub const JAVA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../clients/java/run");

/// A path from the environment, or the one that `tests/run` creates.
pub fn installed(variable: &str, default: &str) -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    let path = std::env::var(variable)
        .unwrap_or_else(|_| root.unwrap().join(default).display().to_string());
    let exists = Path::new(&path).exists();
    assert!(
        exists,
        "{path} is missing: run tests/run, or set {variable}"
    );
    path
}
