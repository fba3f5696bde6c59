use std::sync::Arc;

use gate::policy::{ByteSize, Limit, Mode, OnOversize, Policy};
use gate::protocols::{PROTOCOLS, Settings};

use super::report::{
    ClientDirection, ClientName, ClientReport, FullReport, Latest, LiveFacts, MessageReport,
    OtherRefusal,
};
use super::view::View;
use crate::telemetry::Metrics;

fn facts(listen: &str) -> LiveFacts {
    let limit = Limit::new(ByteSize(0), "--max-message-size");
    let policy = Policy::new(limit.clone(), limit, OnOversize::Reject, Mode::Enforce);
    LiveFacts {
        metrics: Arc::new(Metrics::new(PROTOCOLS, &[], &[]).expect("metrics that have names")),
        settings: Arc::new(Settings::new(policy)),
        listen: vec![listen.to_owned()],
    }
}

#[cfg(all(target_os = "linux", not(portable)))]
#[tokio::test]
async fn only_the_same_user_gets_an_answer() {
    use tokio::task::{spawn, spawn_blocking};

    use super::socket;

    let own = rustix::process::geteuid().as_raw();
    for (user, is_answered) in [(own, true), (own + 1, false)] {
        let name = format!("test of user {user}");
        let listener = socket::bind(&name).expect("a free name");
        spawn(socket::serve(listener, user, facts(&name)));
        let asked = spawn_blocking(move || socket::ask(&name));
        let answer = asked.await.expect("no panic").expect("an open socket");
        assert_eq!(!answer.is_empty(), is_answered, "{answer}");
    }
}

/// A report with more rows in each table than a terminal has, and with `text` wherever a peer chooses it.
fn crowded_report(text: &str) -> FullReport {
    let client = ClientName {
        name: text.into(),
        vhost: None,
        user: None,
        client: None,
        peer: [127, 0, 0, 1].into(),
    };
    let message = MessageReport {
        client: client.clone(),
        direction: "send".into(),
        address: text.into(),
        size: 2_000,
        limit: 1_000,
        rule: text.into(),
        messages: 1,
        is_repeated: false,
        age_seconds: 1,
    };
    let sent = ClientDirection {
        limit: 1_000,
        rule: text.into(),
        latest: Latest::default(),
    };
    let mut full = facts(text).full_report();
    full.report.refused = vec![message.clone(); 30];
    full.report.largest = vec![message; 30];
    let client = ClientReport {
        client,
        received: sent.clone(),
        sent,
    };
    full.report.clients = vec![client; 30];
    for (other, messages) in full.report.sent.other_limits.iter_mut().rev().zip(1..) {
        let name = text.into();
        other.refused.day.messages = messages;
        other.refused.day.clients = vec![OtherRefusal { name, messages }];
    }
    full
}

#[test]
fn a_terminal_gets_no_control_characters_and_no_more_than_fits() {
    let report = crowded_report(&"peer\x1b[2J\r\n\u{9b}é".repeat(20));
    let mut view = View::default();
    view.fit(80, 24);
    let lines = view.draw(&report);
    // The last line of the terminal is for the keys.
    assert_eq!(lines.len(), 23, "{lines:#?}");
    let filled = lines.iter().filter(|line| line.contains("peer"));
    assert_eq!(filled.count(), 11, "{lines:#?}");
    for line in lines {
        assert!(line.chars().count() <= 80, "{line}");
        assert!(!line.contains(char::is_control), "{line:?}");
    }
}
