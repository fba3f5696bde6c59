//! `sizegate top` and the live page.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use serde_json::{Value, json};

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{Conversation, Sidecar, expect_quiet, field, message, pass, program};

/// The output of `sizegate top` for a sizegate.
fn top(sidecar: &Sidecar, flag: &str) -> String {
    let listen = sidecar.listen().to_string();
    let output = program().args(["top", flag, &listen]).output().unwrap();
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{error}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[cfg(target_os = "linux")]
fn top_shows_refusals_clients_large_messages_and_the_effect_of_other_limits() {
    let conversation =
        Conversation::start(&["--max-message-size", "2000", "--limit", "client:backup=1Mi"]);
    let version = Version::V5;
    for (client, sizes) in [("pump", &[100, 1500, 5000][..]), ("backup", &[9000])] {
        let (mut client, mut broker) = conversation.client(version, client);
        for &size in sizes {
            client.send(sized_publish(version, 0, "state", size));
            if size != 5000 {
                broker.expect(sized_publish(version, 0, "state", size), "a message");
            }
        }
        expect_quiet(&mut client, &mut broker);
    }
    let report: Value = serde_json::from_str(&top(&conversation.sidecar, "--json")).unwrap();
    let refused = &report["oversized"][0];
    for (key, expected) in [
        ("client", json!("pump")),
        ("address", json!("state")),
        ("size", json!(5000)),
        ("limit", json!(2000)),
        ("rule", json!("--max-message-size")),
        ("messages", json!(1)),
    ] {
        assert_eq!(refused[key], expected, "{key}");
    }
    let largest = report["largest"].as_array().unwrap().iter();
    let largest: Vec<_> = largest
        .map(|it| (field(it, "client"), field(it, "size"), field(it, "limit")))
        .collect();
    let expected = [("backup", "9000", "1048576"), ("pump", "5000", "2000")];
    let expected = expected.map(|(client, size, limit)| (client.into(), size.into(), limit.into()));
    assert_eq!(largest, expected);
    let clients = report["by_client"].as_array().unwrap().iter();
    let sent: Vec<_> = clients
        .map(|it| (field(it, "client"), it["sent"]["hour"].clone()))
        .collect();
    let expected = [
        (
            "backup",
            json!({"messages": 1, "bytes": 9000, "refused": 0}),
        ),
        ("pump", json!({"messages": 3, "bytes": 6600, "refused": 1})),
    ];
    let expected = expected.map(|(client, sums)| (client.to_owned(), sums));
    assert_eq!(sent, expected);

    // The client with a limit of its own would not notice another --max-message-size.
    let others = report["sent"]["other_limits"].as_array().unwrap();
    for (limit, messages) in [(64, 3), (1024, 2), (2048, 1), (8192, 0)] {
        let other = others.iter().find(|it| it["limit"] == limit).unwrap();
        let clients = match messages {
            0 => json!([]),
            _ => json!([{"name": "pump", "messages": messages}]),
        };
        let expected = json!({"messages": messages, "clients": clients});
        assert_eq!(other["day"], expected, "limit {limit}");
    }
    let text = top(&conversation.sidecar, "--once");
    assert!(text.contains("PROBLEMS: messages refused"), "{text}");
}

#[test]
#[cfg(target_os = "linux")]
fn large_messages_of_all_protocols_have_an_address_and_a_client() {
    let conversation = Conversation::start(&[]);
    for (protocol, name, address) in [
        ("mqtt", "c", "t"),
        ("amqp10", "c", "orders"),
        ("amqp091", "alice billing", "/t"),
    ] {
        let (mut client, mut broker) = conversation.greeted(protocol);
        let message = message(protocol, 0, 3_000);
        client.send(&message);
        broker.expect(&message, "the message");
        let report: Value = serde_json::from_str(&top(&conversation.sidecar, "--json")).unwrap();
        let largest = report["largest"].as_array().unwrap();
        let found = largest.iter().find(|it| it["address"] == address);
        let found = found.unwrap_or_else(|| panic!("{protocol}: {largest:#?}"));
        assert_eq!(found["name"], name);
        assert_eq!(report["connections"], 1);
        drop((client, broker));
        let active = "sizegate_connections_active";
        conversation.sidecar.metric_becomes(active, &[], 0.0);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn top_without_an_address_lists_all_running_sizegates() {
    let [one, other] = [Conversation::start(&[]), Conversation::start(&[])];
    let output = program().args(["top", "--once"]).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    let error = String::from_utf8(output.stderr).unwrap();
    for conversation in [one, other] {
        let listen = conversation.sidecar.listen().to_string();
        assert!(error.contains(&listen), "{error}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn suggest_takes_addresses_as_listen_does_and_knows_each_protocol() {
    for (protocol, rule) in [
        ("mqtt", "address:t"),
        ("amqp10", "address:orders"),
        ("amqp091", "user:alice"),
    ] {
        let conversation = Conversation::start(&[]);
        let (mut client, mut broker) = conversation.greeted(protocol);
        let messages = [message(protocol, 0, 800_000), message(protocol, 1, 100)].concat();
        pass(&mut client, &mut broker, &messages, "the messages");
        for host in ["", "localhost", "tcp://127.0.0.1"] {
            let listen = format!("{host}:{}", conversation.sidecar.listen().port());
            let output = program().args(["suggest", &listen]).output().unwrap();
            let file = String::from_utf8(output.stdout).unwrap();
            let flags: Vec<_> = file.lines().filter(|it| it.starts_with("--")).collect();
            assert_eq!(
                flags,
                ["--max-message-size 1Mi", &format!("--limit {rule}=2Mi")]
            );
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_dry_run_is_not_called_refused_even_after_it_has_ended() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "--dry-run\n").unwrap();
    let path = file.path().to_str().unwrap();
    let conversation = Conversation::start(&[
        "--limits-file",
        path,
        "--limit=client:c=1Ki",
        "--limit=user:x=1Ki",
    ]);
    let (mut client, mut broker) = conversation.client(Version::V5, "c");
    let message = sized_publish(Version::V5, 0, "t", 2049);
    client.send(&message);
    broker.expect(&message, "the message");
    expect_quiet(&mut client, &mut broker);
    std::fs::write(&file, "").unwrap();
    conversation.sidecar.signal("HUP");
    conversation.sidecar.nth_line("limits reloaded", 1);
    let text = top(&conversation.sidecar, "--once");
    let (text, _legend) = text.split_once("LEGEND").unwrap();
    assert!(!text.to_lowercase().contains("refused"), "{text}");
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for row in [
        "yes 1Ki --limit client:c=1Ki 1 in dry run (2.1Ki in total)",
        "never 1Ki --limit user:x=1Ki 0",
        "2.1Ki 1Ki 1 t (no user)",
        "2.1Ki 1Ki 1 1 1 2.1Ki 0 c",
    ] {
        assert!(words.contains(row), "{row}: {text}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_largest_size_outlasts_a_reload() {
    for (limit, rule_row) in [
        ("64Ki", " 100Ki yes 64Ki --max-message-size 0, but too low "),
        ("2Mi", " 100Ki yes 2Mi --max-message-size "),
    ] {
        let file = tempfile::NamedTempFile::new().unwrap();
        let conversation = Conversation::start(&["--limits-file", file.path().to_str().unwrap()]);
        let (mut client, mut broker) = conversation.client(Version::V5, "c");
        let mut send = |address, size| {
            let message = sized_publish(Version::V5, 0, address, size);
            client.send(&message);
            broker.expect(&message, "the message");
            expect_quiet(&mut client, &mut broker);
        };
        send("big", 102_400);
        std::fs::write(&file, format!("--max-message-size {limit}\n")).unwrap();
        conversation.sidecar.signal("HUP");
        conversation.sidecar.nth_line("limits reloaded", 1);
        send("small", 100);
        let text = top(&conversation.sidecar, "--once");
        let words = Vec::from_iter(text.split_whitespace()).join(" ");
        let sizes = format!(" 100Ki {limit} 0 2 ");
        assert_eq!(words.matches(&sizes).count(), 2, "{text}");
        for row in [" 100.1Ki 0 (no user) ", " 100.1Ki 0 c ", rule_row] {
            assert!(words.contains(row), "{row}: {text}");
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_table_of_other_limits_says_if_a_reload_has_cut_it_short() {
    for (rule, is_cut) in [
        ("--limit=address:big=1Mi", true),
        ("--limit=user:x=1Mi", false),
    ] {
        let file = tempfile::NamedTempFile::new().unwrap();
        let path = file.path().to_str().unwrap();
        let conversation =
            Conversation::start(&["--limits-file", path, "--max-message-size=4Ki", rule]);
        let (mut client, mut broker) = conversation.client(Version::V5, "c");
        client.send(sized_publish(Version::V5, 0, "t", 10_000));
        expect_quiet(&mut client, &mut broker);
        let text = top(&conversation.sidecar, "--once");
        assert!(
            text.contains("WOULD REFUSE, since ") && !text.contains("UTC, over"),
            "{text}"
        );
        std::fs::write(&file, "--dry-run\n").unwrap();
        conversation.sidecar.signal("HUP");
        conversation.sidecar.nth_line("limits reloaded", 1);
        let text = top(&conversation.sidecar, "--once");
        assert_eq!(
            text.contains(" UTC, over 4Ki since reload "),
            is_cut,
            "{text}"
        );
        assert_eq!(text.contains("  8Ki     1    1"), !is_cut, "{text}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn suggest_sums_up_the_wider_limits_and_names_those_that_rest_on_one_message() {
    let flags = ["--dry-run", "--limit=user:cam=1Ki", "--limit=user:log=1Gi"];
    let conversation = Conversation::start(&flags);
    for (user, sizes) in [
        ("cam", &[200_000, 200_000][..]),
        ("backup", &[800_000, 100_000]),
        ("log", &[100_000]),
    ] {
        let connect = Connect {
            user: Some(user),
            ..Connect::new(Version::V5, user)
        };
        let (mut client, mut broker) = conversation.client_with(&connect);
        for &size in sizes {
            let message = sized_publish(Version::V5, 0, &format!("to/{user}"), size);
            pass(&mut client, &mut broker, &message, "a message");
        }
        expect_quiet(&mut client, &mut broker);
    }
    let listen = conversation.sidecar.listen().to_string();
    let output = program().args(["suggest", &listen]).output().unwrap();
    let expected = "\
# suggest: 3 limits added or raised, the widest first:
# suggest:   --limit user:backup=2Mi: new, rests on a single message of 781.3Ki
# suggest:   --max-message-size 1Mi: new
# suggest:   --limit user:cam=512Ki: raised from 1Ki, for messages of up to 195.4Ki
# suggest: 1 limit lowered:
# suggest:   --limit user:log=1Mi: lowered from 1Gi
# suggest: WARNING: this file lowers a limit, but sizegate has watched for";
    let remarks = String::from_utf8(output.stderr).unwrap();
    assert_eq!(remarks.split_once(" only ").unwrap().0, expected);
}

#[test]
#[cfg(target_os = "linux")]
fn problems_name_the_broker_rejected_clients_and_a_file_until_it_is_repaired() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let broker = SocketAddr::from(([127, 0, 0, 1], support::free_port()));
    let sidecar = Sidecar::start(
        broker,
        &[
            "--limits-file",
            file.path().to_str().unwrap(),
            "--connect-timeout=100ms",
            "--on-broker-down=wait",
            "--max-message-size=1Mi",
        ],
    );
    let connect = support::greeting("mqtt").remove(0).1;
    for (bytes, count) in [(&b"SSH-2.0-OpenSSH\r\n"[..], 1), (&connect, 2)] {
        let mut client = TcpStream::connect(sidecar.listen()).unwrap();
        client.write_all(bytes).unwrap();
        let _ = client.read_to_end(&mut Vec::new());
        drop(client);
        sidecar.nth_line("connection closed", count);
    }
    for (text, logged) in [
        ("--limit x\n", "limits not reloaded"),
        ("", "limits reloaded"),
    ] {
        std::fs::write(&file, text).unwrap();
        sidecar.signal("HUP");
        sidecar.nth_line(logged, 1);
        let shown = top(&sidecar, "--once");
        assert!(
            shown.contains(&broker.to_string()) && shown.contains("client rejected"),
            "{shown}"
        );
        assert_eq!(shown.contains("line 1"), !text.is_empty(), "{shown}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_user_with_many_client_ids_is_one_row_in_each_table() {
    let conversation = Conversation::start(&["--max-message-size=1Ki"]);
    for id in (0..40).map(|it| format!("id{it}")) {
        let connect = Connect {
            user: Some("cam"),
            ..Connect::new(Version::V5, &id)
        };
        let (mut client, mut broker) = conversation.client_with(&connect);
        client.send(sized_publish(Version::V5, 0, "t", 2000));
        expect_quiet(&mut client, &mut broker);
    }
    let report: Value = serde_json::from_str(&top(&conversation.sidecar, "--json")).unwrap();
    for (table, count) in [
        ("/by_user", "/sent/hour/refused"),
        ("/by_address", "/over_limit"),
        ("/oversized", "/messages"),
        ("/sent/other_limits/0/day/clients", "/messages"),
    ] {
        let rows = report.pointer(table).unwrap().as_array().unwrap();
        let counts: Vec<_> = rows.iter().filter_map(|it| it.pointer(count)).collect();
        assert_eq!(counts, [&json!(40)], "{table}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_name_that_cannot_raise_a_limit_gets_a_rule_by_address() {
    let conversation = Conversation::start(&[]);
    // A token without a subject.
    let password = Some("eyJhbGciOiJIUzI1NiJ9.e30.x");
    let connect = Connect {
        user: Some("cam"),
        password,
        ..Connect::new(Version::V5, "c")
    };
    let (mut client, mut broker) = conversation.client_with(&connect);
    let messages = [100, 800_000]
        .map(|size| sized_publish(Version::V5, 0, "t", size))
        .concat();
    pass(&mut client, &mut broker, &messages, "the messages");
    expect_quiet(&mut client, &mut broker);
    let report = top(&conversation.sidecar, "--json");
    assert!(report.contains("--limit address:t=2Mi"), "{report}");
}

#[test]
#[cfg(target_os = "linux")]
fn top_agrees_with_the_gate_and_lists_each_rule() {
    let flags = "--max-message-size=4Ki --limit=address:big=1Mi --limit=vhost:/,client:meter=200 \
                 --rate=client:meter=1msg/h --connections=user:x=3 --rate=user:x=0 --dry-run";
    let conversation = Conversation::start(&Vec::from_iter(flags.split(' ')));
    for (id, messages) in [
        ("cam", [("big", 20_480), ("big", 20_000), ("t", 1024)]),
        ("pump", [("t", 10_240), ("t", 100), ("t", 100)]),
        ("meter", [("t", 100), ("t", 150), ("t", 100)]),
    ] {
        let (mut client, mut broker) = conversation.client(Version::V5, id);
        let messages = messages
            .map(|(to, size)| sized_publish(Version::V5, 0, to, size))
            .concat();
        client.send(&messages);
        broker.expect(&messages, "the messages");
        expect_quiet(&mut client, &mut broker);
    }
    let text = top(&conversation.sidecar, "--once");
    let words = Vec::from_iter(text.split_whitespace()).join(" ");
    for row in [
        " 20Ki 1Mi 0 3 ",
        " 40.6Ki 0 cam",
        " 150 200 0 3 ",
        " 350 0 meter",
        " 20Ki yes 1Mi --limit address:big=1Mi 0",
        " 1Ki yes 4Ki --max-message-size 1 in dry run",
        " yes 1msg/h --rate client:meter=1msg/h ",
        " would be delayed ",
        " never 3 --connections user:x=3 0",
        "MOST FROM 8Ki 1 1 512 at most 2",
    ] {
        assert!(words.contains(row), "{row}: {text}");
    }
    assert_eq!(words.matches("--rate user:x=0").count(), 1, "{text}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_will_counts_for_its_rule_and_its_address() {
    let conversation = Conversation::start(&["--limit=address:w=1Mi"]);
    let payload = [0; 10_000];
    let connect = Connect {
        will: Some(("w", &payload)),
        ..Connect::new(Version::V5, "c")
    };
    let (mut client, mut broker) = conversation.client_with(&connect);
    expect_quiet(&mut client, &mut broker);
    let report: Value = serde_json::from_str(&top(&conversation.sidecar, "--json")).unwrap();
    for table in ["rules", "by_address"] {
        assert!(
            report[table][0]["largest"].as_u64() > Some(10_000),
            "{report}"
        );
    }
}

#[test]
fn merged_files_permit_what_any_permits_and_a_conflict_names_both() {
    let folder = tempfile::tempdir().unwrap();
    let merge = |files: [&str; 2]| {
        for (name, text) in ["one", "two"].into_iter().zip(files) {
            std::fs::write(folder.path().join(name), text.replace(';', "\n")).unwrap();
        }
        let words = ["suggest", "--merge", "one", "--merge=two"];
        let output = program().current_dir(&folder).args(words).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let lines = text
            .lines()
            .filter(|it| !it.is_empty() && !it.starts_with('#'));
        (
            output.status.code().unwrap(),
            Vec::from_iter(lines).join(";"),
        )
    };
    for (one, two, merged) in [
        ("--max-message-size 1Mi", "# idle", "--max-message-size 1Mi"),
        (
            "--on-oversize-for user:a=close",
            "--on-oversize-for=user:a=close;--on-oversize-for user:b=detach",
            "--on-oversize-for user:a=close;--on-oversize-for user:b=detach",
        ),
        (
            "--max-message-size 1Mi",
            "--max-message-size=0",
            "--max-message-size 0",
        ),
        (
            "--limit user:a=1Mi",
            "--limit user:a=2Mi",
            "--limit user:a=2Mi",
        ),
        (
            "--limit user:a=1Ki",
            "--max-message-size 1Mi",
            "--limit user:a=1Mi;--max-message-size 1Mi",
        ),
        (
            "--limit address:b=1Mi",
            "--limit user:a=8Mi",
            "--limit address:b=1Mi;--limit user:a=8Mi;--limit user:a,address:b=8Mi",
        ),
        (
            "--limit address:d/#=1Ki",
            "--limit address:d/+/a=1Mi",
            "--limit address:d/+/a=1Mi;--limit address:d/#=1Ki",
        ),
        (
            "--limit address:d/+/a=1Ki",
            "--limit address:d/+/b=1Mi",
            "--limit address:d/+/a=1Ki;--limit address:d/+/b=1Mi",
        ),
        (
            "--limit address:s*.*/*/DDATA/*/Camera=64Mi",
            "--limit address:s*.*/*/DBIRTH/*/Press=1Mi;--limit address:s*.*/A/NBIRTH/*=256Ki",
            "--limit address:s*.*/*/DBIRTH/*/Press=1Mi;--limit address:s*.*/*/DDATA/*/Camera=64Mi;\
             --limit address:s*.*/A/NBIRTH/*=256Ki",
        ),
        (
            "--limit address:a/+/x=64Mi",
            "--limit address:a/b/#=1Ki",
            "--limit address:a/+/x=64Mi;--limit address:a/b/#=1Ki;--limit address:a/b/x=64Mi",
        ),
        (
            "--limit user:a=1Ki;--max-message-size 1Mi",
            "--max-message-size 1Ki;--limit address:b=2Ki",
            "--limit user:a=1Ki;--limit address:b=1Mi;--limit user:a,address:b=2Ki;--max-message-size 1Mi",
        ),
        (
            "--rate user:a=1Ki/s",
            "--rate=user:a=1024B/1s;--rate user:a=9msg/s",
            "--rate user:a=1Ki/s;--rate user:a=9msg/s",
        ),
    ] {
        assert_eq!(merge([one, two]), (0, merged.to_owned()));
        assert_eq!(merge([two, one]), (0, merged.to_owned()));
    }
    for files in [
        ["--rate user:a=1Ki/s", "--rate user:a=2Ki/s"],
        ["--receive-limit user:a=1Ki", "--receive-limit user:a=2Ki"],
        ["--on-oversize close", "--on-oversize reject"],
        ["--group */g=a", "--group */g=a,b"],
        ["--dry-run", "--max-message-size 1Mi"],
        ["--limit x", "nonsense"],
    ] {
        let (code, text) = merge(files);
        assert!(
            code == 78 && text.contains(" one") && text.contains(" two"),
            "{text}"
        );
    }
}

/// The status, the head and the body of an answer.
fn ask(page: SocketAddr, method: &str, path: &str, host: &str) -> (u16, String, String) {
    let mut stream = TcpStream::connect(page).unwrap();
    write!(stream, "{method} {path} HTTP/1.1\r\nHost: {host}\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    (status, head.to_owned(), body.to_owned())
}

/// The body of a path below `--live`. HTTP/1.0 has no chunks.
pub(crate) fn page(node: &Conversation, path: &str) -> String {
    let mut stream =
        TcpStream::connect(field(&node.sidecar.nth_line("listening", 1), "live")).unwrap();
    write!(stream, "GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").unwrap();
    let answer = std::io::read_to_string(stream).unwrap();
    assert!(answer.starts_with("HTTP/1.0 200"), "{answer}");
    answer.split_once("\r\n\r\n").unwrap().1.to_owned()
}

#[test]
fn the_live_page_answers_only_get_requests_to_an_address() {
    let conversation = Conversation::start(&["--live", "127.0.0.1:0"]);
    let line = conversation
        .sidecar
        .log_line(|line| field(line, "message") == "listening");
    let page = field(&line, "live").parse().unwrap();
    let (status, head, body) = ask(page, "GET", "/", "localhost:8080");
    assert_eq!(status, 200);
    assert!(head.contains("content-security-policy: default-src 'none'"));
    assert!(body.starts_with("<!doctype html>"));
    let (status, _, body) = ask(page, "GET", "/live.json", "[::1]:8080");
    assert_eq!(status, 200);
    let facts: Value = serde_json::from_str(&body).unwrap();
    assert_eq!(facts["connections"], 0);
    assert_ne!(facts["suggestion"], "");
    let (_, _, body) = ask(page, "GET", "/live.json?suggestion=no", "localhost");
    assert!(body.contains(r#""suggestion":"""#), "{body}");
    for (method, path, host, expected) in [
        ("POST", "/", "127.0.0.1", 405),
        ("HEAD", "/", "127.0.0.1", 405),
        ("GET", "/metrics", "127.0.0.1", 404),
        // A foreign page whose name leads to this address.
        ("GET", "/live.json", "attacker.example", 403),
        ("GET", "/live.json", "127.0.0.1.attacker.example:80", 403),
        ("GET", "/live.json", "", 403),
    ] {
        let (status, ..) = ask(page, method, path, host);
        assert_eq!(status, expected, "{method} {path} {host:?}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_foreign_socket_whose_name_is_not_utf_8_hides_no_sizegate() {
    use std::os::unix::ffi::OsStrExt;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join(std::ffi::OsStr::from_bytes(b"caf\xE9"));
    let _foreign = std::os::unix::net::UnixListener::bind(path).unwrap();
    let conversation = Conversation::start(&[]);
    // Only the list of all sockets shows which listener has this port.
    let port = format!(":{}", conversation.sidecar.listen().port());
    let top = program().args(["top", "--json", &port]).output().unwrap();
    assert!(top.status.success(), "{top:?}");
}
