//! What sizegate does without further flags, and what its checks refuse.

use std::process::Output;

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{Conversation, FakeBroker, Peer, Sidecar, field, free_port, pass, program};

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

/// A limits file, and the flag that names it.
fn limits(lines: &str) -> (tempfile::NamedTempFile, String) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, lines).unwrap();
    let flag = format!("--limits-file={}", file.path().display());
    (file, flag)
}

#[test]
#[cfg(target_os = "linux")]
fn the_port_is_closed_while_the_broker_is_away() {
    let sidecar = Sidecar::start(([127, 0, 0, 1], free_port()).into(), &[]);
    sidecar.nth_line("port closed", 1);
    assert!(std::net::TcpStream::connect(sidecar.listen()).is_err());
}

#[test]
fn only_a_wait_for_jobs_has_a_drain() {
    for (flag, drain) in [("--drain-jobs=return", "0s"), ("--drain-jobs=wait", "25s")] {
        let route = ["--check", "--listen=:1883", "--upstream=:1884", flag];
        let report = text(&program().args(route).output().unwrap());
        assert!(
            report.contains(&format!("--drain-timeout {drain}")),
            "{report}"
        );
    }
}

#[test]
fn a_limit_is_advertised_in_mqtt_only_on_request() {
    for (lines, is_advertised) in [
        ("", false),
        ("--advertise-mqtt", true),
        ("--advertise-mqtt\n--no-advertise", false),
        ("--advertise-mqtt\n--no-advertise-to client:c", false),
    ] {
        let (broker, (_file, flag)) = (FakeBroker::start(), limits(lines));
        let sidecar = Sidecar::start(broker.address, &["--max-message-size=1000", &flag]);
        let mut client = Peer::connect(sidecar.listen());
        client.send(Connect::new(Version::V5, "c").encode());
        let mut broker = broker.accept();
        broker.send(Version::V5.connack());
        assert_eq!(client.read_packet() != Version::V5.connack(), is_advertised);
    }
}

#[test]
fn the_start_of_an_mqtt_user_name_is_a_vhost_if_a_rule_names_it() {
    for (rules, user, limit) in [
        ("--limit=vhost:iot=5000", "iot:dev", "5000"),
        ("--limit=vhost:iot,user:dev=5000", "iot:dev", "5000"),
        (
            "--group=iot/cameras=dev --limit=group:iot/cameras=5000",
            "iot:dev",
            "5000",
        ),
        ("--limit=vhost:iot=5000", "shop:dev", "1000"),
        (
            "--limit=vhost:iot=5000 --limit=user:iot:dev=100",
            "iot:dev",
            "100",
        ),
        (
            "--limit=vhost:iot=5000 --mqtt-vhost=none",
            "iot:dev",
            "1000",
        ),
    ] {
        let flags = Vec::from_iter(rules.split(' ').chain(["--max-message-size=1000"]));
        let conversation = Conversation::start(&flags);
        let connect = Connect {
            user: Some(user),
            password: Some("secret"),
            ..Connect::new(Version::V5, "c")
        };
        let (mut client, mut broker) = conversation.client_with(&connect);
        let allowed = sized_publish(Version::V5, 0, "t", limit.parse().unwrap());
        pass(&mut client, &mut broker, &allowed, rules);
        client.send(sized_publish(Version::V5, 0, "t", 6_000));
        let refusal = conversation.sidecar.nth_line("message refused", 1);
        assert_eq!(field(&refusal, "limit"), limit, "{rules}");
    }
}

