//! The system calls for a message, counted by strace.
//!
//! The program runs twice, the second time with more messages. The difference is the cost of these
//! messages, without start, handshake and shutdown.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::process::Command;

use crate::support::From::{self, Broker, Client};
use crate::support::large_frames::{FRAME_MAX, greeted, large};
use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::network::{BROKER, isolated};
use crate::support::{
    Conversation, FakeBroker, PROTOCOLS, Peer, Sidecar, amqp091, pass, program, python, wait_for,
};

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

#[test]
fn a_paced_message_of_30_kb_takes_few_socket_calls_in_each_direction() {
    // A look for room, a peek, two splices, and a peek that finds nothing. The frame-end of AMQP 0-9-1 takes two more.
    for (protocol, sender, usual) in [
        ("mqtt", Broker, 5),
        ("mqtt", Client, 5),
        ("amqp10", Client, 5),
        ("amqp091", Client, 7),
    ] {
        let calls = paced_calls(protocol, sender);
        let each = calls.len() / PACED as usize;
        assert!(
            (3..=usual + 3).contains(&each),
            "{protocol}: {}",
            calls.join("\n")
        );
    }
}

#[test]
fn the_first_large_upload_of_a_connection_gets_large_batches_at_once() {
    let calls = trace(&["-C", "--trace=setsockopt"], |conversation| {
        let (mut client, mut broker) = conversation.client(Version::V5, "c");
        let publish = sized_publish(Version::V5, 0, "t", 1 << 20);
        pass(&mut client, &mut broker, &publish, "the message");
    });
    // The size is set for the first batch, and for the rest of the message. Doubling it would take seven steps.
    let sizes = calls.matches("TCP_NOTSENT_LOWAT").count();
    assert!((2..=4).contains(&sizes), "{calls}");
}

#[test]
fn a_connection_asks_the_kernel_only_for_what_it_needs() {
    let loopback = IpAddr::from([127, 0, 0, 1]);
    let everywhere = IpAddr::from([0, 0, 0, 0]);
    // A listener on all addresses asks which one was dialled. A remote client also needs its source address.
    for (listener, dialled, further) in [
        (loopback, loopback, &[][..]),
        (everywhere, loopback, &["getsockname"]),
        (everywhere, BROKER, &["getsockname", "setsockopt", "bind"]),
    ] {
        let mut expected = BTreeMap::from([
            ("accept4", 2),
            ("close", 2),
            ("connect", 1),
            ("epoll_ctl", 4),
            ("getsockopt", 1),
            ("sendto", 2),
            ("setsockopt", 4),
            ("shutdown", 1),
            ("socket", 1),
        ]);
        for call in further {
            *expected.entry(call).or_default() += 1;
        }

        isolated(|| {
            let [few, many] = [10, 110].map(|count| connection_calls(listener, dialled, count));
            let each = many.iter().map(|(call, count)| {
                let more = count.saturating_sub(few.get(call).copied().unwrap_or(0));
                (call.as_str(), (more + 50) / 100)
            });
            let each = BTreeMap::from_iter(each.filter(|(_, count)| *count > 0));
            assert_eq!(each, expected, "{dialled} at {listener}");
        });
    }
}

