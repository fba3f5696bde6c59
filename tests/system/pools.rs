//! Pools of real workers go through a restart of sizegate, and each running job starts only once more.
//!
//! Most workers of a pool are idle, so they would receive every job that returns early.
//! `returned_jobs.rs` plays more cases with scripted workers.

use std::io::Write;

use serde_json::json;

use crate::support::{
    Driver, OtherBroker, QuorumQueue, RabbitMq, Release, Running, Sidecar, free_port, interpreted,
};

#[test]
fn a_celery_pool_returns_each_job_once() {
    restart_with_quorum_queue("celery");
}

#[test]
fn a_dramatiq_pool_returns_each_job_once() {
    restart_with_quorum_queue("dramatiq");
}

/// Artemis does not count these returns, so the test counts how often the workers start a job.
#[test]
fn a_qpid_jms_pool_repeats_each_job_once() {
    let artemis = OtherBroker::artemis("");
    let listen = format!("127.0.0.1:{}", free_port());
    let flags = ["--listen", &listen, LIMIT];
    let mut sidecar = Sidecar::start(artemis.address, &flags);
    let mut jms = Driver::java("qpid_jms");
    jms.ok(json!([
        "option",
        "failover:(%s)?failover.maxReconnectDelay=1000"
    ]));
    for _ in 0..WORKERS {
        jms.connect(sidecar.listen());
        jms.ok(json!(["hold", "jobs"]));
    }
    jms.connect(artemis.address);
    for job in JOBS {
        jms.ok(json!(["send", "jobs", format!("<{job}>"), 100]));
    }
    assert_eq!(sorted(jms.receive(JOBS.len())), JOBS);

    sidecar.signal("TERM");
    assert_eq!(sidecar.wait().code(), Some(0));
    let restarted = Sidecar::start(artemis.address, &flags);
    restarted.metric_becomes("sizegate_connections_active", &[], WORKERS as f64);
    let repeated = jms.receive(JOBS.len());
    let further_starts = jms.ok(json!(["receive", 1_000, 0]));
    assert_eq!(
        further_starts.as_array().unwrap().len(),
        0,
        "further starts"
    );
    assert_eq!(sorted(repeated), JOBS);
}

fn restart_with_quorum_queue(library: &str) {
    let broker = RabbitMq::shared(Release::V4);
    // The queue drops a job at its second return.
    let mut queue = QuorumQueue::declare(broker, 1);
    let listen = format!("127.0.0.1:{}", free_port());
    let flags = ["--listen", &listen, LIMIT, "--drain-timeout=3s"];
    let mut sidecar = Sidecar::start(broker.address, &flags);
    let mut command = interpreted("scripts/worker_pool.py");
    command.args([library, &broker.address.to_string(), &listen]);
    command.args([&queue.name, &WORKERS.to_string()]);
    let (mut pool, mut input) = Running::with_input(command);
    let mut started_jobs = || sorted(JOBS.map(|_| pool.line_with(" job")).into());
    queue.wait_for_consumers(WORKERS);
    writeln!(input, "{}", JOBS.join(",")).unwrap();
    assert_eq!(started_jobs(), JOBS);

    sidecar.signal("TERM");
    let code = sidecar.wait().code();
    assert_eq!(queue.lost_of(JOBS.len()), 0, "jobs that returned twice");
    assert_eq!(code, Some(0));

    // This ends the running jobs, whose workers can no longer acknowledge them.
    drop(input);
    let _restarted = Sidecar::start(broker.address, &flags);
    assert_eq!(started_jobs(), JOBS);
    queue.wait_for_consumers(WORKERS);
}

fn sorted(mut jobs: Vec<String>) -> Vec<String> {
    jobs.sort();
    jobs
}

const WORKERS: usize = 25;
const JOBS: [&str; 3] = ["first job", "second job", "third job"];
const LIMIT: &str = "--max-message-size=1Mi";
