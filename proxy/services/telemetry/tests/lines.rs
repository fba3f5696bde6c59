use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gate::{Ending, NotAccepted, Reason, Refusal, Side};
use policy::{Action, Direction, Identity, VerdictKind};
use tokio::time::Instant;
use tracing::Level;

use crate::services::names::{ConnectionFields, LONGEST, bounded};
use crate::services::telemetry::ceiling::LineCeiling;
use crate::services::telemetry::closed;
use crate::services::telemetry::refusals::{Scope, write};
use crate::services::telemetry::{
    ConnectionSummary, Incident, LogFormat, LogSettings, Panic, RefusalLog, log, panicked, start,
};

/// A log in memory.
#[derive(Clone, Default)]
struct Page(Arc<Mutex<Vec<u8>>>);

impl Write for Page {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().expect("one thread").write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The log lines of `events`.
pub(crate) fn written(format: LogFormat, level: Level, events: impl FnOnce()) -> String {
    let ceiling = Box::leak(Box::new(LineCeiling::new()));
    written_below(ceiling, format, level, events)
}

/// The log lines of `events` with this rate limit.
pub(super) fn written_below(
    ceiling: &'static LineCeiling,
    format: LogFormat,
    level: Level,
    events: impl FnOnce(),
) -> String {
    let page = Page::default();
    let writer = page.clone();
    let subscriber = log::subscriber(LogSettings { level, format }, ceiling, move || {
        writer.clone()
    });
    tracing::subscriber::with_default(subscriber, events);
    let bytes = page.0.lock().expect("one thread").clone();
    String::from_utf8(bytes).expect("UTF-8")
}

pub(super) fn fields<'a>(client: &'a str) -> ConnectionFields<'a> {
    ConnectionFields {
        connection: 7,
        peer: "10.0.0.9:4711".parse().expect("an address"),
        protocol: Some("mqtt"),
        identity: Identity {
            client: Some(client),
            ..Identity::default()
        },
        is_accepted: true,
        group: None,
    }
}

pub(crate) fn refusal(topic: &str) -> Refusal {
    Refusal {
        reason: gate::RefusalReason::Size,
        direction: Direction::ToBroker,
        verdict: VerdictKind::Denied,
        action: Action::Reject,
        address: Some(topic.to_owned()),
        size: 2000,
        limit: 1000,
        rule: "--max-message-size".into(),
        ids: Default::default(),
    }
}

#[tokio::test(start_paused = true)]
async fn a_refusal_is_one_line_with_its_fields() {
    let line = written(LogFormat::Text, Level::INFO, || {
        RefusalLog::default().refused(Instant::now(), &fields("c1"), refusal("a/b"));
    });
    let (_, line) = line
        .split_once("  WARN ")
        .or(line.split_once(" WARN "))
        .expect("a warning");
    assert_eq!(
        line,
        "message refused connection=7 peer=10.0.0.9:4711 protocol=\"mqtt\" client=\"c1\" \
         address=\"a/b\" direction=\"send\" messages=1 size=2000 limit=1000 \
         rule=\"--max-message-size\" action=\"reject\" verdict=\"denied\"\n"
    );
}

pub(super) fn not_accepted(messages: u64) -> NotAccepted {
    NotAccepted {
        outcome: "rejected",
        messages,
        address: Some("a/b".to_owned()),
    }
}

#[tokio::test(start_paused = true)]
async fn messages_that_were_not_accepted_share_one_line() {
    let line = written(LogFormat::Text, Level::INFO, || {
        RefusalLog::default().not_accepted(Instant::now(), &fields("c1"), not_accepted(3));
    });
    let (_, line) = line.split_once(" WARN ").expect("a warning");
    assert_eq!(
        line,
        "pre-settled messages not accepted connection=7 peer=10.0.0.9:4711 protocol=\"mqtt\" \
         client=\"c1\" address=\"a/b\" direction=\"send\" messages=3 outcome=\"rejected\"\n"
    );
}

