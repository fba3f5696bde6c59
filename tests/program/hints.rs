//! What the operator learns about a sender that is likely to miss its refusal.

use serde_json::Value;

use crate::support::amqp091::{self, long, method, short};
use crate::support::{Conversation, LINK, amqp10, field, greeting, message, pass, program};

/// The line about one refused message, and the hints that `top` lists.
fn refuse(
    flags: &[&str],
    send: impl FnOnce(&Conversation) -> Box<dyn Send>,
) -> (Value, Vec<String>) {
    let conversation = Conversation::start(&[&["--max-message-size=100"], flags].concat());
    let _peers = send(&conversation);
    let line = conversation
        .sidecar
        .log_line(|line| line.get("verdict").is_some());
    let listen = conversation.sidecar.listen().to_string();
    let top = program().args(["top", "--json", &listen]).output().unwrap();
    let top: Value = serde_json::from_slice(&top.stdout).unwrap();
    let problems = top["problems"].as_array().unwrap().iter();
    (line, problems.map(|it| field(it, "text")).collect())
}

#[test]
#[cfg(target_os = "linux")]
fn a_refusal_names_the_library_and_has_a_hint_if_the_sender_may_miss_it() {
    let chosen = ["--on-oversize-for=user:alice=reject"];
    for (product, has_confirms, flags, hint) in [
        ("pika", false, &[][..], "without confirms"),
        ("pika", false, &["--dry-run"], "without confirms"),
        ("pika", true, &[], ""),
        ("AMQPLib", true, &[], "ignores a nack"),
        ("AMQPLib", true, &chosen, ""),
        ("AMQPLib", true, &["--on-oversize=detach"], ""),
    ] {
        let (line, hints) = refuse(flags, |conversation| {
            let entry = |key, text: &str| [&short(key)[..], b"S", &long(text.as_bytes())].concat();
            let properties =
                long(&[entry("product", product), entry("version", "1.2\u{202E}")].concat());
            let login = [
                properties,
                short("PLAIN"),
                long(b"\0alice\0secret"),
                short("en_US"),
            ];
            let mut steps = greeting("amqp091");
            steps[2].1 = method(0, (10, 11), &[&login.concat()]);
            if !has_confirms {
                steps[6].1 = method(1, (20, 10), &[&[0]]);
                steps[7].1 = method(1, (20, 11), &[&[0; 4]]);
            }
            let (mut client, broker) = conversation.play(&steps);
            client.send(amqp091::publish("t", &[0; 200], 4_096));
            Box::new((client, broker))
        });
        assert_eq!(field(&line, "library"), format!("{product} 1.2<U+202E>"));
        let logged = field(&line, "hint");
        assert!(logged.contains(hint), "{line}");
        assert_eq!(
            logged.contains("--on-oversize-for user:alice=detach "),
            !hint.is_empty(),
            "{line}"
        );
        if let Some((cure, risk)) = logged.split_once("=detach") {
            assert!(
                cure.contains("confirms") && risk.ends_with("loses all later messages"),
                "{line}"
            );
        }
        assert_eq!(hints.concat(), logged);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn only_a_settled_amqp10_message_has_a_hint() {
    let settled = amqp10::delivery(LINK, 0, true, &amqp10::message(200), 4_096);
    for (protocol, bytes, has_hint) in [
        ("amqp10", settled, true),
        ("amqp10", message("amqp10", 0, 200), false),
        ("mqtt", message("mqtt", 0, 200), false),
    ] {
        let (line, hints) = refuse(&[], |conversation| {
            let (mut client, broker) = conversation.greeted(protocol);
            client.send(bytes);
            Box::new((client, broker))
        });
        assert_eq!(line.get("library"), None);
        assert_eq!(
            [line.get("hint").is_some(), !hints.is_empty()],
            [has_hint; 2],
            "{line}"
        );
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_worker_whose_job_cannot_be_kept_has_a_hint() {
    let (line, hints) = refuse(&[], |conversation| {
        let (mut client, mut broker) = conversation.greeted("amqp091");
        let select_confirms = method(1, (85, 10), &[&[1]]);
        let consume = [&[0, 0][..], &short("jobs"), &short("c"), &[8], &long(b"")];
        let requests = [select_confirms, method(1, (60, 20), &consume)].concat();
        pass(&mut client, &mut broker, &requests, "requests");
        let deliver = [
            &short("c")[..],
            &1_u64.to_be_bytes(),
            &[0],
            &short(""),
            &short("jobs"),
        ];
        let empty_content = amqp091::frame(2, 1, &[&[0, 60][..], &[0; 12]].concat());
        let job = [method(1, (60, 60), &deliver), empty_content].concat();
        pass(&mut broker, &mut client, &job, "job");
        client.send(message("amqp091", 0, 200));
        Box::new((client, broker))
    });
    let hint = field(&line, "hint");
    assert!(
        hint.contains("an open job") && hint.ends_with("=detach"),
        "{line}"
    );
    assert!(!hint.contains("prefetch"), "{line}");
    assert_eq!(hints, [hint]);
}

/// A load test looks like this.
#[test]
fn the_close_after_ten_refusals_of_one_size_has_a_hint_with_its_cause() {
    let conversation = Conversation::start(&["--max-message-size=100"]);
    let (mut client, _broker) = conversation.greeted("amqp091");
    for tag in 1..=10 {
        client.send(message("amqp091", 0, 200));
        client.expect(amqp091::nack(1, tag, false), "a nack");
    }
    client.send(message("amqp091", 0, 200));

    let sidecar = &conversation.sidecar;
    let line = sidecar.log_line(|line| field(line, "action") == "detach");
    assert!(field(&line, "hint").contains("seems to resend"), "{line}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_close_that_keeps_a_job_names_the_flag_against_it() {
    for flags in [&[][..], &["--on-oversize=detach"]] {
        let (line, _) = refuse(flags, |conversation| {
            let mut steps = greeting("amqp091");
            steps[6].1 = method(1, (20, 10), &[&[0]]);
            steps[7].1 = method(1, (20, 11), &[&[0; 4]]);
            let deliver = method(
                1,
                (60, 60),
                &[&short("c"), &1_u64.to_be_bytes(), &[0, 0], &short("q")],
            );
            let empty_body = [&[2, 0, 1, 0, 0, 0, 14, 0, 60][..], &[0; 12], &[0xCE]].concat();
            steps.push((steps[7].0, [deliver, empty_body].concat()));
            let (mut client, broker) = conversation.play(&steps);
            client.send(amqp091::publish("t", &[0; 200], 4_096));
            Box::new((client, broker))
        });
        assert_eq!(field(&line, "action"), "detach");
        assert_eq!(
            field(&line, "hint").contains("=reject"),
            flags.is_empty(),
            "{line}"
        );
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_end_of_a_session_that_keeps_a_job_names_that_flag_too() {
    for flags in [&[][..], &["--on-oversize=detach"]] {
        let (line, _) = refuse(flags, |conversation| {
            let (mut client, broker) = crate::drain::worker(conversation, "amqp10");
            client.send(amqp10::transfer(LINK, 0, true, &amqp10::message(200)));
            Box::new((client, broker))
        });
        let names_flag = field(&line, "hint").contains("=reject");
        assert_eq!(names_flag, flags.is_empty(), "{line}");
    }
}
