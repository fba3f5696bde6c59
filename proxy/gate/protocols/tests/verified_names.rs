//! Names that a broker does not verify, and names in certificates that it sees.

use std::sync::Arc;

use data_encoding::BASE64URL_NOPAD;
use policy::{AddressSyntax, ByteSize, Direction, Limit, Limits, Policy, PolicySpec, limit_spec};

use super::words::packet;
use crate::contract::LoginRefusal::{LocalUser, NoUser, Unreadable};
use crate::contract::Side::Client;
use crate::contract::SocketFacts;
use crate::guard::{Breach, Grammar, Guard, Login};
use crate::protocols::tests::support::Terms;
use crate::protocols::{Opening, Settings};

fn policy() -> Policy {
    policy_with(&[], Issuer::None)
}

#[derive(Clone, Copy, PartialEq)]
enum Issuer {
    None,
    Present,
}

fn policy_with(local_users: &[&str], issuer: Issuer) -> Policy {
    let limit = Limit::new(ByteSize(100), "default");
    let rules = ["user:loader=900", "user:tiny=20", "user:CN=camera=500"];
    let mut spec = PolicySpec {
        send_rules: rules.map(|it| limit_spec("--limit", it).unwrap()).into(),
        ..PolicySpec::new(limit.clone(), limit)
    };
    spec.options.local_users = local_users.iter().map(|&user| user.into()).collect();
    spec.options.has_issuer = issuer == Issuer::Present;
    Policy::compile(&spec)
}

fn guard(policy: Policy, subject: Option<&str>) -> Guard {
    let settings = &Arc::new(Settings::new(policy));
    let opening = Opening {
        settings,
        peer: [192, 0, 2, 1].into(),
        server_name: None,
        subject,
    };
    Guard::new(
        &opening,
        SocketFacts {
            is_remote: true,
            ..SocketFacts::default()
        },
        Grammar {
            addresses: AddressSyntax::Name,
            repeats_login: false,
            takes_over: false,
        },
    )
}

fn size(limits: Option<&Limits>) -> u64 {
    limits.unwrap().limit(Direction::ToBroker, b"t").size.0
}

fn sasl_limit(mechanism: &str, message: &str) -> u64 {
    let mut guard = guard(policy(), None);
    guard
        .log_in(&Login::sasl(mechanism, message.as_bytes()))
        .unwrap();
    guard.identify();
    size(guard.limits())
}

/// A short text after its length in two bytes.
fn field(text: &str) -> String {
    format!("\0{}{text}", char::from(text.len() as u8))
}

fn mqtt_limit(
    policy: Policy,
    subject: Option<&'static str>,
    properties: &str,
    login: [&str; 2],
) -> u64 {
    let mut gate = Terms::DEFAULT
        .subject(subject)
        .open_with("mqtt", &Arc::new(Settings::new(policy)));
    let fields = [properties, "c", login[0], login[1]].map(field).concat();
    gate.forwards(
        Client,
        packet(0x10, &[b"\0\x04MQTT\x05\xC2\0", fields.as_bytes()].concat()),
    );
    size(gate.gate.limits())
}

