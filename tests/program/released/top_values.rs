//! The values by which released scripts select an entry of `top --json`.

use serde_json::{Map, Value};

use super::lines;
use crate::quotas::{messages, named, with_file};
use crate::support::{PROTOCOLS, greeting, message, program};

const RATE: &str = "--rate peer:127.0.0.1=1msg/1h";

#[test]
fn top_keeps_the_values_that_scripts_select() {
    for protocol in PROTOCOLS {
        let flags = ["--max-message-size=30000", "--connect-timeout=1s"];
        let (conversation, reload) = with_file("", &flags);
        let sidecar = &conversation.sidecar;
        let (mut sender, its_broker) = conversation.greeted(protocol);
        sender.send(message(protocol, 0, 40_000));
        sidecar.nth_line("message refused", 1);
        drop((sender, its_broker));

        // The broker leaves a delayed client, whose waiting messages are lost.
        reload(&conversation, RATE);
        let (mut client, mut broker) = conversation.greeted(protocol);
        client.send(messages(protocol, 0..3));
        broker.expect(messages(protocol, 0..1), "the burst");
        sidecar.nth_line("client delayed", 1);
        broker.reset();
        client.read_to_the_end();
        drop(client);
        sidecar.nth_line("connection ended while delayed", 1);

        // That client returns, and leaves with a debt, which holds its next login.
        let (mut client, mut broker) = conversation.greeted(protocol);
        client.send(messages(protocol, 0..3));
        sidecar.nth_line("client delayed", 2);
        client.end();
        broker.expect(messages(protocol, 0..3), "the backlog");
        let log_in = || match protocol {
            "mqtt" => {
                let mut same = conversation.connect();
                same.send(&greeting(protocol)[0].1);
                (same, None, Vec::new())
            }
            _ => named(&conversation, protocol),
        };
        let _held = log_in();
        sidecar.nth_line("held client closed", 1);

        reload(&conversation, &format!("{RATE}\n--deny peer:127.0.0.0/8"));
        let _denied = log_in();
        sidecar.nth_line("client denied", 1);

        let listen = sidecar.listen().to_string();
        let top = program().args(["top", "--json", &listen]).output().unwrap();
        let report: Value = serde_json::from_slice(&top.stdout).unwrap();
        for line in lines("top-values.txt") {
            expect_entry(&report, &line, protocol);
        }
    }
}

/// Fails unless an entry of the list at the start of a line has the values that follow.
fn expect_entry(report: &Value, line: &str, protocol: &str) {
    let (list, values) = line.split_once(' ').unwrap();
    let values: Map<String, Value> = serde_json::from_str(values).unwrap();
    let has_values = |entry: &Value| values.iter().all(|(key, it)| entry.get(key) == Some(it));
    let entries = &report[list];
    let is_found = entries.as_array().unwrap().iter().any(has_values);
    assert!(is_found, "{protocol}: {line}: {entries:#}");
}
