//! Applications learn of a refusal, and lose no more than the refused message.

use serde_json::{Value, json};

use crate::support::{RabbitMq, Release, Running, Sidecar};

#[test]
fn a_worker_keeps_its_job_if_its_result_is_refused() {
    for release in [Release::V3, Release::V4] {
        for script in ["pika_worker.py", "proton_worker.py"] {
            let (_, seen) = play(release, &[], script, &[script, SIZE]);
            assert_eq!(seen["left"], "job", "{release:?} {script}");
        }
    }
}

#[test]
fn celery_with_confirms_raises_at_the_first_refusal() {
    let arguments = ["celery-confirms", SIZE, "confirms"];
    let (sidecar, seen) = play(Release::V4, &[], "celery_sender.py", &arguments);
    assert_eq!(seen["call"], "large");
    assert_eq!(seen["tasks"], json!(["first", "last"]));
    for (action, count) in [("detach", 1.0), ("reject", 0.0)] {
        let labels = [("action", action)];
        sidecar.metric_becomes("sizegate_messages_denied_total", &labels, count);
    }
}

#[test]
fn celery_without_confirms_raises_under_a_rule_for_its_user() {
    let flags = ["--on-oversize-for", "user:guest=detach"];
    let arguments = ["celery-plain", SIZE, "plain"];
    let (_, seen) = play(Release::V4, &flags, "celery_sender.py", &arguments);
    assert_eq!(seen["call"], "later");
    assert_eq!(seen["tasks"], json!(["first", "last"]));
}

/// Runs a client that sends one message over the limit, and checks that its error names the limit.
fn play(release: Release, flags: &[&str], script: &str, arguments: &[&str]) -> (Sidecar, Value) {
    let flags = [&["--max-message-size", "20000"], flags].concat();
    let sidecar = Sidecar::start(RabbitMq::shared(release).address, &flags);
    let address = sidecar.listen().to_string();
    let seen = Running::client(script, &[&[&*address], arguments].concat(), &[]).json();
    let error = seen["error"].as_str().unwrap_or_default();
    assert!(
        error.ends_with("20000, set by --max-message-size"),
        "{release:?} {script}: {seen}"
    );
    (sidecar, seen)
}

const SIZE: &str = "30000";