/// How often so many short connections make each call. The number of waits and reads depends on timing, and the other
/// calls that are left out belong to the log, the allocator, and the checks of a debug build.
fn connection_calls(listener: IpAddr, dialled: IpAddr, count: u32) -> BTreeMap<String, u32> {
    let set_range = |range| std::fs::write("/proc/sys/net/ipv4/ip_local_port_range", range);
    // Like the usual ports of brokers, this one is not ephemeral for sizegate.
    set_range("20000 20099").unwrap();
    let broker = FakeBroker::start();
    set_range("32768 60999").unwrap();

    let omitted = "--trace=!epoll_wait,epoll_pwait,recvfrom,write,futex,fcntl,%memory";
    let listen = format!("{listener}:0");
    let summary = trace_before(
        broker,
        &["-c", omitted],
        &["--listen", &listen],
        |conversation| {
            for _ in 0..count {
                let mut client =
                    Peer::connect((dialled, conversation.sidecar.listen().port()).into());
                let login = Connect::new(Version::V5, "c").with_keep_alive(60);
                client.send(&login);
                let mut broker = conversation.broker.accept();
                broker.expect(&login, "the CONNECT");
                pass(
                    &mut broker,
                    &mut client,
                    Version::V5.connack(),
                    "the CONNACK",
                );
                client.end();
                broker.expect_eof("the end of the client");
                broker.end();
                client.expect_eof("the end of the broker");
            }
        },
    );

    // A row is `1.25  0.000100  2  40  4 accept4`, and may lack its errors.
    let rows = summary.lines().filter_map(|line| {
        let cells = Vec::from_iter(line.split_whitespace());
        Some((cells.last()?.to_string(), cells.get(3)?.parse().ok()?))
    });
    rows.filter(|(call, _)| call != "total").collect()
}

#[test]
fn the_kernel_discards_a_refused_message_in_batches() {
    for protocol in PROTOCOLS {
        let calls = trace(&["-C", "--trace=recvfrom,setsockopt"], |conversation| {
            let (mut client, mut broker) = greeted(conversation, protocol);
            client.send(large(protocol, 0, 100_000_000));
            client.send(large(protocol, 1, 100));
            broker.read(100);
        });
        let discarded = discarded(&calls);
        assert!(discarded > 90_000_000, "{protocol}: {discarded} bytes");
        assert!(calls.contains("SO_RCVLOWAT, [1048576]"), "{protocol}");
    }
}

#[test]
fn the_kernel_also_discards_frames_that_arrive_one_by_one() {
    let calls = trace(&["-C", "--trace=recvfrom"], |conversation| {
        let (mut client, mut broker) = greeted(conversation, "amqp091");
        let frame = amqp091::frame(3, 1, &[0; FRAME_MAX as usize / 2]);
        client.send(amqp091::publish_head("t", 100 * (FRAME_MAX as usize / 2)));
        for _ in 0..100 {
            client.send(&frame);
            // The same thread answers, after it has read the frame.
            conversation.sidecar.get("/livez");
        }
        // Until this arrives, frames may still wait in the client's socket.
        client.send(large("amqp091", 1, 100));
        broker.read(100);
    });
    let discarded = discarded(&calls);
    assert!(discarded > 2_900_000, "{discarded} bytes");
}

/// Each upload arrives in 70 segments, and sizegate falls asleep after each.
#[test]
fn a_paced_upload_is_read_a_few_times_whether_it_is_forwarded_or_refused() {
    let clock = compile_library("steady_clock");
    let preload = format!("--env=LD_PRELOAD={}", clock.display());
    let words = ["-C", "-yy", "--trace=recvfrom,splice", &preload];

    for (protocol, limit) in PROTOCOLS
        .into_iter()
        .flat_map(|it| [(it, "2Mi"), (it, "1000")])
    {
        let mut listener = String::new();
        let rule = format!("--limit=peer:127.0.0.1={limit}");
        let calls = trace_with_flags(&words, &[&rule], |conversation| {
            listener = format!("<TCP:[{}->", conversation.sidecar.listen());
            let (mut client, _broker) = greeted(conversation, protocol);
            let (mut other, mut its_broker) = conversation.client(Version::V5, "other");
            for segment in large(protocol, 0, 100_000).chunks(1_448) {
                client.send(segment);
                // The same thread forwards this, after all that the segment has woken.
                its_broker.send(PINGRESP);
                other.expect(PINGRESP, "the sign that sizegate has run");
            }
        });

        let reads = calls.lines().filter(|line| {
            let first_argument = line.split(", ").next().unwrap();
            first_argument.contains(&listener)
        });
        let reads = reads.count();
        assert!(
            (4..45).contains(&reads),
            "{protocol}, {limit}: {reads} reads"
        );
    }
}

const PINGRESP: [u8; 2] = [0xD0, 0];

