//! A state folder that has room for the records, but not for two files of them.

use std::process::Command;
use std::time::Duration;

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{Conversation, FakeBroker, Sidecar, program, wait_within};

#[test]
fn the_journal_goes_on_after_a_flood() {
    let (broker, folder) = (FakeBroker::start(), tempfile::tempdir().unwrap());
    let mut command = Command::new("unshare");
    let script = "mount -t tmpfs -o size=4m none \"$0\" && exec \"$@\"";
    command.args(["--mount", "sh", "-c", script]);
    command.arg(folder.path()).arg(program().get_program());
    let flags = [
        format!("--upstream={}", broker.address),
        format!("--state-dir={}", folder.path().display()),
        "--max-message-size=100".to_owned(),
    ];
    let sidecar = Sidecar::start_by(command, &flags.each_ref().map(String::as_str));
    let (id, folder) = (sidecar.id(), folder.path().display());
    let file = format!("/proc/{id}/root{folder}/refusals.jsonl");
    let node = Conversation { sidecar, broker };

    // Each user stays below the size of a flood, so only the volume can keep its records from the file.
    for round in 0..16 {
        let users = (0..5).map(|it| format!("user-{round}-{it}"));
        let _connections = Vec::from_iter(users.map(|user| {
            let connect = Connect {
                user: Some(&user),
                ..Connect::new(Version::V5, "c")
            };
            let (mut client, broker) = node.client_with(&connect);
            let topics = (0..200).map(|it| format!("{user}/{it}"));
            let all = topics.flat_map(|topic| sized_publish(Version::V5, 0, &topic, 200));
            client.send(Vec::from_iter(all));
            (client, broker)
        }));

        let last = format!("user-{round}-4/199");
        let saved = || {
            std::fs::read_to_string(&file)
                .ok()
                .filter(|it| it.contains(&last))
        };
        wait_within(Duration::from_secs(30), &last, saved);
    }
}
