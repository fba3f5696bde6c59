//! The beginning of a connection: the names of the client, and the input before the broker accepts it.

use super::*;
use crate::contract::Phase;
use crate::protocols::Recognition;
use crate::protocols::amqp091::recognise;

#[test]
fn the_names_of_a_client_are_in_start_ok_and_open() {
    let mut gate = new(Terms::DEFAULT);
    gate.forwards(Client, HEADER);
    gate.forwards(Broker, bare_start());
    assert_eq!(gate.gate.info().phase, Phase::Unidentified);
    gate.forwards(Client, start_ok("alice", "secret", "billing"));
    gate.forwards(Broker, tune_with(4_096, 0));
    gate.forwards(Client, tune_ok_with(4_096, 0));
    assert!(gate.gate.limits().is_none());
    gate.forwards(Client, open("prod"));
    assert_eq!(gate.gate.info().phase, Phase::Claimed);
    assert!(gate.gate.limits().is_some());
    gate.forwards(Broker, open_ok());
    assert_eq!(gate.gate.info().phase, Phase::Accepted);
    let identity = gate.gate.identity();
    let names = [identity.vhost, identity.user, identity.client];
    assert_eq!(names, [Some("prod"), Some("alice"), Some("billing")]);
}

#[test]
fn the_user_is_that_of_the_mechanism_or_else_of_the_certificate() {
    let login = b"\x05LOGINS\0\0\0\x05alice\x08PASSWORDS\0\0\0\x01x";
    let subject = Some("CN=carol");
    for (mechanism, response, subject, user) in [
        ("PLAIN", &b"\0alice\0x"[..], subject, Some("alice")),
        ("AMQPLAIN", login, subject, Some("alice")),
        ("EXTERNAL", b"alice", subject, subject),
        ("EXTERNAL", b"alice", None, Some("alice")),
        ("EXTERNAL", b"", None, None),
        ("RABBIT-CR-DEMO", b"alice", None, Some("alice")),
        ("UNKNOWN", b"alice", subject, subject),
    ] {
        let terms = Terms::DEFAULT.subject(subject);
        let mut gate = new(terms);
        gate.forwards(Client, HEADER);
        gate.forwards(Client, start_ok_with(b"", mechanism, response));
        assert_eq!(gate.gate.identity().user, user, "{mechanism} {response:?}");
        // Some mechanisms have more steps.
        gate.forwards(
            Broker,
            [bare_start(), method(0, (10, 20), &[&long(b"?")])].concat(),
        );
        gate.forwards(Client, method(0, (10, 21), &[&long(b"!")]));
        gate.forwards(Broker, tune_with(4_096, 0));
    }
}

/// All frames that a client can send without waiting for an answer, with these messages.
fn pipelined(messages: &[Vec<u8>]) -> Vec<u8> {
    let begin = [
        HEADER.to_vec(),
        start_ok("alice", "secret", "billing"),
        tune_ok_with(4_096, 0),
        open("prod"),
        channel_open(1),
    ];
    [begin.concat(), messages.concat()].concat()
}

/// The broker's answers, up to open-ok.
fn answers() -> Vec<u8> {
    [bare_start(), tune_with(4_096, 0), open_ok()].concat()
}

#[test]
fn a_refusal_waits_until_the_broker_accepts_the_client() {
    let mut gate = new(Terms::DEFAULT);
    gate.converts(
        Client,
        pipelined(&[published(100), returnable(101)]),
        pipelined(&[published(100)]),
    );
    gate.forwards(Broker, answers());
    gate.adds(Broker, channel_open_ok(1), returned(101));

    let mut gate = new(Terms::DEFAULT.on_oversize(OnOversize::Close));
    gate.converts(
        Client,
        pipelined(&[published(101), published(100)]),
        pipelined(&[]),
    );
    assert!(gate.waits(Client));
    gate.adds(Broker, answers(), close(530, &closed(101)));
    gate.sends(Broker, close(530, &closed(101)));
}

#[test]
fn a_refusal_is_not_sent_if_the_broker_does_not_accept_the_client() {
    for on_oversize in [OnOversize::Reject, OnOversize::Detach, OnOversize::Close] {
        let mut gate = new(Terms::DEFAULT.on_oversize(on_oversize));
        gate.feed(Client, &pipelined(&[published(101)]));
        gate.sent_to(Broker);
        gate.forwards(
            Broker,
            [
                bare_start(),
                close(530, "NOT_ALLOWED - vhost prod not found"),
            ]
            .concat(),
        );
        gate.sends_nothing();
        assert_eq!(gate.endings(), [None, None]);
    }
}

#[test]
fn the_input_before_the_broker_accepts_the_client_has_a_limit() {
    let terms = Terms::DEFAULT.limits([0, 0]);
    // A message of 100 bytes has 146, with its frames.
    let long = Message::on(1, 2_000);
    for (messages, passes) in [(vec![published(100); 20], 5), (vec![long.published()], 0)] {
        let mut gate = new(terms);
        let input = pipelined(&messages);
        gate.feed(Client, &input);
        let sent = gate.sent_to(Broker);
        assert!(input.starts_with(&sent) && sent.len() <= 1_000);
        assert!(sent.len() > 850 || passes == 0, "{}", sent.len());
        assert!(gate.waits(Client));
        gate.forwards(Broker, answers());
        gate.sends(Broker, &input[sent.len()..]);
    }
}

#[test]
fn a_handshake_over_the_control_size_ends_the_connection_without_a_close() {
    // The second one is within the maximum, but not together with the next frame.
    for len in [1_000, 900] {
        let mut gate = new(Terms::DEFAULT);
        gate.forwards(Client, HEADER);
        gate.feed(Client, &start_ok_with(&vec![0; len], "PLAIN", b""));
        gate.feed(Client, &method(0, (10, 21), &[&[0; 90]]));
        gate.sends(Client, b"");
        gate.has_ended(Ending::by(Client, Reason::Oversize));
        assert!(matches!(gate.log.reports[..], [Report::ControlOversize(_)]));
    }
}

#[test]
fn a_client_of_0_8_is_sent_the_close_of_0_8() {
    for header in [b"AMQP\x01\x01\x08\x00", b"AMQP\x01\x01\x09\x01"] {
        let mut gate = new(Terms::DEFAULT.on_oversize(OnOversize::Close));
        let rest = &pipelined(&[])[HEADER.len()..];
        gate.forwards(Client, [header, rest].concat());
        gate.forwards(Broker, answers());
        let mut close = close(530, &closed(101));
        // connection.close has another number there.
        close[10] = 60;
        gate.converts(Client, published(101), &close);
        gate.sends(Client, close);
    }
}

#[test]
fn the_broker_answers_an_unknown_version() {
    for header in [b"AMQP\x01\x01\x64\x03", b"AMQP\x00\x00\x0A\x00"] {
        assert_eq!(recognise(header), Recognition::Ours);
        let mut gate = new(Terms::DEFAULT);
        gate.forwards(Client, header);
        gate.drops(Broker, &HEADER[..6]);
        gate.converts(Broker, &HEADER[6..], HEADER);
        gate.drops(Broker, b"and more");
        assert_eq!(gate.log.reports, []);
    }
    for header in [b"AMQP\x00\x01\x00\x00", b"AMQP\x03\x01\x00\x00"] {
        assert_eq!(recognise(header), Recognition::Foreign);
    }
}