#[test]
fn payloads_are_copied_when_the_quota_of_pipes_is_used_up() {
    let script = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/clients/scripts/without_pipes.py"
    );
    for (words, splices) in [(&["-c"][..], true), (&["-c", &python(), script], false)] {
        let calls = trace(words, |conversation| {
            let (mut client, mut broker) = conversation.client(Version::V5, "c");
            let messages = sized_publish(Version::V5, 0, "t", 1 << 20).repeat(5);
            pass(&mut client, &mut broker, &messages, "the messages");
        });
        assert_eq!(calls.contains(" splice\n"), splices, "{calls}");
    }
}

#[test]
fn a_shorter_tcp_info_ends_no_connection() {
    let library = compile_library("short_tcp_info");
    let (broker, mut command) = (FakeBroker::start(), program());
    command.env("LD_PRELOAD", &library);
    let flags = ["--upstream", &broker.address.to_string()];
    let sidecar = Sidecar::start_by(command, &flags);
    let conversation = Conversation { sidecar, broker };
    let (mut client, mut broker) = conversation.client(Version::V5, "c");
    let message = sized_publish(Version::V5, 0, "t", 1 << 20);
    pass(&mut client, &mut broker, &message, "a message");
    pass(&mut broker, &mut client, &message, "a delivery");
    drop((client, broker));
    conversation.sidecar.nth_line("connection closed", 1);
    let lines = conversation.sidecar.log_lines();
    assert!(
        lines.iter().all(|line| line["level"] == "INFO"),
        "{lines:?}"
    );
}

#[test]
fn payloads_are_copied_where_splice_is_forbidden_or_missing() {
    for error in ["EPERM", "ENOSYS"] {
        let inject = format!("--inject=splice:error={error}");
        let calls = trace(&["-C", "--trace=splice", &inject], |conversation| {
            let (mut client, mut broker) = conversation.client(Version::V5, "c");
            let messages = sized_publish(Version::V5, 0, "t", 1 << 20).repeat(5);
            pass(&mut client, &mut broker, &messages, "the messages");
        });
        assert_eq!(calls.matches("(INJECTED)").count(), 1, "{calls}");
    }
}

#[test]
fn large_messages_arrive_unchanged_under_gvisor() {
    let (state, script) = (
        tempfile::tempdir().unwrap(),
        concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/clients/scripts/under_gvisor.py"
        ),
    );
    let mut runsc = Command::new("runsc");
    runsc.arg("--root").arg(state.path());
    runsc.args([
        "--network=none",
        "--ignore-cgroups",
        "do",
        &python(),
        script,
    ]);
    let output = runsc.arg(program().get_program()).output().unwrap();
    assert_eq!(output.stdout, b"[true, true]\n", "{output:?}");
}

/// A sandbox may refuse the second bind.
#[test]
fn threads_accept_from_one_socket_where_a_port_cannot_be_shared() {
    let words = [
        "-C",
        "--trace=bind",
        "--inject=bind:error=EADDRINUSE:when=2",
    ];
    let calls = trace_with_flags(&words, &["--threads=2"], |conversation| {
        for _ in 0..20 {
            conversation.client(Version::V5, "c");
        }
    });
    assert_eq!(calls.matches("(INJECTED)").count(), 1, "{calls}");
}

/// The calls on the two sockets of a connection for [`PACED`] messages of 30 kB, after as many others.
fn paced_calls(protocol: &str, from: From) -> Vec<String> {
    let mut admin = String::new();
    let calls = trace(
        &["-C", "-yy", "--trace=%network,splice,ppoll"],
        |conversation| {
            let sidecar = &conversation.sidecar;
            admin = sidecar.admin().to_string();
            let (client, broker) = greeted(conversation, protocol);
            let (mut sender, mut receiver) = match from {
                Client => (client, broker),
                Broker => (broker, client),
            };
            for id in 0..2 * PACED {
                if id == PACED {
                    sidecar.signal("HUP");
                }
                // A connection without a loan is slow enough to earn nothing by its speed.
                sidecar.metric_becomes("sizegate_buffer_memory_used_bytes", &[], 0.0);
                pass(
                    &mut sender,
                    &mut receiver,
                    &large(protocol, id, 30_000),
                    "the message",
                );
            }
        },
    );
    let measured = calls.lines().skip_while(|line| !line.contains("SIGHUP"));
    measured
        .filter(|line| line.contains("<TCP:") && !line.contains(&admin))
        .map(String::from)
        .collect()
}

