//! The lines with which the guide stops a client.

use std::fs;

use crate::support::program;

#[test]
fn each_cure_of_the_guide_is_a_valid_line_of_the_limits_file() {
    let page = include_str!("../../docs/guide/stop-a-client.md");
    let (_, section) = page.split_once("## Choose the cure\n").unwrap();
    let (section, _) = section.split_once("\n## ").unwrap();
    let cures = Vec::from_iter(section.split('`').filter(|code| code.starts_with("--")));
    assert!(!cures.is_empty());

    let file = tempfile::NamedTempFile::new().unwrap();
    for cure in cures {
        fs::write(&file, cure).unwrap();
        let mut check = program();
        check.args(["--check", "--limits-file"]).arg(file.path());
        let output = check.output().unwrap();
        assert!(output.status.success(), "{cure}: {output:?}");
    }
}
