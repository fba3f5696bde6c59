//! Tokens: their subject under rules, and what the operator sees of them.

use crate::support::mqtt::{Connect, PINGREQ, Version, sized_publish};
use crate::support::{Conversation, field, message, pass, program};

/// Two tokens with `sub=sensor`.
const ONE: &str = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJzZW5zb3IifQ.one";
const TWO: &str = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJzZW5zb3IifQ.two";

#[test]
fn a_subject_has_one_allowance_and_an_unverified_token_does_not_use_it() {
    for (first, second, is_shared) in [
        ((Some("a"), ONE), (Some("b"), TWO), true),
        ((Some("a"), ONE), (None, TWO), true),
        ((Some(""), ONE), (Some("/:"), TWO), true),
        ((Some(""), ONE), (Some("sensor"), TWO), true),
        ((Some("sensor"), ONE), (Some("a"), ONE), true),
        ((Some("a"), ONE), (Some("sensor"), "password"), false),
        ((Some(""), ONE), (Some("sensor"), "password"), false),
        ((Some("a"), ONE), (Some("sensor"), TWO), false),
        ((Some("a"), ONE), (Some(""), TWO), false),
    ] {
        let [first, second] = [("1", first), ("2", second)].map(|(id, (user, password))| Connect {
            user,
            password: Some(password),
            ..Connect::new(Version::V5, id)
        });
        let conversation =
            Conversation::start(&["--group=*/all=sensor", "--rate=group:*/all=1msg/1h"]);
        let publish = message("mqtt", 0, 100);
        for (connect, waits) in [(&first, false), (&second, is_shared)] {
            let (mut client, mut broker) = conversation.client_with(connect);
            client.send([&publish[..], &PINGREQ].concat());
            broker.expect(
                if waits { &PINGREQ } else { &publish[..] },
                "the first packet",
            );
        }

        let conversation = Conversation::start(&["--connections=user:sensor=1"]);
        let _first = conversation.client_with(&first);
        if is_shared {
            let mut client = conversation.connect();
            client.send(second.encode());
            conversation.sidecar.nth_line("client held", 1);
        } else {
            conversation.client_with(&second);
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn no_output_shows_the_signature_of_a_token_in_a_name() {
    let token = "eyJhbGciOiJIUzI1NiJ9.e30.SECRET-and_SECRET";
    for name in [
        token.to_owned(),
        format!("Bearer {token}"),
        format!("key-{token} {token}"),
    ] {
        let mut conversation =
            Conversation::start(&["--max-message-size=1Mi", "--dry-run", "--log-level=trace"]);
        let connect = Connect {
            user: Some(&name),
            password: Some("unused"),
            ..Connect::new(Version::V5, &name)
        };
        let (mut client, mut broker) = conversation.client_with(&connect);
        for size in [200, 1_100_000] {
            pass(
                &mut client,
                &mut broker,
                &sized_publish(Version::V5, 0, &name, size),
                "a message",
            );
        }
        let sidecar = &mut conversation.sidecar;
        let refusal = sidecar.nth_line("message would be refused", 1);
        assert_eq!(
            field(&refusal, "user"),
            name.replace("SECRET-and_SECRET", "…")
        );
        for command in [&["top", "--json"][..], &["top", "--once"], &["suggest"]] {
            let output = program()
                .args(command)
                .arg(sidecar.listen().to_string())
                .output()
                .unwrap();
            assert!(
                output.status.success() && !format!("{output:?}").contains("SECRET"),
                "{output:?}"
            );
        }
        drop((client, broker));
        sidecar.signal("TERM");
        assert!(!format!("{:?}", sidecar.log_to_its_end()).contains("SECRET"));
    }
}

#[test]
fn a_refusal_says_why_the_rule_of_an_unproven_user_has_not_applied() {
    let conversation = Conversation::start(&[
        "--max-message-size=1000",
        "--limit=user:cam=5000",
        "--limit=user:sensor=5000",
    ]);
    let without_subject = "eyJhbGciOiJIUzI1NiJ9.e30.x";
    let cases = [
        ("cam", without_subject, true),
        ("cam", ONE, true),
        ("", ONE, true),
        ("other", without_subject, false),
        ("sensor", ONE, false),
    ];
    for (count, (user, password, has_hint)) in (1..).zip(cases) {
        let id = format!("c{count}");
        let connect = Connect {
            user: Some(user),
            password: Some(password),
            ..Connect::new(Version::V5, &id)
        };
        let (mut client, _broker) = conversation.client_with(&connect);
        client.send(message("mqtt", 0, 6_000));
        let line = conversation.sidecar.nth_line("message refused", count);
        assert_eq!(
            field(&line, "hint").contains("claim sub"),
            has_hint,
            "{line}"
        );
    }
}