#[test]
fn a_mistaken_line_fails_everything_but_a_start_from_the_file() {
    for (lines, advice) in [
        ("--rate user:a=10/s", "10msg/s"),
        ("--rate user:a=10Mb/s", "10MB/s"),
        ("--connections user:a=0", "--deny user:a"),
        ("--deny user:a=1h", "remove it"),
        (
            "--limit user:a=1Ki\n--limit user:a=2Ki",
            "--limit user:a=1Ki",
        ),
        (
            "--rate user:a=1msg/s\n--rate user:a=2msg/s",
            "--rate user:a=1msg/s",
        ),
    ] {
        let (file, flag) = limits(lines);
        let checked = program().args(["--check", &flag]).output().unwrap();
        assert!(!checked.status.success(), "{lines}");
        assert!(text(&checked).contains(advice), "{}", text(&checked));
        assert!(text(&checked).contains("line 1"), "{}", text(&checked));

        let route = ["--listen=127.0.0.1:0", "--upstream=:1", "--admin=off"];
        let typed = program()
            .args(route)
            .args(lines.split_whitespace())
            .output();
        assert!(text(&typed.unwrap()).contains(advice), "{lines}");

        let sidecar = Sidecar::start(FakeBroker::start().address, &[&flag]);
        sidecar.log_line(|line| field(line, "hint").contains(advice));
        std::fs::write(&file, format!("{lines}\n--max-message-size 1Mi")).unwrap();
        sidecar.signal("HUP");
        sidecar.nth_line("limits not reloaded", 1);
    }
}

#[test]
fn a_strict_check_fails_only_at_a_warning_about_a_rule() {
    for (lines, warning) in [
        ("--limit vhost:*=0", Some("nearly all clients")),
        (
            "--deny client:meter7#flood",
            Some("a space before a comment"),
        ),
        (
            "--limit user:a=1Ki\n--limit user:a=1024",
            Some("never applies"),
        ),
        ("--deny client:rabbitConnectionFactory#6f2b:0", None),
        ("--max-receive-size 1Mi", None),
    ] {
        let (_file, flag) = limits(lines);
        let check = |strict: &[&str]| program().args(["--check", &flag]).args(strict).output();
        assert!(check(&[]).unwrap().status.success(), "{lines}");
        let strict = check(&["--strict"]).unwrap();
        assert_eq!(strict.status.success(), warning.is_none(), "{lines}");
        assert!(
            text(&strict).contains(warning.unwrap_or_default()),
            "{lines}"
        );
    }
}

#[test]
fn an_item_of_a_list_is_blamed_on_its_dash_or_its_marks() {
    for (line, cause) in [
        ("- --dry-run", "dash"),
        ("  - \"--max-message-size=1Mi\"", "dash"),
        ("\"--max-message-size 1Mi\"", "quotation marks"),
        ("'--limit user:a=1Mi'", "quotation marks"),
    ] {
        let (_file, flag) = limits(line);
        let checked = program().args(["--check", &flag]).output().unwrap();
        assert!(text(&checked).contains(cause), "{}", text(&checked));
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_plan_passes_only_if_it_can_promise_that() {
    const DEFAULT: &str = "--max-message-size 1Mi\n";
    let (_file, flag) = limits(&format!("{DEFAULT}--amqp-size message"));
    let conversation = Conversation::start(&[&flag]);
    let (mut client, mut broker) = conversation.client_with(&Connect::new(Version::V5, "c"));
    let message = sized_publish(Version::V5, 0, "t", 500);
    pass(&mut client, &mut broker, &message, "a message");
    drop((client, broker));
    conversation.sidecar.nth_line("connection closed", 1);

    for (lines, codes) in [
        (DEFAULT.to_owned(), [0, 0]),
        (String::new(), [2, 2]),
        ("--limit client:c=1Mi".to_owned(), [2, 2]),
        (format!("{DEFAULT}--mqtt-size payload"), [2, 2]),
        (format!("{DEFAULT}--dry-run"), [0, 2]),
        (format!("{DEFAULT}--limit client:other=2Mi"), [0, 2]),
        (format!("{DEFAULT}--limit vhost:*=0"), [0, 2]),
        (format!("{DEFAULT}--rate user:a=10/s"), [78, 78]),
    ] {
        let (file, _) = limits(&lines);
        let listen = conversation.sidecar.listen().to_string();
        for (strict, code) in [&[][..], &["--strict"]].into_iter().zip(codes) {
            let mut plan = program();
            let output = plan
                .arg("plan")
                .args(strict)
                .arg(file.path())
                .arg(&listen)
                .output();
            assert_eq!(
                output.unwrap().status.code(),
                Some(code),
                "{lines} {strict:?}"
            );
        }
    }
}