const PACED: u32 = 8;

/// The system calls for each message and its answer.
fn calls_each([few, many]: [u32; 2], message: &[u8], answer: &[u8]) -> f64 {
    let more = calls(many, message, answer) - calls(few, message, answer);
    more / f64::from(many - few)
}

/// The system calls of a sizegate that forwards this number of messages and answers.
///
/// By the real clock, a busy machine would add calls: more timers fire, and a slow connection gets smaller batches.
fn calls(count: u32, message: &[u8], answer: &[u8]) -> f64 {
    let clock = compile_library("steady_clock");
    let preload = format!("--env=LD_PRELOAD={}", clock.display());
    total(&trace(&["-c", &preload], |conversation| {
        let (mut client, mut broker) = conversation.client(Version::V5, "c");
        for _ in 0..count {
            pass(&mut client, &mut broker, message, "the message");
            broker.send(answer);
            client.expect(answer, "its answer");
        }
    }))
}

/// A library for `LD_PRELOAD`.
fn compile_library(name: &str) -> tempfile::TempPath {
    let library = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    let root = env!("CARGO_MANIFEST_DIR");
    let source = format!("{root}/tests/clients/scripts/{name}.c");
    let mut compiler = Command::new("cc");
    compiler.arg("-std=gnu23");
    compiler.args(["-shared", "-fPIC", "-Wall", "-Werror", &source, "-o"]);
    assert!(compiler.arg(&library).status().unwrap().success());
    library
}

/// The bytes that were received without being copied.
fn discarded(calls: &str) -> u64 {
    let discards = calls.lines().filter(|line| line.contains("MSG_TRUNC"));
    discards
        .filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok())
        .sum()
}

/// The sum in the last line of a summary: `100.00  0.000100  2  40  4 total`.
fn total(summary: &str) -> f64 {
    let line = summary.lines().last().unwrap();
    line.split_whitespace().nth(3).unwrap().parse().unwrap()
}

/// The output of strace with these words before the program. They must ask for a summary.
fn trace(words: &[&str], play: impl FnOnce(&Conversation)) -> String {
    trace_with_flags(words, &[], play)
}

fn trace_with_flags(words: &[&str], more: &[&str], play: impl FnOnce(&Conversation)) -> String {
    trace_before(FakeBroker::start(), words, more, play)
}

fn trace_before(
    broker: FakeBroker,
    words: &[&str],
    more: &[&str],
    play: impl FnOnce(&Conversation),
) -> String {
    let folder = tempfile::tempdir().unwrap();
    let summary = folder.path().join("summary");
    let mut strace = Command::new("strace");
    // The tracer is a grandchild, so signals reach sizegate.
    strace.args(["-D", "-f", "-o", summary.to_str().unwrap()]);
    strace.args(words).arg(program().get_program());
    let upstream = broker.address.to_string();
    // The checks of the broker's port would count as calls for the messages.
    let flags = ["--upstream", &upstream, "--on-broker-down", "wait"];
    let limits = [
        "--max-message-size",
        "2Mi",
        "--max-receive-size",
        "2Mi",
        "--no-advertise",
    ];
    let sidecar = Sidecar::start_by(strace, &[&flags[..], &limits, more].concat());
    let mut conversation = Conversation { sidecar, broker };
    play(&conversation);
    conversation.sidecar.signal("TERM");
    assert!(conversation.sidecar.wait().success());
    wait_for("the summary of strace", || {
        let text = std::fs::read_to_string(&summary).ok();
        text.filter(|text| text.ends_with(" total\n"))
    })
}
