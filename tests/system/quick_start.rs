//! The commands of the quick starts print what the pages show.

use std::path::Path;
use std::process::Command;

use crate::support::{Release, Running, python};

#[test]
fn mosquitto() {
    follow(
        include_str!("../../docs/quick-start-mosquitto.md"),
        [1883, 11883],
    );
}

#[test]
fn rabbitmq() {
    follow(
        include_str!("../../docs/quick-start-rabbitmq.md"),
        [5672, 5680],
    );
}

/// Runs the `sh` blocks, of which the first two open these ports. The output must contain each line of
/// the `text` blocks, where `...` stands for any text.
fn follow(page: &str, ports: [u16; 2]) {
    let mut script = "ip link set lo up\n".to_owned();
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

    let folder = tempfile::tempdir().unwrap();
    // The namespaces keep the fixed ports private, and end all programs with the shell.
    let mut shell = Command::new("unshare");
    shell.args(["--net", "--pid", "--kill-child", "bash", "-ec", &script]);
    shell
        .current_dir(&folder)
        .env("HOME", folder.path())
        .env("PATH", path());
    shell.env("RABBITMQ_NODENAME", "rabbit@localhost");
    for name in ["MNESIA_BASE", "LOG_BASE", "ENABLED_PLUGINS_FILE"] {
        shell.env(format!("RABBITMQ_{name}"), folder.path().join(name));
    }
    let output = Running::start_by(shell).finish();
    let printed = output.lines.join("\n") + "\n" + &output.errors;
    assert_eq!(output.code, Some(0), "{printed}");
    for shown in blocks(page, "```text\n").flat_map(str::lines) {
        let matches = |line: &str| shown.split("...").all(|part| line.contains(part));
        assert!(printed.lines().any(matches), "{shown}\n{printed}");
    }
}

fn blocks<'a>(page: &'a str, fence: &'a str) -> impl Iterator<Item = &'a str> {
    assert!(page.contains(fence));
    page.split(fence)
        .skip(1)
        .map(|rest| rest.split_once("```").unwrap().0)
}

/// The PATH with sizegate, pika and RabbitMQ 4. `tests/install` names the folder of its own sizegate.
fn path() -> String {
    let folder = |file: &str| Path::new(file).parent().unwrap().display().to_string();
    let sizegate = std::env::var("SIZEGATE_TEST_INSTALLED")
        .unwrap_or_else(|_| folder(env!("CARGO_BIN_EXE_sizegate")));
    let (python, rabbitmq) = (folder(&python()), Release::V4.prefix());
    format!("{sizegate}:{python}:{rabbitmq}/bin:/usr/sbin:/usr/bin:/sbin:/bin")
}
