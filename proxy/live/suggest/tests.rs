use std::sync::Arc;

use gate::policy::{Direction, Identity, Limit, Policy, PolicySpec, limit_spec};

use super::*;
use crate::cli;
use crate::telemetry::traffic::tests::{Message, message, watch};

/// The file for some traffic, and its flags.
fn suggest(protocol: &'static str, messages: &[Message]) -> (String, Vec<String>) {
    let traffic = crate::telemetry::Traffic::new(tokio::time::Instant::now());
    watch(&traffic, protocol, messages);
    let file = limits_file(&traffic.flows(), 0, 0);
    let flags = file
        .lines()
        .filter(|it| !it.is_empty() && !it.starts_with('#'));
    let flags = flags.map(str::to_owned).collect();
    (file, flags)
}

/// The messages that a file refuses.
fn refused(file: &str, syntax: AddressSyntax, messages: &[Message]) -> Vec<Message> {
    let (line, faults) = cli::with_limits_file(&cli::read(std::iter::empty()).0, file);
    assert!(faults.is_empty() && !line.args.dry_run, "{faults:?} {file}");
    let default = Limit::new(line.args.max_message_size, "");
    let mut spec = PolicySpec::new(default.clone(), default);
    spec.send_rules.extend(
        line.args
            .limit
            .iter()
            .map(|it| limit_spec("--limit", it).unwrap()),
    );
    let policy = Arc::new(Policy::compile(&spec));
    let refused = messages.iter().filter(|(user, address, size)| {
        let user = Some(&**user).filter(|it| !it.is_empty());
        let limits = policy.identify(
            &Identity {
                user,
                ..Identity::default()
            },
            syntax,
        );
        !limits
            .limit(Direction::ToBroker, address.as_bytes())
            .allows(*size)
    });
    refused.cloned().collect()
}

#[test]
fn exceptions_name_a_user_or_the_addresses_that_need_them() {
    let mut messages = vec![
        message("backup", "b", 9_000_000),
        message("hub", "z/all", 90_000),
        message("hub", "z/1", 3_000),
    ];
    for at in 0..5 {
        messages.extend([
            message("", format!("d/{at}/image"), 500_000),
            message("", format!("d/{at}/state"), 99),
        ]);
    }
    let expected = [
        "--max-message-size 8Ki",
        "--limit user:backup=16Mi",
        "--limit 'address:d/+/image=1Mi'",
        "--limit user:hub,address:z/all=256Ki",
    ];
    assert_eq!(suggest("mqtt", &messages).1, expected);
}

#[test]
fn more_addresses_or_users_than_the_table_holds_become_one_rule() {
    for (users, rule) in [
        (1, "--limit user:u0=1Mi"),
        (2000, "--limit 'address:cam/#=1Mi'"),
    ] {
        let images = (0..2000).map(|at| {
            message(
                format!("u{}", at % users),
                format!("cam/{at}"),
                500_000 + at,
            )
        });
        let messages: Vec<_> = images.chain([message("sensor", "s", 99)]).collect();
        let (file, flags) = suggest("mqtt", &messages);
        assert_eq!(flags, ["--max-message-size 4Ki", rule]);
        assert!(file.contains("could not keep track"), "{file}");
    }
}

#[test]
fn random_traffic_passes_its_own_suggestion() {
    let mut state = 1_u64;
    let mut random = |below: u64| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 33) % below
    };
    for (protocol, syntax) in [
        ("mqtt", AddressSyntax::Topic),
        ("amqp091", AddressSyntax::Name),
        ("amqp10", AddressSyntax::Node),
    ] {
        for (count, users, words) in [
            (9, 2, 2),
            (30, 3, 2),
            (60, 1, 3),
            (90, 30, 4),
            (800, 3, 12),
            (800, 900, 5),
            (800, 1, 900),
        ] {
            let messages = Vec::from_iter((0..count).map(|_| {
                let user = Some(random(users))
                    .filter(|&it| it > 0)
                    .map(|it| format!("u{it}"));
                let address = format!(
                    "a{}/b{}{}{}",
                    random(words),
                    random(words),
                    ["/", "."][random(2) as usize],
                    random(words)
                );
                message(
                    user.unwrap_or_default(),
                    address,
                    (100 + random(100)) << (5 + random(13)),
                )
            }));
            let (file, _) = suggest(protocol, &messages);
            assert_eq!(refused(&file, syntax, &messages), [], "{protocol}: {file}");
        }
    }
}

#[test]
fn names_add_no_flag_and_no_wildcard() {
    let long = "x".repeat(300);
    let names = [
        "*",
        "#",
        "+",
        ">",
        "s/>",
        "s/#",
        "s*",
        "a,user:sensor",
        "x\n--dry-run",
        "x\r--dry-run",
        "x\u{2028}--dry-run",
        "x' --dry-run '",
        "a=0 #",
        r"CORP\bob",
        "\"",
        "“a”",
        " sensor",
        "/queues/%2A",
        &long,
    ];
    for name in names {
        for (user, address) in [(name, "big"), ("cam", name), (name, name), ("", name)] {
            let messages = [message(user, address, 500_000), message(user, "s/1", 99)];
            let (file, flags) = suggest("mqtt", &messages);
            let is_covered = refused(&file, AddressSyntax::Topic, &messages).is_empty();
            assert_eq!(flags.len(), 1 + usize::from(is_covered), "{file}");
            assert_eq!(file.contains("WARNING"), !is_covered, "{file}");
            assert!(is_covered || address == name && user != "cam", "{file}");
            let others = ["s", "s/1", "/s"].map(|it| message("sensor", it, 400_000));
            for syntax in [AddressSyntax::Topic, AddressSyntax::Name] {
                assert_eq!(refused(&file, syntax, &others), others, "{file}");
            }
        }
    }
}

#[test]
fn an_announced_size_may_be_the_largest_number() {
    let messages = [message("a", "x/y", u64::MAX), message("b", "x/z", 99)];
    let (file, _) = suggest("amqp091", &messages);
    assert_eq!(refused(&file, AddressSyntax::Name, &messages), []);
}
