//! The system calls for a message, counted by strace.
//!
//! The program runs twice, the second time with more messages. The difference is the cost of these
//! messages, without start, handshake and shutdown.

use std::process::Command;

use crate::support::mqtt::{Version, sized_publish};
use crate::support::{Conversation, FakeBroker, Sidecar, pass, program, wait_for};

#[test]
fn a_qos_1_round_trip_takes_six_system_calls() {
    // Each direction waits, reads and writes. A turn in which nothing was ready after all is rare.
    let publish = sized_publish(Version::V5, 1, "t", 1_024);
    let each = calls_each([1_000, 4_000], &publish, &[0x40, 2, 0, 7]);
    assert!(
        (4.0..=6.1).contains(&each),
        "{each:.3} calls for a round trip"
    );
}

#[test]
fn a_mebibyte_takes_few_system_calls() {
    // The loopback interface needs 8 calls at best. A socket that accepts less needs more.
    let publish = sized_publish(Version::V5, 0, "t", 1 << 20);
    let each = calls_each([10, 110], &publish, &[]);
    assert!((4.0..=40.0).contains(&each), "{each:.3} calls for a MiB");
}

/// The system calls for each message and its answer.
fn calls_each([few, many]: [u32; 2], message: &[u8], answer: &[u8]) -> f64 {
    let more = calls(many, message, answer) - calls(few, message, answer);
    more / f64::from(many - few)
}

/// The system calls of a sizegate that forwards this number of messages and answers.
fn calls(count: u32, message: &[u8], answer: &[u8]) -> f64 {
    let folder = tempfile::tempdir().unwrap();
    let summary = folder.path().join("summary");
    let mut strace = Command::new("strace");
    // The tracer is a grandchild, so signals reach sizegate.
    strace.args(["-D", "-f", "-c", "-o", summary.to_str().unwrap()]);
    strace.arg(program().get_program());
    let broker = FakeBroker::start();
    let upstream = broker.address.to_string();
    let flags = [
        "--upstream",
        &upstream,
        "--admin",
        "off",
        "--drain-timeout",
        "0s",
    ];
    let limits = [
        "--max-message-size",
        "2Mi",
        "--max-receive-size",
        "2Mi",
        "--no-advertise",
    ];
    let sidecar = Sidecar::start_by(strace, &[&flags[..], &limits].concat());
    let mut conversation = Conversation { sidecar, broker };
    let (mut client, mut broker) = conversation.client(Version::V5, "c");
    for _ in 0..count {
        pass(&mut client, &mut broker, message, "the message");
        broker.send(answer);
        client.expect(answer, "its answer");
    }
    drop((client, broker));
    conversation.sidecar.signal("TERM");
    assert!(conversation.sidecar.wait().success());
    // The last line is the sum: `100.00  0.000100  2  40  4 total`.
    wait_for("the summary of strace", || {
        let text = std::fs::read_to_string(&summary).ok()?;
        let line = text
            .lines()
            .find(|line| line.ends_with(" total"))?
            .to_owned();
        line.split_whitespace().nth(3)?.parse().ok()
    })
}
