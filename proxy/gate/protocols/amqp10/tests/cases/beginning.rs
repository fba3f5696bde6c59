//! Connections that the broker has not accepted, and sessions that begin again.

use super::*;
use crate::contract::Phase;

/// The first frames of a client, up to the attach of link `out`.
fn greeting() -> Vec<u8> {
    let attach = attach(CLIENT, &link("out", OUT, Role::Sender));
    [hello(None, None), begin(CLIENT, None, 100), attach].concat()
}

/// The broker's answers.
fn answers() -> [Vec<u8>; 3] {
    let out = answer(&link("out", OUT, Role::Sender));
    let begin = begin(BROKER, Some(CLIENT), 100);
    [hello(None, None), begin, attach(BROKER, &out)]
}

#[test]
fn a_refusal_waits_until_the_broker_has_begun_the_session() {
    let mut raw = Raw::new(Terms::USUAL);
    let sent = [greeting(), message(0, 101), message(1, 99)].concat();
    raw.becomes(Side::Client, &sent, &[greeting(), message(0, 99)].concat());
    assert_eq!(raw.received(Side::Client), NOTHING);
    let [hello, begin, attach] = answers();
    raw.passes(Side::Broker, &hello);
    raw.sends(Side::Broker, &begin);
    let received = raw.received(Side::Client);
    let refusal = received.strip_prefix(&begin[..]).expect("the begin");
    assert_is_rejected(units(refusal)[0], 0, 101);
    raw.passes(Side::Broker, &attach);
    raw.becomes(Side::Broker, &accepted(0, None), &accepted(1, Some(1)));
}

#[test]
fn a_client_sends_no_more_than_the_control_size_before_the_broker_accepts_it() {
    let mut raw = Raw::new(Terms {
        max_control_size: 1_024,
        limit: 0,
        ..Terms::USUAL
    });
    let messages = (0..20).flat_map(|id| message(id, 100));
    let sent: Vec<u8> = greeting().into_iter().chain(messages).collect();
    raw.sends(Side::Client, &sent);
    let passed = raw.received(Side::Broker);
    assert!(passed.len() <= 1_024, "{} bytes", passed.len());
    assert!(raw.gate.waits(Side::Client));
    raw.sends(Side::Broker, &answers().concat());
    assert_eq!([passed, raw.received(Side::Broker)].concat(), sent);
}

#[test]
fn a_client_may_send_its_sasl_exchange_and_its_first_message_together() {
    let mut raw = Raw::new(Terms::USUAL);
    assert_eq!(raw.gate.gate.info().phase, Phase::Unidentified);
    let header = ProtocolHeader::SASL.octets();
    let init = written(|out| encode::sasl_init(out, "ANONYMOUS", Some(b"guest"), None));
    let sent = [&header[..], &init, &greeting(), &message(0, 100)].concat();
    raw.passes(Side::Client, &sent);
    let offer = written(|out| encode::sasl_mechanisms(out, "ANONYMOUS"));
    let outcome = written(|out| encode::sasl_outcome(out, 0));
    let answers = [&header[..], &offer, &outcome, &answers().concat()].concat();
    raw.passes(Side::Broker, &answers);
    assert_eq!(raw.gate.gate.info().phase, Phase::Accepted);
}

#[test]
fn frames_of_a_client_are_dropped_after_the_broker_has_refused_its_password() {
    let mut raw = Raw::new(Terms::USUAL);
    for side in SIDES {
        raw.passes(side, &ProtocolHeader::SASL.octets());
    }
    let init = written(|out| encode::sasl_init(out, "PLAIN", Some(b"\0bob\0wrong"), None));
    raw.passes(Side::Client, &init);
    raw.passes(Side::Broker, &written(|out| encode::sasl_outcome(out, 1)));
    raw.is_kept(Side::Client, &greeting());
    assert_eq!(raw.received(Side::Client), NOTHING);
}

#[test]
fn a_session_may_begin_on_a_channel_whose_end_the_broker_has_not_answered() {
    let mut raw = Raw::start(Start::USUAL);
    raw.passes(Side::Client, &end(CLIENT));
    raw.passes(Side::Client, &begin(CLIENT, None, 100));
    raw.passes(Side::Broker, &begin(BROKER, Some(CLIENT), 100));
    raw.attach(&link("new", OUT, Role::Sender));
    raw.passes(Side::Client, &message(0, 100));
    raw.is_kept(Side::Client, &message(1, 101));
    assert_eq!(raw.refused(), [101]);
}

#[test]
fn a_possible_guest_goes_on_only_at_a_broker_that_can_tell_that_it_is_remote() {
    use crate::contract::BrokerView::{FromLoopback, Harmless, OnLoopback};
    use crate::contract::{LoginOutcome, LoginRefusal};

    let from_loopback = FromLoopback(Default::default());
    let product = |name| hello_with("product", &text(name));
    // Whether guest is refused, and whether a client without a name is.
    for (open, view, are_refused) in [
        (hello_of_rabbitmq("4.2.5"), OnLoopback, [true, true]),
        (hello_of_rabbitmq("4.2.5"), Harmless, [false, false]),
        (hello_of_rabbitmq("4.2.6"), OnLoopback, [false, false]),
        (hello_of_rabbitmq("4.2.6"), from_loopback, [true, true]),
        (product("new"), OnLoopback, [false, false]),
        (product("new"), from_loopback, [true, false]),
        (
            product("apache-activemq-artemis"),
            from_loopback,
            [false, false],
        ),
        (product("qpid"), from_loopback, [false, false]),
    ] {
        for (login, is_refused) in [
            (Some(("PLAIN", "\0guest\0guest")), are_refused[0]),
            (Some(("ANONYMOUS", "")), are_refused[1]),
            (None, are_refused[1]),
            (Some(("PLAIN", "\0alice\0secret")), false),
            (Some(("CRAM-MD5", "")), false),
        ] {
            let mut raw = Raw::new(Terms::USUAL);
            assert!(raw.gate.gate.admits_at(view));
            if let Some((mechanism, message)) = login {
                for side in SIDES {
                    raw.passes(side, &ProtocolHeader::SASL.octets());
                }
                let message = Some(message.as_bytes());
                let init = written(|out| encode::sasl_init(out, mechanism, message, None));
                raw.passes(Side::Client, &init);
                raw.passes(Side::Broker, &written(|out| encode::sasl_outcome(out, 0)));
            }
            raw.passes(Side::Client, &hello(None, None));
            let begin = begin(CLIENT, None, 100);
            raw.sends(Side::Client, &begin);
            raw.sends(Side::Broker, &open);

            let case = format!("{} {view:?} {login:?}", open.escape_ascii());
            let refused = LoginOutcome::Refused(LoginRefusal::SeemsLocal);
            assert_eq!(
                raw.gate.login_outcome() == Some(refused),
                is_refused,
                "{case}"
            );
            assert_eq!(
                raw.received(Side::Broker).starts_with(&begin),
                !is_refused,
                "{case}"
            );
            let answer = raw.received(Side::Client).escape_ascii().to_string();
            assert_eq!(answer.contains("unauthorized-access"), is_refused, "{case}");
        }
    }
}
