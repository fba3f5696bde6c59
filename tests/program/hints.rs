//! What the operator learns about a sender that is likely to miss its refusal.

use serde_json::Value;

use crate::support::amqp091::{self, long, method, short};
use crate::support::{Conversation, LINK, amqp10, field, greeting, message, program};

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
