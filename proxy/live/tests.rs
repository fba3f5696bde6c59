use std::sync::Arc;

use gate::policy::{ByteSize, Limit, Mode, OnOversize, Policy};
use gate::protocols::{PROTOCOLS, Settings};

use super::report::LiveFacts;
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

#[test]
fn a_terminal_gets_no_control_characters_and_no_more_than_fits() {
    let report = facts("\x1b[2J127.0.0.1:1883").full_report();
    let mut view = View::default();
    view.fit(80, 24);
    let lines = view.draw(&report);
    assert!(lines.len() < 24, "{lines:#?}");
    for line in lines {
        assert!(line.chars().count() <= 80, "{line}");
        assert!(!line.contains(char::is_control), "{line:?}");
    }
}