fn token_with(claims: &str) -> String {
    [r#"{"alg":"HS256"}"#, claims, "signed"]
        .map(|it| BASE64URL_NOPAD.encode(it.as_bytes()))
        .join(".")
}

fn token(subject: &str) -> String {
    token_with(&format!(r#"{{"sub":"{subject}"}}"#))
}

#[test]
fn a_token_replaces_an_empty_name_unless_it_is_for_a_local_user() {
    for (user, password, refusal) in [
        ("", token("eve"), None),
        ("", token_with("{}"), None),
        ("", "eye.of.newt".into(), Some(NoUser)),
        ("", token("guest"), Some(LocalUser)),
        ("eve", token("guest"), Some(LocalUser)),
        ("guest", token("eve"), Some(LocalUser)),
    ] {
        let table = format!(
            "\x05LOGINS\0\0{}\x08PASSWORDS\0\0{}",
            field(user),
            field(&password)
        );
        for login in [
            Login::sasl("PLAIN", format!("\0{user}\0{password}").as_bytes()),
            Login::sasl("AMQPLAIN", table.as_bytes()),
            Login::named(&format!("/:{user}"), Some(user)).with_password(password.as_bytes()),
        ] {
            let result = guard(policy_with(&["guest"], Issuer::None), None).log_in(&login);
            assert_eq!(result.err(), refusal.map(Breach::Login), "{login:?}");
        }
    }
}

#[test]
fn a_subject_lowers_limits_also_beside_a_certificate_and_in_a_bearer_mechanism() {
    let token = token("tiny");
    assert_eq!(
        mqtt_limit(
            policy_with(&[], Issuer::Present),
            Some("CN=camera"),
            "",
            ["a", &token]
        ),
        20
    );
    for mechanism in ["XOAUTH2", "OAUTHBEARER"] {
        assert_eq!(
            sasl_limit(mechanism, &format!("user=a\x01auth=Bearer {token}\x01\x01")),
            20
        );
    }
}

#[test]
fn a_subject_lowers_limits_beside_any_name_and_raises_them_only_beside_its_own() {
    for (user, password, expected) in [
        ("loader", "eye.of.newt".to_owned(), 900),
        ("loader", token("loader"), 900),
        ("loader", token("eve"), 100),
        ("loader", format!("Bearer {}", token("eve")), 100),
        ("loader", token("eve").replacen('J', "\nJ", 1), 100),
        ("loader", [token("loader"), token("eve")].join(" "), 100),
        ("tiny", token("eve"), 20),
        ("", token("loader"), 100),
        ("", token("tiny"), 20),
        ("loader", token("tiny"), 20),
        ("/:loader", token("tiny"), 20),
        ("eve", format!("Bearer {}", token("tiny")), 20),
        ("eve", token("tiny").replace("n0.", "\nn1=."), 20),
        ("eve", token_with(r#"{"client_id":"tiny"}"#), 20),
    ] {
        let table = format!(
            "\x05LOGINS\0\0{}\x08PASSWORDS\0\0{}",
            field(user),
            field(&password)
        );
        let limits = [
            sasl_limit("PLAIN", &format!("\0{user}\0{password}")),
            sasl_limit("AMQPLAIN", &table),
            mqtt_limit(policy(), None, "", [user, &password]),
        ];
        assert_eq!(limits, [expected; 3], "{password}");
    }
}

#[test]
fn a_name_beside_another_proof_raises_no_limit() {
    for mechanism in ["EXTERNAL", "RABBIT-CR-DEMO", "XOAUTH2"] {
        assert_eq!(sasl_limit(mechanism, "loader"), 100, "{mechanism}");
    }
    assert_eq!(sasl_limit("SCRAM-SHA-1", "n,,n=loader,r=1"), 900);
    let (login, camera) = (["loader", "p"], Some("CN=camera"));
    assert_eq!(mqtt_limit(policy(), None, "\x15\0\x01m", login), 100);
    assert_eq!(
        mqtt_limit(policy_with(&[], Issuer::Present), camera, "", login),
        500
    );
    assert_eq!(
        mqtt_limit(policy_with(&[], Issuer::Present), None, "", login),
        900
    );
    assert_eq!(mqtt_limit(policy(), camera, "", login), 900);
}

#[test]
fn an_issued_certificate_logs_in_unless_it_names_a_local_user() {
    let local = |issuer| policy_with(&["guest", "O=Admins"], issuer);
    for (subject, mechanism, message, refusal) in [
        (Some("CN=camera,O=guest"), "EXTERNAL", "", None),
        (Some("O=Acme,CN=guest"), "EXTERNAL", "", Some(LocalUser)),
        (Some("O=Admins"), "EXTERNAL", "", Some(LocalUser)),
        (Some("CN=camera"), "EXTERNAL", "guest", Some(LocalUser)),
        (Some("CN=guest"), "PLAIN", "\0a\0p", Some(LocalUser)),
        (Some("CN=camera"), "ANONYMOUS", "", Some(NoUser)),
        (None, "EXTERNAL", "camera", Some(Unreadable)),
    ] {
        let result = guard(local(Issuer::Present), subject)
            .log_in(&Login::sasl(mechanism, message.as_bytes()));
        assert_eq!(
            result.err(),
            refusal.map(Breach::Login),
            "{subject:?} {mechanism}"
        );
    }
    let result =
        guard(local(Issuer::None), Some("CN=camera")).log_in(&Login::sasl("EXTERNAL", b""));
    assert_eq!(result, Err(Breach::Login(Unreadable)));
}