#[tokio::test(start_paused = true)]
async fn json_has_the_fields_beside_time_level_and_message() {
    let dry = Refusal {
        verdict: VerdictKind::WouldDeny,
        address: None,
        ..refusal("")
    };
    let line = written(LogFormat::Json, Level::INFO, || {
        RefusalLog::default().refused(Instant::now(), &fields("c\"1"), dry);
    });
    assert!(line.starts_with("{\"timestamp\":\"20"), "{line}");
    for member in [
        "\"level\":\"WARN\"",
        "\"message\":\"message would be refused\"",
        "\"connection\":7",
        "\"peer\":\"10.0.0.9:4711\"",
        "\"client\":\"c\\\"1\"",
        "\"size\":2000",
        "\"verdict\":\"would-deny\"",
    ] {
        assert!(line.contains(member), "{member} is not in {line}");
    }
    assert!(
        !line.contains("address"),
        "unknown fields are omitted: {line}"
    );
    assert!(!line.contains("fields"), "nothing is nested: {line}");
}

#[tokio::test(start_paused = true)]
async fn a_peer_cannot_forge_a_log_line() {
    let evil = "a\n2026-01-01T00:00:00Z INFO all is well\u{1b}[2K\r\u{202e}";
    for format in [LogFormat::Text, LogFormat::Json] {
        let log = written(format, Level::INFO, || {
            RefusalLog::default().refused(Instant::now(), &fields(evil), refusal(evil));
            closed(
                &fields(evil),
                Ending::by(Side::Client, Reason::Closed),
                ConnectionSummary::default(),
                [0; 2],
            );
            Incident::Malformed(Side::Client, evil).log(&fields(evil));
        });
        assert_eq!(log.lines().count(), 3, "{log}");
        assert!(!log.contains(['\r', '\u{1b}']), "{log}");
    }
}

#[tokio::test(start_paused = true)]
async fn deceptive_characters_are_escaped() {
    for (character, shown) in [
        ('\u{85}', "<U+0085>"),
        ('\u{9B}', "<U+009B>"),
        ('\u{61C}', "<U+061C>"),
        ('\u{200B}', "<U+200B>"),
        ('\u{200F}', "<U+200F>"),
        ('\u{2028}', "<U+2028>"),
        ('\u{2029}', "<U+2029>"),
        ('\u{202E}', "<U+202E>"),
        ('\u{2066}', "<U+2066>"),
        ('\u{FEFF}', "<U+FEFF>"),
    ] {
        let evil = format!("é{character}b");
        let shown = format!("\"é{shown}b\"");
        for format in [LogFormat::Text, LogFormat::Json] {
            let log = written(format, Level::INFO, || {
                RefusalLog::default().refused(Instant::now(), &fields(&evil), refusal(&evil));
                let closing = ConnectionSummary {
                    close_reason: Some(&evil),
                    ..ConnectionSummary::default()
                };
                closed(
                    &fields(&evil),
                    Ending::by(Side::Client, Reason::Closed),
                    closing,
                    [0; 2],
                );
                Incident::Malformed(Side::Client, &evil).log(&fields(&evil));
            });
            assert_eq!(log.matches(&shown).count(), 6, "{log}");
            assert!(!log.contains(character), "{log}");
        }
    }
}

#[test]
fn an_unconfirmed_name_is_logged_as_claimed_name() {
    let long = "a".repeat(100);
    let mut fields = fields("c");
    fields.is_accepted = false;
    fields.group = Some("g");
    for (user, claim) in [
        (None, "c".to_owned()),
        (Some("admin"), "admin".to_owned()),
        (Some(&*long), "a".repeat(64) + "…"),
    ] {
        fields.identity.user = user;
        let line = written(LogFormat::Text, Level::INFO, || {
            closed(
                &fields,
                Ending::by(Side::Broker, Reason::Closed),
                ConnectionSummary::default(),
                [0; 2],
            );
        });
        let id = user.map_or("", |_| " claimed_client=\"c\"");
        let names = format!("protocol=\"mqtt\" claimed_name=\"{claim}\"{id} side");
        assert!(line.contains(&names), "{line}");
    }
}

