//! The commands of the guide that stops a client. They need grep, which the tests of the program do not have.

use std::fs;
use std::process::Command;

#[test]
fn the_recipe_that_stops_a_client_in_a_dry_run_enforces_no_untried_limit() {
    let page = include_str!("../../docs/guide/stop-a-client.md");
    let (_, section) = page.split_once("### During a dry run\n").unwrap();
    let (section, _) = section.split_once("\n## ").unwrap();
    let commands = section.lines().filter_map(|line| line.strip_prefix("    "));
    let script =
        Vec::from_iter(commands.filter(|command| !command.starts_with("sudo "))).join("\n");

    let settings = "--mqtt-vhost username\n--group shop/batch=loader\n--max-control-size 256Ki\n";
    let latin_1 = b"--mqtt-size payload # Z\xE4hler\n";
    let untried = "\u{FEFF}--max-message-size 1Mi\n--dry-run\n--max-receive-size=1Mi\n  --limit user:a=1Ki\n\
        --receive-limit user:a=1Ki\n--rate 1msg/s\n--connections 1\n--deny user:a\n";
    let folder = tempfile::tempdir().unwrap();
    let kept = [settings.as_bytes(), latin_1].concat();
    let trial = [untried.as_bytes(), &kept].concat();
    fs::write(folder.path().join("limits.trial"), trial).unwrap();

    for locale in ["C", "C.UTF-8"] {
        let mut shell = Command::new("sh");
        shell.args(["-ec", &script]).current_dir(&folder);
        assert!(shell.env("LC_ALL", locale).status().unwrap().success());
        let copy = fs::read(folder.path().join("limits.new")).unwrap();
        assert_eq!(copy, [&kept, &b"--deny client:meter7\n"[..]].concat());
    }
}
