//! The commands of the quick starts print what the pages show.
//!
//! The folder `trials` has further commands and their output, in the same form.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use crate::support::{Running, SpringBoot, installed, program, python};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

#[test]
fn mosquitto() {
    follow(trial("Try it with mosquitto"), [1883, 11883]);
}

#[test]
fn the_example_of_the_readme_also_refuses_200_mb_and_needs_no_rule() {
    let readme = include_str!("../../README.md");
    let lines = readme.lines().filter_map(|line| line.strip_prefix("    "));
    let example = Vec::from_iter(
        lines
            .skip_while(|line| !line.starts_with("sizegate "))
            .take(5),
    );
    let commands = [
        "mosquitto -p 1884 &",
        &format!("{} &", example[0]),
        &example[1]["$ ".len()..],
    ];
    let commands = commands
        .map(|command| format!("```sh\n{command}\n```\n"))
        .concat();
    let page = format!("{commands}```text\n{}\n```", example[2..].join("\n"));
    assert!(page.contains("-c 1500000 "));
    // mosquitto 2.1 needs this setting.
    let broker = "echo max_packet_size 250000000 >FILE; mosquitto -c FILE -p";
    // The larger packet needs one more byte for its length.
    let larger = page
        .replace("1500019", "200000020")
        .replace("1500000", "200000000")
        .replace("mosquitto -p", broker);
    let without_rule = page.replace("--limit 'address:backup/#=8Mi'", "");
    assert!(without_rule != page);
    for page in [page, larger, without_rule] {
        follow(&page, [1884, 1883]);
    }
}

#[test]
fn rabbitmq() {
    follow(trial("Try it with RabbitMQ"), [5672, 5680]);
}

#[test]
fn spring() {
    let trial = include_str!("trials/spring.txt");
    check_library(trial);
    for version in SpringBoot::ALL {
        let folder = tempfile::tempdir().unwrap();
        symlink(version.libraries(), folder.path().join("lib")).unwrap();
        follow_in(folder.path(), trial, [5672, 5680]);
    }
}

#[test]
fn artemis() {
    let page = include_str!("../../docs/integrations/artemis.md");
    let trial = include_str!("trials/artemis.txt");
    check_library(trial);
    check_flags(page);

    // The tests have the broker without its scripts. This one starts it with the acceptors of the first XML block.
    let acceptors = blocks(page, "```xml\n").next().unwrap().lines();
    let urls = acceptors.map(|line| format!("'{}'", line.split(['>', '<']).nth(2).unwrap()));
    let urls = urls.collect::<Vec<_>>().join(" ");
    let folder = tempfile::tempdir().unwrap();
    let script = folder.path().join("bin/artemis");
    fs::create_dir(folder.path().join("bin")).unwrap();
    let text = format!("#!/bin/sh\nexec '{ROOT}/tests/clients/java/run' Artemis . '' {urls}\n");
    fs::write(&script, text).unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    follow_in(folder.path(), &[page, trial].concat(), [5673, 5672]);
}

/// The section with this heading on the guide's first page.
fn trial(heading: &str) -> &'static str {
    let page = include_str!("../../docs/guide/get-started.md");
    let mut sections = page.split("\n## ");
    sections.find(|it| it.starts_with(heading)).unwrap()
}

/// The trial's library must be the installed one.
fn check_library(trial: &str) {
    let (_, dependency) = trial.split_once("<dependency>").unwrap();
    let (dependency, _) = dependency.split_once("</dependency>").unwrap();
    let installed = include_str!("../clients/java/pom.xml");
    assert!(installed.contains(dependency), "{dependency}");
}

/// `--check` must accept the command lines that are not run.
fn check_flags(page: &str) {
    let indented = page.lines().filter(|line| line.starts_with("    "));
    let commands = indented.filter_map(|line| line.trim().strip_prefix("sizegate "));
    let commands: Vec<_> = commands.collect();
    assert!(!commands.is_empty());
    for flags in commands {
        let output = program().arg("--check").args(flags.split(' ')).output();
        let output = output.unwrap();
        assert!(output.status.success(), "{flags}: {output:?}");
    }
}

fn follow(page: &str, ports: [u16; 2]) {
    follow_in(tempfile::tempdir().unwrap().path(), page, ports);
}

/// Runs the `sh` blocks, of which the first two open these ports. The output must contain each line of
/// the `text` blocks, where `...` stands for any text.
fn follow_in(folder: &Path, page: &str, ports: [u16; 2]) {
    let mut script = "ip link set lo up\n".to_owned();
    // Maven cannot reach its repository from here, so it provides the installed libraries, unless the test has chosen others.
    script +=
        &format!("mvn() {{ [ -e lib ] || ln -s '{ROOT}/target/test-java/libraries' lib; }}\n");
    let mut ports = ports.into_iter();
    for block in blocks(page, "```sh\n") {
        script += block;
        if let Some(port) = ports.next() {
            script +=
                &format!("until ss -ltn | grep -q ':{port} '; do kill -0 $!; sleep 0.1; done\n");
        }
    }
    // sizegate writes the rest of its log when it ends.
    script += "kill $!; wait $!";

    // The namespaces keep the fixed ports private, and end all programs with the shell.
    let mut shell = Command::new("unshare");
    shell.args(["--net", "--pid", "--kill-child", "bash", "-ec", &script]);
    shell
        .current_dir(folder)
        .env("HOME", folder)
        .env("PATH", path());
    // The Java programs run for seconds, so a fast start matters most.
    shell.env("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1");
    shell.env("RABBITMQ_NODENAME", "rabbit@localhost");
    for name in ["MNESIA_BASE", "LOG_BASE", "ENABLED_PLUGINS_FILE"] {
        shell.env(format!("RABBITMQ_{name}"), folder.join(name));
    }
    let output = Running::start_by(shell).finish();
    let printed = output.lines.join("\n") + "\n" + &output.errors;
    assert_eq!(output.code, Some(0), "{printed}");
    // A line that the page shows twice must be printed twice.
    let mut unmatched: Vec<_> = printed.lines().collect();
    for shown in blocks(page, "```text\n").flat_map(str::lines) {
        let matches = |line: &&str| shown.split("...").all(|part| line.contains(part));
        let at = unmatched.iter().position(matches);
        unmatched.remove(at.unwrap_or_else(|| panic!("{shown}\n{printed}")));
    }
}

fn blocks<'a>(page: &'a str, fence: &'a str) -> impl Iterator<Item = &'a str> {
    assert!(page.contains(fence));
    page.split(fence)
        .skip(1)
        .map(|rest| rest.split_once("```").unwrap().0)
}

/// The PATH with sizegate, pika and RabbitMQ 4. `tests/steps/install` names the folder of its own sizegate.
fn path() -> String {
    let folder = |file: &str| Path::new(file).parent().unwrap().display().to_string();
    let sizegate = std::env::var("SIZEGATE_TEST_INSTALLED")
        .unwrap_or_else(|_| folder(env!("CARGO_BIN_EXE_sizegate")));
    let python = folder(&python());
    let rabbitmq = installed("SIZEGATE_TEST_CONDA", "target/test-conda");
    let inherited = std::env::var("PATH").unwrap();
    format!("{sizegate}:{python}:{rabbitmq}/bin:{inherited}:/usr/sbin:/sbin")
}