#[test]
fn long_names_are_cut_between_characters() {
    assert_eq!(bounded(&"x".repeat(LONGEST)), "x".repeat(LONGEST));
    assert_eq!(bounded(&"x".repeat(LONGEST + 1)), "x".repeat(LONGEST) + "…");
    // The character takes three bytes, so byte 256 is inside the 86th one.
    assert_eq!(bounded(&"€".repeat(100)), "€".repeat(85) + "…");
}

#[test]
fn the_end_of_a_connection_is_one_line_with_its_fields() {
    let amount = ConnectionSummary {
        close_reason: Some("0x8E session taken over"),
        advertised_limit: Some(1000),
        sent: 11,
        received: 22,
        lost: 4,
        lasted: Duration::from_millis(1500),
    };
    let line = written(LogFormat::Text, Level::INFO, || {
        closed(
            &fields("c1"),
            Ending::by(Side::Broker, Reason::Closed),
            amount,
            [0; 2],
        );
    });
    let (_, line) = line.split_once(" INFO ").expect("of level info");
    assert_eq!(
        line,
        "connection closed connection=7 peer=10.0.0.9:4711 protocol=\"mqtt\" client=\"c1\" \
         side=\"broker\" reason=\"closed\" close_reason=\"0x8E session taken over\" \
         advertised_limit=1000 sent_bytes=11 received_bytes=22 duration_seconds=1.5 \
         presettled_lost=4\n"
    );
}

#[test]
fn less_important_lines_are_not_logged() {
    let log = written(LogFormat::Text, Level::WARN, || {
        closed(
            &fields("c1"),
            Ending::ours(Reason::Drain),
            ConnectionSummary::default(),
            [0; 2],
        );
        Incident::Malformed(Side::Broker, "no such packet").log(&fields("c1"));
    });
    assert_eq!(log.lines().count(), 1);
    assert!(
        log.contains("malformed data received connection=7"),
        "{log}"
    );
    assert!(
        log.contains("side=\"broker\" error=\"no such packet\""),
        "{log}"
    );
}

/// Standard error belongs to the process, so this test runs in a process of its own.
#[test]
fn a_closed_standard_error_does_no_harm() {
    const CHILD: &str = "SIZEGATE_TEST_LOGS_TO_NOBODY";
    if std::env::var_os(CHILD).is_some() {
        // The parent closes standard input after it has closed standard error.
        io::stdin().read_to_end(&mut Vec::new()).expect("the end");
        let log = LogSettings {
            level: Level::INFO,
            format: LogFormat::Text,
        };
        start(log).expect("the first log of the process");
        Incident::Malformed(Side::Client, "no such packet").log(&fields("c1"));
        return;
    }
    let name = format!(
        "{}::a_closed_standard_error_does_no_harm",
        module_path!().trim_start_matches("sizegate::")
    );
    let mut child = Command::new(std::env::current_exe().expect("a path"))
        .args([&name, "--exact", "--nocapture"])
        .env(CHILD, "1")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("a binary that starts");
    drop(child.stderr.take());
    drop(child.stdin.take());
    let output = child.wait_with_output().expect("an end");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{said}");
    assert!(said.contains("1 passed"), "{said}");
}

#[test]
fn a_tls_error_is_one_line_with_its_fields() {
    let line = written(LogFormat::Text, Level::INFO, || {
        let fault = io::Error::other("received fatal alert: BadRecordMac");
        Incident::Tls(Side::Broker, &fault).log(&fields("c1"));
    });
    let (_, line) = line.split_once(" WARN ").expect("a warning");
    assert_eq!(
        line,
        "TLS failed connection=7 peer=10.0.0.9:4711 protocol=\"mqtt\" client=\"c1\" \
         side=\"broker\" error=\"received fatal alert: BadRecordMac\"\n"
    );
}

