//! `sizegate explain` names the limit and the rule that the gate applies.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

use crate::support::amqp10::{self, Link};
use crate::support::mqtt::{Version, publish};
use crate::support::{Conversation, PROTOCOLS, amqp091, field, greeting, pass, program};

const PATTERNS: [&str; 12] = [
    "/jobs",
    "jobs",
    "/queue/jobs",
    "/queues/jobs",
    "shop/Mail",
    "shop/*",
    "shop/#",
    "+/jobs",
    "shop/a.*",
    "/exchanges/shop/a.b",
    "*jobs",
    "shop/a/b",
];
const ADDRESSES: [&str; 8] = [
    "/jobs",
    "/queue/jobs",
    "/queues/jobs",
    "shop/Mail::Job",
    "shop/Mail",
    "shop/a.b",
    "shop/a/b",
    "/exchanges/shop/a.b",
];

fn random(seed: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(seed)
}

fn explain(rules: &[&str], further: &[&str]) -> String {
    let output = program().arg("explain").args(rules).args(further).output();
    String::from_utf8(output.unwrap().stdout).unwrap()
}

fn send(conversation: &Conversation, protocol: &str, address: &'static str) {
    let mut steps = greeting(protocol);
    let message = match protocol {
        "mqtt" => publish(Version::V5, 0, 0, address, b""),
        "amqp091" => {
            let (exchange, key) = address.split_once('/').unwrap();
            amqp091::publish_head_to(exchange, key, 0)
        }
        _ => {
            let link = Link { handle: 0, address };
            steps[6].1 = amqp10::attach_sender(link);
            steps[7].1 = [amqp10::attach_receiver(link), amqp10::flow(link, 1)].concat();
            amqp10::transfer(link, 0, true, &amqp10::message(20))
        }
    };
    let (mut client, broker) = conversation.play(&steps);
    pass(&mut client, &mut broker.unwrap(), &message, "a message");
}

#[test]
fn explain_agrees_with_the_gate_under_random_rules() {
    for seed in 0..10 {
        let mut patterns = PATTERNS;
        patterns.sort_by_key(|pattern| random((seed, pattern)));
        // With one size, a rule that another one covers is no error.
        let rules = patterns.map(|pattern| format!("--limit=address:{pattern}=1000"));
        let rules = Vec::from_iter(
            rules
                .iter()
                .take(4)
                .map(String::as_str)
                .chain(["--max-message-size=5000", "--log-level=trace"]),
        );
        let conversation = Conversation::start(&rules);
        let mut count = 0;
        for address in ADDRESSES {
            let selector = format!("address:{address}");
            let for_all = explain(&rules, &[&selector]);
            for protocol in PROTOCOLS {
                send(&conversation, protocol, address);
                count += 1;
                let line = conversation.sidecar.nth_line("message permitted", count);
                let applied = format!(
                    "{} bytes, set by {}",
                    field(&line, "limit"),
                    field(&line, "rule")
                );
                let answer = explain(&rules, &["--protocol", protocol, &selector]);
                assert_eq!(
                    answer.lines().next(),
                    Some(&*applied),
                    "{protocol}, {address}: {rules:?}"
                );
                assert!(
                    for_all.contains(&applied),
                    "{protocol}, {address}: {for_all}"
                );
            }
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn explain_running_uses_the_limits_in_force() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "--limit user:cam=2000\n--rate user:cam=5msg/s\n").unwrap();
    let path = file.path().to_str().unwrap();
    let flags = [
        "--limits-file",
        path,
        "--limit=address:x=99",
        "--reload-interval=0s",
    ];
    let Conversation { sidecar, .. } = &Conversation::start(&flags);
    let listen = sidecar.listen().to_string();
    let running = |words: &[&str]| explain(words, &["--running", &listen]);
    for words in [
        &["user:cam"][..],
        &["address:x/k"],
        &["address:x/k", "--protocol=mqtt"],
    ] {
        assert_eq!(running(words), explain(&flags, words));
    }

    let port = sidecar.listen().port().to_string();
    assert_eq!(
        explain(&["--running", &port], &["user:cam"]),
        running(&["user:cam"])
    );

    std::fs::write(&file, "--limit user:cam=3000\n").unwrap();
    let before = running(&["user:cam"]);
    assert!(
        before.starts_with("2000 bytes") && before.contains("not in force"),
        "{before}"
    );
    sidecar.signal("HUP");
    sidecar.nth_line("limits reloaded", 1);
    assert!(running(&["user:cam"]).starts_with("3000 bytes"));
}

#[test]
#[cfg(target_os = "linux")]
fn explain_running_knows_the_protocol() {
    let flags = [
        "--protocol=mqtt",
        "--max-message-size=1000",
        "--limit=address:/jobs=2000",
    ];
    let Conversation { sidecar, .. } = &Conversation::start(&flags);
    let answer = explain(
        &["address:jobs"],
        &["--running", &sidecar.listen().to_string()],
    );
    assert!(answer.starts_with("1000 bytes"), "{answer}");
}