#[tokio::test(start_paused = true)]
async fn the_readme_lists_every_field() {
    let identity = Identity {
        peer: None,
        vhost: Some("v"),
        user: Some("u"),
        client: Some("c"),
    };
    let fields = ConnectionFields {
        identity,
        group: Some("g"),
        ..fields("c")
    };
    let log = written(LogFormat::Text, Level::INFO, || {
        let mut record = super::record_of(&fields, refusal("t"));
        record.message.size_is_lower_bound = true;
        record.message.message_id = Some("m".to_owned());
        record.message.correlation_id = Some("c".to_owned());
        Arc::make_mut(&mut record.sender).library = Some("l".to_owned());
        let event = Arc::make_mut(&mut record.event);
        (event.hint, event.over_burst, event.rolls_back) = (Some("h".to_owned()), true, true);
        write(&record, Scope::Account);
        RefusalLog::default().add(Instant::now(), record);
        RefusalLog::default().not_accepted(Instant::now(), &fields, not_accepted(2));
        Incident::Malformed(Side::Client, "w").log(&fields);
        Incident::Tls(Side::Broker, &io::Error::other("w")).log(&fields);
        let amount = ConnectionSummary {
            close_reason: Some("r"),
            advertised_limit: Some(1),
            lost: 1,
            ..ConnectionSummary::default()
        };
        closed(&fields, Ending::ours(Reason::Drain), amount, [1; 2]);
        let stranger = ConnectionFields {
            is_accepted: false,
            ..fields
        };
        Incident::Malformed(Side::Client, "w").log(&stranger);
        let panic = Panic {
            error: "w".to_owned(),
            location: "l".to_owned(),
            backtrace: Some("b".to_owned()),
        };
        panicked(&fields, Ending::ours(Reason::Panic), amount, &panic);
    });
    let fields = log
        .split_whitespace()
        .filter_map(|word| word.split_once('='));
    let logged: BTreeSet<&str> = fields.map(|(field, _)| field).collect();

    let (_, table) = include_str!("../../../../docs/reference/log.md")
        .split_once("\n| field | on lines | meaning |\n| --- | --- | --- |\n")
        .expect("the table of fields");
    let rows = table.split("\n\n").next().unwrap_or_default().lines();
    let names = rows.filter_map(|row| row.split('|').nth(1));
    let listed = names
        .flat_map(|names| names.split('`').skip(1).step_by(2))
        .collect();
    assert_eq!(logged, listed);
}

#[test]
fn the_text_format_is_that_of_tracing_subscriber() {
    let events = || {
        for character in ('\0'..='\u{A0}').chain(['é', '\u{202E}']) {
            tracing::warn!(name = format!("a{character}"), "one name");
        }
        closed(
            &fields("c"),
            Ending::ours(Reason::Drain),
            ConnectionSummary::default(),
            [0; 2],
        );
        tracing::error!(lines = -1, flag = true, "an error");
        tracing::debug!("a step");
        tracing::trace!("a message");
    };
    let page = Page::default();
    let writer = page.clone();
    let library = tracing_subscriber::fmt()
        .with_max_level(Level::TRACE)
        .with_target(false);
    tracing::subscriber::with_default(library.with_writer(move || writer.clone()).finish(), events);
    let expected = String::from_utf8(page.0.lock().unwrap().clone()).unwrap();
    let at_time_zero = |line: &str| line[..27].replace(char::is_numeric, "0") + &line[27..];
    let [own, expected] = [written(LogFormat::Text, Level::TRACE, events), expected]
        .map(|log| Vec::from_iter(log.lines().map(at_time_zero)));
    assert_eq!(own, expected);
}
